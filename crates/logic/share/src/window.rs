//! The offsets in flight, as sorted ranges without holes.
//!
//! Neighbours in the same state are merged. With the order of keys there may still be two ranges for each unfinished
//! record. So the window has indexes, and an event visits only the ranges that it changes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};
use std::sync::Arc;

use types::{Offset, TimestampMs};

use crate::range::{Durability, InFlight, State, length};

/// The offsets from the start offset to the end offset.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Window {
    start: Offset,
    /// The ranges by their ends.
    ranges: BTreeMap<Offset, InFlight>,
    index: Index,
}

/// What the ranges add up to. It names a range by its end.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Index {
    unwritten: BTreeSet<Offset>,
    unsent_letters: BTreeSet<Offset>,
    timers: BTreeSet<(TimestampMs, Offset)>,
    held: BTreeMap<Arc<str>, i64>,
    finished: i64,
}

impl Window {
    pub(crate) fn new(start: Offset) -> Self {
        Self {
            start,
            ..Self::default()
        }
    }

    /// All offsets below this one are finished.
    pub(crate) fn start(&self) -> Offset {
        self.start
    }

    /// No offset from this one on was delivered or finished.
    pub(crate) fn end(&self) -> Offset {
        self.ranges.last_key_value().map_or(self.start, |(end, _)| *end)
    }

    pub(crate) fn ranges(&self) -> impl ExactSizeIterator<Item = &InFlight> {
        self.ranges.values()
    }

    /// The ranges that have at least one of these offsets.
    pub(crate) fn touching(&self, offsets: &Range<Offset>) -> impl Iterator<Item = &InFlight> + use<'_> {
        let end = if offsets.is_empty() {
            Offset(i64::MIN)
        } else {
            offsets.end
        };
        let later = self.ranges.range((Bound::Excluded(offsets.start), Bound::Unbounded));
        later
            .map(|(_, range)| range)
            .take_while(move |range| range.offsets.start < end)
    }

    /// The range that has this offset.
    pub(crate) fn at(&self, offset: Offset) -> Option<&InFlight> {
        self.touching(&(offset..offset.next())).next()
    }

    /// The ranges that the next write takes.
    pub(crate) fn unwritten(&self) -> impl Iterator<Item = &InFlight> {
        self.index.unwritten.iter().filter_map(|end| self.ranges.get(end))
    }

    /// The ranges whose ARCHIVING is stored, and whose dead letters aren't sent yet.
    pub(crate) fn unsent_letters(&self) -> impl Iterator<Item = &InFlight> {
        self.index.unsent_letters.iter().filter_map(|end| self.ranges.get(end))
    }

    /// The ranges with a lock or a retry delay, the earliest first.
    pub(crate) fn timed(&self) -> impl Iterator<Item = &InFlight> {
        self.index.timers.iter().filter_map(|(_, end)| self.ranges.get(end))
    }

    /// The number of records of each member that holds any.
    pub(crate) fn held(&self) -> &BTreeMap<Arc<str>, i64> {
        &self.index.held
    }

    /// The number of finished offsets.
    pub(crate) fn finished(&self) -> i64 {
        self.index.finished
    }

    /// Changes the ranges that have exactly these offsets, except those below the start offset. The window grows if it
    /// ends before them. `change` must leave a range's offsets as they are.
    pub(crate) fn change(&mut self, offsets: &Range<Offset>, mut change: impl FnMut(&mut InFlight)) {
        let (from, end) = (offsets.start.max(self.start), offsets.end);
        if from >= end {
            return;
        }
        let old_end = self.end();
        if old_end < end {
            self.ranges.insert(end, InFlight::undelivered(old_end..end));
        }
        self.split_at(from);
        self.split_at(end);
        // The walk includes both neighbours, and merges each range into the next one if they are alike.
        let mut previous: Option<&InFlight> = None;
        let mut merged = Vec::new();
        for (&range_end, range) in self.ranges.range_mut(from.min(old_end)..) {
            if from < range_end && range_end <= end {
                self.index.change(range, &mut change);
            }
            if let Some(previous) = previous.filter(|previous| previous.is_like(range)) {
                self.index.note(previous, false);
                self.index
                    .change(range, |range| range.offsets.start = previous.offsets.start);
                merged.push(previous.offsets.end);
            }
            if range_end > end {
                break;
            }
            previous = Some(range);
        }
        for end in merged {
            self.ranges.remove(&end);
        }
    }

    /// Moves the start offset over finished records (SHR-1, SHR-4).
    pub(crate) fn tidy(&mut self) {
        while let Some(first) = self.ranges.first_entry().filter(|first| first.get().is_finished()) {
            self.start = *first.key();
            self.index.note(&first.remove(), false);
        }
    }

    /// Makes a range start at `offset`, if it is inside the window.
    fn split_at(&mut self, offset: Offset) {
        let upper = self
            .ranges
            .range_mut((Bound::Excluded(offset), Bound::Unbounded))
            .next();
        if let Some((_, upper)) = upper.filter(|(_, upper)| upper.offsets.start < offset) {
            let mut lower = upper.clone();
            lower.offsets.end = offset;
            self.index.note(&lower, true);
            self.index.change(upper, |upper| upper.offsets.start = offset);
            self.ranges.insert(offset, lower);
        }
    }
}

impl Index {
    fn change(&mut self, range: &mut InFlight, change: impl FnOnce(&mut InFlight)) {
        self.note(range, false);
        change(range);
        self.note(range, true);
    }

    fn note(&mut self, range: &InFlight, is_present: bool) {
        let end = range.offsets.end;
        let records = length(&range.offsets) * if is_present { 1 } else { -1 };
        if range.durability == Durability::Unwritten {
            set_presence(&mut self.unwritten, end, is_present);
        }
        if range.durability == Durability::Stored && matches!(range.state, State::Archiving { is_sent: false, .. }) {
            set_presence(&mut self.unsent_letters, end, is_present);
        }
        if let Some(due) = range.due() {
            set_presence(&mut self.timers, (due, end), is_present);
        }
        if let Some(member) = range.holder() {
            let held = self.held.entry(Arc::clone(member)).or_default();
            *held += records;
            if *held == 0 {
                self.held.remove(member);
            }
        }
        if range.is_finished() {
            self.finished += records;
        }
    }
}

/// The offsets of ranges that the caller is about to change.
pub(crate) fn offsets_of<'a>(ranges: impl Iterator<Item = &'a InFlight>) -> Vec<Range<Offset>> {
    ranges.map(|range| range.offsets.clone()).collect()
}

pub(crate) fn set_presence<T: Ord>(set: &mut BTreeSet<T>, item: T, is_present: bool) {
    if is_present {
        set.insert(item);
    } else {
        set.remove(&item);
    }
}
