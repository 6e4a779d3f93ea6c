//! Changes of a manifest, retention by its pieces, and the mark that publishes it.

use metadata::proto::TierMark;
use types::{LeaderEpoch, Offset, TimestampMs};

use crate::proto::{Manifest, Piece};

/// A compacted log is uploaded anew when it has more pieces than this, beyond one for each MiB. A restore needs two
/// requests for each.
const SMALL_PIECES_MAX: u64 = 48;

impl Manifest {
    /// The offset after the last piece.
    #[must_use]
    pub fn end(&self) -> Option<Offset> {
        self.pieces.last().map(|last| Offset(last.end_offset))
    }

    /// The size of all batches.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.pieces.iter().map(|piece| piece.size_bytes).sum()
    }

    /// The leader epoch of the batch that ends at `end`.
    #[must_use]
    pub fn epoch_before(&self, end: Offset) -> LeaderEpoch {
        let found = self.epochs.iter().rfind(|entry| entry.start_offset < end.0);
        found.map_or(LeaderEpoch::NONE, |entry| LeaderEpoch(entry.epoch))
    }

    /// Adds the pieces that follow the last one.
    pub fn append(&mut self, next: Self) {
        self.pieces.extend(next.pieces);
        self.epochs.extend(next.epochs);
        self.epochs.dedup_by_key(|entry| entry.epoch);
        self.producers = next.producers;
    }

    /// Removes the pieces that end at or below `start`.
    pub fn remove_below(&mut self, start: Offset) {
        self.pieces.retain(|piece| piece.end_offset > start.0);
        let Some(first) = self.pieces.first() else {
            *self = Self {
                lost: self.lost.take(),
                ..Self::default()
            };
            return;
        };
        let begun = self
            .epochs
            .partition_point(|entry| entry.start_offset <= first.start_offset);
        self.epochs.drain(..begun.saturating_sub(1));
    }

    /// Removes the pieces that end above `end`. The producer states go with the last piece.
    pub fn remove_above(&mut self, end: Offset) {
        if self.end() > Some(end) {
            self.pieces.retain(|piece| piece.end_offset <= end.0);
            let end = self.end();
            self.epochs.retain(|entry| Some(Offset(entry.start_offset)) < end);
            self.producers.clear();
        }
    }

    /// Replaces the piece at `at` with one that compaction has left of it, if any. The next piece takes over the offsets after
    /// its last batch.
    pub fn replace_piece(&mut self, at: usize, new: Option<Piece>) {
        let Some(old) = self.pieces.get(at).cloned() else {
            return;
        };
        let end = new.as_ref().map_or(old.start_offset, |new| new.end_offset);
        match self.pieces.get_mut(at + 1) {
            Some(next) if next.start_offset == old.end_offset => next.start_offset = end,
            None if end < old.end_offset => {
                self.epochs.retain(|entry| entry.start_offset < end);
                self.producers.clear();
            }
            Some(_) | None => {}
        }
        // The records don't get younger for retention.
        let new = new.map(|new| Piece {
            max_timestamp: old.max_timestamp,
            uploaded_ms: old.uploaded_ms,
            ..new
        });
        self.pieces.splice(at..=at, new);
    }

    /// Takes the pieces up to `end` from a lost manifest that is back. Returns false if they don't fit to the later ones.
    pub fn take_back(&mut self, mut found: Self, end: Offset) -> bool {
        let mut later = self.clone();
        later.remove_below(end);
        found.remove_above(end);
        let fits = found.end() == Some(end) && later.pieces.first().is_none_or(|next| next.start_offset >= end.0);
        if fits {
            later.producers = std::mem::take(&mut self.producers);
            found.append(later);
            *self = found;
        }
        fits
    }

    /// Whether a compacted log of this size is worth a new upload.
    #[must_use]
    pub fn is_bloated(&self, local_bytes: u64, segments: usize) -> bool {
        let pieces_max = SMALL_PIECES_MAX + segments as u64 + (local_bytes >> 20);
        self.size_bytes() / 2 > local_bytes || self.pieces.len() as u64 > pieces_max
    }

    /// The log start offset after retention has deleted tiered pieces (TIER-3). Pieces go if all their records are older
    /// than `before` and were uploaded before `uploaded_before`, or if the others have at least `bytes_max`. The caller
    /// subtracts the local bytes above the tier from `retention.bytes`, so that nothing counts twice.
    #[must_use]
    pub fn retained_start(
        &self,
        mark: &TierMark,
        before: Option<TimestampMs>,
        uploaded_before: TimestampMs,
        bytes_max: Option<u64>,
    ) -> Offset {
        let is_tiered = |piece: &&Piece| piece.end_offset > mark.start_offset && piece.end_offset <= mark.tiered_end;
        let pieces = self.pieces.iter().filter(is_tiered);
        let mut left: u64 = pieces.clone().map(|piece| piece.size_bytes).sum();
        let expired = pieces.take_while(|piece| {
            left -= piece.size_bytes;
            let newest = if piece.max_timestamp < 0 {
                piece.uploaded_ms
            } else {
                piece.max_timestamp
            };
            let is_old = piece.uploaded_ms < uploaded_before.0 && before.is_some_and(|time| newest < time.0);
            is_old || bytes_max.is_some_and(|limit| left >= limit)
        });
        Offset(expired.last().map_or(mark.start_offset, |piece| piece.end_offset))
    }

    /// The mark that replaces `old`, after this manifest was stored as `name`. With `tiers`, replicas may drop all of its
    /// records.
    #[must_use]
    pub fn mark(&self, name: &str, old: &TierMark, log_start: Offset, tiers: bool) -> TierMark {
        // An upload deletes no tiered offset, not even those of a gap: a follower may still have their records.
        let start = self
            .pieces
            .first()
            .filter(|_| !old.has_remote())
            .map_or(log_start, |first| log_start.max(Offset(first.start_offset)));
        let end = self.end().unwrap_or(start);
        let last_epoch = self.epoch_before(end).0;
        let (tiered_end, tiered_epoch) = if tiers && start < end {
            (end.0, last_epoch)
        } else if old.has_remote() {
            (old.tiered_end, old.tiered_epoch)
        } else {
            (0, 0)
        };
        let mark = TierMark {
            manifest: name.to_owned(),
            start_offset: start.0,
            end_offset: end.0,
            last_epoch,
            tiered_end,
            tiered_epoch,
            size_bytes: self.size_bytes(),
            is_restored: old.is_restored && !tiers,
            gap_end: crate::lookup::gaps(&self.pieces, start..end)
                .last()
                .map_or(0, |gap| gap.end.0),
            ..old.clone()
        };
        crate::replica::starting_at(&mark, start)
    }
}
