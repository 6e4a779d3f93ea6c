//! The options of `kafka-consumer-groups`, and the choice of its action.

use std::process::ExitCode;

use admin::brokers::Brokers;
use admin::connection::Connection;
use anyhow::Result;
use regex::Regex;
use terminal::output::write_line;

use super::{checks, listing, offsets_table, reset, state_tables};
use crate::group_tools::delete_groups::delete_groups;
use crate::group_tools::delete_offsets::delete_offsets;
use crate::group_tools::failure::{ensure_complete, finish};
use crate::group_tools::listing::GroupType;
use crate::group_tools::options as shared;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG};
use crate::toolkit::options::{OptionSpec, Options, optional, value};

const KIND: GroupType = GroupType::Consumer;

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
    shared::TOPIC,
    shared::ALL_TOPICS,
    shared::TIMEOUT,
    shared::MEMBERS,
    shared::OFFSETS,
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
    optional("type", "type", "List the types, or only groups of these types."),
    value(
        "validate-regex",
        "regex",
        "Check whether a regular expression is valid.",
    ),
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    checks::check(options)?;
    if let Some(regex) = options.value("validate-regex")? {
        write_line(&match Regex::new(regex) {
            Ok(_) => format!("The regular expression `{regex}` is valid."),
            Err(error) => format!("The regular expression `{regex}` is invalid: {error}."),
        })?;
        return Ok(ExitCode::SUCCESS);
    }
    finish(KIND, options, execute(options, &shared::connection(options)?).await)
}

async fn execute(options: &Options, connection: &Connection) -> Result<()> {
    let mut brokers = Brokers::reach(connection).await?;
    if options.has("list") {
        listing::list(options, &mut brokers).await
    } else if options.has("describe") {
        let groups = KIND.selected(options, &mut brokers).await?;
        if options.has("members") {
            state_tables::describe_members(&groups, options.has("verbose"), &mut brokers).await
        } else if options.has("state") {
            state_tables::describe_states(&groups, options.has("verbose"), &mut brokers).await
        } else {
            offsets_table::describe_offsets(&groups, options.has("verbose"), &mut brokers).await
        }
    } else if options.has("delete") {
        let groups = KIND.selected(options, &mut brokers).await?;
        let deletion = delete_groups(KIND, &groups, &mut brokers).await?;
        deletion.print(KIND)?;
        ensure_complete(deletion.is_complete())
    } else if options.has("reset-offsets") {
        reset::reset_offsets(options, &mut brokers).await
    } else {
        let topics: Vec<&str> = options.values("topic").collect();
        delete_offsets(options.value("group")?.unwrap_or_default(), &topics, connection).await
    }
}
