//! `klamm group describe`.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};
use std::time::Duration;

use admin::advice::completed;
use admin::brokers::Brokers;
use admin::command_line::CommandLine;
use admin::connection::Connection;
use admin::groups::{
    Ages, CauseKind, Diagnosis, GroupDescription, GroupPartition, Patience, Progress, RecordPlace, Subject,
    describe_group, diagnose, listed_groups,
};
use admin::printable::printable;
use admin::words::or_dash;
use anyhow::{Result, ensure};
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::duration::parse_duration;
use terminal::output::{Output, note, table};

use super::age::age;
use super::{queue, streams};

/// `klamm group describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// The groups [default: all]
    names: Vec<String>,
    /// Call a partition stuck if its offset hasn't moved for this long while records wait [default: 40s]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    stuck_after: Option<Duration>,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
struct DiagnosedGroup {
    #[serde(flatten)]
    description: GroupDescription,
    /// A share group has its own problems instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    diagnosis: Option<Diagnosis>,
}

impl DescribeArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let mut groups = listed_groups(&mut brokers).await?;
        for name in &self.names {
            let known = groups.iter().any(|group| group.group == *name);
            ensure!(
                known,
                "no group {}, or you may not describe it; see `klamm group list`",
                printable(name)
            );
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
        let mut subjects = Vec::from_iter(described.iter().filter_map(Subject::of));
        for subject in &mut subjects {
            subject.add_uncommitted(&mut brokers).await?;
        }
        let patience = self.stuck_after.map(Patience).unwrap_or_default();
        let mut diagnoses = diagnose(&mut brokers, BTreeSet::new(), subjects, patience).await;
        let groups = Vec::from_iter(described.into_iter().map(|description| DiagnosedGroup {
            diagnosis: diagnoses.remove(&description.group),
            description,
        }));
        let causes_of = |group: &DiagnosedGroup| causes(group.diagnosis.as_ref()?, &self.connection);
        // A script takes every line below the header for a partition.
        let is_piped = !io::stdout().is_terminal();
        self.output.write(&groups, |groups| {
            let parts = groups
                .iter()
                .flat_map(|group| [Some(text(&group.description)), causes_of(group).filter(|_| !is_piped)]);
            parts.flatten().collect::<Vec<_>>().join("\n\n")
        })?;
        for group in groups.iter().filter(|_| is_piped && !self.output.is_json()) {
            if let Some(causes) = causes_of(group) {
                note(&format!("\ngroup {}:\n{causes}", printable(&group.description.group)));
            }
        }
        Ok(())
    }
}

/// The lines below the table. There are none for a group that keeps up.
fn causes(diagnosis: &Diagnosis, connection: &Connection) -> Option<String> {
    let mut lines = Vec::new();
    for cause in &diagnosis.causes {
        lines.push(format!("Why: {}\n  {}", cause.problem, completed(&cause.next)));
        if cause.kind == CauseKind::StuckPartition
            && let Some(RecordPlace {
                topic,
                partition,
                offset,
            }) = cause.partitions.first()
        {
            let consume = CommandLine::new(connection, ["consume"])
                .name(topic)
                .option("-p", partition)
                .option("--offset", offset);
            lines.push(format!("  The record: {}", consume.option("-n", 1)));
        }
    }
    lines.extend(diagnosis.unchecked.iter().map(|what| format!("Not checked: {what}")));
    (!lines.is_empty()).then(|| lines.join("\n"))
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
