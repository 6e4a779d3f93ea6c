//! Collects a node's part of the [audit trail](metadata::audit) until the controller has it.
//!
//! Changes wait in a queue. Everything else is summed in `sums`, so a flood or a missing controller costs no memory.
//! `broker/audit` sends the reports.

mod collector;
mod connection_uses;
mod sums;
#[cfg(test)]
mod tests;

pub use collector::{Collector, Report};
pub use connection_uses::{ConnectionUses, Use};
