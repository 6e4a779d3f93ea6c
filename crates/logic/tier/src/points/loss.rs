//! Notices that the cluster has lost records since an earlier round, and remembers it in each point (POINT-3).

use std::cmp::Ordering;
use std::ops::Range;

use types::{LeaderEpoch, Offset};

use crate::proto::{Committed, Point, PointPartition};

/// Whether a log has the records that an earlier leader had committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kept {
    /// It has them, or has deleted them.
    Yes,
    /// It ends before them, or has others.
    No,
    /// It has them unless a batch after this epoch has one of their offsets. A later epoch may also start in a gap that
    /// compaction has left (EPOCH-2).
    UnlessReplacedAfter(LeaderEpoch),
}

impl Committed {
    /// Judges a later leader's log. `own` is its epoch before the committed end.
    #[must_use]
    pub fn kept_by(&self, log: &Range<Offset>, own: Option<LeaderEpoch>) -> Kept {
        if log.end.0 < self.end_offset {
            return Kept::No;
        }
        let Some(own) = own.filter(|_| log.start.0 < self.end_offset) else {
            return Kept::Yes;
        };
        let newest = LeaderEpoch(self.last_epoch.unwrap_or(self.leader_epoch));
        match own.cmp(&newest) {
            Ordering::Greater => Kept::UnlessReplacedAfter(newest),
            Ordering::Less if self.last_epoch.is_some() => Kept::No,
            Ordering::Less | Ordering::Equal => Kept::Yes,
        }
    }
}

impl PointPartition {
    /// What the last leader that answered had committed. For an older release, that follows from the journals.
    #[must_use]
    pub fn last_committed(&self) -> Option<Committed> {
        let of_journals = Committed {
            leader_epoch: self.leader_epoch,
            end_offset: self.end_offset,
            last_epoch: self.last_batch.map(|batch| batch.epoch),
            // No gap counts as new.
            gap_end: i64::MAX,
        };
        self.committed.or((self.leader_epoch >= 0).then_some(of_journals))
    }
}

impl Point {
    /// What the first round of a cluster that was restored from this point continues: no journals, but its committed ends.
    #[must_use]
    pub fn restored(&self) -> Self {
        let answered = self.partitions.iter().filter(|entry| !entry.is_stale);
        let partitions = answered.map(|entry| PointPartition {
            committed: Some(Committed {
                leader_epoch: entry.leader_epoch,
                // Without a last batch, the restored log may end before the point does.
                end_offset: entry.last_batch.map_or(entry.journal_offset, |batch| batch.end_offset),
                last_epoch: None,
                gap_end: i64::MAX,
            }),
            ..PointPartition::empty(entry.id())
        });
        Self {
            partitions: partitions.collect(),
            ..Self::default()
        }
    }

    /// Adds the partitions whose loss this point's round has found. `complete_ms` is the time of the last complete point.
    pub fn note_loss(&mut self, partitions: Vec<String>, complete_ms: i64) {
        if bugs::is_planted(bugs::Bug::CopyFollowsLoss) {
            return;
        }
        if partitions.is_empty() {
            return;
        }
        let loss = self.loss.get_or_insert_default();
        (loss.sequence, loss.complete_ms) = (self.sequence, complete_ms);
        loss.partitions.extend(partitions);
        loss.partitions.sort_unstable();
        loss.partitions.dedup();
        self.is_complete = false;
    }

    /// Lets later points be complete, unless the loss has grown since the operator saw it with `sequence`.
    pub fn accept_loss(&mut self, sequence: u64) -> bool {
        self.loss.take_if(|loss| loss.sequence <= sequence).is_some()
    }
}

#[cfg(test)]
mod tests {
    use metadata::MetadataImage;

    use super::*;
    use crate::points::assemble;

    #[test]
    fn a_shorter_log_and_one_with_other_records_are_losses_but_a_deletion_is_none() {
        let kept = |last_epoch, log: Range<i64>, own: Option<i32>| {
            let committed = Committed {
                leader_epoch: 5,
                end_offset: 10,
                last_epoch,
                gap_end: 0,
            };
            committed.kept_by(&(Offset(log.start)..Offset(log.end)), own.map(LeaderEpoch))
        };
        assert_eq!(kept(Some(3), 0..10, Some(3)), Kept::Yes);
        assert_eq!(kept(Some(3), 10..20, Some(7)), Kept::Yes);
        assert_eq!(kept(Some(3), 0..0, None), Kept::No);
        assert_eq!(kept(Some(3), 0..9, Some(3)), Kept::No);
        assert_eq!(kept(Some(3), 0..20, Some(2)), Kept::No);
        assert_eq!(kept(Some(3), 0..20, Some(7)), Kept::UnlessReplacedAfter(LeaderEpoch(3)));
        assert_eq!(kept(None, 0..20, Some(2)), Kept::Yes);
        assert_eq!(kept(None, 0..20, Some(7)), Kept::UnlessReplacedAfter(LeaderEpoch(5)));
    }

    #[test]
    fn a_restored_cluster_notices_a_loss_before_its_first_point() {
        let entry = PointPartition {
            journal_offset: 8,
            end_offset: 10,
            ..PointPartition::default()
        };
        let point = Point {
            partitions: vec![entry],
            ..Point::default()
        };
        let committed = point.restored().partitions[0].last_committed().unwrap();
        let kept = [0, 8].map(|end| committed.kept_by(&(Offset::ZERO..Offset(end)), None));
        assert_eq!(kept, [Kept::No, Kept::Yes]);
    }

    #[test]
    fn no_point_is_complete_until_the_operator_has_accepted_the_whole_loss() {
        let next = |point: &Point| Point {
            sequence: point.sequence + 1,
            ..assemble(&MetadataImage::new(), point, Vec::new())
        };
        let mut point = next(&Point::default());
        point.note_loss(vec!["b-0".to_owned()], 7);
        assert!(!point.is_complete);
        point = next(&point);
        point.note_loss(vec!["a-0".to_owned(), "b-0".to_owned()], 7);
        assert_eq!(point.loss.as_ref().unwrap().partitions, ["a-0", "b-0"]);
        assert!(!point.accept_loss(1) && !next(&point).is_complete);
        assert!(point.accept_loss(2) && next(&point).is_complete);
    }
}
