//! The subcommands of `klamm bucket`, and how they find the bucket.

use std::path::PathBuf;
use std::sync::Arc;

use admin::transactions::now_ms;
use anyhow::{Context as _, Result};
use bucket::{Bucket, catalogue};
use clap::{Args, Subcommand};
use config::BucketConfig;
use serde::Serialize;
use terminal::output::Output;
use types::TimestampMs;

use super::advice::advised;
use super::check::{CheckOptions, CheckRequest, check};
use super::describe::describe;
use super::own_node::OwnNode;
use crate::settings::{Settings, SettingsSource};

/// A subcommand of `klamm bucket`.
#[derive(Debug, Subcommand)]
pub(crate) enum BucketCommand {
    /// Verify a backup: test the address, credentials and permissions, and check that a restore point can be restored.
    Check {
        #[command(flatten)]
        node: NodeArguments,
        #[command(flatten)]
        options: CheckOptions,
    },
    /// List the backups with their restore points and sizes. Each cluster's backup is called a generation.
    Describe {
        #[command(flatten)]
        node: NodeArguments,
        /// List every restore point. JSON always has all of them.
        #[arg(long)]
        points: bool,
    },
    /// Let a restored cluster delete the objects and restore points of the clusters from which it was restored.
    Adopt {
        #[command(flatten)]
        node: NodeArguments,
        /// The restored cluster's generation, from `klamm bucket describe`.
        #[arg(long, value_name = "NAME")]
        generation: String,
    },
}

/// The settings of any node of the cluster.
#[derive(Debug, Args)]
pub(crate) struct NodeArguments {
    /// A node's server.properties. The KAFKA_* and KLAMM_BUCKET_* variables are read, too.
    properties: Option<PathBuf>,
    /// Set one property: --override klamm.bucket.url=file:///mnt/bucket.
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
struct Adoption<'a> {
    generation: &'a str,
    adopted: Vec<String>,
}

impl BucketCommand {
    pub(crate) async fn run(self) -> Result<()> {
        let (Self::Check { node, .. } | Self::Describe { node, .. } | Self::Adopt { node, .. }) = &self;
        let source = SettingsSource {
            file: node.properties.as_deref(),
            overrides: &node.overrides,
            strict: false,
        };
        let (config, properties) = Settings::bucket(&source, std::env::vars().collect())?;
        let bucket = open_bucket(&config)?;
        let done = match &self {
            Self::Check { options, .. } => {
                let request = CheckRequest {
                    config: &config,
                    options,
                    node: &OwnNode::of(&properties),
                    now: TimestampMs(now_ms()?),
                };
                check(&*bucket, &request).await.write(&node.output)
            }
            Self::Describe { points, .. } => describe(&*bucket, &config, *points, &node.output).await,
            Self::Adopt { generation, .. } => adopt(&*bucket, generation, &node.output).await,
        };
        done.map_err(|error| advised(&config, error))
    }
}

async fn adopt(bucket: &dyn Bucket, generation: &str, output: &Output) -> Result<()> {
    let adopted = catalogue::adopt(bucket, generation).await?;
    output.write(&Adoption { generation, adopted }, |adoption| {
        format!(
            "generation {generation} has adopted {}: its cluster now deletes the objects there that it doesn't need",
            adoption.adopted.join(", ")
        )
    })
}

/// The real bucket, for a node or a command.
pub(crate) fn open_bucket(config: &BucketConfig) -> Result<Arc<dyn Bucket>> {
    bucket::open(config, std::env::vars().collect()).context("can't start the bucket's threads")
}
