//! The options of `kafka-metadata-quorum`, and the choice of its command.

use std::process::ExitCode;

use anyhow::Result;

use super::{controllers, describe};
use crate::toolkit::connect::{BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, COMMAND_CONFIG};
use crate::toolkit::options::{OptionSpec, Options, Subcommand, flag, subcommand, value};

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    BOOTSTRAP_CONTROLLER,
    COMMAND_CONFIG,
    flag("status", "describe: a summary."),
    flag("replication", "describe: all replicas."),
    flag(
        "human-readable",
        "describe --replication: print times as \"500 ms ago\".",
    ),
    value("controller-id", "id", "remove-controller: the node.").or("i"),
    value("controller-directory-id", "id", "remove-controller: its directory.").or("d"),
    flag("unregister", "remove-controller: also unregister the node."),
    flag("dry-run", "add-controller, remove-controller: only print the change."),
];

#[derive(Clone, Copy)]
enum Command {
    Describe,
    Add,
    Remove,
}

#[rustfmt::skip]
const COMMANDS: [Subcommand<Command>; 3] = [
    subcommand(Command::Describe, "describe", &["status", "replication", "human-readable"]),
    subcommand(Command::Add, "add-controller", &["dry-run"]),
    subcommand(Command::Remove, "remove-controller", &["controller-id", "controller-directory-id", "unregister", "dry-run"]),
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    match options.subcommand(&COMMANDS)? {
        Command::Describe => describe::describe(options).await?,
        Command::Add => controllers::add(options).await?,
        Command::Remove => controllers::remove(options).await?,
    }
    Ok(ExitCode::SUCCESS)
}
