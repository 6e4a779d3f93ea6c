//! Decides whether a partition has all that its source has.
//!
//! MIR-7: a planned stop succeeds only if all in-sync replicas have every record that the source had at its check. Later
//! writes to the source are reported.

use std::collections::BTreeMap;
use std::ops::Range;

use metadata::proto::{MirrorFinding, MirrorPartition};
use types::{Offset, TimestampMs, TopicPartition};

use crate::finding::{blocking, note, waiting};

/// The offsets of a source's partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SourceOffsets {
    /// Log start offset.
    pub start: Offset,
    /// The high watermark in a fetch, and the log end offset in a check.
    pub end: Offset,
}

/// How close a partition must be to its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Demand {
    /// It has the source's records. The source may have got more since.
    Complete,
    /// It ends where the source ends, without an open transaction.
    Final,
}

/// What the partition lacks. Its status must be newer than `source`.
#[must_use]
pub fn compare_partition(own: &MirrorPartition, source: SourceOffsets, demand: Demand) -> Option<MirrorFinding> {
    if bugs::is_planted(bugs::Bug::MirrorStopsEarly) {
        return None;
    }
    let is_final = demand == Demand::Final;
    let missing = source.end.0.saturating_sub(own.log_end_offset.max(source.start.0));
    let (text, hint) = if own.problem.is_some() {
        return own.problem.clone();
    } else if missing > 0 {
        let is_unserved = own.is_following && own.source_end_offset == Some(own.log_end_offset);
        let hint = "if this lasts, the source holds them back: see to its ISR and min.insync.replicas, or its quotas";
        (
            format!("{missing} offsets aren't copied yet"),
            if is_unserved { hint } else { "" },
        )
    } else if !own.is_following {
        ("its end isn't compared with the source's yet".to_owned(), "")
    } else if own.replicated_offset < Some(source.end.0) {
        (
            "its newest records aren't on enough replicas yet".to_owned(),
            "`klamm cluster describe` shows the replicas",
        )
    } else if own.log_start_offset < source.start.0 {
        ("it still has records that the source has deleted".to_owned(), "")
    } else if is_final && own.log_end_offset > source.end.0 {
        (
            "the source still gets records".to_owned(),
            "stop the producers on the source",
        )
    } else if is_final && own.open_transactions > 0 {
        let hint = "it ends with its producer's commit, or after its transaction.timeout.ms";
        ("a transaction is open on the source".to_owned(), hint)
    } else {
        return None;
    };
    Some(waiting(
        format!("partition {}-{}", own.topic, own.partition),
        text,
        hint,
    ))
}

/// The finding for a partition that has deleted records before it followed its source, and will never get them.
#[must_use]
pub fn missing_start(own: &MirrorPartition, source: SourceOffsets) -> Option<MirrorFinding> {
    let (topic, start) = (&own.topic, own.log_start_offset);
    (start > source.start.0).then(|| {
        blocking(
            format!("partition {topic}-{}", own.partition),
            format!(
                "it lacks the source's offsets {} to {}, which were deleted here",
                source.start,
                start - 1
            ),
            format!(
                "delete them on the source, too. Or run `klamm topic delete {topic}`, and the mirror copies it again"
            ),
        )
    })
}

/// The note for a partition that the source's deletions have overtaken. Neither cluster has these records now.
#[must_use]
pub fn skipped_records(own: &MirrorPartition) -> Option<MirrorFinding> {
    let skipped = own.skipped?;
    Some(note(
        format!("partition {}-{}", own.topic, own.partition),
        format!(
            "the source has deleted {} offsets before they were copied, last {} to {}",
            skipped.count,
            skipped.start,
            skipped.end - 1
        ),
        "consumers here never get these records. The source's retention must cover every pause and outage",
    ))
}

/// The finding for a stopped partition whose source has `count` offsets beyond the stop.
#[must_use]
pub fn late_records(partition: &TopicPartition, count: i64) -> Option<MirrorFinding> {
    let hint = "unless `copy-back` has written them, move the producer that did, and send these records again";
    (count > 0).then(|| {
        blocking(
            format!("partition {partition}"),
            format!("the source has {count} offsets beyond the stop"),
            hint,
        )
    })
}

/// Remembers since when the source's end offsets and commits haven't changed.
#[derive(Debug, Default)]
pub struct Quiet(BTreeMap<String, Seen>);

#[derive(Debug, Clone, Copy)]
struct Seen {
    fingerprint: u64,
    since: TimestampMs,
    has_changed: bool,
}

impl Quiet {
    /// Notes the `fingerprint` that `subject` had at a moment in `during`. Returns `None` if it has been the same for
    /// `quiet_ms`, and otherwise whether it was seen to change.
    pub fn note(
        &mut self,
        subject: &str,
        fingerprint: u64,
        quiet_ms: u32,
        during: &Range<TimestampMs>,
    ) -> Option<bool> {
        let new = Seen {
            fingerprint,
            since: during.end,
            has_changed: false,
        };
        let seen = self.0.entry(subject.to_owned()).or_insert(new);
        if seen.fingerprint != fingerprint {
            *seen = Seen {
                has_changed: true,
                ..new
            };
        }
        (during.start.since(seen.since) < i64::from(quiet_ms)).then_some(seen.has_changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_needs_every_record_on_every_in_sync_replica() {
        let source = SourceOffsets {
            start: Offset(5),
            end: Offset(20),
        };
        let passes = |change: fn(&mut MirrorPartition)| {
            let mut own = MirrorPartition {
                log_start_offset: 5,
                log_end_offset: 20,
                replicated_offset: Some(20),
                is_following: true,
                ..MirrorPartition::default()
            };
            change(&mut own);
            [Demand::Complete, Demand::Final].map(|demand| compare_partition(&own, source, demand).is_none())
        };
        assert_eq!(passes(|_| ()), [true, true]);
        assert_eq!(passes(|own| own.log_end_offset = 21), [true, false]);
        assert_eq!(passes(|own| own.open_transactions = 1), [true, false]);
        assert_eq!(passes(|own| own.log_end_offset = 19), [false, false]);
        assert_eq!(passes(|own| own.replicated_offset = Some(19)), [false, false]);
        assert_eq!(passes(|own| own.replicated_offset = None), [false, false]);
        assert_eq!(passes(|own| own.is_following = false), [false, false]);
        assert_eq!(passes(|own| own.log_start_offset = 0), [false, false]);
    }

    #[test]
    fn the_quiet_time_lies_between_two_equal_answers() {
        let mut quiet = Quiet::default();
        let mut note =
            |fingerprint, from, to| quiet.note("orders", fingerprint, 50, &(TimestampMs(from)..TimestampMs(to)));
        assert_eq!(note(1, 0, 10), Some(false));
        assert_eq!(note(1, 59, 500), Some(false));
        assert_eq!(note(2, 600, 610), Some(true));
        assert_eq!(note(2, 660, 670), None);
    }
}
