//! TxnOffsetCommit (28): commits offsets in a transaction. As with Produce, the transaction coordinator must confirm
//! the transaction before its first write to a partition of `__consumer_offsets` (KIP-890).

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::{OffsetCommitRequest, OffsetCommitResponse, OffsetToCommit};
use metadata::MetadataImage;
use replicas::OFFSETS_TOPIC;
use types::{
    ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerIdAndEpoch, TopicId, TopicName, TopicPartition,
    TransactionVersion,
};
use wire::messages::txn_offset_commit_response::{TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic};
use wire::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};

use super::group_answers::{check_not_late, commit_error, commit_origin, owned};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

/// Producers that use an earlier version treat COORDINATOR_LOAD_IN_PROGRESS as fatal (KAFKA-7296).
const FIRST_VERSION_WITH_LOAD_IN_PROGRESS: i16 = 2;
const FIRST_VERSION_WITH_ABORTABLE: i16 = 4;
/// From this version on, the group coordinator adds the group's `__consumer_offsets` partition to the transaction
/// (transaction version 2).
const FIRST_VERSION_OF_SECOND_PROTOCOL: i16 = 5;
const FIRST_VERSION_WITH_TOPIC_IDS: i16 = 6;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let version = header.api_version;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: TxnOffsetCommitRequest = decode(&header, request.body)?;
    let (mut topics, offsets) = check(&broker.shared.image.load(), &access, &body, version);
    if !offsets.is_empty() {
        let result = commit(&broker, request.client.id, body, version, offsets).await;
        check_not_late(&result)?;
        // Only partitions without an error were sent to the coordinator. Its results are in the same order.
        let partitions = topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        let open = partitions.filter(|partition| partition.error_code == ErrorCode::None.code());
        for (position, partition) in open.enumerate() {
            partition.error_code = known_in(version, commit_error(&result, position)).code();
        }
    }
    respond(&header, &TxnOffsetCommitResponse::default().with_topics(topics))
}

/// Returns the response's topics, with an error for each unknown or forbidden partition. Also returns the offsets to
/// commit for the other partitions.
fn check(
    image: &MetadataImage,
    access: &RequestAccess<'_>,
    body: &TxnOffsetCommitRequest,
    version: i16,
) -> (Vec<TxnOffsetCommitResponseTopic>, Vec<OffsetToCommit>) {
    let permitted = access
        .check(Operation::Write, Resource::transactional_id(&body.transactional_id.0))
        .and_then(|()| access.check(Operation::Read, Resource::group(&body.group_id.0)));
    let (mut topics, mut offsets) = (Vec::new(), Vec::new());
    for topic in body.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
        let found = permitted.and_then(|()| {
            let name = if version >= FIRST_VERSION_WITH_TOPIC_IDS {
                let found = image.topic_by_id(TopicId(topic.topic_id));
                found.ok_or(ErrorCode::UnknownTopicId)?.name.as_str()
            } else {
                topic.name.0.as_str()
            };
            access.check(Operation::Read, Resource::topic(name))?;
            image.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition)
        });
        let mut response = TxnOffsetCommitResponseTopic::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id);
        for asked in &topic.partitions {
            let partition = PartitionIndex(asked.partition_index);
            let error = match found {
                Err(error) => error,
                Ok(found) if found.partition(partition).is_none() => ErrorCode::UnknownTopicOrPartition,
                Ok(found) => {
                    offsets.push(OffsetToCommit {
                        topic: found.name.clone(),
                        topic_id: Some(found.id),
                        partition,
                        offset: Offset(asked.committed_offset),
                        leader_epoch: LeaderEpoch(asked.committed_leader_epoch),
                        metadata: owned(asked.committed_metadata.clone()),
                    });
                    ErrorCode::None
                }
            };
            let result = TxnOffsetCommitResponsePartition::default().with_partition_index(partition.0);
            response.partitions.push(result.with_error_code(error.code()));
        }
        topics.push(response);
    }
    (topics, offsets)
}

async fn commit(
    broker: &BrokerContext,
    connection: u64,
    body: TxnOffsetCommitRequest,
    version: i16,
    offsets: Vec<OffsetToCommit>,
) -> Result<OffsetCommitResponse, ErrorCode> {
    if body.group_id.0.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let producer = ProducerIdAndEpoch::new(body.producer_id.0, body.producer_epoch);
    let protocol = TransactionVersion::v2_if(version >= FIRST_VERSION_OF_SECOND_PROTOCOL);
    let partition = broker.groups.partition_of(&body.group_id.0)?;
    if producer.id.0 < 0 {
        // Without a producer id, no marker could commit or abort these offsets. The transaction coordinator's
        // verification may be switched off, so the id is checked here.
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    let guard = broker.groups.begin_verification(partition, producer, protocol)?;
    if guard.is_some() {
        let topic = TopicName::new(OFFSETS_TOPIC);
        let partitions = vec![TopicPartition { topic, partition }];
        let missing = broker
            .transaction_calls
            .enlist(&body.transactional_id.0, producer, protocol, partitions)
            .await
            .map_err(from_transaction_coordinator)?;
        if !missing.is_empty() {
            return Err(ErrorCode::TransactionAbortable);
        }
    }
    let request = OffsetCommitRequest {
        api_version: version,
        group_id: body.group_id.0.to_string(),
        generation_id: body.generation_id_or_member_epoch,
        member_id: body.member_id.to_string(),
        group_instance_id: owned(body.group_instance_id),
        retention_time_ms: -1,
        is_from_tool: false,
        connection,
        origin: commit_origin(broker, (protocol == TransactionVersion::V1).then_some(producer.id)),
        offsets,
    };
    broker
        .groups
        .commit_in_transaction(partition, producer, guard, request)
        .await
}

fn from_transaction_coordinator(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        // These errors concern the transaction coordinator, so the producer needn't look for a new group coordinator.
        // COORDINATOR_LOAD_IN_PROGRESS makes the producer retry at this broker.
        ErrorCode::NetworkException
        | ErrorCode::RequestTimedOut
        | ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable => ErrorCode::CoordinatorLoadInProgress,
        _ => error,
    }
}

/// Replaces an error code that is too new for this request version with an older code that the producer knows.
fn known_in(version: i16, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::CoordinatorLoadInProgress if version < FIRST_VERSION_WITH_LOAD_IN_PROGRESS => {
            ErrorCode::CoordinatorNotAvailable
        }
        ErrorCode::TransactionAbortable if version < FIRST_VERSION_WITH_ABORTABLE => ErrorCode::InvalidTxnState,
        _ => error,
    }
}

#[cfg(test)]
mod tests {
    use coordinator::GroupRequest;
    use partition::VerificationGuard;
    use types::TransactionMarker;
    use wire::messages::OffsetFetchRequest;
    use wire::messages::txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};

    use super::*;
    use crate::apis::exchange::text;
    use crate::apis::fixture::{LoneBroker, topic_id_of};

    /// A group whose `__consumer_offsets` partition the test broker leads.
    const GROUP: &str = "c";
    const SHARD: PartitionIndex = PartitionIndex(0);
    const PRODUCER: ProducerIdAndEpoch = ProducerIdAndEpoch::new(4, 0);

    /// Starts a broker that has a group coordinator but no transaction coordinator. Also returns the verification guard
    /// for a transaction's first offset commit.
    async fn guarded() -> (LoneBroker, Option<VerificationGuard>) {
        let lone = LoneBroker::with_topics(&["a", OFFSETS_TOPIC]).await;
        let groups = &lone.context().groups;
        while groups.ask(GROUP, GroupRequest::GroupProgress(())).await == Err(ErrorCode::CoordinatorLoadInProgress) {
            tokio::task::yield_now().await;
        }
        let guard = groups
            .begin_verification(SHARD, PRODUCER, TransactionVersion::V1)
            .unwrap();
        (lone, guard)
    }

    /// Commits offsets as the handler does after the transaction coordinator has verified the transaction.
    async fn commit_confirmed(lone: &LoneBroker, guard: Option<VerificationGuard>) -> ErrorCode {
        let request = OffsetCommitRequest {
            api_version: 4,
            group_id: GROUP.into(),
            generation_id: -1,
            member_id: String::new(),
            group_instance_id: None,
            retention_time_ms: -1,
            is_from_tool: false,
            connection: 0,
            origin: coordinator::CommitOrigin::default(),
            offsets: vec![OffsetToCommit {
                topic: TopicName::new("a"),
                topic_id: None,
                partition: PartitionIndex(0),
                offset: Offset(1),
                leader_epoch: LeaderEpoch::NONE,
                metadata: None,
            }],
        };
        let response = lone
            .context()
            .groups
            .commit_in_transaction(SHARD, PRODUCER, guard, request)
            .await;
        response.unwrap().partitions[0].error
    }

    /// Sends a commit of offset 7 for a partition that doesn't exist and for partition 0. Returns the error code of
    /// partition 0.
    async fn ask(lone: &LoneBroker, version: i16) -> ErrorCode {
        let partition = TxnOffsetCommitRequestPartition::default().with_committed_offset(7);
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(text("a").into())
            .with_partitions(vec![partition.clone().with_partition_index(9), partition]);
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(text("x").into())
            .with_group_id(text(GROUP).into())
            .with_producer_id(PRODUCER.id.0.into())
            .with_topics(vec![topic]);
        let results = &lone.ask(version, &request).await.topics[0].partitions;
        assert_eq!(results[0].error_code, ErrorCode::UnknownTopicOrPartition.code());
        ErrorCode::from_code(results[1].error_code)
    }

    async fn write_marker(lone: &LoneBroker, epoch: i16) -> Result<(), ErrorCode> {
        let marker = TransactionMarker {
            producer: ProducerIdAndEpoch::new(PRODUCER.id.0, epoch),
            committed: true,
            coordinator_epoch: 0,
            version: TransactionVersion::V1,
            attempt: None,
        };
        lone.context().groups.write_marker(SHARD, marker).await
    }

    #[tokio::test]
    async fn only_the_first_commit_of_a_transaction_needs_its_coordinator() {
        let (lone, guard) = guarded().await;
        assert_eq!(ask(&lone, 1).await, ErrorCode::CoordinatorNotAvailable);
        assert_eq!(ask(&lone, 2).await, ErrorCode::CoordinatorLoadInProgress);
        assert_eq!(commit_confirmed(&lone, guard).await, ErrorCode::None);
        assert_eq!(ask(&lone, 4).await, ErrorCode::None);
        let fetch = OffsetFetchRequest::default()
            .with_group_id(text(GROUP).into())
            .with_topics(None);
        assert!(lone.ask(7, &fetch).await.topics.is_empty());
        write_marker(&lone, 1).await.unwrap();
        assert_eq!(lone.ask(7, &fetch).await.topics[0].partitions[0].committed_offset, 7);
        assert_eq!(ask(&lone, 4).await, ErrorCode::InvalidProducerEpoch);
        assert_eq!(write_marker(&lone, 0).await, Err(ErrorCode::InvalidProducerEpoch));
    }

    #[tokio::test]
    async fn version_6_finds_and_answers_topics_by_id() {
        let lone = LoneBroker::with_topics(&["a"]).await;
        for (name, error) in [
            ("a", ErrorCode::UnknownTopicOrPartition),
            ("b", ErrorCode::UnknownTopicId),
        ] {
            let topic = TxnOffsetCommitRequestTopic::default()
                .with_topic_id(topic_id_of(name).0)
                .with_partitions(vec![TxnOffsetCommitRequestPartition::default().with_partition_index(9)]);
            let request = TxnOffsetCommitRequest::default().with_topics(vec![topic]);
            let answered = &lone.ask(6, &request).await.topics[0];
            assert_eq!(answered.topic_id, topic_id_of(name).0);
            assert_eq!(answered.partitions[0].error_code, error.code());
        }
    }

    /// KAFKA-12671: offsets written after their transaction's marker would stay pending for ever.
    #[tokio::test]
    async fn a_commit_that_its_marker_has_overtaken_is_refused() {
        let (lone, guard) = guarded().await;
        write_marker(&lone, 0).await.unwrap();
        assert_eq!(commit_confirmed(&lone, guard).await, ErrorCode::InvalidTxnState);
    }
}
