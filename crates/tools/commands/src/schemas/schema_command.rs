//! The commands of `klamm schema`.

use anyhow::Result;
use clap::Subcommand;
use tokio::runtime::Runtime;

use super::change::{CompatibilityArgs, DeleteArgs, NewSchemaArgs};
use super::show::{DescribeArgs, DiffArgs, ListArgs};

/// Commands for schemas.
#[derive(Debug, Subcommand)]
pub enum SchemaCommand {
    /// Add a file as the next version of a subject, unless the subject has this schema.
    Register(NewSchemaArgs),
    /// Check whether a file could be registered, and exit with code 1 if not.
    Check(NewSchemaArgs),
    /// List the subjects with their latest versions.
    List(ListArgs),
    /// Show a version of a subject, or the schema with an id.
    Describe(DescribeArgs),
    /// Compare two versions of a subject, or a version and a file.
    Diff(DiffArgs),
    /// Show or set the compatibility level of a subject or of the registry.
    Compatibility(CompatibilityArgs),
    /// Delete a subject or one version. Its records stay readable, unless the deletion is permanent.
    Delete(DeleteArgs),
}

impl SchemaCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::Register(args) => runtime.block_on(args.register()),
            Self::Check(args) => runtime.block_on(args.check()),
            Self::List(args) => runtime.block_on(args.run()),
            Self::Describe(args) => runtime.block_on(args.run()),
            Self::Diff(args) => runtime.block_on(args.run()),
            Self::Compatibility(args) => runtime.block_on(args.run()),
            Self::Delete(args) => runtime.block_on(args.run()),
        }
    }
}
