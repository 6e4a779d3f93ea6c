//! The follower's side of one partition's replication: it requests records from the leader, writes the batches that the
//! leader pushes, and truncates the log.
//!
//! `replication/follower_side` runs the stream to the leader and calls this module. A *follow* is the follower's
//! request for all records from an offset on. The leader then sends (*pushes*) them without further requests.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use partition::{FollowRequest, PushRefusal, truncation_target};
use records::{BatchError, Tail, batches};
use rpc::proto::Push;
use storage::{DeletionTask, LogError};
use thiserror::Error;
use types::{EpochEnd, FollowId, LeaderEpoch, Offset, TimestampMs};

use super::ack_queue::AckQueue;
use super::partition::{LogEpochs, Partition, Role, State};
use super::wakes::Wakes;
use super::writer::{NotWritten, Written};
use crate::logging;

/// This follower's offsets after it has written the batches that the leader sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PushOutcome {
    /// The offset that this replica acknowledges: the log end offset, or with `flush.messages=1` the synced offset.
    pub acknowledgeable_end: Offset,
    /// Log end offset.
    pub log_end: Offset,
    /// Log start offset.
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
    flush: Option<Duration>,
    deletion: Option<DeletionTask>,
}

/// Why a follower didn't write the batches that the leader sent (a push).
#[derive(Debug, Error)]
pub enum PushError {
    /// The batches belong to an outdated replication request, or don't start at the log end offset.
    #[error(transparent)]
    Refused(#[from] PushRefusal),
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
        })
    }

    /// Writes the leader's batches to the log unchanged, after checking their CRC, order and leader epochs.
    ///
    /// # Errors
    /// The batches are invalid or out of order, this replica no longer follows, or the write failed. Nothing was
    /// appended.
    pub(crate) fn on_push(&self, follow_id: FollowId, push: &Push) -> Result<PushOutcome, PushError> {
        logging::trace!(id = %self.id, follow = push.follow_id, base = push.base_offset, bytes = push.records.len(),
            high_watermark = push.high_watermark, "received batches from the leader");
        let now = self.shared.clock.now();
        let written = self.write_push(follow_id, push, now);
        if let Err(PushError::Log(error)) = &written {
            self.report_fault(error);
        }
        let taken = written?;
        self.shared.delete_later(taken.deletion);
        self.shared.metrics.replicated_bytes.inc_by(push.records.len() as u64);
        self.run(taken.wakes);
        self.request_flush(taken.flush);
        Ok(taken.outcome)
    }

    /// Truncates this log toward the point where it diverges from the leader's log. That may take several rounds
    /// (KIP-279). `end` is the leader's answer: a leader epoch and its end offset.
    ///
    /// Returns whether the recovery point moved back. If so, the caller must checkpoint it before the next append.
    ///
    /// # Errors
    /// As [`Partition::on_push`].
    pub(crate) fn on_truncate(&self, follow_id: FollowId, end: EpochEnd) -> Result<bool, PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        let state = &mut *state;
        let Role::Follower(follower) = &mut state.role else {
            return Err(PushError::NotFollower);
        };
        follower.check_follow(follow_id)?;
        let target = truncation_target(&LogEpochs(&state.log), end);
        if target < state.log.log_end_offset() {
            logging::info!(partition = %self.name(), old_log_end_offset = %state.log.log_end_offset(),
                target_offset = %target, "truncating to the offset where this log diverges from the leader's");
        }
        let now = self.shared.clock.now();
        let truncated = state
            .log
            .truncate_to(target, now)
            .inspect_err(|error| self.report_fault(error))?;
        self.shared.delete_later(truncated.deletion);
        follower.on_truncated(state.log.log_end_offset());
        follower.follow = None;
        // A truncation cancels a running sync, so a new one is requested. Otherwise the follower's acknowledgements
        // would lag.
        self.request_flush(state.sync_due());
        Ok(truncated.recovery_point_lowered)
    }

    /// Deletes all records of this follower, and restarts its log at the leader's log start offset. Returns whether the
    /// recovery point moved back.
    ///
    /// # Errors
    /// As [`Partition::on_push`].
    pub(crate) fn on_restart(&self, follow_id: FollowId, log_start: Offset) -> Result<bool, PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        let state = &mut *state;
        let Role::Follower(follower) = &mut state.role else {
            return Err(PushError::NotFollower);
        };
        follower.check_follow(follow_id)?;
        logging::info!(partition = %self.name(), old_log_end_offset = %state.log.log_end_offset(),
            new_log_start_offset = %log_start, "truncating the whole log, continuing at the leader's log start offset");
        let now = self.shared.clock.now();
        let truncated = state
            .log
            .truncate_fully_and_start_at(log_start, now)
            .inspect_err(|error| self.report_fault(error))?;
        if log_start > Offset::ZERO {
            let next = self.shared.image.load().next_producer_id();
            state.log.may_have_forgotten_producers_below(next);
        }
        self.shared.delete_later(truncated.deletion);
        follower.high_watermark = log_start;
        follower.follow = None;
        Ok(truncated.recovery_point_lowered)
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
        let log_end = state.log.log_end_offset();
        let Role::Follower(follower) = &state.role else {
            return Err(PushError::NotFollower);
        };
        if push.records.is_empty() {
            follower.check_follow(follow_id)?;
            return state.finish_push(push, now);
        }
        follower.check_push(follow_id, Offset(push.base_offset), log_end)?;
        let batches = state.checked_batches(&push.records, follower.leader_epoch)?;
        let is_following =
            |state: &State| matches!(&state.role, Role::Follower(follower) if follower.check_follow(follow_id).is_ok());
        match self.write_batches(&batches, now, state, is_following)? {
            Written::Done(mut state) => state.finish_push(push, now),
            Written::Deposed => Err(PushError::NotFollower),
        }
    }
}

impl State {
    fn outcome(&self) -> PushOutcome {
        PushOutcome {
            acknowledgeable_end: self.acknowledgeable_end(),
            log_end: self.log.log_end_offset(),
            log_start: self.log.log_start_offset(),
        }
    }

    /// Applies the leader's log start offset and high watermark to this replica, after the batches were written.
    fn finish_push(&mut self, push: &Push, now: TimestampMs) -> Result<Taken, PushError> {
        let log_end = self.log.log_end_offset();
        let mut deletion = None;
        let log_start = Offset(push.log_start_offset);
        if log_start > self.log.log_start_offset() && log_start <= log_end {
            deletion = self.log.advance_log_start(log_start, now)?.deletion;
            // Acknowledges the new log start offset, because a DeleteRecords request on the leader may be waiting for
            // it.
            if let Some(acks) = &self.acks {
                acks.mark(FollowId(push.follow_id));
            }
        }
        let Role::Follower(follower) = &mut self.role else {
            return Err(PushError::NotFollower);
        };
        let mut wakes = Wakes::default();
        if follower.on_high_watermark(Offset(push.high_watermark), log_end) {
            self.log.on_high_watermark(follower.high_watermark);
            wakes.readers = std::mem::take(&mut self.readers);
        }
        let flush = if push.records.is_empty() { None } else { self.sync_due() };
        Ok(Taken {
            outcome: self.outcome(),
            wakes,
            flush,
            deletion,
        })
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
