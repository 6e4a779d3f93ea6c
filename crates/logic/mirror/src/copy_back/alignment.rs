//! Pairs the records here with their copies on the source, which have the same order and no gaps for markers.
//!
//! ```text
//! here:    100 a   101 b   102 marker   103 aborted   104 marker   105 c   106 d
//! source:  100 a   101 b   102 c                                            ^ the next to copy
//! ```
//!
//! Since the copy, compaction may have removed records on either side. A record without a copy counts as copied only
//! if a later record has one.

use records::{Committed, TimestampType};

/// What the next records of both logs are to each other.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// They are a record and its copy.
    Pair,
    /// The source has removed the copy of the record.
    CopyRemoved,
    /// This cluster has removed the original of the copy.
    OriginalRemoved,
    /// Nothing explains their difference.
    Differ,
}

/// A walk through both logs.
#[derive(Debug)]
pub struct Alignment {
    /// The source's offsets below it are accounted for.
    explained: i64,
    /// Whether this log has a gap since the last pair.
    has_gap: bool,
    /// Whether a record since the last pair has no copy.
    is_unproven: bool,
}

impl Alignment {
    /// Starts at this offset of the source.
    pub fn new(first_copy: i64) -> Self {
        Self {
            explained: first_copy,
            has_gap: false,
            is_unproven: false,
        }
    }

    /// Compares the next records of both logs.
    pub fn step(&mut self, own: &Committed, copy: &Committed) -> Step {
        self.has_gap |= own.follows_gap;
        let is_same = is_copy(own, copy);
        // With gaps in both logs, the older record is probably the one without a partner.
        let comes_first = !self.has_gap || (!is_same && own.record.timestamp <= copy.record.timestamp);
        if copy.record.offset.0 > self.explained && comes_first {
            (self.explained, self.is_unproven) = (self.explained + 1, true);
            Step::CopyRemoved
        } else if is_same {
            *self = Self::new(copy.record.offset.0 + 1);
            Step::Pair
        } else if self.has_gap {
            self.explained += 1;
            Step::OriginalRemoved
        } else {
            Step::Differ
        }
    }

    /// Passes a tombstone on the source that is no copy.
    pub fn pass_deletion(&mut self) {
        self.explained += 1;
    }

    /// After the source's last record: whether exactly the records so far were copied.
    pub fn is_certain(&self, source_end: i64) -> bool {
        !self.is_unproven && self.explained == source_end
    }
}

fn is_copy(own: &Committed, copy: &Committed) -> bool {
    let is_restamped = copy.header.timestamp_type() == TimestampType::LogAppendTime;
    let (own, copy) = (&own.record, &copy.record);
    own.key == copy.key
        && own.value == copy.value
        && own.headers.iter().eq(copy.headers.iter())
        && (is_restamped || own.timestamp == copy.timestamp)
}

#[cfg(test)]
mod tests {
    use records::{Batch, BatchBuilder, NewRecord};
    use types::{Offset, TimestampMs};

    use super::*;

    /// A record for each letter. `_` is an offset that compaction has removed.
    fn log(letters: &str) -> Vec<Committed> {
        let kept = letters.bytes().enumerate().filter(|(_, letter)| *letter != b'_');
        let records = kept.map(|(at, letter)| {
            let record = NewRecord::new(TimestampMs(letter.into()), "key", vec![letter]);
            let bytes = BatchBuilder::new()
                .base_offset(Offset(at as i64))
                .with(record)
                .finish()
                .unwrap();
            let batch = Batch::parse(&bytes).unwrap();
            Committed {
                record: batch.records().unwrap().next().unwrap().unwrap(),
                header: batch.header,
                follows_gap: letters[..at].ends_with('_'),
            }
        });
        records.collect()
    }

    /// The offset of the next record to copy, or `None` for a refusal.
    fn next_to_copy(own: &str, source: &str) -> Option<i64> {
        let (records, copies, mut alignment, mut at) = (log(own), log(source), Alignment::new(0), (0, 0));
        while let Some(copy) = copies.get(at.1) {
            at = match alignment.step(records.get(at.0)?, copy) {
                Step::Pair => (at.0 + 1, at.1 + 1),
                Step::CopyRemoved => (at.0 + 1, at.1),
                Step::OriginalRemoved => (at.0, at.1 + 1),
                Step::Differ => return None,
            };
        }
        alignment
            .is_certain(source.len() as i64)
            .then(|| records[at.0].record.offset.0)
    }

    #[test]
    fn a_second_run_goes_on_after_the_last_copy() {
        for (own, source) in [
            ("abcdef", "abcde"),
            ("aaaaaa", "__aaa"),
            ("a__def", "ade"),
            ("a_c__f", "abcde"),
            ("_b_def", "a_c_e"),
        ] {
            assert_eq!(next_to_copy(own, source), Some(5), "{own} {source}");
        }
        assert_eq!(next_to_copy("abc", "ax"), None);
        assert_eq!(next_to_copy("abc", "__"), None);
    }

    #[test]
    fn no_compaction_makes_it_skip_or_repeat_a_record() {
        // The timestamps ascend in the first log, and don't in the second.
        for letters in ["abcde", "daecb"] {
            let without = |mask: u32| {
                String::from_iter(
                    letters
                        .char_indices()
                        .map(|(at, letter)| if (mask >> at) & 1 == 1 { '_' } else { letter }),
                )
            };
            for mask in 0..1 << 10 {
                let (own, source) = (without(mask) + "fg", without(mask >> 5));
                assert!(matches!(next_to_copy(&own, &source), None | Some(5)), "{own} {source}");
            }
        }
    }
}
