//! The options of `kafka-consumer-groups`, and the choice of its action.

use std::process::ExitCode;

use anyhow::{Error, Result};
use regex::Regex;

use super::{checks, delete, listing, offsets_table, reset, state_tables};
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::kafka_words::{exception_of, message_of, note_advice};
use crate::toolkit::options::{OptionSpec, Options, UsageError, flag, optional, value};
use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::output::write_line;

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    value("group", "consumer group", "The group; may be given more than once."),
    value(
        "topic",
        "topic",
        "The topic whose offsets are reset or deleted, or some of its partitions as in topic:0,1; may be given more than once.",
    ),
    flag("all-topics", "Reset the offsets of all topics of the group."),
    flag("list", "List the groups."),
    flag("describe", "Describe groups with their offsets and lag."),
    flag("all-groups", "Select all groups."),
    flag("delete", "Delete groups with their offsets."),
    value("timeout", "timeout (ms)", "How long to wait for an answer."),
    flag("reset-offsets", "Reset the offsets of groups without members."),
    flag("delete-offsets", "Delete offsets of topics."),
    flag("dry-run", "Only show the new offsets."),
    flag("execute", "Commit the new offsets."),
    flag("export", "Print the new offsets as CSV."),
    value("to-offset", "offset", "To this offset."),
    value("from-file", "path to CSV file", "To the offsets in a file."),
    value("to-datetime", "datetime", "To a time: YYYY-MM-DDThh:mm:ss.sss."),
    value("by-duration", "duration", "To this long ago: PnDTnHnMnS."),
    flag("to-earliest", "To the oldest record."),
    flag("to-latest", "After the last record."),
    flag("to-current", "To the committed offset."),
    value(
        "shift-by",
        "number-of-offsets",
        "Forward by this many records, or back if negative.",
    ),
    flag("members", "Describe the members."),
    flag("verbose", "Describe more details."),
    flag("offsets", "Describe the offsets."),
    optional(
        "state",
        "state",
        "Describe or list the state, or list only groups in these states.",
    ),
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
    let connection = connection(options)?;
    let connection = match options.number::<u64>("timeout")? {
        Some(millis) => connection.redirected(connection.bootstrap(), std::time::Duration::from_millis(millis)),
        None => connection,
    };
    match execute(options, &connection).await {
        Ok(()) => {}
        Err(error) if error.is::<UsageError>() => return Err(error),
        Err(error) => {
            let cause = match error.downcast_ref::<Wrapped>() {
                Some(Wrapped(cause)) => exception_of(cause),
                None => message_of(&error),
            };
            print_error(&format!("Executing consumer group command failed due to {cause}"))?;
            note_advice(&error);
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn execute(options: &Options, connection: &Connection) -> Result<()> {
    let mut brokers = Brokers::reach(connection).await?;
    if options.has("list") {
        listing::list(options, &mut brokers).await
    } else if options.has("describe") {
        let groups = listing::selected_groups(options, &mut brokers).await?;
        if options.has("members") {
            state_tables::describe_members(&groups, options.has("verbose"), &mut brokers).await
        } else if options.has("state") {
            state_tables::describe_states(&groups, options.has("verbose"), &mut brokers).await
        } else {
            offsets_table::describe_offsets(&groups, options.has("verbose"), &mut brokers, connection).await
        }
    } else if options.has("delete") {
        let groups = listing::selected_groups(options, &mut brokers).await?;
        delete::delete_groups(&groups, &mut brokers).await
    } else if options.has("reset-offsets") {
        reset::reset_offsets(options, connection).await
    } else {
        delete::delete_offsets(options, connection).await
    }
}

/// Marks an error that is printed with the name of the Java exception as a prefix. Kafka's tool prints wrapped
/// exceptions that way.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
pub(super) struct Wrapped(pub(super) Error);

pub(super) fn print_error(message: &str) -> Result<()> {
    write_line(&format!("\nError: {message}"))
}
