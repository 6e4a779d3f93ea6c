//! Replication streams between brokers. They replace the Fetch requests of Kafka's followers.
//!
//! For each data directory and fetcher, a follower's broker opens two streams to each leader's broker (`follower_side`).
//! The two streams are called lanes. The *tail* lane carries partitions that are nearly caught up, and the *catch-up*
//! lane carries the others. The leader's broker serves both (`leader_side`). Each partition on a stream has a *follow*:
//! a request for all records from an offset on. The leader pushes these records, and the follower acknowledges them.
//!
//! - REPL-1: unacknowledged bytes on a stream are bounded, for new and for old records apart.
//! - REPL-2: a partition that fails doesn't stop the others on its stream.
//! - A new high watermark or log start offset waits briefly to share a message with records (REPL-3, in
//!   `leader_side/follower_stream`).
//! - REPL-4: only one lane replicates a partition at a time. Each assignment of the partition to a lane has an
//!   increasing number, its *turn*, and only the newest turn is valid.
//! - Partitions whose producers wait for the follower don't queue behind those that catch up (REPL-6, in
//!   `leader_side/follower_stream`).
//! - The truncations after a change of leaders share their wait for the disk (REPL-7, in `follower_side/truncations`).
//! - Old records wait for the disk time that clients leave, and hold up no others (REPL-8, in `follower_side/old_records`).

mod follower_side;
mod leader_side;
mod move_throttle;
mod throttle;

pub use follower_side::ReplicaFetchers;
pub(crate) use leader_side::{FollowerSigns, UnsharedStarts};
pub use leader_side::{ReplicationServer, StallWatch, report_isr_changes, report_log_starts};
pub(crate) use throttle::{Throttle, Throttles};
