//! The follower's side of one partition's replication: it requests records from the leader, and writes the batches that
//! the leader pushes. `truncation` removes records.
//!
//! `replication/follower_side` runs the stream to the leader and calls this module. A *follow* is the follower's
//! request for all records from an offset on. The leader then sends (*pushes*) them without further requests.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use partition::{FollowRequest, PushRefusal, inherited_horizon};
use records::{BatchError, BatchHeader, Tail, batches};
use rpc::proto::{FollowAppends, Push};
use storage::{DeletionTask, LogError};
use thiserror::Error;
use types::{FollowId, LeaderEpoch, Offset, TimestampMs};

use super::ack_queue::AckQueue;
use super::flush::SyncDue;
use super::gauges::StateGuard;
use super::partition::{Partition, Role, State};
use super::wakes::Wakes;
use super::writer::{NotWritten, Written};
use crate::repair_turns::RepairTurn;

/// This follower's offsets after it has written the batches that the leader sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PushOutcome {
    /// The offset that this replica acknowledges: the log end offset, or with `flush.messages=1` the synced offset.
    pub acknowledgeable_end: Offset,
    /// Log end offset.
    pub log_end: Offset,
    /// The log start offset, as far as it is checkpointed.
    pub log_start: Offset,
}

/// A command to replicate a partition from its leader. Each new command for the partition has a higher `number`, and
/// supersedes the earlier commands.
#[derive(Debug)]
pub(crate) struct FollowTurn {
    pub(crate) partition: Arc<Partition>,
    pub(crate) leader_epoch: LeaderEpoch,
    /// The command's sequence number. The partition obeys only the highest one, so only one stream replicates the
    /// partition at a time (REPL-4). Another replication stream may still hold an older command, because it hasn't yet
    /// processed the command to stop.
    pub(crate) number: u64,
}

/// The result of writing the leader's batches: the follower's new offsets, and the remaining work (waking requests, an
/// fsync, deleting files).
struct Taken {
    outcome: PushOutcome,
    wakes: Wakes,
    flush: Option<SyncDue>,
    deletion: Option<DeletionTask>,
    log_start_moved: bool,
}

/// Why a follower didn't write the batches that the leader sent (a push).
#[derive(Debug, Error)]
pub enum PushError {
    /// The batches belong to an outdated replication request, or don't start at the log end offset.
    #[error(transparent)]
    Refused(#[from] PushRefusal),
    /// The first batch contains the log end offset, and the log has no records that are still needed. DeleteRecords can
    /// leave the log start offset inside a batch (KAFKA-6975). The log must restart at this base offset.
    #[error("the log ends inside the leader's batch at offset {0}")]
    InsideBatch(Offset),
    /// The leader asks to remove these committed records, and no copy of them is set aside yet (KEPT-1).
    #[error("the leader lacks the committed offsets {} to {}", .0.start, .0.end.0 - 1)]
    LeaderLacks(Range<Offset>),
    /// This replica isn't a follower.
    #[error("this replica is not a follower")]
    NotFollower,
    /// A damaged batch arrived. Nothing was written.
    #[error("the leader sent an invalid batch: {0}")]
    Invalid(#[from] BatchError),
    /// A batch's leader epoch is above the current leader epoch, or below that of the previous batch.
    #[error("the leader's batch at offset {at} has unexpected epoch {epoch} (the leader epoch is {leader_epoch})")]
    Epoch {
        /// Base offset of the batch.
        at: Offset,
        /// Epoch of the batch.
        epoch: LeaderEpoch,
        /// Epoch of the leader.
        leader_epoch: LeaderEpoch,
    },
    /// The directory is full. The replica resumes replication when there is space.
    #[error("the log directory is full")]
    DiskFull,
    /// The records are accepted after the next checkpoint (TRUNC-2).
    #[error("its truncation isn't checkpointed yet")]
    AwaitsCheckpoint,
    /// The disk failed.
    #[error(transparent)]
    Log(#[from] LogError),
}

impl PushError {
    /// Whether this replica's own log has a damaged batch.
    pub(crate) fn is_damaged_log(&self) -> bool {
        matches!(self, Self::Log(LogError::Corrupt { .. }))
    }
}

impl From<NotWritten> for PushError {
    fn from(error: NotWritten) -> Self {
        match error {
            NotWritten::Full => Self::DiskFull,
            NotWritten::AwaitsCheckpoint => Self::AwaitsCheckpoint,
            // Nothing was written, because the log checks the order of the batches before it writes the first one
            // (FOL-4).
            NotWritten::Failed(LogError::OutOfOrder {
                base_offset,
                log_end_offset,
            }) => Self::Refused(PushRefusal::Gap {
                at: base_offset,
                log_end: log_end_offset,
            }),
            NotWritten::Failed(error) => Self::Log(error),
        }
    }
}

impl Partition {
    /// Assigns this follower replica to a replication stream, and fences the streams that it was assigned to before.
    /// `turn.number` orders these assignments, so that only one stream replicates the partition at a time (REPL-4).
    pub(crate) fn begin_turn(&self, turn: &FollowTurn) {
        self.turn.fetch_max(turn.number, Ordering::AcqRel);
    }

    /// Starts the replication session `follow_id`, and accepts the leader's batches of that session from now on.
    /// Returns `None` if `turn` is outdated, because the leader epoch has changed or a newer replication command
    /// exists.
    pub(crate) fn begin_follow(
        &self,
        turn: &FollowTurn,
        follow_id: FollowId,
        acks: &Arc<AckQueue>,
    ) -> Option<FollowRequest> {
        let mut state = self.lock();
        let state = &mut *state;
        if state.retired || turn.number < self.turn.load(Ordering::Acquire) {
            return None;
        }
        let acknowledgeable_end = state.acknowledgeable_end();
        let Role::Follower(follower) = &mut state.role else {
            return None;
        };
        if follower.leader_epoch != turn.leader_epoch || follower.leader.is_none() {
            return None;
        }
        follower.follow = Some(follow_id);
        state.acks = Some(Arc::clone(acks));
        Some(FollowRequest {
            replica: self.shared.local,
            broker_epoch: self.shared.broker_epoch(),
            follow_id,
            leader_epoch: turn.leader_epoch,
            offset: state.log.log_end_offset(),
            acknowledgeable_end,
            last_epoch: state.log.latest_epoch().unwrap_or(LeaderEpoch::NONE),
            doubtful_from: state.doubtful_from(),
        })
    }

    /// Writes the leader's batches to the log unchanged, after checking their CRC, order and leader epochs. Old records
    /// come with their `turn`.
    ///
    /// # Errors
    /// The batches are invalid or out of order, this replica no longer follows, or the write failed. Nothing was
    /// appended.
    pub(crate) fn on_push_in(
        &self,
        turn: Option<&Arc<RepairTurn>>,
        follow_id: FollowId,
        push: &Push,
    ) -> Result<PushOutcome, PushError> {
        tracing::trace!(id = %self.id, follow = push.follow_id, base = push.base_offset, bytes = push.records.len(),
            high_watermark = push.high_watermark, "received batches from the leader");
        let now = self.shared.clock.now();
        let written = self.write_push(follow_id, push, now);
        if let Err(PushError::Log(error)) = &written {
            self.report_fault(error);
        }
        let taken = written?;
        self.shared.delete_later(taken.deletion);
        if taken.log_start_moved {
            self.shared.checkpoint_soon(self.directory());
        }
        self.shared.metrics.replicated_bytes.inc_by(push.records.len() as u64);
        self.run(taken.wakes);
        self.request_flush_in(turn, taken.flush);
        Ok(taken.outcome)
    }

    #[cfg(test)]
    pub(crate) fn on_push(&self, follow_id: FollowId, push: &Push) -> Result<PushOutcome, PushError> {
        self.on_push_in(None, follow_id, push)
    }

    /// Handles the leader's acceptance of this follower's log. The log takes over the leader's removal horizon before
    /// it gets any batch (OLD-2).
    ///
    /// # Errors
    /// As [`Partition::on_push_in`]. The caller must then end the replication session.
    pub(crate) fn on_accepted(&self, answer: &FollowAppends) -> Result<(), PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        state.check_follow(FollowId(answer.follow_id))?;
        let noted = state.log_writer().note_lost_below(Offset(answer.lost_below));
        // A leader of release 0.5 accepts a follower that lacks producer states, and has no more to send.
        let noted = noted.and_then(|()| state.log_writer().on_producers_adopted(None));
        noted.inspect_err(|error| self.report_fault(error))?;
        state.check_follow(FollowId(answer.follow_id))?;
        let log_end = state.log.log_end_offset();
        let horizon = inherited_horizon(state.log.removal_horizon(), log_end, Offset(answer.removal_horizon));
        self.store_removal_horizon(&mut state, horizon)?;
        state.progress.on_accepted(log_end, Offset(answer.leader_log_end));
        Ok(())
    }

    /// The log start offset and the removal horizon, which a follower names in its request to replicate.
    pub(crate) fn log_start_and_horizon(&self) -> (Offset, Offset) {
        let state = self.lock();
        (state.durable_log_start(), state.log.removal_horizon())
    }

    /// The offsets to acknowledge to the leader, or `None` if the replication session `follow_id` has ended.
    pub(crate) fn current_ack(&self, follow_id: FollowId) -> Option<PushOutcome> {
        let state = self.lock();
        match &state.role {
            Role::Follower(follower) if follower.follow == Some(follow_id) => Some(state.outcome()),
            Role::Follower(_) | Role::Leader(_) => None,
        }
    }

    fn write_push(&self, follow_id: FollowId, push: &Push, now: TimestampMs) -> Result<Taken, PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        self.make_room_for_producers(&mut state);
        let log_end = state.log.log_end_offset();
        let Role::Follower(follower) = &state.role else {
            return Err(PushError::NotFollower);
        };
        if push.records.is_empty() {
            follower.check_follow(follow_id)?;
            return state.finish_push(push, now);
        }
        follower.check_push(follow_id, Offset(push.base_offset), log_end)?;
        let mut batches = state.checked_batches(&push.records, follower.leader_epoch)?;
        if self.shared.rack_aware_reads {
            // These batches stay cached, and their buffer has the records of other partitions (TAIL-4).
            for batch in &mut batches {
                *batch = Bytes::copy_from_slice(batch);
            }
        }
        if let Some(base_offset) = state.batch_around_log_end(push) {
            return Err(PushError::InsideBatch(base_offset));
        }
        let is_following =
            |state: &State| matches!(&state.role, Role::Follower(follower) if follower.check_follow(follow_id).is_ok());
        let earlier = state.log.last_append_at(log_end);
        match self.write_batches(&batches, now, state, is_following)? {
            Written::Done(mut state) => {
                if push.appended_ms > 0 {
                    state
                        .log
                        .backdate_append(log_end, earlier, TimestampMs(push.appended_ms));
                }
                if !self.shared.rack_aware_reads {
                    // No consumer is sent here. Cached batches would keep the stream from reusing its buffer, and use
                    // the budget of the leaders' caches.
                    let log_end = state.log.log_end_offset();
                    state.log.release_tail_below(log_end);
                }
                state.finish_push(push, now)
            }
            Written::Deposed => Err(PushError::NotFollower),
        }
    }
}

impl StateGuard<'_> {
    /// Applies the leader's high watermark and log start offset to this replica, after the batches were written.
    fn finish_push(&mut self, push: &Push, now: TimestampMs) -> Result<Taken, PushError> {
        let state = &mut **self;
        let log_end = state.log.log_end_offset();
        let leader_log_end = Offset(push.leader_log_end);
        state
            .progress
            .on_leader_message(!push.records.is_empty(), log_end, leader_log_end);
        let Role::Follower(follower) = &mut state.role else {
            return Err(PushError::NotFollower);
        };
        let has_committed = follower.on_high_watermark(Offset(push.high_watermark), log_end);
        if has_committed {
            state.log.on_high_watermark(follower.high_watermark);
        }
        let mut deletion = None;
        let log_start = Offset(push.log_start_offset);
        let log_start_moved = log_start > self.log.log_start_offset() && log_start <= log_end;
        if log_start_moved {
            deletion = self.log_writer().advance_log_start(log_start, now)?.deletion;
        }
        let mut wakes = Wakes::default();
        if has_committed {
            wakes.readers = std::mem::take(&mut self.readers);
        }
        let flush = if push.records.is_empty() { None } else { self.sync_due() };
        Ok(Taken {
            outcome: self.outcome(),
            wakes,
            flush,
            deletion,
            log_start_moved,
        })
    }
}

impl State {
    /// Checks that this replica is a follower, and that `follow_id` is its current replication session.
    pub(super) fn check_follow(&self, follow_id: FollowId) -> Result<(), PushError> {
        match &self.role {
            Role::Follower(follower) => Ok(follower.check_follow(follow_id)?),
            Role::Leader(_) => Err(PushError::NotFollower),
        }
    }

    /// The base offset for [`PushError::InsideBatch`], if that error applies.
    fn batch_around_log_end(&self, push: &Push) -> Option<Offset> {
        if bugs::is_planted(bugs::Bug::RefuseBatchBeforeLogStart) {
            return None;
        }
        let log_end = self.log.log_end_offset();
        if log_end > self.log.log_start_offset().max(Offset(push.log_start_offset)) {
            return None;
        }
        let first = BatchHeader::parse(&push.records).ok()?;
        (first.base_offset < log_end && log_end < first.next_offset()).then_some(first.base_offset)
    }

    fn outcome(&self) -> PushOutcome {
        PushOutcome {
            acknowledgeable_end: self.acknowledgeable_end(),
            log_end: self.log.log_end_offset(),
            log_start: self.durable_log_start(),
        }
    }

    /// Checks CRC and epoch of every batch, before any of them is written.
    fn checked_batches(&self, bytes: &Bytes, leader_epoch: LeaderEpoch) -> Result<Vec<Bytes>, PushError> {
        let mut epoch = self.log.latest_epoch().unwrap_or(LeaderEpoch::NONE);
        let mut checked = Vec::new();
        for batch in batches(bytes, Tail::Whole) {
            let batch = batch?;
            batch.check_crc()?;
            let header = &batch.header;
            if header.leader_epoch > leader_epoch || header.leader_epoch < epoch {
                return Err(PushError::Epoch {
                    at: header.base_offset,
                    epoch: header.leader_epoch,
                    leader_epoch,
                });
            }
            epoch = header.leader_epoch;
            checked.push(batch.bytes);
        }
        Ok(checked)
    }
}

#[cfg(test)]
mod tests {
    use metadata::PartitionRegistration;
    use types::{BrokerId, PartitionEpoch, PartitionIndex};

    use super::*;
    use crate::partition::FollowReply;
    use crate::partition::push_stream::NoStream;
    use crate::testing::LoneReplicas;

    const LEADER_EPOCH: LeaderEpoch = LeaderEpoch(7);

    /// A broker with an empty replica that has broker 2 as its leader.
    async fn follower() -> (LoneReplicas, Arc<Partition>) {
        let lone = LoneReplicas::with_topics(&["a"]).await;
        let replicas = &lone.replicas;
        let partition = replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        let image = lone.shared.image.load();
        let registration = PartitionRegistration {
            leader: Some(BrokerId(2)),
            leader_epoch: LEADER_EPOCH,
            partition_epoch: PartitionEpoch(7),
            ..(**image.partition(partition.id()).unwrap()).clone()
        };
        partition.apply_registration(&registration);
        (lone, partition)
    }

    fn turn_of(partition: &Arc<Partition>, number: u64) -> FollowTurn {
        FollowTurn {
            partition: Arc::clone(partition),
            leader_epoch: LEADER_EPOCH,
            number,
        }
    }

    /// Builds a leader's replication message with one single-record batch at each of these offsets.
    fn push_at(offsets: &[i64]) -> Push {
        let mut pushed = Vec::new();
        for offset in offsets {
            let mut builder = records::BatchBuilder::new();
            builder.append(records::NewRecord::new(TimestampMs(0), Vec::new(), Vec::new()));
            let mut batch = builder.finish().unwrap().to_vec();
            records::stamp(&mut batch, Offset(*offset), LEADER_EPOCH).unwrap();
            pushed.extend(batch);
        }
        Push {
            base_offset: offsets[0],
            records: pushed.into(),
            ..Push::default()
        }
    }

    #[tokio::test]
    async fn a_push_with_overlapping_batches_is_refused_as_a_whole() {
        let (_lone, partition) = follower().await;
        let acks = Arc::new(AckQueue::default());
        let follow_id = FollowId(10);
        partition
            .begin_follow(&turn_of(&partition, 1), follow_id, &acks)
            .unwrap();
        let refused = partition.on_push(follow_id, &push_at(&[0, 1, 1]));
        let gap = PushRefusal::Gap {
            at: Offset(1),
            log_end: Offset(2),
        };
        assert!(matches!(refused, Err(PushError::Refused(refusal)) if refusal == gap));
        assert_eq!(partition.log_end(), (LeaderEpoch::NONE, Offset(0)));
        // Compaction on the leader leaves gaps between batches.
        let written = partition.on_push(follow_id, &push_at(&[0, 5])).unwrap();
        assert_eq!(written.log_end, Offset(6));
    }

    #[tokio::test]
    async fn a_follower_that_catches_up_takes_the_leaders_time_of_the_append() {
        let ((_lone, partition), follow_id) = (follower().await, FollowId(10));
        let acks = Arc::new(AckQueue::default());
        partition
            .begin_follow(&turn_of(&partition, 1), follow_id, &acks)
            .unwrap();
        let push = Push {
            appended_ms: 5_000,
            ..push_at(&[0])
        };
        partition.on_push(follow_id, &push).unwrap();
        assert_eq!(partition.lock().log.last_append_at(Offset(0)), TimestampMs(5_000));
        partition.on_push(follow_id, &push_at(&[1])).unwrap();
        assert!(partition.lock().log.last_append_at(Offset(0)) > TimestampMs(5_000));
    }

    #[tokio::test]
    async fn after_an_unclean_election_a_follower_keeps_its_records_below_the_tiered_end() {
        let ((_lone, partition), follow_id) = (follower().await, FollowId(10));
        let acks = Arc::new(AckQueue::default());
        partition
            .begin_follow(&turn_of(&partition, 1), follow_id, &acks)
            .unwrap();
        let push = Push {
            high_watermark: 3,
            ..push_at(&[0, 1, 2])
        };
        partition.on_push(follow_id, &push).unwrap();
        let mark = metadata::proto::TierMark {
            start_offset: 1,
            tiered_end: 9,
            ..Default::default()
        };
        partition.lock().apply_mark(Some(&Arc::new(mark)));
        let restart = |unclean_election| {
            partition.on_restart(&rpc::proto::FollowRestart {
                follow_id: follow_id.0,
                log_start_offset: 9,
                unclean_election,
                ..Default::default()
            })
        };
        assert!(matches!(restart(true), Err(PushError::LeaderLacks(lost)) if lost == (Offset(1)..Offset(3))));
        assert_eq!(partition.log_end().1, Offset(3));
        // Otherwise the bucket has the same records.
        restart(false).unwrap();
        assert_eq!(partition.log_end().1, Offset(9));
    }

    #[tokio::test]
    async fn a_mirrored_follower_does_not_take_the_end_of_a_gap_for_the_log_start() {
        let ((_lone, partition), follow_id) = (follower().await, FollowId(10));
        let acks = Arc::new(AckQueue::default());
        partition
            .begin_follow(&turn_of(&partition, 1), follow_id, &acks)
            .unwrap();
        partition.on_push(follow_id, &push_at(&[0, 1, 2])).unwrap();
        partition.lock().mirroring = metadata::Mirroring::Mirrored;
        let answer = rpc::proto::FollowTruncate {
            follow_id: follow_id.0,
            epoch: LEADER_EPOCH.0,
            end_offset: 2,
            deleted_below: 9,
            unclean_election: false,
        };
        partition.on_truncate(&answer).unwrap();
        assert_eq!(
            (partition.status().log_start_offset, partition.log_end().1),
            (Offset(0), Offset(2))
        );
    }

    #[tokio::test]
    async fn a_mirrored_follower_keeps_its_committed_records_if_the_leader_has_a_gap_after_them() {
        let ((_one, leader), (_two, partition)) = (follower().await, follower().await);
        let (acks, follow_id) = (Arc::new(AckQueue::default()), FollowId(10));
        for (replica, offsets, id) in [(&leader, [0, 5, 6], 1), (&partition, [0, 1, 2], 2)] {
            replica.begin_follow(&turn_of(replica, 1), follow_id, &acks).unwrap();
            let push = Push {
                high_watermark: 1,
                ..push_at(&offsets)
            };
            replica.on_push(follow_id, &push).unwrap();
            replica.apply_registration(&PartitionRegistration {
                leader: Some(BrokerId(id)),
                leader_epoch: LeaderEpoch(9),
                partition_epoch: PartitionEpoch(9),
                mirroring: metadata::Mirroring::Mirrored,
                ..PartitionRegistration::new(vec![BrokerId(1), BrokerId(2)], vec![BrokerId(id)])
            });
        }
        let turn = FollowTurn {
            leader_epoch: LeaderEpoch(9),
            ..turn_of(&partition, 2)
        };
        let request = FollowRequest {
            replica: BrokerId(2),
            ..partition.begin_follow(&turn, follow_id, &acks).unwrap()
        };
        let reply = leader.on_follow(&request, (Offset::ZERO, Offset::ZERO), Arc::new(NoStream), false);
        let FollowReply::Truncate(answer) = reply else {
            panic!("{reply:?}")
        };
        assert_eq!((answer.end_offset, answer.deleted_below), (1, 0));
        partition.on_truncate(&answer).unwrap();
        assert_eq!(partition.log_end().1, Offset(1));
    }

    #[tokio::test]
    async fn a_lane_with_an_older_turn_does_not_take_the_follow_from_the_newest() {
        let (_lone, partition) = follower().await;
        let acks = Arc::new(AckQueue::default());
        let turn = |number| turn_of(&partition, number);
        let begins = |number, follow| {
            let begun = partition.begin_follow(&turn(number), FollowId(follow), &acks);
            begun.is_some()
        };
        partition.begin_turn(&turn(1));
        assert!(begins(1, 10));
        partition.begin_turn(&turn(2));
        // The stream that holds the older command (turn 1) tries to restart replication, as it would after a refused
        // batch.
        assert!(!begins(1, 11));
        assert!(begins(2, 12));
        assert!(!begins(1, 13));
        // A command with a higher number but an older leader epoch is refused, too.
        let old = FollowTurn {
            leader_epoch: LeaderEpoch(6),
            ..turn(3)
        };
        assert!(partition.begin_follow(&old, FollowId(14), &acks).is_none());
    }
}
