//! AddPartitionsToTxn (24): adds partitions to a transaction. One invalid partition fails all of them.

use std::collections::BTreeSet;
use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::transaction::AddPartitions;
use types::{ErrorCode, PartitionIndex, ProducerIdAndEpoch, TopicPartition, TransactionVersion};
use wire::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use wire::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};

use super::producer_call::{FENCED_SINCE, code_of};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, topic_name};
use crate::apis::is_internal;
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, only Kafka's brokers send the request, for many transactions at once.
const FOR_BROKERS_SINCE: i16 = 4;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: AddPartitionsToTxnRequest = decode(&header, request.body)?;
    let (version, mut response) = (header.api_version, AddPartitionsToTxnResponse::default());
    if version < FOR_BROKERS_SINCE {
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(body.v3_and_below_transactional_id)
            .with_producer_id(body.v3_and_below_producer_id)
            .with_producer_epoch(body.v3_and_below_producer_epoch)
            .with_topics(body.v3_and_below_topics);
        response.results_by_topic_v3_and_below = add(&broker, access, request.client.id, version, &transaction).await;
    } else if let Err(error) = access.check(Operation::ClusterAction, Resource::CLUSTER) {
        response.error_code = error.code();
    } else {
        for transaction in body.transactions {
            let result = AddPartitionsToTxnResult::default()
                .with_topic_results(add(&broker, access, request.client.id, version, &transaction).await);
            response
                .results_by_transaction
                .push(result.with_transactional_id(transaction.transactional_id));
        }
    }
    respond(&header, &response)
}

async fn add(
    broker: &BrokerContext,
    access: RequestAccess<'_>,
    connection: u64,
    version: i16,
    transaction: &AddPartitionsToTxnTransaction,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let (image, from_client) = (broker.shared.image.load_full(), version < FOR_BROKERS_SINCE);
    let check = |TopicPartition { topic, partition }: &TopicPartition| {
        if from_client {
            access.check(
                Operation::Write,
                Resource::transactional_id(&transaction.transactional_id),
            )?;
            access.check(Operation::Write, Resource::topic(topic.as_str()))?;
            if is_internal(topic.as_str()) {
                return Err(ErrorCode::TopicAuthorizationFailed);
            }
        }
        let found = image
            .topic(topic.as_str())
            .and_then(|topic| topic.partition(*partition));
        found.map(|_| ()).ok_or(ErrorCode::UnknownTopicOrPartition)
    };
    let request = AddPartitions {
        connection: Some(connection),
        producer: ProducerIdAndEpoch::new(transaction.producer_id.0, transaction.producer_epoch),
        partitions: transaction.topics.iter().flat_map(partitions).collect(),
        topic_ids: transaction
            .topics
            .iter()
            .filter_map(|topic| Some(image.topic(&topic.name)?.id))
            .collect(),
        version: TransactionVersion::v2_if(!from_client),
    };
    // A request without partitions must not reach the coordinator. Permissions are checked per partition, so an empty
    // request would pass unchecked.
    let missing = if !request.partitions.is_empty()
        && request.partitions.iter().all(|partition| check(partition).is_ok())
    {
        let added = broker
            .transaction_calls
            .add_here(&transaction.transactional_id, request, transaction.verify_only);
        added.await.map(BTreeSet::from_iter)
    } else {
        Err(ErrorCode::OperationNotAttempted)
    };
    let result = |partition: TopicPartition| {
        let outcome = check(&partition).and(match &missing {
            Ok(missing) if missing.contains(&partition) => Err(ErrorCode::TransactionAbortable),
            Ok(_) => Ok(()),
            Err(error) => Err(*error),
        });
        AddPartitionsToTxnPartitionResult::default()
            .with_partition_index(partition.partition.0)
            .with_partition_error_code(code_of(&outcome, version >= FENCED_SINCE))
    };
    let topics = transaction
        .topics
        .iter()
        .filter(|topic| !topic.partitions.is_empty())
        .map(|topic| {
            AddPartitionsToTxnTopicResult::default()
                .with_name(topic.name.clone())
                .with_results_by_partition(partitions(topic).map(result).collect())
        });
    topics.collect()
}

fn partitions(topic: &AddPartitionsToTxnTopic) -> impl Iterator<Item = TopicPartition> {
    let name = topic_name(&topic.name);
    topic.partitions.iter().map(move |index| TopicPartition {
        topic: name.clone(),
        partition: PartitionIndex(*index),
    })
}
