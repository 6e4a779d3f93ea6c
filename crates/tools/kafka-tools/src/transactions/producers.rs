//! The commands for partitions: `describe-producers` and `abort`.

use std::collections::BTreeMap;

use admin::brokers::Brokers;
use admin::error_advice::accepted;
use admin::groups::TopicPartition;
use admin::message_fields::topic_name;
use anyhow::{Context as _, Result, ensure};
use wire::messages::describe_producers_request::TopicRequest;
use wire::messages::describe_producers_response::ProducerState;
use wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use wire::messages::{BrokerId, DescribeProducersRequest, WriteTxnMarkersRequest};

use super::command::{or_none, print_table, required_number, required_text};
use crate::toolkit::options::Options;

/// Partition numbers, grouped by broker id and then by topic.
type Replicas = BTreeMap<i32, BTreeMap<String, Vec<i32>>>;

/// The replicas that `--topic`, `--partition` and `--broker-id` select. Without `--broker-id`, the leaders are
/// selected.
async fn selected_replicas(brokers: &mut Brokers, options: &Options) -> Result<Replicas> {
    let (index, broker) = (options.number::<i32>("partition")?, options.number::<i32>("broker-id")?);
    if let Some(broker) = broker {
        ensure!(brokers.ids().contains(&broker), "broker {broker} is not in the cluster");
    }
    let named = options.value("topic")?;
    let mut replicas = Replicas::new();
    for topic in brokers.refresh(named.as_ref().map(std::slice::from_ref)).await?.topics {
        let name = topic.name.unwrap_or_default().to_string();
        accepted(&format!("describing topic {name}"), topic.error_code, None)?;
        for partition in topic.partitions {
            let own = partition.partition_index;
            let is_there = broker.is_none_or(|broker| partition.replica_nodes.contains(&BrokerId(broker)));
            if index.map_or(is_there, |index| index == own) {
                let asked = broker.unwrap_or(partition.leader_id.0);
                ensure!(asked >= 0, "{name}-{own} has no leader");
                replicas
                    .entry(asked)
                    .or_default()
                    .entry(name.clone())
                    .or_default()
                    .push(own);
            }
        }
        if let Some(index) = index {
            ensure!(!replicas.is_empty(), "topic {name} has no partition {index}");
        }
    }
    Ok(replicas)
}

/// The producers of the selected replicas, sorted by partition and producer id.
pub(super) async fn selected_producers(
    brokers: &mut Brokers,
    options: &Options,
) -> Result<Vec<(TopicPartition, ProducerState)>> {
    let mut all = Vec::new();
    for (broker, topics) in selected_replicas(brokers, options).await? {
        let topics = topics.into_iter().map(|(name, indexes)| {
            TopicRequest::default()
                .with_name(topic_name(&name))
                .with_partition_indexes(indexes)
        });
        let request = DescribeProducersRequest::default().with_topics(topics.collect());
        for topic in brokers.call(broker, &request).await?.topics {
            for partition in topic.partitions {
                let (name, index) = (topic.name.as_str(), partition.partition_index);
                let what = format!("describing the producers of {name}-{index} on broker {broker}");
                accepted(&what, partition.error_code, partition.error_message.as_deref())?;
                let producers = partition.active_producers.into_iter();
                all.extend(producers.map(|producer| ((name.to_owned(), index), producer)));
            }
        }
    }
    all.sort_by_cached_key(|(partition, producer)| (partition.clone(), producer.producer_id));
    Ok(all)
}

pub(super) async fn describe(brokers: &mut Brokers, options: &Options) -> Result<()> {
    options.require(&["topic", "partition"])?;
    let head = [
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ];
    let producers = selected_producers(brokers, options).await?;
    let rows = producers.iter().map(|(_, producer)| {
        [
            producer.producer_id.0.to_string(),
            producer.producer_epoch.to_string(),
            producer.coordinator_epoch.to_string(),
            producer.last_sequence.to_string(),
            producer.last_timestamp.to_string(),
            or_none(producer.current_txn_start_offset),
        ]
    });
    print_table(head, rows)
}

/// Writes an abort marker to one partition, without the coordinator.
pub(super) async fn abort(brokers: &mut Brokers, options: &Options) -> Result<()> {
    let (name, index) = (required_text(options, "topic")?, required_number(options, "partition")?);
    let producer = producer_to_abort(brokers, options, &format!("{name}-{index}")).await?;
    let topic = WritableTxnMarkerTopic::default()
        .with_name(topic_name(name))
        .with_partition_indexes(vec![index]);
    let marker = WritableTxnMarker::default()
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(i16::try_from(producer.producer_epoch)?)
        // The coordinator epoch is -1 if the partition has no transaction marker for this producer yet. Send 0 in that
        // case, because it is the lowest valid epoch and so fences no coordinator.
        .with_coordinator_epoch(producer.coordinator_epoch.max(0))
        .with_transaction_result(false)
        .with_topics(vec![topic]);
    let leader = selected_replicas(brokers, options).await?.into_keys().next();
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    let response = brokers
        .call(leader.context("the metadata lacks the topic")?, &request)
        .await?;
    let topics = response.markers.iter().flat_map(|marker| &marker.topics);
    let result = topics.flat_map(|topic| &topic.partitions).next();
    let code = result.context("the response contains no partition")?.error_code;
    accepted(&format!("aborting the transaction in {name}-{index}"), code, None)
}

async fn producer_to_abort(brokers: &mut Brokers, options: &Options, partition: &str) -> Result<ProducerState> {
    if let Some(offset) = options.number::<i64>("start-offset")? {
        let producers = selected_producers(brokers, options).await?.into_iter();
        return producers
            .map(|(_, producer)| producer)
            .find(|producer| offset >= 0 && producer.current_txn_start_offset == offset)
            .with_context(|| {
                format!("Could not find any open transactions starting at offset {offset} on partition {partition}")
            });
    }
    let id = options.number::<i64>("producer-id")?.context(
        "The transaction to abort must be identified either with --start-offset or with --producer-id, \
         --producer-epoch, and --coordinator-epoch",
    )?;
    Ok(ProducerState::default()
        .with_producer_id(id.into())
        .with_producer_epoch(required_number::<i16>(options, "producer-epoch")?.into())
        .with_coordinator_epoch(required_number(options, "coordinator-epoch")?))
}
