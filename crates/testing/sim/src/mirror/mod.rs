//! The mirror's workload. One cluster follows another, and takes over its clients. It checks MIR-1 to MIR-9 of
//! docs/reference/promises.md, beside the invariants of each cluster.
//!
//! - `sites`: the clusters, which share one time, and the faults in and between them.
//! - `course`: the phases of a simulation.
//! - `operator`, `stop`, `copy_back`: the commands of `klamm mirror`, and what they must have achieved.
//! - `actor`, `crew`: the clients' requests, and the clients that repeat them.
//! - `journal`: compares the clients' responses with the logs.
//! - `watch`: compares each mirrored log with its source.

mod actor;
mod copy_back;
mod course;
mod crew;
mod journal;
mod operator;
mod sites;
mod stop;
#[cfg(test)]
mod tests;
mod watch;

pub(crate) use actor::{Actor, KEYS, Producer, TOMBSTONE_EVERY};
pub(crate) use course::{COMPACTED, SETTINGS, chaos, live, wait_for_writes};
pub(crate) use crew::{Crew, LATE};
pub(crate) use journal::{Journal, Response};
pub(crate) use operator::Operator;
pub(crate) use sites::{A, B, FOR_LONG_MS, Outcome, Sites, ensure, play};
pub(crate) use watch::{Written, records_of};
