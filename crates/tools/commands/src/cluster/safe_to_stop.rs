//! `klamm cluster safe-to-stop`: checks whether a node can be stopped, as in a rolling restart. Without the node, every
//! partition must keep `min.insync.replicas` in-sync replicas, and the caught-up voters must still be a majority of the
//! metadata quorum (STOP-1).
//!
//! The command uses only Kafka's protocol, so it also works with Apache Kafka. The exit code is 0 when stopping is
//! safe.

use std::collections::BTreeSet;

use admin::cluster::{StopCheck, Verdict, reach_quorum};
use admin::mirrors::some_names;
use admin::topics::{MIN_ISR, describe_topics, min_isr_of};
use anyhow::{Result, bail};
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};
use types::{Answer, Check};

/// The maximum number of partitions to list in the text output. The JSON output has all of them.
const NAMED: usize = 20;

/// `klamm cluster safe-to-stop`.
#[derive(Debug, Args)]
pub struct SafeToStopArgs {
    /// The node [default: every node, each checked on its own]
    node: Option<i32>,
    /// Accept the downtime of partitions that have too few replicas for any restart, as with replication factor 1
    #[arg(long)]
    accept_downtime: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl SafeToStopArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let (mut cluster, quorum) = reach_quorum(&self.connection).await?;
        let topics = describe_topics(&mut cluster, &[]).await?;
        let min_isr = min_isr_of(&mut cluster, &topics).await?;
        let mut known: BTreeSet<i32> = quorum.replicas.iter().map(|replica| replica.node).collect();
        for partition in topics.iter().flat_map(|topic| &topic.partitions) {
            known.extend(&partition.replicas);
        }
        let nodes = match self.node {
            Some(node) if !known.contains(&node) => bail!(
                "there is no node {node}; the cluster has the nodes {}",
                known.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
            ),
            Some(node) => vec![node],
            None => known.iter().copied().collect(),
        };
        let check = StopCheck::new(&topics, &min_isr, &quorum.replicas, quorum.view);
        let mut check = check.ask_nodes(&self.connection, &mut cluster).await?;
        let strict = Vec::from_iter(nodes.iter().map(|node| check.verdict(*node)));
        check.accept_downtime(&topics);
        let lenient = Vec::from_iter(nodes.iter().map(|node| check.verdict(*node)));
        let unavoidable = some_names(&Vec::from_iter(&at_risk(&strict) - &at_risk(&lenient)));
        let verdicts = if self.accept_downtime { lenient } else { strict };
        match (self.node, verdicts.as_slice()) {
            (Some(_), [one]) => self.output.write(one, render)?,
            _ => self.output.write(&verdicts, |verdicts| render_all(verdicts))?,
        }
        if !unavoidable.is_empty() {
            note(&format!(
                "warning: any restart interrupts these partitions, which have too few replicas: {unavoidable}"
            ));
            if !self.accept_downtime {
                note("Waiting doesn't help. Raise their replication factor, or add --accept-downtime.");
            }
        }
        let mut all = Check::default();
        for verdict in verdicts {
            if verdict.check != all {
                all.merge(verdict.check);
            }
        }
        Ok(all.into_result()?)
    }
}

fn at_risk(verdicts: &[Verdict]) -> BTreeSet<&str> {
    let risks = verdicts.iter().flat_map(|verdict| &verdict.partitions);
    risks.map(|risk| risk.partition.as_str()).collect()
}

pub(super) fn render(verdict: &Verdict) -> String {
    if verdict.safe {
        return format!("node {} is safe to stop{}", verdict.node, certificates(verdict));
    }
    if verdict.check.answer() == Answer::Unchecked {
        return format!(
            "node {} may not be safe to stop: {}{}",
            verdict.node,
            verdict.check,
            certificates(verdict)
        );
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
    for partition in verdict.last_good_copies.iter().take(NAMED) {
        lines.push(format!(
            "  it has the last good copy of {partition}: wait until the others are repaired"
        ));
    }
    lines.join("\n") + &certificates(verdict)
}

/// The lines about certificates, each after a line feed. They are the same for all nodes.
fn certificates(verdict: &Verdict) -> String {
    let refused = verdict
        .refused_certificates
        .iter()
        .map(|line| format!("\n  nodes can't connect again after a restart: {line}"));
    refused
        .chain(verdict.warnings.iter().map(|line| format!("\n  warning: {line}")))
        .collect()
}

fn render_all(verdicts: &[Verdict]) -> String {
    let rows = verdicts.iter().map(|verdict| {
        [
            verdict.node.to_string(),
            match verdict.check.answer() {
                Answer::Yes => "yes",
                Answer::Unchecked => "unchecked",
                Answer::No => "no",
            }
            .to_owned(),
            verdict.partitions.len().to_string(),
            if verdict.quorum.is_some() { "lost" } else { "kept" }.to_owned(),
        ]
    });
    table(&["node", "safe", "partitions at risk", "majority"], rows)
        + &verdicts.first().map(certificates).unwrap_or_default()
}
