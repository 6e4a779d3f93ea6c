//! A model of one tiered partition on two replicas: every order of a few appends, uploads, deletions and elections.
//!
//! It runs the controller's decision on marks, `tier::replica`, the manifest's rules and the comparison of logs. Any
//! replica can be elected at any time, so every election may be unclean. Replicas learn of the metadata late, and a
//! proposal may arrive at any time, or never.
//!
//! - By TIER-1, a replica drops only offsets that a mark has tiered.
//! - By TIER-2, the leader and its followers have the tiered records or nothing at their offsets, and these never change.
//! - By TIER-3, tiered records go only by a deletion, and the log start offset stays while there are any.

mod replica;
#[cfg(test)]
mod tests;
mod world;

pub use world::{TierBudget, TierStep, TierWorld};
