//! The group's part in AlterShareGroupOffsets and DeleteShareGroupOffsets. Both need a group without members. The
//! broker changes the states in `__share_group_state` after these records are committed.

use std::borrow::Cow;

use types::{ErrorCode, TopicId, TopicName};

use super::share_refusal::{ShareRefusal, share_response};
use crate::encoding::MAX_STRING_BYTES;
use crate::group::record::{Assignment, ShareEntry};
use crate::group::shard::GroupShard;
use crate::group::share::{ShareDraft, ShareGroup};
use crate::{ClusterView, GroupEffects, ReplyToken};

/// The first step of AlterShareGroupOffsets (key 91).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlterShareOffsetsRequest {
    /// The group. It is created if it doesn't exist.
    pub group_id: String,
    /// The partitions whose start offsets will be set. The broker has checked that they exist.
    pub partitions: Assignment,
}

share_response! {
    /// The state epoch with which the broker resets the partitions. It is above that of all their earlier states.
    AlterShareOffsetsResponse(i32)
}

/// The first step of DeleteShareGroupOffsets (key 92).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeleteShareOffsetsRequest {
    /// The group.
    pub group_id: String,
    /// The topics whose state is deleted.
    pub topics: Vec<TopicName>,
}

/// What DeleteShareGroupOffsets does with one topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicDeletion {
    /// The state of the topic with this id is now part of the group's [`crate::ShareStateWork`].
    Begun(TopicId),
    /// The group has no state for the topic.
    NoState,
    /// The topic doesn't exist.
    UnknownTopic,
}

share_response! {
    /// The result for each topic, in the order of the request.
    DeleteShareOffsetsResponse(Vec<TopicDeletion>)
}

impl GroupShard {
    /// Raises the group's epoch for new start offsets, and lists the partitions without state as initializing.
    pub fn alter_share_offsets(
        &self,
        token: ReplyToken,
        request: &AlterShareOffsetsRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        match self.on_alter_share_offsets(request, cluster) {
            Ok(draft) => GroupEffects {
                records: draft.records,
                ..GroupEffects::read(token, AlterShareOffsetsResponse(Ok(draft.group.epoch.epoch)))
            },
            Err(refusal) => GroupEffects::read(token, AlterShareOffsetsResponse(Err(refusal))),
        }
    }

    fn on_alter_share_offsets(
        &self,
        request: &AlterShareOffsetsRequest,
        cluster: &dyn ClusterView,
    ) -> Result<ShareDraft<'_>, ShareRefusal> {
        if request.group_id.len() > MAX_STRING_BYTES {
            return Err(ErrorCode::InvalidGroupId.into());
        }
        let mut draft = self.share_draft_or_new(&request.group_id)?;
        check_empty(&draft.group)?;
        if request.partitions.is_empty() {
            return Ok(draft);
        }
        let mut topics = draft.group.topics.clone();
        for (id, partitions) in &request.partitions {
            if topics.deleting.contains_key(id) {
                let message = "The group's earlier offsets are still being deleted.";
                return Err(ShareRefusal::new(ErrorCode::CoordinatorNotAvailable, message));
            }
            if let Some(name) = cluster.name_of(*id) {
                topics.begin_creation(*id, &name, partitions.iter().copied());
            }
        }
        let epoch = draft.group.epoch;
        if self.groups.contains(&request.group_id) {
            draft.bump_epoch(epoch.metadata_hash);
        } else {
            draft.put(&ShareEntry::Group, epoch.encode());
        }
        draft.set_topics(&topics);
        Ok(draft)
    }

    /// Lists the topics as deleting.
    pub fn delete_share_offsets(
        &self,
        token: ReplyToken,
        request: &DeleteShareOffsetsRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let group = match self.share_group(&request.group_id).and_then(check_empty) {
            Ok(group) => group,
            Err(refusal) => return GroupEffects::read(token, DeleteShareOffsetsResponse(Err(refusal))),
        };
        let mut topics = group.topics.clone();
        let results = request.topics.iter().map(|name| match cluster.topic(name) {
            None => TopicDeletion::UnknownTopic,
            Some(topic) if topics.contains(topic.id) => {
                topics.begin_deletion(topic.id, name);
                TopicDeletion::Begun(topic.id)
            }
            Some(_) => TopicDeletion::NoState,
        });
        let response = DeleteShareOffsetsResponse(Ok(results.collect()));
        let mut draft = ShareDraft::new(Cow::Borrowed(group));
        draft.set_topics(&topics);
        GroupEffects {
            records: draft.records,
            ..GroupEffects::read(token, response)
        }
    }
}

fn check_empty(group: &ShareGroup) -> Result<&ShareGroup, ShareRefusal> {
    if group.members.is_empty() {
        Ok(group)
    } else {
        Err(ShareRefusal::new(ErrorCode::NonEmptyGroup, "The group is not empty."))
    }
}
