//! Checks every order of events for a few steps on three replicas of one partition. The rules are the real ones: `partition`
//! (leader, follower, ISR, high watermark, truncation) and `metadata::control` (fence, register, alter partition, elect).
//!
//! The simulation (`sim`) tries some orders of many events. This model tries all orders of a few events. A [`Scenario`]
//! reaches a state by a script and then allows a number of appends, crashes, fencings and broken replication
//! connections. [`explore`] takes every order of these steps, breadth first, so the first violation is one with the
//! fewest steps. A message may arrive at any time, or never. `checks` lists what must hold in every state.
//! `lookup_checks` adds the offset for a time, the end of an epoch and the nearest replica.
//!
//! The model uses no clock, no randomness and no tasks. It has only a simplified form of the broker's and controller's
//! code around the rules. The simulation tests the real code.
//!
//! [`transactions`] is a second model, which tries random orders of events.

mod checks;
mod controller;
mod fingerprint;
mod log;
mod lookup_checks;
mod messages;
mod moves;
mod node;
mod scenario;
mod search;
pub mod transactions;
mod world;

pub use checks::Violation;
pub use moves::Step;
pub use scenario::{Scenario, scenarios};
pub use search::{Outcome, explore};
pub use world::{Budget, World};

#[cfg(test)]
mod tests;
