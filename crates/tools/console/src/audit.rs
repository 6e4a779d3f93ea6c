//! The log lines that say who has signed in, and who has changed what.
//!
//! Users' text is quoted, escaped and cut, so it can neither forge a line nor fill the log.

use std::net::IpAddr;

use crate::command_line::CommandLine;
use crate::problem::Problem;
use crate::visit::Visit;

/// The most characters of a user's name, which strangers choose.
const NAME_MAX: usize = 128;
const TEXT_MAX: usize = 1000;

/// Logs a sign-in. `user` is empty if it is unknown.
pub(crate) fn signed_in(user: &str, address: IpAddr) {
    tracing::info!(target: "console::server::sign_in", user = ?cut(user, NAME_MAX), %address, "signed in to the console");
}

/// Logs a sign-in that the cluster has refused. The limit on failed sign-ins also limits these lines.
pub(crate) fn refused_sign_in(user: &str, address: IpAddr) {
    tracing::info!(user = cut(user, NAME_MAX), %address, "failed sign-in to the console");
}

/// Logs a change that was sent to the cluster. `outcome` has the notice of a success.
pub(crate) fn change(visit: &Visit, title: &str, command: Option<&CommandLine>, outcome: Result<&str, &Problem>) {
    // The text of a refusal may quote a record.
    let result = match outcome {
        Ok(notice) => notice,
        Err(Problem::Denied(_)) => "denied",
        Err(Problem::Unreachable(_)) => "unknown",
        Err(Problem::Missing(_) | Problem::Failed(_)) => "failed",
    };
    let command = command.filter(|it| !it.is("produce")).map(ToString::to_string);
    tracing::info!(
        user = cut(visit.viewer.user.as_deref().unwrap_or_default(), NAME_MAX),
        address = %visit.address,
        change = cut(title, TEXT_MAX),
        command = command.as_deref().map(|it| cut(it, TEXT_MAX)),
        result = cut(result, TEXT_MAX),
        "change in the console"
    );
}

fn cut(text: &str, letters_max: usize) -> &str {
    text.char_indices()
        .nth(letters_max)
        .map_or(text, |(end, _)| &text[..end])
}
