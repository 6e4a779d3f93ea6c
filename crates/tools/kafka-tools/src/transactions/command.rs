//! The options of `kafka-transactions`, and the choice of its command.

use std::process::ExitCode;
use std::str::FromStr;

use admin::brokers::Brokers;
use admin::error_advice::Refusal;
use anyhow::{Result, anyhow};
use terminal::output::write_line;

use super::{coordinators, hanging, producers};
use crate::toolkit::columns::tabbed;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::options::{OptionSpec, Options, Subcommand, UsageError, subcommand, value};

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    value("duration-filter", "ms", "list: only transactions older than this."),
    value("transactional-id-pattern", "regex", "list: only ids that match."),
    value("transactional-id", "id", "describe: the transactional id."),
    value("transactionalId", "id", "forceTerminateTransaction: the id."),
    value("topic", "topic", "describe-producers, find-hanging, abort: the topic."),
    value("partition", "number", "The partition of --topic."),
    value(
        "broker-id",
        "id",
        "describe-producers, find-hanging: ask this broker's replicas, not the leaders.",
    ),
    value(
        "max-transaction-timeout",
        "minutes",
        "find-hanging: skip producers that wrote within this time. Default: 15.",
    ),
    value("start-offset", "offset", "abort: the transaction's first offset."),
    value("producer-id", "id", "abort: instead of --start-offset."),
    value("producer-epoch", "epoch", "abort: needed with --producer-id."),
    value("coordinator-epoch", "epoch", "abort: needed with --producer-id."),
];

#[derive(Clone, Copy)]
enum Command {
    List,
    Describe,
    DescribeProducers,
    Abort,
    FindHanging,
    ForceTerminate,
}

/// Each command with its name and its own options.
#[rustfmt::skip]
const COMMANDS: [Subcommand<Command>; 6] = [
    subcommand(Command::List, "list", &["duration-filter", "transactional-id-pattern"]),
    subcommand(Command::Describe, "describe", &["transactional-id"]),
    subcommand(Command::DescribeProducers, "describe-producers", &["topic", "partition", "broker-id"]),
    subcommand(Command::Abort, "abort", &["topic", "partition", "start-offset", "producer-id", "producer-epoch", "coordinator-epoch"]),
    subcommand(Command::FindHanging, "find-hanging", &["topic", "partition", "broker-id", "max-transaction-timeout"]),
    subcommand(Command::ForceTerminate, "forceTerminateTransaction", &["transactionalId"]),
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    let command = options.subcommand(&COMMANDS)?;
    let connection = connection(options)?;
    let brokers = &mut Brokers::reach(&connection).await?;
    let done = match command {
        Command::List => coordinators::list(brokers, options).await,
        Command::Describe => coordinators::describe(brokers, options).await,
        Command::DescribeProducers => producers::describe(brokers, options).await,
        Command::Abort => producers::abort(brokers, options).await,
        Command::FindHanging => hanging::find(brokers, options).await,
        Command::ForceTerminate => coordinators::terminate(brokers, options, connection.timeout()).await,
    };
    match done {
        // Report a broker's error with Klamm's own message, which names the operation and the error code. The message
        // goes to standard error, and only standard output must match Kafka's tool (TOOL-2).
        Err(error) if error.is::<Refusal>() => Err(anyhow!("{error:#}")),
        done => done.map(|()| ExitCode::SUCCESS),
    }
}

pub(super) fn required_text<'a>(options: &'a Options, name: &'a str) -> Result<&'a str> {
    options.value(name)?.ok_or_else(|| missing(name))
}

pub(super) fn required_number<T: FromStr>(options: &Options, name: &str) -> Result<T> {
    options.number(name)?.ok_or_else(|| missing(name))
}

fn missing(name: &str) -> anyhow::Error {
    UsageError::of(format!("Missing required argument --{name}"))
}

/// Formats a time or an offset. The protocol's -1 is printed as `None`.
pub(super) fn or_none(value: i64) -> String {
    if value < 0 {
        "None".to_owned()
    } else {
        value.to_string()
    }
}

pub(super) fn now_ms() -> Result<i64> {
    Ok(i64::try_from(std::time::UNIX_EPOCH.elapsed()?.as_millis())?)
}

pub(super) fn print_table<const N: usize>(head: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> Result<()> {
    let all = std::iter::once(head.map(str::to_owned)).chain(rows);
    write_line(&tabbed(&all.collect::<Vec<_>>()))
}
