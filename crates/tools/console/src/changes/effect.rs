//! Words for what a change will do, and for why it has failed.

use admin::error_advice::{Refusal, is_refused_with};
use maud::{Markup, Render, html};
use types::ErrorCode;

use super::form::Form;
use crate::problem::Problem;
use crate::ui::form::checkbox;
use crate::ui::{self, Tone};

/// Says what will be lost.
pub(super) fn warning(text: impl Render) -> Markup {
    ui::note(Tone::Warning, text)
}

/// Says so if the cluster has no dry run of the change.
pub(super) fn unless_checked(is_checked: bool) -> Markup {
    html! { @if !is_checked { p.muted { "This cluster can't check the change in advance, and may still refuse it." } } }
}

/// A checkbox for a preview. Its id keeps it apart from the others when the script renews the preview.
pub(super) fn consent(form: &Form<'_>, key: &str, label: &str) -> Markup {
    html! { div id={ "consent-" (key) } { (checkbox(key, label, form.is_on(key))) } }
}

/// The problem of a failed request that needs `acl`. It has the broker's own message if there is one, because the
/// advice of the commands names their options.
pub(super) fn refused(error: anyhow::Error, acl: impl Into<String>) -> Problem {
    let message = error.downcast_ref().and_then(Refusal::message).map(str::to_owned);
    let is_open = is_refused_with(&error, ErrorCode::RequestTimedOut);
    match (Problem::from(error), message) {
        (Problem::Failed(text), _) if is_open => Problem::Unreachable(text),
        (Problem::Failed(_), Some(message)) => Problem::Failed(format!("The cluster refuses this: {message}")),
        (problem, _) => problem.needing(acl),
    }
}
