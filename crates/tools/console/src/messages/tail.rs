//! Decides what the live list reads of the records that have arrived.
//!
//! Live asks for the end offsets four times a second, and fetches only what it can show. So its cost doesn't grow with
//! the traffic of the topic. The other offsets are counted as skipped.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

/// The shortest time from one look at the end offsets to the next.
const TICK: Duration = Duration::from_millis(250);
const TICKS_PER_SECOND: usize = 4;
/// The most rows in any second.
pub(super) const ROWS_PER_SECOND: usize = 50;
/// The bytes that one tick may read. If large batches exceed this, the next tick comes later.
pub(super) const TICK_BYTES: u64 = 2 << 20;
/// This many decompressed bytes count as one fetched byte. They cost the cluster nothing.
const DECOMPRESSION_DISCOUNT: u64 = 16;
/// The partitions that one tick takes its sample from. Each costs a whole batch.
const SAMPLED_PARTITIONS: usize = 4;

/// The offsets to read in one tick.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Arrivals {
    pub(super) ranges: Vec<(i32, Range<i64>)>,
    pub(super) rows_max: usize,
}

/// The position of a live list.
#[derive(Debug, Default)]
pub(super) struct Tail {
    /// The end offsets that were seen last.
    pub(super) ends: BTreeMap<i32, i64>,
    /// The offsets that have arrived and weren't looked at.
    pub(super) skipped: u64,
    /// The rows of the last ticks, newest first.
    shown: VecDeque<usize>,
    /// The partition at which the next sample starts, so that all get their turn.
    turn: i32,
}

impl Tail {
    /// Moves to the new end offsets. A partition that had none before starts at its end.
    pub(super) fn advance(&mut self, ends: BTreeMap<i32, i64>, is_search: bool) -> Arrivals {
        let moved = |(partition, end)| (partition, self.ends.insert(partition, end).unwrap_or(end)..end);
        let mut ranges: Vec<_> = ends.into_iter().map(moved).collect();
        ranges.retain(|(_, range)| !range.is_empty());
        let arrived = offsets_in(&ranges);
        let mut rows_max = ROWS_PER_SECOND.saturating_sub(self.shown.iter().sum());
        // A search must read all records, because it can't know where its hits are.
        if !is_search && arrived > rows_max as u64 {
            // An even share keeps the list moving in every tick.
            rows_max = rows_max.min(ROWS_PER_SECOND / TICKS_PER_SECOND);
            let first = ranges.partition_point(|(partition, _)| *partition < self.turn);
            ranges.rotate_left(first);
            ranges.truncate(SAMPLED_PARTITIONS.min(rows_max));
            self.turn = ranges
                .last()
                .map_or(self.turn, |(partition, _)| partition.saturating_add(1));
            let each = (rows_max / ranges.len().max(1)) as i64;
            for (_, range) in &mut ranges {
                range.start = range.start.max(range.end - each);
            }
            self.skipped += arrived - offsets_in(&ranges);
        }
        Arrivals { ranges, rows_max }
    }

    /// Ends a tick, which has shown `rows` rows and left `unread` of its offsets.
    pub(super) fn on_read(&mut self, rows: usize, unread: u64) {
        self.skipped += unread;
        self.shown.push_front(rows);
        self.shown.truncate(TICKS_PER_SECOND - 1);
    }
}

/// The pause after a tick that has fetched and decompressed this many bytes.
pub(super) fn pause_after(fetched_bytes: u64, scanned_bytes: u64) -> Duration {
    let bytes = fetched_bytes.max(scanned_bytes / DECOMPRESSION_DISCOUNT);
    TICK.mul_f64((bytes as f64 / TICK_BYTES as f64).max(1.0))
}

fn offsets_in(ranges: &[(i32, Range<i64>)]) -> u64 {
    let lengths = ranges.iter().map(|(_, range)| range.end.abs_diff(range.start));
    lengths.fold(0, u64::saturating_add)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    fn tail_at_zero(partitions: i32) -> Tail {
        let mut tail = Tail::default();
        assert_eq!(
            tail.advance((0..partitions).map(|it| (it, 0)).collect(), false).ranges,
            []
        );
        tail
    }

    #[test]
    fn a_few_records_are_all_read() {
        let mut tail = tail_at_zero(40);
        let arrivals = tail.advance((0..40).map(|it| (it, 1)).collect(), false);
        assert_eq!((offsets_in(&arrivals.ranges), tail.skipped), (40, 0));
    }

    #[test]
    fn each_record_is_shown_or_counted_and_no_second_has_more_than_fifty() {
        let mut random = StdRng::seed_from_u64(1);
        let mut tail = tail_at_zero(20);
        let (mut shown, mut sampled) = (Vec::new(), BTreeSet::new());
        for _ in 0..500 {
            let most = [0, 1, 3, 10_000][random.random_range(0..4)];
            let ends = tail
                .ends
                .iter()
                .map(|(it, end)| (*it, end + random.random_range(0..=most)));
            let arrivals = tail.advance(ends.collect(), false);
            if most == 10_000 {
                assert!(arrivals.ranges.len() <= SAMPLED_PARTITIONS);
                sampled.extend(arrivals.ranges.iter().map(|(partition, _)| *partition));
            }
            shown.push(offsets_in(&arrivals.ranges));
            tail.on_read(offsets_in(&arrivals.ranges) as usize, 0);
        }
        assert!(shown.windows(4).all(|second| second.iter().sum::<u64>() <= 50));
        assert_eq!(
            shown.iter().sum::<u64>() + tail.skipped,
            tail.ends.values().sum::<i64>() as u64
        );
        assert_eq!(sampled.len(), 20);
    }

    #[test]
    fn large_batches_slow_the_ticks() {
        assert_eq!(pause_after(100, 8 * TICK_BYTES), TICK);
        assert_eq!(pause_after(8 * TICK_BYTES, 0), 8 * TICK);
    }
}
