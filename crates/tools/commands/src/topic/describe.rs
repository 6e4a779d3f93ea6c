//! `klamm topic describe`: shows partitions with their replicas, offsets and sizes, and the topic's own configurations.

use std::collections::BTreeMap;

use admin::advice::completed;
use admin::cluster::is_leaderless;
use admin::groups::TopicPartition;
use admin::partitions::reassignments_by_place;
use admin::printable::printable;
use admin::quorum::describe_quorum;
use admin::topics::{Extent, PartitionDescription, TopicDescription, add_configs, describe_topics, extents_of};
use admin::words::{join_ids, or_dash};
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};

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
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

/// A `TopicDescription` whose partitions also have offsets and sizes.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribedTopic {
    topic: String,
    topic_id: Option<String>,
    internal: bool,
    partition_count: usize,
    replication_factor: usize,
    configs: BTreeMap<String, Option<String>>,
    partitions: Vec<DescribedPartition>,
}

#[derive(Debug, Serialize)]
struct DescribedPartition {
    #[serde(flatten)]
    partition: PartitionDescription,
    #[serde(flatten)]
    extent: Extent,
}

impl DescribedTopic {
    fn new(topic: TopicDescription, extents: &BTreeMap<TopicPartition, Extent>) -> Self {
        let partitions = topic.partitions.into_iter().map(|partition| {
            let extent = extents.get(&(topic.topic.clone(), partition.partition));
            DescribedPartition {
                partition,
                extent: extent.copied().unwrap_or_default(),
            }
        });
        Self {
            partitions: partitions.collect(),
            topic: topic.topic,
            topic_id: topic.topic_id,
            internal: topic.internal,
            partition_count: topic.partition_count,
            replication_factor: topic.replication_factor,
            configs: topic.configs,
        }
    }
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
        let extents = extents_of(&self.connection, &topics).await;
        let topics: Vec<DescribedTopic> = topics
            .into_iter()
            .map(|topic| DescribedTopic::new(topic, &extents))
            .collect();
        self.output.write(&topics, |topics| match topics.is_empty() {
            true if !is_current => "unknown without an active controller; last known: no such partitions".to_owned(),
            true if filtered => "no such partitions".to_owned(),
            true => completed("no topics that you may see; create one with `klamm topic create NAME`"),
            false => topics.iter().map(render).collect::<Vec<_>>().join("\n\n"),
        })
    }
}

/// Formats a topic. The first line has the same format as in `kafka-topics`, because scripts search the output for that
/// line.
fn render(topic: &DescribedTopic) -> String {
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
    let rows = topic.partitions.iter().map(|DescribedPartition { partition, extent }| {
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
            or_dash(extent.start_offset),
            or_dash(extent.end_offset),
            or_dash(extent.size_bytes),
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
        "start offset",
        "end offset",
        "bytes",
    ];
    format!("{}\n{}", head.trim_end(), table(&header, rows))
}
