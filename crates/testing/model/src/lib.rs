//! Checks every order of events for a few steps on three replicas of one partition. The rules are the real ones: `partition`
//! (leader, follower, ISR, high watermark, truncation) and `metadata::control` (fence, register, alter partition, elect).
//!
//! The simulation runs some orders of many events; this model runs all orders of a few. A [`Scenario`] reaches a state by a
//! script and then allows a number of appends, crashes, fencings and broken streams. [`explore`] takes every order of these
//! steps, breadth first, so the first violation has the shortest way to it. A message may be delivered at any time, or never.
//! `checks` lists what must hold in every state.
//!
//! Pure: no clock, no randomness, no tasks. The broker's and controller's own code around the rules is modelled in small; the
//! simulation tests the real one.
//!
//! [`transactions`] is a second model, which draws its orders of events from seeds.

mod checks;
mod controller;
mod fingerprint;
mod log;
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
