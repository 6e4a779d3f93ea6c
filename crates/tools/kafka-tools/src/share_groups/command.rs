//! The options of `kafka-share-groups`, and the choice of its action.

use std::process::ExitCode;

use admin::brokers::Brokers;
use admin::connection::Connection;
use anyhow::Result;

use super::{checks, describe, offsets};
use crate::group_tools::delete_groups::delete_groups;
use crate::group_tools::failure::{ensure_complete, finish};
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
    shared::EXPORT,
    shared::TO_OFFSET,
    shared::FROM_FILE,
    shared::TO_DATETIME,
    shared::TO_EARLIEST,
    shared::TO_LATEST,
    shared::TO_CURRENT,
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    checks::check(options)?;
    finish(KIND, options, execute(options, &shared::connection(options)?).await)
}

async fn execute(options: &Options, connection: &Connection) -> Result<()> {
    let brokers = &mut Brokers::reach(connection).await?;
    if options.has("reset-offsets") {
        offsets::reset(options, brokers).await
    } else if options.has("list") {
        list(KIND, options, brokers).await
    } else if options.has("delete-offsets") {
        offsets::delete(options, brokers).await
    } else if options.has("describe") {
        describe::describe(&KIND.selected(options, brokers).await?, options, brokers).await
    } else {
        let groups = KIND.selected(options, brokers).await?;
        let deletion = delete_groups(KIND, &groups, brokers).await?;
        deletion.print(KIND)?;
        ensure_complete(deletion.is_complete())
    }
}
