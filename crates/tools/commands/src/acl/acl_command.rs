//! The commands of `klamm acl`.

use access::Permission;
use anyhow::Result;
use clap::Subcommand;
use tokio::runtime::Runtime;

use super::add::AddArgs;
use super::check::CheckArgs;
use super::select::{ListArgs, Selection};

/// Commands for ACLs.
#[derive(Debug, Subcommand)]
pub enum AclCommand {
    /// List all ACLs, or only those that match the given filters. For a resource, this includes the ACLs of its prefixes and of '*'.
    List(ListArgs),
    /// Allow operations, as in: klamm acl allow alice --consumer --topic orders --group billing
    Allow(AddArgs),
    /// Deny operations, even if another ACL allows them.
    Deny(AddArgs),
    /// Remove the ACLs that `list --exact` shows for the same arguments.
    Remove(Selection),
    /// Show whether a user may perform an operation, and which rule decides it. Exits with 0 if the operation is
    /// allowed.
    Check(CheckArgs),
}

impl AclCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::List(args) => runtime.block_on(args.run()),
            Self::Allow(args) => runtime.block_on(args.run(Permission::Allow)),
            Self::Deny(args) => runtime.block_on(args.run(Permission::Deny)),
            Self::Remove(selection) => runtime.block_on(selection.remove()),
            Self::Check(args) => runtime.block_on(args.run()),
        }
    }
}
