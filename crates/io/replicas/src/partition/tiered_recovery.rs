//! An elected replica that can't lead with its log: after a restore, or because it lacks tiered records (TIER-2). It
//! serves nothing until `tiering` has given it another log.

use std::sync::Arc;

use bytes::Bytes;
use metadata::proto::TierMark;
use metadata::{LeaderRecovery, PartitionRegistration};
use tier::proto::Manifest;
use tier::replica::{divergence, may_lead};
use tier::skip::OpenTransaction;
use types::{LeaderEpoch, Offset, ProducerIdAndEpoch};

use super::PushError;
use super::gauges::StateGuard;
use super::partition::{Partition, Role, State};
use super::writer::Written;

impl Partition {
    /// The leader epoch and the mark, if this replica waits for a recovery.
    #[must_use]
    pub fn awaited_recovery(&self) -> Option<(LeaderEpoch, Arc<TierMark>)> {
        let state = self.lock();
        state
            .tier
            .awaited
            .filter(|_| !state.retired)
            .zip(state.tier.mark.clone())
    }

    /// Whether the log doesn't continue the tiered records. Otherwise a recovery only has to be finished.
    #[must_use]
    pub fn lacks_tiered_records(&self) -> bool {
        let mark = self.lock().remote().cloned();
        mark.is_some_and(|mark| !self.continues(Offset(mark.tiered_end), LeaderEpoch(mark.tiered_epoch)))
    }

    /// The first committed offset at which this log differs from the bucket, unless a copy is set aside (KEPT-1).
    pub(crate) fn unkept_divergence(&self, manifest: &Manifest) -> Option<Offset> {
        let state = self.lock();
        let own = state.log.epochs().iter().map(|entry| (entry.start_offset, entry.epoch));
        let uploaded = manifest
            .epochs
            .iter()
            .map(|entry| (Offset(entry.start_offset), LeaderEpoch(entry.epoch)));
        let committed = state.log.log_start_offset()..state.high_watermark();
        let first = if manifest.pieces.is_empty() && !committed.is_empty() {
            // An object is lost, so this log may be the only copy.
            committed.start
        } else {
            divergence(&Vec::from_iter(own), &Vec::from_iter(uploaded), &committed)?
        };
        state
            .progress
            .kept_from
            .is_none_or(|kept| kept > first)
            .then_some(first)
    }

    /// Removes all local records, and continues at `offset` with these producer states. Blocks on the disk.
    ///
    /// # Errors
    /// The replica no longer waits in `epoch`, or the disk failed.
    pub fn restart_for_recovery(&self, epoch: LeaderEpoch, offset: Offset, producers: &[u8]) -> Result<(), PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.recovering(epoch)?;
        self.start_anew(&mut state, offset, |state| state.awaits(epoch))?;
        state.log.adopt_producers(producers, self.shared.clock.now());
        let adopted = state.log_writer().on_producers_adopted(None);
        Ok(adopted.inspect_err(|error| self.report_fault(error))?)
    }

    /// Appends committed batches, which the caller has checked. Blocks on the disk.
    ///
    /// # Errors
    /// As [`Self::restart_for_recovery`], or the batches are out of order.
    pub fn append_recovered(&self, epoch: LeaderEpoch, batches: &[Bytes]) -> Result<(), PushError> {
        let _writer = self.writer_or_offline()?;
        let state = self.recovering(epoch)?;
        let written = self.write_batches(batches, self.shared.clock.now(), state, |state| state.awaits(epoch));
        let written = written.map_err(PushError::from);
        if let Err(PushError::Log(error)) = &written {
            self.report_fault(error);
        }
        let Written::Done(mut state) = written? else {
            return Err(PushError::NotFollower);
        };
        let end = state.log.log_end_offset();
        // Nobody reads this replica yet, and the batches are slices of downloaded blocks (TAIL-4).
        state.log.release_tail_below(end);
        state.log.on_high_watermark(end);
        if let Role::Follower(follower) = &mut state.role {
            follower.high_watermark = end;
        }
        Ok(())
    }

    /// The transactions that have no marker among the recovered batches.
    #[must_use]
    pub fn open_in_recovery(&self) -> Vec<OpenTransaction> {
        let state = self.lock();
        let open = state.log.producers().entries().filter_map(|entry| {
            Some(OpenTransaction {
                producer: ProducerIdAndEpoch {
                    id: entry.producer_id,
                    epoch: entry.producer_epoch,
                },
                first_offset: entry.current_txn_first_offset?,
                last_timestamp: entry.last_timestamp,
            })
        });
        open.collect()
    }

    /// Deletes the recovered records below `offset`, and stores the removal horizon of their log. Blocks on the disk.
    ///
    /// # Errors
    /// As [`Self::restart_for_recovery`], or the offset is above the log end.
    pub fn start_recovered_at(&self, epoch: LeaderEpoch, offset: Offset, horizon: Offset) -> Result<(), PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.recovering(epoch)?;
        let horizon = horizon.min(state.log.log_end_offset());
        self.store_removal_horizon(&mut state, horizon)?;
        let retired = state.log_writer().advance_log_start(offset, self.shared.clock.now());
        self.shared
            .delete_later(retired.inspect_err(|error| self.report_fault(error))?.deletion);
        Ok(())
    }

    /// Notes that the recovered log and its checkpoints are synced.
    pub(crate) fn on_recovery_settled(&self) {
        self.lock().tier.is_unsettled = false;
    }

    /// Locks the state for a change of the log.
    fn recovering(&self, epoch: LeaderEpoch) -> Result<StateGuard<'_>, PushError> {
        let mut state = self.lock();
        if !state.awaits(epoch) {
            return Err(PushError::NotFollower);
        }
        state.tier.is_unsettled = true;
        Ok(state)
    }
}

impl State {
    fn awaits(&self, epoch: LeaderEpoch) -> bool {
        !self.retired && self.tier.awaited == Some(epoch)
    }

    /// Whether this replica, which `registration` has elected, may lead with its log.
    pub(super) fn may_lead(&self, registration: &PartitionRegistration) -> bool {
        let Some(mark) = &self.tier.mark else { return true };
        if bugs::is_planted(bugs::Bug::TierElectionNeedsBucket) && mark.has_remote() {
            return self.tier.awaited.is_some() || matches!(self.role, Role::Leader(_));
        }
        if self.tier.is_unsettled && self.tier.awaited.is_some() {
            return false;
        }
        let (end, epoch) = (Offset(mark.tiered_end), Some(LeaderEpoch(mark.tiered_epoch)));
        let own = self.epoch_beside(end);
        // In a log that was once compacted, a later epoch may start in the gap of the last tiered batch (EPOCH-2).
        let is_proven = registration.recovery == LeaderRecovery::Recovered && self.high_watermark() >= end;
        matches!(self.role, Role::Leader(_)) && self.role.leader_epoch() == registration.leader_epoch
            || may_lead(
                mark,
                &self.local_offsets(),
                if is_proven { own.min(epoch) } else { own },
            )
    }
}
