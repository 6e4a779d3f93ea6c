//! Asks a leader for the offsets of its partitions.

use std::collections::BTreeMap;

use types::LeaderEpoch;
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::list_offsets_response::ListOffsetsPartitionResponse;
use wire::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use wire::messages::{ListOffsetsRequest, ListOffsetsResponse, OffsetForLeaderEpochRequest};

use crate::{Isolation, NO_REPLICA, by_topic};

/// The special timestamp that asks ListOffsets for the log start offset.
pub const EARLIEST: i64 = -2;
/// The special timestamp that asks ListOffsets for the high watermark (the last stable offset for `read_committed`).
pub const LATEST: i64 = -1;

/// Asks for each partition's first offset at or after `timestamp`, which can also be [`EARLIEST`] or [`LATEST`]. If a
/// partition comes with the epoch of its leader, a deposed leader doesn't answer.
pub fn offsets_request<'a>(
    partitions: impl IntoIterator<Item = (&'a str, i32, Option<LeaderEpoch>)>,
    timestamp: i64,
    isolation: Isolation,
) -> ListOffsetsRequest {
    let partitions = partitions.into_iter().map(|(topic, index, epoch)| {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(index)
            .with_current_leader_epoch(epoch.map_or(-1, |epoch| epoch.0));
        (topic, partition.with_timestamp(timestamp))
    });
    let topics = by_topic(partitions)
        .map(|(name, partitions)| ListOffsetsTopic::default().with_name(name).with_partitions(partitions));
    ListOffsetsRequest::default()
        .with_replica_id(NO_REPLICA)
        .with_isolation_level(isolation as i8)
        .with_topics(topics.collect())
}

/// The answer for each partition, with its topic. The offset is -1 if no record matches.
pub fn offsets_in(response: &ListOffsetsResponse) -> impl Iterator<Item = (&str, &ListOffsetsPartitionResponse)> {
    let topics = response.topics.iter();
    topics.flat_map(|topic| topic.partitions.iter().map(move |found| (topic.name.as_str(), found)))
}

/// Asks where each partition's epoch in `epochs` ends. A partition in `asked` comes with the epoch of its leader.
pub fn epoch_ends_request(
    asked: &[(types::TopicPartition, LeaderEpoch)],
    epochs: &BTreeMap<types::TopicPartition, LeaderEpoch>,
) -> OffsetForLeaderEpochRequest {
    let partitions = asked.iter().filter_map(|(name, current)| {
        let partition = OffsetForLeaderPartition::default()
            .with_partition(name.partition.0)
            .with_current_leader_epoch(current.0);
        Some((name.topic.as_str(), partition.with_leader_epoch(epochs.get(name)?.0)))
    });
    let topics = by_topic(partitions).map(|(name, partitions)| {
        OffsetForLeaderTopic::default()
            .with_topic(name)
            .with_partitions(partitions)
    });
    OffsetForLeaderEpochRequest::default()
        .with_replica_id(NO_REPLICA)
        .with_topics(topics.collect())
}
