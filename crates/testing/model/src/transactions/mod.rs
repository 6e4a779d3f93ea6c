//! Tries random orders of events for one transactional id. The model has the id's producer instances, its coordinator
//! with a log, and two partitions.
//!
//! The model runs the production rules: `coordinator::transaction`, and the producer states, verification guards and
//! last stable offset of `partition`. There are too many orders to try all, so a random seed determines message delays,
//! duplicate messages, failovers and producer restarts. Each run starts a few producer epochs below the maximum, so
//! that it also covers epoch exhaustion. `checks` lists the properties that must hold.
//!
//! In this model, a partition commits each batch at once. The simulation (`sim`) tests transactions together with
//! replication.

mod checks;
mod coordinator_log;
mod events;
mod instance;
mod partition_log;
mod run;
#[cfg(test)]
mod tests;

pub use run::{Plan, Totals, run};
