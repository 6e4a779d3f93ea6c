//! Which of an operator's assignments the balancer must leave alone (BALANCER-3).
//!
//! Tools also send assignments that nobody has chosen, to create a topic or to change its replication factor. Pins on
//! those would keep later brokers empty. So they are pinned only if the balancer is about to change them.

use std::ops::Range;

use types::{PartitionIndex, TopicId, TopicIdPartition};

use super::step::is_optional;
use crate::image::MetadataImage;
use crate::proto::{MetadataRecord, PinPartition};

/// The pin for a reassignment to `factor` replicas. Without a factor, it is a cancellation.
pub(in crate::control) fn pin_reassigned(
    image: &MetadataImage,
    id: TopicIdPartition,
    factor: Option<usize>,
) -> Option<MetadataRecord> {
    let partition = image.partition(id)?;
    let is_choice = match factor {
        Some(factor) => factor + partition.removing.len() == partition.replicas.len() || is_levelling(image),
        None => image.running_move(id).is_some_and(|moved| is_optional(moved.reason)),
    };
    pin(image, id).filter(|_| is_choice)
}

/// The pins for new partitions whose replicas the request names.
pub(in crate::control) fn pin_created(
    image: &MetadataImage,
    topic_id: TopicId,
    indexes: Range<i32>,
) -> impl Iterator<Item = MetadataRecord> {
    let partitions = indexes.take_while(|_| is_levelling(image)).map(PartitionIndex);
    partitions.filter_map(move |partition| pin(image, TopicIdPartition { topic_id, partition }))
}

fn is_levelling(image: &MetadataImage) -> bool {
    image.is_balance_requested() || image.new_brokers().next().is_some()
}

fn pin(image: &MetadataImage, id: TopicIdPartition) -> Option<MetadataRecord> {
    (!image.is_pinned(id)).then(|| PinPartition::record(id))
}
