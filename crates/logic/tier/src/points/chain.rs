//! How one partition continues from a point to the next (POINT-2).

use metadata::proto::{Rewrites, TierMark};
use metadata::record::uuid_bytes;
use records::BatchHeader;
use types::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicIdPartition, Uuid};

use crate::proto::{LastBatch, PointPartition, RoundStart};

/// A point names this many of a partition's rounds. With more, old journals would leave sooner, but points would grow.
const ROUNDS_MAX: usize = 5;

/// A leader's log at the moment of a point.
#[derive(Debug, Clone, Copy)]
pub struct LeaderLog<'a> {
    /// The leader's epoch.
    pub epoch: LeaderEpoch,
    /// The first offset anywhere.
    pub start: Offset,
    /// The offset at which the point ends the log.
    pub end: Offset,
    /// Compaction may have removed tombstones and markers below this offset.
    pub removal_horizon: Offset,
    /// What the log has removed from its segments.
    pub rewrites: Rewrites,
    /// The mark in the point's snapshot.
    pub mark: Option<&'a TierMark>,
    /// Whether the mark's manifest is a prefix of this log.
    pub continues_mark: bool,
    /// This log's batch at the place of the journals' last batch. It is needed only in a new leader epoch.
    pub last_batch: Option<LastBatch>,
}

impl From<&BatchHeader> for LastBatch {
    fn from(header: &BatchHeader) -> Self {
        Self {
            end_offset: header.next_offset().0,
            epoch: header.leader_epoch.0,
            crc: header.crc,
        }
    }
}

/// An invalid topic id gives the nil id, which no topic has.
pub(super) fn partition_id(topic_id: &[u8], index: i32) -> TopicIdPartition {
    TopicIdPartition {
        topic_id: TopicId(Uuid::from_slice(topic_id).unwrap_or_default()),
        partition: PartitionIndex(index),
    }
}

/// Whether the pieces may have a record whose tombstone or marker a log with this removal horizon lacks.
fn misses_removals(mark: &TierMark, horizon: i64) -> bool {
    horizon > mark.end_offset.max(mark.removal_horizon)
}

impl PointPartition {
    /// A partition without records.
    #[must_use]
    pub fn empty(id: TopicIdPartition) -> Self {
        Self {
            topic_id: uuid_bytes(id.topic_id.0),
            index: id.partition.0,
            leader_epoch: LeaderEpoch::NONE.0,
            ..Self::default()
        }
    }

    /// The partition's id.
    #[must_use]
    pub fn id(&self) -> TopicIdPartition {
        partition_id(&self.topic_id, self.index)
    }

    /// The first round whose journals count for the partition. `None` if it needs no journal.
    #[must_use]
    pub fn first_round(&self) -> Option<u64> {
        self.rounds.first().map(|start| start.round)
    }

    /// The part of `log` that the bucket has already. The next journal continues at its end offset.
    #[must_use]
    pub fn continued_by(&self, log: &LeaderLog<'_>) -> Self {
        let horizon = log.removal_horizon.0;
        let mark = log.mark.filter(|mark| {
            log.continues_mark
                && (log.start.0..=log.end.0).contains(&mark.end_offset)
                && !misses_removals(mark, horizon)
        });
        let is_same_log =
            self.leader_epoch == log.epoch.0 || (log.last_batch.is_some() && self.last_batch == log.last_batch);
        let keeps_journals = is_same_log
            && self.end_offset <= log.end.0
            && horizon <= self.end_offset.max(self.removal_horizon)
            && !log.rewrites.is_ahead_of(self.rewrites);
        let based = self.based_on(mark, log.start.min(log.end).0, keeps_journals);
        Self {
            removal_horizon: based.removal_horizon.max(horizon),
            mark_version: log.mark.map_or(0, |mark| mark.version),
            leader_epoch: log.epoch.0,
            rewrites: log.rewrites.stored(),
            ..based
        }
    }

    /// The partition in a point for which no leader has answered. `last_leader` is the epoch of its newest leader.
    pub(super) fn carried_over(&self, mark: Option<&TierMark>, last_leader: LeaderEpoch) -> Self {
        let carried = match mark.filter(|mark| mark.version != self.mark_version) {
            None => self.clone(),
            // The mark of another leader may belong to a log that the journals don't continue.
            Some(mark) if last_leader.0 != self.leader_epoch => self.based_on(Some(mark), mark.start_offset, false),
            Some(mark) => {
                let usable = (mark.end_offset >= self.start_offset).then_some(mark);
                let start = self.start_offset.max(mark.start_offset);
                Self {
                    leader_epoch: self.leader_epoch,
                    ..self.based_on(usable, start, true)
                }
            }
        };
        Self {
            // As a slice, the id would keep the last leader's whole reply in memory.
            topic_id: uuid_bytes(self.id().topic_id.0),
            is_stale: true,
            committed: self.last_committed(),
            mark_version: mark.map_or(0, |mark| mark.version),
            ..carried
        }
    }

    /// The pieces of `mark` from `start` on, and with `keeps_journals` the journals that continue them.
    fn based_on(&self, mark: Option<&TierMark>, start: i64, keeps_journals: bool) -> Self {
        let mark = mark.filter(|mark| !mark.manifest.is_empty());
        let base = mark.map_or(start, |mark| mark.end_offset);
        let mut next = Self {
            start_offset: mark.map_or(start, |mark| start.max(mark.start_offset)),
            end_offset: base,
            has_manifest: mark.is_some(),
            journal_offset: base,
            removal_horizon: mark.map_or(0, |mark| mark.removal_horizon),
            ..Self::empty(self.id())
        };
        let fits = base < self.end_offset && mark.is_none_or(|mark| !misses_removals(mark, self.removal_horizon));
        let first = self.rounds.iter().rposition(|start| start.offset <= base);
        if let Some(first) = first.filter(|_| keeps_journals && fits) {
            next.rounds = self.rounds.iter().skip(first).copied().collect();
            next.end_offset = self.end_offset;
            (next.last_batch, next.rewrites) = (self.last_batch, self.rewrites);
            next.removal_horizon = next.removal_horizon.max(self.removal_horizon);
        }
        next
    }

    pub(super) fn forget_journals(&mut self) {
        (self.end_offset, self.last_batch) = (self.journal_offset, None);
        self.rounds.clear();
    }

    /// Notes that the journal of `round` has the records up to `end`.
    pub(super) fn extend(&mut self, round: u64, end: Offset, last_batch: Option<LastBatch>) {
        if self.rounds.last().is_none_or(|last| last.round != round) {
            let offset = self.end_offset;
            self.rounds.push(RoundStart { round, offset });
        }
        (self.end_offset, self.last_batch) = (end.0, last_batch.filter(|last| last.end_offset == end.0));
        if self.rounds.len() > ROUNDS_MAX {
            // Removes the round whose neighbours are closest, so the others stay evenly spread.
            let neighbours = self.rounds.iter().zip(self.rounds.iter().skip(2));
            let gaps = neighbours.map(|(before, after)| after.round.saturating_sub(before.round));
            if let Some((_, at)) = gaps.zip(1..).min() {
                self.rounds.remove(at);
            }
        }
    }
}
