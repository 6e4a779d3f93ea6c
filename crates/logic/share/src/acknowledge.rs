//! A member's acknowledgements for one partition. They are all checked first, and then all applied or none.

use std::fmt;
use std::ops::Range;

use types::{ErrorCode, Offset, TimestampMs};

use crate::range::{DeadLetterCause, InFlight, State};
use crate::share_partition::SharePartition;
use crate::stored::WriteProgress;

/// What a member says about a record, with Kafka's codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AckType {
    /// There is no record at this offset.
    Gap = 0,
    /// The record is processed.
    Accept = 1,
    /// The record is to be delivered again.
    Release = 2,
    /// The record can't be processed.
    Reject = 3,
    /// The member needs the full time of a lock once more (KIP-1222).
    Renew = 4,
}

impl AckType {
    fn from_code(code: i8) -> Option<Self> {
        [Self::Gap, Self::Accept, Self::Release, Self::Reject, Self::Renew]
            .into_iter()
            .find(|kind| *kind as i8 == code)
    }
}

/// Acknowledgements for adjacent offsets, as a request has them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AckBatch<'a> {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// The codes of [`AckType`]: one for each offset, or one for all.
    pub types: &'a [i8],
}

/// Why a partition's acknowledgements are refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AckRefusal {
    /// The batches overlap, or aren't in ascending order.
    OutOfOrder,
    /// A batch has neither one type nor one for each offset.
    WrongNumberOfTypes,
    /// A type is unknown, or is a renewal in a request without IsRenewAck.
    InvalidType(i8),
    /// This offset is above all records in flight.
    BeyondWindow(Offset),
    /// The member doesn't hold the record at this offset (SHR-2).
    NotHeld(Offset),
    /// The group's settings forbid renewals.
    RenewalDisabled,
}

impl AckRefusal {
    /// Kafka's error code.
    #[must_use]
    pub fn code(self) -> ErrorCode {
        match self {
            Self::OutOfOrder | Self::WrongNumberOfTypes | Self::InvalidType(_) | Self::BeyondWindow(_) => {
                ErrorCode::InvalidRequest
            }
            Self::NotHeld(_) | Self::RenewalDisabled => ErrorCode::InvalidRecordState,
        }
    }
}

impl fmt::Display for AckRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OutOfOrder => f.write_str("The acknowledged ranges must ascend and must not overlap."),
            Self::WrongNumberOfTypes => f.write_str("A range needs one acknowledge type, or one for each offset."),
            Self::InvalidType(code) => write!(f, "This request can't have the acknowledge type {code}."),
            Self::BeyondWindow(offset) => write!(f, "Offset {offset} is above all records in flight."),
            Self::NotHeld(offset) => write!(
                f,
                "This member doesn't hold the record at offset {offset}. Its lock may have run out."
            ),
            Self::RenewalDisabled => f.write_str("The group has share.renew.acknowledge.enable=false."),
        }
    }
}

/// Checks the form of one partition's acknowledgements. `is_renew_ack` is the request's field of this name.
///
/// # Errors
/// The first three variants of [`AckRefusal`].
pub fn check_batches(batches: &[AckBatch<'_>], is_renew_ack: bool) -> Result<(), AckRefusal> {
    let is_valid = |code: i8| AckType::from_code(code).is_some_and(|kind| is_renew_ack || kind != AckType::Renew);
    let mut previous = Offset(-1);
    for batch in batches {
        if batch.first <= previous || batch.last < batch.first {
            return Err(AckRefusal::OutOfOrder);
        }
        let offsets = (batch.last.0 - batch.first.0).unsigned_abs() + 1;
        if batch.types.len() != 1 && batch.types.len() as u64 != offsets {
            return Err(AckRefusal::WrongNumberOfTypes);
        }
        if let Some(code) = batch.types.iter().find(|code| !is_valid(**code)) {
            return Err(AckRefusal::InvalidType(*code));
        }
        previous = batch.last;
    }
    Ok(())
}

impl AckBatch<'_> {
    /// The longest ranges of offsets that have one type.
    fn runs(&self) -> impl Iterator<Item = (Range<Offset>, AckType)> {
        let mut next = self.first;
        self.types.chunk_by(PartialEq::eq).filter_map(move |run| {
            let first = next;
            next = if run.len() == self.types.len() {
                self.last.next()
            } else {
                first.plus(i64::try_from(run.len()).ok()?)
            };
            Some((first..next, AckType::from_code(*run.first()?)?))
        })
    }
}

impl SharePartition {
    /// Applies acknowledgements that [`check_batches`] has passed. Offsets below the start offset are ignored, as in
    /// Kafka, unless the group has the order. Returns the write that the answer must wait for.
    ///
    /// # Errors
    /// The last three variants of [`AckRefusal`]. Nothing has changed.
    pub fn acknowledge(
        &mut self,
        member: &str,
        batches: &[AckBatch<'_>],
        now: TimestampMs,
    ) -> Result<Option<WriteProgress>, AckRefusal> {
        let runs = || batches.iter().flat_map(AckBatch::runs);
        for batch in batches {
            self.check_in_window(batch)?;
        }
        for (offsets, kind) in runs() {
            self.check_held(member, &offsets, kind)?;
        }
        let mut only_renews = true;
        for (offsets, kind) in runs() {
            only_renews &= kind == AckType::Renew;
            self.apply(&offsets, kind, now);
        }
        self.window.tidy();
        Ok(self.write_progress().filter(|_| !only_renews || !self.is_lock_stored()))
    }

    fn check_in_window(&self, batch: &AckBatch<'_>) -> Result<(), AckRefusal> {
        if self.is_ordered() && !(self.window.start() <= batch.first && batch.last < self.window.end()) {
            Err(AckRefusal::NotHeld(batch.first))
        } else if batch.last < self.window.end() {
            Ok(())
        } else if self.window.start() == self.window.end() {
            Err(AckRefusal::NotHeld(batch.last))
        } else {
            Err(AckRefusal::BeyondWindow(batch.last))
        }
    }

    fn check_held(&self, member: &str, offsets: &Range<Offset>, kind: AckType) -> Result<(), AckRefusal> {
        for range in self.window.touching(offsets) {
            if !may_acknowledge(range, member) {
                return Err(AckRefusal::NotHeld(range.offsets.start.max(offsets.start)));
            }
            if kind == AckType::Renew && !self.rules.may_renew {
                return Err(AckRefusal::RenewalDisabled);
            }
        }
        Ok(())
    }

    fn apply(&mut self, offsets: &Range<Offset>, kind: AckType, now: TimestampMs) {
        let Self {
            window, rules, totals, ..
        } = self;
        window.change(offsets, |range| match kind {
            // With the order only records are acquired. So a gap is a record that the client has missed.
            AckType::Gap if !rules.is_ordered => range.finish(State::Archived),
            AckType::Accept => {
                totals.accepted += range.records();
                range.finish(State::Acknowledged);
            }
            AckType::Release | AckType::Gap => {
                totals.released += range.records();
                range.take_back(rules, now, totals);
            }
            AckType::Reject => {
                totals.rejected += range.records();
                range.give_up(DeadLetterCause::Rejected, rules);
            }
            AckType::Renew => {
                totals.renewed += range.records();
                if let State::Acquired { until, .. } = &mut range.state {
                    *until = now.plus_ms(rules.lock_ms).max(*until);
                }
            }
        });
    }
}

fn may_acknowledge(range: &InFlight, member: &str) -> bool {
    if bugs::is_planted(bugs::Bug::ShareAcksNotFenced) {
        return range.holder().is_some() || range.is_acquirable();
    }
    range.is_held_by(member)
}
