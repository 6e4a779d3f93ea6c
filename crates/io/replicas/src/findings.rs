//! The problems that this broker has found in its logs. `klamm cluster describe` and the metrics show them.

use std::collections::BTreeMap;

use metadata::proto::{Finding, FindingKind};
use parking_lot::Mutex;

const MANY: usize = 20;

/// The current findings, by kind and subject. The subject is the name of a replica or the path of a directory.
#[derive(Debug, Default)]
pub struct Findings(Mutex<BTreeMap<(FindingKind, String), Vec<Finding>>>);

impl Findings {
    /// Replaces the findings of one kind about `subject`. An empty list withdraws them.
    pub fn set(&self, kind: FindingKind, subject: &str, mut findings: Vec<Finding>) {
        findings.iter_mut().for_each(|finding| finding.set_kind(kind));
        let (key, mut all) = ((kind, subject.to_owned()), self.0.lock());
        if findings.is_empty() {
            all.remove(&key);
        } else {
            all.insert(key, findings);
        }
    }

    /// The number of findings of one kind.
    #[must_use]
    pub fn count(&self, kind: FindingKind) -> usize {
        let all = self.0.lock();
        let of_kind = all.iter().filter(|((other, _), _)| *other == kind);
        of_kind.map(|(_, findings)| findings.len()).sum()
    }

    /// Whether there are so many findings that a log line for each would flood the log.
    pub(crate) fn are_many(&self) -> bool {
        self.0.lock().len() >= MANY
    }

    /// All findings, ordered by kind and subject.
    #[must_use]
    pub fn all(&self) -> Vec<Finding> {
        self.0.lock().values().flatten().cloned().collect()
    }
}
