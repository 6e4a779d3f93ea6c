//! Acknowledgements: those that are queued for one partition, and their outcome.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use anyhow::Error;
use types::ErrorCode;

use crate::error_advice::refusal;

/// The acknowledge type of an offset without a record.
const GAP: i8 = 0;

/// What a member says about a record that it holds. The numbers are those of the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ack {
    /// The record is done.
    Accept = 1,
    /// The record is to be delivered again.
    Release = 2,
    /// The record can't be processed, and is not to be delivered again.
    Reject = 3,
    /// The member needs more time, so the lock starts anew.
    Renew = 4,
}

/// What became of the acknowledgements of one partition in one request. They succeed or fail together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AckResult {
    /// The leader has applied them.
    Acknowledged,
    /// They certainly had no effect.
    Refused(ErrorCode),
    /// They may or may not have been applied.
    Unknown(ErrorCode),
}

impl AckResult {
    /// SHARE-MEMBER-3: only the errors that a leader finds before it writes are refusals. A leader that loses its
    /// leadership or its coordinator during the write doesn't know the result either.
    pub(super) fn of(error: ErrorCode) -> Self {
        const BEFORE_THE_WRITE: [ErrorCode; 8] = [
            ErrorCode::InvalidRecordState,
            ErrorCode::InvalidRequest,
            ErrorCode::ShareSessionNotFound,
            ErrorCode::InvalidShareSessionEpoch,
            ErrorCode::ShareSessionLimitReached,
            ErrorCode::TopicAuthorizationFailed,
            ErrorCode::GroupAuthorizationFailed,
            ErrorCode::UnsupportedVersion,
        ];
        if error.is_none() {
            Self::Acknowledged
        } else if BEFORE_THE_WRITE.contains(&error) {
            Self::Refused(error)
        } else {
            Self::Unknown(error)
        }
    }
}

/// The acknowledgements of one partition in one request, with their result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AckOutcome {
    /// The topic's name.
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// The offsets in ascending order, each with what the caller said about it.
    pub acks: Vec<(i64, Ack)>,
    /// What became of them.
    pub result: AckResult,
}

impl AckOutcome {
    /// The error, unless the leader has applied the acknowledgements.
    pub fn error(&self) -> Option<Error> {
        let (AckResult::Refused(error) | AckResult::Unknown(error)) = self.result else {
            return None;
        };
        let (count, topic, partition) = (self.acks.len(), &self.topic, self.partition);
        let what = format!("acknowledging {count} records of {topic}-{partition}");
        refusal(&what, error.code(), None)
    }
}

/// Neighbouring offsets with the same acknowledge type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct AckRange {
    pub(super) first: i64,
    pub(super) last: i64,
    pub(super) kind: i8,
}

/// The acknowledgements of one partition that go into one request.
#[derive(Debug)]
pub(super) struct Acks {
    topic: Arc<str>,
    asked: BTreeMap<i64, Ack>,
    /// The ranges that the consumer acknowledges by itself, by their first offset.
    unasked: BTreeMap<i64, AckRange>,
}

impl Acks {
    pub(super) fn new(topic: &Arc<str>) -> Self {
        Self {
            topic: Arc::clone(topic),
            asked: BTreeMap::new(),
            unasked: BTreeMap::new(),
        }
    }

    /// Replaces an earlier acknowledgement of this offset.
    pub(super) fn add(&mut self, offset: i64, ack: Ack) {
        self.asked.insert(offset, ack);
    }

    /// Adds offsets that have no record.
    pub(super) fn add_gap(&mut self, offsets: RangeInclusive<i64>) {
        self.add_unasked(offsets, GAP);
    }

    /// Gives back offsets whose records couldn't be read.
    pub(super) fn add_unread(&mut self, offsets: RangeInclusive<i64>) {
        self.add_unasked(offsets, Ack::Release as i8);
    }

    fn add_unasked(&mut self, offsets: RangeInclusive<i64>, kind: i8) {
        let (first, last) = offsets.into_inner();
        if first <= last {
            self.unasked.insert(first, AckRange { first, last, kind });
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.asked.is_empty() && self.unasked.is_empty()
    }

    pub(super) fn has_renewal(&self) -> bool {
        self.asked.values().any(|ack| *ack == Ack::Renew)
    }

    /// The ranges in ascending order, as a request lists them.
    pub(super) fn ranges(&self) -> Vec<AckRange> {
        let mut ranges: Vec<AckRange> = Vec::new();
        for (&offset, &ack) in &self.asked {
            match ranges.last_mut() {
                Some(range) if range.last + 1 == offset && range.kind == ack as i8 => range.last = offset,
                _ => ranges.push(AckRange {
                    first: offset,
                    last: offset,
                    kind: ack as i8,
                }),
            }
        }
        ranges.extend(self.unasked.values());
        ranges.sort_unstable_by_key(|range| range.first);
        ranges
    }

    /// The outcome for the caller, unless the caller has asked for none of the acknowledgements.
    pub(super) fn into_outcome(self, partition: i32, result: AckResult) -> Option<AckOutcome> {
        (!self.asked.is_empty()).then(|| AckOutcome {
            topic: self.topic,
            partition,
            acks: self.asked.into_iter().collect(),
            result,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_of_one_type_form_a_range_and_the_last_word_counts() {
        let mut acks = Acks::new(&"t".into());
        for (offset, ack) in [(7, Ack::Renew), (1, Ack::Accept), (0, Ack::Accept), (2, Ack::Reject)] {
            acks.add(offset, ack);
        }
        acks.add_gap(3..=6);
        assert!(acks.has_renewal());
        acks.add(7, Ack::Reject);
        assert!(!acks.has_renewal());
        let ranges: Vec<_> = acks
            .ranges()
            .iter()
            .map(|one| (one.first, one.last, one.kind))
            .collect();
        assert_eq!(ranges, [(0, 1, 1), (2, 2, 3), (3, 6, 0), (7, 7, 3)]);
        let outcome = acks.into_outcome(0, AckResult::Acknowledged).unwrap();
        assert_eq!(outcome.acks.len(), 4);
        assert!(outcome.error().is_none());
    }

    #[test]
    fn an_error_during_the_write_leaves_the_result_unknown() {
        for error in [ErrorCode::NotLeaderOrFollower, ErrorCode::CoordinatorNotAvailable] {
            assert_eq!(AckResult::of(error), AckResult::Unknown(error));
        }
        let late = ErrorCode::InvalidRecordState;
        assert_eq!(AckResult::of(late), AckResult::Refused(late));
    }
}
