//! Deletes a group, or its offsets in one topic.

use anyhow::{Result, ensure};
use wire::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use wire::messages::{DeleteGroupsRequest, OffsetDeleteRequest};

use super::coordinator::ask_coordinator;
use super::listing::{ListedGroup, SHARE};
use super::offsets::{TopicPartition, committed_offsets};
use super::share::{delete_share_offsets, share_offsets};
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::{group_id, topic_name};
use crate::printable::printable;

/// Deletes a group and its committed offsets. The group must have no members.
pub async fn delete_group(brokers: &mut Brokers, group: &str) -> Result<()> {
    let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(group)]);
    ask_coordinator(brokers, group, &request, i16::MAX, |response| {
        for result in response.results {
            accepted(&format!("deleting group {group}"), result.error_code, None)?;
        }
        Ok(())
    })
    .await
}

/// Deletes a group's offsets in one topic, and returns the numbers of their partitions. No member may subscribe to the
/// topic, and a share group must have no members.
pub async fn delete_offsets(brokers: &mut Brokers, group: &ListedGroup, topic: &str) -> Result<Vec<i32>> {
    let name = group.group.as_str();
    let places: Vec<TopicPartition> = if group.kind == SHARE {
        share_offsets(brokers, name).await?.into_keys().collect()
    } else {
        committed_offsets(brokers, name).await?.into_keys().collect()
    };
    let indexes = Vec::from_iter(places.iter().filter(|place| place.0 == topic).map(|place| place.1));
    ensure!(
        !indexes.is_empty(),
        "group {} has no offsets in topic {}; see `klamm group describe`",
        printable(name),
        printable(topic)
    );
    if group.kind == SHARE {
        let results = delete_share_offsets(brokers, name, &[topic.to_owned()]).await?;
        return results.into_values().collect::<Result<()>>().map(|()| indexes);
    }
    let request = offset_delete_request(name, topic, &indexes);
    ask_coordinator(brokers, name, &request, i16::MAX, |response| {
        let what = format!("deleting the offsets of group {name} in topic {topic}");
        accepted(&what, response.error_code, None)?;
        let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.try_for_each(|partition| accepted(&what, partition.error_code, None))
    })
    .await?;
    Ok(indexes)
}

fn offset_delete_request(group: &str, topic: &str, indexes: &[i32]) -> OffsetDeleteRequest {
    let partition = |index: &i32| OffsetDeleteRequestPartition::default().with_partition_index(*index);
    let topic = OffsetDeleteRequestTopic::default()
        .with_name(topic_name(topic))
        .with_partitions(indexes.iter().map(partition).collect());
    OffsetDeleteRequest::default()
        .with_group_id(group_id(group))
        .with_topics(vec![topic])
}
