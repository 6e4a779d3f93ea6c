//! `klamm cluster safe-to-stop`: checks whether a node can be stopped, as in a rolling restart. Without the node, every
//! partition must keep `min.insync.replicas` in-sync replicas, and the caught-up voters must still be a majority of the
//! metadata quorum (STOP-1).
//!
//! The command uses only Kafka's protocol, so it also works with Apache Kafka. The exit code is 0 when stopping is
//! safe.

use std::collections::BTreeSet;

use admin::connection::{Cluster, Connection};
use admin::output::{Output, table};
use admin::quorum::{QuorumDescription, QuorumReplica, describe_quorum};
use admin::topics::{MIN_ISR, TopicDescription, describe_topics, min_isr_of};
use anyhow::{Result, bail};
use clap::Args;
use metadata::{StopPartition, StopRisks, StopVoter, risks_of_stopping};
use serde::Serialize;
use types::BrokerId;

/// The maximum number of partitions to list in the text output. The JSON output has all of them.
const NAMED: usize = 20;

/// `klamm cluster safe-to-stop`.
#[derive(Debug, Args)]
pub struct SafeToStopArgs {
    /// The node [default: every node, each checked on its own]
    node: Option<i32>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Verdict {
    node: i32,
    safe: bool,
    /// Partitions that would fall under their min ISR if the node stopped.
    partitions: Vec<AtRisk>,
    /// The voters of the metadata quorum. `None` unless stopping the node would leave the quorum without a majority.
    quorum: Option<Majority>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct AtRisk {
    partition: String,
    in_sync_replicas_left: usize,
    min_insync_replicas: usize,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Majority {
    voters_left: usize,
    needed: usize,
}

impl SafeToStopArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut cluster = self.connection.connect().await?;
        let state = State::ask(&mut cluster).await?;
        let nodes = match self.node {
            Some(node) if !state.nodes.contains(&node) => bail!(
                "there is no node {node}; the cluster has the nodes {}",
                state
                    .nodes
                    .iter()
                    .map(ToString::to_string)
                    .collect::<Vec<_>>()
                    .join(", ")
            ),
            Some(node) => vec![node],
            None => state.nodes.iter().copied().collect(),
        };
        let verdicts: Vec<Verdict> = nodes.into_iter().map(|node| state.verdict(node)).collect();
        match (self.node, verdicts.as_slice()) {
            (Some(_), [one]) => self.output.write(one, render)?,
            _ => self.output.write(&verdicts, |verdicts| render_all(verdicts))?,
        }
        let unsafe_nodes: Vec<String> = verdicts
            .iter()
            .filter(|verdict| !verdict.safe)
            .map(|verdict| verdict.node.to_string())
            .collect();
        if unsafe_nodes.is_empty() {
            return Ok(());
        }
        bail!("it is not safe to stop node(s) {}", unsafe_nodes.join(", "))
    }
}

/// The cluster's nodes, topics and metadata quorum. They are requested once and used to check every node.
struct State {
    nodes: BTreeSet<i32>,
    topics: Vec<(TopicDescription, usize)>,
    quorum: QuorumDescription,
}

impl State {
    async fn ask(cluster: &mut Cluster) -> Result<Self> {
        let topics = describe_topics(cluster, &[]).await?;
        let mut min_isr = min_isr_of(cluster, &topics).await?;
        let quorum = describe_quorum(cluster).await?;
        let mut nodes: BTreeSet<i32> = quorum.replicas.iter().map(|replica| replica.node).collect();
        for partition in topics.iter().flat_map(|topic| &topic.partitions) {
            nodes.extend(&partition.replicas);
        }
        let topics = topics.into_iter().map(|topic| {
            let min_isr = min_isr.remove(&topic.topic).unwrap_or(1);
            (topic, min_isr)
        });
        Ok(Self {
            nodes,
            topics: topics.collect(),
            quorum,
        })
    }

    fn verdict(&self, node: i32) -> Verdict {
        let isrs: Vec<(&str, i32, Vec<BrokerId>, usize)> = self
            .topics
            .iter()
            .flat_map(|(topic, min_isr)| {
                topic.partitions.iter().map(|partition| {
                    let isr = partition.isr.iter().copied().map(BrokerId).collect();
                    (topic.topic.as_str(), partition.partition, isr, *min_isr)
                })
            })
            .collect();
        let partitions = isrs.iter().map(|(topic, partition, isr, min_isr)| StopPartition {
            topic,
            partition: *partition,
            isr,
            min_isr: *min_isr,
        });
        let voters: Vec<StopVoter> = self
            .quorum
            .replicas
            .iter()
            .filter(|replica| replica.role.votes())
            .map(QuorumReplica::as_voter)
            .collect();
        Verdict::of(node, risks_of_stopping(BrokerId(node), partitions, &voters))
    }
}

impl Verdict {
    fn of(node: i32, risks: StopRisks) -> Self {
        Self {
            node,
            safe: risks.is_safe(),
            partitions: risks
                .partitions
                .into_iter()
                .map(|risk| AtRisk {
                    partition: risk.name,
                    in_sync_replicas_left: risk.left,
                    min_insync_replicas: risk.min_isr,
                })
                .collect(),
            quorum: risks.quorum.map(|quorum| Majority {
                voters_left: quorum.left,
                needed: quorum.needed,
            }),
        }
    }
}

fn render(verdict: &Verdict) -> String {
    if verdict.safe {
        return format!("node {} is safe to stop", verdict.node);
    }
    let mut lines = vec![format!("node {} is not safe to stop:", verdict.node)];
    if let Some(quorum) = &verdict.quorum {
        lines.push(format!(
            "  the metadata quorum would lose its majority: {} caught-up voters would be left, {} are needed",
            quorum.voters_left, quorum.needed
        ));
    }
    for risk in verdict.partitions.iter().take(NAMED) {
        lines.push(format!(
            "  {} would have {} in-sync replicas, {MIN_ISR} is {}",
            risk.partition, risk.in_sync_replicas_left, risk.min_insync_replicas
        ));
    }
    let more = verdict.partitions.len().saturating_sub(NAMED);
    if more > 0 {
        lines.push(format!("  and {more} more partitions: see --output json"));
    }
    lines.join("\n")
}

fn render_all(verdicts: &[Verdict]) -> String {
    let rows = verdicts.iter().map(|verdict| {
        [
            verdict.node.to_string(),
            if verdict.safe { "yes" } else { "no" }.to_owned(),
            verdict.partitions.len().to_string(),
            if verdict.quorum.is_some() { "lost" } else { "kept" }.to_owned(),
        ]
    });
    table(&["node", "safe", "partitions at risk", "majority"], rows)
}
