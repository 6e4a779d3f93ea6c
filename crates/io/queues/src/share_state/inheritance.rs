//! A share group goes on in an undeleted or rescued topic where it was in the topic's predecessor.
//!
//! The state is copied when the group first uses the partition. Only partitions with a state are assigned, so no member
//! fetches before that. The old state stays for an undo, until the group's offsets in the successor are deleted.

use std::sync::Arc;

use coordinator::share_state::{SharePartitionKey, ShareState, ShareStateResponse, StateOperation};
use types::{ErrorCode, TopicIdPartition};

use super::ShareStateClient;

/// The group's state in the latest predecessor that has one.
struct Former {
    key: SharePartitionKey,
    summary: ShareState,
}

impl ShareStateClient {
    /// As [`Self::summary`]. A partition without a state shows the one that it will inherit.
    pub(crate) async fn own_or_inherited(&self, key: &SharePartitionKey) -> ShareStateResponse {
        if let Some(own) = self.summary(key).await? {
            return Ok(Some(own));
        }
        Ok(self
            .former(key)
            .await?
            .and_then(|former| self.adapted(key, former.summary)))
    }

    /// Copies the predecessor's state, unless the partition has its own. Returns the state epoch that is stored then, or
    /// `None` if no predecessor has a state.
    pub(crate) async fn inherit(&self, key: &SharePartitionKey, state_epoch: i32) -> Result<Option<i32>, ErrorCode> {
        let Some(former) = self.former(key).await? else {
            return Ok(None);
        };
        // With the epoch of its last reader, a read changes nothing.
        let Some(whole) = self.read(&former.key, former.summary.leader_epoch).await? else {
            return Ok(None);
        };
        let state = self.adapted(key, ShareState { state_epoch, ..whole });
        let state = state.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let stored = self.ask(key, StateOperation::Inherit(state)).await?;
        Ok(stored.map(|stored| stored.state_epoch))
    }

    /// Deletes the states that the partition would inherit. No group creates them again, so a late call is harmless.
    pub(crate) async fn delete_former(&self, key: &SharePartitionKey) -> Result<(), ErrorCode> {
        for former in self.former_keys(key).iter().rev() {
            self.delete(former, i32::MAX).await?;
        }
        Ok(())
    }

    async fn former(&self, key: &SharePartitionKey) -> Result<Option<Former>, ErrorCode> {
        for key in self.former_keys(key) {
            if let Some(summary) = self.summary(&key).await? {
                return Ok(Some(Former { key, summary }));
            }
        }
        Ok(None)
    }

    /// The latest first. A rescue may have taken a stray log of a topic that lives on, whose state is about other records.
    fn former_keys(&self, key: &SharePartitionKey) -> Vec<SharePartitionKey> {
        let (image, partition) = (self.shared.image.load(), key.partition.partition);
        let predecessors = image.predecessors(key.partition.topic_id).iter();
        let gone = predecessors.filter(|id| image.topic_by_id(**id).is_none());
        gone.map(|&topic_id| {
            SharePartitionKey::new(Arc::clone(&key.group_id), TopicIdPartition { topic_id, partition })
        })
        .collect()
    }

    /// `None` if the partition doesn't exist.
    fn adapted(&self, key: &SharePartitionKey, former: ShareState) -> Option<ShareState> {
        let first_epoch = self.shared.image.load().partition(key.partition)?.undelete_epoch;
        Some(former.for_successor(first_epoch))
    }
}
