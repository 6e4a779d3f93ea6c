//! The `klamm quorum` subcommands that connect to the cluster. The `klamm` binary defines one more, `recover`, which
//! changes the files of a stopped node.

use anyhow::Result;
use clap::Subcommand;
use serde::Serialize;
use tokio::runtime::Runtime;

use super::add::AddArgs;
use super::describe::DescribeArgs;
use super::remove::RemoveArgs;

/// Commands for the metadata quorum.
#[derive(Debug, Subcommand)]
pub enum QuorumCommand {
    /// Show voters and observers with their directory ids, log end offsets and lag.
    Describe(DescribeArgs),
    /// Promote an observer of the quorum to a voter.
    #[command(alias = "add-controller")]
    Add(AddArgs),
    /// Remove a voter from the quorum.
    #[command(alias = "remove-controller")]
    Remove(RemoveArgs),
}

/// The result of adding or removing a voter.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ChangedVoter {
    pub(super) node: i32,
    pub(super) directory_id: String,
}

impl QuorumCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::Describe(args) => runtime.block_on(args.run()),
            Self::Add(args) => runtime.block_on(args.run()),
            Self::Remove(args) => runtime.block_on(args.run()),
        }
    }
}
