//! Describes a share-partition's window for the operator, who wants to know why a queue is stuck.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use types::{Offset, TimestampMs};

use crate::heads::count;
use crate::range::{InFlight, RecordState, length};
use crate::share_partition::SharePartition;
use crate::stored::FINISHED_COUNT;

/// A description names this many blockers. A backlog has one for each key, and the stuck ones are the oldest.
const BLOCKERS_MAX: usize = 10;

/// The records in flight.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WindowDescription {
    /// All records below this offset are finished.
    pub start_offset: Offset,
    /// The first offset that wasn't taken from the log yet.
    pub end_offset: Offset,
    /// The number of acknowledged and archived records inside the window.
    pub finished: i64,
    /// All offsets of the window, in ascending order.
    pub ranges: Vec<RangeDescription>,
    /// `None` for a group without the order.
    pub order: Option<OrderDescription>,
}

/// What the order of keys holds up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderDescription {
    /// The number of records that take room in the window.
    pub unfinished: i64,
    /// The rest of the handover, or 0.
    pub handover_left_ms: i64,
    /// The oldest records for which others wait, in ascending order.
    pub blockers: Vec<BlockerDescription>,
}

/// A record that holds up later records of its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockerDescription {
    /// The record, as a range of one offset.
    pub record: RangeDescription,
    /// The number of records in the window that wait for it.
    pub waiting: i64,
    /// The time since this leader has read the first of them.
    pub waited_ms: i64,
}

/// Adjacent records in the same state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RangeDescription {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// The records' state.
    pub state: RecordState,
    /// How often they were delivered. With the order, it is 0 for finished records.
    pub delivery_count: i16,
    /// The member that holds them.
    pub member: Option<Arc<str>>,
    /// The rest of the lock. For available records, the rest of the retry delay.
    pub time_left: Option<Duration>,
}

impl SharePartition {
    /// Describes the window.
    #[must_use]
    pub fn describe(&self, now: TimestampMs) -> WindowDescription {
        let read = InFlight::undelivered(self.window.end()..self.order.read_end);
        let ranges = self.window.ranges().chain((read.records() > 0).then_some(&read));
        let mut ranges: Vec<RangeDescription> = ranges.map(|range| describe_range(range, now)).collect();
        ranges.dedup_by(|next, previous| {
            let merges = (previous.state, previous.delivery_count) == (next.state, next.delivery_count)
                && (&previous.member, previous.time_left) == (&next.member, next.time_left);
            if merges {
                previous.last = next.last;
            }
            merges
        });
        WindowDescription {
            start_offset: self.window.start(),
            end_offset: self.window.end().max(self.order.read_end),
            finished: self.finished_records(),
            ranges,
            order: self.is_ordered().then(|| OrderDescription {
                unfinished: count(self.order.records.len()),
                handover_left_ms: self.handover.map_or(0, |handover| handover.until.since(now)),
                blockers: self.blockers(now).take(BLOCKERS_MAX).collect(),
            }),
        }
    }

    /// With the order, the records of keys whose head keeps failing, if they take at least half of a full window.
    /// Otherwise 0: every backlog fills the window, and a few failing keys stop no other (ORD-3).
    ///
    /// Without the order, the records that are retried beyond the limit. One is enough to stop the window.
    #[must_use]
    pub fn blocked_records(&self) -> i64 {
        if !self.is_ordered() {
            let is_retried = |range: &&InFlight| {
                matches!(range.record_state(), RecordState::Available | RecordState::Acquired)
                    && range.deliveries >= self.rules.delivery_limit
                    && !self.rules.gives_up_after(range.deliveries)
            };
            return self
                .window
                .ranges()
                .filter(is_retried)
                .map(|range| length(&range.offsets))
                .sum();
        }
        if count(self.order.records.len()) < self.rules.window {
            return 0;
        }
        let is_failing = |range: &&InFlight| !range.is_finished() && range.deliveries >= self.rules.suspect_after();
        let failing = self.window.ranges().filter(is_failing);
        let records = failing.flat_map(|range| self.order.records.range(range.offsets.clone()));
        let heads = records.filter(|(offset, _)| self.order.is_head(**offset));
        let blocked = count(
            heads
                .map(|(_, head)| self.order.line(head).map_or(1, VecDeque::len))
                .sum(),
        );
        if blocked >= self.rules.window / 2 { blocked } else { 0 }
    }

    fn blockers(&self, now: TimestampMs) -> impl Iterator<Item = BlockerDescription> {
        let records = self.order.records.range(self.window.start()..);
        records.filter_map(move |(&offset, record)| {
            let line = self.order.line(record).filter(|line| line.front() == Some(&offset))?;
            let next = self.order.records.get(line.get(1)?)?;
            let undelivered = InFlight::undelivered(offset..offset.next());
            let range = self.window.at(offset).unwrap_or(&undelivered);
            (!range.is_finished()).then(|| BlockerDescription {
                record: RangeDescription {
                    first: offset,
                    last: offset,
                    ..describe_range(range, now)
                },
                waiting: count(line.len() - 1),
                waited_ms: now.since(next.read_at),
            })
        })
    }
}

fn describe_range(range: &InFlight, now: TimestampMs) -> RangeDescription {
    let has_no_count = range.is_finished() && range.deliveries == FINISHED_COUNT;
    RangeDescription {
        first: range.offsets.start,
        last: range.offsets.end.plus(-1),
        state: range.record_state(),
        delivery_count: if has_no_count { 0 } else { range.deliveries },
        member: range.holder().cloned(),
        time_left: range
            .due()
            .map(|due| Duration::from_millis(due.since(now).unsigned_abs())),
    }
}
