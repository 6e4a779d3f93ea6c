//! Applies the records of `__consumer_offsets` to the group coordinator's state, while the log is loaded and after each
//! append.

use std::collections::BTreeMap;
use std::sync::Arc;

use types::{Offset, ProducerId, TimestampMs};

use super::GroupShard;
use crate::GroupState;
use crate::encoding::RecordError;
use crate::group::classic::{ClassicGroup, GroupId};
use crate::group::pending_offsets::ReadPartition;
use crate::group::record::{CommittedOffset, GroupMetadata, RecordKey};

impl GroupShard {
    /// Applies one record. Only offset commits can be part of a transaction. The records of share groups and streams
    /// groups are skipped.
    pub(super) fn replay_record(
        &mut self,
        transaction: Option<ProducerId>,
        key: &[u8],
        value: Option<&[u8]>,
        offset: Offset,
    ) -> Result<(), RecordError> {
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
            RecordKey::Unknown { .. } => {}
            consumer => self.replay_consumer(consumer, value)?,
        }
        Ok(())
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
        let topics = self.offsets.entry(group_id).or_default();
        topics.entry(topic).or_default().insert(partition, offset);
    }

    /// Removes a committed offset. Pending transactional offsets with the same key are removed too, because compaction
    /// will drop their records, which precede the tombstone.
    fn replay_offset_tombstone(&mut self, group_id: &str, key: &ReadPartition) {
        self.pending_offsets.remove(group_id, key);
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
        let known = self.groups.get_key_value(group_id).map(|(id, _)| id);
        let known = known.or_else(|| self.consumer_groups.get_key_value(group_id).map(|(id, _)| id));
        let known = known.or_else(|| self.offsets.get_key_value(group_id).map(|(id, _)| id));
        let known = known.or_else(|| self.metadata.get_key_value(group_id).map(|(id, _)| id));
        known.cloned().unwrap_or_else(|| Arc::from(group_id))
    }

    /// Creates a simple group (one that only stores offsets) if an offset is committed for an unknown group.
    fn materialize_simple_group(&mut self, group_id: &str, committed: &CommittedOffset) {
        let known = self.groups.contains_key(group_id) || self.consumer_groups.contains_key(group_id);
        if self.active && !known {
            let id = self.group_id(group_id);
            self.groups
                .insert(id.clone(), ClassicGroup::new(id, committed.commit_timestamp));
        }
    }

    /// Creates an empty classic group if a removed consumer group still has offsets. The new group holds the offsets
    /// until they expire.
    pub(super) fn materialize_if_offsets(&mut self, group_id: &str) {
        if self.active && self.has_offsets(group_id) && !self.groups.contains_key(group_id) {
            let id = self.group_id(group_id);
            let since = self.last_commit_of(group_id);
            self.groups.insert(id.clone(), ClassicGroup::new(id, since));
        }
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
        if self.active && !record.members.is_empty() && self.groups.get(group_id).is_none_or(vacant) {
            // A consumer group was just converted to a classic group. Its members must join again.
            let mut turn = self.turn(record.current_state_timestamp.unwrap_or_default());
            let mut group = ClassicGroup::from_record(id.clone(), &record, turn.now);
            group.prepare_rebalance(&mut turn);
            debug_assert!(turn.effects.is_empty(), "the group has no waiting members yet");
            self.groups.insert(id.clone(), group);
            self.arm(group_id);
        }
        // In CompletingRebalance, a record of the current generation can only be the leader's assignment.
        if let Some(group) = self.groups.get_mut(group_id)
            && group.state == GroupState::CompletingRebalance
            && group.generation == record.generation
        {
            group.on_assignment_appended(offset);
            self.uncommitted.insert((offset, id.clone()));
        }
        self.metadata.insert(id, record);
    }

    /// Applies a classic group's tombstone. If the group is empty, it is removed, or reset if it still has offsets.
    /// Clients that hold a pending member id must then join again without an id.
    fn replay_group_tombstone(&mut self, group_id: &str) {
        self.metadata.remove(group_id);
        let has_offsets = self.has_offsets(group_id);
        if let Some(group) = self.groups.get_mut(group_id)
            && group.state == GroupState::Empty
        {
            if has_offsets {
                *group = ClassicGroup::new(group.id.clone(), group.current_state_timestamp.unwrap_or_default());
            } else {
                self.groups.remove(group_id);
            }
            self.arm(group_id);
        }
    }
}
