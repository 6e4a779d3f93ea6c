//! The leader's stream to a follower, as a partition sees it. `replication` implements it.

use std::fmt::Debug;

use types::FollowId;

/// A replication stream that carries the records of many partitions from the leader to one follower.
pub(crate) trait PushStream: Debug + Send + Sync {
    /// Tells the stream that this partition has records to send to the follower.
    fn mark_ready(&self, follow: FollowId);

    /// Tells the stream that this partition has only a new high watermark or log start offset to send (REPL-3).
    fn mark_moved(&self, follow: FollowId);

    /// Subtracts `bytes` from the stream's count of unacknowledged bytes, after an acknowledgement or when replication
    /// ends (REPL-1).
    fn freed(&self, bytes: usize);
}
