//! Builds what `klamm mirror` tells the operator.

use std::cmp::Reverse;
use std::fmt::Display;

use metadata::proto::{MirrorFinding, MirrorSeverity};

/// A text is cut after this many characters, because a part of it may come from the source.
const CHARACTERS_MAX: usize = 1_000;
/// A reply has at most this many findings. A lost source causes one for each partition.
const FINDINGS_MAX: usize = 1_000;
/// The note about a partition that `start --truncate` empties without a cut. The command asks first, as for a cut.
pub const PASSED_BY_SOURCE: &str =
    "all its records are deleted, because the source starts after them. The source may never have had them";
/// The hint of the findings that hold up a move, but are normal before it.
pub(crate) const STOP_CONSUMERS: &str = "before the group moves, stop its consumers on the source";

/// The hint of a note about what `start --truncate` gives up to follow a successor. The command asks first.
pub(crate) const GIVEN_UP: &str = "the mirror follows the source, and gives up what only this cluster has";

/// The findings that rules tell apart. Released nodes and commands know them only by the sentences above, so those
/// are a format, and must not be reworded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meaning {
    /// A start deletes records without a cut.
    PassedBySource,
    /// The group is still in use on the source.
    ActiveOnSource,
    /// The words are only for the operator.
    Other,
}

impl Meaning {
    /// Reads a finding's text and hint.
    #[must_use]
    pub fn parse(text: &str, hint: &str) -> Self {
        match (text, hint) {
            (PASSED_BY_SOURCE, _) | (_, GIVEN_UP) => Self::PassedBySource,
            (_, STOP_CONSUMERS) => Self::ActiveOnSource,
            _ => Self::Other,
        }
    }
}

/// Something that holds nothing up. `hint` is the next step, or empty.
pub fn note(subject: impl Display, text: impl Display, hint: impl Display) -> MirrorFinding {
    new(MirrorSeverity::Note, [&subject, &text, &hint])
}

/// Something that passes by itself, or when the source's clients have stopped.
pub fn waiting(subject: impl Display, text: impl Display, hint: impl Display) -> MirrorFinding {
    new(MirrorSeverity::Waiting, [&subject, &text, &hint])
}

/// Something that only the operator can mend.
pub fn blocking(subject: impl Display, text: impl Display, hint: impl Display) -> MirrorFinding {
    new(MirrorSeverity::Blocking, [&subject, &text, &hint])
}

/// Something that couldn't be looked at (TRUE). It holds up what [`waiting`] holds up.
pub fn unchecked(subject: impl Display, why: impl Display, hint: impl Display) -> MirrorFinding {
    MirrorFinding {
        is_unchecked: true,
        ..waiting(subject, why, hint)
    }
}

/// The highest severity of the findings.
#[must_use]
pub fn worst(findings: &[MirrorFinding]) -> MirrorSeverity {
    findings.iter().map(MirrorFinding::severity).max().unwrap_or_default()
}

/// Puts the gravest findings first, and drops repeated ones and those beyond the limit.
pub fn tidy(findings: &mut Vec<MirrorFinding>) {
    findings.sort_by_cached_key(|finding| (Reverse(finding.severity), finding.subject.clone(), finding.text.clone()));
    findings.dedup();
    if findings.len() > FINDINGS_MAX {
        let more = findings.split_off(FINDINGS_MAX).len();
        findings.push(note(
            "mirror",
            format!("{more} more findings aren't listed"),
            "choose fewer topics with --topics",
        ));
    }
}

fn new(severity: MirrorSeverity, texts: [&dyn Display; 3]) -> MirrorFinding {
    let [subject, text, hint] = texts.map(|text| format!("{:.CHARACTERS_MAX$}", text.to_string()));
    MirrorFinding {
        severity: severity.into(),
        subject,
        text,
        hint,
        is_unchecked: false,
        rewound_group: String::new(),
    }
}

/// The command that deletes this cluster's topic, between backticks.
#[must_use]
pub fn deletion(topic: &str, id: Option<types::TopicId>) -> String {
    let name = types::shell::name(topic);
    match id {
        Some(id) => format!("`klamm topic delete {name} --id={id}`"),
        None => format!("`klamm topic delete {name}`"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sentences_of_release_0_3_keep_their_meaning() {
        let text =
            "all its records are deleted, because the source starts after them. The source may never have had them";
        assert_eq!(Meaning::parse(text, ""), Meaning::PassedBySource);
        let hint = "before the group moves, stop its consumers on the source";
        assert_eq!(Meaning::parse("", hint), Meaning::ActiveOnSource);
        assert_eq!(Meaning::parse("a transaction is open here", ""), Meaning::Other);
    }
}
