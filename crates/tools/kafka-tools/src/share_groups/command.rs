//! The options of `kafka-share-groups`, and the choice of its action.

use std::process::ExitCode;

use admin::brokers::Brokers;
use admin::connection::Connection;
use anyhow::Result;

use super::{checks, describe, offsets};
use crate::group_tools::delete_groups::delete_groups;
use crate::group_tools::failure::print_failure;
use crate::group_tools::listing::{GroupType, list};
use crate::group_tools::options as shared;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG};
use crate::toolkit::options::{OptionSpec, Options};

const KIND: GroupType = GroupType::Share;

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
    shared::TO_DATETIME,
    shared::TO_EARLIEST,
    shared::TO_LATEST,
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    checks::check(options)?;
    let done = execute(options, &shared::connection(options)?).await;
    done.or_else(|error| print_failure(KIND, error).map(|()| ExitCode::SUCCESS))
}

async fn execute(options: &Options, connection: &Connection) -> Result<ExitCode> {
    let brokers = &mut Brokers::reach(connection).await?;
    if options.has("reset-offsets") {
        return offsets::reset(options, brokers).await;
    }
    if options.has("list") {
        list(KIND, options, brokers).await?;
    } else if options.has("delete-offsets") {
        offsets::delete(options, brokers).await?;
    } else if options.has("describe") {
        describe::describe(&KIND.selected(options, brokers).await?, options, brokers).await?;
    } else {
        let groups = KIND.selected(options, brokers).await?;
        delete_groups(KIND, &groups, brokers).await?.print(KIND)?;
    }
    Ok(ExitCode::SUCCESS)
}
