//! Decides whether a mirror follows a topic that the source has undeleted or rescued (MIR-9).
//!
//! The successor may have lost records. The leaders find a lost end, as after an unclean election. But a lost beginning
//! would pass for retention, and the mirror would delete the only copy.

use std::ops::Range;

use metadata::proto::MirrorFinding;
use types::Offset;

use crate::finding::{GIVEN_UP, blocking, note};

/// A partition in both clusters.
#[derive(Debug, Clone)]
pub struct SucceededLog {
    /// The offsets of the log here.
    pub own: Range<Offset>,
    /// The successor's log start offset.
    pub source_start: Offset,
}

/// A mirrored topic, and the successor of its source.
#[derive(Debug, Clone)]
pub struct Succession {
    /// A rescue follows a loss of metadata, which the mirror must not copy unasked.
    pub is_rescued: bool,
    /// The partitions here, by index.
    pub logs: Vec<SucceededLog>,
}

impl Succession {
    /// What this cluster would lose by following. It is only a note if the operator `accepts` losses.
    #[must_use]
    pub fn loss(&self, mirror: &str, topic: &str, accepts: bool) -> Option<MirrorFinding> {
        let lost = self
            .logs
            .iter()
            .map(|log| (log.source_start.min(log.own.end).0 - log.own.start.0).max(0));
        let mut texts = Vec::new();
        if let count @ 1.. = lost.fold(0, i64::saturating_add) {
            texts.push(format!(
                "it has returned on the source without {count} of the oldest offsets here"
            ));
        }
        if self.is_rescued {
            texts
                .push("it was rescued on the source, which may have lost configs, ACLs and groups' offsets".to_owned());
        }
        let (subject, text) = (format!("topic {topic}"), texts.join(", and "));
        let which = format!("{mirror} --topics '{}'", regex::escape(topic));
        let hint = format!(
            "`klamm mirror stop {which} --force` keeps them here. `klamm mirror start {which} --truncate` follows the source"
        );
        (!texts.is_empty()).then(|| {
            if accepts {
                note(subject, text, GIVEN_UP)
            } else {
                blocking(subject, text, hint)
            }
        })
    }

    /// The empty logs below which the successor starts. Their leaders have no batch to compare, and would skip its records.
    #[must_use]
    pub fn diverged(&self) -> Vec<i32> {
        let passed = (0..)
            .zip(&self.logs)
            .filter(|(_, log)| log.own.is_empty() && log.source_start < log.own.start);
        passed.map(|(index, _)| index).collect()
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::MirrorSeverity;

    use super::*;
    use crate::finding::Meaning;

    fn undeleted(own: Range<i64>, source_start: i64) -> Succession {
        let (own, source_start) = (Offset(own.start)..Offset(own.end), Offset(source_start));
        Succession {
            is_rescued: false,
            logs: vec![SucceededLog { own, source_start }],
        }
    }

    #[test]
    fn a_lost_beginning_and_a_rescue_need_the_operator() {
        assert_eq!(undeleted(5..9, 5).loss("m", "t", false), None);
        assert_eq!(undeleted(5..5, 7).loss("m", "t", false), None);
        for lossy in [
            undeleted(5..9, 6),
            Succession {
                is_rescued: true,
                ..undeleted(5..9, 5)
            },
        ] {
            assert_eq!(
                lossy.loss("m", "t", false).unwrap().severity(),
                MirrorSeverity::Blocking
            );
            let accepted = lossy.loss("m", "t", true).unwrap();
            assert_eq!(Meaning::parse(&accepted.text, &accepted.hint), Meaning::PassedBySource);
        }
    }

    #[test]
    fn an_empty_log_diverges_from_a_successor_that_has_started_over() {
        assert_eq!(undeleted(5..5, 0).diverged(), [0]);
        assert!(undeleted(5..5, 5).diverged().is_empty());
    }
}
