//! Fetches from one topic, without a session.

use std::time::Duration;

use bytes::Bytes;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::fetch_response::PartitionData;
use wire::messages::{FetchRequest, FetchResponse};

use crate::{Isolation, topic_name};

/// The newest version of Fetch that names topics. Newer versions identify them by id only.
pub const FETCH_WITH_NAMES: i16 = 12;

/// Asks for a partition's batches from `offset` on. A first batch of more than `max_bytes` comes alone.
pub fn fetch_partition(partition: i32, offset: i64, max_bytes: i32) -> FetchPartition {
    FetchPartition::default()
        .with_partition(partition)
        .with_fetch_offset(offset)
        .with_partition_max_bytes(max_bytes)
}

/// A request that doesn't wait for records. Send it in a version up to [`FETCH_WITH_NAMES`].
pub fn fetch_request(topic: &str, partitions: Vec<FetchPartition>, isolation: Isolation) -> FetchRequest {
    let limits = partitions.iter().map(|partition| partition.partition_max_bytes);
    let topic = FetchTopic::default().with_topic(topic_name(topic));
    FetchRequest::default()
        .with_max_bytes(limits.fold(0, i32::saturating_add))
        .with_isolation_level(isolation as i8)
        .with_topics(vec![topic.with_partitions(partitions)])
}

/// The answer for each partition.
pub fn fetched_in(response: FetchResponse) -> impl Iterator<Item = PartitionData> {
    response.responses.into_iter().flat_map(|topic| topic.partitions)
}

/// Whether no partition has returned records.
pub fn lacks_records(response: &FetchResponse) -> bool {
    let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.all(|partition| partition.records.as_ref().is_none_or(Bytes::is_empty))
}

/// Waits for the throttle time, up to `pause_max`. Returns whether the quota has left the response empty.
pub async fn obey_throttle(response: &FetchResponse, pause_max: Duration) -> bool {
    let Ok(pause @ 1..) = u64::try_from(response.throttle_time_ms) else {
        return false;
    };
    tokio::time::sleep(Duration::from_millis(pause).min(pause_max)).await;
    lacks_records(response)
}

/// The first offset and the producer id of each aborted transaction that overlaps the batches.
pub fn aborted_in(fetched: &PartitionData) -> Vec<(i64, i64)> {
    let aborts = fetched.aborted_transactions.iter().flatten();
    aborts.map(|abort| (abort.first_offset, abort.producer_id.0)).collect()
}
