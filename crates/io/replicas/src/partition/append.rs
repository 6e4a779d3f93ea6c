//! Appending a producer's batch on the leader.
//!
//! The partition's lock is held while the batch is checked and gets its offset and leader epoch. The write itself runs
//! without the lock. The lock is then taken again to record the batch as written.

use std::path::PathBuf;

use bytes::Bytes;
use partition::producer_state::{ProducerEntry, SequenceError};
use partition::{Acks, Admission, AdmissionRefusal, ProduceAttempt, VerificationGuard, admit, admit_marker};
use records::{Batch, BatchError, stamp, stamp_log_append_time};
use storage::LogError;
use thiserror::Error;
use tokio::sync::oneshot;
use types::{ErrorCode, LeaderEpoch, Offset, ProducerIdAndEpoch, TimestampMs, TransactionMarker};

use super::flush::SyncDue;
use super::leader_side::FollowSlot;
use super::partition::{Partition, Role, State};
use super::wakes::{Wait, Waiter, Wakes};
use super::writer::{NotWritten, Written};

/// An appended batch.
#[derive(Debug)]
pub struct Appended {
    /// Offset of its first record.
    pub base_offset: Offset,
    /// Offset after its last record.
    pub end_offset: Offset,
    /// The append time, on topics with `message.timestamp.type=LogAppendTime`.
    pub log_append_time: Option<TimestampMs>,
    /// First offset of the log.
    pub log_start_offset: Offset,
    /// Resolves when the batch is committed. Set only for acks=all, if the batch isn't committed yet.
    wait: Option<Wait>,
}

impl Appended {
    /// Waits until the batch is committed.
    ///
    /// # Errors
    /// NOT_LEADER_OR_FOLLOWER if this broker loses the leadership first.
    pub async fn committed(self) -> Result<(), ErrorCode> {
        match self.wait {
            None => Ok(()),
            Some(wait) => wait.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower)),
        }
    }
}

/// Why a batch wasn't appended.
#[derive(Debug, Error)]
pub enum AppendError {
    /// This broker doesn't lead the partition.
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// Wrong leader epoch, sequence or timestamp, or too few in-sync replicas.
    #[error(transparent)]
    Refused(#[from] AdmissionRefusal),
    /// Only a mirror writes to the partition (MIR-2).
    #[error("the topic is mirrored from another cluster, and takes writes after `klamm mirror stop`")]
    Mirrored,
    /// Like `Mirrored`, but the cutover has begun, so the producer should retry.
    #[error("the topic takes writes when `klamm mirror stop` has finished")]
    MirrorStopping,
    /// The batch may only be answered as a duplicate, and it is new.
    #[error("the log doesn't have the batch")]
    NoDuplicate,
    /// The batch is malformed.
    #[error(transparent)]
    Invalid(#[from] BatchError),
    /// The log directory is full. The same batch may be accepted later.
    #[error("the log directory {} is full. Writes resume automatically after you free some space", .0.display())]
    DiskFull(PathBuf),
    /// The same batch is accepted after the next checkpoint (TRUNC-2).
    #[error("the log was just truncated, and takes writes as soon as that is checkpointed")]
    AwaitsCheckpoint,
    /// The disk failed.
    #[error(transparent)]
    Log(LogError),
}

/// The offsets and times of an append, fixed before its bytes are written.
struct Decided {
    leader_epoch: LeaderEpoch,
    base_offset: Offset,
    log_append_time: Option<TimestampMs>,
    log_start_offset: Offset,
}

/// Whether a batch holds records or a transaction marker. They are checked differently before the append.
#[derive(Clone, Copy)]
pub(super) enum BatchKind<'a> {
    /// Ordinary records. The first batch of a transaction needs a verification guard (KIP-890).
    Records(Option<VerificationGuard>),
    /// Records that must not be written, but may be in the log already.
    Unwanted,
    /// Records that the log has from before an undelete or a rescue.
    Inherited,
    /// Records that were decided on the log up to this offset. They are appended only if the log still ends there.
    RecordsAt(Offset),
    /// A transaction marker. If a producer state is given, the marker is appended only if that state is still current.
    Marker(&'a TransactionMarker, Option<&'a ProducerEntry>),
}

enum Decision {
    /// The log holds the batch already.
    Duplicate(Appended),
    /// The batch has its base offset and leader epoch, and must be written.
    Write(Bytes, Decided),
}

impl Partition {
    /// Appends a producer's batch that has passed the checks. The batch is copied only if its buffer is shared.
    ///
    /// # Errors
    /// The batch was refused, or the write failed. Nothing was appended.
    pub fn append(&self, batch: Batch, acks: Acks, leader_epoch: Option<LeaderEpoch>) -> Result<Appended, AppendError> {
        self.append_as(BatchKind::Records(None), batch, acks, leader_epoch)
    }

    /// Gives a retried batch its first answer, and never writes (ADM-3). It is for a batch that has failed a check which
    /// its first attempt may have passed.
    ///
    /// # Errors
    /// [`AppendError::NoDuplicate`] where [`Partition::append`] would write the batch, and otherwise the same.
    pub fn find_duplicate(&self, batch: Batch, acks: Acks) -> Result<Appended, AppendError> {
        self.append_as(BatchKind::Unwanted, batch, acks, None)
    }

    /// Waits until all batches that the log has now are committed. Returns false if the leadership of `epoch` ends first.
    pub async fn all_committed(&self, epoch: LeaderEpoch) -> bool {
        let wait = {
            let mut state = self.lock();
            if !matches!(&state.role, Role::Leader(leader) if leader.leader_epoch() == epoch) {
                return false;
            }
            let log_end = state.log.log_end_offset();
            state.wait_if(Acks::All, log_end)
        };
        match wait {
            None => true,
            Some(wait) => matches!(wait.await, Ok(Ok(()))),
        }
    }

    /// Notes that the caller refuses a batch with a retriable error, so that later batches don't overtake it (ADM-4).
    pub fn expect_retry(&self) {
        self.lock().refused_at = Some(self.shared.steady.now());
    }

    /// Appends a batch with acks=all, if this replica leads in `leader_epoch` and its log ends at `log_end`.
    ///
    /// # Errors
    /// As [`Self::append`], and [`AppendError::NotLeader`] if another writer was first.
    pub fn append_at(&self, log_end: Offset, batch: Batch, leader_epoch: LeaderEpoch) -> Result<Appended, AppendError> {
        self.append_as(BatchKind::RecordsAt(log_end), batch, Acks::All, Some(leader_epoch))
    }

    pub(super) fn append_as(
        &self,
        kind: BatchKind<'_>,
        batch: Batch,
        acks: Acks,
        leader_epoch: Option<LeaderEpoch>,
    ) -> Result<Appended, AppendError> {
        let header = batch.header;
        let (now, steady) = (self.shared.clock.now(), self.shared.steady.now());
        // If an earlier write hangs, the leadership moves, and the producer must follow it.
        let _writer = self
            .writer_while(|| self.is_named_leader())
            .ok_or(AppendError::NotLeader)?;
        let mut state = self.lock();
        self.make_room_for_producers(&mut state);
        let recalled = self.recall_producer(&mut state, header.producer_id);
        let kind = match recalled.and_then(|()| self.has_inherited(&mut state, &batch)) {
            Ok(true) => BatchKind::Inherited,
            Ok(false) => kind,
            Err(error) => {
                state.refused_at = Some(steady);
                drop(state);
                return Err(self.on_not_written(NotWritten::Failed(error)));
            }
        };
        // Coordinators name their epoch. They would unload their state after this refusal (STALL-1).
        let is_produced = matches!(kind, BatchKind::Records(_)) && leader_epoch.is_none();
        if is_produced && acks == Acks::All && self.is_stranded() {
            state.refused_at = Some(steady);
            return Err(AppendError::NotLeader);
        }
        // A transaction's first batch was admitted before its verification.
        if is_produced && !header.is_transactional() {
            let producer = ProducerIdAndEpoch::new(header.producer_id.0, header.producer_epoch.0);
            self.admit_producer(&mut state, producer, header.base_sequence, steady)?;
        }
        let decision = state.decide_append(kind, batch, acks, leader_epoch, AppendTimes { now, steady });
        if let Err(AppendError::Refused(AdmissionRefusal::NotEnoughReplicas { .. })) = &decision {
            state.refused_at = Some(steady);
        }
        let decision = decision.map_err(|error| match error {
            // The session lease has expired, so this broker may have been fenced and replaced as leader (LEASE-1). The
            // batches with the missing sequence numbers may be on the new leader, so the producer is sent there.
            AppendError::Refused(AdmissionRefusal::Sequence(_)) if self.shared.lease.is_over() => {
                AppendError::NotLeader
            }
            AppendError::Mirrored if !matches!(kind, BatchKind::Marker(..)) && self.is_mirror_stopping() => {
                AppendError::MirrorStopping
            }
            error => error,
        })?;
        let (bytes, decided) = match decision {
            Decision::Duplicate(appended) => return Ok(appended),
            Decision::Write(bytes, decided) => (bytes, decided),
        };
        let epoch = decided.leader_epoch;
        let is_leader = |state: &State| matches!(&state.role, Role::Leader(leader) if leader.leader_epoch() == epoch);
        let mut state = match self.write_batches(&[bytes], now, state, is_leader) {
            Ok(Written::Done(state)) => state,
            Ok(Written::Deposed) => return Err(AppendError::NotLeader),
            Err(error) => return Err(self.on_not_written(error)),
        };
        // The verification guards (KIP-890) are updated after the write. That way a marker also revokes the guards that
        // were created while the marker was being written.
        match kind {
            BatchKind::Records(None) | BatchKind::Unwanted | BatchKind::Inherited | BatchKind::RecordsAt(_) => {}
            BatchKind::Records(Some(_)) => state.guards.on_append(&header),
            BatchKind::Marker(marker, _) => state.guards.on_marker(marker, now),
        }
        let (appended, wakes, flush) = state.on_appended(acks, &decided).ok_or(AppendError::NotLeader)?;
        drop(state);
        self.run(wakes);
        self.request_flush(flush);
        self.leave_full_behind();
        Ok(appended)
    }

    pub(super) fn on_not_written(&self, error: NotWritten) -> AppendError {
        match error {
            NotWritten::Full => {
                self.expect_retry();
                AppendError::DiskFull(self.health.load().path().to_owned())
            }
            NotWritten::AwaitsCheckpoint => {
                self.expect_retry();
                AppendError::AwaitsCheckpoint
            }
            NotWritten::Failed(error) => {
                self.report_fault(&error);
                AppendError::Log(error)
            }
        }
    }
}

/// The moment of an append, by the wall clock and by the clock without jumps.
#[derive(Clone, Copy)]
struct AppendTimes {
    now: TimestampMs,
    steady: TimestampMs,
}

impl State {
    fn decide_append(
        &mut self,
        kind: BatchKind<'_>,
        batch: Batch,
        acks: Acks,
        leader_epoch: Option<LeaderEpoch>,
        AppendTimes { now, steady }: AppendTimes,
    ) -> Result<Decision, AppendError> {
        let Role::Leader(leader) = &self.role else {
            return Err(AppendError::NotLeader);
        };
        if self.is_mirrored() {
            // A caller with another epoch may know of the stop already.
            let is_current = leader_epoch.is_none_or(|epoch| epoch == leader.leader_epoch());
            return Err(if is_current {
                AppendError::Mirrored
            } else {
                AppendError::NotLeader
            });
        }
        if !matches!(kind, BatchKind::Inherited) {
            self.check_not_inherited(&batch.header)?;
        }
        let attempt = ProduceAttempt {
            header: &batch.header,
            acks,
            leader_epoch,
            now: steady,
            refused_at: self.refused_at,
        };
        let log_start_offset = self.log_start();
        let forgets = bugs::is_planted(bugs::Bug::ForgetProducersAtFailover);
        let producers = if forgets && leader.epoch_start() == self.log.log_end_offset() {
            &partition::producer_state::ProducerStates::new()
        } else {
            self.log.producers()
        };
        let admission = match kind {
            BatchKind::Records(guard) => {
                let admission = admit(leader, producers, &attempt)?;
                if batch.header.is_transactional() && admission == Admission::Append {
                    self.guards
                        .check(producers, &batch.header, guard)
                        .map_err(AdmissionRefusal::from)?;
                }
                admission
            }
            BatchKind::Unwanted | BatchKind::Inherited => match admit(leader, producers, &attempt)? {
                Admission::Append => return Err(AppendError::NoDuplicate),
                duplicate => duplicate,
            },
            BatchKind::RecordsAt(end) if end != self.log.log_end_offset() => return Err(AppendError::NotLeader),
            BatchKind::RecordsAt(_) => admit(leader, producers, &attempt)?,
            BatchKind::Marker(_, Some(expected)) if producers.entry(expected.producer_id) != Some(expected) => {
                let producer_id = expected.producer_id;
                return Err(AdmissionRefusal::from(SequenceError::VerificationOutdated { producer_id }).into());
            }
            BatchKind::Marker(marker, _) => {
                self.guards.check_marker(marker).map_err(AdmissionRefusal::from)?;
                admit_marker(leader, producers, &attempt, marker)?
            }
        };
        if let Admission::Duplicate {
            base_offset,
            last_offset,
            timestamp,
        } = admission
        {
            let append_time = self.settings.log_append_time.then_some(timestamp);
            let wait = self.wait_if(acks, last_offset.next());
            return Ok(Decision::Duplicate(Appended {
                base_offset,
                end_offset: last_offset.next(),
                log_append_time: append_time,
                log_start_offset,
                wait,
            }));
        }
        let leader_epoch = leader.leader_epoch();
        let base_offset = self.log.log_end_offset();
        self.log
            .unsent_from(self.slots.iter().map(FollowSlot::next_offset).min());
        let (bytes, log_append_time) = self.stamped(batch, base_offset, leader_epoch, now)?;
        let decided = Decided {
            leader_epoch,
            base_offset,
            log_append_time,
            log_start_offset,
        };
        Ok(Decision::Write(bytes, decided))
    }

    /// Passes the new log end offset to the leader and its followers. `None` on a follower.
    pub(super) fn on_log_grown(&mut self) -> Option<Wakes> {
        let log_end = self.log.log_end_offset();
        let acknowledgeable = self.acknowledgeable_end();
        let Role::Leader(leader) = &mut self.role else {
            return None;
        };
        let effects = leader.on_local_append(log_end, acknowledgeable);
        let mut wakes = self.settle(effects);
        wakes.streams = self.followers();
        wakes.marks = Vec::new();
        Some(wakes)
    }

    fn on_appended(&mut self, acks: Acks, decided: &Decided) -> Option<(Appended, Wakes, Option<SyncDue>)> {
        let wakes = self.on_log_grown()?;
        let log_end = self.log.log_end_offset();
        let wait = self.wait_if(acks, log_end);
        let flush = self.sync_due();
        let appended = Appended {
            base_offset: decided.base_offset,
            end_offset: log_end,
            log_append_time: decided.log_append_time,
            log_start_offset: decided.log_start_offset,
            wait,
        };
        Some((appended, wakes, flush))
    }

    fn wait_if(&mut self, acks: Acks, end: Offset) -> Option<Wait> {
        (acks == Acks::All && self.high_watermark() < end).then(|| {
            let (waiter, wait) = oneshot::channel();
            self.waiters.insert(end, waiter, Waiter::is_closed);
            wait
        })
    }

    /// Sets the batch's base offset, leader epoch and log append time, if the topic uses one. The CRC doesn't cover
    /// base offset and leader epoch, so setting them keeps it valid.
    fn stamped(
        &self,
        batch: Batch,
        base_offset: Offset,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<(Bytes, Option<TimestampMs>), AppendError> {
        let mut bytes = batch.into_mut();
        let append_time = self.settings.log_append_time.then_some(now);
        if let Some(now) = append_time {
            stamp_log_append_time(&mut bytes, now)?;
        }
        stamp(&mut bytes, base_offset, epoch)?;
        Ok((bytes.freeze(), append_time))
    }
}
