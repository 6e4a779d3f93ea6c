//! The bucket's workload. It checks TIER-1 to TIER-5 and POINT-1 of docs/reference/promises.md, beside the invariants
//! of every cluster. Those keep a copy of each committed batch, with which replicas, objects and responses are
//! compared.
//!
//! - `store`: the bucket and its faults.
//! - `plan`: the settings of a run. `course`: its start and its end.
//! - `episodes`, `losses`: what happens in between. The latter give up records: unclean elections and restores.
//! - `erasure`: what compaction removes leaves the disks and the bucket.
//! - `crew`, `probes`: the clients.
//! - `watch`, `objects`, `points`: check the replicas and responses, the bucket's content, and each restore point.

mod course;
mod crew;
mod episodes;
mod erasure;
mod losses;
mod objects;
mod plan;
mod points;
mod probes;
mod store;
#[cfg(test)]
mod streams_tests;
#[cfg(test)]
mod tests;
mod watch;

pub(crate) use course::{Tiering, chaos, live};
pub(crate) use plan::{KEEP_MS, TIERED};
pub(crate) use store::Change;
