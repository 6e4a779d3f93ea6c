//! OffsetCommit: changes the offsets of a group without members.

use std::collections::BTreeMap;

use anyhow::Result;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::{GroupId, OffsetCommitRequest};
use wire::protocol::StrBytes;

use super::coordinator::at_coordinator;
use super::offsets::{TopicPartition, topic_name};
use crate::brokers::Brokers;
use crate::error_advice::accepted;

/// The newest OffsetCommit version to send. Newer versions identify topics by id only.
const COMMIT_VERSION_MAX: i16 = 9;

/// Commits offsets for a group without members.
pub async fn commit_offsets(brokers: &mut Brokers, group: &str, offsets: &BTreeMap<TopicPartition, i64>) -> Result<()> {
    let mut topics: BTreeMap<&str, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
    for ((topic, index), offset) in offsets {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(*index)
            .with_committed_offset(*offset)
            .with_committed_metadata(Some(StrBytes::default()));
        topics.entry(topic).or_default().push(partition);
    }
    let topics = topics.into_iter().map(|(name, partitions)| {
        OffsetCommitRequestTopic::default()
            .with_name(topic_name(name))
            .with_partitions(partitions)
    });
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId(StrBytes::from_string(group.to_owned())))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(topics.collect());
    at_coordinator(brokers, group, async |brokers, coordinator| {
        commit(brokers, coordinator, &request).await
    })
    .await
}

async fn commit(brokers: &mut Brokers, coordinator: i32, request: &OffsetCommitRequest) -> Result<()> {
    let response = brokers.call_up_to(coordinator, request, COMMIT_VERSION_MAX).await?;
    for topic in response.topics {
        for partition in &topic.partitions {
            let what = format!("committing {}-{}", topic.name.as_str(), partition.partition_index);
            accepted(&what, partition.error_code, None)?;
        }
    }
    Ok(())
}
