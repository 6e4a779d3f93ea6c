//! `klamm topic describe`: shows partitions with their replicas, and the topic's own configurations.

use std::collections::BTreeMap;

use admin::connection::Connection;
use admin::output::{Output, join_ids, note, table};
use admin::partitions::reassignments_by_place;
use admin::printable::printable;
use admin::quorum::describe_quorum;
use admin::topics::{TopicDescription, add_configs, describe_topics};
use anyhow::Result;
use clap::Args;

use crate::cluster::is_leaderless;

/// `klamm topic describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// Topics to describe [default: all]
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Only partitions with replicas out of sync
    #[arg(long, alias = "under-replicated-partitions")]
    under_replicated: bool,
    /// Only partitions without a leader
    #[arg(long, alias = "unavailable-partitions")]
    unavailable: bool,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

impl DescribeArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut cluster = self.connection.connect().await?;
        let mut topics = describe_topics(&mut cluster, &self.names).await?;
        add_configs(&mut cluster, &mut topics).await?;
        let filtered = self.under_replicated || self.unavailable;
        if filtered {
            let moving = if self.under_replicated {
                reassignments_by_place(&self.connection).await?
            } else {
                BTreeMap::new()
            };
            for topic in &mut topics {
                topic.partitions.retain(|partition| {
                    let moving = moving.get(&(topic.topic.clone(), partition.partition));
                    (self.under_replicated && partition.is_under_replicated(moving))
                        || (self.unavailable && partition.leader.is_none())
                });
            }
            topics.retain(|topic| !topic.partitions.is_empty());
        }
        // Warn if no controller is active, because the filters may then miss partitions. The metadata lists a dead
        // broker as leader and as in-sync replica until a controller fences that broker.
        let is_current =
            !filtered || !matches!(describe_quorum(&mut cluster).await, Err(error) if is_leaderless(&error));
        if !is_current {
            note(
                "warning: no controller is active, so these are the last known states: partitions of brokers that died \
                 since then are missing here",
            );
        }
        self.output.write(&topics, |topics| match topics.is_empty() {
            true if !is_current => "unknown without an active controller; last known: no such partitions".to_owned(),
            true if filtered => "no such partitions".to_owned(),
            true => "no topics yet; create one with `klamm topic create NAME`".to_owned(),
            false => topics.iter().map(render).collect::<Vec<_>>().join("\n\n"),
        })
    }
}

/// Formats a topic. The first line has the same format as in `kafka-topics`, because scripts search the output for that
/// line.
fn render(topic: &TopicDescription) -> String {
    let configs: Vec<String> = topic
        .configs
        .iter()
        .map(|(key, value)| format!("{key}={}", value.as_deref().unwrap_or_default()))
        .collect();
    let head = format!(
        "Topic: {}  TopicId: {}  PartitionCount: {}  ReplicationFactor: {}  Configs: {}",
        topic.topic,
        topic.topic_id.as_deref().unwrap_or("-"),
        topic.partition_count,
        topic.replication_factor,
        printable(&configs.join(","))
    );
    let rows = topic.partitions.iter().map(|partition| {
        [
            partition.partition.to_string(),
            partition
                .leader
                .map_or_else(|| "none".to_owned(), |leader| leader.to_string()),
            join_ids(&partition.replicas),
            join_ids(&partition.isr),
            join_ids(partition.elr.as_deref().unwrap_or_default()),
            join_ids(partition.last_known_elr.as_deref().unwrap_or_default()),
            join_ids(&partition.offline_replicas),
        ]
    });
    let header = [
        "partition",
        "leader",
        "replicas",
        "isr",
        "elr",
        "last known elr",
        "offline",
    ];
    format!("{}\n{}", head.trim_end(), table(&header, rows))
}
