//! Applies the records of `__consumer_offsets` to the group coordinator's state, while the log is loaded and after each
//! append.

use std::collections::BTreeMap;
use std::sync::Arc;

use types::{Offset, ProducerId, TimestampMs};

use super::GroupShard;
use crate::encoding::RecordError;
use crate::group::classic::{ClassicGroup, GroupId};
use crate::group::pending_offsets::ReadPartition;
use crate::group::record::{CommittedOffset, FirstViewKey, GroupMetadata, OffsetKey, RecordKey, SavedKey};
use crate::group::streams::StreamsGroup;
use crate::{CoordinatorRecord, GroupState};

impl GroupShard {
    /// Applies one record. Only offset commits can be part of a transaction.
    pub(super) fn replay_record(
        &mut self,
        transaction: Option<ProducerId>,
        key: &[u8],
        value: Option<&[u8]>,
        offset: Offset,
    ) -> Result<(), RecordError> {
        if let (false, None, Some(value)) = (self.active, transaction, value)
            && self.load_offset(key, value)?
        {
            return Ok(());
        }
        match RecordKey::decode(key)? {
            RecordKey::OffsetCommit {
                group_id,
                topic,
                partition,
            } => match value {
                Some(value) => self.replay_offset(
                    transaction,
                    &group_id,
                    (topic, partition),
                    CommittedOffset::decode(value)?,
                ),
                None => self.replay_offset_tombstone(&group_id, &(topic, partition)),
            },
            RecordKey::GroupMetadata { group_id } => match value {
                Some(value) => self.replay_group(&group_id, GroupMetadata::decode(value)?, offset),
                None => self.replay_group_tombstone(&group_id),
            },
            RecordKey::Share(key) => self.replay_share(&key, value)?,
            RecordKey::Streams(key) => self.replay_streams(key, value)?,
            RecordKey::Unknown { .. } if SavedKey::matches(key) => self.saved.replay(key, value)?,
            RecordKey::Unknown { .. } if FirstViewKey::matches(key) => self.replay_first_view(key, value)?,
            RecordKey::Unknown { .. } => {}
            consumer => self.replay_consumer(consumer, value)?,
        }
        Ok(())
    }

    /// Loads the usual record with one search and without copying names: a commit in a topic for which the group already
    /// has offsets, while it has no open transaction. Returns false for any other record.
    fn load_offset(&mut self, key: &[u8], value: &[u8]) -> Result<bool, RecordError> {
        let Some(key) = OffsetKey::decode(key)?.filter(|key| !self.pending_offsets.has_group(key.group_id)) else {
            return Ok(false);
        };
        let Some(offsets) = self.offsets.get_mut(key.group_id).and_then(|it| it.get_mut(key.topic)) else {
            return Ok(false);
        };
        offsets.insert(key.partition, CommittedOffset::decode(value)?);
        Ok(true)
    }

    fn replay_offset(
        &mut self,
        transaction: Option<ProducerId>,
        group_id: &str,
        partition: ReadPartition,
        offset: CommittedOffset,
    ) {
        self.materialize_simple_group(group_id, &offset);
        let id = self.group_id(group_id);
        if let Some(producer) = transaction {
            self.pending_offsets.add(producer, id, partition, offset);
        } else {
            self.pending_offsets.supersede(group_id, &partition);
            self.set_offset(id, partition, offset);
        }
    }

    pub(super) fn set_offset(&mut self, group_id: GroupId, (topic, partition): ReadPartition, offset: CommittedOffset) {
        let (topics, new) = (self.offsets.entry(group_id.clone()).or_default(), offset.offset);
        let old = topics.entry(topic.clone()).or_default().insert(partition, offset);
        let distance = old.map(|old| new.0.saturating_sub(old.offset.0));
        if self.active && distance != Some(0) {
            let activity = self.activities.entry(group_id).or_default();
            activity.on_move(self.decided_at, (topic, partition), distance.unwrap_or(0));
        }
    }

    /// Removes a committed offset. Pending transactional offsets with the same key are removed too, because compaction
    /// will drop their records, which precede the tombstone.
    fn replay_offset_tombstone(&mut self, group_id: &str, key: &ReadPartition) {
        self.pending_offsets.remove(group_id, key);
        if let Some(activity) = self.activities.get_mut(group_id) {
            activity.moved.remove(key);
        }
        let (topic, partition) = key;
        if let Some(topics) = self.offsets.get_mut(group_id) {
            if let Some(partitions) = topics.get_mut(topic) {
                partitions.remove(partition);
                if partitions.is_empty() {
                    topics.remove(topic);
                }
            }
            if topics.is_empty() {
                self.offsets.remove(group_id);
            }
        }
        self.remove_if_unused(group_id);
    }

    /// Returns the group id as an `Arc` that all of the shard's maps share.
    pub(super) fn group_id(&self, group_id: &str) -> Arc<str> {
        let known = self.groups.id(group_id);
        let known = known.or_else(|| self.offsets.get_key_value(group_id).map(|(id, _)| id));
        let known = known.or_else(|| self.metadata.get_key_value(group_id).map(|(id, _)| id));
        known.cloned().unwrap_or_else(|| Arc::from(group_id))
    }

    /// Creates a simple group (one that only stores offsets) if an offset is committed for an unknown group.
    fn materialize_simple_group(&mut self, group_id: &str, committed: &CommittedOffset) {
        if self.active && !self.groups.contains(group_id) {
            let id = self.group_id(group_id);
            self.groups
                .insert_classic(ClassicGroup::new(id, committed.commit_timestamp));
        }
    }

    /// The streams group to which a replayed value belongs. It is created in place of any other group with this id.
    pub(super) fn streams_group_mut(&mut self, group_id: &str) -> &mut StreamsGroup {
        self.unused_since.remove(group_id);
        let id = self.claim_id(group_id);
        self.groups.streams_or_new(&id)
    }

    /// Removes the classic group with this id, because a record of another kind of group is being replayed.
    pub(super) fn claim_id(&mut self, group_id: &str) -> GroupId {
        let id = self.group_id(group_id);
        if self.groups.classic(group_id).is_some() {
            self.groups.remove(group_id);
            self.arm(group_id);
        }
        id
    }

    /// The tombstones with which an empty classic group makes room for a group of another kind. Its offsets stay.
    /// Returns `None` unless the id belongs to an empty classic group.
    pub(super) fn vacate_classic(&self, group_id: &str) -> Option<Vec<CoordinatorRecord>> {
        self.groups
            .classic(group_id)
            .filter(|group| group.state == GroupState::Empty)?;
        let tombstone = || CoordinatorRecord::tombstone(RecordKey::encode_group_metadata(group_id));
        Some(
            self.metadata
                .contains_key(group_id)
                .then(tombstone)
                .into_iter()
                .collect(),
        )
    }

    /// Applies the last tombstone of a consumer, share or streams group. If the group still has offsets, an empty
    /// classic group holds them until they expire.
    pub(super) fn remove_group(&mut self, group_id: &str) {
        self.groups.remove(group_id);
        self.unused_since.remove(group_id);
        self.deleting_state.remove(group_id);
        self.forget_timers(group_id);
        self.forget_activity(group_id);
        if self.active && self.has_offsets(group_id) {
            let group = ClassicGroup::new(self.group_id(group_id), self.last_commit_of(group_id));
            self.groups.insert_classic(group);
        }
        self.arm(group_id);
    }

    fn last_commit_of(&self, group_id: &str) -> TimestampMs {
        let topics = self.offsets.get(group_id).into_iter().flat_map(BTreeMap::values);
        let commits = topics
            .flat_map(BTreeMap::values)
            .map(|committed| committed.commit_timestamp);
        commits.max().unwrap_or_default()
    }

    fn replay_group(&mut self, group_id: &str, record: GroupMetadata, offset: Offset) {
        let id = self.group_id(group_id);
        let vacant = |group: &ClassicGroup| group.state == GroupState::Empty && group.pending.is_empty();
        let is_free = !self.groups.contains(group_id) || self.groups.classic(group_id).is_some_and(vacant);
        if self.active && !record.members.is_empty() && is_free {
            // A consumer group was just converted to a classic group. Its members must join again.
            let stored = record.current_state_timestamp.unwrap_or_default();
            let mut turn = self.turn(stored.plus_ms(-self.wall.stored_ms));
            let mut group = ClassicGroup::from_record(id.clone(), &record, turn.now);
            group.prepare_rebalance(&mut turn);
            debug_assert!(turn.effects.is_empty(), "the group has no waiting members yet");
            self.groups.insert_classic(group);
            self.arm(group_id);
        }
        // In CompletingRebalance, a record of the current generation can only be the leader's assignment.
        if let Some(group) = self.groups.classic_mut(group_id)
            && group.state == GroupState::CompletingRebalance
            && group.generation == record.generation
        {
            group.on_assignment_appended(offset);
            self.uncommitted.insert((offset, id.clone()));
        }
        if self
            .metadata
            .get(group_id)
            .is_none_or(|old| old.generation != record.generation)
        {
            self.note_new_epoch(group_id);
        }
        self.metadata.insert(id, record);
    }

    /// Applies a classic group's tombstone. If the group is empty, it is removed, or reset if it still has offsets.
    /// Clients that hold a pending member id must then join again without an id.
    fn replay_group_tombstone(&mut self, group_id: &str) {
        self.metadata.remove(group_id);
        let has_offsets = self.has_offsets(group_id);
        if let Some(group) = self.groups.classic_mut(group_id)
            && group.state == GroupState::Empty
        {
            if has_offsets {
                *group = ClassicGroup::new(group.id.clone(), group.current_state_timestamp.unwrap_or_default());
            } else {
                self.groups.remove(group_id);
                self.forget_activity(group_id);
            }
            self.arm(group_id);
        }
    }
}
