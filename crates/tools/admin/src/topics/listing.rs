//! All topics of a cluster, from a Metadata request.

use anyhow::Result;
use serde::Serialize;
use wire::messages::MetadataResponse;

use crate::brokers::metadata_request;
use crate::connection::Cluster;
use crate::error_advice::accepted;
use crate::message_fields::topic_id_text;

/// The summary of a topic.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ListedTopic {
    /// The topic's name.
    pub topic: String,
    /// The topic's id, or `None` if the broker doesn't return it.
    pub topic_id: Option<String>,
    /// The number of partitions.
    pub partitions: usize,
    /// The highest number of replicas of any partition.
    pub replication_factor: usize,
    /// Whether the topic is internal, such as `__consumer_offsets`.
    pub internal: bool,
}

/// The cluster's topics, sorted by name.
pub async fn list_topics(cluster: &mut Cluster, exclude_internal: bool) -> Result<Vec<ListedTopic>> {
    listed_in(cluster.call(&metadata_request(None)).await?, exclude_internal)
}

pub(super) fn listed_in(response: MetadataResponse, exclude_internal: bool) -> Result<Vec<ListedTopic>> {
    accepted("listing topics", response.error_code, None)?;
    let topics = response.topics.into_iter().filter_map(|topic| {
        let replica_counts = topic.partitions.iter().map(|one| one.replica_nodes.len());
        Some(ListedTopic {
            topic: topic.name?.to_string(),
            topic_id: topic_id_text(topic.topic_id),
            partitions: topic.partitions.len(),
            replication_factor: replica_counts.max().unwrap_or(0),
            internal: topic.is_internal,
        })
    });
    let mut topics: Vec<ListedTopic> = topics.filter(|topic| !(exclude_internal && topic.internal)).collect();
    topics.sort_unstable_by(|one, other| one.topic.cmp(&other.topic));
    Ok(topics)
}
