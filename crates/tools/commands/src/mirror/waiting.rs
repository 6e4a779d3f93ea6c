//! Shows what a command waits for, without repeating itself.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use admin::mirrors::{Finding, Severity};
use terminal::output::note;
use terminal::progress::Progress;

use super::report::findings_text;

/// Other causes are shown at most this often, because they come and go under load.
const ON_CHANGE: Duration = Duration::from_secs(2);
/// The same causes are shown again after this time, with their current numbers.
const REMINDER: Duration = Duration::from_secs(15);

/// The display of a wait, on standard error.
#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) progress: Progress,
    shown: Option<(Instant, BTreeSet<String>)>,
}

impl Waiting {
    pub(super) fn begin() -> Self {
        Self {
            progress: Progress::begin(),
            shown: None,
        }
    }

    pub(super) fn show(&mut self, findings: &[Finding]) {
        let holding: Vec<Finding> = findings
            .iter()
            .filter(|finding| finding.severity > Severity::Note)
            .cloned()
            .collect();
        let causes: BTreeSet<String> = holding.iter().map(|finding| finding.cause().1).collect();
        let is_due = |(at, shown): &(Instant, BTreeSet<String>)| {
            at.elapsed() >= if *shown == causes { REMINDER } else { ON_CHANGE }
        };
        if !holding.is_empty() && self.shown.as_ref().is_none_or(is_due) {
            self.progress.clear();
            note(&format!("{}\n", findings_text(&holding)));
            self.shown = Some((Instant::now(), causes));
        }
    }
}
