//! The leaders and replicas of the partitions in a Metadata response.

use std::collections::BTreeMap;

use wire::messages::metadata_request::MetadataRequestTopic;
use wire::messages::metadata_response::MetadataResponsePartition;
use wire::messages::{MetadataRequest, MetadataResponse};

use crate::{broker_ids, topic_name};

/// A topic's name and a partition's number.
pub type TopicPartition = (String, i32);

/// A Metadata request for these topics, or for all. It doesn't create missing topics.
pub fn metadata_request(topics: Option<&[&str]>) -> MetadataRequest {
    let named = |name: &&str| MetadataRequestTopic::default().with_name(Some(topic_name(name)));
    MetadataRequest::default()
        .with_topics(topics.map(|names| names.iter().map(named).collect()))
        .with_allow_auto_topic_creation(false)
}

/// The leader of each partition, or -1 if it has none.
pub fn leaders(metadata: &MetadataResponse) -> BTreeMap<TopicPartition, i32> {
    by_partition(metadata, |partition| partition.leader_id.0)
}

/// The replicas of each partition. Topics with an error are left out.
pub fn replicas_of(metadata: &MetadataResponse) -> BTreeMap<TopicPartition, Vec<i32>> {
    by_partition(metadata, |partition| broker_ids(&partition.replica_nodes))
}

fn by_partition<T>(
    metadata: &MetadataResponse,
    value: fn(&MetadataResponsePartition) -> T,
) -> BTreeMap<TopicPartition, T> {
    let mut values = BTreeMap::new();
    for topic in &metadata.topics {
        let Some(name) = &topic.name else { continue };
        for partition in &topic.partitions {
            values.insert((name.to_string(), partition.partition_index), value(partition));
        }
    }
    values
}
