//! How the group tools print the errors of a cluster: to standard output, with the names of Java's exceptions.

use admin::error_advice::{Refusal, is_refused_with};
use anyhow::{Error, Result};
use terminal::output::write_line;
use types::ErrorCode;

use super::listing::GroupType;
use crate::toolkit::kafka_words::{exception_of, message_of, note_advice};
use crate::toolkit::options::UsageError;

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

/// Prints the error that has ended a tool. A `UsageError` is returned instead.
pub(crate) fn print_failure(kind: GroupType, error: Error) -> Result<()> {
    if error.is::<UsageError>() {
        return Err(error);
    }
    let cause = match error.downcast_ref() {
        Some(Wrapped(cause)) => exception_of(cause),
        None => message_of(&error),
    };
    print_error(&format!(
        "Executing {} group command failed due to {cause}",
        kind.name()
    ))?;
    note_advice(&error);
    Ok(())
}
