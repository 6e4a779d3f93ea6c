//! Whether a replica may replace its damaged records with those of another replica (promise HEAL).
//!
//! - HEAL-2: both logs must have the same leader epoch at the end of the damage. They then have the same records up to
//!   there (FOL-1).
//! - HEAL-3: neither replica may have removed a tombstone or a marker from the damaged offsets on. Otherwise the records
//!   of one could outlive their tombstone or abort marker in the other.
//! - HEAL-4: if no replica is whole, the logs are spliced in spite of HEAL-3. Each side must have dropped the records
//!   that the other side's removed tombstones hid. No transaction may lose its marker at either seam.

use std::collections::BTreeMap;
use std::ops::Range;

use records::{BatchHeader, NO_TIMESTAMP};
use types::{LeaderEpoch, Offset, ProducerId};

/// What one replica knows about a damaged range of offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CopyOffer {
    /// The leader epoch of the range's last offset, or [`LeaderEpoch::NONE`] if it is outside the log.
    pub epoch_before_end: LeaderEpoch,
    /// The same for the offset after the range.
    pub epoch_at_end: LeaderEpoch,
    /// The offset after the highest tombstone or marker that compaction has removed.
    pub removal_horizon: Offset,
    /// The log has no record that a tombstone below this offset hides. The removal horizon alone may be a guess.
    pub compacted_below: Offset,
}

/// Why another replica's records can't replace the damaged ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyRefusal {
    /// The two logs have different records at these offsets (HEAL-2).
    Diverged,
    /// The replicas may have compacted these offsets differently (HEAL-3).
    CompactedApart,
}

impl CopyOffer {
    /// The offer for the first part of the damage, for a replica whose log ends inside it. `there` describes that end.
    /// The epoch after the whole damage stays, because it shows whether recovery may have guessed the epoch.
    #[must_use]
    pub fn ending_early(self, there: Self) -> Self {
        Self {
            epoch_before_end: there.epoch_before_end,
            ..self
        }
    }

    /// Whether no deleted key returns if this replica takes `offsets` from `other` (HEAL-4). `is_dense` says that the copy
    /// has a record at each of them. Equal removal horizons prove nothing, because both may be guesses.
    #[must_use]
    pub fn keeps_keys_deleted(&self, other: &Self, offsets: Range<Offset>, is_dense: bool) -> bool {
        let (own, theirs) = (self.removal_horizon, other.removal_horizon);
        let copy_is_clean = own <= offsets.start || own <= other.compacted_below;
        // Above its horizon, this log may get uncompacted records from another part of the same repair.
        let log_is_clean =
            theirs <= offsets.start || is_dense || theirs.min(offsets.end) <= own.min(self.compacted_below);
        copy_is_clean && log_is_clean
    }

    /// Whether this log goes on in the epoch that `other` has before the end. Both then have that leader's records up to
    /// the end (FOL-1). No other comparison shows this if the epoch began inside the damage, where recovery can't see it.
    #[must_use]
    pub fn continues(&self, other: &Self) -> bool {
        self.epoch_at_end != LeaderEpoch::NONE && self.epoch_at_end == other.epoch_before_end
    }

    /// Checks whether the replica with this offer may take the records from offset `from` on from `other`.
    /// `is_leader` says whether that replica leads.
    ///
    /// # Errors
    /// See [`CopyRefusal`].
    pub fn accepts(&self, other: &Self, is_leader: bool, from: Offset) -> Result<(), CopyRefusal> {
        let agree = |own: LeaderEpoch, other: LeaderEpoch| own != LeaderEpoch::NONE && own == other;
        // If a new epoch follows the damage, recovery may have guessed the old one for it. The leader of that old epoch
        // may still have other records there.
        let is_certain = [LeaderEpoch::NONE, self.epoch_before_end].contains(&self.epoch_at_end);
        let agree_before = (is_certain || is_leader) && agree(self.epoch_before_end, other.epoch_before_end);
        if !agree(self.epoch_at_end, other.epoch_at_end) && !agree_before && !self.continues(other) {
            Err(CopyRefusal::Diverged)
        } else if self.removal_horizon.max(other.removal_horizon) > from {
            Err(CopyRefusal::CompactedApart)
        } else {
            Ok(())
        }
    }
}

/// Whether this batch only stands for offsets without records, such as skipped ones (REPAIR-2 of `storage`).
#[must_use]
pub fn is_filler(header: &BatchHeader) -> bool {
    // A batch that compaction has emptied keeps its timestamp.
    header.record_count == 0 && !header.has_producer_id() && header.max_timestamp == NO_TIMESTAMP
}

/// The transactions that have a batch, but no marker, among the batches seen so far (HEAL-4).
#[derive(Debug, Clone, Default)]
pub struct Unmarked(BTreeMap<ProducerId, Offset>);

impl Unmarked {
    /// Notes the next batch.
    pub fn note(&mut self, header: &BatchHeader) {
        if !self.ends_with(header) && !header.is_control() && header.is_transactional() {
            self.0.insert(header.producer_id, header.base_offset);
        }
    }

    /// Whether the batch is the marker of one of the transactions, which is then dropped.
    pub fn ends_with(&mut self, header: &BatchHeader) -> bool {
        header.is_control() && self.0.remove(&header.producer_id).is_some()
    }

    /// The base offset of each transaction's last batch.
    #[must_use]
    pub fn last_batches(&self) -> Vec<Offset> {
        self.0.values().copied().collect()
    }

    /// Whether all transactions have their markers.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offer(before: i32, at: i32, horizon: i64) -> CopyOffer {
        CopyOffer {
            epoch_before_end: LeaderEpoch(before),
            epoch_at_end: LeaderEpoch(at),
            removal_horizon: Offset(horizon),
            compacted_below: Offset::ZERO,
        }
    }

    #[test]
    fn a_copy_needs_a_common_epoch_and_all_tombstones() {
        let (diverged, apart) = (Err(CopyRefusal::Diverged), Err(CopyRefusal::CompactedApart));
        for (own, other, expected) in [
            (offer(2, 2, 0), offer(2, -1, 10), Ok(())),
            (offer(2, 3, 0), offer(2, 2, 0), diverged),
            (offer(2, 3, 0), offer(3, 5, 0), Ok(())),
            (offer(2, 3, 0), offer(4, 5, 0), diverged),
            (offer(-1, 3, 10), offer(2, 3, 0), Ok(())),
            (offer(2, -1, 0), offer(1, -1, 0), diverged),
            (offer(-1, -1, 0), offer(-1, -1, 0), diverged),
            (offer(2, 2, 11), offer(2, 2, 0), apart),
            (offer(2, 2, 0), offer(2, 2, 11), apart),
        ] {
            assert_eq!(own.accepts(&other, false, Offset(10)), expected, "{own:?} {other:?}");
        }
        assert_eq!(offer(2, 3, 0).accepts(&offer(2, 4, 0), true, Offset(10)), Ok(()));
    }

    #[test]
    fn a_splice_needs_each_side_compacted_past_the_tombstones_that_the_other_lacks() {
        let log = |(horizon, compacted)| CopyOffer {
            compacted_below: Offset(compacted),
            ..offer(2, 2, horizon)
        };
        for (own, other, is_dense, expected) in [
            ((50, 50), (50, 50), false, true),
            ((50, 50), (50, 0), true, false),
            ((50, 0), (50, 50), false, false),
            ((50, 60), (0, 50), false, true),
            ((50, 60), (0, 49), true, false),
            ((20, 60), (50, 60), false, true),
            ((19, 60), (50, 60), false, false),
            ((0, 0), (50, 60), true, true),
            ((50, 0), (15, 60), false, false),
        ] {
            let keeps = log(own).keeps_keys_deleted(&log(other), Offset(10)..Offset(20), is_dense);
            assert_eq!(keeps, expected, "{own:?} {other:?}");
        }
    }

    #[test]
    fn a_shorter_log_supplies_its_part_unless_the_epoch_may_be_a_guess() {
        let accepts = |own: CopyOffer| {
            own.ending_early(offer(2, 2, 0))
                .accepts(&offer(2, -1, 0), false, Offset(10))
        };
        assert_eq!(accepts(offer(2, 2, 0)), Ok(()));
        assert_eq!(accepts(offer(2, 3, 0)), Err(CopyRefusal::Diverged));
    }
}
