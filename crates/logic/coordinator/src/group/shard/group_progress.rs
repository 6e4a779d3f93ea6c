//! The members and committed offsets of all groups of one partition of `__consumer_offsets`, for metrics.

use std::collections::BTreeSet;

use types::{ErrorCode, Offset, PartitionIndex, TopicName};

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
        let ids: BTreeSet<_> = self.groups.keys().chain(self.consumer_groups.keys()).collect();
        let groups = ids.into_iter().map(|id| {
            let consumers = self.consumer_groups.get(id).map(|group| group.members.len());
            let classic = self.groups.get(id).map(|group| group.members.len());
            let topics = self.offsets.get(id).into_iter().flatten();
            let offsets = topics.map(|(topic, partitions)| {
                let offsets = partitions.iter().map(|(index, committed)| (*index, committed.offset));
                (topic.clone(), offsets.collect())
            });
            GroupProgress {
                group_id: id.to_string(),
                members: consumers.or(classic).unwrap_or(0),
                offsets: offsets.collect(),
            }
        });
        let mut effects = GroupEffects::default();
        effects.reply(token, GroupProgressResponse(groups.collect()));
        effects
    }
}
