//! The options of `kafka-streams-groups`, and the choice of its action.

use std::process::ExitCode;

use admin::brokers::Brokers;
use admin::connection::Connection;
use anyhow::Result;

use super::{changes, checks, describe, topology};
use crate::group_tools::failure::finish;
use crate::group_tools::listing::{GroupType, list};
use crate::group_tools::options as shared;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG};
use crate::toolkit::options::{OptionSpec, Options, flag, value};

pub(super) const KIND: GroupType = GroupType::Streams;

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    shared::LIST,
    shared::DESCRIBE,
    shared::DELETE,
    shared::RESET_OFFSETS,
    shared::DELETE_OFFSETS,
    shared::GROUP,
    shared::ALL_GROUPS,
    OptionSpec {
        name: "input-topic",
        ..shared::TOPIC
    },
    flag("all-input-topics", "Reset or delete the offsets of all source topics."),
    value(
        "delete-internal-topic",
        "topic",
        "Delete this topic after a reset; may be given more than once.",
    ),
    flag(
        "delete-all-internal-topics",
        "Delete the changelog and repartition topics after a reset or with the group.",
    ),
    shared::TIMEOUT,
    shared::MEMBERS,
    shared::OFFSETS,
    flag(
        "topology",
        "Describe the topology, if the cluster stores its description.",
    ),
    shared::VERBOSE,
    shared::STATE,
    shared::DRY_RUN,
    shared::EXECUTE,
    shared::EXPORT,
    shared::TO_OFFSET,
    shared::FROM_FILE,
    shared::TO_DATETIME,
    shared::BY_DURATION,
    shared::TO_EARLIEST,
    shared::TO_LATEST,
    shared::TO_CURRENT,
    shared::SHIFT_BY,
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    checks::check(options)?;
    finish(KIND, options, execute(options, &shared::connection(options)?).await)
}

async fn execute(options: &Options, connection: &Connection) -> Result<()> {
    let brokers = &mut Brokers::reach(connection).await?;
    if options.has("list") {
        return list(KIND, options, brokers).await;
    }
    let groups = KIND.selected(options, brokers).await?;
    if options.has("topology") {
        topology::describe(&groups, brokers).await
    } else if options.has("describe") {
        describe::describe(&groups, options, brokers).await
    } else if options.has("reset-offsets") {
        changes::reset(&groups, options, brokers, connection).await
    } else if options.has("delete") {
        changes::delete(&groups, options, brokers, connection).await
    } else {
        changes::delete_input_offsets(options, brokers, connection).await
    }
}
