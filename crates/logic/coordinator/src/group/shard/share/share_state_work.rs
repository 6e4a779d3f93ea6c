//! The states in `__share_group_state` that a share group waits for. The broker asks for this work, does it, and
//! reports what it has done. Any step may be repeated, also by another coordinator.
//!
//! A call of an earlier coordinator may arrive late. It never resets a queue that is in use:
//! - creating never changes a state that exists;
//! - deleting spares a state with a higher state epoch, and the group's epoch rises before new state is created;
//! - a new group starts above the epochs of a deleted group with its id.

use std::borrow::Cow;
use std::collections::BTreeSet;

use types::{ErrorCode, Offset, PartitionIndex, TopicId};

use super::share_refusal::share_response;
use crate::group::record::{Assignment, ShareEntry};
use crate::group::shard::GroupShard;
use crate::group::share::{ShareDraft, ShareGroup};
use crate::{ClusterView, GroupEffects, ReplyToken};

/// The start offset with which the partition's leader applies `share.auto.offset.reset`.
const UNRESOLVED: Offset = Offset(-1);

/// The partitions of one topic whose state must be created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateToCreate {
    /// The topic.
    pub topic_id: TopicId,
    /// The partitions.
    pub partitions: BTreeSet<PartitionIndex>,
    /// -1 for a topic that is new to the group. 0 for partitions that were added to a topic that the group reads.
    pub start_offset: Offset,
}

/// The states that must be created and deleted for a share group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareStateWork {
    /// The state epoch for all calls. It is the group's epoch.
    pub state_epoch: i32,
    /// The states to create.
    pub create: Vec<StateToCreate>,
    /// The topics whose states must be deleted, each with its number of partitions.
    pub delete: Vec<(TopicId, i32)>,
    /// The shard's last offset when it named this work.
    pub as_of: Option<Offset>,
}

impl ShareStateWork {
    /// Whether there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.create.is_empty() && self.delete.is_empty()
    }
}

share_response! {
    /// The work for one share group. There is none if the id doesn't belong to a share group.
    ShareStateWorkResponse(ShareStateWork)
}

/// The part of a [`ShareStateWork`] that was done.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareStateDone {
    /// The group.
    pub group_id: String,
    /// The partitions whose state now exists.
    pub created: Assignment,
    /// The highest state epoch of these partitions.
    pub highest_state_epoch: i32,
    /// The topics whose states are deleted, and no longer in the memory of any leader.
    pub deleted: Vec<TopicId>,
    /// The work's `as_of`.
    pub as_of: Option<Offset>,
}

share_response! {
    /// The response to a [`ShareStateDone`].
    ShareStateDoneResponse(())
}

impl GroupShard {
    /// The share groups with states to delete. Nobody may be waiting for these, so the broker must look for them.
    pub fn share_groups_deleting_state(&self) -> impl Iterator<Item = &str> {
        self.deleting_state.iter().map(|id| &**id)
    }

    /// Names the states to create and to delete. The response waits until the records that list them are committed.
    pub fn share_state_work(&self, token: ReplyToken, group_id: &str, cluster: &dyn ClusterView) -> GroupEffects {
        let Some(group) = self.groups.share(group_id) else {
            return GroupEffects::read(token, ShareStateWorkResponse(Ok(ShareStateWork::default())));
        };
        let topics = &group.topics;
        let create = topics
            .initializing
            .iter()
            .filter(|(id, _)| cluster.name_of(**id).is_some());
        let create = create.map(|(id, topic)| {
            // With `latest`, the group would skip the records that were written before it learned of the partitions.
            let is_read = topics.initialized.contains_key(id) || rescued_into(group, *id, cluster).next().is_some();
            StateToCreate {
                topic_id: *id,
                partitions: topic.partitions.clone(),
                start_offset: if is_read { Offset::ZERO } else { UNRESOLVED },
            }
        });
        let delete = topics.deleting.keys().map(|id| {
            let topic = cluster.name_of(*id).and_then(|name| cluster.topic(&name));
            (*id, topic.map_or(0, |topic| topic.partitions))
        });
        let work = ShareStateWork {
            state_epoch: group.epoch.epoch,
            create: create.collect(),
            delete: delete.collect(),
            as_of: self.last_offset,
        };
        let mut effects = GroupEffects::read(token, ShareStateWorkResponse(Ok(work)));
        if !topics.deleting.is_empty() {
            // Committing a record proves that this broker is still the coordinator. A replaced one would go on
            // repeating a deletion that its successor has finished.
            effects
                .records
                .push(group.record(&ShareEntry::Topics, Some(topics.encode())));
        }
        effects
    }

    /// Stores what was done. If the group has members, their next heartbeats bring the new partitions.
    pub fn share_state_done(
        &mut self,
        token: ReplyToken,
        done: &ShareStateDone,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        if done.as_of < self.loaded_until {
            // Another coordinator has written since the work was named, and may have undone it.
            return GroupEffects::read(token, ShareStateDoneResponse(Err(ErrorCode::NotCoordinator.into())));
        }
        let mut effects = GroupEffects::read(token, ShareStateDoneResponse(Ok(())));
        let Some(group) = self.groups.share(&done.group_id) else {
            return effects;
        };
        let mut topics = group.topics.clone();
        for (id, partitions) in &done.created {
            partitions
                .iter()
                .for_each(|partition| topics.end_creation(*id, *partition));
            for former in rescued_into(group, *id, cluster) {
                topics.forget(former);
            }
        }
        for id in &done.deleted {
            topics.deleting.remove(id);
        }
        // An assignment that is still due will cover the new partitions.
        let is_assigned = !group.members.is_empty() && group.target_epoch.epoch == group.epoch.epoch;
        let is_to_be_assigned = is_assigned && topics.initialized != group.topics.initialized;
        let mut draft = ShareDraft::new(Cow::Borrowed(group));
        draft.set_topics(&topics);
        // A state that an earlier group of this id left behind may have a higher epoch. The group's epoch must pass it,
        // or the group could neither reset nor delete that state.
        if is_to_be_assigned || !done.deleted.is_empty() || done.highest_state_epoch > group.epoch.epoch {
            draft.raise_epoch_above(done.highest_state_epoch, group.epoch.metadata_hash);
        }
        effects.records = draft.records;
        if let Some(timers) = self.member_timers.get_mut(done.group_id.as_str()) {
            // A subscribed topic may have waited for the end of its deletion.
            timers.seen_version = None;
        }
        effects
    }
}

/// The topics with state whose logs a rescue has given to the topic `id`.
fn rescued_into<'a>(
    group: &'a ShareGroup,
    id: TopicId,
    cluster: &'a dyn ClusterView,
) -> impl Iterator<Item = TopicId> + 'a {
    let (name, topics) = (cluster.name_of(id), group.topics.initialized.iter());
    let topics = topics.filter_map(move |(former, topic)| (Some(&topic.name) == name.as_ref()).then_some(*former));
    topics.filter(move |former| *former != id && cluster.is_rescued_from(id, *former))
}
