//! Finds the requests that add a group, a member or an offset. Only these wait while the broker's memory is short.

use types::ErrorCode;

use super::memory::{GROUP_BYTES, MEMBER_BYTES, OFFSET_BYTES, TOPIC_BYTES, ids_bytes, names_bytes, protocols_bytes};
use super::{
    AlterShareOffsetsResponse, ConsumerGroupHeartbeatResponse, GroupShard, JoinGroupRequest, JoinGroupResponse,
    OffsetCommitRequest, OffsetCommitResponse, PartitionResult, ShareGroupHeartbeatResponse, ShareRefusal,
    StreamsGroupHeartbeatResponse, TxnOffsetCommitResponse,
};
use crate::group::kinds::Group;
use crate::{GroupRequest, GroupResponse, Growth, ShardMemory};

/// Clients retry this error at the same coordinator, after a pause.
const ERROR: ErrorCode = ErrorCode::CoordinatorLoadInProgress;
const REASON: &str = "The coordinator lacks the memory for a new group or member.";
/// Up to these sizes, the metadata of an existing offset or member may always grow.
const USUAL_OFFSET_METADATA_BYTES: usize = 256;
const USUAL_MEMBER_METADATA_BYTES: usize = 64 << 10;

impl GroupShard {
    pub(super) fn growth_by(&self, request: &GroupRequest) -> Option<Growth<GroupResponse>> {
        let reason = || Some(REASON.to_owned());
        let mut memory = ShardMemory::default();
        let (group_id, refusal): (&str, GroupResponse) = match request {
            GroupRequest::JoinGroup(it) => {
                memory.members = self.joining_bytes(it)?;
                (&it.group_id, JoinGroupResponse::error(ERROR, &it.member_id).into())
            }
            GroupRequest::ConsumerGroupHeartbeat(it) if it.member_epoch == 0 => {
                memory.members = self.new_member_bytes(&it.group_id, &it.member_id, it.instance_id.as_deref())?
                    + names_bytes(it.topics.iter().flatten());
                (
                    &it.group_id,
                    ConsumerGroupHeartbeatResponse::error(ERROR, reason()).into(),
                )
            }
            GroupRequest::ShareGroupHeartbeat(it) if it.member_epoch == 0 => {
                memory.members =
                    self.new_member_bytes(&it.group_id, &it.member_id, None)? + names_bytes(it.topics.iter().flatten());
                (
                    &it.group_id,
                    ShareGroupHeartbeatResponse(Err(ShareRefusal::new(ERROR, REASON))).into(),
                )
            }
            GroupRequest::StreamsGroupHeartbeat(it) if it.member_epoch == 0 => {
                memory.members = self.new_member_bytes(&it.group_id, &it.member_id, None)?;
                (
                    &it.group_id,
                    StreamsGroupHeartbeatResponse::error(ERROR, reason()).into(),
                )
            }
            GroupRequest::OffsetCommit(it) => {
                memory.entries = self.committed_bytes(it)?;
                (&it.group_id, refused_commit(it).into())
            }
            GroupRequest::TxnOffsetCommit(it) => {
                memory.entries = self.committed_bytes(it)?;
                (&it.group_id, TxnOffsetCommitResponse(refused_commit(it)).into())
            }
            GroupRequest::AlterShareOffsets(it) if !self.groups.contains(&it.group_id) => (
                &it.group_id,
                AlterShareOffsetsResponse(Err(ShareRefusal::new(ERROR, REASON))).into(),
            ),
            _ => return None,
        };
        let is_known = self.groups.contains(group_id);
        if !is_known {
            memory.entries += GROUP_BYTES + group_id.len();
        }
        Some(Growth {
            memory,
            is_known,
            refusal,
        })
    }

    /// `None` if the group has the member, or the static member that it replaces.
    fn new_member_bytes(&self, group_id: &str, member_id: &str, instance_id: Option<&str>) -> Option<usize> {
        let is_member = self.groups.get(group_id).is_some_and(|group| match group {
            Group::Classic(it) => {
                it.members.contains_key(member_id) || instance_id.is_some_and(|id| it.static_members.contains_key(id))
            }
            Group::Consumer(it) => {
                it.members.contains_key(member_id) || instance_id.is_some_and(|id| it.static_members.contains_key(id))
            }
            Group::Share(it) => it.members.contains_key(member_id),
            Group::Streams(it) => it.members.contains_key(member_id),
        });
        (!is_member).then(|| MEMBER_BYTES + ids_bytes(member_id, ""))
    }

    fn joining_bytes(&self, join: &JoinGroupRequest) -> Option<usize> {
        let bytes = protocols_bytes(&join.protocols);
        if let Some(member) = self.new_member_bytes(&join.group_id, &join.member_id, join.group_instance_id.as_deref())
        {
            return Some(member + bytes);
        }
        let member = self.groups.classic(&join.group_id)?.members.get(&join.member_id)?;
        let before = protocols_bytes(&member.protocols);
        (bytes > USUAL_MEMBER_METADATA_BYTES.max(2 * before)).then(|| bytes - before)
    }

    /// `None` if the commit only replaces offsets.
    fn committed_bytes(&self, commit: &OffsetCommitRequest) -> Option<usize> {
        let (topics, mut bytes) = (self.offsets.get(commit.group_id.as_str()), 0);
        for of_topic in commit.offsets.chunk_by(|left, right| left.topic == right.topic) {
            let stored = topics.and_then(|topics| topics.get(&of_topic.first()?.topic));
            bytes += stored.map_or(TOPIC_BYTES, |_| 0);
            for offset in of_topic {
                let text = offset.metadata.as_ref().map_or(0, String::len);
                bytes += match stored.and_then(|stored| stored.get(&offset.partition)) {
                    Some(old) if text <= USUAL_OFFSET_METADATA_BYTES.max(2 * old.metadata.len()) => 0,
                    Some(_) => text,
                    None => OFFSET_BYTES + text,
                };
            }
        }
        (bytes > 0).then_some(bytes)
    }
}

fn refused_commit(commit: &OffsetCommitRequest) -> OffsetCommitResponse {
    let partitions = commit.offsets.iter().map(|offset| PartitionResult {
        topic: offset.topic.clone(),
        partition: offset.partition,
        error: ERROR,
    });
    OffsetCommitResponse {
        partitions: partitions.collect(),
    }
}
