//! Clusters that grow and shrink under load, a large one, and one that runs for long.

mod disks;
mod grow_and_shrink;
mod long_run;
mod spread;
mod thirty_brokers;
mod verifier;
