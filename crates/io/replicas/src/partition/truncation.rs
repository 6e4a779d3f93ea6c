//! Removes records from a follower's log at the leader's request: its end, or all of it. `lost_records` keeps
//! committed records that the leader lacks.
//!
//! A truncation may lower the recovery point or the log start offset (TRUNC-2). After a crash, the old recovery point would
//! pass new, unsynced records as synced, and the old log start offset would delete them. So the log refuses appends until a
//! checkpoint has listed it after that truncation, whoever has truncated it and whatever role it has by then.
//!
//! The replica's role may change while a truncation waits for the disk. So each caller confirms it again at the moment at which
//! the log changes in memory (TRUNC-4 of `storage`). The checkpoints get the new offsets only when the files have followed.

use metadata::Mirroring;
use partition::truncation_target;
use rpc::proto::{FollowRestart, FollowTruncate};
use storage::{Log, LogError, LogLock, LogWriter, TruncateOutcome};
use types::{EpochEnd, FollowId, LeaderEpoch, Offset};

use super::follower_side::PushError;
use super::gauges::StateGuard;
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
        let follow_id = FollowId(answer.follow_id);
        state.check_follow(follow_id)?;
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
            return self.start_anew(&mut state, start, |state| state.end_follow_of(follow_id));
        }
        let (confirm, now) = (
            |state: &mut State, _| state.end_follow_of(follow_id),
            self.shared.clock.now(),
        );
        let truncated = self.truncate_log(&mut state, confirm, |log| log.truncate_to(target, now));
        truncated?.ok_or(PushError::NotFollower)
    }

    /// Deletes all records of this follower, and restarts its log at the leader's log start offset.
    ///
    /// # Errors
    /// As [`Partition::on_push`].
    pub(crate) fn on_restart(&self, answer: &FollowRestart) -> Result<Cut, PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        let follow_id = FollowId(answer.follow_id);
        state.check_follow(follow_id)?;
        let log_start = Offset(answer.log_start_offset);
        if !answer.outdated {
            self.check_kept(&mut state, Offset::ZERO, log_start, answer.unclean_election)?;
        }
        let reason = answer.outdated.then_some("the log is too old to be completed");
        tracing::info!(partition = %self.name(), old_log_end_offset = %state.log.log_end_offset(),
            new_log_start_offset = %log_start, reason,
            "truncating the whole log, continuing at the leader's log start offset");
        let cut = self.start_anew(&mut state, log_start, |state| state.end_follow_of(follow_id))?;
        state.log.adopt_producers(&answer.producers, self.shared.clock.now());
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
        let (is_wanted, now) = (
            |state: &mut State| state.check_follow(follow_id).is_ok(),
            self.shared.clock.now(),
        );
        self.restart_log(&mut state, is_wanted, |log| log.start_at_batch(base_offset, now))
    }

    /// Removes all records, if that is still wanted once it is prepared.
    pub(super) fn start_anew(
        &self,
        state: &mut StateGuard<'_>,
        offset: Offset,
        is_wanted: impl FnMut(&mut State) -> bool,
    ) -> Result<Cut, PushError> {
        let now = self.shared.clock.now();
        self.restart_log(state, is_wanted, |log| log.truncate_fully_and_start_at(offset, now))
    }

    fn restart_log(
        &self,
        state: &mut StateGuard<'_>,
        mut is_wanted: impl FnMut(&mut State) -> bool,
        restart: impl FnOnce(&mut LogWriter<'_>) -> Result<TruncateOutcome, LogError>,
    ) -> Result<Cut, PushError> {
        let confirm = |state: &mut State, end: Offset| {
            if !is_wanted(state) {
                return false;
            }
            state
                .log
                .may_have_forgotten_producers_below(self.shared.image.load().next_producer_id());
            if let Role::Follower(follower) = &mut state.role {
                follower.high_watermark = end;
            }
            true
        };
        self.truncate_log(state, confirm, restart)?
            .ok_or(PushError::NotFollower)
    }

    /// Runs a truncation. `confirm` gets the new log end offset just before the log changes, and leaves the replica as a
    /// follower. Returns `None` if it has refused. The caller holds the writer lock.
    pub(super) fn truncate_log(
        &self,
        state: &mut StateGuard<'_>,
        mut confirm: impl FnMut(&mut State, Offset) -> bool,
        truncate: impl FnOnce(&mut LogWriter<'_>) -> Result<TruncateOutcome, LogError>,
    ) -> Result<Option<Cut>, LogError> {
        let confirm = &mut confirm;
        let truncated = truncate(&mut LogWriter::new(&mut Truncating { state, confirm }));
        // After a failure `is_truncating` stays set, because the files never follow.
        let truncated = truncated.inspect_err(|error| self.report_fault(error))?;
        // A truncation cancels a running sync and the journal's entries, so a new sync is requested. Otherwise the
        // acknowledgements would lag.
        self.request_flush(state.sync_due());
        if !std::mem::take(&mut state.is_truncating) {
            return Ok(None);
        }
        self.shared.delete_later(truncated.deletion);
        self.checkpoint_log_start(state);
        // `offsets` is from before the truncation. A checkpoint that is still being written may have that log start offset.
        if truncated.recovery_point_lowered || state.log.log_start_offset() < state.offsets.log_start {
            state.lowerings.count += 1;
        }
        state.checkpointed_log_start = state.durable_log_start();
        Ok(Some(Cut {
            repeats: !state.progress.on_truncation(),
        }))
    }
}

/// The partition's lock during a truncation.
struct Truncating<'a, 'b> {
    state: &'a mut StateGuard<'b>,
    confirm: &'a mut dyn FnMut(&mut State, Offset) -> bool,
}

impl LogLock for Truncating<'_, '_> {
    fn log(&self) -> &Log {
        &self.state.log
    }

    fn log_mut(&mut self) -> &mut Log {
        &mut self.state.log
    }

    fn run_unlocked(&mut self, work: &mut dyn FnMut()) {
        self.state.unlocked(work);
    }

    fn confirm_truncation(&mut self, log_end_offset: Offset) -> bool {
        let state = &mut **self.state;
        if state.retired || !(self.confirm)(state, log_end_offset) {
            return false;
        }
        state.is_truncating = true;
        state.tier.deleted_below = state.tier.deleted_below.min(log_end_offset);
        if let Role::Follower(follower) = &mut state.role {
            follower.on_truncated(log_end_offset);
        }
        true
    }
}

impl State {
    /// Whether this process has seen an unclean election after the leader epoch `last_epoch`.
    pub(super) fn follows_unclean_election(&self, last_epoch: LeaderEpoch) -> bool {
        self.unclean_epoch > last_epoch
    }

    /// Ends the replication session `follow_id`. Returns false if it had ended already.
    fn end_follow_of(&mut self, follow_id: FollowId) -> bool {
        self.check_follow(follow_id).inspect(|()| self.end_follow()).is_ok()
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
