//! The `klamm quorum` command. Its subcommands send requests to a cluster, except `recover`, which reads the files of
//! a stopped node.

use anyhow::Result;
use clap::Subcommand;

use crate::recover::RecoverArgs;

/// The subcommands of `klamm quorum`.
#[derive(Debug, Subcommand)]
pub(crate) enum QuorumCommand {
    #[command(flatten)]
    Asking(commands::QuorumCommand),
    /// Make a stopped node the only voter, after the majority of voters was lost forever. Metadata that only the lost
    /// voters had is lost.
    Recover(RecoverArgs),
}

impl QuorumCommand {
    pub(crate) async fn run(self) -> Result<()> {
        match self {
            Self::Asking(command) => command.run().await,
            Self::Recover(args) => args.run().await,
        }
    }
}
