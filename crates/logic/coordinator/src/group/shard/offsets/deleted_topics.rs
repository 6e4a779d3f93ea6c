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
    fn of(name: &TopicName, offset: &CommittedOffset) -> Self {
        offset.topic_id.map_or_else(|| Self::Name(name.clone()), Self::Id)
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

impl GroupShard {
    /// The deleted topics for which this shard still has offsets.
    pub(in crate::group::shard) fn deleted_topics(&self, cluster: &dyn ClusterView) -> Vec<CommittedTopic> {
        let mut deleted = BTreeSet::new();
        for group_id in self.groups_with_offsets() {
            for (topic, partition) in self.partitions_with_offsets(group_id) {
                let is_deleted = |offset: &&CommittedOffset| {
                    cluster.topic(topic).is_none() || is_of_deleted_topic(topic, offset.topic_id, cluster)
                };
                let offsets = self.offsets_in(group_id, topic, partition).filter(is_deleted);
                deleted.extend(offsets.map(|offset| CommittedTopic::of(topic, offset)));
            }
        }
        deleted.into_iter().collect()
    }

    /// The tombstones for the offsets of these topics. A tombstone removes the committed offset and the pending ones. So
    /// a partition gets none if one of them already belongs to a new topic. OffsetFetch hides the old offset meanwhile.
    pub(in crate::group::shard) fn tombstones_of(&self, topics: &[CommittedTopic]) -> Vec<CoordinatorRecord> {
        let deleted: BTreeSet<&CommittedTopic> = topics.iter().collect();
        let mut records = Vec::new();
        for group_id in self.groups_with_offsets() {
            for (topic, partition) in self.partitions_with_offsets(group_id) {
                let mut offsets = self.offsets_in(group_id, topic, partition).peekable();
                if offsets.peek().is_some()
                    && offsets.all(|offset| deleted.contains(&CommittedTopic::of(topic, offset)))
                {
                    let key = RecordKey::encode_offset_commit(group_id, topic, partition);
                    records.push(CoordinatorRecord::tombstone(key));
                }
            }
        }
        records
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
