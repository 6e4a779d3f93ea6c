//! The start offset of each leader epoch in a log (KIP-101, KIP-279): the content of `leader-epoch-checkpoint`.
//!
//! ```text
//! epochs:   | 1 ........ | 3 ............... | 4 ........ |
//! offsets:  0            10                  25           log end
//! ```
//! - EPOCH-1: epochs increase strictly, and start offsets never decrease. Followers rely on this order to find their
//!   truncation offset.
//! - EPOCH-2: when compaction has left an offset gap before an epoch's first batch, the epoch starts where the gap
//!   starts. A follower that has records of an older epoch in that gap therefore truncates them. They may have
//!   diverged, because the new epoch's leader may have written other records at those offsets.
//!
//! Recovery rebuilds the entries for the batches that it scans from their headers. So the file only needs the entries
//! for the batches before those.

use std::ops::Range;

use types::{EpochEnd, LeaderEpoch, Offset};

use crate::checkpoint_file;

/// One epoch's first offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
#[display("{epoch} {start_offset}")]
pub struct EpochEntry {
    /// The leader epoch.
    pub epoch: LeaderEpoch,
    /// Its first offset in this log.
    pub start_offset: Offset,
}

/// The epochs of one log, oldest first.
#[derive(Debug, Clone, Default)]
pub(crate) struct EpochCache {
    entries: Vec<EpochEntry>,
    /// A counter of changes. A flush rewrites `leader-epoch-checkpoint` if the counter has risen since the last write.
    version: u64,
}

impl EpochCache {
    pub(crate) fn entries(&self) -> &[EpochEntry] {
        &self.entries
    }

    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    pub(crate) fn latest(&self) -> Option<EpochEntry> {
        self.entries.last().copied()
    }

    /// Adds an epoch that starts at `start_offset`. Does nothing if `epoch` is already the latest epoch and starts no
    /// later. As in Kafka, existing entries are removed if their epoch or their start offset isn't below the new
    /// entry's.
    pub(crate) fn assign(&mut self, epoch: LeaderEpoch, start_offset: Offset) {
        if epoch.0 < 0
            || self
                .latest()
                .is_some_and(|latest| latest.epoch == epoch && latest.start_offset <= start_offset)
        {
            return;
        }
        while self
            .latest()
            .is_some_and(|latest| latest.epoch >= epoch || latest.start_offset >= start_offset)
        {
            self.entries.pop();
        }
        // Epochs are rare, and every log would pay for spare room.
        self.entries.reserve_exact(1);
        self.entries.push(EpochEntry { epoch, start_offset });
        self.version += 1;
    }

    /// Removes epochs that start at `end` or above.
    pub(crate) fn truncate_from_end(&mut self, end: Offset) {
        let kept = self.entries.partition_point(|entry| entry.start_offset < end);
        if kept < self.entries.len() {
            self.entries.truncate(kept);
            self.version += 1;
        }
    }

    /// Removes epochs that end at `start` or below. The epoch that contains `start` gets `start` as its start offset.
    pub(crate) fn truncate_from_start(&mut self, start: Offset) {
        let below = self.entries.partition_point(|entry| entry.start_offset < start);
        if below == 0 {
            return;
        }
        let exact = self.entries.get(below).is_some_and(|entry| entry.start_offset == start);
        self.entries.drain(..below - usize::from(!exact));
        if !exact && let Some(first) = self.entries.first_mut() {
            first.start_offset = start;
        }
        self.version += 1;
    }

    pub(crate) fn clear(&mut self) {
        if !self.entries.is_empty() {
            self.entries.clear();
            self.version += 1;
        }
    }

    /// See [`Log::end_offset_for_epoch`](crate::Log::end_offset_for_epoch).
    pub(crate) fn end_offset_for(&self, epoch: LeaderEpoch, log_end_offset: Offset) -> Option<EpochEnd> {
        let first = self.entries.first()?;
        if epoch.0 < 0 {
            return None;
        }
        let above = self.entries.partition_point(|entry| entry.epoch <= epoch);
        if above == 0 {
            return Some(EpochEnd {
                epoch,
                end_offset: first.start_offset,
            });
        }
        let found = self.entries.get(above - 1)?;
        let end_offset = self.entries.get(above).map_or(log_end_offset, |next| next.start_offset);
        Some(EpochEnd {
            epoch: found.epoch,
            end_offset,
        })
    }

    /// The epoch of the record at `offset`.
    pub(crate) fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        let above = self.entries.partition_point(|entry| entry.start_offset <= offset);
        self.entries.get(above.checked_sub(1)?).map(|entry| entry.epoch)
    }

    /// The entries of the epochs that have records among `offsets`.
    pub(crate) fn within(&self, offsets: Range<Offset>) -> &[EpochEntry] {
        let first = self
            .entries
            .partition_point(|entry| entry.start_offset <= offsets.start);
        let end = self.entries.partition_point(|entry| entry.start_offset < offsets.end);
        self.entries.get(first.saturating_sub(1)..end).unwrap_or_default()
    }

    /// Gives `offsets` the leader epoch `epoch`, because a repair has found their batches.
    pub(crate) fn correct(&mut self, offsets: Range<Offset>, epoch: LeaderEpoch) {
        let later = self.within(offsets.end..Offset(i64::MAX)).to_vec();
        self.truncate_from_end(offsets.start);
        self.assign(epoch, offsets.start);
        for entry in later.into_iter().filter(|entry| entry.epoch > epoch) {
            self.assign(entry.epoch, entry.start_offset.max(offsets.end));
        }
    }

    /// Replaces the latest entry, which came from a damaged header, by the likeliest epoch up to `current`: the only one
    /// that differs in a single bit, or else the one before. After a wrong guess, followers copy the batch again.
    pub(crate) fn replace_damaged(&mut self, damaged: EpochEntry, current: LeaderEpoch) {
        self.truncate_from_end(damaged.start_offset);
        let before = self.latest().map(|entry| entry.epoch);
        let unflipped = (0..i32::BITS).map(|bit| LeaderEpoch(damaged.epoch.0 & !(1 << bit)));
        let mut possible = unflipped.filter(|epoch| before <= Some(*epoch) && *epoch < current);
        let only = possible.next().filter(|_| possible.next().is_none());
        self.assign(only.or(before).unwrap_or(current), damaged.start_offset);
    }

    /// Makes the next flush write the file, which may differ.
    pub(crate) fn mark_unstored(&mut self) {
        self.version += 1;
    }

    pub(crate) fn encode(&self) -> String {
        checkpoint_file::encode(self.entries.iter())
    }

    /// Parses `leader-epoch-checkpoint`. `None` when the text is invalid or its entries are out of order (EPOCH-1).
    pub(crate) fn decode(text: &str) -> Option<Self> {
        let entries = checkpoint_file::decode(text, |line| {
            let (epoch, start_offset) = line.trim().split_once(' ')?;
            Some(EpochEntry {
                epoch: LeaderEpoch(epoch.parse().ok().filter(|epoch| *epoch >= 0)?),
                start_offset: Offset(start_offset.trim().parse().ok().filter(|offset| *offset >= 0)?),
            })
        })?;
        let rising = entries
            .windows(2)
            .all(|pair| matches!(pair, [a, b] if a.epoch < b.epoch && a.start_offset <= b.start_offset));
        rising.then_some(Self { entries, version: 0 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache() -> EpochCache {
        let mut cache = EpochCache::default();
        for (epoch, start) in [(1, 0), (3, 10), (4, 25)] {
            cache.assign(LeaderEpoch(epoch), Offset(start));
        }
        cache
    }

    fn end(epoch: i32, end_offset: i64) -> Option<EpochEnd> {
        Some(EpochEnd {
            epoch: LeaderEpoch(epoch),
            end_offset: Offset(end_offset),
        })
    }

    #[test]
    fn the_end_of_an_epoch_is_the_start_of_the_next_known_one() {
        let cache = cache();
        assert_eq!(cache.end_offset_for(LeaderEpoch(1), Offset(40)), end(1, 10));
        assert_eq!(cache.end_offset_for(LeaderEpoch(2), Offset(40)), end(1, 10));
        assert_eq!(cache.end_offset_for(LeaderEpoch(3), Offset(40)), end(3, 25));
        assert_eq!(cache.end_offset_for(LeaderEpoch(4), Offset(40)), end(4, 40));
        assert_eq!(cache.end_offset_for(LeaderEpoch(9), Offset(40)), end(4, 40));
        assert_eq!(cache.end_offset_for(LeaderEpoch(0), Offset(40)), end(0, 0));
        assert_eq!(EpochCache::default().end_offset_for(LeaderEpoch(0), Offset(40)), None);
    }

    #[test]
    fn a_damaged_epoch_becomes_an_unrecorded_one_only_if_no_other_is_as_likely() {
        for (damaged, expected) in [(6 + 64, 6), (7, 1), (64 + 128, 1)] {
            let mut cache = EpochCache::default();
            cache.assign(LeaderEpoch(1), Offset(0));
            cache.assign(LeaderEpoch(damaged), Offset(10));
            cache.replace_damaged(cache.latest().unwrap(), LeaderEpoch(7));
            assert_eq!(cache.epoch_at(Offset(10)), Some(LeaderEpoch(expected)), "{damaged}");
        }
    }

    #[test]
    fn truncation_drops_epochs_on_either_side() {
        let mut from_end = cache();
        from_end.truncate_from_end(Offset(25));
        assert_eq!(from_end.encode(), "0\n2\n1 0\n3 10\n");
        let mut from_start = cache();
        from_start.truncate_from_start(Offset(12));
        assert_eq!(from_start.encode(), "0\n2\n3 12\n4 25\n");
        let mut exact = cache();
        exact.truncate_from_start(Offset(10));
        assert_eq!(exact.encode(), "0\n2\n3 10\n4 25\n");
    }

    #[test]
    fn an_epoch_without_records_is_replaced_by_the_next() {
        let mut cache = cache();
        cache.assign(LeaderEpoch(5), Offset(40));
        cache.assign(LeaderEpoch(6), Offset(40));
        assert_eq!(cache.latest().map(|entry| entry.epoch), Some(LeaderEpoch(6)));
        assert_eq!(cache.epoch_at(Offset(39)), Some(LeaderEpoch(4)));
        assert_eq!(
            EpochCache::decode(&cache.encode()).map(|read| read.entries),
            Some(cache.entries)
        );
    }
}
