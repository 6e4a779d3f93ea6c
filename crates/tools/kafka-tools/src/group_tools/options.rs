//! The options that several of the group tools have.

use std::time::Duration;

use admin::connection::Connection;
use anyhow::Result;

use crate::toolkit::connect;
use crate::toolkit::options::{OptionSpec, Options, flag, optional, value};

pub(crate) const LIST: OptionSpec = flag("list", "List the groups.");
pub(crate) const DESCRIBE: OptionSpec = flag("describe", "Describe groups with their offsets and lag.");
pub(crate) const DELETE: OptionSpec = flag("delete", "Delete groups with their offsets.");
pub(crate) const RESET_OFFSETS: OptionSpec = flag("reset-offsets", "Reset the offsets of groups without members.");
pub(crate) const DELETE_OFFSETS: OptionSpec = flag("delete-offsets", "Delete offsets of topics.");

pub(crate) const GROUP: OptionSpec = value("group", "group", "The group; may be given more than once.");
pub(crate) const ALL_GROUPS: OptionSpec = flag("all-groups", "Select all groups.");
pub(crate) const TOPIC: OptionSpec = value(
    "topic",
    "topic",
    "The topic whose offsets are reset or deleted, or some of its partitions as in topic:0,1; may be given more than once.",
);
pub(crate) const ALL_TOPICS: OptionSpec = flag("all-topics", "Reset the offsets of all topics of the group.");
pub(crate) const TIMEOUT: OptionSpec = value("timeout", "timeout (ms)", "How long to wait for an answer.");

pub(crate) const MEMBERS: OptionSpec = flag("members", "Describe the members.");
pub(crate) const OFFSETS: OptionSpec = flag("offsets", "Describe the offsets.");
pub(crate) const VERBOSE: OptionSpec = flag("verbose", "Describe more details.");
pub(crate) const STATE: OptionSpec = optional(
    "state",
    "state",
    "Describe or list the state, or list only groups in these states.",
);

pub(crate) const DRY_RUN: OptionSpec = flag("dry-run", "Only show the new offsets.");
pub(crate) const EXECUTE: OptionSpec = flag("execute", "Commit the new offsets.");
pub(crate) const EXPORT: OptionSpec = flag("export", "Print the new offsets as CSV.");
pub(crate) const TO_OFFSET: OptionSpec = value("to-offset", "offset", "To this offset.");
pub(crate) const FROM_FILE: OptionSpec = value("from-file", "path to CSV file", "To the offsets in a file.");
pub(crate) const TO_DATETIME: OptionSpec = value("to-datetime", "datetime", "To a time: YYYY-MM-DDThh:mm:ss.sss.");
pub(crate) const BY_DURATION: OptionSpec = value("by-duration", "duration", "To this long ago: PnDTnHnMnS.");
pub(crate) const TO_EARLIEST: OptionSpec = flag("to-earliest", "To the oldest record.");
pub(crate) const TO_LATEST: OptionSpec = flag("to-latest", "After the last record.");
pub(crate) const TO_CURRENT: OptionSpec = flag("to-current", "To the committed offset.");
pub(crate) const SHIFT_BY: OptionSpec = value(
    "shift-by",
    "number-of-offsets",
    "Forward by this many records, or back if negative.",
);

/// The connection for these options, with `--timeout`.
pub(crate) fn connection(options: &Options) -> Result<Connection> {
    let connection = connect::connection(options)?;
    Ok(match options.number::<u64>("timeout")? {
        Some(millis) => connection.redirected(connection.bootstrap(), Duration::from_millis(millis)),
        None => connection,
    })
}
