//! The commands of `klamm topic`.

use admin::size::plain_value;
use anyhow::Result;
use clap::Subcommand;
use tokio::runtime::Runtime;

use super::alter::AlterArgs;
use super::create::CreateArgs;
use super::delete::DeleteArgs;
use super::describe::DescribeArgs;
use super::list::ListArgs;

/// Commands for topics.
#[derive(Debug, Subcommand)]
pub enum TopicCommand {
    /// Create topics.
    Create(CreateArgs),
    /// List the topics.
    List(ListArgs),
    /// Show partitions, leaders, replicas, offsets, sizes and configurations.
    Describe(DescribeArgs),
    /// Add partitions, change the replication factor, set or delete configurations.
    Alter(AlterArgs),
    /// Delete topics and all their records.
    Delete(DeleteArgs),
}

impl TopicCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::Create(args) => runtime.block_on(args.run()),
            Self::List(args) => runtime.block_on(args.run()),
            Self::Describe(args) => runtime.block_on(args.run()),
            Self::Alter(args) => runtime.block_on(args.run()),
            Self::Delete(args) => runtime.block_on(args.run()),
        }
    }
}

/// Parses `key=value`. Times and sizes may have units, as in `retention.ms=7d`.
pub(crate) fn parse_config(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => {
            Ok((key.trim().to_owned(), plain_value(key.trim(), value.trim())?))
        }
        Some(_) | None => Err("expected key=value, as in retention.ms=7d".to_owned()),
    }
}
