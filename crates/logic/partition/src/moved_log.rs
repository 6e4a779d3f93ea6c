//! Whether the replicas that remain after a reassignment have the records of a removed replica (promise KEEP).
//!
//! MOVED-1: a member of the ISR may have damage, known or not, and an unclean election may have cost it records. So the
//! removed replica's log stays until each of its offsets was read on a remaining replica that continues this log.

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
}

/// What a remaining replica has answered to a read.
#[derive(Debug, Clone, Copy)]
pub struct RemainingLog {
    /// Whether the replica leads.
    pub is_leader: bool,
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
    /// The read has failed, and the replica doesn't know why yet.
    Unknown,
}

impl MovedLog {
    /// Judges the answer to a read at offset `from` (MOVED-1).
    #[must_use]
    pub fn coverage(&self, from: Offset, other: &RemainingLog, is_compacted: bool) -> Coverage {
        // A replica that has copied a compacted log doesn't know an epoch whose records are all gone.
        let is_same = other.epoch == self.epoch || (is_compacted && other.epoch < self.epoch);
        let is_comparable = self.epoch != LeaderEpoch::NONE && other.start < self.committed;
        if other.end < self.committed || (is_comparable && !is_same) {
            Coverage::Lacking
        } else if other.read_to > from {
            Coverage::Below(other.read_to)
        } else if other.is_leader && other.start > from {
            Coverage::Below(other.start)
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

    #[test]
    fn only_a_read_or_the_bounds_of_a_leader_that_continues_the_log_are_a_proof() {
        let log = MovedLog {
            committed: Offset(10),
            epoch: LeaderEpoch(2),
            end: Offset(12),
        };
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
            };
            assert_eq!(log.coverage(Offset(from), &other, false), expected, "{other:?}");
        }
    }
}
