//! The `klamm quorum` command. Its subcommands send requests to a cluster, except `recover`, which reads the files of
//! a stopped node.

use anyhow::Result;
use clap::Subcommand;
use tokio::runtime::Runtime;

use crate::recover::RecoverArgs;

/// The subcommands of `klamm quorum`.
#[derive(Debug, Subcommand)]
pub(crate) enum QuorumCommand {
    #[command(flatten)]
    Asking(Box<commands::QuorumCommand>),
    /// Make a stopped node the only voter, after the majority of voters was lost forever. Metadata that only the lost
    /// voters had is lost.
    Recover(RecoverArgs),
}

impl QuorumCommand {
    pub(crate) fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::Asking(command) => command.run(runtime),
            Self::Recover(args) => runtime.block_on(args.run()),
        }
    }
}
