//! Removes records from a follower's log at the leader's request: its end, or all of it. `lost_records` keeps
//! committed records that the leader lacks.
//!
//! A truncation may lower the recovery point or the log start offset (TRUNC-2). After a crash, the old recovery point would
//! pass new, unsynced records as synced, and the old log start offset would delete them. So the log refuses appends until a
//! checkpoint has listed it after that truncation, whoever has truncated it and whatever role it has by then.

use metadata::Mirroring;
use partition::truncation_target;
use rpc::proto::{FollowRestart, FollowTruncate};
use storage::{LogError, TruncateOutcome};
use types::{EpochEnd, FollowId, LeaderEpoch, Offset};

use super::follower_side::PushError;
use super::partition::{LogEpochs, Partition, Role, State};

/// What the replication stream must do after a truncation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cut {
    /// The leader has asked for so many truncations in a row that the follower must pause (PROGRESS-1).
    pub(crate) repeats: bool,
}

/// Counts the truncations that have lowered a checkpointed offset. A flag wouldn't do: a checkpoint that is being written
/// may have listed the log before the latest one.
#[derive(Debug, Default)]
pub(super) struct Lowerings {
    count: u64,
    checkpointed: u64,
}

impl Lowerings {
    /// The number of the latest one, unless it is checkpointed.
    pub(super) fn pending(&self) -> Option<u64> {
        (self.checkpointed < self.count).then_some(self.count)
    }
}

impl Partition {
    /// Notes that the log was opened below its checkpointed recovery point, which counts as a truncation.
    pub(crate) fn note_lowering(&self) {
        self.lock().lowerings.count += 1;
    }

    /// The number of the truncation that waits for a checkpoint of `directory` (TRUNC-2). The replica may have left it.
    pub(crate) fn pending_lowering(&self, directory: usize) -> Option<u64> {
        let state = self.lock();
        state.lowerings.pending().filter(|_| self.directory() == directory)
    }

    /// Notes that all checkpoint files have offsets from after the truncation with this number.
    pub(crate) fn on_lowering_checkpointed(&self, number: u64) {
        let lowerings = &mut self.lock().lowerings;
        lowerings.checkpointed = lowerings.checkpointed.max(number);
    }

    /// Truncates this log toward the point where it diverges from the leader's log. That may take several rounds
    /// (KIP-279).
    ///
    /// # Errors
    /// As [`Partition::on_push`].
    pub(crate) fn on_truncate(&self, answer: &FollowTruncate) -> Result<Cut, PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        state.check_follow(FollowId(answer.follow_id))?;
        let end = EpochEnd {
            epoch: LeaderEpoch(answer.epoch),
            end_offset: Offset(answer.end_offset),
        };
        let target = truncation_target(&LogEpochs(&state.log), end);
        self.check_kept(
            &mut state,
            target,
            Offset(answer.deleted_below),
            answer.unclean_election,
        )?;
        if target < state.log.log_end_offset() {
            tracing::info!(partition = %self.name(), old_log_end_offset = %state.log.log_end_offset(),
                target_offset = %target, "truncating to the offset where this log diverges from the leader's");
        }
        // After a mirror's cut, the logs may also differ below the leader's log start. A transaction that is open there
        // would never get its marker. A cut removes the followers from the ISR and the ELR, whose members must not become empty.
        let (image, local) = (self.shared.image.load(), self.shared.local);
        let known = image.partition(self.id);
        let is_electable = known.is_some_and(|known| known.relies_on(local));
        if state.mirroring != Mirroring::Never && target.0 <= answer.deleted_below && !is_electable {
            // `deleted_below` may be the end of a gap, with records below it. The leader's next answer has its log start.
            let start = state.log.log_start_offset().min(Offset(answer.deleted_below));
            let cut = self.start_anew(&mut state, start)?;
            state.end_follow();
            return Ok(cut);
        }
        let truncated = state.log.truncate_to(target, self.shared.clock.now());
        let truncated = truncated.inspect_err(|error| self.report_fault(error))?;
        state.end_follow();
        Ok(self.after_cut(&mut state, truncated))
    }

    /// Deletes all records of this follower, and restarts its log at the leader's log start offset.
    ///
    /// # Errors
    /// As [`Partition::on_push`].
    pub(crate) fn on_restart(&self, answer: &FollowRestart) -> Result<Cut, PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        state.check_follow(FollowId(answer.follow_id))?;
        let log_start = Offset(answer.log_start_offset);
        if !answer.outdated {
            self.check_kept(&mut state, Offset::ZERO, log_start, answer.unclean_election)?;
        }
        let reason = answer.outdated.then_some("the log is too old to be completed");
        tracing::info!(partition = %self.name(), old_log_end_offset = %state.log.log_end_offset(),
            new_log_start_offset = %log_start, reason,
            "truncating the whole log, continuing at the leader's log start offset");
        let cut = self.start_anew(&mut state, log_start)?;
        state.log.adopt_producers(&answer.producers, self.shared.clock.now());
        state.end_follow();
        Ok(cut)
    }

    /// Restarts the log at `base_offset` after [`PushError::InsideBatch`], so that it can take that batch whole. The
    /// replication session continues.
    ///
    /// # Errors
    /// As [`Partition::on_push`].
    pub(crate) fn start_at_batch(&self, follow_id: FollowId, base_offset: Offset) -> Result<Cut, PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        state.check_follow(follow_id)?;
        let truncated = state.log.start_at_batch(base_offset, self.shared.clock.now());
        self.after_start(&mut state, truncated)
    }

    pub(super) fn start_anew(&self, state: &mut State, offset: Offset) -> Result<Cut, PushError> {
        let truncated = state.log.truncate_fully_and_start_at(offset, self.shared.clock.now());
        self.after_start(state, truncated)
    }

    fn after_start(&self, state: &mut State, truncated: Result<TruncateOutcome, LogError>) -> Result<Cut, PushError> {
        let truncated = truncated.inspect_err(|error| self.report_fault(error))?;
        let next = self.shared.image.load().next_producer_id();
        state.log.may_have_forgotten_producers_below(next);
        if let Role::Follower(follower) = &mut state.role {
            follower.high_watermark = truncated.log_end_offset;
        }
        Ok(self.after_cut(state, truncated))
    }

    pub(super) fn after_cut(&self, state: &mut State, truncated: TruncateOutcome) -> Cut {
        self.shared.delete_later(truncated.deletion);
        state.tier.deleted_below = state.tier.deleted_below.min(truncated.log_end_offset);
        if let Role::Follower(follower) = &mut state.role {
            follower.on_truncated(truncated.log_end_offset);
        }
        // A truncation cancels a running sync, so a new one is requested. Otherwise the follower's acknowledgements
        // would lag.
        self.request_flush(state.sync_due());
        self.checkpoint_log_start(state);
        // `offsets` is from before the truncation. A checkpoint that is still being written may have that log start offset.
        if truncated.recovery_point_lowered || state.log.log_start_offset() < state.offsets.log_start {
            state.lowerings.count += 1;
        }
        state.checkpointed_log_start = state.durable_log_start();
        Cut {
            repeats: !state.progress.on_truncation(),
        }
    }
}

impl State {
    /// Whether this process has seen an unclean election after the leader epoch `last_epoch`.
    pub(super) fn follows_unclean_election(&self, last_epoch: LeaderEpoch) -> bool {
        self.unclean_epoch > last_epoch
    }

    pub(super) fn end_follow(&mut self) {
        if let Role::Follower(follower) = &mut self.role {
            follower.follow = None;
        }
    }
}

#[cfg(test)]
#[path = "truncation_tests.rs"]
mod tests;
