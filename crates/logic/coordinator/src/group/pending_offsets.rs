//! Offsets committed in open transactions. They take effect when the producer's commit marker is replayed.
//!
//! If a group commits two offsets for one partition, the later record in the log wins, whatever the order of the
//! transaction markers (KAFKA-5247). Compaction keeps the same record, so a compacted log replays to the same offsets.

use std::collections::{BTreeMap, BTreeSet};

use types::{PartitionIndex, ProducerId, TopicId, TopicName};

use super::classic::GroupId;
use super::record::CommittedOffset;

/// A topic partition for which a group commits offsets.
pub(super) type ReadPartition = (TopicName, PartitionIndex);

/// The last offset that one open transaction has committed for one partition.
#[derive(Debug, PartialEq, Eq)]
struct PendingOffset {
    producer: ProducerId,
    /// The offset to commit, or `None` once a later record has replaced it. As in Kafka, OffsetFetch still reports the
    /// partition as unstable until the transaction ends.
    offset: Option<CommittedOffset>,
}

/// The offsets that open transactions have committed in one partition of `__consumer_offsets`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct PendingOffsets {
    /// The pending offsets by group and partition, in log order. Empty maps and lists are removed.
    groups: BTreeMap<GroupId, BTreeMap<ReadPartition, Vec<PendingOffset>>>,
    /// For each producer with an open transaction, its keys in `groups`. This index lets the replay of a marker find
    /// the offsets without scanning all groups.
    producers: BTreeMap<ProducerId, BTreeSet<(GroupId, ReadPartition)>>,
}

impl PendingOffsets {
    /// Adds a pending offset. It replaces any offset that the same transaction committed earlier for this group and
    /// partition.
    pub(super) fn add(
        &mut self,
        producer: ProducerId,
        group_id: GroupId,
        partition: ReadPartition,
        offset: CommittedOffset,
    ) {
        self.producers
            .entry(producer)
            .or_default()
            .insert((group_id.clone(), partition.clone()));
        let list = self.groups.entry(group_id).or_default().entry(partition).or_default();
        list.retain(|pending| pending.producer != producer);
        list.push(PendingOffset {
            producer,
            offset: Some(offset),
        });
    }

    /// Marks all pending offsets of the partition as replaced by a later commit outside of a transaction.
    pub(super) fn supersede(&mut self, group_id: &str, partition: &ReadPartition) {
        for pending in self.list_mut(group_id, partition).into_iter().flatten() {
            pending.offset = None;
        }
    }

    /// Removes the pending offsets of all transactions for a partition.
    pub(super) fn remove(&mut self, group_id: &str, partition: &ReadPartition) {
        let Some(partitions) = self.groups.get_mut(group_id) else {
            return;
        };
        for pending in partitions.remove(partition).into_iter().flatten() {
            if let Some(keys) = self.producers.get_mut(&pending.producer) {
                keys.remove(&(group_id.into(), partition.clone()));
                if keys.is_empty() {
                    self.producers.remove(&pending.producer);
                }
            }
        }
        if partitions.is_empty() {
            self.groups.remove(group_id);
        }
    }

    /// Removes the pending offsets of a transaction that has ended. Returns each affected group and partition, with the
    /// offset that now becomes committed, if any.
    pub(super) fn complete(
        &mut self,
        producer: ProducerId,
        committed: bool,
    ) -> Vec<(GroupId, ReadPartition, Option<CommittedOffset>)> {
        let keys = self.producers.remove(&producer).into_iter().flatten();
        keys.map(|(group_id, partition)| {
            let offset = self.complete_partition(producer, &group_id, &partition, committed);
            (group_id, partition, offset)
        })
        .collect()
    }

    fn complete_partition(
        &mut self,
        producer: ProducerId,
        group_id: &str,
        partition: &ReadPartition,
        committed: bool,
    ) -> Option<CommittedOffset> {
        let list = self.list_mut(group_id, partition)?;
        let position = list.iter().position(|pending| pending.producer == producer)?;
        let offset = list.remove(position).offset.filter(|_| committed);
        if committed {
            for earlier in list.iter_mut().take(position) {
                earlier.offset = None;
            }
        }
        if list.is_empty() {
            self.remove(group_id, partition);
        }
        offset
    }

    fn list_mut(&mut self, group_id: &str, partition: &ReadPartition) -> Option<&mut Vec<PendingOffset>> {
        self.groups.get_mut(group_id)?.get_mut(partition)
    }

    fn list(&self, group_id: &str, topic: &TopicName, partition: PartitionIndex) -> Option<&Vec<PendingOffset>> {
        self.groups.get(group_id)?.get(&(topic.clone(), partition))
    }

    pub(super) fn contains(&self, group_id: &str, topic: &TopicName, partition: PartitionIndex) -> bool {
        self.list(group_id, topic, partition).is_some()
    }

    /// The pending offsets of a partition that no later record has replaced.
    pub(super) fn offsets_in<'a>(
        &'a self,
        group_id: &str,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> impl Iterator<Item = &'a CommittedOffset> + use<'a> {
        let list = self.list(group_id, topic, partition).into_iter().flatten();
        list.filter_map(|pending| pending.offset.as_ref())
    }

    /// The last pending offset of a partition, unless a later record has replaced it.
    pub(super) fn latest(
        &self,
        group_id: &str,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<&CommittedOffset> {
        self.list(group_id, topic, partition)?.last()?.offset.as_ref()
    }

    /// The number of pending offsets that were committed for this topic.
    pub(super) fn count_in(&self, topic: TopicId) -> usize {
        let all = self.groups.values().flat_map(BTreeMap::values).flatten();
        all.filter(|pending| {
            pending
                .offset
                .as_ref()
                .is_some_and(|offset| offset.topic_id == Some(topic))
        })
        .count()
    }

    pub(super) fn has_group(&self, group_id: &str) -> bool {
        self.groups.contains_key(group_id)
    }

    pub(super) fn group_ids(&self) -> impl Iterator<Item = &GroupId> {
        self.groups.keys()
    }

    pub(super) fn partitions_of<'a>(&'a self, group_id: &str) -> impl Iterator<Item = &'a ReadPartition> + use<'a> {
        self.groups.get(group_id).into_iter().flat_map(BTreeMap::keys)
    }
}
