//! A model checker for replication. It checks every order of a few events on three replicas of one partition. It runs
//! the production rules: `partition` (leader, follower, ISR, high watermark, truncation) and `metadata::control`
//! (fence, register, alter partition, elect).
//!
//! The simulation (`sim`) tries some orders of many events. This model tries all orders of a few events. A [`Scenario`]
//! reaches a state by a script and then allows a number of appends, crashes, fencings and broken replication
//! connections. [`explore`] tries every order of these steps breadth first, so the first violation that it finds has
//! the fewest steps. A message may arrive at any time, or never. `checks` lists what must hold in every state.
//! `lookup_checks` adds checks of the offset lookup by timestamp, OffsetForLeaderEpoch, and the choice of a follower to
//! fetch from.
//!
//! [`histories`] are searches in which no message is late. They add blackouts, new disks, retention and DeleteRecords, and
//! end only when they have seen every state. A node restarts by the broker's own rules (`faults`).
//!
//! The model uses no clock, no randomness and no tasks. The broker and controller code that calls the rules is replaced
//! by a simplified version. The simulation tests the real code.
//!
//! [`transactions`] is a second model, which tries random orders of events. [`tiering`] is a third, for the bucket.

mod checks;
mod comparison;
mod controller;
mod deletion;
mod faults;
mod fingerprint;
mod histories;
mod log;
mod lookup_checks;
mod messages;
mod moves;
mod node;
mod prompt;
mod replication;
mod scenario;
mod search;
pub mod tiering;
pub mod transactions;
mod world;

pub use checks::Violation;
pub use histories::{histories, long_histories};
pub use moves::Step;
pub use scenario::{Scenario, Variant, scenarios};
pub use search::{Outcome, Searchable, explore};
pub use world::{Budget, World};

#[cfg(test)]
mod tests;
