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
