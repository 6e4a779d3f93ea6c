//! Truncates the log: a follower removes records that its leader doesn't have, or starts over at the leader's log
//! start.
//!
//! ```text
//! | kept ...... | removed .......................... |
//!               ^ offset: the new log end            ^ old log end
//! ```
//! - TRUNC-1: after a crash at any moment, the reopened log is either the fully truncated log, or a prefix of the
//!   original log. To ensure that, segments are removed newest first.
//! - TRUNC-2: the truncated segment, the leader epochs and the directory are synced before the call returns. New
//!   records may be written at offsets below the old recovery point, and a power cut must not bring the old records
//!   back. The caller has to checkpoint a lowered recovery point before the next append, so that recovery checks those
//!   new records.
//! - TRUNC-3: a truncation checks the batches from the last kept index entry on. If the segment is suspect, or its indexes
//!   are wrong, it checks all that stay. If one is damaged, the truncation fails before it changes anything. Truncating
//!   at the damaged batch instead would remove acknowledged records from a replica that may still be elected as the leader.
//! - TRUNC-4: the new active segment and the producer states are prepared while the log is whole. Then the owner confirms
//!   the truncation, and the log in memory changes in one step. The files follow (UNLOCK-1), before any append or flush.
//!   So the replica can get a new role at any moment: before that step it keeps the old log, and after it the new one.

use std::path::PathBuf;

use types::{Offset, TimestampMs};

use crate::checked_copy::write_with_copy;
use crate::file_age::set_age;
use crate::file_names::{CHECKSUMS, LEADER_EPOCH_CHECKPOINT, LOG};
use crate::file_system::OpenMode;
use crate::log::durability::FlushProgress;
use crate::log::read::FileRead;
use crate::log::retention::DeletionTask;
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;
use crate::room::is_full;
use crate::segment::ActiveSegment;
use crate::segment::rebuild::IndexBuilder;

/// A marker file that exists while a truncation runs. See [`note_pending_truncation`].
const PENDING_TRUNCATION: &str = "truncation.pending";

/// The result of a truncation.
#[derive(Debug)]
#[must_use = "the caller must run the deletion, and checkpoint a lowered recovery point"]
pub struct TruncateOutcome {
    /// The new log end. It is below the requested offset when that was inside a batch, or in a gap between batches.
    pub log_end_offset: Offset,
    /// Whether the recovery point was lowered. If so, the caller must checkpoint it before the next append.
    pub recovery_point_lowered: bool,
    /// The task that deletes the files of the removed segments. `None` if no segment was removed.
    pub deletion: Option<DeletionTask>,
}

impl LogWriter<'_> {
    /// Removes the records at `offset` and above. Removes no records if `offset` is at or above the log end, or if the
    /// owner doesn't confirm the truncation (TRUNC-4).
    ///
    /// # Errors
    /// `Storage` if a file can't be changed or synced. `Poisoned` if an earlier write or sync failed. `Corrupt` if a
    /// batch below `offset` is damaged. After `Corrupt`, the log is unchanged and stays usable (TRUNC-3).
    pub fn truncate_to(&mut self, offset: Offset, now: TimestampMs) -> Result<TruncateOutcome, LogError> {
        self.check_not_poisoned()?;
        let end = self.log_end_offset;
        if offset >= end {
            if self.lock.confirm_truncation(end) {
                self.forget_epochs_without_records();
            }
            return Ok(self.unchanged());
        }
        if offset < self.segments.first_base_offset() {
            return self.truncate_fully_and_start_at(offset, now);
        }
        let kept = self.kept_segment(offset)?;
        self.change_for_good(|log, progress| log.cut(kept, progress, now))
    }

    /// The segment of `offset` with only the batches below it. No file is changed.
    fn kept_segment(&mut self, offset: Offset) -> Result<ActiveSegment, LogError> {
        let active = self.segments.active();
        let (base_offset, created, last_append, checksums, unwritten) = match self.segments.closed_with(offset) {
            Some((it, _)) => (
                it.base_offset,
                it.created,
                it.last_append,
                it.checksums,
                Default::default(),
            ),
            None => {
                let unwritten = [active.offset_index.pending_bytes(), active.time_index.pending_bytes()];
                (
                    active.base_offset,
                    active.created,
                    active.last_append,
                    active.checksums(),
                    unwritten,
                )
            }
        };
        let (size_bytes, end) = self.segment_at(base_offset).unwrap_or_default();
        let (mut whole, rules) = (
            self.check_of(base_offset, (size_bytes, end)),
            self.batch_rules(base_offset, end),
        );
        let (trusted, config) = (
            checksums.filter(|_| !self.damage.concerns(base_offset)),
            self.config().clone(),
        );
        self.unlocked(|files| {
            let mut resumed = None;
            if let Some(trusted) = &trusted
                && let Some((segment, entry)) = IndexBuilder::resume_below(files, trusted, &unwritten, offset)?
            {
                let read = FileRead::in_segment(files, (rules, size_bytes), offset, (Some(entry), Some(0)));
                resumed = match read.and_then(|read| read.checked_scan()) {
                    Err(error) if error.is_not_found() => None,
                    // The scan starts elsewhere if the entry's batch is damaged.
                    scan => Some((segment, scan?)).filter(|(segment, scan)| scan.position() == segment.size_bytes),
                };
            }
            let mut start = ActiveSegment::bare(files, base_offset, created);
            let (kept, scan) = match &mut resumed {
                Some((segment, scan)) => (segment, scan),
                None => (&mut start, whole.scan()?),
            };
            // The log ends with the last kept batch, even if `offset` is in a gap after that batch. A restart would find
            // the same log end.
            while kept.next_offset() < offset
                && let Some(located) = scan.next_batch()?.filter(|it| it.header.last_offset() < offset)
            {
                kept.index_batch(&config, &located.header);
            }
            (kept.created, kept.last_append, kept.is_proven) = (created, last_append, checksums.is_some());
            Ok(resumed.map_or(start, |(segment, _)| segment))
        })
    }

    fn cut(
        &mut self,
        mut kept: ActiveSegment,
        progress: &mut FlushProgress,
        now: TimestampMs,
    ) -> Result<TruncateOutcome, LogError> {
        let end = kept.next_offset();
        self.unlocked(note_pending_truncation)?;
        // This removes the snapshots above the new end.
        let mut producers = self.producers.clone();
        self.replay_producers(&mut producers, end, end, now)?;
        if !self.lock.confirm_truncation(end) {
            // A waiting flush may have a snapshot that relies on the stored producers from before the replay.
            let (old_end, recovery_point) = (self.log_end_offset, self.recovery_point());
            self.end_at(old_end, recovery_point, progress);
            if self.has_stored_producers() || !producers.stored.is_empty() {
                // The replay has changed their files (STORED-3).
                self.reload_producers(end, now)?;
            }
            // Retention relies on a snapshot after the segments that it deletes (PID-9).
            ignore_passing(
                self.write_producer_snapshot()
                    .and_then(|()| self.sync_snapshot(old_end)),
            )?;
            self.unlocked(forget_pending_truncation)?;
            return Ok(self.unchanged());
        }

        let log = &mut **self;
        let removed = log.segments.remove_above(kept.base_offset);
        let reopened = if removed.is_empty() {
            None
        } else {
            log.segments.pop_closed()
        };
        log.aborted.replace(end..Offset(i64::MAX), &[]);
        kept.aborted = log.aborted.since(kept.base_offset).to_vec();
        // The handles that wrote the kept batches stay open until these are synced (FILES-3).
        let _handles = (reopened, std::mem::replace(log.segments.active_mut(), kept));
        log.log_start_offset = log.log_start_offset.min(end);
        log.cleaner.on_truncated(end);
        log.epochs.truncate_from_end(end);
        let recovery_point = log.recovery_point().min(end);
        let recovery_point_lowered = log.end_at(end, recovery_point, progress);
        log.cap_removal_horizon();
        log.install_producers(producers);

        self.unlocked(LogFiles::forget_active_evidence)?;
        let deletion = self.retire_files(&removed)?;
        if !removed.is_empty() {
            // Sync the directory before the last kept segment is truncated. Otherwise a power cut could bring back the
            // removed segments that followed it.
            self.unlocked(LogFiles::sync_names)?;
        }
        self.with_active(|active, files| cut_files(active, files, recovery_point))?;
        self.files.suspects().retry_damaged();
        ignore_passing(self.write_active_checksums())?;
        self.finish_truncation(progress)?;
        Ok(TruncateOutcome {
            log_end_offset: end,
            recovery_point_lowered,
            deletion,
        })
    }

    /// Makes the leader epochs and the directory durable (TRUNC-2).
    fn finish_truncation(&mut self, progress: &mut FlushProgress) -> Result<(), LogError> {
        let (epochs, version) = (self.epochs.encode(), self.epochs.version());
        self.unlocked(|files| {
            let path = files.directory().join(LEADER_EPOCH_CHECKPOINT);
            match write_with_copy(files.fs(), &path, &epochs) {
                // A full disk is harmless here. The old `leader-epoch-checkpoint` still lists the removed epochs, but
                // startup drops epochs above the lowered recovery point. The next flush rewrites the checkpoint file before
                // it advances the recovery point.
                Err(error) if is_full(&error) => {}
                written => {
                    written.during("write", &path)?;
                    progress.epochs_written = version;
                }
            }
            files.sync_names()?;
            forget_pending_truncation(files)
        })?;
        // A check or a copy that was planned meanwhile may have read the old files.
        self.cleaner.on_installed();
        Ok(())
    }

    /// Removes all records, if the owner confirms that (TRUNC-4). The log continues at `offset`.
    ///
    /// # Errors
    /// `Storage` if a file can't be changed or synced. `Poisoned` if an earlier write or sync failed.
    pub fn truncate_fully_and_start_at(
        &mut self,
        offset: Offset,
        now: TimestampMs,
    ) -> Result<TruncateOutcome, LogError> {
        self.check_not_poisoned()?;
        self.change_for_good(|log, progress| log.start_over(offset, false, progress, now))
    }

    /// Continues at the base offset of the leader's batch that contains the log end offset. An empty log keeps its
    /// producer states, because they are those before that batch.
    ///
    /// # Errors
    /// As [`Self::truncate_fully_and_start_at`].
    pub fn start_at_batch(&mut self, base_offset: Offset, now: TimestampMs) -> Result<TruncateOutcome, LogError> {
        self.check_not_poisoned()?;
        let keeps_producers = self.size_bytes() == 0;
        self.change_for_good(|log, progress| log.start_over(base_offset, keeps_producers, progress, now))
    }

    fn start_over(
        &mut self,
        offset: Offset,
        keeps_producers: bool,
        progress: &mut FlushProgress,
        now: TimestampMs,
    ) -> Result<TruncateOutcome, LogError> {
        self.unlocked(note_pending_truncation)?;
        if !self.lock.confirm_truncation(offset) {
            self.unlocked(forget_pending_truncation)?;
            return Ok(self.unchanged());
        }

        let log = &mut **self;
        let removed = log.segments.remove_all();
        log.segments
            .replace_active(ActiveSegment::bare(&log.files, offset, now));
        log.log_start_offset = offset;
        log.cleaner.set_first_dirty(offset);
        log.epochs.clear();
        log.aborted.replace(Offset::ZERO..Offset(i64::MAX), &[]);
        let recovery_point_lowered = log.end_at(offset, offset, progress);
        if !keeps_producers {
            log.producers.clear(offset);
        }

        self.unlocked(LogFiles::forget_active_evidence)?;
        self.note_deletion_below(offset)?;
        let deletion = self.retire_files(&removed)?;
        let active = self.unlocked(|files| ActiveSegment::create(files, offset, now))?;
        self.segments.replace_active(active);
        self.durability.on_names_changed();
        if keeps_producers {
            ignore_passing(self.replace_snapshots(!self.awaits_producers()))?;
        } else {
            let mut producers = self.producers.clone();
            self.unlocked(|files| producers.clear_files(files))?;
            self.install_producers(producers);
        }
        self.finish_truncation(progress)?;
        Ok(TruncateOutcome {
            log_end_offset: offset,
            recovery_point_lowered,
            deletion,
        })
    }
}

/// Truncates and syncs the files of a segment, so that they have what `active` has.
fn cut_files(active: &mut ActiveSegment, files: &LogFiles, recovery_point: Offset) -> Result<(), LogError> {
    let (fs, file) = (files.fs(), active.file(files.fs())?);
    file.set_len(active.size_bytes).during("truncate", active.path())?;
    file.sync_data().during("sync", active.path())?;
    files.remove(&files.path(active.base_offset, CHECKSUMS))?;
    active.offset_index.trim_file(fs)?;
    active.time_index.trim_file(fs)?;
    // The entries in memory are right, while the file may be damaged or lack some because the disk was full.
    let aborted = std::mem::take(&mut active.aborted);
    active.reopen_aborted(fs, Some(active.next_offset()))?;
    active.set_aborted(files, aborted, recovery_point)?;
    set_age(fs, active.path(), active.last_append);
    Ok(())
}

fn pending_truncation(files: &LogFiles) -> PathBuf {
    files.directory().join(PENDING_TRUNCATION)
}

/// Creates the marker file `truncation.pending`. If `Log::open` finds this marker, it syncs the log before any
/// append.
///
/// If the process is killed during a truncation, the segment file may be shortened but not yet synced. A later
/// power cut could then undo the truncation, and mix the removed batches with batches that were appended after the
/// restart. The sync in `Log::open` prevents that.
///
/// The marker itself needs no sync. It can only be lost in a power cut, and after a power cut no unsynced changes
/// are left.
fn note_pending_truncation(files: &LogFiles) -> Result<(), LogError> {
    let path = pending_truncation(files);
    files
        .fs()
        .open(&path, OpenMode::CREATE)
        .during("create", &path)
        .map(drop)
}

fn forget_pending_truncation(files: &LogFiles) -> Result<(), LogError> {
    files.remove(&pending_truncation(files))
}

impl Log {
    fn unchanged(&self) -> TruncateOutcome {
        TruncateOutcome {
            log_end_offset: self.log_end_offset,
            recovery_point_lowered: false,
            deletion: None,
        }
    }

    /// Sets the log end offset, and ends the reads and flushes of the old log. Returns whether the recovery point is lower.
    fn end_at(&mut self, end: Offset, recovery_point: Offset, progress: &mut FlushProgress) -> bool {
        let is_lowered = recovery_point < self.recovery_point();
        self.durability.begin_truncation(progress);
        self.durability.set_recovery_point(recovery_point);
        self.reads.replace();
        self.log_end_offset = end;
        self.tail.clear(end);
        self.restart_tail(self.durable_end());
        is_lowered
    }

    pub(super) fn truncation_is_pending(&self) -> Result<bool, LogError> {
        let path = pending_truncation(&self.files);
        self.files.fs().exists(&path).during("stat", &path)
    }

    /// Syncs a log that recovery or an interrupted truncation has shortened. Otherwise a power cut could bring the
    /// removed batches back, mixed with batches that were appended later.
    pub(super) fn make_cut_durable(&mut self) -> Result<(), LogError> {
        let active = self.segments.active();
        let file = active.file(self.files.fs())?;
        file.sync_data().during("sync", active.path())?;
        for (base_offset, file) in self.segments.unsynced() {
            file.sync_data().during("sync", &self.files.path(base_offset, LOG))?;
        }
        self.files.sync_names()?;
        forget_pending_truncation(&self.files)
    }
}
