//! Gives an undeleted topic the offsets that groups had at its deletion, also while they have members.
//!
//! A member must never hear "no offset" in between, because it would start at `auto.offset.reset`. So the shard hands
//! the copies over before its first decision on metadata with the successor, and refuses OffsetFetch while that is
//! outstanding. A copy that is handed over gets its field `after`. So an offset that is deleted later doesn't return again.

use std::collections::BTreeSet;

use types::{ErrorCode, LeaderEpoch, PartitionIndex, TimestampMs, TopicIdPartition, TopicName};

use super::deleted_topics::{CommittedTopic, is_of_deleted_topic};
use crate::group::record::{CommittedOffset, RecordKey, SaveCause, SavedKey, SavedOffset};
use crate::group::saved_offsets::TOPIC_SLOT;
use crate::group::shard::GroupShard;
use crate::{ClusterView, CoordinatorRecord, OffsetCommitRequest, OffsetFetchRequest, Successor};

/// A copy that its topic's successor hasn't got yet.
struct Due<'a> {
    group_id: &'a str,
    kept: TopicIdPartition,
    copy: &'a SavedOffset,
    successor: Successor,
}

impl GroupShard {
    /// The undeleted topics with copies to hand over.
    pub(in crate::group::shard) fn undeleted_topics(&self, cluster: &dyn ClusterView) -> BTreeSet<CommittedTopic> {
        self.due_copies(cluster)
            .iter()
            .map(|due| CommittedTopic::Id(due.kept.topic_id))
            .collect()
    }

    /// The records that hand the copies over. An offset that the group has committed for the successor stays.
    pub(in crate::group::shard) fn return_offsets(
        &mut self,
        now: TimestampMs,
        cluster: &dyn ClusterView,
    ) -> Vec<CoordinatorRecord> {
        let (mut records, mut written) = (Vec::new(), BTreeSet::new());
        for Due {
            group_id,
            kept,
            copy,
            successor,
        } in self.due_copies(cluster)
        {
            let mut pending = self.pending_offsets.offsets_in(group_id, &copy.topic, kept.partition);
            if pending.any(|pending| pending.topic_id == Some(kept.topic_id)) {
                continue;
            }
            // After an accepted loss, new records take the offsets of the lost ones.
            let offset = successor.end.map_or(copy.offset, |end| copy.offset.min(end));
            let key = RecordKey::encode_offset_commit(group_id, &successor.name, kept.partition);
            if self.groups.share(group_id).is_none()
                && !self.has_offset(group_id, &successor.name, kept.partition, cluster)
                && written.insert(key.clone())
            {
                let committed = CommittedOffset {
                    offset,
                    leader_epoch: LeaderEpoch::NONE,
                    metadata: copy.metadata.clone(),
                    commit_timestamp: self.wall.stored(now),
                    expire_timestamp: None,
                    topic_id: Some(successor.id),
                    mirror: None,
                    first_count: None,
                };
                records.push(CoordinatorRecord::put(key, committed.encode()));
            }
            let handed = SavedOffset {
                after: offset,
                ..copy.clone()
            };
            records.push(CoordinatorRecord::put(
                SavedKey::encode(group_id, kept, TOPIC_SLOT),
                handed.encode(),
            ));
        }
        if !records.is_empty() {
            self.schedule_expiry(now);
        }
        records
    }

    /// Makes the client ask again while a requested offset waits for the log, or for a transaction.
    pub(super) fn check_returned(
        &self,
        request: &OffsetFetchRequest,
        cluster: &dyn ClusterView,
    ) -> Result<(), ErrorCode> {
        for asked in request.topics.iter().flatten() {
            let Some(topic) = cluster.topic(&asked.topic) else {
                continue;
            };
            for &topic_id in cluster.predecessors(topic.id) {
                let is_awaited = |&partition: &PartitionIndex| {
                    self.is_outstanding(&request.group_id, TopicIdPartition { topic_id, partition }, cluster)
                        && !self.has_offset(&request.group_id, &asked.topic, partition, cluster)
                };
                if asked.partitions.iter().any(is_awaited) {
                    return Err(ErrorCode::CoordinatorLoadInProgress);
                }
            }
        }
        Ok(())
    }

    /// Makes a consumer commit again later if it would replace the offset that an open transaction has for a kept topic.
    pub(super) fn check_spares_kept(
        &self,
        request: &OffsetCommitRequest,
        cluster: &dyn ClusterView,
    ) -> Result<(), ErrorCode> {
        let mut pending = request.offsets.iter().flat_map(|it| {
            self.pending_offsets
                .offsets_in(&request.group_id, &it.topic, it.partition)
        });
        if pending.any(|pending| pending.topic_id.and_then(|id| cluster.kept_topic(id)).is_some()) {
            return Err(ErrorCode::CoordinatorLoadInProgress);
        }
        Ok(())
    }

    fn is_outstanding(&self, group_id: &str, id: TopicIdPartition, cluster: &dyn ClusterView) -> bool {
        let Some(kept) = cluster.successor(id).and(cluster.kept_topic(id.topic_id)) else {
            return false;
        };
        let is_unsaved = || {
            self.offsets_in(group_id, &kept.name, id.partition)
                .any(|offset| offset.topic_id == Some(id.topic_id))
        };
        self.saved
            .get(group_id, id, TOPIC_SLOT)
            .map_or_else(is_unsaved, is_waiting)
    }

    /// Whether the group has a committed or pending offset for the topic that has this name now.
    fn has_offset(
        &self,
        group_id: &str,
        topic: &TopicName,
        partition: PartitionIndex,
        cluster: &dyn ClusterView,
    ) -> bool {
        self.offsets_in(group_id, topic, partition)
            .any(|offset| offset.topic_id.is_some() && !is_of_deleted_topic(topic, offset.topic_id, cluster))
    }

    /// The latest deletion first.
    fn due_copies(&self, cluster: &dyn ClusterView) -> Vec<Due<'_>> {
        let mut due = Vec::new();
        for group_id in self.saved.groups.keys() {
            for (kept, copy) in self.saved.of(group_id).filter(|(_, copy)| is_waiting(copy)) {
                due.extend(cluster.successor(kept).map(|successor| Due {
                    group_id,
                    kept,
                    copy,
                    successor,
                }));
            }
        }
        due.sort_by_key(|due| {
            cluster
                .predecessors(due.successor.id)
                .iter()
                .position(|id| *id == due.kept.topic_id)
        });
        due
    }
}

fn is_waiting(copy: &SavedOffset) -> bool {
    copy.cause == SaveCause::TopicDeletion && copy.offset.0 >= 0 && copy.after == SavedOffset::NONE
}
