//! A schema's text, with its changes marked.

use admin::printable::printable_lines;
use admin::schemas::Change;
use maud::{Markup, html};

use crate::ui::format;

/// The most lines of a schema on a page.
const LINES_MAX: usize = 3000;
/// The unchanged lines that a dialog shows on each side of a change.
const CONTEXT: usize = 2;

/// The text in a box.
pub(super) fn all_lines(lines: &[(Change, String)]) -> Markup {
    html! {
        div.schema-text.mono {
            @for (change, line) in lines.iter().take(LINES_MAX) {
                @match change {
                    Change::Kept => div { (printable_lines(line)) },
                    Change::Removed => del.bad { (printable_lines(line)) },
                    Change::Added => ins.good { (printable_lines(line)) },
                }
            }
        }
        @if lines.len() > LINES_MAX { p.muted { "These are the first " (format::exact(LINES_MAX)) " of " (format::exact(lines.len())) " lines." } }
    }
}

/// How many lines were added and removed.
pub(super) fn counts(lines: &[(Change, String)]) -> String {
    let count = |change: Change| lines.iter().filter(|line| line.0 == change).count();
    format!(
        "{} added, {} removed",
        format::plural(count(Change::Added), "line"),
        count(Change::Removed)
    )
}

/// Only the changes since `version`, with the lines around them.
pub(crate) fn changed_lines(version: i32, lines: &[(Change, String)]) -> Markup {
    let (mut shown, gap) = (Vec::new(), (Change::Kept, "…".to_owned()));
    for (at, line) in lines.iter().enumerate() {
        let near = &lines[at.saturating_sub(CONTEXT)..lines.len().min(at + CONTEXT + 1)];
        if near.iter().any(|it| it.0 != Change::Kept) {
            shown.push(line.clone());
        } else if shown.last() != Some(&gap) {
            shown.push(gap.clone());
        }
    }
    html! { p { "Compared with version " (version) ": " (counts(lines)) "." } (all_lines(&shown)) }
}
