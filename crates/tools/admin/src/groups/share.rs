//! Share groups: their description, their start offsets, and the records in flight.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use client::by_topic;
use serde::Serialize;
use wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use wire::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup;
use wire::messages::share_group_describe_response::DescribedGroup;
use wire::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest,
    ShareGroupDescribeRequest,
};
use wire::{InFlightRange, SHARE_WINDOW_TAG, ShareWindow};

use super::commit::ExpectedIds;
use super::coordinator::ask_coordinator;
use super::offsets::TopicPartition;
use super::retry::ensure_coordinator_ready;
use crate::brokers::Brokers;
use crate::error_advice::{accepted, refusal};
use crate::message_fields::{group_id, topic_name};
use crate::notices::note;

/// How far a share group is in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShareOffset {
    /// All records below this offset are finished. `None` until a member has read the partition.
    pub start_offset: Option<i64>,
    /// The epoch of the leader that has last stored the state.
    pub leader_epoch: Option<i32>,
    /// The number of unfinished records, if the cluster knows it.
    pub lag: Option<i64>,
}

/// Neighbouring records in flight that have the same state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct InFlight {
    /// The first offset.
    pub first_offset: i64,
    /// The last offset, inclusive.
    pub last_offset: i64,
    /// `available`, `delayed`, `acquired`, `acknowledged`, `archiving` or `archived`.
    pub state: &'static str,
    /// How often the records have been delivered.
    pub delivery_count: i16,
    /// The member that holds the records.
    pub member: Option<String>,
    /// The rest of the lock, or of the delay before a retry.
    pub time_left_ms: Option<u64>,
}

impl From<InFlightRange> for InFlight {
    fn from(range: InFlightRange) -> Self {
        Self {
            first_offset: range.first_offset.0,
            last_offset: range.last_offset.0,
            state: range.state.name(),
            delivery_count: range.delivery_count,
            member: Some(range.member_id).filter(|member| !member.is_empty()),
            time_left_ms: u64::try_from(range.time_left_ms).ok().filter(|millis| *millis > 0),
        }
    }
}

/// The state and the members of a share group.
pub async fn describe_share_group(brokers: &mut Brokers, group: &str) -> Result<DescribedGroup> {
    let request = ShareGroupDescribeRequest::default().with_group_ids(vec![group_id(group)]);
    ask_coordinator(brokers, group, &request, i16::MAX, |response| {
        let found = response.groups.into_iter().next();
        let found = found.with_context(|| format!("the response doesn't contain group {group}"))?;
        let what = format!("describing group {group}");
        accepted(&what, found.error_code, found.error_message.as_deref())?;
        Ok(found)
    })
    .await
}

/// The progress of a share group in each of its partitions. A partition with an error is left out, with a warning.
pub async fn share_offsets(brokers: &mut Brokers, group: &str) -> Result<BTreeMap<TopicPartition, ShareOffset>> {
    let found = share_windows(brokers, group, false).await?;
    found.warnings.iter().for_each(|warning| note(warning));
    let windows = found.windows.into_iter();
    Ok(windows.map(|(place, (offset, _))| (place, offset)).collect())
}

/// All start offsets of a share group. A partition with an error fails the call.
pub async fn start_offsets(brokers: &mut Brokers, group: &str) -> Result<BTreeMap<TopicPartition, i64>> {
    // Only with the records in flight does Klamm tell the start offset of an empty partition.
    let found = share_windows(brokers, group, true).await?;
    ensure!(found.warnings.is_empty(), found.warnings.join("; "));
    let windows = found.windows.into_iter();
    Ok(windows
        .filter_map(|(place, (offset, _))| Some((place, offset.start_offset?)))
        .collect())
}

/// A partition's progress, and its records in flight if its leader has told them. Apache Kafka never does.
type Window = (ShareOffset, Option<ShareWindow>);

/// What the coordinator has answered for the partitions of a share group.
#[derive(Debug, Default)]
pub(super) struct ShareWindows {
    /// The partitions without an error.
    pub(super) windows: BTreeMap<TopicPartition, Window>,
    /// One text for each partition with an error.
    pub(super) warnings: Vec<String>,
}

/// The progress in each partition, and if `in_flight` is set, the records in flight.
pub(super) async fn share_windows(brokers: &mut Brokers, group: &str, in_flight: bool) -> Result<ShareWindows> {
    let mut request = share_offsets_request(&[group]);
    if in_flight {
        request.unknown_tagged_fields.insert(SHARE_WINDOW_TAG, Bytes::new());
    }
    ask_coordinator(brokers, group, &request, i16::MAX, |response| {
        let found = response.groups.into_iter().next();
        found.map_or_else(|| Ok(ShareWindows::default()), windows_in)
    })
    .await
}

/// Asks for all partitions of these groups.
pub(super) fn share_offsets_request(groups: &[&str]) -> DescribeShareGroupOffsetsRequest {
    let asked = groups.iter().map(|group| {
        DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(group_id(group))
            .with_topics(None)
    });
    DescribeShareGroupOffsetsRequest::default().with_groups(asked.collect())
}

pub(super) fn windows_in(group: DescribeShareGroupOffsetsResponseGroup) -> Result<ShareWindows> {
    let what = format!("reading the offsets of group {}", group.group_id.as_str());
    accepted(&what, group.error_code, group.error_message.as_deref())?;
    let mut found = ShareWindows::default();
    for topic in group.topics {
        for partition in topic.partitions {
            let what = format!("{what} in {}-{}", topic.topic_name.as_str(), partition.partition_index);
            ensure_coordinator_ready(&what, partition.error_code)?;
            if let Some(error) = refusal(&what, partition.error_code, partition.error_message.as_deref()) {
                found.warnings.push(format!("warning: {error}"));
                continue;
            }
            let is_started = partition.start_offset >= 0;
            let offset = ShareOffset {
                start_offset: is_started.then_some(partition.start_offset),
                leader_epoch: Some(partition.leader_epoch).filter(|epoch| is_started && *epoch >= 0),
                // Version 0 has no lag, and is decoded as -1.
                lag: Some(partition.lag).filter(|lag| is_started && *lag >= 0),
            };
            let window = partition.unknown_tagged_fields.get(&SHARE_WINDOW_TAG);
            let window = window.and_then(|bytes| ShareWindow::decode(bytes));
            let place = (topic.topic_name.to_string(), partition.partition_index);
            found.windows.insert(place, (offset, window));
        }
    }
    Ok(found)
}

/// Sets the start offsets of a share group without members, and forgets its records in flight. A missing group is
/// created.
pub async fn alter_share_offsets(
    brokers: &mut Brokers,
    group: &str,
    offsets: &BTreeMap<TopicPartition, i64>,
) -> Result<()> {
    alter_share_offsets_of(brokers, group, offsets, &ExpectedIds::default()).await
}

/// Like [`alter_share_offsets`], but refuses a topic with an unexpected id.
pub(super) async fn alter_share_offsets_of(
    brokers: &mut Brokers,
    group: &str,
    offsets: &BTreeMap<TopicPartition, i64>,
    expected: &ExpectedIds,
) -> Result<()> {
    let partitions = offsets.iter().map(|(place, offset)| {
        let partition = AlterShareGroupOffsetsRequestPartition::default()
            .with_partition_index(place.1)
            .with_start_offset(*offset);
        (place.0.as_str(), partition)
    });
    let topics = by_topic(partitions).map(|(name, partitions)| {
        AlterShareGroupOffsetsRequestTopic::default()
            .with_unknown_tagged_fields(expected.tags(name.as_str()))
            .with_topic_name(name)
            .with_partitions(partitions)
    });
    let request = AlterShareGroupOffsetsRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics.collect());
    ask_coordinator(brokers, group, &request, i16::MAX, |response| {
        let what = format!("changing the offsets of group {group}");
        accepted(&what, response.error_code, response.error_message.as_deref())?;
        for topic in &response.responses {
            for partition in &topic.partitions {
                let what = format!("{what} in {}-{}", topic.topic_name.as_str(), partition.partition_index);
                accepted(&what, partition.error_code, partition.error_message.as_deref())?;
            }
        }
        Ok(())
    })
    .await
}

/// Deletes the state that a share group without members has for these topics. Returns the result of each topic.
pub async fn delete_share_offsets(
    brokers: &mut Brokers,
    group: &str,
    topics: &[String],
) -> Result<BTreeMap<String, Result<()>>> {
    let named = |name: &String| DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(topic_name(name));
    let request = DeleteShareGroupOffsetsRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics.iter().map(named).collect());
    ask_coordinator(brokers, group, &request, i16::MAX, |response| {
        let what = format!("deleting the offsets of group {group}");
        accepted(&what, response.error_code, response.error_message.as_deref())?;
        let results = response.responses.into_iter().map(|topic| {
            let name = topic.topic_name.to_string();
            let what = format!("{what} in topic {name}");
            (name, accepted(&what, topic.error_code, topic.error_message.as_deref()))
        });
        Ok(results.collect())
    })
    .await
}
