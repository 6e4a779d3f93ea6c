//! The transactional workload. It runs instead of the ordinary clients, and checks the transaction guarantees TXN-1 to
//! TXN-6 of docs/reference/promises.md.
//!
//! - `course`: the phases of a simulation, and its faults.
//! - `application`: writers, which produce records, and a copy job, which consumes these records and produces copies.
//!   Both kinds of application sometimes become zombies or abandon transactions.
//! - `producer`, `reader`, `router`: the applications' requests, in the transaction protocols of KIP-98 and KIP-890.
//! - `ledger`: the history of all clients' requests and responses.
//! - `verdict`: compares every fetch with the outcomes of the transactions.
//!
//! `invariants/last_stable_offset` and `invariants/compacted` check the replicas throughout the simulation.

mod application;
mod course;
mod ledger;
mod producer;
mod reader;
mod router;
#[cfg(test)]
mod tests;
mod verdict;

pub(crate) use application::run as run_application;
pub(crate) use course::{SETTINGS, chaos, live};
pub(crate) use ledger::{Ledger, Place, TABLE};
pub(crate) use reader::without_aborted;
pub(crate) use router::{Router, Target};
