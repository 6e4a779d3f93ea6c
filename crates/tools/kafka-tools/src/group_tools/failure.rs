//! How the group tools print the errors of a cluster: to standard output, with the names of Java's exceptions.

use std::process::ExitCode;

use admin::error_advice::{Refusal, is_refused_with};
use anyhow::{Error, Result, ensure};
use terminal::program::is_broken_pipe;
use types::ErrorCode;

use super::listing::GroupType;
use crate::toolkit::kafka_words::{exception_of, message_of, note_advice};
use crate::toolkit::options::{Options, UsageError};
use crate::toolkit::report::write_line;

/// Marks an error that is printed with the name of the Java exception as a prefix. Kafka's tools print wrapped
/// exceptions that way.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
struct Wrapped(Error);

/// Makes a refusal appear with the name of its Java exception.
pub(crate) fn wrapped(error: Error) -> Error {
    if error.is::<Refusal>() {
        Wrapped(error).into()
    } else {
        error
    }
}

/// Whether the error, [`wrapped`] or not, says that the group doesn't exist or has another type.
pub(crate) fn is_unknown_group(error: &Error) -> bool {
    let cause = error.downcast_ref().map_or(error, |Wrapped(cause)| cause);
    is_refused_with(cause, ErrorCode::GroupIdNotFound)
}

pub(crate) fn print_error(message: &str) -> Result<()> {
    write_line(&format!("\nError: {message}"))
}

/// A tool has printed why a part of its work failed, and has done the rest.
#[derive(Debug, thiserror::Error)]
#[error("The command has not done all that it was asked for.")]
struct Incomplete;

/// Fails unless the tool has done all its work (TOOL-4).
pub(crate) fn ensure_complete(is_complete: bool) -> Result<()> {
    ensure!(is_complete, Incomplete);
    Ok(())
}

/// Prints the error that has ended a tool. An error for standard error is returned instead.
pub(crate) fn finish(kind: GroupType, options: &Options, done: Result<()>) -> Result<ExitCode> {
    let error = match done {
        Ok(()) => return Ok(ExitCode::SUCCESS),
        Err(error) if error.is::<UsageError>() || error.is::<Incomplete>() || is_broken_pipe(&error) => {
            return Err(error);
        }
        Err(error) => error,
    };
    let cause = match error.downcast_ref() {
        Some(Wrapped(cause)) => exception_of(cause),
        None => message_of(&error),
    };
    print_error(&format!(
        "Executing {} group command failed due to {cause}",
        kind.name()
    ))?;
    note_advice(&error);
    // For two of Kafka's tools, a missing group is a valid answer.
    let is_answer = kind != GroupType::Streams && options.has("describe") && is_unknown_group(&error);
    Ok(if is_answer {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
