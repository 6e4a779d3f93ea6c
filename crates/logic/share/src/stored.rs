//! Loads a share-partition from its stored state, and writes its changes.
//!
//! One write is in flight at a time. All changes that come meanwhile go into the next one.

use std::ops::Range;

use types::{Offset, TimestampMs};

use crate::handover::LongestLock;
use crate::key_order::KeyOrder;
use crate::range::{DeadLetterCause, Durability, InFlight, RecordState, State};
use crate::rules::ShareRules;
use crate::share_partition::SharePartition;
use crate::totals::Totals;
use crate::window::{Window, offsets_of};

/// With the order, every finished record is stored as ARCHIVED with this count, so that neighbours merge (ORD-3). The
/// coordinator keeps the highest count that was written.
pub(crate) const FINISHED_COUNT: i16 = i16::MAX;

/// The stored state of adjacent offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct StateBatch {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// The records' state.
    pub state: RecordState,
    /// How often they were delivered.
    pub delivery_count: i16,
    /// When the retry delay of available records ends, in this leader's time.
    pub retry_at: Option<TimestampMs>,
}

impl StateBatch {
    pub(crate) fn offsets(&self) -> Range<Offset> {
        self.first..self.last.next()
    }
}

/// One write of a share-partition's state.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct StoredState {
    /// All records below this offset are finished.
    pub start_offset: Offset,
    /// The number of finished records above the start offset.
    pub delivery_complete_count: i32,
    /// The ranges that have changed, in ascending order.
    pub batches: Vec<StateBatch>,
}

/// The write that must be committed before all changes so far are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteProgress {
    /// The write in flight.
    InFlight,
    /// The write that [`SharePartition::begin_write`] returns next.
    Next,
}

impl SharePartition {
    /// Loads a share-partition. The offsets between the stored batches were acquired and never finished, or never
    /// acquired. They are available (SHR-1). With the order, the stored state must have the lock of `rules` (ORD-2).
    #[must_use]
    pub fn load(start_offset: Offset, batches: &[StateBatch], rules: ShareRules) -> Self {
        let mut window = Window::new(start_offset);
        for batch in batches {
            let offsets = batch.offsets();
            window.change(&offsets, |range| {
                range.deliveries = batch.delivery_count.max(0);
                range.state = loaded_state(batch, &rules);
                if range.record_state() == RecordState::Available && range.deliveries > 0 {
                    range.companions = offsets.clone();
                }
            });
        }
        if bugs::is_planted(bugs::Bug::ShareHolesForgotten) {
            for hole in offsets_of(window.ranges().filter(|range| range.deliveries == 0)) {
                window.change(&hole, |hole| hole.state = State::Archived);
            }
        }
        window.tidy();
        Self {
            rules,
            stored_start: window.start(),
            window,
            order: KeyOrder::default(),
            handover: None,
            longest_lock: LongestLock::stored(rules.lock_ms),
            writing: None,
            writing_batches: Vec::new(),
            log_start: Offset::ZERO,
            totals: Totals::default(),
        }
    }

    /// Continues the retry delays of a loaded share-partition. None lasts longer than a whole delay, whatever an earlier
    /// leader's clock has said. Without a stored end it starts anew, because an early retry would use up a delivery.
    pub fn resume_delays(&mut self, now: TimestampMs) {
        self.window.change(&(self.window.start()..self.window.end()), |range| {
            if range.record_state() == RecordState::Available {
                let latest = now.plus_ms(self.rules.retry_delay_after(range.deliveries));
                range.state = match range.due().map_or(latest, |stored| stored.min(latest)) {
                    until if until > now => State::Delayed { until },
                    _ => State::Available,
                };
            }
        });
    }

    /// The write that an acknowledgement must wait for. `None` if all changes are stored.
    #[must_use]
    pub fn write_progress(&self) -> Option<WriteProgress> {
        let written_start = self.writing.unwrap_or(self.stored_start);
        let has_longer_lock = self.longest_lock.wanted_ms > self.longest_lock.written_ms;
        if has_longer_lock || written_start != self.window.start() || self.window.unwritten().next().is_some() {
            Some(WriteProgress::Next)
        } else {
            self.writing.map(|_| WriteProgress::InFlight)
        }
    }

    /// Whether [`Self::begin_write`] would return a write.
    #[must_use]
    pub fn wants_write(&self) -> bool {
        self.writing.is_none() && self.write_progress().is_some()
    }

    /// The changes to write now. The caller reports the outcome to [`Self::on_write_committed`] or
    /// [`Self::on_write_failed`].
    #[must_use]
    pub fn begin_write(&mut self) -> Option<StoredState> {
        if !self.wants_write() {
            return None;
        }
        self.writing = Some(self.window.start());
        self.longest_lock.written_ms = self.longest_lock.wanted_ms;
        let mut batches: Vec<StateBatch> = Vec::new();
        for offsets in offsets_of(self.window.unwritten()) {
            self.window.change(&offsets, |range| {
                range.durability = Durability::Writing;
                if self.rules.is_ordered && range.is_finished() {
                    (range.state, range.deliveries) = (State::Archived, FINISHED_COUNT);
                }
                let batch = stored_batch(range);
                let continues = |previous: &&mut StateBatch| {
                    previous.last.next() == batch.first
                        && (previous.state, previous.delivery_count) == (batch.state, batch.delivery_count)
                        && previous.retry_at == batch.retry_at
                };
                match batches.last_mut().filter(continues) {
                    Some(previous) => previous.last = batch.last,
                    None => batches.push(batch),
                }
            });
        }
        self.writing_batches.clone_from(&batches);
        if bugs::is_planted(bugs::Bug::OrderFreedBeforeStored) {
            self.free_keys();
        }
        Some(StoredState {
            start_offset: self.window.start(),
            delivery_complete_count: i32::try_from(self.finished_records()).unwrap_or(i32::MAX),
            batches,
        })
    }

    /// The write in flight is committed.
    pub fn on_write_committed(&mut self) {
        self.stored_start = self.writing.unwrap_or(self.stored_start);
        self.longest_lock.stored_ms = self.longest_lock.written_ms;
        self.free_keys();
        self.end_write(Durability::Stored);
    }

    /// The write in flight may or may not be stored. Its changes go into the next write.
    pub fn on_write_failed(&mut self) {
        self.longest_lock.written_ms = self.longest_lock.stored_ms;
        self.end_write(Durability::Unwritten);
    }

    /// Lets the keys go on whose records the write in flight finishes. The window's start offset may be further (ORD-1).
    fn free_keys(&mut self) {
        let passed = self.writing.map(|start| Offset::ZERO..start);
        let finished = self
            .writing_batches
            .iter()
            .filter(|batch| batch.state == RecordState::Archived);
        for offsets in passed.into_iter().chain(finished.map(StateBatch::offsets)) {
            self.order.free(&offsets, &self.window, &self.rules);
        }
    }

    fn end_write(&mut self, outcome: Durability) {
        self.writing = None;
        for batch in std::mem::take(&mut self.writing_batches) {
            self.window.change(&batch.offsets(), |range| {
                if range.durability == Durability::Writing {
                    range.durability = outcome;
                }
            });
            if batch.state == RecordState::Available {
                self.order.refresh(&batch.offsets(), &self.window, &self.rules);
            }
        }
    }
}

fn loaded_state(batch: &StateBatch, rules: &ShareRules) -> State {
    match batch.state {
        RecordState::Available | RecordState::Acquired => batch
            .retry_at
            .map_or(State::Available, |until| State::Delayed { until }),
        RecordState::Acknowledged => State::Acknowledged,
        // The cause isn't stored.
        RecordState::Archiving => State::Archiving {
            cause: if batch.delivery_count >= rules.delivery_limit {
                DeadLetterCause::DeliveryLimit
            } else {
                DeadLetterCause::Rejected
            },
            is_sent: false,
        },
        RecordState::Archived => State::Archived,
    }
}

fn stored_batch(range: &InFlight) -> StateBatch {
    let batch = StateBatch {
        first: range.offsets.start,
        last: range.offsets.end.plus(-1),
        state: range.record_state(),
        delivery_count: range.deliveries,
        retry_at: range.due().filter(|_| range.holder().is_none()),
    };
    match batch.state {
        RecordState::Available if bugs::is_planted(bugs::Bug::ShareCountsNotStored) => {
            return StateBatch {
                delivery_count: 0,
                ..batch
            };
        }
        RecordState::Archiving if bugs::is_planted(bugs::Bug::ShareArchivedBeforeLetter) => {
            return StateBatch {
                state: RecordState::Archived,
                ..batch
            };
        }
        _ => {}
    }
    batch
}
