//! OffsetForLeaderEpoch (23): the end offset of a leader epoch. A consumer uses it to detect a truncated log (KIP-320).

use std::sync::Arc;

use access::{Operation, Resource};
use replicas::KafkaError;
use tokio::time::Instant;
use types::{EpochEnd, ErrorCode, LeaderEpoch, PartitionIndex};
use wire::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use wire::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use wire::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};

use super::list_offsets::known_epoch;
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

/// Kafka's `UNDEFINED_EPOCH` and `UNDEFINED_EPOCH_OFFSET`.
const UNDEFINED: i32 = -1;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: OffsetForLeaderEpochRequest = decode(&header, request.body)?;
    let arrived = Instant::now();
    let mut topics = Vec::with_capacity(body.topics.len());
    for topic in body.topics {
        let name = topic.topic.0.as_str();
        let permitted = access.check(Operation::Describe, Resource::topic(name));
        let mut ends = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            let found = match permitted {
                Ok(()) => end(&broker, name, asked, arrived).await,
                Err(error) => Err(error),
            };
            if matches!(found, Err(ErrorCode::NotLeaderOrFollower)) {
                replicas::misdirected::note_misdirected((name, asked.partition));
            }
            ends.push(to_response(asked.partition, found));
        }
        topics.push(
            OffsetForLeaderTopicResult::default()
                .with_topic(topic.topic)
                .with_partitions(ends),
        );
    }
    respond(&header, &OffsetForLeaderEpochResponse::default().with_topics(topics))
}

async fn end(
    broker: &BrokerContext,
    topic: &str,
    asked: &OffsetForLeaderPartition,
    arrived: Instant,
) -> Result<Option<EpochEnd>, ErrorCode> {
    let partition = broker
        .replicas
        .partition_by_name(topic, PartitionIndex(asked.partition))?;
    let (epoch, current) = (LeaderEpoch(asked.leader_epoch), known_epoch(asked.current_leader_epoch));
    let found = broker.reader.epoch_end(&partition, epoch, current, arrived).await;
    found.map_err(|error| error.code())
}

fn to_response(partition: i32, found: Result<Option<EpochEnd>, ErrorCode>) -> EpochEndOffset {
    let (error, end) = match found {
        Ok(end) => (ErrorCode::None, end),
        Err(error) => (error, None),
    };
    EpochEndOffset::default()
        .with_partition(partition)
        .with_error_code(error.code())
        .with_leader_epoch(end.map_or(UNDEFINED, |end| end.epoch.0))
        .with_end_offset(end.map_or(i64::from(UNDEFINED), |end| end.end_offset.0))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use wire::messages::offset_for_leader_epoch_request::OffsetForLeaderTopic;

    use super::*;
    use crate::apis::exchange::text;
    use crate::apis::fixture::LoneBroker;

    async fn end_of(lone: &LoneBroker, epoch: i32) -> EpochEndOffset {
        let partition = OffsetForLeaderPartition::default()
            .with_current_leader_epoch(-1)
            .with_leader_epoch(epoch);
        let topic = OffsetForLeaderTopic::default()
            .with_topic(wire::messages::TopicName(text("a")))
            .with_partitions(vec![partition]);
        let request = OffsetForLeaderEpochRequest::default().with_topics(vec![topic]);
        lone.ask(4, &request).await.topics[0].partitions[0].clone()
    }

    #[tokio::test]
    async fn an_epoch_that_nobody_knows_is_undefined_unless_a_newer_leader_may_know_it() {
        let lone = LoneBroker::with_topics(&["a"]).await;
        lone.context()
            .shared
            .lease
            .renew(Instant::now() + Duration::from_secs(3_600));
        let unknown = end_of(&lone, 1_000).await;
        assert_eq!((unknown.error_code, unknown.end_offset), (0, -1));

        let lone = LoneBroker::with_topics(&["a"]).await;
        lone.context().shared.lease.renew(Instant::now());
        let unknown = end_of(&lone, 1_000).await;
        assert_eq!(unknown.error_code, ErrorCode::NotLeaderOrFollower.code());
    }
}
