//! Removes the offsets of deleted topics. Offsets are stored by topic name, so a new topic of the same name would
//! otherwise inherit them, and its consumers would skip records. The topic id in an offset tells the two topics apart,
//! even if no coordinator has seen the deletion.

use std::collections::BTreeSet;

use types::{PartitionIndex, TopicId, TopicName};

use crate::group::record::{CommittedOffset, RecordKey};
use crate::group::shard::GroupShard;
use crate::{ClusterView, CoordinatorRecord};

/// The topic that an offset was committed for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum CommittedTopic {
    /// The topic with this id.
    Id(TopicId),
    /// The topic of this name, for an offset that was stored without an id.
    Name(TopicName),
}

impl CommittedTopic {
    fn of(name: &TopicName, id: Option<TopicId>) -> Self {
        id.map_or_else(|| Self::Name(name.clone()), Self::Id)
    }
}

/// Whether `id` is known, and isn't the id of the topic that has this name now, or of one that it was rescued from.
pub(in crate::group::shard) fn is_of_deleted_topic(
    name: &TopicName,
    id: Option<TopicId>,
    cluster: &dyn ClusterView,
) -> bool {
    id.is_some_and(|id| {
        cluster
            .topic(name)
            .is_none_or(|topic| topic.id != id && !cluster.is_rescued_from(topic.id, id))
    })
}

/// Whether an unfinished rescue may still bring the topic back.
pub(in crate::group::shard) fn may_be_rescued(
    name: &TopicName,
    id: Option<TopicId>,
    cluster: &dyn ClusterView,
) -> bool {
    cluster.awaits_rescue(name) && id.is_none_or(|id| cluster.kept_topic(id).is_none())
}

impl GroupShard {
    /// The deleted topics for which this shard still has offsets.
    pub(in crate::group::shard) fn deleted_topics(&self, cluster: &dyn ClusterView) -> Vec<CommittedTopic> {
        let mut stored = BTreeSet::new();
        self.visit_offsets(|_, name, _, offset| {
            stored.insert((name, offset.topic_id));
        });
        stored.retain(|(name, id)| cluster.topic(name).is_none() || is_of_deleted_topic(name, *id, cluster));
        stored.retain(|(name, id)| !may_be_rescued(name, *id, cluster));
        let deleted: BTreeSet<_> = stored
            .into_iter()
            .map(|(name, id)| CommittedTopic::of(name, id))
            .collect();
        deleted.into_iter().collect()
    }

    /// The tombstones for the offsets of these topics. A tombstone removes the committed offset and the pending ones. So
    /// a partition gets none if one of them already belongs to a new topic. OffsetFetch hides the old offset meanwhile.
    pub(in crate::group::shard) fn tombstones_of(&self, topics: &[CommittedTopic]) -> Vec<CoordinatorRecord> {
        let deleted: BTreeSet<&CommittedTopic> = topics.iter().collect();
        let mut keys = BTreeSet::new();
        self.visit_offsets(|group_id, topic, partition, offset| {
            let is_deleted = |offset: &CommittedOffset| deleted.contains(&CommittedTopic::of(topic, offset.topic_id));
            if is_deleted(offset) && self.offsets_in(group_id, topic, partition).all(is_deleted) {
                keys.insert(RecordKey::encode_offset_commit(group_id, topic, partition));
            }
        });
        keys.into_iter().map(CoordinatorRecord::tombstone).collect()
    }

    /// Calls `visit` for each committed and each pending offset, with its group and partition.
    fn visit_offsets<'a>(&'a self, mut visit: impl FnMut(&str, &'a TopicName, PartitionIndex, &CommittedOffset)) {
        for (group_id, topics) in &self.offsets {
            for (topic, offsets) in topics {
                for (partition, offset) in offsets {
                    visit(group_id, topic, *partition, offset);
                }
            }
        }
        for group_id in self.pending_offsets.group_ids() {
            for (topic, partition) in self.pending_offsets.partitions_of(group_id) {
                for offset in self.pending_offsets.offsets_in(group_id, topic, *partition) {
                    visit(group_id, topic, *partition, offset);
                }
            }
        }
    }

    /// The group's committed offset in a partition, and those of open transactions.
    pub(super) fn offsets_in<'a>(
        &'a self,
        group_id: &str,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> impl Iterator<Item = &'a CommittedOffset> + use<'a> {
        let topics = self.offsets.get(group_id);
        let committed = topics.and_then(|topics| topics.get(topic)?.get(&partition));
        committed
            .into_iter()
            .chain(self.pending_offsets.offsets_in(group_id, topic, partition))
    }
}
