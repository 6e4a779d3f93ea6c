//! The workload that checks KEEP, HEAL, VALID and UNDO of docs/reference/promises.md. It runs instead of the ordinary
//! clients. Stored bytes are damaged, files and metadata are lost, and an administrator acts while replicas are away.
//!
//! - `course`: the phases of a run. `schedule`: its random faults and administration. `quiet`: failovers without later writes.
//! - `damage`: harms files. `copies`: allows a fault only if one good copy of each record stays.
//! - `producer`, `invalid_batches`, `reader`, `offsets`, `administrator`: the clients.
//! - `undoer`: deletes and undeletes a topic. `undo`, `bookmarks`: check its records, configs and offsets.
//! - `ledger`: what the clients have sent and got. `proofs`: why a record may be missing.
//! - `watch`: checks the running cluster. `stored_log`, `audit`: read and check the replicas' files.
//! - `rest`, `idle`: the end of a run. `lost_metadata`, `rescue`: the end of a run that has lost metadata.
//!
//! The checks read copies of the disks, and never call a broker's read path. Otherwise they would find damage for the
//! broker, which its scrub must find alone.

mod administrator;
mod audit;
mod bookmarks;
mod copies;
mod course;
mod damage;
#[cfg(test)]
mod deletion_tests;
#[cfg(test)]
mod deposed_tests;
#[cfg(test)]
mod election_tests;
mod identities;
mod idle;
mod invalid_batches;
mod ledger;
mod lost_metadata;
mod offsets;
mod producer;
mod proofs;
mod quiet;
mod reader;
mod rescue;
mod rest;
mod schedule;
#[cfg(test)]
mod scripted_tests;
mod stored_log;
#[cfg(test)]
mod tests;
mod undo;
#[cfg(test)]
mod undo_tests;
mod undoer;
mod watch;

pub(crate) use administrator::{Action, Administrator};
pub(crate) use course::{Keeping, live};
pub(crate) use schedule::chaos;
pub(crate) use stored_log::{all_files, stored_batches};
pub(crate) use undo::Danger;
