//! Describes a share-partition's window for the operator, who wants to know why a queue is stuck.

use std::sync::Arc;
use std::time::Duration;

use types::{Offset, TimestampMs};

use crate::range::RecordState;
use crate::share_partition::SharePartition;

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
    /// How often they were delivered.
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
        let ranges = self.window.ranges().map(|range| RangeDescription {
            first: range.offsets.start,
            last: range.offsets.end.plus(-1),
            state: range.record_state(),
            delivery_count: range.deliveries,
            member: range.holder().cloned(),
            time_left: range
                .due()
                .map(|due| Duration::from_millis(due.since(now).unsigned_abs())),
        });
        let mut ranges: Vec<RangeDescription> = ranges.collect();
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
            end_offset: self.window.end(),
            finished: self.finished_records(),
            ranges,
        }
    }
}
