//! `klamm quorum recover`: recovers the quorum on a stopped node after the majority of voters was lost forever.

use std::path::PathBuf;
use std::sync::Arc;

use ::node::METADATA_LOG;
use anyhow::{Context, Result, bail};
use clap::Args;
use controller::raft::Survivor;
use serde::Serialize;
use storage::RealFileSystem;
use terminal::output::{Output, note};

/// The arguments of `klamm quorum recover`.
#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    /// The stopped node's metadata.log.dir, or the first of its log.dirs
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Apply the change; metadata that only the lost voters had is lost forever
    #[arg(long)]
    accept_metadata_loss: bool,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Recovered {
    cluster_id: String,
    node: i32,
    directory_id: String,
    voters_before: Vec<String>,
    last_epoch: u64,
    last_offset: u64,
    recovered: bool,
}

impl RecoverArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let inner = self.data.join(METADATA_LOG);
        let directory = if inner.is_dir() { inner } else { self.data.clone() };
        let survivor = Survivor::open(Arc::new(RealFileSystem), &directory)
            .with_context(|| format!("can't recover from {}", directory.display()))?;
        let mut report = Recovered {
            cluster_id: survivor.cluster_id().to_string(),
            node: survivor.node_id().0,
            directory_id: survivor.directory_id().to_string(),
            voters_before: survivor.other_voters().iter().map(ToString::to_string).collect(),
            last_epoch: survivor.last_term(),
            last_offset: survivor.last_index(),
            recovered: false,
        };
        note(&warning(&report));
        if report.voters_before.is_empty() {
            bail!("node {} is the only voter already: start it", report.node);
        }
        if !self.accept_metadata_loss {
            bail!(
                "nothing was changed. If the other voters are lost forever, repeat the command with \
                 --accept-metadata-loss. Do that only on the surviving controller with the highest epoch and offset"
            );
        }
        survivor.recover().await.context("can't change the voters")?;
        report.recovered = true;
        self.output.write(&report, |report| {
            format!(
                "node {} is the only voter of cluster {} now: start it. Empty the directory `{METADATA_LOG}` of every other \
                 former voter before its start, so that it joins as a new voter",
                report.node, report.cluster_id
            )
        })
    }
}

fn warning(report: &Recovered) -> String {
    format!(
        "WARNING: this makes node {} (directory {}) the only voter of cluster {}.\n\
         The other voters were: {}.\n\
         All metadata that was committed after epoch {}, offset {} of this disk is LOST: created and deleted topics, \
         configurations, leaders and in-sync replicas. \
         Brokers that have seen this metadata refuse to start, and keep their records: see 'Lost metadata' in \
         docs/guide/lost-metadata.md.\n\
         A former voter with its old disk is refused. But two former voters that can't reach this node could form a \
         second cluster: make sure that they never start with their old disks.",
        report.node,
        report.directory_id,
        report.cluster_id,
        if report.voters_before.is_empty() {
            "none".to_owned()
        } else {
            report.voters_before.join(", ")
        },
        report.last_epoch,
        report.last_offset
    )
}
