//! The cluster's place in the bucket, and the partitions' marks.

use std::sync::Arc;

use types::TopicIdPartition;

use super::MetadataImage;
use crate::proto::{BucketState, MetadataRecord, TierMark};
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
