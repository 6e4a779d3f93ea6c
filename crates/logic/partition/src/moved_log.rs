//! Whether the replicas that remain after a reassignment have the records of a removed replica (promise KEEP).
//!
//! MOVED-1: a member of the ISR may have damage, known or not, and an unclean election may have cost it records. So the
//! removed replica's log stays until each of its offsets was read on a remaining replica that continues this log.
//!
//! MOVED-2: offsets that the remaining replicas have given up are no proof. These are skipped offsets at which the
//! removed replica has records, and those below a log start offset that rose because segments were missing.
//!
//! MOVED-3: records above the removed replica's high watermark may have been acknowledged. They need a copy too, unless
//! a remaining replica has had all committed records since their leader epoch. A log that couldn't be opened has no
//! known end or epoch, so it is only checked as far as the leader's log goes.

use types::{LeaderEpoch, Offset};

/// The end of a removed replica's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MovedLog {
    /// The high watermark that the replica knew. Later records may have been committed, too.
    pub committed: Offset,
    /// The leader epoch of the last committed record, or [`LeaderEpoch::NONE`] if it is unknown.
    pub epoch: LeaderEpoch,
    /// The log end offset.
    pub end: Offset,
    /// The leader epoch of the last record, or [`LeaderEpoch::NONE`] if it is unknown.
    pub last_epoch: LeaderEpoch,
}

/// What a remaining replica has answered to a read.
#[derive(Debug, Clone, Copy)]
pub struct RemainingLog {
    /// Whether the replica leads.
    pub is_leader: bool,
    /// Whether it is in the ISR. Another replica may be about to truncate its log.
    pub is_in_sync: bool,
    /// The offset below which any remaining replica has lost records. `None` while one of them doesn't tell.
    pub lost_below: Option<Offset>,
    /// Its log start offset.
    pub start: Offset,
    /// Its log end offset.
    pub end: Offset,
    /// Its leader epoch at the removed replica's last committed record.
    pub epoch: LeaderEpoch,
    /// The offset after the batches that it has read and checked.
    pub read_to: Offset,
    /// The first offset that it doesn't know to be unreadable.
    pub readable_from: Offset,
}

/// What one answer proves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Coverage {
    /// The removed replica's records aren't needed below this offset.
    Below(Offset),
    /// The replica has no good copy of the first record.
    Lacking,
    /// The answer proves nothing yet.
    Unknown,
}

impl MovedLog {
    /// Counts the records as committed that may have been (MOVED-3). `complete_since` is the earliest leader epoch
    /// since which a member of the ISR has had all committed records.
    #[must_use]
    pub fn at_worst(self, complete_since: Option<LeaderEpoch>) -> Self {
        let is_witnessed = complete_since.is_some_and(|since| since <= self.last_epoch);
        if is_witnessed || self.last_epoch == LeaderEpoch::NONE {
            return self;
        }
        Self {
            committed: self.end,
            epoch: self.last_epoch,
            ..self
        }
    }

    /// Judges the answer to a read at offset `from` (MOVED-1).
    #[must_use]
    pub fn coverage(&self, from: Offset, other: &RemainingLog, is_compacted: bool) -> Coverage {
        // A replica that has copied a compacted log doesn't know an epoch whose records are all gone.
        let is_same = other.epoch == self.epoch || (is_compacted && other.epoch < self.epoch);
        let is_comparable = self.epoch != LeaderEpoch::NONE && other.start < self.committed;
        if other.end < self.committed || (is_comparable && !is_same) {
            Coverage::Lacking
        } else if other.read_to > from && other.is_in_sync {
            Coverage::Below(other.read_to)
        } else if other.is_leader && other.start > from {
            match other.lost_below {
                Some(lost_below) if lost_below > from => Coverage::Lacking,
                Some(_) => Coverage::Below(other.start),
                None => Coverage::Unknown,
            }
        } else if other.is_leader && other.end <= from {
            Coverage::Below(self.end)
        } else if other.readable_from > from {
            Coverage::Lacking
        } else {
            Coverage::Unknown
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: MovedLog = MovedLog {
        committed: Offset(10),
        epoch: LeaderEpoch(2),
        end: Offset(12),
        last_epoch: LeaderEpoch(2),
    };
    const LEADER: RemainingLog = RemainingLog {
        is_leader: true,
        is_in_sync: true,
        lost_below: Some(Offset::ZERO),
        start: Offset(4),
        end: Offset(10),
        epoch: LeaderEpoch(2),
        read_to: Offset::ZERO,
        readable_from: Offset(4),
    };

    #[test]
    fn a_log_start_is_a_proof_only_for_records_that_were_not_lost() {
        for (lost_below, expected) in [
            (Some(1), Coverage::Below(Offset(4))),
            (Some(2), Coverage::Lacking),
            (None, Coverage::Unknown),
        ] {
            let lost_below = lost_below.map(Offset);
            assert_eq!(
                LOG.coverage(Offset(1), &RemainingLog { lost_below, ..LEADER }, false),
                expected
            );
        }
    }

    #[test]
    fn an_end_that_the_leader_lacks_goes_only_if_it_was_never_committed() {
        for (since, expected) in [
            (Some(2), Coverage::Below(LOG.end)),
            (Some(3), Coverage::Lacking),
            (None, Coverage::Lacking),
        ] {
            assert_eq!(
                LOG.at_worst(since.map(LeaderEpoch))
                    .coverage(Offset(10), &LEADER, false),
                expected
            );
        }
    }

    #[test]
    fn a_read_outside_the_isr_is_no_proof() {
        let other = RemainingLog {
            is_leader: false,
            is_in_sync: false,
            read_to: Offset(10),
            ..LEADER
        };
        assert_eq!(LOG.coverage(Offset(4), &other, false), Coverage::Unknown);
    }

    #[test]
    fn only_a_read_or_the_bounds_of_a_leader_that_continues_the_log_are_a_proof() {
        let below = |offset| Coverage::Below(Offset(offset));
        for (from, is_leader, epoch, offsets, expected) in [
            (0, false, 2, [0, 10, 5, 0], below(5)),
            (0, true, 2, [0, 10, 0, 0], Coverage::Unknown),
            (0, true, 2, [0, 10, 0, 3], Coverage::Lacking),
            (0, true, 3, [0, 20, 5, 0], Coverage::Lacking),
            (0, true, -1, [0, 9, 5, 0], Coverage::Lacking),
            (0, true, -1, [11, 20, 0, 11], below(11)),
            (0, false, 2, [4, 20, 0, 4], Coverage::Lacking),
            (10, true, 2, [0, 10, 10, 99], below(12)),
            (10, false, 2, [0, 10, 10, 99], Coverage::Lacking),
        ] {
            let ([start, end, read_to, readable_from], epoch) = (offsets.map(Offset), LeaderEpoch(epoch));
            let other = RemainingLog {
                is_leader,
                start,
                end,
                epoch,
                read_to,
                readable_from,
                ..LEADER
            };
            assert_eq!(LOG.coverage(Offset(from), &other, false), expected, "{other:?}");
        }
    }
}
