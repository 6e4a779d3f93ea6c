//! The partitions that a leader replicates to one follower over one stream.

use std::collections::HashMap;
use std::sync::Arc;

use types::{FollowId, TopicIdPartition};

use crate::partition::Partition;

/// The partitions that one stream replicates. Only the follower's newest request to replicate each partition is kept.
#[derive(Debug, Default)]
pub(super) struct Follows {
    pub(super) by_id: HashMap<FollowId, Arc<Partition>>,
    of_partition: HashMap<TopicIdPartition, FollowId>,
}

impl Follows {
    pub(super) fn insert(&mut self, follow: FollowId, partition: Arc<Partition>) {
        if let Some(older) = self.of_partition.insert(partition.id(), follow) {
            self.by_id.remove(&older);
        }
        self.by_id.insert(follow, partition);
    }

    pub(super) fn remove_partition(&mut self, id: TopicIdPartition) -> Option<FollowId> {
        let follow = self.of_partition.remove(&id)?;
        self.by_id.remove(&follow);
        Some(follow)
    }

    pub(super) fn remove(&mut self, follow: FollowId) -> Option<Arc<Partition>> {
        let partition = self.by_id.remove(&follow)?;
        if self.of_partition.get(&partition.id()) == Some(&follow) {
            self.of_partition.remove(&partition.id());
        }
        Some(partition)
    }
}
