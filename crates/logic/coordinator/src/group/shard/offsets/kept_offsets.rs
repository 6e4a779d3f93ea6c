//! Keeps an offset beyond the default retention period while its log still has that offset. A group that returns without
//! it would skip or repeat records.
//!
//! Other brokers have the logs. So the broker asks the shard which partitions matter, and reports their start offsets.
//! An unknown start offset expires nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use types::{Offset, PartitionIndex, TimestampMs, TopicIdPartition, TopicName};

use super::offset_expiry::is_needed;
use crate::group::record::CommittedOffset;
use crate::group::shard::GroupShard;
use crate::group::shard::share::share_response;
use crate::{ClusterView, GroupEffects, ReplyToken};

/// The offsets that have outlasted their retention period.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeptOffsets {
    /// Their partitions.
    pub partitions: BTreeSet<TopicIdPartition>,
}

/// Which of the [`KeptOffsets`] may expire.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OffsetRelease {
    /// Those below these log start offsets.
    pub log_starts: BTreeMap<TopicIdPartition, Offset>,
}

share_response! {
    /// The offsets that a shard keeps.
    KeptOffsetsResponse(KeptOffsets)
}

share_response! {
    /// The response to an [`OffsetRelease`].
    ReleaseOffsetsResponse(())
}

impl GroupShard {
    /// Lists what only the existence of its records keeps from expiring. It replaces the last release.
    pub fn kept_offsets(&mut self, now: TimestampMs, token: ReplyToken, cluster: &dyn ClusterView) -> GroupEffects {
        self.release = Arc::default();
        let mut kept = KeptOffsets::default();
        for (id, group) in self.groups.iter() {
            let topics = self.offsets.get(id).into_iter().flatten();
            for (topic, offsets) in topics.filter(|(topic, _)| !is_needed(id, group, topic, cluster)) {
                for (partition, committed) in offsets {
                    if self.is_overdue(group, committed, now) {
                        kept.partitions
                            .extend(self.kept_in(topic, *partition, committed, cluster));
                    }
                }
            }
        }
        GroupEffects::read(token, KeptOffsetsResponse(Ok(kept)))
    }

    /// Checks for expired offsets at once, with this release.
    pub fn release_offsets(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        release: Arc<OffsetRelease>,
    ) -> GroupEffects {
        self.release = release;
        self.expiry_at = self.expiry_at.map(|at| at.min(now));
        GroupEffects::read(token, ReleaseOffsetsResponse(Ok(())))
    }

    /// The partition whose records keep an overdue offset.
    pub(super) fn kept_in(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        committed: &CommittedOffset,
        cluster: &dyn ClusterView,
    ) -> Option<TopicIdPartition> {
        if !self.config.keeps_readable_offsets || committed.expire_timestamp.is_some() {
            return None;
        }
        let topic_id = cluster.topic(topic)?.id;
        let id = TopicIdPartition { topic_id, partition };
        let log_start = self.release.log_starts.get(&id).copied().unwrap_or(Offset::ZERO);
        (committed.offset >= log_start).then_some(id)
    }
}
