//! Notes a group's [`Activity`] while new records are replayed, and reports it for the diagnosis of lag.

use types::{ErrorCode, Offset, PartitionIndex, TimestampMs, TopicName};

use super::GroupShard;
use crate::group::activity::{Activity, ReadPace};
use crate::{CoordinatorResponse, GroupEffects, ReplyToken};

/// A committed offset, and the time for which it hasn't changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StandingOffset {
    /// The topic.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    /// The committed offset.
    pub offset: Offset,
    /// A lower bound, if the offset hasn't changed since the shard was loaded.
    pub for_ms: i64,
}

/// What the coordinator has seen of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupActivity {
    /// The ages of the latest rebalances, the oldest first.
    pub rebalances_ago_ms: Vec<i64>,
    /// `None` until the group has committed twice since its last rebalance.
    pub pace: Option<ReadPace>,
    /// The committed offsets, in order.
    pub offsets: Vec<StandingOffset>,
}

/// The activity of one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupActivityResponse(pub Result<GroupActivity, ErrorCode>);

impl CoordinatorResponse for GroupActivityResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self(Err(error))
    }
}

impl GroupShard {
    /// Reports the activity of a group. An unknown group has none.
    pub fn group_activity(&self, now: TimestampMs, token: ReplyToken, group_id: &str) -> GroupEffects {
        let unseen = Activity::default();
        let activity = self.activities.get(group_id).unwrap_or(&unseen);
        let mut offsets = Vec::new();
        for (topic, partitions) in self.offsets.get(group_id).into_iter().flatten() {
            for (partition, committed) in partitions {
                let for_ms = match activity.moved.get(&(topic.clone(), *partition)) {
                    Some(moved) => now.since(*moved),
                    None => (self.wall.agreed(now).since(committed.commit_timestamp)).max(now.since(self.loaded_at)),
                };
                offsets.push(StandingOffset {
                    topic: topic.clone(),
                    partition: *partition,
                    offset: committed.offset,
                    for_ms,
                });
            }
        }
        let found = GroupActivity {
            rebalances_ago_ms: activity.rebalances.iter().map(|at| now.since(*at)).collect(),
            pace: activity.pace(now),
            offsets,
        };
        GroupEffects::read(token, GroupActivityResponse(Ok(found)))
    }

    /// Notes that the group has a new generation or epoch.
    pub(super) fn note_new_epoch(&mut self, group_id: &str) {
        if self.active {
            let has_members = self.groups.get(group_id).is_some_and(|group| group.member_count() > 0);
            let id = self.group_id(group_id);
            let activity = self.activities.entry(id).or_default();
            activity.on_new_epoch(self.decided_at, has_members);
        }
    }

    /// Drops the activity of a removed group, unless its offsets remain.
    pub(super) fn forget_activity(&mut self, group_id: &str) {
        if !self.offsets.contains_key(group_id) {
            self.activities.remove(group_id);
        }
    }
}
