//! The klamm binary. It runs `klamm server`, `klamm dev` and the admin commands. Started under the name of one of
//! Kafka's tools, such as `kafka-topics.sh`, it acts as that tool.

#[cfg(test)]
mod advice_tests;
mod allocator;
mod bucket_command;
mod command;
#[cfg(test)]
mod commands_page;
mod container;
mod controller_admins;
mod controller_listener;
mod data_threads;
mod dev;
mod error_text;
mod examples;
mod first_users_file;
mod first_version_file;
mod http;
mod kafka_format;
mod leading_options;
mod listening;
mod load_watch;
mod logging;
#[cfg(test)]
mod manual;
mod memory_watch;
mod metrics;
mod mounts;
mod node;
mod node_console;
mod node_registry;
mod node_tools;
mod one_cluster;
mod open_files;
mod pod_secrets;
mod quorum_command;
mod recover;
mod server;
mod settings;
mod sockets;
mod static_resolver;
mod strimzi;
mod systemd;

use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

/// Klamm: an event-streaming cluster that every Kafka client knows how to use.
#[derive(Debug, Parser)]
#[command(name = "klamm", version, about, propagate_version = true, after_help = format!("{}\n{}", kafka_tools::HELP, node_tools::help()))]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a node: broker, controller, or both.
    Server(server::ServerArguments),
    /// Run a cluster of several nodes on this machine, for development and tests.
    Dev(dev::DevArguments),
    #[command(flatten)]
    Operator(Box<command::Command>),
}

fn main() -> ExitCode {
    allocator::set_up(u64::MAX);
    static_resolver::set_up();
    terminal::program::begin();
    if let Some(called) = kafka_tools::called(std::env::args_os()) {
        return called.run();
    }
    if let Some(called) = node_tools::called(std::env::args_os()) {
        return called.run();
    }
    let words = leading_options::move_behind_command(std::env::args_os().collect(), &Arguments::command());
    let matches = match Arguments::command().try_get_matches_from(&words) {
        Ok(matches) => matches,
        // Only a call for help spends time on the examples.
        Err(error) if error.kind() == ErrorKind::DisplayHelp => {
            examples::attach("klamm", Arguments::command()).get_matches_from(&words)
        }
        Err(error) => error.exit(),
    };
    let arguments = Arguments::from_arg_matches(&matches);
    let arguments = arguments.unwrap_or_else(|error| error.format(&mut Arguments::command()).exit());
    match arguments.command {
        Command::Server(arguments) => server::run(&arguments),
        Command::Dev(arguments) => dev::run(arguments),
        Command::Operator(command) => command::run(*command, &matches, Arguments::command()),
    }
}
