//! The leaders and replicas of the partitions in a Metadata response.

use std::collections::BTreeMap;

use wire::messages::MetadataResponse;
use wire::messages::metadata_response::MetadataResponsePartition;

use crate::groups::TopicPartition;
use crate::message_fields::broker_ids;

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
