//! Words for what a change will do, and for why it has failed.

use admin::error_advice::{Refusal, is_refused_with};
use maud::{Markup, Render};
use types::ErrorCode;

use crate::pages::access::words::capitalized;
use crate::problem::Problem;
use crate::ui::{self, Tone};

/// Says what will be lost.
pub(super) fn warning(text: impl Render) -> Markup {
    ui::note(Tone::Warning, text)
}

/// The problem of a failed request that needs `acl`. It has the broker's own message if there is one, because the
/// advice of the commands names their options.
pub(super) fn refused(error: anyhow::Error, acl: impl Into<String>) -> Problem {
    let message = error.downcast_ref().and_then(Refusal::message).map(str::to_owned);
    let is_open = is_refused_with(&error, ErrorCode::RequestTimedOut);
    match (Problem::from(error), message) {
        (Problem::Failed(text), _) if is_open => Problem::Unreachable(text),
        (Problem::Failed(_), Some(message)) => Problem::Failed(capitalized(&message)),
        (problem, _) => problem.needing(acl),
    }
}
