//! The state of a share-partition, and the events that don't come from a member's request: timers, the end of a
//! session, a moved log start, and dead letters.

use std::ops::Range;

use types::{Offset, TimestampMs};

use crate::handover::{Handover, LongestLock};
use crate::key_order::KeyOrder;
use crate::range::{DeadLetterCause, Durability, InFlight, RecordState, State};
use crate::rules::ShareRules;
use crate::stored::StateBatch;
use crate::totals::Totals;
use crate::window::{Window, offsets_of};

/// One partition as one share group sees it, in the memory of the partition's leader.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SharePartition {
    pub(crate) rules: ShareRules,
    pub(crate) window: Window,
    pub(crate) order: KeyOrder,
    pub(crate) handover: Option<Handover>,
    pub(crate) longest_lock: LongestLock,
    /// The start offset of the last write that is committed.
    pub(crate) stored_start: Offset,
    /// The start offset of the write in flight.
    pub(crate) writing: Option<Offset>,
    /// The ranges of the write in flight.
    pub(crate) writing_batches: Vec<StateBatch>,
    /// The log has no record below this offset.
    pub(crate) log_start: Offset,
    pub(crate) totals: Totals,
}

/// Records whose dead letters are to be written.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct DeadLetter {
    /// The records' offsets.
    pub offsets: Range<Offset>,
    /// How often they were delivered.
    pub delivery_count: i16,
    /// Why they are given up.
    pub cause: DeadLetterCause,
}

impl SharePartition {
    /// All records below this offset are finished. The stored start offset follows with the next write.
    #[must_use]
    pub fn start_offset(&self) -> Offset {
        self.window.start()
    }

    /// The number of finished records above the start offset.
    #[must_use]
    pub fn finished_records(&self) -> i64 {
        self.window.finished()
    }

    /// The number of records that members hold.
    #[must_use]
    pub fn acquired_records(&self) -> i64 {
        self.window.held().values().sum()
    }

    /// Applies the group's changed settings. Running locks and delays keep their time. To turn the order on or off, load
    /// the share-partition again.
    pub fn set_rules(&mut self, rules: ShareRules) {
        let has_new_limit = rules.delivery_limit != self.rules.delivery_limit;
        self.rules = ShareRules {
            is_ordered: self.rules.is_ordered,
            ..rules
        };
        if self.is_ordered() {
            self.longest_lock.wanted_ms = self.longest_lock.wanted_ms.max(rules.lock_ms);
        }
        if has_new_limit {
            self.order
                .refresh(&(self.window.start()..self.window.end()), &self.window, &self.rules);
        }
    }

    /// What has happened to records since the last call.
    pub fn take_totals(&mut self) -> Totals {
        std::mem::take(&mut self.totals)
    }

    /// When [`Self::on_tick`] must be called next.
    #[must_use]
    pub fn next_due(&self) -> Option<TimestampMs> {
        let first = self.window.timed().next().and_then(InFlight::due);
        first
            .into_iter()
            .chain(self.handover.map(|handover| handover.until))
            .min()
    }

    /// Ends the locks, the retry delays and the handover that have run out.
    pub fn on_tick(&mut self, now: TimestampMs) {
        self.handover.take_if(|handover| handover.until <= now);
        for offsets in offsets_of(self.window.timed().take_while(|range| range.due() <= Some(now))) {
            self.window.change(&offsets, |range| {
                if range.holder().is_some() {
                    self.totals.expired += range.records();
                    self.order.on_expired(&range.offsets);
                    range.take_back(&self.rules, now, &mut self.totals);
                } else {
                    range.state = State::Available;
                }
            });
            self.order.refresh(&offsets, &self.window, &self.rules);
        }
        self.window.tidy();
    }

    /// Releases all records that the member holds. Their delivery counts stay raised.
    pub fn on_session_end(&mut self, member: &str, now: TimestampMs) {
        for offsets in offsets_of(self.window.timed().filter(|range| range.is_held_by(member))) {
            self.window.change(&offsets, |range| {
                self.totals.released += range.records();
                range.take_back(&self.rules, now, &mut self.totals);
            });
        }
        self.window.tidy();
    }

    /// Archives the records that retention or DeleteRecords has removed. Members keep the records that they hold.
    /// Returns the number of unfinished offsets that the group has lost.
    pub fn on_log_start(&mut self, log_start_offset: Offset) -> u64 {
        self.log_start = log_start_offset;
        if self.window.start() >= log_start_offset {
            return 0;
        }
        let deleted = self.archive_absent(&(self.window.start()..log_start_offset));
        self.totals.deleted += deleted;
        self.window.tidy();
        deleted
    }

    /// The dead letters to write now. Each is returned once, and only when its ARCHIVING is stored. Before that, the
    /// next leader could deliver the record again.
    #[must_use]
    pub fn take_dead_letters(&mut self) -> Vec<DeadLetter> {
        let mut letters = Vec::new();
        for offsets in offsets_of(self.window.unsent_letters()) {
            self.window.change(&offsets, |range| {
                if let State::Archiving { cause, is_sent } = &mut range.state {
                    *is_sent = true;
                    letters.push(DeadLetter {
                        offsets: range.offsets.clone(),
                        delivery_count: range.deliveries,
                        cause: *cause,
                    });
                }
            });
        }
        letters
    }

    /// Archives records whose dead letters are committed (SHR-5).
    pub fn on_dead_letters_committed(&mut self, offsets: &Range<Offset>) {
        self.window.change(offsets, |range| {
            if range.record_state() == RecordState::Archiving {
                range.finish(State::Archived);
            }
        });
        self.window.tidy();
    }

    /// Whether the stored state has all that this one has. The leader may then unload the share-partition.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        // Without a stored end, only the memory knows that a retry delay is over.
        let has_no_delay = |range: &InFlight| self.rules.retry_delay_after(range.deliveries) <= 0;
        let rests = |range: &InFlight| (range.state == State::Available && has_no_delay(range)) || range.is_finished();
        self.write_progress().is_none() && !self.is_handing_over() && self.window.ranges().all(rests)
    }

    /// The id of an invariant that this state breaks, and how.
    #[must_use]
    pub fn violated_invariant(&self) -> Option<(&'static str, &'static str)> {
        let mut expected = self.window.start();
        for range in self.window.ranges() {
            if range.offsets.start != expected || range.offsets.is_empty() {
                return Some(("SHR-1", "the ranges don't cover the window exactly"));
            }
            expected = range.offsets.end;
            if range.holder().is_some() && (range.durability != Durability::Stored || range.deliveries < 1) {
                return Some((
                    "SHR-3",
                    "a record is acquired although its count isn't stored or raised",
                ));
            }
            if matches!(range.state, State::Archiving { is_sent: true, .. }) && range.durability != Durability::Stored {
                return Some(("SHR-5", "a dead letter is sent although its ARCHIVING isn't stored"));
            }
        }
        if self.window.ranges().next().is_some_and(InFlight::is_finished) {
            return Some((
                "SHR-6",
                "a finished record at the start offset takes room in the window",
            ));
        }
        if self.is_out_of_order() {
            return Some(("ORD-1", "a record is acquired although it isn't the head of its key"));
        }
        let writing = self.writing.unwrap_or(self.stored_start);
        (!(self.stored_start..=self.window.start()).contains(&writing))
            .then_some(("SHR-4", "the start offset is below one that was written"))
    }

    /// Archives the available ones of these offsets, because there is nothing to deliver at them. Returns their number.
    pub(crate) fn archive_absent(&mut self, offsets: &Range<Offset>) -> u64 {
        let offsets = &(offsets.start.max(self.handover_end())..offsets.end);
        let mut archived = 0;
        self.window.change(offsets, |range| {
            if range.record_state() == RecordState::Available {
                archived += range.records();
                range.finish(State::Archived);
            }
        });
        self.order.refresh(offsets, &self.window, &self.rules);
        archived
    }
}
