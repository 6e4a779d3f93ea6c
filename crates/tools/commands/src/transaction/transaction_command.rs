//! The commands of `klamm transaction`.

use anyhow::Result;
use clap::Subcommand;
use tokio::runtime::Runtime;

use super::abort::AbortArgs;
use super::describe::DescribeArgs;
use super::find_hanging::FindHangingArgs;
use super::list::ListArgs;

/// Commands for transactions.
#[derive(Debug, Subcommand)]
pub enum TransactionCommand {
    /// List the transactional ids with their states.
    List(ListArgs),
    /// Show the producer, the age and the partitions of transactions.
    Describe(DescribeArgs),
    /// Find transactions that block consumers, and that no coordinator will end.
    FindHanging(FindHangingArgs),
    /// Abort the open transaction of an id and fence its producer, or abort a hanging transaction in one partition.
    Abort(AbortArgs),
}

impl TransactionCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::List(args) => runtime.block_on(args.run()),
            Self::Describe(args) => runtime.block_on(args.run()),
            Self::FindHanging(args) => runtime.block_on(args.run()),
            Self::Abort(args) => runtime.block_on(args.run()),
        }
    }
}
