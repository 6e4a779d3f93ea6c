//! Clusters that grow and shrink under load, and a large one.

mod grow_and_shrink;
mod spread;
mod thirty_brokers;
mod verifier;
