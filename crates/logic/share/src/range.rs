//! Adjacent offsets of the window that are in the same state.

use std::ops::Range;
use std::sync::Arc;

use types::{Offset, TimestampMs};

use crate::rules::ShareRules;
use crate::totals::Totals;

/// The state of a record, with Kafka's codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecordState {
    /// A member may acquire it.
    Available = 0,
    /// A member holds it. This state is never stored.
    Acquired = 1,
    /// A member has accepted it. This state is final.
    Acknowledged = 2,
    /// It waits for its dead letter.
    Archiving = 3,
    /// It is given up. This state is final.
    Archived = 4,
}

impl RecordState {
    /// The state's code in stored records.
    #[must_use]
    pub fn code(self) -> i8 {
        self as i8
    }

    /// The state with this code.
    #[must_use]
    pub fn from_code(code: i8) -> Option<Self> {
        use RecordState::{Acknowledged, Acquired, Archived, Archiving, Available};
        [Available, Acquired, Acknowledged, Archiving, Archived]
            .into_iter()
            .find(|state| state.code() == code)
    }
}

/// Why a record goes to the dead-letter topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum DeadLetterCause {
    /// A member has rejected it.
    Rejected,
    /// It was returned after its last delivery.
    DeliveryLimit,
}

/// A [`RecordState`] with the facts that only the leader's memory has.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum State {
    Available,
    /// Available once the group's retry delay is over.
    Delayed {
        until: TimestampMs,
    },
    Acquired {
        member: Arc<str>,
        until: TimestampMs,
    },
    Acknowledged,
    Archiving {
        cause: DeadLetterCause,
        is_sent: bool,
    },
    Archived,
}

/// How far the last change of a range has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Durability {
    /// The next write takes it.
    Unwritten,
    /// It is in the write in flight.
    Writing,
    /// It is stored, or needn't be.
    Stored,
}

/// Adjacent offsets with the same state and history.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct InFlight {
    pub(crate) offsets: Range<Offset>,
    pub(crate) state: State,
    pub(crate) deliveries: i16,
    /// The offsets that were first delivered together with these. The search for poison halves them. Empty before the
    /// first delivery and after the last.
    pub(crate) companions: Range<Offset>,
    pub(crate) durability: Durability,
}

/// The companions of records that aren't on their way to members.
pub(crate) const NO_COMPANIONS: Range<Offset> = Offset::ZERO..Offset::ZERO;

/// The number of offsets in a range.
pub(crate) fn length(offsets: &Range<Offset>) -> i64 {
    offsets.end.0.saturating_sub(offsets.start.0).max(0)
}

/// The offsets that are in both ranges.
pub(crate) fn overlap(left: &Range<Offset>, right: &Range<Offset>) -> Range<Offset> {
    left.start.max(right.start)..left.end.min(right.end)
}

impl InFlight {
    /// Offsets that weren't delivered, as far as the leader knows.
    pub(crate) fn undelivered(offsets: Range<Offset>) -> Self {
        Self {
            offsets,
            state: State::Available,
            deliveries: 0,
            companions: NO_COMPANIONS,
            durability: Durability::Stored,
        }
    }

    pub(crate) fn records(&self) -> u64 {
        length(&self.offsets).unsigned_abs()
    }

    pub(crate) fn record_state(&self) -> RecordState {
        match self.state {
            State::Available | State::Delayed { .. } => RecordState::Available,
            State::Acquired { .. } => RecordState::Acquired,
            State::Acknowledged => RecordState::Acknowledged,
            State::Archiving { .. } => RecordState::Archiving,
            State::Archived => RecordState::Archived,
        }
    }

    pub(crate) fn is_finished(&self) -> bool {
        matches!(self.state, State::Acknowledged | State::Archived)
    }

    /// Whether a member may acquire the records now. Their delivery count must be stored first (SHR-3).
    pub(crate) fn is_acquirable(&self) -> bool {
        self.state == State::Available && self.durability == Durability::Stored
    }

    pub(crate) fn holder(&self) -> Option<&Arc<str>> {
        match &self.state {
            State::Acquired { member, .. } => Some(member),
            _ => None,
        }
    }

    pub(crate) fn is_held_by(&self, member: &str) -> bool {
        self.holder().is_some_and(|holder| **holder == *member)
    }

    /// The end of the lock or of the retry delay.
    pub(crate) fn due(&self) -> Option<TimestampMs> {
        match self.state {
            State::Delayed { until } | State::Acquired { until, .. } => Some(until),
            _ => None,
        }
    }

    /// Whether the next range differs from this one only in its offsets.
    pub(crate) fn is_like(&self, next: &Self) -> bool {
        self.deliveries == next.deliveries
            && self.durability == next.durability
            && self.companions == next.companions
            && self.state == next.state
    }

    /// Enters a state from which the records are never delivered again.
    pub(crate) fn finish(&mut self, state: State) {
        self.companions = NO_COMPANIONS;
        self.change(state);
    }

    /// Archives the records, by way of the dead-letter topic if the group has one (SHR-5).
    pub(crate) fn give_up(&mut self, cause: DeadLetterCause, rules: &ShareRules) {
        self.finish(if rules.has_dead_letters {
            State::Archiving { cause, is_sent: false }
        } else {
            State::Archived
        });
    }

    /// Takes the records back from their member, for another delivery if the limit allows one.
    pub(crate) fn take_back(&mut self, rules: &ShareRules, now: TimestampMs, totals: &mut Totals) {
        if rules.gives_up_after(self.deliveries) {
            totals.over_limit += self.records();
            self.give_up(DeadLetterCause::DeliveryLimit, rules);
            return;
        }
        self.change(match rules.retry_delay_after(self.deliveries) {
            ..=0 => State::Available,
            delay => State::Delayed {
                until: now.plus_ms(delay),
            },
        });
    }

    fn change(&mut self, state: State) {
        self.state = state;
        self.durability = Durability::Unwritten;
    }
}
