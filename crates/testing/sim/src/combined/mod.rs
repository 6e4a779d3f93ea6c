//! The workload in which features meet. Each seed turns on a random subset of the features and of the faults. All
//! features act on the same two topics, with the clients and the checks of their own workloads.
//!
//! - `plan`: the features, faults and settings of a seed.
//! - `course`: the phases of a run, a drain, and a restore from the bucket.
//! - `undo`: undeletes and rescues. `moves`: a mirror's checks, its cutover, and the way back.
//! - `erase`: erasures. They give up records, so they have their own topic and checks.
//! - `verdict`: the checks of a cluster at rest. `pairs`: which features have really met on a topic.
//!
//! No other episode gives up a record. So each check holds without a break through an undelete, a cutover or a restore.

mod course;
mod erase;
mod moves;
mod pairs;
mod plan;
#[cfg(test)]
mod tests;
mod undo;
mod verdict;

pub(crate) use course::chaos;
pub(crate) use erase::PEOPLE;
pub(crate) use plan::settings;
