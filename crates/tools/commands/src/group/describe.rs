//! `klamm group describe`.

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::groups::{Ages, GroupDescription, GroupPartition, Progress, describe_group, listed_groups};
use admin::output::{Output, note, or_dash, table};
use admin::printable::printable;
use anyhow::{Result, ensure};
use clap::Args;

use super::age::age;
use super::{queue, streams};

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

impl DescribeArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let mut groups = listed_groups(&mut brokers).await?;
        for name in &self.names {
            let known = groups.iter().any(|group| group.group == *name);
            ensure!(known, "no group {}; see `klamm group list`", printable(name));
        }
        groups.retain(|group| self.names.is_empty() || self.names.contains(&group.group));
        let mut described = Vec::new();
        for group in groups {
            let group = describe_group(&mut brokers, group, Ages::Fetched).await?;
            if let Progress::Queue(queue) = &group.progress {
                queue.warnings.iter().for_each(|warning| note(warning));
            }
            described.push(group);
        }
        self.output.write(&described, |groups| {
            let texts = groups.iter().map(text);
            texts.collect::<Vec<_>>().join("\n\n")
        })
    }
}

fn text(group: &GroupDescription) -> String {
    let head = format!(
        "group {}: {} ({}), {} members, coordinator {}",
        printable(&group.group),
        group.state,
        group.kind,
        group.members.len(),
        group.coordinator
    );
    match &group.progress {
        Progress::Queue(queue) => format!("{head}\n{}", queue::text(queue, &group.members)),
        Progress::Committed { partitions, streams } => {
            let tasks = streams.as_ref().and_then(streams::text);
            let tasks = tasks.map(|tasks| format!("\n\n{tasks}")).unwrap_or_default();
            format!("{head}\n{}{tasks}", partition_table(partitions))
        }
    }
}

fn partition_table(partitions: &[GroupPartition]) -> String {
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
