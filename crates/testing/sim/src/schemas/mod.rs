//! The workload of the schema registry. It runs instead of the ordinary clients, and checks SCH-1 and SCH-2.
//!
//! - `course`: the phases of a run, and its faults.
//! - `user`: registers, deletes, imports and looks up, on every broker.
//! - `ledger`: what the registry has answered.

mod course;
mod ledger;
#[cfg(test)]
mod tests;
mod user;

pub(crate) use course::{SETTINGS, chaos, live};
pub(crate) use ledger::{Phase, SharedLedger};
