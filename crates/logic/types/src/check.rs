//! The result of every check that can say "complete", "caught up", "safe" or "healthy" (TRUE).

use std::fmt::{self, Display};

use serde::Serialize;

/// An error names at most this many faults and unchecked things.
const NAMED_MAX: usize = 5;

/// What a check says. Of several answers, the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Answer {
    /// The check has looked at everything, and found no fault.
    Yes,
    /// It has found no fault, but couldn't look at everything.
    Unchecked,
    /// It has found a fault.
    No,
}

/// Something that a check couldn't look at.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Unchecked {
    /// For example "the offsets of group billing".
    pub what: String,
    /// The cause, and the next step if there is one.
    pub why: String,
}

/// The answer of a check, with its reasons. It begins as yes, and can only get worse.
///
/// Flattened into a command's JSON, it adds `answer` and `unchecked`. Each command has its own form for the faults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, thiserror::Error)]
#[must_use]
pub struct Check {
    answer: Answer,
    #[serde(skip)]
    faults: Vec<String>,
    unchecked: Vec<Unchecked>,
}

impl Check {
    /// Notes a fault.
    pub fn fail(&mut self, fault: impl Display) {
        self.answer = Answer::No;
        self.faults.push(fault.to_string());
    }

    /// Notes something that the answer depends on, and that couldn't be looked at.
    pub fn miss(&mut self, what: impl Display, why: impl Display) {
        self.answer = self.answer.max(Answer::Unchecked);
        self.unchecked.push(Unchecked {
            what: what.to_string(),
            why: format!("{why:#}"),
        });
    }

    /// Like [`Result::ok`], but notes the error. A check uses it for everything that it asks or reads.
    pub fn look<T>(&mut self, what: impl Display, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|why| self.miss(what, why)).ok()
    }

    /// Adds the result of a part of the check.
    pub fn merge(&mut self, part: Self) {
        self.answer = self.answer.max(part.answer);
        self.faults.extend(part.faults);
        self.unchecked.extend(part.unchecked);
    }

    /// Yes, no, or couldn't check.
    #[must_use]
    pub fn answer(&self) -> Answer {
        self.answer
    }

    /// Whether everything was looked at, and is well.
    #[must_use]
    pub fn is_yes(&self) -> bool {
        self.answer == Answer::Yes
    }

    /// The reasons for a no.
    #[must_use]
    pub fn faults(&self) -> &[String] {
        &self.faults
    }

    /// What wasn't looked at.
    #[must_use]
    pub fn unchecked(&self) -> &[Unchecked] {
        &self.unchecked
    }

    /// Ends a command: only yes exits with 0.
    ///
    /// # Errors
    ///
    /// The check itself, which displays its reasons.
    pub fn into_result(self) -> Result<(), Self> {
        if self.is_yes() { Ok(()) } else { Err(self) }
    }
}

impl Default for Check {
    fn default() -> Self {
        Self {
            answer: Answer::Yes,
            faults: Vec::new(),
            unchecked: Vec::new(),
        }
    }
}

impl Display for Unchecked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "couldn't check {}: {}", self.what, self.why)
    }
}

impl Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let unchecked = self.unchecked.iter().map(Unchecked::to_string);
        let reasons = self.faults.iter().cloned().chain(unchecked);
        f.write_str(&reasons.take(NAMED_MAX).collect::<Vec<_>>().join("; "))?;
        match (self.faults.len() + self.unchecked.len()).saturating_sub(NAMED_MAX) {
            0 => Ok(()),
            more => write!(f, "; and {more} more"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_not_looked_at_is_named_and_is_no_yes() {
        let mut check = Check::default();
        assert_eq!(check.look("node 1", Ok::<_, &str>(7)), Some(7));
        assert_eq!(check.clone().into_result(), Ok(()));
        assert_eq!(check.look("node 2", Err::<i32, _>("no response")), None);
        assert_eq!(check.answer(), Answer::Unchecked);
        let error = check.into_result().unwrap_err();
        assert_eq!(error.to_string(), "couldn't check node 2: no response");
    }

    #[test]
    fn a_fault_outweighs_what_was_not_looked_at() {
        let (mut check, mut part) = (Check::default(), Check::default());
        check.fail("t-0 is offline");
        for node in 0..6 {
            part.miss(node, "no response");
        }
        check.merge(part);
        assert_eq!((check.answer(), check.unchecked().len()), (Answer::No, 6));
        let text = check.to_string();
        assert!(text.starts_with("t-0 is offline; ") && text.ends_with("; and 2 more"));
    }
}
