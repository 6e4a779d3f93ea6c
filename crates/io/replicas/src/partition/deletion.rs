//! Deletion from the start of the log: retention and DeleteRecords.
//!
//! - DEL-1: retention deletes only what was due at a moment for which the metadata is confirmed (CONFIRM-2). The
//!   confirmations must also be recent, unless the disk is full. A full disk may be what keeps the controller silent.
//! - DEL-2: a replica reports a log start offset only after it is checkpointed. So DeleteRecords is answered only when
//!   no kill and no power cut can bring the records back.
//! - DEL-3: if a replica is fenced, the metadata gets the deletion before the response. Each new leader repeats it.
//!   `shared_start` does the same for retention.

use std::pin::pin;
use std::sync::atomic::Ordering;

use metadata::PartitionRegistration;
use metadata::control::must_store_deletion;
use metadata::proto::UnconfirmedDeletion;
use partition::start_after_deletion;
use storage::{LogError, RetentionPoint};
use thiserror::Error;
use tokio::time::{Instant, timeout_at};
use types::{LeaderEpoch, Offset, ProducerId};

use super::partition::{LogEpochs, Partition, Role, State};
use super::wakes::Wakes;
use crate::metadata::MetadataConfirmation;

/// The moments at which retention may be applied (DEL-1).
#[derive(Debug, Default)]
pub(super) struct RetentionPoints {
    /// The latest moment, while it waits for the confirmation of the metadata.
    noted: Option<(Instant, RetentionPoint)>,
    confirmed: Option<RetentionPoint>,
}

impl RetentionPoints {
    /// The latest moment for which the metadata is confirmed.
    fn confirmed(&mut self, confirmation: &MetadataConfirmation) -> Option<RetentionPoint> {
        if let Some((_, point)) = self.noted.take_if(|(moment, _)| confirmation.covers(*moment)) {
            self.confirmed = Some(point);
        }
        self.confirmed
    }
}

/// Why DeleteRecords failed.
#[derive(Debug, Error)]
pub enum DeleteRecordsError {
    /// This broker doesn't lead the partition.
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// The log start offset follows that of another cluster (MIR-9).
    #[error("the topic is mirrored: delete the records on the source")]
    Mirrored,
    /// The requested offset is above the high watermark, or negative.
    #[error("offset {0} is out of range: it must be between 0 and the high watermark")]
    OutOfRange(Offset),
    /// The leader has deleted the records, but a replica on an unfenced broker hasn't confirmed the deletion in time.
    #[error(
        "the leader deleted the records, but at least one replica hasn't confirmed the deletion. Its last known log \
         start offset is {0}"
    )]
    Pending(Offset),
    /// The disk failed.
    #[error(transparent)]
    Log(#[from] LogError),
}

impl Partition {
    /// Advances the log start offset to `before`, where -1 stands for the high watermark. Returns `before`, with -1
    /// resolved.
    ///
    /// Followers receive the new offset with the leader's next message. [`Partition::deleted_everywhere`] waits for
    /// them. Tiered records stay until the caller has raised the mark's start, and called this again.
    ///
    /// # Errors
    /// This broker doesn't lead the partition, the offset is out of range, or the disk failed. Nothing was deleted.
    pub fn delete_records(&self, before: Offset) -> Result<Offset, DeleteRecordsError> {
        self.advance_log_start(before, None)
    }

    /// On the leader, the bytes of the local log from its start offset on. Deleted records stay on disk until their whole
    /// segment goes, and their share of that segment is estimated.
    #[must_use]
    pub fn retained_bytes(&self) -> Option<u64> {
        let state = self.lock();
        matches!(state.role, Role::Leader(_)).then(|| state.log.bytes_from(state.log.log_start_offset()))
    }

    /// As [`Self::delete_records`]. A mirror names the leader epoch in which it writes.
    pub(super) fn advance_log_start(
        &self,
        before: Offset,
        mirror: Option<LeaderEpoch>,
    ) -> Result<Offset, DeleteRecordsError> {
        let _writer = self.writer_or_offline()?;
        let (wakes, before) = {
            let mut state = self.lock();
            let Role::Leader(leader) = &state.role else {
                return Err(DeleteRecordsError::NotLeader);
            };
            match mirror {
                Some(epoch) if state.mirroring_leader(epoch).is_none() => return Err(DeleteRecordsError::NotLeader),
                None if state.is_mirrored() => return Err(DeleteRecordsError::Mirrored),
                Some(_) | None => {}
            }
            let (leader_epoch, high_watermark) = (leader.leader_epoch(), leader.high_watermark());
            let before = if before == Offset(-1) { high_watermark } else { before };
            if before > high_watermark || before.0 < 0 {
                return Err(DeleteRecordsError::OutOfRange(before));
            }
            let marked_start = state.tier.mark.as_ref().map_or(0, |mark| mark.start_offset);
            if state.is_tiered() && marked_start < before.0 && self.shared.image.load().bucket().is_some() {
                // The mark's start rises first (TIER-3). Otherwise a first upload that ends now would leave a gap.
                state.tier.wanted_start = Some((leader_epoch, before));
            } else if before > state.log.log_start_offset() {
                let now = self.shared.clock.now();
                let retired = state
                    .log_writer()
                    .advance_log_start(before, now)
                    .inspect_err(|error| self.report_fault(error))?;
                self.shared.delete_later(retired.deletion);
            }
            self.checkpoint_log_start(&state);
            self.share_log_start(&state);
            let wakes = Wakes {
                marks: state.followers(),
                readers: std::mem::take(&mut state.readers),
                ..Wakes::default()
            };
            (wakes, before)
        };
        self.run(wakes);
        Ok(before)
    }

    /// Waits until the log of every replica on an unfenced broker starts at `before` or later. Returns the
    /// lowest log start offset (Kafka: the low watermark).
    ///
    /// # Errors
    /// This broker lost the leadership, or [`DeleteRecordsError::Pending`] at the deadline.
    pub async fn deleted_everywhere(&self, before: Offset, deadline: Instant) -> Result<Offset, DeleteRecordsError> {
        loop {
            let mut moved = pin!(self.log_starts.notified());
            moved.as_mut().enable();
            let low_watermark = self.low_watermark()?;
            if low_watermark >= before {
                return Ok(low_watermark);
            }
            if timeout_at(deadline, moved).await.is_err() {
                return Err(DeleteRecordsError::Pending(low_watermark));
            }
        }
    }

    /// What the metadata must get before the deletion below `before` is answered (DEL-3).
    ///
    /// # Errors
    /// This broker has lost the leadership.
    pub fn unconfirmed_deletion(&self, before: Offset) -> Result<Option<UnconfirmedDeletion>, DeleteRecordsError> {
        let (image, state) = (self.shared.image.load(), self.lock());
        let Role::Leader(leader) = &state.role else {
            return Err(DeleteRecordsError::NotLeader);
        };
        let has_confirmed = |id| id == self.shared.local || state.log_start_of(id) >= Some(before);
        let is_needed = before > Offset::ZERO && must_store_deletion(&image, self.id, &has_confirmed);
        let stored = image.partition(self.id).and_then(|partition| partition.deleted);
        Ok(is_needed.then(|| UnconfirmedDeletion {
            partition: Some(self.id.into()),
            leader_epoch: leader.leader_epoch().0,
            // The new entry replaces the stored one, so it covers what this leader has deleted for that.
            log_start_offset: before.0.max(stored.map_or(0, |it| it.below.min(state.log_start().0))),
        }))
    }

    /// Repeats the stored deletion, before this replica leads (DEL-3). Returns its high watermark.
    pub(super) fn repeat_deletion(&self, state: &mut State, registration: &PartitionRegistration) -> Offset {
        let Some(deleted) = registration.deleted else {
            return state.high_watermark();
        };
        let epoch = LeaderEpoch(deleted.leader_epoch);
        let start = start_after_deletion(&LogEpochs(&state.log), Offset(deleted.below), epoch);
        // Only committed records are deleted.
        let high_watermark = state.high_watermark().max(start);
        state.log.hide_below(start);
        state.log.on_high_watermark(high_watermark);
        self.checkpoint_log_start(state);
        high_watermark
    }

    /// Wakes DeleteRecords, which doesn't wait for the replica of a fenced broker.
    pub(crate) fn on_brokers_changed(&self) {
        self.log_starts.notify_waiters();
    }

    /// The lowest log start offset of all replicas on unfenced brokers. Returns -1 if any replica's offset is unknown.
    fn low_watermark(&self) -> Result<Offset, DeleteRecordsError> {
        if self.given_up.load(Ordering::Acquire) {
            return Err(DeleteRecordsError::NotLeader);
        }
        let image = self.shared.image.load();
        let state = self.lock();
        let Role::Leader(_) = &state.role else {
            return Err(DeleteRecordsError::NotLeader);
        };
        let own = state.durable_log_start().min(state.log_start());
        let Some(registration) = image.partition(self.id) else {
            return Err(DeleteRecordsError::NotLeader);
        };
        let lives = |id| image.broker(id).is_some_and(|broker| !broker.fenced);
        let others = registration.replicas.iter().copied();
        let others = others.filter(|id| *id != self.shared.local && lives(*id));
        let of_others = others.map(|id| state.log_start_of(id).unwrap_or(Offset(-1)));
        Ok(of_others.fold(own, Offset::min))
    }

    /// Expires the state of producers that have written nothing for `expiration_ms` (`producer.id.expiration.ms`).
    pub fn expire_producers(&self, expiration_ms: i64) {
        let now = self.shared.clock.time().agreed;
        let mut state = self.lock();
        if !state.retired {
            state.log.producers_mut().expire(now, expiration_ms);
            state.guards.expire(now, expiration_ms);
        }
    }

    /// Notes that the cluster allocates its producer ids from `next` on, far above the earlier ones (MIR-6).
    pub(crate) fn on_producer_ids_moved(&self, next: ProducerId) {
        self.lock().log.may_have_forgotten_producers_below(next);
    }

    /// Notes that `log_start` is in the checkpoint file, and reports it to the leader or to DeleteRecords (DEL-2).
    pub(crate) fn on_log_start_checkpointed(&self, log_start: Offset) {
        let mut state = self.lock();
        if state.checkpointed_log_start == log_start {
            return;
        }
        state.checkpointed_log_start = log_start;
        if let Role::Follower(follower) = &state.role
            && let (Some(acks), Some(follow_id)) = (&state.acks, follower.follow)
        {
            acks.mark(follow_id);
        }
        self.log_starts.notify_waiters();
    }

    /// Requests a checkpoint if the log start offset has risen since the last one.
    pub(super) fn checkpoint_log_start(&self, state: &State) {
        if state.log.log_start_offset() > state.checkpointed_log_start {
            self.shared.checkpoint_soon(self.directory());
        }
    }

    /// Notes the present moment for [`Partition::apply_retention`], which uses it once the metadata is confirmed.
    pub fn note_retention_point(&self) {
        let now = self.shared.clock.time().agreed;
        let mut state = self.lock();
        let point = state.log.retention_point(now, state.retention_limit());
        state.retention.confirmed(&self.shared.confirmation);
        state.retention.noted = Some((Instant::now(), point));
    }

    /// Notes the present moment, unless an earlier one still waits for its confirmation. This keeps a recent moment
    /// ready for a full disk.
    pub(crate) fn renew_retention_point(&self) {
        let mut state = self.lock();
        state.retention.confirmed(&self.shared.confirmation);
        let waits = state.retention.noted.is_some();
        drop(state);
        if !waits {
            self.note_retention_point();
        }
    }

    /// Deletes some of the segments that a large deletion has left below the log start offset (RET-3 of `storage`). Returns
    /// whether it has deleted any. Blocks on the disk.
    pub(crate) fn continue_deletion(&self) -> bool {
        if !self.lock().log.has_segments_below_start() {
            return false;
        }
        let Some(_writer) = self.writer() else { return false };
        let mut state = self.lock();
        if state.retired {
            return false;
        }
        let retired = state.log_writer().delete_below_start(self.shared.clock.now());
        let retired = retired
            .inspect_err(|error| self.report_fault(error))
            .unwrap_or_default();
        self.shared.delete_later(retired.deletion);
        retired.segments > 0
    }

    /// Deletes the segments that exceeded `retention.ms` or `retention.bytes` at the latest confirmed moment (DEL-1).
    /// Their files are removed later. Blocks on the disk.
    ///
    /// # Errors
    /// A disk error.
    pub fn apply_retention(&self) -> Result<(), LogError> {
        let confirmation = &self.shared.confirmation;
        let Some(point) = self.lock().retention.confirmed(confirmation) else {
            return Ok(());
        };
        let ages = self.lock().log.ages_for_retention(point.now);
        if let Some(ages) = ages {
            ages.run().inspect_err(|error| self.report_fault(error))?;
        }
        let _writer = self.writer_or_offline()?;
        let wakes = {
            let mut state = self.lock();
            if state.retired {
                // The replica was deleted or reassigned. Its file paths may now belong to a new topic of the same name.
                return Ok(());
            }
            if !confirmation.is_recent() && !state.health.is_full() {
                return Ok(());
            }
            let (before, now) = (state.log.log_start_offset(), self.shared.clock.now());
            // MIR-9: a mirrored log only frees the space of the records that its source has deleted.
            // TIER-3: so does a tiered log, after its leader has raised the mark's start.
            let start = state.log_start().min(state.high_watermark());
            let deleted = state.log_writer().advance_log_start(start, now);
            self.shared
                .delete_later(deleted.inspect_err(|error| self.report_fault(error))?.deletion);
            if state.retired {
                return Ok(());
            }
            let retired = if state.is_mirrored() || state.is_tiered() {
                state.log_writer().delete_below_start(now)
            } else {
                state.log_writer().delete_retired_at(point, now)
            };
            let retired = retired.inspect_err(|error| self.report_fault(error))?;
            let moved = state.log.log_start_offset() > before;
            if let Some(retention_ms) = state.settings.log.retention().ms.filter(|_| moved) {
                state.log.erase_journal_within(retention_ms);
            }
            let marks = if moved { state.followers() } else { Vec::new() };
            self.checkpoint_log_start(&state);
            self.share_log_start(&state);
            self.shared.delete_later(retired.deletion);
            Wakes {
                marks,
                ..Wakes::default()
            }
        };
        self.run(wakes);
        Ok(())
    }
}

impl State {
    /// Tells a leader its log start offset, which a follower needs to join the ISR (ISR-2).
    pub(super) fn note_log_start(&mut self) {
        let log_start = self.log_start();
        if let Role::Leader(leader) = &mut self.role {
            leader.on_log_start(log_start);
        }
    }

    /// The log start offset that survives a kill and a power cut (DEL-2).
    pub(super) fn durable_log_start(&self) -> Offset {
        self.checkpointed_log_start.min(self.log.log_start_offset())
    }
}

#[cfg(test)]
#[path = "deletion_tests.rs"]
mod tests;
