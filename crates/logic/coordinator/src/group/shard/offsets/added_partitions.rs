//! Starts a group at offset 0 in the partitions that were added after it began to read their topic.
//!
//! Producers may find a new partition minutes before the consumers do. With `auto.offset.reset=latest`, the group would
//! skip those records. So each offset carries the partition count at which the group began, and goes on carrying it
//! through later commits. Until the first commit, only the coordinator's memory has that count.

use std::collections::BTreeSet;

use types::{PartitionIndex, TopicName};

use super::deleted_topics::is_of_deleted_topic;
use crate::group::record::{CommittedOffset, RecordKey};
use crate::group::shard::GroupShard;
use crate::{ClusterView, CoordinatorRecord};

impl GroupShard {
    /// The topic's partition count when the group began to read it. For a group that begins now, it is the present one.
    pub(super) fn first_count(&self, group_id: &str, topic: &TopicName, cluster: &dyn ClusterView) -> Option<i32> {
        self.stored_count(group_id, topic, cluster).or_else(|| {
            let present = cluster.topic(topic)?;
            let noted = self.first_views.get(group_id).and_then(|topics| topics.get(topic));
            Some(
                noted
                    .filter(|noted| noted.id == present.id)
                    .unwrap_or(&present)
                    .partitions,
            )
        })
    }

    /// Like [`Self::first_count`], but remembers a group that begins now. `None` unless a member subscribes to the topic.
    pub(super) fn note_reader(&mut self, group_id: &str, topic: &TopicName, cluster: &dyn ClusterView) -> Option<i32> {
        let group = self.groups.get(group_id)?;
        if group.member_count() == 0 || !group.needs_offsets_of(topic) {
            return None;
        }
        self.stored_count(group_id, topic, cluster).or_else(|| {
            let (present, id) = (cluster.topic(topic)?, self.group_id(group_id));
            let topics = self.first_views.entry(id).or_default();
            let noted = topics.entry(topic.clone()).or_insert(present);
            if noted.id != present.id {
                *noted = present;
            }
            Some(noted.partitions)
        })
    }

    /// Remembers the running groups after a load. Their members don't fetch offsets again until the next rebalance.
    pub(in crate::group::shard) fn note_readers(&mut self, cluster: &dyn ClusterView) {
        let groups = Vec::from_iter(
            self.groups
                .iter()
                .map(|(id, group)| (id.clone(), group.subscribed_topics())),
        );
        for (group_id, topics) in groups {
            for topic in &topics {
                self.note_reader(&group_id, topic, cluster);
            }
        }
    }

    /// Called when an offset stores the count, or is deleted.
    pub(in crate::group::shard) fn forget_first_view(&mut self, group_id: &str, topic: &TopicName) {
        if let Some(topics) = self.first_views.get_mut(group_id) {
            topics.remove(topic);
        }
    }

    /// Forgets the topics that a group has stopped reading before it stored a count.
    pub(super) fn forget_former_readers(&mut self, cluster: &dyn ClusterView) {
        self.first_views.retain(|id, topics| {
            let group = self.groups.get(id);
            topics.retain(|topic, _| {
                group.is_some_and(|it| it.needs_offsets_of(topic)) && cluster.topic(topic).is_some()
            });
            !topics.is_empty()
        });
    }

    /// Raises the count in the offsets that stay, so that `auto.offset.reset` applies to the deleted partitions.
    pub(super) fn counts_after_deletion(
        &self,
        group_id: &str,
        topic: &TopicName,
        deleted: &BTreeSet<PartitionIndex>,
    ) -> Vec<CoordinatorRecord> {
        let first_count = deleted.last().map(|last| last.0.saturating_add(1));
        let offsets = self.offsets.get(group_id).and_then(|topics| topics.get(topic));
        let raised = offsets.into_iter().flatten().filter(|(partition, old)| {
            // A record would replace the offset of an open transaction.
            let stays = !deleted.contains(partition) && !self.pending_offsets.contains(group_id, topic, **partition);
            stays && old.first_count.is_some() && old.first_count < first_count
        });
        let records = raised.map(|(partition, old)| {
            let new = CommittedOffset {
                first_count,
                ..old.clone()
            };
            CoordinatorRecord::put(
                RecordKey::encode_offset_commit(group_id, topic, *partition),
                new.encode(),
            )
        });
        records.collect()
    }

    fn stored_count(&self, group_id: &str, topic: &TopicName, cluster: &dyn ClusterView) -> Option<i32> {
        let offsets = self.offsets.get(group_id)?.get(topic)?.values();
        let counts = BTreeSet::from_iter(offsets.filter_map(|it| Some((it.first_count?, it.topic_id))));
        let current = counts
            .into_iter()
            .rfind(|(_, id)| !is_of_deleted_topic(topic, *id, cluster));
        current.map(|(count, _)| count)
    }
}
