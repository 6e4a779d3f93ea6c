//! ListOffsets (2): the earliest offset, the latest offset, the offset of the largest timestamp, and offsets by
//! timestamp.

use std::collections::HashSet;
use std::sync::Arc;

use access::{Operation, Resource};
use futures::future::join_all;
use partition::IsolationLevel;
use replicas::{KafkaError, ListOffsetsTarget, ListedOffset, SearchLimit};
use tokio::time::Instant;
use types::{ErrorCode, LeaderEpoch, PartitionIndex, TimestampMs};
use wire::HORIZON_TAG;
use wire::messages::list_offsets_request::ListOffsetsPartition;
use wire::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use wire::messages::{ListOffsetsRequest, ListOffsetsResponse};

use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, timeout};
use crate::context::{ApiRequest, BrokerContext};

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
/// The first offset that isn't in tiered storage yet (KIP-1023).
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// Maximum concurrent lookups of one request. The blocking pool runs about this many jobs at a time.
const LOOKUPS_AT_ONCE: usize = 16;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let version = header.api_version;
    let body: ListOffsetsRequest = decode(&header, request.body)?;
    let isolation = IsolationLevel::from_wire(body.isolation_level);
    let limit = SearchLimit {
        since: Instant::now(),
        timeout: (body.timeout_ms > 0).then(|| timeout(body.timeout_ms)),
    };
    let wants_horizon = body.unknown_tagged_fields.contains_key(&HORIZON_TAG);
    let mut seen = HashSet::new();
    let mut twice = HashSet::new();
    for topic in &body.topics {
        for partition in &topic.partitions {
            let place = (topic.name.0.clone(), partition.partition_index);
            if !seen.insert(place.clone()) {
                twice.insert(place);
            }
        }
    }
    let mut topics = Vec::new();
    for topic in body.topics.into_iter().filter(|topic| !topic.partitions.is_empty()) {
        let permitted = access.check(Operation::Describe, Resource::topic(&topic.name.0));
        let mut answers = Vec::with_capacity(topic.partitions.len());
        for some in topic.partitions.chunks(LOOKUPS_AT_ONCE) {
            let lookups = some.iter().map(|asked| {
                let is_duplicate = twice.contains(&(topic.name.0.clone(), asked.partition_index));
                let name = topic.name.0.as_str();
                let broker = &broker;
                async move {
                    match permitted {
                        Ok(()) if is_duplicate => failed(asked, ErrorCode::InvalidRequest),
                        Ok(()) => answer(broker, name, asked, version, isolation, limit).await,
                        Err(error) => failed(asked, error),
                    }
                }
            });
            answers.extend(join_all(lookups).await);
        }
        if wants_horizon {
            for answer in answers.iter_mut().filter(|answer| answer.error_code == 0) {
                add_horizon(&broker, topic.name.0.as_str(), answer);
            }
        }
        let answer = ListOffsetsTopicResponse::default()
            .with_name(topic.name)
            .with_partitions(answers);
        topics.push(answer);
    }
    respond(&header, &ListOffsetsResponse::default().with_topics(topics))
}

async fn answer(
    broker: &BrokerContext,
    topic: &str,
    asked: &ListOffsetsPartition,
    version: i16,
    isolation: IsolationLevel,
    limit: SearchLimit,
) -> ListOffsetsPartitionResponse {
    match find(broker, topic, asked, version, isolation, limit).await {
        Ok(Some((timestamp, offset, epoch))) => {
            let answer = ListOffsetsPartitionResponse::default()
                .with_partition_index(asked.partition_index)
                .with_timestamp(timestamp.0)
                .with_offset(offset.0);
            if version >= 4 {
                answer.with_leader_epoch(epoch.0)
            } else {
                answer
            }
        }
        // No record matches. The response has no error, and -1 in all fields.
        Ok(None) => failed(asked, ErrorCode::None),
        Err(error @ ErrorCode::NotLeaderOrFollower) => {
            replicas::misdirected::note_misdirected((topic, asked.partition_index));
            failed(asked, error)
        }
        // Clients before KIP-207 don't know this error.
        Err(ErrorCode::OffsetNotAvailable) if version < 5 => failed(asked, ErrorCode::LeaderNotAvailable),
        Err(error) => failed(asked, error),
    }
}

async fn find(
    broker: &BrokerContext,
    topic: &str,
    asked: &ListOffsetsPartition,
    version: i16,
    isolation: IsolationLevel,
    limit: SearchLimit,
) -> Result<ListedOffset, ErrorCode> {
    let replicas = &broker.replicas;
    let partition = replicas.partition_by_name(topic, PartitionIndex(asked.partition_index))?;
    // Before version 4 there is no leader epoch to check, so the latest offset is read without the partition's lock.
    // Other brokers send such requests to compute consumer lag metrics, and a metrics scrape must not wait for a
    // partition lock (SCRAPE-1).
    if version < 4
        && asked.timestamp == LATEST
        && isolation == IsolationLevel::ReadUncommitted
        && let Some(offset) = partition.gauges().latest_offset
        && !broker.shared.may_have_successor(partition.id())
    {
        return Ok(Some((TimestampMs(-1), offset, LeaderEpoch::NONE)));
    }
    let epoch = known_epoch(asked.current_leader_epoch);
    let target = target(asked.timestamp, version)?;
    let list = async || {
        let listed = broker.reader.list_offset(&partition, target, isolation, epoch, limit);
        listed.await.map_err(|error| error.code())
    };
    match list().await {
        // A scrape of metrics, with its old version, doesn't wait.
        Err(ErrorCode::OffsetNotAvailable) if version >= 4 => {
            partition.await_latest_offset(limit.since, limit.timeout).await;
            list().await
        }
        listed => listed,
    }
}

fn add_horizon(broker: &BrokerContext, topic: &str, answer: &mut ListOffsetsPartitionResponse) {
    let index = PartitionIndex(answer.partition_index);
    let partition = broker.replicas.partition_by_name(topic, index).ok();
    match partition.and_then(|partition| partition.horizon_for_mirrors()) {
        Some(horizon) => {
            let value = horizon.0.to_be_bytes().to_vec();
            answer.unknown_tagged_fields.insert(HORIZON_TAG, value.into());
        }
        None => answer.error_code = ErrorCode::NotLeaderOrFollower.code(),
    }
}

fn target(timestamp: i64, version: i16) -> Result<ListOffsetsTarget, ErrorCode> {
    Ok(match timestamp {
        LATEST => ListOffsetsTarget::Latest,
        EARLIEST => ListOffsetsTarget::Earliest,
        MAX_TIMESTAMP if version >= 7 => ListOffsetsTarget::MaxTimestamp,
        EARLIEST_LOCAL if version >= 8 => ListOffsetsTarget::EarliestLocal,
        LATEST_TIERED if version >= 9 => ListOffsetsTarget::LatestTiered,
        EARLIEST_PENDING_UPLOAD if version >= 11 => ListOffsetsTarget::EarliestPendingUpload,
        0.. => ListOffsetsTarget::At(TimestampMs(timestamp)),
        _ => return Err(ErrorCode::UnsupportedVersion),
    })
}

fn failed(asked: &ListOffsetsPartition, error: ErrorCode) -> ListOffsetsPartitionResponse {
    ListOffsetsPartitionResponse::default()
        .with_partition_index(asked.partition_index)
        .with_error_code(error.code())
        .with_timestamp(-1)
        .with_offset(-1)
}

/// Converts the leader epoch that the client sent. Returns `None` for -1, which means that the client has no epoch.
pub(crate) fn known_epoch(epoch: i32) -> Option<LeaderEpoch> {
    let epoch = LeaderEpoch(epoch);
    (epoch != LeaderEpoch::NONE).then_some(epoch)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apis::fixture::received;

    #[test]
    fn special_timestamps_need_the_version_that_brought_them() {
        assert_eq!(target(-2, 1), Ok(ListOffsetsTarget::Earliest));
        assert_eq!(target(-3, 6), Err(ErrorCode::UnsupportedVersion));
        assert_eq!(target(-3, 7), Ok(ListOffsetsTarget::MaxTimestamp));
        assert_eq!(target(-4, 8), Ok(ListOffsetsTarget::EarliestLocal));
        assert_eq!(target(-5, 8), Err(ErrorCode::UnsupportedVersion));
        assert_eq!(target(-5, 9), Ok(ListOffsetsTarget::LatestTiered));
        assert_eq!(target(-6, 10), Err(ErrorCode::UnsupportedVersion));
        assert_eq!(target(-6, 11), Ok(ListOffsetsTarget::EarliestPendingUpload));
        assert_eq!(target(7, 1), Ok(ListOffsetsTarget::At(TimestampMs(7))));
    }

    #[test]
    fn every_version_carries_a_response_without_a_record() {
        let asked = ListOffsetsPartition::default().with_partition_index(3);
        for version in 1..=11 {
            let topic = ListOffsetsTopicResponse::default().with_partitions(vec![failed(&asked, ErrorCode::None)]);
            let response = ListOffsetsResponse::default().with_topics(vec![topic]);
            let received = received::<ListOffsetsRequest>(version, &response);
            let found = &received.topics[0].partitions[0];
            assert_eq!((found.partition_index, found.error_code), (3, 0), "version {version}");
            assert_eq!((found.timestamp, found.offset), (-1, -1), "version {version}");
        }
    }
}
