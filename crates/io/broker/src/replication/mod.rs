//! Replication streams between brokers. They replace the Fetch requests of Kafka's followers.
//!
//! For each of its data directories, a follower's broker opens two streams to each leader's broker (`follower_side`).
//! The *tail* lane carries partitions that are nearly caught up, and the *catch-up* lane carries the others. The
//! leader's broker serves them (`leader_side`). Each partition on a stream has a *follow*: a request for all records
//! from an offset on. The leader pushes these records, and the follower acknowledges them.
//!
//! - REPL-1: unacknowledged bytes on a stream are bounded.
//! - REPL-2: a partition that fails doesn't stop the others on its stream.
//! - REPL-3 is in `leader_side/follower_stream`.
//! - REPL-4: each command to replicate a partition has an increasing number, its *turn*. Only the lane with the newest
//!   turn replicates the partition.

mod follower_side;
mod leader_side;
mod throttle;

pub use follower_side::ReplicaFetchers;
pub use leader_side::ReplicationServer;
pub(crate) use leader_side::report_isr_changes;
pub(crate) use throttle::{Throttle, Throttles};
