//! Why the group is behind: the diagnosis of `klamm group describe`, with links.

use admin::groups::{Cause, CauseKind};
use maud::{Markup, html};

use super::answer::GroupAnswer;
use super::partitions::record;
use crate::ui::{self, Icon, Tone, format};
use crate::url::Url;
use crate::visit::Visit;

/// One note for each cause, and one for what wasn't checked.
pub(super) fn causes(visit: &Visit, answer: &GroupAnswer) -> Markup {
    let diagnosis = &answer.sampled.diagnosis;
    let unchecked = html! { @for what in &diagnosis.unchecked { div { "Not checked: " (what) } } };
    html! {
        @for cause in &diagnosis.causes { (note(visit, &answer.description.group, cause)) }
        @if !diagnosis.unchecked.is_empty() { (ui::note(Tone::Plain, unchecked)) }
    }
}

fn note(visit: &Visit, group: &str, cause: &Cause) -> Markup {
    let link = match (cause.kind, cause.partitions.first()) {
        (CauseKind::StuckPartition, Some(at)) => html! {
            a href=(record(&at.topic, at.partition, at.offset)) { "Show the record" }
        },
        (CauseKind::OpenTransaction | CauseKind::PendingOffsets, _) => {
            html! { a href=(Url::parse("/transactions")) { "Show the transactions" } }
        }
        (CauseKind::TopicNotRead, Some(at)) => {
            let parameters = [("group", group), ("topic", at.topic.as_str())];
            ui::action(
                visit,
                "delete-offsets",
                &parameters,
                Icon::Trash,
                "Delete these offsets",
            )
        }
        _ => html! {},
    };
    let tone = if matches!(cause.kind, CauseKind::CatchingUp | CauseKind::NoMembers) {
        Tone::Plain
    } else {
        Tone::Warning
    };
    let text = html! { div.cause { strong { (cause.problem) } div { (format::prose(&cause.next)) } (link) } };
    ui::note(tone, text)
}
