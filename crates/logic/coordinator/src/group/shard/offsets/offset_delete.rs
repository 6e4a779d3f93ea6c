//! OffsetDelete (KIP-496): removes committed offsets of topics that the group isn't subscribed to.

use std::collections::{BTreeMap, BTreeSet};

use types::ErrorCode;

use crate::group::kinds::Group;
use crate::group::record::RecordKey;
use crate::group::shard::GroupShard;
use crate::{
    CoordinatorRecord, CoordinatorResponse, GroupEffects, GroupState, PartitionResult, ReplyToken, TopicPartitions,
};

/// OffsetDelete (key 47).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetDeleteRequest {
    /// The group.
    pub group_id: String,
    /// The partitions whose offsets are deleted.
    pub topics: Vec<TopicPartitions>,
}

/// The response to OffsetDelete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetDeleteResponse {
    /// The error of the whole request. With an error, `partitions` is empty.
    pub error: ErrorCode,
    /// The result for each partition, in the order of the request.
    pub partitions: Vec<PartitionResult>,
}

impl CoordinatorResponse for OffsetDeleteResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self {
            error,
            partitions: Vec::new(),
        }
    }
}

impl GroupShard {
    /// Deletes committed offsets, and the pending offsets of open transactions. As in Kafka, a partition without an
    /// offset gets no error.
    pub fn offset_delete(&self, token: ReplyToken, request: OffsetDeleteRequest) -> GroupEffects {
        let group = self.groups.get(&request.group_id);
        let refusal = match group {
            None | Some(Group::Share(_)) => Some(ErrorCode::GroupIdNotFound),
            Some(Group::Classic(group)) if group.state != GroupState::Empty && !group.is_consumers() => {
                Some(ErrorCode::NonEmptyGroup)
            }
            Some(Group::Classic(_) | Group::Consumer(_) | Group::Streams(_)) => None,
        };
        if let Some(error) = refusal {
            return GroupEffects::read(
                token,
                OffsetDeleteResponse {
                    error,
                    partitions: Vec::new(),
                },
            );
        }
        let held = self.offsets.get(request.group_id.as_str());
        let mut effects = GroupEffects::default();
        let mut partitions = Vec::new();
        let mut deleted: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for each in request.topics {
            let subscribed = group.is_some_and(|group| group.needs_offsets_of(&each.topic));
            let error = if subscribed {
                ErrorCode::GroupSubscribedToTopic
            } else {
                ErrorCode::None
            };
            let committed = held.and_then(|topics| topics.get(&each.topic));
            if !subscribed {
                deleted
                    .entry(each.topic.clone())
                    .or_default()
                    .extend(each.partitions.iter().copied());
            }
            for partition in each.partitions {
                let exists = committed.is_some_and(|committed| committed.contains_key(&partition))
                    || self.pending_offsets.contains(&request.group_id, &each.topic, partition);
                if !subscribed && exists {
                    let key = RecordKey::encode_offset_commit(&request.group_id, &each.topic, partition);
                    effects.records.push(CoordinatorRecord::tombstone(key));
                }
                partitions.push(PartitionResult {
                    topic: each.topic.clone(),
                    partition,
                    error,
                });
            }
        }
        let views = self.forget_first_views(&request.group_id, |topic| deleted.contains_key(topic));
        effects.records.extend(views);
        for (topic, deleted) in &deleted {
            effects
                .records
                .extend(self.counts_after_deletion(&request.group_id, topic, deleted));
        }
        effects.reply_committed(
            token,
            OffsetDeleteResponse {
                error: ErrorCode::None,
                partitions,
            },
        );
        effects
    }
}
