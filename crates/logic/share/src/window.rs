//! The offsets in flight, as a sorted list of ranges without holes.
//!
//! Neighbours in the same state are merged. So the list's length depends on the number of fetches in flight, and not on
//! the number of records.

use std::ops::Range;

use types::Offset;

use crate::range::{InFlight, length};

/// The offsets from the start offset to the end offset.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Window {
    start: Offset,
    ranges: Vec<InFlight>,
}

impl Window {
    pub(crate) fn new(start: Offset) -> Self {
        Self {
            start,
            ranges: Vec::new(),
        }
    }

    /// All offsets below this one are finished.
    pub(crate) fn start(&self) -> Offset {
        self.start
    }

    /// The first offset that wasn't taken from the log yet.
    pub(crate) fn end(&self) -> Offset {
        self.ranges.last().map_or(self.start, |last| last.offsets.end)
    }

    pub(crate) fn ranges(&self) -> &[InFlight] {
        &self.ranges
    }

    /// All ranges. The caller must leave their offsets as they are.
    pub(crate) fn ranges_mut(&mut self) -> &mut [InFlight] {
        &mut self.ranges
    }

    /// The ranges that have at least one of these offsets.
    pub(crate) fn touching(&self, offsets: &Range<Offset>) -> impl Iterator<Item = &InFlight> + use<'_> {
        let (from, end) = (self.index_of(offsets.start), offsets.end);
        let end = if offsets.is_empty() { Offset(i64::MIN) } else { end };
        let later = self.ranges.get(from..).unwrap_or_default();
        later.iter().take_while(move |range| range.offsets.start < end)
    }

    /// The ranges that have exactly these offsets, except those below the start offset. The window grows if it ends
    /// before them.
    pub(crate) fn cut_out(&mut self, offsets: &Range<Offset>) -> &mut [InFlight] {
        if offsets.is_empty() {
            return &mut [];
        }
        if self.end() < offsets.end {
            self.ranges.push(InFlight::undelivered(self.end()..offsets.end));
        }
        let from = self.split_at(offsets.start);
        let to = self.split_at(offsets.end);
        self.ranges.get_mut(from..to).unwrap_or_default()
    }

    /// Merges equal neighbours, and moves the start offset over finished records (SHR-1, SHR-4).
    pub(crate) fn tidy(&mut self) {
        let finished = self.ranges.iter().take_while(|range| range.is_finished()).count();
        if let Some(last) = self.ranges.drain(..finished).next_back() {
            self.start = last.offsets.end;
        }
        self.ranges.dedup_by(|next, previous| {
            let merges = previous.is_like(next);
            if merges {
                previous.offsets.end = next.offsets.end;
            }
            merges
        });
    }

    /// The number of offsets in the ranges that `counts` selects.
    pub(crate) fn count(&self, counts: impl Fn(&InFlight) -> bool) -> i64 {
        let selected = self.ranges.iter().filter(|range| counts(range));
        selected.map(|range| length(&range.offsets)).sum()
    }

    /// The index of the first range that ends above `offset`.
    fn index_of(&self, offset: Offset) -> usize {
        self.ranges.partition_point(|range| range.offsets.end <= offset)
    }

    /// Makes a range start at `offset`, if it is inside the window. Returns the index of the first range from there on.
    fn split_at(&mut self, offset: Offset) -> usize {
        let at = self.index_of(offset);
        let Some(range) = self.ranges.get_mut(at).filter(|range| range.offsets.start < offset) else {
            return at;
        };
        let mut upper = range.clone();
        (range.offsets.end, upper.offsets.start) = (offset, offset);
        self.ranges.insert(at + 1, upper);
        at + 1
    }
}
