//! The replica's part in checks and repairs of its segments. `healing` decides what is done, and when.

use std::collections::BTreeSet;
use std::ops::Range;

use bytes::Bytes;
use metadata::proto::Finding;
use partition::{CopyOffer, is_filler};
use records::{Tail, batches};
use rpc::proto::{ReadCopy, RecordsCopy};
use storage::{Damage, Log, LogError, LogWriter, ReadOutcome, Remains, RepairedSegment, SegmentCheck, SegmentRepair};
use types::{BrokerId, LeaderEpoch, Offset};

use super::gauges::StateGuard;
use super::partition::{Partition, Role, State};
use super::wakes::Wakes;
use crate::blocking::BlockingPool;
use crate::healing::DamageReports;
use crate::internal_topics::is_internal;

/// Bytes of records in one reply to a replica that repairs itself. A single larger batch may exceed it.
const COPY_BYTES: usize = 1 << 20;

impl Partition {
    /// The leader that this replica follows, and its epoch.
    pub(crate) fn followed_leader(&self) -> Option<(BrokerId, LeaderEpoch)> {
        match &self.lock().role {
            Role::Follower(follower) => Some((follower.leader?, follower.leader_epoch)),
            Role::Leader(_) => None,
        }
    }

    /// Makes segments suspect. Returns whether that is news.
    pub(crate) fn suspect(&self, segments: &BTreeSet<Offset>) -> bool {
        let mut state = self.lock();
        segments.iter().filter(|segment| state.log.suspect(**segment)).count() > 0
    }

    pub(crate) fn suspects(&self) -> Vec<Offset> {
        self.lock().log.suspects()
    }

    /// Whether a segment is suspect or damaged. Such a log isn't compacted.
    pub(crate) fn needs_healing(&self) -> bool {
        self.lock().log.needs_healing()
    }

    /// The base offsets of the segments that have batches, or should have some.
    pub(crate) fn filled_segments(&self) -> Vec<Offset> {
        let state = self.lock();
        let filled = state
            .log
            .segments()
            .filter(|segment| !segment.active || segment.size_bytes > 0);
        filled.map(|segment| segment.base_offset).collect()
    }

    /// Restores what no check of a segment would miss: the topic id, and the files of an empty log. Blocks on the disk.
    pub(crate) fn restore_small_files(&self) {
        let now = self.shared.clock.now();
        if let Err(error) = self.with_log(|log| log.restore_if_empty(now).and_then(|()| log.restore_topic_id())) {
            self.report_fault(&error);
        }
    }

    pub(crate) fn check_segment(&self, segment: Offset) -> Option<SegmentCheck> {
        self.lock().log.check_segment(segment)
    }

    /// Runs one step of a check. Blocks on the disk.
    pub(crate) fn check_on(&self, check: &mut SegmentCheck, bytes: u64) -> Result<(u64, bool), LogError> {
        check.step(bytes).inspect_err(|error| self.report_fault(error))
    }

    /// Takes the result of a check. If the batches are valid, the indexes are checked next. Blocks on the disk.
    pub(crate) fn on_checked(&self, check: SegmentCheck) {
        let segment = check.segment();
        let is_valid = self.lock().log.on_checked(check);
        if is_valid && let Err(error) = self.check_indexes(segment) {
            self.report_fault(&error);
        }
        self.check_suspect_indexes();
    }

    /// Stores which segments are damaged, and returns the damage. Blocks on the disk.
    pub(crate) fn note_damage(&self) -> Result<Vec<Damage>, LogError> {
        let now = self.shared.clock.now();
        let noted = self.with_log(|log| log.note_damage(now).map(|()| log.damage().cloned().collect()));
        Ok(noted.inspect_err(|error| self.report_fault(error))?.unwrap_or_default())
    }

    /// A finding about these offsets of the replica, without a reason.
    pub(crate) fn finding(&self, offsets: Range<Offset>) -> Finding {
        Finding {
            topic: self.topic.to_string(),
            partition: self.id.partition.0,
            path: self.lock().log.directory().display().to_string(),
            start_offset: offsets.start.0,
            end_offset: offsets.end.0,
            ..Finding::default()
        }
    }

    /// Reads what is left of the damaged batches. Blocks on the disk.
    pub(crate) fn remains(&self, damage: &Damage) -> Result<Remains, LogError> {
        let check = self.check_segment(damage.segment);
        check.map_or_else(|| Ok(Remains::default()), |mut check| check.remains(damage))
    }

    /// This log's side of a repair of the offsets before `end`.
    pub(crate) fn copy_offer(&self, end: Offset) -> CopyOffer {
        offer(&self.lock().log, end)
    }

    /// Whether `damage` stands for segments that were missing at the start of the log when it was opened.
    pub(crate) fn is_lost_start(&self, damage: &Damage) -> bool {
        let first = self.lock().log.segments().next();
        first.is_some_and(|first| first.base_offset == damage.segment && first.size_bytes == 0)
    }

    /// Whether the running coordinator has written the record before `end`, and waits for its commit. After a skip, the
    /// high watermark would pass it, and the coordinator would acknowledge a record that no log has (REPAIR-5).
    pub(crate) fn coordinator_awaits(&self, end: Offset) -> bool {
        let state = self.lock();
        let Role::Leader(leader) = &state.role else {
            return false;
        };
        is_internal(self.topic.as_str()) && end > leader.epoch_start().max(state.high_watermark())
    }

    /// Moves the log start offset past records that are missing at the start of every replica. Blocks on the disk.
    pub(crate) fn give_up_start(&self, start: Offset) -> Result<(), LogError> {
        tracing::warn!(partition = %self.name(), new_log_start_offset = %start,
            "no replica has the segments that are missing at the start of the log");
        let now = self.shared.clock.now();
        self.with_log(|log| log.note_lost_below(start))?;
        let retired = self.with_log(|log| log.advance_log_start(start, now))?;
        self.shared.delete_later(retired.and_then(|retired| retired.deletion));
        let mut state = self.lock();
        if let Role::Follower(follower) = &mut state.role {
            follower.high_watermark = follower.high_watermark.max(start);
        }
        self.checkpoint_log_start(&state);
        Ok(())
    }

    /// Makes the missing records at the start of the log begin at `start`. Blocks on the disk.
    pub(crate) fn extend_lost_start(&self, start: Offset) -> Result<(), LogError> {
        let now = self.shared.clock.now();
        self.with_log(|log| log.extend_lost_start(start, now)).map(drop)
    }

    /// Closes and syncs the segment with `damage`. Blocks on the disk.
    pub(crate) fn prepare_repair(&self, damage: &Damage) -> Result<(), LogError> {
        let now = self.shared.clock.now();
        self.with_log(|log| log.prepare_repair(damage, now))?;
        self.flush().map(drop)
    }

    pub(crate) fn begin_repair(&self, segment: Offset) -> Option<SegmentRepair> {
        let state = self.lock();
        state.log.begin_repair(segment).filter(|_| !state.retired)
    }

    /// Replaces a segment with its repaired version. Returns false if the log has changed meanwhile. Blocks on the disk.
    pub(crate) fn install_repaired(&self, repaired: RepairedSegment) -> Result<bool, LogError> {
        let (now, mut wakes) = (self.shared.clock.now(), Wakes::default());
        let installed = self.with_state(|state| {
            // The later requests fail too, because a producer takes their success for that of its earlier ones (REPAIR-5).
            if !repaired.skipped_from(state.high_watermark()).is_empty() {
                wakes.ended = state.waiters.take_all();
            }
            state.break_hold();
            state.log_writer().install_repaired(&repaired, now)
        });
        self.run(wakes);
        if !matches!(installed, Ok(Some(true))) {
            repaired.abandon();
        }
        let is_installed = installed? == Some(true);
        // The leader epochs may have changed.
        self.flush().map(|_| is_installed)
    }

    /// Deletes all records, if this replica still follows in `leader_epoch`. Blocks on the disk.
    pub(crate) fn start_anew_for_repair(&self, leader_epoch: LeaderEpoch, log_start: Offset) -> Result<bool, LogError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        match &mut state.role {
            Role::Follower(follower) if follower.leader_epoch == leader_epoch => follower.follow = None,
            Role::Follower(_) | Role::Leader(_) => return Ok(false),
        }
        tracing::info!(partition = %self.name(), new_log_start_offset = %log_start,
            reason = "the damaged records can't be copied on their own", "copying the whole log from the leader");
        // A new request would have told the leader that this log is whole.
        let is_wanted = |state: &mut State| matches!(&state.role, Role::Follower(it) if it.leader_epoch == leader_epoch && it.follow.is_none());
        // `start_anew` has reported a failure of the disk.
        Ok(self.start_anew(&mut state, log_start, is_wanted).is_ok())
    }

    /// Answers the replica on broker `asker`, which repairs itself.
    pub(crate) async fn read_copy(&self, asker: BrokerId, request: &ReadCopy, pool: &BlockingPool) -> RecordsCopy {
        let (from, end) = (Offset(request.start_offset), Offset(request.end_offset));
        if request.check_only && from >= Offset::ZERO {
            // The asker deletes its own copy after the check, so batches in memory must not hide damage of the file.
            let log = &mut self.lock().log;
            log.release_tail_below(log.log_end_offset());
        }
        let before = self.copy_offer(end);
        let read = self.read_unbounded(from, COPY_BYTES, pool).await;
        let read = read.map(|read| {
            (
                read.next_offset,
                if request.check_only {
                    fillers_in(&read)
                } else {
                    read.into_bytes()
                },
            )
        });
        let is_eligible = DamageReports::is_eligible(&self.shared.image.load(), self.id, asker);
        let state = self.lock();
        let (log, offer) = (&state.log, offer(&state.log, end));
        // A truncation or a compaction during the read may have made the records and the offer disagree.
        let (next_offset, records) = read.filter(|_| offer == before).unwrap_or((from, Bytes::new()));
        RecordsCopy {
            has_log: !state.retired && offer == before,
            next_offset: next_offset.0,
            records,
            lost_below: Some(log.lost_below().0),
            complete_since_epoch: state.complete_since.map(|epoch| epoch.0),
            log_start_offset: log.log_start_offset().0,
            log_end_offset: log.log_end_offset().0,
            epoch_before_end: offer.epoch_before_end.0,
            epoch_at_end: offer.epoch_at_end.0,
            removal_horizon: offer.removal_horizon.0,
            compacted_below: offer.compacted_below.0,
            readable_from: readable_from(log, from).0,
            uncounted_in_epoch: match &state.role {
                Role::Leader(leader) if !leader.isr().counts(asker) && !is_eligible => {
                    state.log_start_of(asker).is_none().then(|| leader.leader_epoch().0)
                }
                Role::Leader(_) | Role::Follower(_) => None,
            },
        }
    }

    /// Changes the log's files. Returns `None` if the replica was removed, because its paths may belong to a new topic.
    pub(super) fn with_log<T>(
        &self,
        change: impl FnOnce(&mut LogWriter<'_>) -> Result<T, LogError>,
    ) -> Result<Option<T>, LogError> {
        self.with_state(|state| change(&mut state.log_writer()))
    }

    fn with_state<T>(
        &self,
        change: impl FnOnce(&mut StateGuard<'_>) -> Result<T, LogError>,
    ) -> Result<Option<T>, LogError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        (!state.retired).then(|| change(&mut state)).transpose()
    }
}

/// The batches that stand for skipped offsets.
fn fillers_in(read: &ReadOutcome) -> Bytes {
    let all = read
        .slices
        .iter()
        .flat_map(|slice| batches(slice, Tail::Whole))
        .flatten();
    all.filter(|batch| is_filler(&batch.header))
        .flat_map(|batch| batch.bytes)
        .collect()
}

/// The first offset at or after `from` that isn't known to be deleted, damaged or beyond the log end.
fn readable_from(log: &Log, from: Offset) -> Offset {
    let skip = |from: Offset, damage: &Damage| {
        if damage.offsets.contains(&from) {
            damage.offsets.end
        } else {
            from
        }
    };
    let readable = log.damage().fold(from.max(log.log_start_offset()), skip);
    if readable < log.log_end_offset() {
        readable
    } else {
        Offset(i64::MAX)
    }
}

fn offer(log: &Log, end: Offset) -> CopyOffer {
    let epoch_at = |offset| log.epoch_at(offset).filter(|_| offset < log.log_end_offset());
    CopyOffer {
        epoch_before_end: epoch_at(end.plus(-1)).unwrap_or(LeaderEpoch::NONE),
        epoch_at_end: epoch_at(end).unwrap_or(LeaderEpoch::NONE),
        removal_horizon: log.removal_horizon(),
        compacted_below: log.compacted_below(),
    }
}
