//! Tries random orders of events for one transactional id. The model has the id's producer instances, its coordinator
//! with a log, and two partitions.
//!
//! The rules are the real ones: `coordinator::transaction`, and the producer states, guards and last stable offset of
//! `partition`. There are too many orders to try all, so a random seed determines message delays, duplicate messages,
//! failovers and producer restarts. Each run begins a few producer epochs below the largest one. `checks` has the
//! properties.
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
