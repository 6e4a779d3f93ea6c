//! The description of one group, for `klamm group describe` and the console.

use std::collections::BTreeMap;

use anyhow::Result;
use serde::Serialize;

use super::backlog::{Backlog, backlog};
use super::listing::{ListedGroup, SHARE, STREAMS};
use super::members::{GroupMember, members_of};
use super::offsets::{LATEST, TopicPartition, committed_offsets, current_leaders, leaders_of, offsets_at, topics_of};
use super::queue::Queue;
use super::stream_tasks::Streams;
use super::streams::describe_streams_group;
use crate::brokers::Brokers;

/// A group with its members and its progress.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupDescription {
    /// The group id.
    pub group: String,
    /// The type, as in [`ListedGroup`].
    #[serde(rename = "type")]
    pub kind: String,
    /// Kafka's name for the group's state.
    pub state: String,
    /// The id of the broker that coordinates the group.
    pub coordinator: i32,
    /// The members.
    pub members: Vec<GroupMember>,
    /// How far the group is.
    #[serde(flatten)]
    pub progress: Progress,
}

/// How far a group is in its partitions.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum Progress {
    /// A group that commits offsets.
    Committed {
        /// The partitions that have a committed offset or are assigned to a member.
        partitions: Vec<GroupPartition>,
        /// The tasks of a streams group.
        #[serde(skip_serializing_if = "Option::is_none")]
        streams: Option<Streams>,
    },
    /// A share group.
    Queue(Queue),
}

/// How far a group that commits offsets is in one partition.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupPartition {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The id of the partition's leader.
    #[serde(skip)]
    pub leader: Option<i32>,
    /// The offset of the next record that the group reads.
    pub committed: Option<i64>,
    /// The high watermark.
    pub end: Option<i64>,
    /// The consumer lag: the end offset minus the committed offset, or 0 if only transaction markers are left.
    pub lag: Option<i64>,
    /// The age of the group's next unread record in milliseconds, or 0 if there is none.
    pub lag_ms: Option<u64>,
    /// The id of the member to which the partition is assigned.
    pub member: Option<String>,
    /// That member's `client.id`.
    pub client: Option<String>,
    /// That member's address.
    pub host: Option<String>,
}

/// Whether a description has the lag in time, which costs a fetch for each partition with a lag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ages {
    /// Read the next unread record of each partition.
    Fetched,
    /// Leave `lag_ms` empty where there is a lag. Transaction markers then count as lag.
    Skipped,
}

/// Asks the group's coordinator and the leaders of its partitions.
pub async fn describe_group(brokers: &mut Brokers, group: ListedGroup, ages: Ages) -> Result<GroupDescription> {
    let members = members_of(brokers, &group).await?;
    let progress = if group.kind == SHARE {
        Progress::Queue(Queue::of(brokers, &group, &members).await?)
    } else {
        let partitions = partitions(brokers, &group.group, &members, ages).await?;
        let mut streams = None;
        if group.kind == STREAMS {
            let described = describe_streams_group(brokers, &group.group).await?;
            let mut leaders = BTreeMap::new();
            if Streams::is_not_ready(&described) {
                leaders = current_leaders(brokers).await?;
            }
            streams = Some(Streams::of(&described, &leaders));
        }
        Progress::Committed { partitions, streams }
    };
    Ok(GroupDescription {
        group: group.group,
        kind: group.kind,
        state: group.state,
        coordinator: group.coordinator,
        members,
        progress,
    })
}

async fn partitions(
    brokers: &mut Brokers,
    group: &str,
    members: &[GroupMember],
    ages: Ages,
) -> Result<Vec<GroupPartition>> {
    let committed = committed_offsets(brokers, group).await?;
    let mut owners: BTreeMap<TopicPartition, Option<&GroupMember>> =
        committed.keys().map(|place| (place.clone(), None)).collect();
    for member in members {
        owners.extend(member.places().map(|place| (place, Some(member))));
    }
    let leaders = leaders_of(brokers, Some(&topics_of(owners.keys()))).await?;
    let ends = offsets_at(brokers, &leaders, owners.keys(), LATEST).await?;
    let mut described = Vec::new();
    for (place, owner) in owners {
        let offset = committed.get(&place).map(|committed| committed.offset);
        let end = ends.get(&place).and_then(|found| found.ok().flatten());
        let lag = offset.zip(end).map(|(offset, end)| (end - offset).max(0));
        let left = match (offset, end, leaders.get(&place)) {
            _ if lag == Some(0) => Backlog::Empty,
            (Some(offset), Some(end), Some(leader)) if ages == Ages::Fetched => {
                backlog(brokers, *leader, &place, offset..end).await?
            }
            _ => Backlog::Unknown,
        };
        let (lag, lag_ms) = match left {
            Backlog::Empty => (Some(0), Some(0)),
            Backlog::Age(ms) => (lag, Some(ms)),
            Backlog::Denied | Backlog::Unknown => (lag, None),
        };
        described.push(GroupPartition {
            leader: leaders.get(&place).copied().filter(|leader| *leader >= 0),
            topic: place.0,
            partition: place.1,
            committed: offset,
            end,
            lag,
            lag_ms,
            member: owner.map(|member| member.member.clone()),
            client: owner.map(|member| member.client.clone()),
            host: owner.map(|member| member.host.clone()),
        });
    }
    Ok(described)
}
