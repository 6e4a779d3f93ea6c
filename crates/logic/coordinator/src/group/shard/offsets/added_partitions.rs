//! Starts a group at offset 0 in the partitions that were added after it began to read their topic.
//!
//! Producers may find a new partition minutes before the consumers do. With `auto.offset.reset=latest`, the group would
//! skip those records. So each offset carries the partition count at which the group began, and goes on carrying it
//! through later commits. Until the first commit, a record of its own has that count: the
//! group's *first view* of the topic. It is committed before OffsetFetch is answered, and so before a member reads.

use std::collections::{BTreeMap, BTreeSet};

use types::{PartitionIndex, TopicName};

use super::deleted_topics::is_of_deleted_topic;
use crate::encoding::RecordError;
use crate::group::record::{CommittedOffset, FirstViewKey, RecordKey};
use crate::group::shard::GroupShard;
use crate::{ClusterView, CoordinatorRecord, TopicView};

impl GroupShard {
    /// The topic's partition count when the group began to read it. For a group that begins now, it is the present one.
    pub(super) fn first_count(&self, group_id: &str, topic: &TopicName, cluster: &dyn ClusterView) -> Option<i32> {
        self.known_count(group_id, topic, cluster)
            .or_else(|| Some(cluster.topic(topic)?.partitions))
    }

    /// Like [`Self::first_count`], but adds the record for a group that begins now. `None` unless a member subscribes to
    /// the topic.
    pub(super) fn note_reader(
        &self,
        group_id: &str,
        topic: &TopicName,
        cluster: &dyn ClusterView,
        records: &mut Vec<CoordinatorRecord>,
    ) -> Option<i32> {
        let group = self.groups.get(group_id)?;
        if group.member_count() == 0 || !group.needs_offsets_of(topic) {
            return None;
        }
        self.known_count(group_id, topic, cluster).or_else(|| {
            let present = cluster.topic(topic).filter(|_| cluster.stores_first_views())?;
            let key = FirstViewKey::encode(group_id, topic);
            records.push(CoordinatorRecord::put(key, present.encode()));
            Some(present.partitions)
        })
    }

    pub(in crate::group::shard) fn replay_first_view(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<(), RecordError> {
        let FirstViewKey { group_id, topic } = FirstViewKey::decode(key)?;
        if let Some(view) = value.map(TopicView::decode).transpose()? {
            let id = self.group_id(&group_id);
            self.first_views.entry(id).or_default().insert(topic, view);
        } else if let Some(topics) = self.first_views.get_mut(group_id.as_str()) {
            topics.remove(&topic);
            if topics.is_empty() {
                self.first_views.remove(group_id.as_str());
            }
        }
        Ok(())
    }

    /// The tombstones of a group's first views, for the topics that `is_gone` selects.
    pub(in crate::group::shard) fn forget_first_views(
        &self,
        group_id: &str,
        is_gone: impl Fn(&TopicName) -> bool,
    ) -> Vec<CoordinatorRecord> {
        let topics = self.first_views.get(group_id).into_iter().flat_map(BTreeMap::keys);
        let keys = topics
            .filter(|topic| is_gone(topic))
            .map(|topic| FirstViewKey::encode(group_id, topic));
        keys.map(CoordinatorRecord::tombstone).collect()
    }

    /// Removes the first views that are no longer needed. Adds those of running groups that haven't fetched offsets, as
    /// after an upgrade. Returns at most `limit` records.
    pub(super) fn revise_first_views(&self, cluster: &dyn ClusterView, limit: usize) -> Vec<CoordinatorRecord> {
        let unneeded = self.first_views.keys().flat_map(|id| {
            let group = self.groups.get(id).filter(|group| group.member_count() > 0);
            self.forget_first_views(id, |topic| {
                !group.is_some_and(|group| group.needs_offsets_of(topic))
                    || cluster.topic(topic).is_none()
                    || self.stored_count(id, topic, cluster).is_some()
            })
        });
        let missing = self.groups.iter().flat_map(|(id, group)| {
            let mut records = Vec::new();
            for topic in BTreeSet::from_iter(group.subscribed_topics()) {
                self.note_reader(id, &topic, cluster, &mut records);
            }
            records
        });
        unneeded.chain(missing).take(limit).collect()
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

    fn known_count(&self, group_id: &str, topic: &TopicName, cluster: &dyn ClusterView) -> Option<i32> {
        self.stored_count(group_id, topic, cluster).or_else(|| {
            let view = self.first_views.get(group_id)?.get(topic)?;
            (view.id == cluster.topic(topic)?.id).then_some(view.partitions)
        })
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
