//! AlterPartitionReassignments and ListPartitionReassignments (KIP-455).

use std::collections::BTreeMap;

use anyhow::{Error, Result};
use client::by_topic;
use serde::Serialize;
use wire::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsTopics;
use wire::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};

use crate::brokers::Brokers;
use crate::connection::{Cluster, Connection};
use crate::error_advice::{accepted, refusal};
use crate::groups::TopicPartition;
use crate::message_fields::broker_ids;

/// The time limit for the controller's response.
const TIMEOUT_MS: i32 = 60_000;

/// A running reassignment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Reassignment {
    /// The topic.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// All replicas, including those that are being added or removed.
    pub replicas: Vec<i32>,
    /// Replicas that are being added.
    pub adding: Vec<i32>,
    /// Replicas that are being removed.
    pub removing: Vec<i32>,
}

impl Reassignment {
    /// The topic name and partition number.
    pub fn place(&self) -> TopicPartition {
        (self.topic.clone(), self.partition)
    }

    /// The replicas after the reassignment.
    pub fn target(&self) -> Vec<i32> {
        without(&self.replicas, &self.removing)
    }

    /// The replicas before the reassignment.
    pub fn origin(&self) -> Vec<i32> {
        without(&self.replicas, &self.adding)
    }
}

/// The running reassignments of the partitions in `places`, or of all partitions if it is `None`.
pub async fn list_reassignments(brokers: &mut Brokers, places: Option<&[TopicPartition]>) -> Result<Vec<Reassignment>> {
    if places.is_some_and(<[TopicPartition]>::is_empty) {
        return Ok(Vec::new());
    }
    let topics = places.map(|places| {
        let by_topic = by_topic(places.iter().map(|place| (place.0.as_str(), place.1)));
        let topics = by_topic.map(|(topic, indexes)| {
            ListPartitionReassignmentsTopics::default()
                .with_name(topic)
                .with_partition_indexes(indexes)
        });
        topics.collect()
    });
    let request = ListPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_topics(topics);
    reassignments_in(brokers.call_any(&request).await?)
}

/// All running reassignments, over an open connection.
pub async fn all_reassignments(cluster: &mut Cluster) -> Result<Vec<Reassignment>> {
    let request = ListPartitionReassignmentsRequest::default().with_timeout_ms(TIMEOUT_MS);
    reassignments_in(cluster.call(&request.with_topics(None)).await?)
}

fn reassignments_in(response: ListPartitionReassignmentsResponse) -> Result<Vec<Reassignment>> {
    let what = "listing the running reassignments";
    accepted(what, response.error_code, response.error_message.as_deref())?;
    let mut found: Vec<Reassignment> = Vec::new();
    for topic in response.topics {
        found.extend(topic.partitions.into_iter().map(|partition| Reassignment {
            topic: topic.name.to_string(),
            partition: partition.partition_index,
            replicas: broker_ids(&partition.replicas),
            adding: broker_ids(&partition.adding_replicas),
            removing: broker_ids(&partition.removing_replicas),
        }));
    }
    found.sort_by(|one, other| (&one.topic, one.partition).cmp(&(&other.topic, other.partition)));
    Ok(found)
}

/// All running reassignments, by partition.
pub async fn reassignments_by_place(connection: &Connection) -> Result<BTreeMap<TopicPartition, Reassignment>> {
    let mut brokers = Brokers::reach(connection).await?;
    let moving = list_reassignments(&mut brokers, None).await?;
    Ok(moving.into_iter().map(|one| (one.place(), one)).collect())
}

/// Starts reassignments. A replica list of `None` cancels the partition's reassignment instead. Returns the error of
/// each refused partition.
pub async fn alter_reassignments(
    brokers: &mut Brokers,
    wanted: &BTreeMap<TopicPartition, Option<Vec<i32>>>,
    replication_factor_may_change: bool,
) -> Result<BTreeMap<TopicPartition, Error>> {
    let by_topic = by_topic(
        wanted
            .iter()
            .map(|(place, replicas)| (place.0.as_str(), (place.1, replicas))),
    );
    let topics = by_topic.map(|(topic, partitions)| {
        let partitions = partitions.into_iter().map(|(index, replicas)| {
            let replicas = replicas.as_ref();
            ReassignablePartition::default()
                .with_partition_index(index)
                .with_replicas(replicas.map(|ids| ids.iter().copied().map(BrokerId).collect()))
        });
        ReassignableTopic::default()
            .with_name(topic)
            .with_partitions(partitions.collect())
    });
    let request = AlterPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_allow_replication_factor_change(replication_factor_may_change)
        .with_topics(topics.collect());
    let response = brokers.call_any(&request).await?;
    let what = "reassigning partitions";
    accepted(what, response.error_code, response.error_message.as_deref())?;
    let mut refused = BTreeMap::new();
    for topic in response.responses {
        for partition in topic.partitions {
            let place = (topic.name.to_string(), partition.partition_index);
            let what = match wanted.get(&place) {
                Some(None) => format!("cancelling the reassignment of {}-{}", place.0, place.1),
                Some(Some(_)) | None => format!("reassigning {}-{}", place.0, place.1),
            };
            if let Some(error) = refusal(&what, partition.error_code, partition.error_message.as_deref()) {
                refused.insert(place, error);
            }
        }
    }
    Ok(refused)
}

fn without(replicas: &[i32], gone: &[i32]) -> Vec<i32> {
    let left = replicas.iter().filter(|replica| !gone.contains(replica));
    left.copied().collect()
}
