//! OffsetFetch: a group's committed offsets. The response waits until the high watermark has passed the records of
//! those offsets.

use std::collections::{BTreeMap, BTreeSet};

use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicName};

use super::deleted_topics::is_of_deleted_topic;
use crate::group::kinds::Group;
use crate::group::record::{CommittedOffset, RecordKey};
use crate::group::shard::GroupShard;
use crate::{ClusterView, CoordinatorRecord, CoordinatorResponse, GroupEffects, ReplyToken};

/// Some partitions of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicPartitions {
    /// The topic.
    pub topic: TopicName,
    /// The indexes of the partitions.
    pub partitions: Vec<PartitionIndex>,
}

/// OffsetFetch (key 9) for one group. The broker's handler splits a request for several groups into one request per
/// group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetFetchRequest {
    /// The group.
    pub group_id: String,
    /// The partitions whose offsets are requested. `None` means every partition with a committed offset.
    pub topics: Option<Vec<TopicPartitions>>,
    /// The requesting member and its epoch (v9, KIP-848). `None` for administrators and classic members.
    pub member: Option<(String, i32)>,
    /// Whether the client requires stable offsets (KIP-447).
    pub stability: Stability,
}

/// Whether OffsetFetch may return an offset that an open transaction is about to replace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stability {
    /// The last committed offset is returned, even if an open transaction has a newer one.
    NotRequired,
    /// A partition with an offset in an open transaction gets `UNSTABLE_OFFSET_COMMIT` (KIP-447).
    Required,
    /// Like `Required`, for a broker that may have lost the leadership of the group's `__consumer_offsets` partition
    /// without noticing. The coordinator appends a record, and the response waits until that record is committed. The
    /// commit proves that no other coordinator has newer offsets.
    RequiredWithProof,
}

/// The committed offset of a partition, if there is one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchedOffset {
    /// The topic.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    /// The committed offset, or -1 if there is none.
    pub offset: Offset,
    /// The leader epoch that was committed with the offset. `LeaderEpoch::NONE` if unknown.
    pub leader_epoch: LeaderEpoch,
    /// The client's metadata for the offset. Empty without a committed offset.
    pub metadata: String,
    /// The error code for this partition.
    pub error: ErrorCode,
}

/// The response to OffsetFetch for one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetFetchResponse {
    /// The group.
    pub group_id: String,
    /// The group's error.
    pub error: ErrorCode,
    /// The offsets, grouped by topic, in the order of the request.
    pub offsets: Vec<FetchedOffset>,
}

impl CoordinatorResponse for OffsetFetchResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self {
            error,
            offsets: Vec::new(),
            ..self
        }
    }
}

impl GroupShard {
    /// Reads committed offsets. A requested partition without an offset is answered with -1. The offset of a deleted
    /// topic counts as absent, even before its tombstone is written. A partition that was added to a topic of the
    /// group's members has offset 0.
    pub fn offset_fetch(
        &self,
        token: ReplyToken,
        request: OffsetFetchRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let valid = self.validate_offset_fetch(&request);
        if let Err(error) = valid.and_then(|()| self.check_returned(&request, cluster)) {
            let response = OffsetFetchResponse {
                group_id: request.group_id,
                error,
                offsets: Vec::new(),
            };
            return GroupEffects::read(token, response);
        }
        let asked = BTreeSet::from_iter(request.topics.iter().flatten().map(|asked| asked.topic.clone()));
        let mut records = Vec::new();
        let first_counts = asked.into_iter().filter_map(|topic| {
            let count = self.note_reader(&request.group_id, &topic, cluster, &mut records)?;
            Some((topic, count))
        });
        let first_counts = BTreeMap::from_iter(first_counts);
        let held = self.offsets.get(request.group_id.as_str());
        let is_current =
            |topic: &TopicName, committed: &CommittedOffset| !is_of_deleted_topic(topic, committed.topic_id, cluster);
        let read = |topic: &TopicName, partition: PartitionIndex, committed: Option<&CommittedOffset>| {
            if bugs::is_planted(bugs::Bug::PendingOffsetsShown) {
                let pending = self.pending_offsets.latest(&request.group_id, topic, partition);
                return fetched(topic, partition, pending.or(committed));
            }
            if request.stability != Stability::NotRequired
                && self.pending_offsets.contains(&request.group_id, topic, partition)
            {
                return FetchedOffset {
                    error: ErrorCode::UnstableOffsetCommit,
                    ..fetched(topic, partition, None)
                };
            }
            // This coordinator's metadata may still lack the partition.
            if committed.is_none() && first_counts.get(topic).is_some_and(|count| partition.0 >= *count) {
                return FetchedOffset {
                    offset: Offset::ZERO,
                    ..fetched(topic, partition, None)
                };
            }
            fetched(topic, partition, committed)
        };
        let mut offsets = Vec::new();
        match request.topics {
            Some(topics) => {
                for topic in topics {
                    let partitions = held.and_then(|topics| topics.get(&topic.topic));
                    for partition in topic.partitions {
                        let committed = partitions.and_then(|partitions| partitions.get(&partition));
                        let committed = committed.filter(|committed| is_current(&topic.topic, committed));
                        offsets.push(read(&topic.topic, partition, committed));
                    }
                }
            }
            None => {
                for (topic, partitions) in held.into_iter().flatten() {
                    for (partition, committed) in partitions {
                        if is_current(topic, committed) {
                            offsets.push(read(topic, *partition, Some(committed)));
                        }
                    }
                }
            }
        }
        let mut effects = GroupEffects::read(
            token,
            OffsetFetchResponse {
                group_id: request.group_id,
                error: ErrorCode::None,
                offsets,
            },
        );
        effects.records = records;
        if request.stability == Stability::RequiredWithProof {
            // Committing any record proves that this broker is still the coordinator. This tombstone changes nothing,
            // because no topic has the empty name.
            let key = RecordKey::encode_offset_commit("", &TopicName::new(""), PartitionIndex(0));
            effects.records.push(CoordinatorRecord::tombstone(key));
        }
        effects
    }

    /// Refuses a member with a stale epoch, because its partitions may already belong to another member.
    fn validate_offset_fetch(&self, request: &OffsetFetchRequest) -> Result<(), ErrorCode> {
        let Some((member_id, epoch)) = &request.member else {
            return Ok(());
        };
        let group = match self.groups.get(&request.group_id) {
            Some(Group::Consumer(group)) => group,
            Some(Group::Streams(group)) => return group.validate_offset_fetch(Some(member_id), *epoch),
            // As in Kafka, a share group is answered like a group that doesn't exist: without offsets and errors.
            Some(Group::Classic(_) | Group::Share(_)) | None => return Ok(()),
        };
        let member = group.members.get(member_id).ok_or(ErrorCode::UnknownMemberId)?;
        if member.current.epoch == *epoch {
            Ok(())
        } else {
            Err(member.wrong_epoch())
        }
    }
}

fn fetched(topic: &TopicName, partition: PartitionIndex, committed: Option<&CommittedOffset>) -> FetchedOffset {
    FetchedOffset {
        topic: topic.clone(),
        partition,
        offset: committed.map_or(Offset(-1), |committed| committed.offset),
        leader_epoch: committed.map_or(LeaderEpoch::NONE, |committed| committed.leader_epoch),
        metadata: committed
            .map(|committed| committed.metadata.clone())
            .unwrap_or_default(),
        error: ErrorCode::None,
    }
}
