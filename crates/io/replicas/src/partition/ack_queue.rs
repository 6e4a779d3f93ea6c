//! The partitions on one replication stream for which this follower must send an acknowledgement to the leader.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tokio::sync::Notify;
use types::FollowId;

/// The partitions for which this follower has a new offset to acknowledge, after a write or an fsync. The replication
/// stream's task drains the set, so one acknowledgement to the leader covers many writes.
#[derive(Debug, Default)]
pub(crate) struct AckQueue {
    marked: Mutex<BTreeSet<FollowId>>,
    notify: Notify,
}

impl AckQueue {
    /// Marks a partition, identified by its replication session `follow`, as having a new offset to acknowledge.
    pub(crate) fn mark(&self, follow: FollowId) {
        self.add(follow);
        self.notify.notify_one();
    }

    /// Like [`Self::mark`], for the stream's own task. It needs no wake-up, because it drains the set after its writes.
    pub(crate) fn add(&self, follow: FollowId) {
        self.marked.lock().insert(follow);
    }

    /// Waits until a partition has a new offset to acknowledge.
    pub(crate) async fn marked(&self) {
        self.notify.notified().await;
    }

    /// Removes and returns the replication session ids of all partitions with a new offset to acknowledge.
    pub(crate) fn drain(&self) -> BTreeSet<FollowId> {
        std::mem::take(&mut *self.marked.lock())
    }
}
