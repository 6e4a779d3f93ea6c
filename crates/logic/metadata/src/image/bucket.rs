//! The cluster's place in the bucket, and the partitions' marks.

use std::sync::Arc;

use types::TopicIdPartition;

use super::MetadataImage;
use crate::proto::{BucketState, MetadataRecord, Rewrites, TierMark};
use crate::record::{ReplayError, partition_from, uuid_bytes};

impl TierMark {
    /// The mark of a partition that has never had one.
    #[must_use]
    pub fn blank(id: TopicIdPartition) -> Self {
        Self {
            topic_id: uuid_bytes(id.topic_id.0),
            index: id.partition.0,
            ..Self::default()
        }
    }

    /// Whether the partition has records that only the bucket may hold.
    #[must_use]
    pub fn has_remote(&self) -> bool {
        self.start_offset < self.tiered_end
    }

    /// Whether the pieces may have records that a log with these rewrites has removed.
    #[must_use]
    pub fn is_outdated_by(&self, log: Rewrites) -> bool {
        !self.manifest.is_empty() && log.is_ahead_of(self.rewrites)
    }
}

impl Rewrites {
    /// Whether a log with these rewrites may lack records that one with the `other` ones has.
    #[must_use]
    pub fn is_ahead_of(self, other: Option<Self>) -> bool {
        self.shared_with(other) != self
    }

    /// What holds for a mix of the records of both logs.
    #[must_use]
    pub fn shared_with(self, other: Option<Self>) -> Self {
        let other = other.unwrap_or_default();
        Self {
            compacted_below: self.compacted_below.min(other.compacted_below),
            removal_horizon: self.removal_horizon.min(other.removal_horizon),
            erasure: self.erasure.min(other.erasure),
        }
    }

    /// The value for a field. It is absent without rewrites, as lower levels need it.
    #[must_use]
    pub fn stored(self) -> Option<Self> {
        (self != Self::default()).then_some(self)
    }
}

impl MetadataImage {
    /// The cluster's place in the bucket. `None` until a broker with a bucket has asked for one.
    #[must_use]
    pub fn bucket(&self) -> Option<&BucketState> {
        self.bucket.as_deref()
    }

    /// The marks of all partitions that have one.
    pub fn tier_marks(&self) -> impl Iterator<Item = &Arc<TierMark>> {
        let partitions = self.topics.values().flat_map(|topic| &topic.partitions);
        partitions.filter_map(|partition| partition.tier.as_ref())
    }

    pub(super) fn bucket_records(&self) -> impl Iterator<Item = MetadataRecord> {
        let marks = self.tier_marks().map(|mark| TierMark::clone(mark).into());
        marks.chain(self.bucket().cloned().map(MetadataRecord::from))
    }

    pub(super) fn apply_tier_mark(&mut self, record: &TierMark) -> Result<(), ReplayError> {
        let id = partition_from(&record.topic_id, record.index)?;
        let place = self
            .topics
            .get_mut(&id.topic_id)
            .zip(usize::try_from(record.index).ok());
        let partition = place.and_then(|(topic, at)| Arc::make_mut(topic).partitions.get_mut(at));
        let mark = TierMark {
            // The record's bytes are a slice of its whole batch, which would stay in memory.
            topic_id: uuid_bytes(id.topic_id.0),
            ..record.clone()
        };
        Arc::make_mut(partition.ok_or(ReplayError::UnknownPartition(id))?).tier = Some(Arc::new(mark));
        Ok(())
    }
}
