//! The interface through which a partition notifies the leader's replication stream to a follower. The `replication`
//! module implements it.

use std::fmt::Debug;

use types::FollowId;

/// Whether producers may wait for the records of a push. Each kind has its own window (REPL-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PushKind {
    /// The follower has written all committed records.
    New,
    /// The follower lacks committed records, so it is outside the ISR. The push may wait there for the disk (REPL-8).
    Old,
}

/// A replication stream that carries the records of many partitions from the leader to one follower.
pub(crate) trait PushStream: Debug + Send + Sync {
    /// Notifies the stream that the partition of replication session `follow` has records to send to the follower.
    fn mark_ready(&self, follow: FollowId);

    /// Notifies the stream that the partition of replication session `follow` has a new high watermark or log start
    /// offset to send (REPL-3).
    fn mark_moved(&self, follow: FollowId);

    /// Subtracts `bytes` from the stream's count of unacknowledged bytes, after an acknowledgement or when replication
    /// ends (REPL-1).
    fn freed(&self, kind: PushKind, bytes: usize);

    /// Asks the follower whether the replication session `follow` is still current (BARRIER-1).
    fn check_epoch(&self, follow: FollowId, round: u64);
}

/// A stream that sends nothing.
#[cfg(test)]
#[derive(Debug)]
pub(super) struct NoStream;

#[cfg(test)]
impl PushStream for NoStream {
    fn mark_ready(&self, _: FollowId) {}
    fn mark_moved(&self, _: FollowId) {}
    fn freed(&self, _: PushKind, _: usize) {}
    fn check_epoch(&self, _: FollowId, _: u64) {}
}
