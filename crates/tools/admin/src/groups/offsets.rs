//! The committed offsets of a group, and the start and end offsets of partitions.

use std::collections::BTreeMap;

use anyhow::Result;
pub use client::{EARLIEST, LATEST, TopicPartition};
use client::{Isolation, leaders, offsets_in, offsets_request};
use wire::messages::OffsetFetchRequest;
use wire::messages::offset_fetch_request::OffsetFetchRequestGroup;
use wire::messages::offset_fetch_response::OffsetFetchResponseGroup;

use super::coordinator::ask_coordinator;
use super::retry::Retry;
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::group_id;

/// The result of ListOffsets by partition: the offset, `None` if no record matches, or Kafka's error code.
pub type FoundOffsets = BTreeMap<TopicPartition, Result<Option<i64>, i16>>;

/// The newest OffsetFetch version to send. Newer versions identify topics by id only.
pub(super) const OFFSET_FETCH_VERSION_MAX: i16 = 9;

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
    let request = committed_offsets_request(&[group]);
    ask_coordinator(brokers, group, &request, OFFSET_FETCH_VERSION_MAX, |response| {
        let found = response.groups.first();
        found.map_or_else(|| Ok(BTreeMap::new()), committed_in)
    })
    .await
}

/// Asks for all partitions of these groups.
pub(super) fn committed_offsets_request(groups: &[&str]) -> OffsetFetchRequest {
    let asked = groups.iter().map(|group| {
        OffsetFetchRequestGroup::default()
            .with_group_id(group_id(group))
            .with_topics(None)
    });
    OffsetFetchRequest::default().with_groups(asked.collect())
}

pub(super) fn committed_in(group: &OffsetFetchResponseGroup) -> Result<BTreeMap<TopicPartition, CommittedOffset>> {
    let what = format!("reading the offsets of group {}", group.group_id.as_str());
    accepted(&what, group.error_code, None)?;
    let mut committed = BTreeMap::new();
    for topic in &group.topics {
        for partition in topic.partitions.iter().filter(|it| it.committed_offset >= 0) {
            let offset = CommittedOffset {
                offset: partition.committed_offset,
                leader_epoch: Some(partition.committed_leader_epoch).filter(|epoch| *epoch >= 0),
            };
            committed.insert((topic.name.to_string(), partition.partition_index), offset);
        }
    }
    Ok(committed)
}

/// Looks up the leader of each partition. Call this after the group's coordinator has answered. If a dead broker was
/// the previous coordinator, an answer shows that the failover is done. The dead broker's partitions then have new
/// leaders too.
pub async fn current_leaders(brokers: &mut Brokers) -> Result<BTreeMap<TopicPartition, i32>> {
    leaders_of(brokers, None).await
}

/// Like [`current_leaders`], for some topics. `None` means all topics.
pub async fn leaders_of(brokers: &mut Brokers, topics: Option<&[&str]>) -> Result<BTreeMap<TopicPartition, i32>> {
    let retry = Retry::new(brokers);
    loop {
        match brokers.refresh(topics).await {
            Err(error) if retry.allows(&error) => retry.pause(brokers).await,
            result => return Ok(leaders(&result?)),
        }
    }
}

/// The topics of these partitions, which must be sorted.
pub fn topics_of<'a>(places: impl Iterator<Item = &'a TopicPartition>) -> Vec<&'a str> {
    let mut topics = Vec::from_iter(places.map(|place| place.0.as_str()));
    topics.dedup();
    topics
}

/// The offset of each partition's first record at or after `timestamp`, which can also be [`EARLIEST`] or [`LATEST`].
/// Partitions without a leader are left out.
pub async fn offsets_at(
    brokers: &mut Brokers,
    leaders: &BTreeMap<TopicPartition, i32>,
    wanted: impl IntoIterator<Item = &TopicPartition>,
    timestamp: i64,
) -> Result<FoundOffsets> {
    list_offsets(brokers, by_leader(leaders, wanted), timestamp, Isolation::Uncommitted).await
}

/// The last stable offset of each partition. Partitions without a leader are left out.
pub async fn stable_offsets(
    brokers: &mut Brokers,
    leaders: &BTreeMap<TopicPartition, i32>,
    wanted: impl IntoIterator<Item = &TopicPartition>,
) -> Result<FoundOffsets> {
    list_offsets(brokers, by_leader(leaders, wanted), LATEST, Isolation::Committed).await
}

/// The partitions of each leader.
type Led<'a> = BTreeMap<i32, Vec<&'a TopicPartition>>;

fn by_leader<'a>(
    leaders: &BTreeMap<TopicPartition, i32>,
    wanted: impl IntoIterator<Item = &'a TopicPartition>,
) -> Led<'a> {
    let mut led = Led::new();
    for place in wanted {
        if let Some(leader) = leaders.get(place).filter(|leader| **leader >= 0) {
            led.entry(*leader).or_default().push(place);
        }
    }
    led
}

async fn list_offsets(
    brokers: &mut Brokers,
    led: Led<'_>,
    timestamp: i64,
    isolation: Isolation,
) -> Result<FoundOffsets> {
    let mut found = BTreeMap::new();
    for (leader, places) in led {
        let places = Vec::from_iter(places.into_iter().map(|place| (place.0.as_str(), place.1, None)));
        let request = offsets_request(places, timestamp, isolation);
        let response = brokers.call(leader, &request).await?;
        for (topic, partition) in offsets_in(&response) {
            let answer = match partition.error_code {
                0 => Ok(Some(partition.offset).filter(|offset| *offset >= 0)),
                code => Err(code),
            };
            found.insert((topic.to_owned(), partition.partition_index), answer);
        }
    }
    Ok(found)
}
