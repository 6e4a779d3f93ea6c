//! The subcommands of `klamm log`.

use anyhow::Result;
use clap::Subcommand;
use tokio::runtime::Runtime;

use super::list::ListArgs;

/// Commands for the brokers' logs.
#[derive(Debug, Subcommand)]
pub enum LogCommand {
    /// List the logs that brokers have set aside.
    List(ListArgs),
}

impl LogCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::List(args) => runtime.block_on(args.run()),
        }
    }
}
