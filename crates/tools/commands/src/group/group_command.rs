//! The commands of `klamm group`.

use anyhow::Result;
use clap::Subcommand;
use tokio::runtime::Runtime;

use super::delete::DeleteArgs;
use super::describe::DescribeArgs;
use super::list::ListArgs;
use super::reset_offsets::ResetOffsetsArgs;

/// Commands for consumer groups.
#[derive(Debug, Subcommand)]
pub enum GroupCommand {
    /// List the groups.
    List(ListArgs),
    /// Show members, committed offsets and lag.
    Describe(DescribeArgs),
    /// Change the committed offsets of a group that has no members.
    ResetOffsets(ResetOffsetsArgs),
    /// Delete groups and their committed offsets. The groups must have no members.
    Delete(DeleteArgs),
}

impl GroupCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::List(args) => runtime.block_on(args.run()),
            Self::Describe(args) => runtime.block_on(args.run()),
            Self::ResetOffsets(args) => runtime.block_on(args.run()),
            Self::Delete(args) => runtime.block_on(args.run()),
        }
    }
}
