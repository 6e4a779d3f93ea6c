//! Random orders of events around one transactional id: its instances, its coordinator with a log, and two partitions.
//!
//! The rules are the real ones: `coordinator::transaction`, and the producer states, guards and last stable offset of `partition`.
//! There are too many orders to try all, so a seed draws the delay of every message, late copies, failovers and new instances.
//! Each run begins a few producer epochs below the largest one. `checks` has the properties.
//!
//! A partition commits each batch at once here. The simulation tests transactions together with replication.

mod checks;
mod coordinator_log;
mod events;
mod instance;
mod partition_log;
mod run;
#[cfg(test)]
mod tests;

pub use events::LateCopies;
pub use run::{Plan, Totals, run};
