//! The committed offsets of a group, and the start and end offsets of partitions.

use std::collections::BTreeMap;

use anyhow::Result;
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::offset_fetch_request::OffsetFetchRequestGroup;
use wire::messages::{BrokerId, ListOffsetsRequest, OffsetFetchRequest};

use super::coordinator::at_coordinator;
use super::retry::retrying;
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::{group_id, topic_name};
use crate::partitions::leaders;

/// A topic's name and a partition's number.
pub type TopicPartition = (String, i32);

/// The result of ListOffsets by partition: the offset, `None` if no record matches, or Kafka's error code.
pub type FoundOffsets = BTreeMap<TopicPartition, Result<Option<i64>, i16>>;

/// The special timestamp that asks ListOffsets for the log start offset.
pub const EARLIEST: i64 = -2;
/// The special timestamp that asks ListOffsets for the high watermark (the last stable offset for `read_committed`).
pub const LATEST: i64 = -1;
/// The newest OffsetFetch version to send. Newer versions identify topics by id only.
const OFFSET_FETCH_VERSION_MAX: i16 = 9;
/// The replica id in requests that come from a client instead of a follower.
pub(super) const NO_REPLICA: BrokerId = BrokerId(-1);

/// An offset that a group has committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The offset of the next record that the group reads.
    pub offset: i64,
    /// The leader epoch of the record before `offset`, if the member committed an epoch.
    pub leader_epoch: Option<i32>,
}

/// The group's committed offsets. Partitions without a committed offset are left out.
pub async fn committed_offsets(
    brokers: &mut Brokers,
    group: &str,
) -> Result<BTreeMap<TopicPartition, CommittedOffset>> {
    at_coordinator(brokers, group, async |brokers, coordinator| {
        fetch_offsets(brokers, coordinator, group).await
    })
    .await
}

async fn fetch_offsets(
    brokers: &mut Brokers,
    coordinator: i32,
    group: &str,
) -> Result<BTreeMap<TopicPartition, CommittedOffset>> {
    let asked = OffsetFetchRequestGroup::default()
        .with_group_id(group_id(group))
        .with_topics(None);
    let request = OffsetFetchRequest::default().with_groups(vec![asked]);
    let response = brokers
        .call_up_to(coordinator, &request, OFFSET_FETCH_VERSION_MAX)
        .await?;
    let what = format!("reading the offsets of group {group}");
    let mut committed = BTreeMap::new();
    for group in response.groups {
        accepted(&what, group.error_code, None)?;
        for topic in group.topics {
            let name = topic.name.to_string();
            for partition in topic
                .partitions
                .iter()
                .filter(|partition| partition.committed_offset >= 0)
            {
                let offset = CommittedOffset {
                    offset: partition.committed_offset,
                    leader_epoch: Some(partition.committed_leader_epoch).filter(|epoch| *epoch >= 0),
                };
                committed.insert((name.clone(), partition.partition_index), offset);
            }
        }
    }
    Ok(committed)
}

/// Looks up the leader of each partition. Call this after the group's coordinator has answered. If a dead broker was
/// the previous coordinator, an answer shows that the failover is done. The dead broker's partitions then have new
/// leaders too.
pub async fn current_leaders(brokers: &mut Brokers) -> Result<BTreeMap<TopicPartition, i32>> {
    retrying(brokers, async |brokers| Ok(leaders(&brokers.refresh(None).await?))).await
}

/// The offset of each partition's first record at or after `timestamp`, which can also be [`EARLIEST`] or [`LATEST`].
/// Partitions without a leader are left out.
pub async fn offsets_at(
    brokers: &mut Brokers,
    leaders: &BTreeMap<TopicPartition, i32>,
    wanted: impl IntoIterator<Item = &TopicPartition>,
    timestamp: i64,
) -> Result<FoundOffsets> {
    let mut by_leader: BTreeMap<i32, BTreeMap<&str, Vec<i32>>> = BTreeMap::new();
    for place in wanted {
        if let Some(leader) = leaders.get(place).filter(|leader| **leader >= 0) {
            let topics = by_leader.entry(*leader).or_default();
            topics.entry(&place.0).or_default().push(place.1);
        }
    }
    let mut found = BTreeMap::new();
    for (leader, topics) in by_leader {
        let topics = topics.into_iter().map(|(name, partitions)| {
            let partitions = partitions.into_iter().map(|index| {
                ListOffsetsPartition::default()
                    .with_partition_index(index)
                    .with_timestamp(timestamp)
            });
            ListOffsetsTopic::default()
                .with_name(topic_name(name))
                .with_partitions(partitions.collect())
        });
        let request = ListOffsetsRequest::default()
            .with_replica_id(NO_REPLICA)
            .with_topics(topics.collect());
        for topic in brokers.call(leader, &request).await?.topics {
            for partition in &topic.partitions {
                let answer = match partition.error_code {
                    0 => Ok(Some(partition.offset).filter(|offset| *offset >= 0)),
                    code => Err(code),
                };
                found.insert((topic.name.to_string(), partition.partition_index), answer);
            }
        }
    }
    Ok(found)
}
