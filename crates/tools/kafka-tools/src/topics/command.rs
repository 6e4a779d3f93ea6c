//! The options of `kafka-topics`, and the choice of its action.

use std::process::ExitCode;

use anyhow::Result;

use super::{change, checks, describe, listing};
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::kafka_words::{exit_code, message_of};
use crate::toolkit::options::{OptionSpec, Options, flag, value};
use admin::connection::Connection;

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    flag("list", "List all topics."),
    flag("create", "Create a topic."),
    flag("delete", "Delete a topic."),
    flag("alter", "Add partitions."),
    flag("describe", "Describe topics."),
    value(
        "topic",
        "topic",
        "The topic; a regular expression, except for --create.",
    ),
    value("topic-id", "topic-id", "The id of the topic to describe."),
    value("config", "name=value", "A configuration of the topic to create."),
    value("delete-config", "name", "No longer supported."),
    value("partitions", "# of partitions", "The number of partitions."),
    value(
        "replication-factor",
        "replication factor",
        "The replicas of each partition.",
    ),
    value(
        "replica-assignment",
        "id:id,id:id,...",
        "The brokers of each partition, for --create and --alter.",
    ),
    flag(
        "under-replicated-partitions",
        "Describe only partitions with replicas out of sync.",
    ),
    flag(
        "unavailable-partitions",
        "Describe only partitions whose leader is not available.",
    ),
    flag(
        "under-min-isr-partitions",
        "Describe only partitions with fewer in-sync replicas than min.insync.replicas.",
    ),
    flag(
        "at-min-isr-partitions",
        "Describe only partitions with exactly min.insync.replicas in-sync replicas.",
    ),
    flag(
        "topics-with-overrides",
        "Describe only topics that have configurations of their own.",
    ),
    flag("if-exists", "Alter, delete or describe only if the topic exists."),
    flag("if-not-exists", "Create only if the topic doesn't exist."),
    flag("exclude-internal", "Leave out internal topics."),
    value(
        "partition-size-limit-per-response",
        "maximum number of partitions per response",
        "Accepted without effect.",
    ),
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    checks::check(options)?;
    let connection = connection(options)?;
    let done = execute(options, &connection).await;
    exit_code(done, "Error while executing topic command : ", message_of)
}

async fn execute(options: &Options, connection: &Connection) -> Result<()> {
    if options.has("create") {
        change::create(options, connection).await
    } else if options.has("alter") {
        change::alter(options, connection).await
    } else if options.has("list") {
        listing::list(options, connection).await
    } else if options.has("describe") {
        describe::describe(options, connection).await
    } else {
        change::delete(options, connection).await
    }
}
