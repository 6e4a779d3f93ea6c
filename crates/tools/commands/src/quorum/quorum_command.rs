//! The commands of `klamm quorum` that talk to the cluster. The binary adds `recover`, which changes a stopped node's
//! files.

use anyhow::Result;
use clap::Subcommand;

use super::add::AddArgs;
use super::describe::DescribeArgs;
use super::remove::RemoveArgs;

/// Commands for the metadata quorum.
#[derive(Debug, Subcommand)]
pub enum QuorumCommand {
    /// Show voters and observers with their directory ids, log ends and lag.
    Describe(DescribeArgs),
    /// Make an observer of the quorum a voter.
    #[command(alias = "add-controller")]
    Add(AddArgs),
    /// Remove a voter from the quorum.
    #[command(alias = "remove-controller")]
    Remove(RemoveArgs),
}

impl QuorumCommand {
    /// Runs the command and writes its result to standard output.
    pub async fn run(self) -> Result<()> {
        match self {
            Self::Describe(args) => args.run().await,
            Self::Add(args) => args.run().await,
            Self::Remove(args) => args.run().await,
        }
    }
}
