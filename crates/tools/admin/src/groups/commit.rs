//! OffsetCommit: changes the committed offsets of a group that has no active members.

use std::collections::BTreeMap;

use anyhow::Result;
use bytes::Bytes;
use client::by_topic;
use wire::EXPECTED_TOPIC_TAG;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::{OffsetCommitRequest, OffsetCommitResponse};
use wire::protocol::StrBytes;

use super::coordinator::ask_coordinator;
use super::offsets::TopicPartition;
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::group_id;

/// The newest OffsetCommit version to send. Newer versions identify topics by id only.
const COMMIT_VERSION_MAX: i16 = 9;

/// The ids that topics must have, by name. Only Klamm's brokers check them.
#[derive(Debug, Default)]
pub(crate) struct ExpectedIds(pub(super) BTreeMap<String, Bytes>);

impl ExpectedIds {
    /// The tagged fields for a topic of a request.
    pub(super) fn tags(&self, topic: &str) -> BTreeMap<i32, Bytes> {
        let tag = self.0.get(topic).map(|id| (EXPECTED_TOPIC_TAG, id.clone()));
        tag.into_iter().collect()
    }
}

/// Commits offsets for a group without members.
pub async fn commit_offsets(brokers: &mut Brokers, group: &str, offsets: &BTreeMap<TopicPartition, i64>) -> Result<()> {
    let commits = offsets
        .iter()
        .map(|(place, offset)| (place.clone(), (*offset, StrBytes::default())));
    let commits = commits.collect();
    commit_with_metadata(brokers, group, &commits, &ExpectedIds::default()).await
}

/// Like [`commit_offsets`], with the metadata of each offset.
pub(crate) async fn commit_with_metadata(
    brokers: &mut Brokers,
    group: &str,
    offsets: &BTreeMap<TopicPartition, (i64, StrBytes)>,
    expected: &ExpectedIds,
) -> Result<()> {
    let partitions = offsets.iter().map(|(place, (offset, metadata))| {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(place.1)
            .with_committed_offset(*offset)
            .with_committed_metadata(Some(metadata.clone()));
        (place.0.as_str(), partition)
    });
    let topics = by_topic(partitions).map(|(name, partitions)| {
        OffsetCommitRequestTopic::default()
            .with_unknown_tagged_fields(expected.tags(name.as_str()))
            .with_name(name)
            .with_partitions(partitions)
    });
    let request = OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(topics.collect());
    ask_coordinator(brokers, group, &request, COMMIT_VERSION_MAX, committed).await
}

fn committed(response: OffsetCommitResponse) -> Result<()> {
    for topic in response.topics {
        for partition in &topic.partitions {
            let what = format!("committing {}-{}", topic.name.as_str(), partition.partition_index);
            accepted(&what, partition.error_code, None)?;
        }
    }
    Ok(())
}
