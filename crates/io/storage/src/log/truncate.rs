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
//! - TRUNC-3: if a batch below the truncation offset is damaged, the truncation fails before it changes
//!   anything. Truncating at the damaged batch instead would remove acknowledged records from a replica that may still
//!   be elected as the leader.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use types::{Offset, TimestampMs};

use crate::checked_copy::write_with_copy;
use crate::file_age::set_age;
use crate::file_names::{CHECKSUMS, INDEX, LEADER_EPOCH_CHECKPOINT, LOG, TIME_INDEX};
use crate::file_system::OpenMode;
use crate::log::Log;
use crate::log::retention::DeletionTask;
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::room::is_full;
use crate::segment::ActiveSegment;
use crate::segment::checksums::{Checksum, SegmentChecksums};
use crate::segment::scan::SegmentScan;

/// A marker file that exists while a truncation runs. See [`Log::note_pending_truncation`].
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

/// The end of the last batch that a truncation keeps.
#[derive(Debug, Clone, Copy)]
struct KeptEnd {
    /// The new length of the segment's file.
    position: u64,
    log_end_offset: Offset,
}

impl Log {
    /// Removes the records at `offset` and above. Removes no records if `offset` is at or above the log end.
    ///
    /// # Errors
    /// `Storage` if a file can't be changed or synced. `Poisoned` if an earlier write or sync failed. `Corrupt` if the
    /// segment that contains `offset` has a damaged batch below `offset`. After `Corrupt`, the log is unchanged
    /// and stays usable (TRUNC-3).
    pub fn truncate_to(&mut self, offset: Offset, now: TimestampMs) -> Result<TruncateOutcome, LogError> {
        self.check_not_poisoned()?;
        if offset >= self.log_end_offset {
            self.forget_epochs_without_records();
            let log_end_offset = self.log_end_offset;
            return Ok(TruncateOutcome {
                log_end_offset,
                recovery_point_lowered: false,
                deletion: None,
            });
        }
        if offset < self.segments.first_base_offset() {
            return self.truncate_fully_and_start_at(offset, now);
        }
        let kept = self.find_kept_end(offset)?;
        self.change_for_good(|log| log.cut(offset, kept, now))
    }

    /// Finds the end of the last batch below `offset`, in the segment of `offset`.
    fn find_kept_end(&self, offset: Offset) -> Result<KeptEnd, LogError> {
        let active = self.segments.active();
        let closed = self.segments.closed_with(offset);
        let base_offset = closed.map_or(active.base_offset, |(closed, _)| closed.base_offset);
        let mut check = self.check_of(base_offset, self.segment_at(base_offset).unwrap_or_default());
        let scan = check.scan()?;
        // The log ends with the last kept batch, even if `offset` is in a gap after that batch. A restart would find
        // the same log end.
        let mut kept = KeptEnd {
            position: 0,
            log_end_offset: base_offset,
        };
        while kept.log_end_offset < offset {
            let Some(located) = scan
                .next_batch()?
                .filter(|located| located.header.last_offset() < offset)
            else {
                break;
            };
            kept = KeptEnd {
                position: scan.position(),
                log_end_offset: located.header.next_offset(),
            };
        }
        Ok(kept)
    }

    fn cut(&mut self, offset: Offset, kept: KeptEnd, now: TimestampMs) -> Result<TruncateOutcome, LogError> {
        let flushes = Arc::clone(self.durability.flushes());
        let mut progress = flushes.exclusive();
        self.durability.begin_truncation(&mut progress);
        self.reads.replace();
        self.note_pending_truncation()?;
        self.forget_active_evidence()?;

        let removed = self.segments.remove_above(offset);
        let deletion = self.retire_files(&removed)?;
        let reopened = if removed.is_empty() {
            None
        } else {
            self.segments.pop_closed()
        };
        let active = self.segments.active();
        let checksums = reopened
            .as_ref()
            .map_or_else(|| active.checksums(), |closed| closed.checksums);
        let (base_offset, created, last_append) = reopened
            .map_or((active.base_offset, active.created, active.last_append), |segment| {
                (segment.base_offset, segment.created, segment.last_append)
            });
        if !removed.is_empty() {
            // Sync the directory before the last kept segment is truncated. Otherwise a power cut could bring back the
            // removed segments that followed it.
            self.files.sync_names()?;
        }
        self.cut_segment(base_offset, kept.position)?;
        let log_end_offset = kept.log_end_offset;
        self.rebuild_active(base_offset..log_end_offset, checksums, created)?;
        self.segments.active_mut().last_append = last_append;
        set_age(self.files.fs(), self.segments.active().path(), last_append);

        let recovery_point = self.recovery_point();
        self.durability.set_recovery_point(recovery_point.min(log_end_offset));
        self.log_end_offset = log_end_offset;
        self.log_start_offset = self.log_start_offset.min(log_end_offset);
        self.cleaner.on_truncated(log_end_offset);
        self.cap_removal_horizon();
        self.tail.clear(log_end_offset);
        self.epochs.truncate_from_end(log_end_offset);

        self.reload_producers(log_end_offset, now)?;
        self.files.suspects().retry_damaged();
        ignore_passing(self.write_active_checksums())?;
        self.write_epochs_durably(&mut progress.epochs_written)?;
        self.forget_pending_truncation()?;
        Ok(TruncateOutcome {
            log_end_offset,
            recovery_point_lowered: log_end_offset < recovery_point,
            deletion,
        })
    }

    /// Truncates the segment's file at `position`, and syncs it.
    fn cut_segment(&self, base_offset: Offset, position: u64) -> Result<(), LogError> {
        let path = self.files.path(base_offset, LOG);
        let file = self
            .files
            .fs()
            .open(&path, OpenMode::READ_WRITE)
            .during("open", &path)?;
        file.set_len(position).during("truncate", &path)?;
        file.sync_data().during("sync", &path)
    }

    /// Makes the truncated segment, which now holds `offsets`, the active one. `checksums` is from before the truncation.
    fn rebuild_active(
        &mut self,
        offsets: Range<Offset>,
        checksums: Option<SegmentChecksums>,
        created: TimestampMs,
    ) -> Result<(), LogError> {
        let (base_offset, log_end_offset) = (offsets.start, offsets.end);
        // Write the in-memory index entries first, because reopening the segment reads its indexes from the files.
        let active = self.segments.active_mut();
        if base_offset == active.base_offset {
            // Ignore temporary errors such as a full disk. The segment is then indexed again from its start.
            ignore_passing(active.write_entries(self.files.fs()))?;
        }
        self.files.remove(&self.files.path(base_offset, CHECKSUMS))?;
        let mut trusted_below = base_offset;
        if let Some(known) = checksums {
            let read =
                |checksum: Checksum, suffix| checksum.read(self.files.fs(), &self.files.path(base_offset, suffix));
            if read(known.index, INDEX)?.is_some() && read(known.time_index, TIME_INDEX)?.is_some() {
                trusted_below = log_end_offset;
            }
        }
        let mut active = ActiveSegment::reopen(&self.files, base_offset, trusted_below, created)?;
        active.is_proven = checksums.is_some();
        active.reopen_aborted(self.files.fs(), Some(log_end_offset))?;
        self.aborted.replace(log_end_offset..Offset(i64::MAX), &[]);
        // The entries in memory are right, while the file may be damaged or lack some because the disk was full.
        let aborted = self.aborted.since(base_offset).to_vec();
        active.set_aborted(&self.files, aborted, self.recovery_point())?;
        let file = active.file(self.files.fs())?;
        let length = file.len().during("stat", active.path())?;
        let mut scan = SegmentScan::new(file, active.path().to_owned(), active.size_bytes, length, base_offset);
        while let Some(located) = scan.next_header()? {
            active.note_batch(self.files.fs(), &self.config, &located.header)?;
        }
        self.segments.replace_active(active);
        Ok(())
    }

    fn write_epochs_durably(&mut self, epochs_written: &mut u64) -> Result<(), LogError> {
        let path = self.directory().join(LEADER_EPOCH_CHECKPOINT);
        match write_with_copy(self.files.fs(), &path, &self.epochs.encode()) {
            // A full disk is harmless here. The old `leader-epoch-checkpoint` still lists the removed epochs, but
            // startup drops epochs above the lowered recovery point. The next flush rewrites the checkpoint file before
            // it advances the recovery point.
            Err(error) if is_full(&error) => {}
            written => {
                written.during("write", &path)?;
                *epochs_written = self.epochs.version();
            }
        }
        self.files.sync_names()
    }

    /// Removes all records. The log continues at `offset`.
    ///
    /// # Errors
    /// `Storage` if a file can't be changed or synced. `Poisoned` if an earlier write or sync failed.
    pub fn truncate_fully_and_start_at(
        &mut self,
        offset: Offset,
        now: TimestampMs,
    ) -> Result<TruncateOutcome, LogError> {
        self.check_not_poisoned()?;
        self.change_for_good(|log| log.start_over(offset, now, |log| log.producers.clear(&log.files, offset)))
    }

    /// Continues at the base offset of the leader's batch that contains the log end offset. An empty log keeps its
    /// producer states, because they are those before that batch.
    ///
    /// # Errors
    /// As [`Log::truncate_fully_and_start_at`].
    pub fn start_at_batch(&mut self, base_offset: Offset, now: TimestampMs) -> Result<TruncateOutcome, LogError> {
        if self.size_bytes() > 0 {
            return self.truncate_fully_and_start_at(base_offset, now);
        }
        self.check_not_poisoned()?;
        self.change_for_good(|log| log.start_over(base_offset, now, |log| ignore_passing(log.replace_snapshots())))
    }

    fn start_over(
        &mut self,
        offset: Offset,
        now: TimestampMs,
        set_producers: impl FnOnce(&mut Self) -> Result<(), LogError>,
    ) -> Result<TruncateOutcome, LogError> {
        let flushes = Arc::clone(self.durability.flushes());
        let mut progress = flushes.exclusive();
        self.durability.begin_truncation(&mut progress);
        self.reads.replace();
        self.note_pending_truncation()?;
        self.forget_active_evidence()?;
        self.note_deletion_below(offset)?;

        let removed = self.segments.remove_all();
        let deletion = self.retire_files(&removed)?;
        let active = ActiveSegment::create(&self.files, offset, now)?;
        self.segments.replace_active(active);
        self.durability.on_names_changed();

        let recovery_point_lowered = offset < self.recovery_point();
        self.durability.set_recovery_point(offset);
        self.log_start_offset = offset;
        self.log_end_offset = offset;
        self.cleaner.set_first_dirty(offset);
        self.tail.clear(offset);
        self.epochs.clear();
        self.aborted.replace(Offset::ZERO..Offset(i64::MAX), &[]);
        set_producers(self)?;
        self.write_epochs_durably(&mut progress.epochs_written)?;
        self.forget_pending_truncation()?;
        Ok(TruncateOutcome {
            log_end_offset: offset,
            recovery_point_lowered,
            deletion,
        })
    }

    fn pending_truncation(&self) -> PathBuf {
        self.directory().join(PENDING_TRUNCATION)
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
    fn note_pending_truncation(&self) -> Result<(), LogError> {
        let path = self.pending_truncation();
        let created = self.files.fs().open(&path, OpenMode::CREATE);
        created.during("create", &path).map(drop)
    }

    fn forget_pending_truncation(&self) -> Result<(), LogError> {
        self.files.remove(&self.pending_truncation())
    }

    pub(super) fn truncation_is_pending(&self) -> Result<bool, LogError> {
        let path = self.pending_truncation();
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
        self.forget_pending_truncation()
    }
}
