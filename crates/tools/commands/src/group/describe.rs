//! `klamm group describe`.

use std::collections::BTreeMap;

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::groups::{
    Backlog, CommittedOffset, GroupMember, LATEST, SHARE, STREAMS, TopicPartition, backlog, committed_offsets,
    current_leaders, describe_streams_group, listed_groups, members_of, offsets_at,
};
use admin::output::{Output, or_dash, table};
use admin::printable::printable;
use anyhow::{Result, ensure};
use clap::Args;
use serde::Serialize;

use super::age::age;
use super::queue::Queue;
use super::streams::Streams;

/// `klamm group describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// The groups [default: all]
    names: Vec<String>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribedGroup {
    group: String,
    #[serde(rename = "type")]
    kind: String,
    state: String,
    coordinator: i32,
    members: Vec<GroupMember>,
    #[serde(flatten)]
    progress: Progress,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Progress {
    Committed {
        partitions: Vec<DescribedPartition>,
        #[serde(skip_serializing_if = "Option::is_none")]
        streams: Option<Streams>,
    },
    Queue(Queue),
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribedPartition {
    topic: String,
    partition: i32,
    /// The offset of the next record that the group reads.
    committed: Option<i64>,
    end: Option<i64>,
    /// The consumer lag: the end offset minus the committed offset, or 0 if only transaction markers are left.
    lag: Option<i64>,
    /// The age of the group's next unread record in milliseconds, or 0 if there is none.
    lag_ms: Option<u64>,
    member: Option<String>,
    client: Option<String>,
    host: Option<String>,
}

impl DescribeArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let mut groups = listed_groups(&mut brokers).await?;
        for name in &self.names {
            let known = groups.iter().any(|group| group.group == *name);
            ensure!(known, "no group {}; see `klamm group list`", printable(name));
        }
        groups.retain(|group| self.names.is_empty() || self.names.contains(&group.group));
        let leaders = current_leaders(&mut brokers).await?;
        let mut described = Vec::new();
        for group in groups {
            let members = members_of(&mut brokers, &group).await?;
            let progress = if group.kind == SHARE {
                Progress::Queue(Queue::of(&mut brokers, &group, &leaders, &members).await?)
            } else {
                let committed = committed_offsets(&mut brokers, &group.group).await?;
                let partitions = partitions(&mut brokers, &leaders, &members, &committed).await?;
                let mut streams = None;
                if group.kind == STREAMS {
                    let described = describe_streams_group(&mut brokers, &group.group).await?;
                    streams = Some(Streams::of(&described, &leaders));
                }
                Progress::Committed { partitions, streams }
            };
            described.push(DescribedGroup {
                group: group.group,
                kind: group.kind,
                state: group.state,
                coordinator: group.coordinator,
                members,
                progress,
            });
        }
        self.output.write(&described, |groups| {
            let texts = groups.iter().map(text);
            texts.collect::<Vec<_>>().join("\n\n")
        })
    }
}

/// Describes each partition for which the group has a committed offset, or which is assigned to a member.
async fn partitions(
    brokers: &mut Brokers,
    leaders: &BTreeMap<TopicPartition, i32>,
    members: &[GroupMember],
    committed: &BTreeMap<TopicPartition, CommittedOffset>,
) -> Result<Vec<DescribedPartition>> {
    let mut owners: BTreeMap<TopicPartition, Option<&GroupMember>> =
        committed.keys().map(|place| (place.clone(), None)).collect();
    for member in members {
        for (topic, indexes) in &member.partitions {
            owners.extend(indexes.iter().map(|index| ((topic.clone(), *index), Some(member))));
        }
    }
    let ends = offsets_at(brokers, leaders, owners.keys(), LATEST).await?;
    let mut described = Vec::new();
    for (place, owner) in owners {
        let offset = committed.get(&place).map(|committed| committed.offset);
        let end = ends.get(&place).and_then(|found| found.ok().flatten());
        let lag = offset.zip(end).map(|(offset, end)| (end - offset).max(0));
        let left = match (offset, end, leaders.get(&place)) {
            _ if lag == Some(0) => Backlog::Empty,
            (Some(offset), Some(end), Some(leader)) => backlog(brokers, *leader, &place, offset..end).await?,
            _ => Backlog::Unknown,
        };
        let (lag, lag_ms) = match left {
            Backlog::Empty => (Some(0), Some(0)),
            Backlog::Age(ms) => (lag, Some(ms)),
            Backlog::Unknown => (lag, None),
        };
        described.push(DescribedPartition {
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

fn text(group: &DescribedGroup) -> String {
    let head = format!(
        "group {}: {} ({}), {} members, coordinator {}",
        printable(&group.group),
        group.state,
        group.kind,
        group.members.len(),
        group.coordinator
    );
    match &group.progress {
        Progress::Queue(queue) => format!("{head}\n{}", queue.text(&group.members)),
        Progress::Committed { partitions, streams } => {
            let tasks = streams.as_ref().and_then(Streams::text);
            let tasks = tasks.map(|tasks| format!("\n\n{tasks}")).unwrap_or_default();
            format!("{head}\n{}{tasks}", partition_table(partitions))
        }
    }
}

fn partition_table(partitions: &[DescribedPartition]) -> String {
    if partitions.is_empty() {
        return "nothing committed, nothing assigned".to_owned();
    }
    let rows = partitions.iter().map(|one| {
        [
            one.topic.clone(),
            one.partition.to_string(),
            or_dash(one.committed),
            or_dash(one.end),
            or_dash(one.lag),
            or_dash(one.lag_ms.map(age)),
            or_dash(one.member.as_ref()),
            or_dash(one.host.as_ref()),
            or_dash(one.client.as_ref()),
        ]
    });
    let header = [
        "topic",
        "partition",
        "committed",
        "end",
        "lag",
        "behind",
        "member",
        "host",
        "client",
    ];
    table(&header, rows)
}
