//! The leader's side of a mirrored partition. `broker/mirror` fetches from the source, and calls this module.
//!
//! MIR-2: until the stop, only the mirror writes to the topic. Brokers never write to the source. Every call here names
//! the leader epoch for which it was decided, and a stop raises that epoch.

use bytes::Bytes;
use metadata::Mirroring;
use metadata::proto::MirrorState;
use partition::producer_state::ProducerEntry;
use partition::{FollowerState, LeaderState};
use records::{BatchHeader, Tail, batches};
use storage::ReadOutcome;
use types::{EpochEnd, LeaderEpoch, Offset};

use super::leader_side::FollowSlot;
use super::partition::{Partition, Role, State};
use super::wakes::Wakes;
use super::writer::Written;
use super::{AppendError, DeleteRecordsError};
use crate::blocking::BlockingPool;

/// The bytes of one read in the search for a marker.
const SCAN_BYTES: usize = 1 << 20;

/// The log of a mirrored partition, before the next fetch from the source.
#[derive(Debug, Clone, Copy)]
pub struct MirroredLog {
    /// Log start offset.
    pub start: Offset,
    /// Log end offset.
    pub end: Offset,
    /// The epoch of the last batch.
    pub last_epoch: Option<LeaderEpoch>,
    /// An estimate of the bytes above the high watermark.
    pub uncommitted_bytes: u64,
    /// Whether the ISR is below `min.insync.replicas`.
    pub is_under_min_isr: bool,
    /// Whether a member of the ISR has yet to compare its log with this one. Nothing is appended until then (FOL-6).
    pub awaits_followers: bool,
}

/// What a cutover must know of a partition that is or was mirrored.
#[derive(Debug, Clone, Default)]
pub struct MirroredStatus {
    /// All in-sync replicas have acknowledged the log up to here. `None` below `min.insync.replicas`.
    pub replicated: Option<Offset>,
    /// The end of the mirrored records after a stop, or the local log's start if that is higher.
    pub stop_offset: Option<Offset>,
    /// After a stop: the last epoch that mirrored records may have.
    pub before_stop: Option<LeaderEpoch>,
    /// The producers with a mirrored transaction that has no marker.
    pub open_transactions: Vec<ProducerEntry>,
}

/// A change of a mirrored log that its followers learn of in a new leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MirrorCut {
    /// Removes all records, and continues at this offset above the log end.
    Restart(Offset),
    /// Removes the records from this offset on.
    Truncate(Offset),
}

impl Partition {
    /// The log, if this replica leads and mirrors in `epoch`.
    #[must_use]
    pub fn mirrored_log(&self, epoch: LeaderEpoch) -> Option<MirroredLog> {
        let state = self.lock();
        let leader = state.mirroring_leader(epoch)?;
        let (high_watermark, end) = (leader.high_watermark(), state.log.log_end_offset());
        Some(MirroredLog {
            start: state.log_start(),
            end,
            last_epoch: state.log.latest_epoch(),
            uncommitted_bytes: if high_watermark < end {
                state.log.bytes_from(high_watermark)
            } else {
                0
            },
            is_under_min_isr: leader.is_under_min_isr(),
            awaits_followers: leader.unmatched_members() > 0,
        })
    }

    /// About when the newest record was written.
    #[must_use]
    pub fn newest_time(&self) -> Option<types::TimestampMs> {
        self.lock().log.newest_time()
    }

    /// The header of the batch that has `offset`, or of the next one. `None` if it can't be read.
    pub async fn header_at(&self, offset: Offset, pool: &BlockingPool) -> Option<BatchHeader> {
        BatchHeader::parse(self.read_unbounded(offset, 0, pool).await?.slices.first()?).ok()
    }

    /// The largest epoch of the log that isn't above `epoch`, with its end offset.
    #[must_use]
    pub fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        self.lock().log.end_offset_for_epoch(epoch)
    }

    /// Whether compaction may have removed a record because of a batch at or above `offset`. A marker counts, too: it may
    /// have ended a transaction in a closed segment, which the source ends the other way.
    pub async fn is_compacted_beyond(&self, offset: Offset, pool: &BlockingPool) -> bool {
        let (compacted_end, log) = {
            let State { log, settings, .. } = &*self.lock();
            // A pass changes closed segments before its checkpoint moves.
            let closed_end = log.segments().skip(1).last().map(|active| active.base_offset);
            (
                closed_end.filter(|_| settings.compacted).max(log.cleaned_up_to()),
                log.log_start_offset()..log.log_end_offset(),
            )
        };
        match compacted_end {
            Some(end) => end > offset || self.may_have_marker(offset.max(log.start), log.end, pool).await,
            None => false,
        }
    }

    /// Whether a batch between the offsets is a transaction marker, or can't be read.
    async fn may_have_marker(&self, mut from: Offset, end: Offset, pool: &BlockingPool) -> bool {
        while from < end {
            let read = self.read_unbounded(from, SCAN_BYTES, pool).await;
            let Some(bytes) = read.filter(|read| !read.is_empty()).map(ReadOutcome::into_bytes) else {
                return true;
            };
            for batch in batches(&bytes, Tail::Whole) {
                match batch {
                    Ok(batch) if !batch.header.is_control() => from = batch.header.next_offset(),
                    Ok(_) | Err(_) => return true,
                }
            }
        }
        false
    }

    /// Appends the source's batches as they are (MIR-1). The caller has checked them for a log that ends at `log_end`.
    ///
    /// # Errors
    /// The leader epoch or the log has changed, too few replicas are in sync, or the write failed.
    pub fn append_mirrored(&self, epoch: LeaderEpoch, log_end: Offset, batches: &[Bytes]) -> Result<(), AppendError> {
        let now = self.shared.clock.now();
        let _writer = self.writer_or_offline().map_err(AppendError::Log)?;
        let mut state = self.lock();
        self.make_room_for_producers(&mut state);
        state.check_mirrored(epoch, log_end)?;
        if let Some(leader) = state.mirroring_leader(epoch) {
            leader.admit_mirrored()?;
        }
        let unsent = state.slots.iter().map(FollowSlot::next_offset).min();
        state.log.unsent_from(unsent);
        let (mut state, outcome) =
            match self.write_batches(batches, now, state, |state| state.mirroring_leader(epoch).is_some()) {
                Ok(Written::Done(state)) => (state, Ok(())),
                Ok(Written::Deposed) => return Err(AppendError::NotLeader),
                // The first batches may be in the log, if the others needed a new segment.
                Err(error) => {
                    let error = self.on_not_written(error);
                    (self.lock(), Err(error))
                }
            };
        let (wakes, flush) = (state.on_log_grown().unwrap_or_default(), state.sync_due());
        drop(state);
        self.run(wakes);
        self.request_flush(flush);
        self.leave_full_behind();
        outcome
    }

    /// Deletes the records that the source has deleted. `offset` must not be above the high watermark. Blocks on the disk.
    ///
    /// # Errors
    /// As [`Self::delete_records`].
    pub fn follow_log_start(&self, epoch: LeaderEpoch, offset: Offset) -> Result<(), DeleteRecordsError> {
        self.advance_log_start(offset, Some(epoch)).map(drop)
    }

    /// Takes the log start offset of the leader in `epoch`, up to the high watermark. A follower on a full disk gets no
    /// message from its leader, and has no retention of its own. Blocks on the disk.
    pub fn take_leaders_log_start(&self, epoch: LeaderEpoch, offset: Offset) {
        let Some(_writer) = self.writer() else { return };
        let mut state = self.lock();
        if !matches!(&state.role, Role::Follower(follower) if follower.leader_epoch == epoch) {
            return;
        }
        let offset = offset.min(state.high_watermark());
        match state.log_writer().advance_log_start(offset, self.shared.clock.now()) {
            Ok(retired) => self.shared.delete_later(retired.deletion),
            Err(error) => self.report_fault(&error),
        }
        self.checkpoint_log_start(&state);
    }

    /// Cuts a log that ends at `log_end`, and resigns. The caller must write the directory's checkpoints, and then ask the
    /// controller for a new leader epoch. Blocks on the disk.
    ///
    /// # Errors
    /// The leader epoch or the log has changed, or the disk failed.
    pub fn cut_mirrored(&self, epoch: LeaderEpoch, log_end: Offset, cut: MirrorCut) -> Result<(), AppendError> {
        let now = self.shared.clock.now();
        let _writer = self.writer_or_offline().map_err(AppendError::Log)?;
        let mut state = self.lock();
        state.check_mirrored(epoch, log_end)?;
        if !state.tier_allows(epoch, cut) {
            return Err(AppendError::NotLeader);
        }
        let mut wakes = Wakes::default();
        let resign = |state: &mut State, end: Offset| {
            if state.check_mirrored(epoch, log_end).is_err() || !state.tier_allows(epoch, cut) {
                return false;
            }
            let high_watermark = match cut {
                MirrorCut::Restart(_) => end,
                MirrorCut::Truncate(_) => state.high_watermark().max(state.log.log_start_offset()),
            };
            wakes = state.leave_role();
            state.role = Role::Follower(FollowerState::new(epoch, None, high_watermark));
            state.resigned_in = Some(epoch);
            state
                .log
                .may_have_forgotten_producers_below(self.shared.image.load().next_producer_id());
            true
        };
        let log_start = state.log_start();
        let truncated = self.truncate_log(&mut state, resign, |log| match cut {
            MirrorCut::Restart(offset) => log.truncate_fully_and_start_at(offset, now),
            // No record stays. The producers' states and the log start offset go too, because they aren't the source's.
            MirrorCut::Truncate(offset) if offset <= log_start => log.truncate_fully_and_start_at(Offset::ZERO, now),
            MirrorCut::Truncate(offset) => log.truncate_to(offset, now),
        });
        drop(state);
        self.run(wakes);
        truncated
            .map_err(AppendError::Log)?
            .map(drop)
            .ok_or(AppendError::NotLeader)
    }

    /// The status for a cutover. `None` on a follower.
    #[must_use]
    pub fn mirrored_status(&self) -> Option<MirroredStatus> {
        let state = self.lock();
        let Role::Leader(leader) = &state.role else { return None };
        let members = leader.remotes().filter(|(id, _)| leader.isr().counts(*id));
        let replicated = members
            .map(|(_, remote)| remote.end)
            .fold(Some(leader.high_watermark()), Ord::min);
        let before_stop = state.mirroring.stop_epoch().map(|epoch| LeaderEpoch(epoch.0 - 1));
        let stop_offset = state.stop_offset();
        let mirrored_end = stop_offset.or_else(|| state.is_mirrored().then(|| state.log.log_end_offset()));
        Some(MirroredStatus {
            replicated: replicated.filter(|_| !leader.is_under_min_isr()),
            stop_offset,
            before_stop,
            open_transactions: mirrored_end.map(|end| state.open_below(end)).unwrap_or_default(),
        })
    }

    /// The offset from which on this leader's log has all tombstones and markers, for a mirror that follows it. The log's
    /// own removal horizon doesn't cover the gaps that it has copied from another cluster. `None` on a follower.
    #[must_use]
    pub fn horizon_for_mirrors(&self) -> Option<Offset> {
        let state = self.lock();
        let mirrored_end = match state.mirroring {
            Mirroring::Never => Offset::ZERO,
            Mirroring::Mirrored => state.log.log_end_offset(),
            Mirroring::StoppedAt(_) => state.stop_offset().unwrap_or_else(|| state.log.log_end_offset()),
        };
        matches!(state.role, Role::Leader(_)).then(|| state.log.removal_horizon().max(mirrored_end))
    }

    /// Whether the cutover of a mirrored topic has begun. The image may be ahead of the replica, and have the stop.
    pub(super) fn is_mirror_stopping(&self) -> bool {
        let image = self.shared.image.load();
        let state = image.mirror_topic(self.id.topic_id).map(|topic| topic.state());
        !matches!(state, Some(MirrorState::Mirroring | MirrorState::Paused))
    }
}

impl State {
    pub(super) fn is_mirrored(&self) -> bool {
        self.mirroring == Mirroring::Mirrored
    }

    /// Whether the last batch of the log came from a mirror's source.
    pub(super) fn ends_with_mirrored(&self) -> bool {
        match self.mirroring {
            Mirroring::Never => false,
            Mirroring::Mirrored => true,
            Mirroring::StoppedAt(epoch) => self.log.latest_epoch() < Some(epoch),
        }
    }

    /// The offset from which this follower's batches may differ from the leader's, although their epochs are equal (FOL-7).
    pub(super) fn doubtful_from(&self) -> Option<Offset> {
        (self.complete_since.is_none() && self.ends_with_mirrored()).then(|| self.high_watermark())
    }

    /// The end of the mirrored records, once the mirror has stopped.
    pub(super) fn stop_offset(&self) -> Option<Offset> {
        let before_stop = LeaderEpoch(self.mirroring.stop_epoch()?.0 - 1);
        Some(self.log.end_offset_for_epoch(before_stop)?.end_offset)
    }

    /// The leader's state, if this replica leads and mirrors in `epoch`.
    pub(super) fn mirroring_leader(&self, epoch: LeaderEpoch) -> Option<&LeaderState> {
        match &self.role {
            Role::Leader(leader) if self.is_mirrored() && leader.leader_epoch() == epoch => Some(leader),
            Role::Leader(_) | Role::Follower(_) => None,
        }
    }

    fn check_mirrored(&self, epoch: LeaderEpoch, log_end: Offset) -> Result<(), AppendError> {
        let leader = self
            .mirroring_leader(epoch)
            .filter(|_| self.log.log_end_offset() == log_end);
        leader.map(drop).ok_or(AppendError::NotLeader)
    }

    /// The producers whose open transaction began below `end`.
    fn open_below(&self, end: Offset) -> Vec<ProducerEntry> {
        let producers = self.log.producers();
        if producers.first_undecided_offset().is_none_or(|first| first >= end) {
            return Vec::new();
        }
        // If `end` is the log start offset, a transaction below it may have begun after the stop. It counts only if the
        // log has none of its records.
        let is_exact = end > self.log.log_start_offset();
        let began_below = |entry: &&ProducerEntry| {
            let is_deleted = entry.last_batch().is_none_or(|last| last.last_offset < end);
            entry.current_txn_first_offset.is_some_and(|first| first < end) && (is_exact || is_deleted)
        };
        producers.entries().filter(began_below).cloned().collect()
    }
}
