//! One cluster: its brokers, the connections to them, and the choice of the broker for a request.

mod any_broker;
mod connections;
mod roles;
#[cfg(test)]
mod tests;

pub use any_broker::{Attempt, patience};
pub use connections::{Proof, Router};
pub use roles::{BACKOFF, COORDINATOR_CHANGES, KeyType, LEADER_CHANGES, coordinator_request};
