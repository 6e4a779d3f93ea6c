//! Requests to replicas about their producers and open transactions.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use types::ErrorCode;
use wire::messages::describe_producers_request::TopicRequest;
use wire::messages::describe_producers_response::ProducerState;
use wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use wire::messages::{BrokerId, DescribeProducersRequest, WriteTxnMarkersRequest};

use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::groups::TopicPartition;
use crate::message_fields::topic_name;

/// Partition numbers, grouped by broker id and then by topic.
type Replicas = BTreeMap<i32, BTreeMap<String, Vec<i32>>>;

/// The replicas to ask about their producers.
#[derive(Debug, Clone, Copy)]
pub struct Selection<'a> {
    /// Only this topic.
    pub topic: Option<&'a str>,
    /// Only this partition of the topic.
    pub partition: Option<i32>,
    /// The replicas on this broker instead of the leaders.
    pub broker: Option<i32>,
}

impl<'a> Selection<'a> {
    /// The leader of one partition.
    pub fn leader_of(topic: &'a str, partition: i32) -> Self {
        Self {
            topic: Some(topic),
            partition: Some(partition),
            broker: None,
        }
    }
}

async fn selected_replicas(brokers: &mut Brokers, selection: Selection<'_>) -> Result<Replicas> {
    let (index, broker) = (selection.partition, selection.broker);
    if let Some(broker) = broker {
        ensure!(brokers.ids().contains(&broker), "broker {broker} is not in the cluster");
    }
    let named = selection.topic;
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
pub async fn selected_producers(
    brokers: &mut Brokers,
    selection: Selection<'_>,
) -> Result<Vec<(TopicPartition, ProducerState)>> {
    let mut all = Vec::new();
    for (broker, topics) in selected_replicas(brokers, selection).await? {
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

/// The producer whose open transaction starts at `offset`.
pub async fn open_at(brokers: &mut Brokers, selection: Selection<'_>, offset: i64) -> Result<Option<ProducerState>> {
    let producers = selected_producers(brokers, selection).await?.into_iter();
    Ok(producers
        .map(|(_, producer)| producer)
        .find(|producer| offset >= 0 && producer.current_txn_start_offset == offset))
}

/// Writes an abort marker to one partition, without the coordinator.
pub async fn abort_in_partition(brokers: &mut Brokers, name: &str, index: i32, producer: &ProducerState) -> Result<()> {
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
    let leader = selected_replicas(brokers, Selection::leader_of(name, index))
        .await?
        .into_keys()
        .next();
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    let response = brokers
        .call(leader.context("the metadata lacks the topic")?, &request)
        .await?;
    let topics = response.markers.iter().flat_map(|marker| &marker.topics);
    let result = topics.flat_map(|topic| &topic.partitions).next();
    let code = result.context("the response contains no partition")?.error_code;
    let reason = (code == ErrorCode::InvalidTxnState.code()).then_some(
        "this transaction doesn't hang, so consumers could get a part of it. `klamm transaction list --open` shows its id, \
         and `klamm transaction abort ID` aborts it in all its partitions",
    );
    accepted(&format!("aborting the transaction in {name}-{index}"), code, reason)
}
