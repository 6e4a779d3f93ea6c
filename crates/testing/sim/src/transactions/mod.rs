//! The workload of transactions. It runs instead of the ordinary clients, and checks TXN-1 to TXN-6 of
//! docs/reliability.md.
//!
//! - `course`: the steps of a run, and its faults.
//! - `application`: writers, which produce records, and a copy job, which consumes them and produces copies. They
//!   sometimes become zombies or abandon transactions.
//! - `producer`, `reader`, `router`: the applications' requests, in the transaction protocols of KIP-98 and KIP-890.
//! - `ledger`: the requests and responses of all clients.
//! - `verdict`: compares every fetch with the results of the transactions.
//!
//! `invariants/last_stable_offset` and `invariants/compacted` check the replicas throughout the run.

mod application;
mod course;
mod ledger;
mod producer;
mod reader;
mod router;
#[cfg(test)]
mod tests;
mod verdict;

pub(crate) use course::{SETTINGS, chaos, live};
pub(crate) use ledger::{Ledger, TABLE};
