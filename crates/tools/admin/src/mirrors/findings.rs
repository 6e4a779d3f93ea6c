//! What a mirror tells the operator. Findings with one cause are folded into one.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use metadata::proto::{MirrorFinding, MirrorSeverity};
use serde::Serialize;
use types::Check;

use super::{counted, some_names};

/// How much a finding holds up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Severity {
    /// It holds nothing up.
    Note,
    /// It passes by itself, or when the source's clients have stopped.
    Waiting,
    /// The operator must act.
    Blocking,
}

/// A fact about one subject. Its texts may come from the source, so a terminal or a page must escape them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// How much it holds up.
    pub severity: Severity,
    /// For example `partition orders-3` or `group billing`.
    pub subject: String,
    /// What was found.
    pub text: String,
    /// The next step, or nothing.
    #[serde(serialize_with = "crate::advice::serialize")]
    pub hint: String,
    /// The subject couldn't be checked, and `text` says why.
    #[serde(skip)]
    pub is_unchecked: bool,
}

impl Finding {
    /// A finding of the command itself.
    pub fn new(
        severity: Severity,
        subject: impl Into<String>,
        text: impl Into<String>,
        hint: impl Into<String>,
    ) -> Self {
        Self {
            severity,
            subject: subject.into(),
            text: text.into(),
            hint: hint.into(),
            is_unchecked: false,
        }
    }

    /// Something that the command couldn't look at (TRUE).
    pub fn unchecked(subject: impl Into<String>, why: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            is_unchecked: true,
            ..Self::new(Severity::Waiting, subject, why, hint)
        }
    }

    /// The kind of subject and the text without its numbers. They are the same for findings with one cause.
    pub fn cause(&self) -> (&str, String) {
        let is_number = |word: &&str| {
            word.chars()
                .all(|letter| letter.is_ascii_digit() || ",.:".contains(letter))
        };
        (
            self.kind_and_name().0,
            self.text.split(' ').filter(|word| !is_number(word)).collect(),
        )
    }

    fn kind_and_name(&self) -> (&str, &str) {
        let parts = self.subject.split_once(' ');
        let named =
            parts.filter(|(kind, _)| ["partition", "topic", "group", "broker", "user", "producer"].contains(kind));
        named.unwrap_or((&self.subject, ""))
    }
}

impl From<MirrorFinding> for Finding {
    fn from(finding: MirrorFinding) -> Self {
        let severity = match MirrorSeverity::try_from(finding.severity) {
            Ok(MirrorSeverity::Note) => Severity::Note,
            Ok(MirrorSeverity::Waiting) => Severity::Waiting,
            Ok(MirrorSeverity::Blocking) | Err(_) => Severity::Blocking,
        };
        Self {
            is_unchecked: finding.is_unchecked,
            ..Self::new(severity, finding.subject, finding.text, finding.hint)
        }
    }
}

/// The findings of a reply.
pub fn findings_of(findings: Vec<MirrorFinding>) -> Vec<Finding> {
    findings.into_iter().map(Finding::from).collect()
}

/// The answer that the findings give. Notes don't count.
pub fn check_of(findings: &[Finding]) -> Check {
    let mut check = Check::default();
    for Finding {
        severity,
        subject,
        text,
        is_unchecked,
        ..
    } in findings
    {
        if *is_unchecked {
            check.miss(subject, text);
        } else if *severity > Severity::Note {
            check.fail(format_args!("{subject}: {text}"));
        }
    }
    check
}

/// The findings with one cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoldedFinding {
    /// How much they hold up.
    pub severity: Severity,
    /// For example `2 partitions (orders-0, orders-1)`.
    pub subject: String,
    /// The text of the first. It says so if the others have other numbers.
    pub text: String,
    /// The next step for the first, or nothing. It says so if the others have their own.
    pub hint: String,
    /// Their subjects couldn't be checked.
    pub is_unchecked: bool,
}

/// Folds the findings with one cause. The gravest come first.
pub fn fold(findings: &[Finding]) -> Vec<FoldedFinding> {
    let mut causes: BTreeMap<_, Vec<&Finding>> = BTreeMap::new();
    for finding in findings {
        // Without a name, only its numbers tell a finding from a like one.
        let own = finding.kind_and_name().1.is_empty().then_some(&finding.text);
        causes
            .entry((Reverse(finding.severity), finding.is_unchecked, finding.cause(), own))
            .or_default()
            .push(finding);
    }
    causes.into_values().filter_map(folded).collect()
}

fn folded(mut like: Vec<&Finding>) -> Option<FoldedFinding> {
    // So `orders-2` comes before `orders-10`.
    like.sort_by_key(|finding| {
        let subject = finding.subject.as_str();
        (
            subject.trim_end_matches(|letter: char| letter.is_ascii_digit()),
            subject.len(),
            subject,
        )
    });
    let first = *like.first()?;
    let (kind, name) = first.kind_and_name();
    let mut names: Vec<&str> = like.iter().map(|finding| finding.kind_and_name().1).collect();
    names.dedup();
    let (mut subject, mut text, mut hint) = (first.subject.clone(), first.text.clone(), first.hint.clone());
    if names.len() > 1 {
        subject = format!("{} ({})", counted(names.len(), kind), some_names(&names));
    }
    if like.iter().any(|other| other.text != first.text) {
        text = format!("{text} (in {name}, and {} more like it)", like.len() - 1);
    }
    if !hint.is_empty() && like.iter().any(|other| other.hint != first.hint) {
        hint = format!("{hint} (for {name}, and likewise for the others)");
    }
    Some(FoldedFinding {
        severity: first.severity,
        subject,
        text,
        hint,
        is_unchecked: first.is_unchecked,
    })
}

#[cfg(test)]
mod tests {
    use types::Answer;

    use super::*;

    #[test]
    fn a_thousand_partitions_with_one_cause_are_one_finding() {
        let behind = |index| {
            Finding::new(
                Severity::Waiting,
                format!("partition t-{index}"),
                format!("{} offsets are left", index + 7),
                "",
            )
        };
        let mut findings: Vec<Finding> = (0..1_000).rev().map(behind).collect();
        findings.push(Finding::new(
            Severity::Blocking,
            "partition t-3",
            "it differs",
            "truncate",
        ));
        let lines: Vec<String> = fold(&findings)
            .iter()
            .map(|one| format!("{}: {}", one.subject, one.text))
            .collect();
        let many = "1,000 partitions (t-0, t-1, t-2, t-3, t-4 and 995 more): 7 offsets are left (in t-0, and 999 more like it)";
        assert_eq!(lines, ["partition t-3: it differs", many]);
    }

    #[test]
    fn findings_give_three_answers() {
        let findings = findings_of(vec![
            mirror::finding::note("user a", "it is missing", ""),
            mirror::finding::unchecked("broker 2", "it is silent", ""),
            mirror::finding::waiting("topic t", "it is behind", ""),
        ]);
        let answers = [1, 2, 3].map(|count| check_of(&findings[..count]).answer());
        assert_eq!(answers, [Answer::Yes, Answer::Unchecked, Answer::No]);
    }

    #[test]
    fn findings_without_a_name_keep_their_numbers() {
        let findings =
            ["broker 1 is silent", "broker 2 is silent"].map(|text| Finding::new(Severity::Note, "source", text, ""));
        assert_eq!(fold(&findings).len(), 2);
    }
}
