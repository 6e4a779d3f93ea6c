//! Describes topics with their partitions, replicas and topic-level configurations.
//!
//! The description comes from `DescribeTopicPartitions`, which is paginated and includes the ELR (KIP-966). If the
//! broker doesn't support this API, a Metadata request is sent instead.

use std::collections::BTreeMap;

use anyhow::{Result, anyhow};
use serde::Serialize;
use types::ErrorCode;
use wire::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use wire::messages::metadata_response::MetadataResponseTopic;
use wire::messages::{BrokerId, DescribeConfigsRequest, DescribeTopicPartitionsRequest};

use super::configs::configs_request;
use crate::brokers::metadata_request;
use crate::connection::Cluster;
use crate::error_advice::{accepted, refusal};
use crate::message_fields::{broker_ids, topic_id_text, topic_name};
use crate::notices::note;
use crate::partitions::Reassignment;

/// The number of partitions in one DescribeTopicPartitions response. This is the default limit of Kafka's brokers.
const PAGE_PARTITIONS: i32 = 2000;

/// The `config_source` value in DescribeConfigs for a configuration that is set on the topic itself.
pub(crate) const DYNAMIC_TOPIC_CONFIG: i8 = 1;

/// The description of a topic, with its partitions and its own configurations.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TopicDescription {
    /// The topic's name.
    pub topic: String,
    /// The topic's id, or `None` if the broker doesn't return it.
    pub topic_id: Option<String>,
    /// Whether the topic is internal, such as `__consumer_offsets`.
    pub internal: bool,
    /// The number of partitions.
    pub partition_count: usize,
    /// The highest number of replicas of any partition.
    pub replication_factor: usize,
    /// The configurations that are set on the topic itself. Empty until [`add_configs`] has run.
    pub configs: BTreeMap<String, Option<String>>,
    /// The topic's partitions, sorted by partition number.
    pub partitions: Vec<PartitionDescription>,
}

/// The description of a partition: its leader, replicas, ISR and ELR.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PartitionDescription {
    /// The partition's number.
    pub partition: i32,
    /// The leader's broker id. `None` if the partition has no leader, in which case clients can't produce or fetch.
    pub leader: Option<i32>,
    /// Kafka's leader epoch.
    pub leader_epoch: i32,
    /// The brokers with a replica. The first is the preferred leader.
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub isr: Vec<i32>,
    /// Eligible leader replicas. `None` if the broker doesn't return them.
    pub elr: Option<Vec<i32>>,
    /// Replicas that were eligible leader replicas until they shut down uncleanly. `None` if the broker doesn't return
    /// them.
    pub last_known_elr: Option<Vec<i32>>,
    /// Replicas on stopped brokers or in failed directories.
    pub offline_replicas: Vec<i32>,
}

impl PartitionDescription {
    /// The partition's replication factor. As in Kafka, replicas that a reassignment adds don't count until it is
    /// complete.
    pub fn replication_factor(&self, moving: Option<&Reassignment>) -> usize {
        let Some(moving) = moving else {
            return self.replicas.len();
        };
        // Use `moving` only if this replica list has a replica that the reassignment adds or removes. The list and
        // `moving` come from separate requests, and the reassignment may have ended in between.
        let mut changing = moving.adding.iter().chain(&moving.removing);
        if changing.any(|id| self.replicas.contains(id)) {
            moving.replicas.len() - moving.adding.len()
        } else {
            self.replicas.len()
        }
    }

    /// Whether a replica is out of sync. Replicas that a reassignment adds don't count.
    pub fn is_under_replicated(&self, moving: Option<&Reassignment>) -> bool {
        self.isr.len() < self.replication_factor(moving)
    }
}

/// Describes the named topics, or all of them, sorted by name and partition. The configurations are left out.
pub async fn describe_topics(cluster: &mut Cluster, names: &[String]) -> Result<Vec<TopicDescription>> {
    let topics = if cluster.version_of::<DescribeTopicPartitionsRequest>().is_some() {
        by_pages(cluster, names).await?
    } else {
        by_metadata(cluster, names).await?
    };
    Ok(in_order(topics))
}

/// Describes the topics of a Metadata response, sorted by name and partition. Topics with an error are left out.
pub fn topics_in(topics: Vec<MetadataResponseTopic>) -> Vec<TopicDescription> {
    let known = topics.into_iter().filter_map(|topic| from_metadata(topic).ok());
    in_order(known.collect())
}

fn in_order(mut topics: Vec<TopicDescription>) -> Vec<TopicDescription> {
    for topic in &mut topics {
        topic.partitions.sort_unstable_by_key(|partition| partition.partition);
        topic.partition_count = topic.partitions.len();
        topic.replication_factor = topic.partitions.iter().map(|one| one.replicas.len()).max().unwrap_or(0);
    }
    topics.sort_unstable_by(|one, other| one.topic.cmp(&other.topic));
    topics
}

async fn by_pages(cluster: &mut Cluster, names: &[String]) -> Result<Vec<TopicDescription>> {
    // Kafka requires sorted topics, because the cursor is a position in that order.
    let mut sorted: Vec<&String> = names.iter().collect();
    sorted.sort_unstable();
    sorted.dedup();
    let mut topics: BTreeMap<String, TopicDescription> = BTreeMap::new();
    let mut cursor: Option<Cursor> = None;
    loop {
        let request = DescribeTopicPartitionsRequest::default()
            .with_topics(
                sorted
                    .iter()
                    .map(|name| TopicRequest::default().with_name(topic_name(name)))
                    .collect(),
            )
            .with_response_partition_limit(PAGE_PARTITIONS)
            .with_cursor(cursor.take());
        let response = cluster.call(&request).await?;
        for topic in response.topics {
            let name = topic.name.map(|name| name.to_string()).unwrap_or_default();
            check(&name, topic.error_code)?;
            let entry = topics
                .entry(name.clone())
                .or_insert_with(|| TopicDescription::new(name, topic.topic_id, topic.is_internal));
            entry
                .partitions
                .extend(topic.partitions.into_iter().map(|partition| PartitionDescription {
                    partition: partition.partition_index,
                    leader: live(partition.leader_id),
                    leader_epoch: partition.leader_epoch,
                    replicas: broker_ids(&partition.replica_nodes),
                    isr: broker_ids(&partition.isr_nodes),
                    elr: Some(broker_ids(&partition.eligible_leader_replicas.unwrap_or_default())),
                    last_known_elr: Some(broker_ids(&partition.last_known_elr.unwrap_or_default())),
                    offline_replicas: broker_ids(&partition.offline_replicas),
                }));
        }
        let Some(next) = response.next_cursor else { break };
        let next = Cursor::default()
            .with_topic_name(next.topic_name)
            .with_partition_index(next.partition_index);
        // A request with a cursor must not name topics that sort before the cursor's topic.
        sorted.retain(|name| name.as_str() >= next.topic_name.as_str());
        cursor = Some(next);
    }
    Ok(topics.into_values().collect())
}

async fn by_metadata(cluster: &mut Cluster, names: &[String]) -> Result<Vec<TopicDescription>> {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let request = metadata_request((!names.is_empty()).then_some(&names[..]));
    let response = cluster.call(&request).await?;
    response.topics.into_iter().map(from_metadata).collect()
}

fn from_metadata(topic: MetadataResponseTopic) -> Result<TopicDescription> {
    let name = topic.name.map(|name| name.to_string()).unwrap_or_default();
    check(&name, topic.error_code)?;
    let mut description = TopicDescription::new(name, topic.topic_id, topic.is_internal);
    description
        .partitions
        .extend(topic.partitions.into_iter().map(|partition| PartitionDescription {
            partition: partition.partition_index,
            leader: live(partition.leader_id),
            leader_epoch: partition.leader_epoch,
            replicas: broker_ids(&partition.replica_nodes),
            isr: broker_ids(&partition.isr_nodes),
            elr: None,
            last_known_elr: None,
            offline_replicas: broker_ids(&partition.offline_replicas),
        }));
    Ok(description)
}

/// Fails on a topic's error code. LEADER_NOT_AVAILABLE is accepted, so that topics without leaders are described, too.
fn check(name: &str, code: i16) -> Result<()> {
    if code == ErrorCode::LeaderNotAvailable.code() {
        return Ok(());
    }
    accepted(&format!("describing topic {name}"), code, None)
}

/// Adds the configurations that are set on each topic itself. Defaults of the cluster are left out.
pub async fn add_configs(cluster: &mut Cluster, topics: &mut [TopicDescription]) -> Result<()> {
    if topics.is_empty() || cluster.version_of::<DescribeConfigsRequest>().is_none() {
        return Ok(());
    }
    for result in cluster.call(&configs_request(topics, None)).await?.results {
        let Some(topic) = topics
            .iter_mut()
            .find(|topic| topic.topic == result.resource_name.as_str())
        else {
            continue;
        };
        let what = format!("reading the configurations of {}", topic.topic);
        if let Some(error) = refusal(&what, result.error_code, result.error_message.as_deref()) {
            note(&format!("warning: {error}"));
            continue;
        }
        topic.configs = result
            .configs
            .into_iter()
            .filter(|config| config.config_source == DYNAMIC_TOPIC_CONFIG)
            .map(|config| (config.name.to_string(), config.value.map(|value| value.to_string())))
            .collect();
    }
    Ok(())
}

impl TopicDescription {
    /// Creates a topic description to which no partitions have been added yet.
    pub fn new(topic: String, topic_id: types::Uuid, internal: bool) -> Self {
        Self {
            topic,
            topic_id: topic_id_text(topic_id),
            internal,
            partition_count: 0,
            replication_factor: 0,
            configs: BTreeMap::new(),
            partitions: Vec::new(),
        }
    }
}

fn live(leader: BrokerId) -> Option<i32> {
    Some(leader.0).filter(|leader| *leader >= 0)
}

/// Describes one topic.
pub async fn describe_one(cluster: &mut Cluster, name: &str) -> Result<TopicDescription> {
    let mut topics = describe_topics(cluster, &[name.to_owned()]).await?;
    topics
        .pop()
        .ok_or_else(|| anyhow!("the response doesn't contain topic {name}; try again"))
}
