//! The part of a test run's history that is about transactions: its events, and the state that the checks `txn_*` read.

mod event;
#[cfg(test)]
pub(crate) mod script;
mod state;

pub use event::{Decision, Isolation, RecordId, TransactionEvent, TransactionId};
pub(crate) use state::Transactions;
