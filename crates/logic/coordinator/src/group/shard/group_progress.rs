//! The members and committed offsets of all groups of one partition of `__consumer_offsets`, for metrics.

use types::{ErrorCode, Offset, PartitionIndex, TopicId, TopicName};

use super::GroupShard;
use crate::{CoordinatorResponse, GroupEffects, ReplyToken};

/// The member count and the committed offsets of one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupProgress {
    /// The group.
    pub group_id: String,
    /// The number of members in the group.
    pub members: usize,
    /// The group's committed offsets, by topic.
    pub offsets: Vec<(TopicName, Vec<(PartitionIndex, Offset)>)>,
    /// The partitions for which a share group has state. Empty for the other kinds of groups.
    pub share_partitions: Vec<(TopicId, TopicName, Vec<PartitionIndex>)>,
}

/// The member counts and committed offsets of all groups in one partition of `__consumer_offsets`, ordered by group id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupProgressResponse(pub Vec<GroupProgress>);

impl CoordinatorResponse for GroupProgressResponse {
    fn with_error(self, _error: ErrorCode) -> Self {
        Self(Vec::new())
    }
}

impl GroupShard {
    /// Returns the member counts and offsets of all groups. The response doesn't wait for records to be committed,
    /// because metrics are needed most while replication stalls.
    pub fn group_progress(&self, token: ReplyToken) -> GroupEffects {
        let groups = self.groups.iter().map(|(id, group)| {
            let shared = self
                .groups
                .share(id)
                .into_iter()
                .flat_map(|group| &group.topics.initialized);
            let shared =
                shared.map(|(id, topic)| (*id, topic.name.clone(), topic.partitions.iter().copied().collect()));
            let topics = self.offsets.get(id).into_iter().flatten();
            let offsets = topics.map(|(topic, partitions)| {
                let offsets = partitions.iter().map(|(index, committed)| (*index, committed.offset));
                (topic.clone(), offsets.collect())
            });
            GroupProgress {
                group_id: id.to_string(),
                members: group.member_count(),
                offsets: offsets.collect(),
                share_partitions: shared.collect(),
            }
        });
        let mut effects = GroupEffects::default();
        effects.reply(token, GroupProgressResponse(groups.collect()));
        effects
    }
}
