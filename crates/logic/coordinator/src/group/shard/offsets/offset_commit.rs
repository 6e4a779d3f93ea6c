//! OffsetCommit. Members of a classic group must commit with the current generation. Clients that aren't members may
//! only commit while the group is empty. Members of a consumer or streams group may commit with an older member epoch,
//! for partitions that they have held since that epoch (KIP-1251). A share group has no committed offsets.

use std::collections::BTreeMap;

use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicName};

use super::deleted_topics::is_of_deleted_topic;
use crate::encoding::MAX_STRING_BYTES;
use crate::group::commit_connections::{CommitOrigin, LATE_COMMIT, Sender};
use crate::group::consumer::{ClusterView, ConsumerGroup, ConsumerMember};
use crate::group::kinds::Group;
use crate::group::record::{CommittedOffset, HeldPartitions, MirrorMark, RecordKey, SaveCause};
use crate::group::shard::GroupShard;
use crate::{CoordinatorRecord, CoordinatorResponse, GroupEffects, GroupState, ReplyToken};

/// The offset to commit for one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetToCommit {
    /// The topic.
    pub topic: TopicName,
    /// The id that the topic had when the request arrived. Without an id, the offset is stored by name alone.
    pub topic_id: Option<TopicId>,
    /// The partition.
    pub partition: PartitionIndex,
    /// The next offset to read.
    pub offset: Offset,
    /// The leader epoch of the last record read. `LeaderEpoch::NONE` if unknown (KIP-320).
    pub leader_epoch: LeaderEpoch,
    /// The free-form text that the client stores with the offset.
    pub metadata: Option<String>,
}

/// OffsetCommit (key 8).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetCommitRequest {
    /// The request's version. An unknown group gets `GROUP_ID_NOT_FOUND` since v9, and `ILLEGAL_GENERATION` in earlier
    /// versions.
    pub api_version: i16,
    /// The group id. The empty string is a valid id here.
    pub group_id: String,
    /// The generation or member epoch. Standalone consumers and administrators send -1.
    pub generation_id: i32,
    /// The member id. Standalone consumers and administrators send an empty one.
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
    /// How long to keep the offsets, sent in v2 to v4 only. -1 selects the broker's retention.
    pub retention_time_ms: i64,
    /// Whether the client is known as an operator's tool, whose commit is a reset.
    pub is_from_tool: bool,
    /// The client's connection. A newer one has a higher number.
    pub connection: u64,
    /// What else shows whether the request is a late copy.
    pub origin: CommitOrigin,
    /// The offsets. The response keeps their order.
    pub offsets: Vec<OffsetToCommit>,
}

/// The result for one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionResult {
    /// The topic.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    /// The error code for this partition.
    pub error: ErrorCode,
}

/// The response to OffsetCommit, in the order of the request. The broker's handler groups the partitions by topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetCommitResponse {
    /// The result for every requested partition. An error that applies to the whole request is repeated for each
    /// partition.
    pub partitions: Vec<PartitionResult>,
}

impl CoordinatorResponse for OffsetCommitResponse {
    fn with_error(mut self, error: ErrorCode) -> Self {
        for partition in &mut self.partitions {
            partition.error = error;
        }
        self
    }
}

/// The kind of client that commits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Committer {
    /// A consumer or an administrator.
    Consumer,
    /// A producer in a transaction. Its request needn't contain a member id (KIP-447), and it may commit during a
    /// rebalance.
    Producer,
}

/// From this version on, an unknown group gets `GROUP_ID_NOT_FOUND` instead of `ILLEGAL_GENERATION` (KIP-848).
const FIRST_VERSION_WITH_GROUP_ID_NOT_FOUND: i16 = 9;

/// From this version of OffsetCommit on, clients understand `STALE_MEMBER_EPOCH`.
const FIRST_VERSION_WITH_MEMBER_EPOCHS: i16 = 9;

impl GroupShard {
    /// Commits offsets. The response waits until the high watermark has passed their records.
    pub fn offset_commit(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: OffsetCommitRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let verdict = self.validate_offset_commit(&request, Committer::Consumer, cluster);
        let verdict = verdict.and_then(|()| self.check_spares_kept(&request, cluster));
        let verdict = verdict.and_then(|()| self.check_not_overtaken(now, &request));
        if verdict.is_ok() {
            self.restart_session_of_committer(now, &request);
        }
        let (is_member, is_from_tool) = (request.generation_id >= 0, request.is_from_tool);
        let connection = request.connection;
        let (mut effects, response) = self.write_offsets(now, request, verdict, cluster);
        if !is_member {
            let cause = if is_from_tool {
                SaveCause::Reset
            } else {
                SaveCause::Commit
            };
            effects = self.with_copies(now, cause, (!is_from_tool).then_some(connection), effects, cluster);
        }
        effects.reply_committed(token, response);
        effects
    }

    /// Builds the records of an offset commit, and the result for each partition. If `verdict` is an error, every
    /// partition gets that error.
    pub(super) fn write_offsets(
        &mut self,
        now: TimestampMs,
        request: OffsetCommitRequest,
        verdict: Result<(), ErrorCode>,
        cluster: &dyn ClusterView,
    ) -> (GroupEffects, OffsetCommitResponse) {
        let mut effects = GroupEffects::default();
        let expire_timestamp =
            (request.retention_time_ms != -1).then(|| self.wall.stored(now).plus_ms(request.retention_time_ms));
        let mut partitions = Vec::with_capacity(request.offsets.len());
        let mut first_counts = BTreeMap::new();
        for OffsetToCommit {
            topic,
            topic_id,
            partition,
            offset,
            leader_epoch,
            metadata,
        } in request.offsets
        {
            let metadata = metadata.unwrap_or_default();
            let error = match verdict {
                Err(error) => error,
                Ok(()) if self.is_too_large(&metadata) => ErrorCode::OffsetMetadataTooLarge,
                Ok(()) if topic.as_str().len() > MAX_STRING_BYTES => ErrorCode::InvalidTopicException,
                // The topic was deleted while the request waited, and its offsets may already have been removed.
                Ok(()) if is_of_deleted_topic(&topic, topic_id, cluster) => ErrorCode::UnknownTopicOrPartition,
                Ok(()) => ErrorCode::None,
            };
            if error.is_none() {
                let mirrored = cluster.mirrored_topic(&topic);
                let old = self.offsets_in(&request.group_id, &topic, partition).next();
                let own_count = old
                    .filter(|old| old.topic_id == topic_id)
                    .and_then(|old| old.first_count);
                let first_count = own_count.or_else(|| {
                    let of_topic = || self.first_count(&request.group_id, &topic, cluster);
                    *first_counts.entry(topic.clone()).or_insert_with(of_topic)
                });
                let committed = CommittedOffset {
                    offset,
                    leader_epoch: if leader_epoch.0 < 0 {
                        LeaderEpoch::NONE
                    } else {
                        leader_epoch
                    },
                    metadata,
                    commit_timestamp: self.wall.stored(now),
                    expire_timestamp,
                    topic_id: topic_id.or(mirrored.map(|topic| topic.id)),
                    mirror: mirrored.map(|topic| MirrorMark::Committed(topic.start)),
                    first_count,
                };
                let key = RecordKey::encode_offset_commit(&request.group_id, &topic, partition);
                effects.records.push(CoordinatorRecord::put(key, committed.encode()));
            }
            partitions.push(PartitionResult {
                topic,
                partition,
                error,
            });
        }
        if !effects.records.is_empty() {
            self.schedule_expiry(now);
        }
        (effects, OffsetCommitResponse { partitions })
    }

    /// Refuses what may be a late copy of a member's commit, if it would lower an offset (GRP-1).
    fn check_not_overtaken(&mut self, now: TimestampMs, request: &OffsetCommitRequest) -> Result<(), ErrorCode> {
        let member = || Sender::Member {
            group_id: request.group_id.clone(),
            member_id: request.member_id.clone(),
        };
        let is_suspect = request.generation_id >= 0 && self.is_suspect(now, member(), request);
        let lowers = |commit: &OffsetToCommit| {
            let of_group = self.offsets.get(request.group_id.as_str());
            let stored = of_group.and_then(|it| it.get(&commit.topic)?.get(&commit.partition));
            stored.is_some_and(|stored| commit.offset < stored.offset)
        };
        if is_suspect && request.offsets.iter().any(lowers) {
            return Err(LATE_COMMIT);
        }
        Ok(())
    }

    /// Notes the connection of a commit. Returns whether its sender may have abandoned it.
    pub(super) fn is_suspect(&mut self, now: TimestampMs, sender: Sender, request: &OffsetCommitRequest) -> bool {
        // No earlier coordinator has accepted a commit if the log was empty.
        let since_load = self.loaded_until.map_or(0, |_| request.origin.next_connection);
        self.commit_connections
            .note(sender, request.connection, since_load, now)
    }

    /// Renews the session of the classic member that commits offsets. The commit shows that the member is alive, even
    /// if it is busy processing records.
    fn restart_session_of_committer(&mut self, now: TimestampMs, request: &OffsetCommitRequest) {
        let state = self.groups.classic(request.group_id.as_str()).map(|group| group.state);
        if matches!(state, Some(GroupState::Stable | GroupState::PreparingRebalance)) {
            self.restart_session(now, &request.group_id, &request.member_id);
        }
    }

    fn is_too_large(&self, metadata: &str) -> bool {
        let limit = usize::try_from(self.config.offset_metadata_max_bytes).unwrap_or(0);
        metadata.encode_utf16().count() > limit || metadata.len() > MAX_STRING_BYTES
    }

    pub(super) fn validate_offset_commit(
        &self,
        request: &OffsetCommitRequest,
        committer: Committer,
        cluster: &dyn ClusterView,
    ) -> Result<(), ErrorCode> {
        if request.group_id.len() > MAX_STRING_BYTES {
            return Err(ErrorCode::InvalidGroupId);
        }
        let is_producer = committer == Committer::Producer;
        let names_member =
            request.generation_id >= 0 || !request.member_id.is_empty() || request.group_instance_id.is_some();
        let group = match self.groups.get(&request.group_id) {
            Some(Group::Share(_)) => return Err(ErrorCode::GroupIdNotFound),
            _ if is_producer && !names_member => return Ok(()),
            Some(Group::Consumer(group)) => return self.validate_member_commit(group, request, committer, cluster),
            Some(Group::Streams(group)) => return group.validate_offset_commit(request, is_producer),
            Some(Group::Classic(group)) => group,
            // The group needn't exist. Replaying the commit creates a group that only stores offsets.
            None if request.generation_id < 0 => return Ok(()),
            None if is_producer || request.api_version >= FIRST_VERSION_WITH_GROUP_ID_NOT_FOUND => {
                return Err(ErrorCode::GroupIdNotFound);
            }
            None => return Err(ErrorCode::IllegalGeneration),
        };
        if request.generation_id < 0 && group.state == GroupState::Empty {
            return Ok(());
        }
        if names_member {
            group.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
            if request.generation_id != group.generation {
                return Err(ErrorCode::IllegalGeneration);
            }
        } else if group.state != GroupState::Empty {
            // Only members may commit for a group that has members.
            return Err(ErrorCode::UnknownMemberId);
        }
        if group.state == GroupState::CompletingRebalance && !is_producer {
            return Err(ErrorCode::RebalanceInProgress);
        }
        Ok(())
    }

    /// Validates a commit for a consumer group, whose members send their epoch as the generation. As in Kafka, the
    /// whole commit is refused if one of its partitions fails the check.
    fn validate_member_commit(
        &self,
        group: &ConsumerGroup,
        request: &OffsetCommitRequest,
        committer: Committer,
        cluster: &dyn ClusterView,
    ) -> Result<(), ErrorCode> {
        if request.generation_id < 0 && group.members.is_empty() {
            return Ok(());
        }
        // The instance id needs no check. Replacing a static member removes its old member id, so the lookup below
        // refuses the old member.
        let member = group.members.get(&request.member_id);
        let member = member.ok_or(ErrorCode::UnknownMemberId)?;
        let is_too_old = committer == Committer::Consumer && request.api_version < FIRST_VERSION_WITH_MEMBER_EPOCHS;
        if member.subscription.classic.is_none() && is_too_old {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let may_commit = |offset: &OffsetToCommit| {
            let too_large = offset.metadata.as_deref().is_some_and(|text| self.is_too_large(text));
            too_large || has_had_since(member, offset, request.generation_id, cluster)
        };
        let known = member.current.epoch;
        if request.generation_id == known || (request.generation_id < known && request.offsets.iter().all(may_commit)) {
            Ok(())
        } else {
            Err(member.wrong_epoch())
        }
    }
}

/// Whether the member holds the partition of `offset`, and has held it since member epoch `epoch` or earlier.
fn has_had_since(member: &ConsumerMember, offset: &OffsetToCommit, epoch: i32, cluster: &dyn ClusterView) -> bool {
    let Some(topic) = cluster.topic(&offset.topic) else {
        return false;
    };
    let given_in = |held: &HeldPartitions| held.get(&topic.id)?.get(&offset.partition).copied();
    let given_in = given_in(&member.current.assigned).or_else(|| given_in(&member.current.pending_revocation));
    given_in.is_some_and(|given_in| epoch >= given_in)
}
