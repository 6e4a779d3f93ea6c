//! Deletes the oldest segments: by `retention.ms`, by `retention.bytes`, or because they are below the log start.
//!
//! - RET-1: only whole segments below the high watermark are deleted, oldest first. An empty active segment is never
//!   deleted.
//! - RET-2: a segment leaves the log in memory, and then its files are renamed to `.deleted`. Renaming is fast, and keeps
//!   the next startup from loading the segment. A `DeletionTask` removes the files later, while appends go on.
//! - RET-3: the log start offset rises at once, but one call renames at most `STEP_SEGMENTS` segments, because appends
//!   wait for it. The others stay whole below the log start offset, as they can after a power cut. The caller deletes
//!   them in further steps with [`LogWriter::delete_below_start`].
//! - RET-4: a segment within the grace period after its last append doesn't expire, because a producer may have given its
//!   records old timestamps. A follower takes over the leader's time of the append, so a copy doesn't restart the period.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use types::{Offset, TimestampMs};

use crate::file_names::{DELETED, SEGMENT_FILES};
use crate::log::{Log, LogWriter};
use crate::log_config::Retention;
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;

/// See RET-3.
const STEP_SEGMENTS: usize = 128;

/// A task that removes the `.deleted` files of segments. Run it after [`DeletionTask::delay`], outside the log's lock.
/// If it never runs, the next startup removes the files.
#[derive(Debug)]
#[must_use = "the space is freed when it runs"]
pub struct DeletionTask {
    files: LogFiles,
    renamed: Vec<PathBuf>,
    delay: Duration,
}

impl DeletionTask {
    /// The partition's directory.
    #[must_use]
    pub fn directory(&self) -> &Path {
        self.files.directory()
    }

    /// How long to wait before running the task (`file.delete.delay.ms`). The delay lets reads that began before the
    /// deletion still open the files.
    #[must_use]
    pub fn delay(&self) -> Duration {
        self.delay
    }

    /// Removes the `.deleted` files. The directory is synced first, to make their renames durable. Otherwise a power
    /// cut could bring back some files of a segment without the others.
    ///
    /// # Errors
    /// `Storage` if the directory can't be synced, or a file can't be removed. A missing file isn't an error.
    pub fn run(self) -> Result<(), LogError> {
        match self.files.sync_names() {
            // The partition's whole directory has been removed since this task was created.
            Err(error) if error.is_not_found() => return Ok(()),
            synced => synced?,
        }
        self.renamed.iter().try_for_each(|path| self.files.remove(path))
    }
}

/// The segments that retention has deleted.
#[derive(Debug, Default)]
#[must_use = "the task removes the files"]
pub struct Retired {
    /// Number of deleted segments.
    pub segments: usize,
    /// The task that removes their files. `None` when no segment was deleted.
    pub deletion: Option<DeletionTask>,
}

/// The time and the extent of a log at one moment. Retention at this point deletes only what was due then, however late
/// it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetentionPoint {
    /// The time of that moment.
    pub now: TimestampMs,
    high_watermark: Offset,
    active_base_offset: Offset,
    active_bytes: u64,
    truncations: u64,
}

impl Log {
    /// The present moment, for [`LogWriter::delete_retired_at`].
    #[must_use]
    pub fn retention_point(&self, now: TimestampMs, high_watermark: Offset) -> RetentionPoint {
        let active = self.segments.active();
        RetentionPoint {
            now,
            high_watermark,
            active_base_offset: active.base_offset,
            active_bytes: active.size_bytes,
            truncations: self.durability.truncations(),
        }
    }

    /// Advances the log start offset, at most to the log end, without touching the disk. The segments below it stay (RET-3).
    pub fn hide_below(&mut self, offset: Offset) {
        self.log_start_offset = self.log_start_offset.max(offset.min(self.log_end_offset));
        self.epochs.truncate_from_start(self.log_start_offset);
    }

    /// The offset after the oldest segments that exceed `limits`, or else the log start offset. It is the log end offset
    /// if the active segment exceeds them, too. Run [`Log::ages_for`] first.
    #[must_use]
    pub fn expired_end(&self, limits: Retention, now: TimestampMs, high_watermark: Offset) -> Offset {
        let count = self.retired_count(self.retention_point(now, high_watermark), limits);
        let kept = self.segments().nth(count);
        kept.map_or(self.log_end_offset, |kept| kept.base_offset.max(self.log_start_offset))
    }

    /// Whether [`LogWriter::delete_below_start`] has closed segments to delete (RET-3).
    #[must_use]
    pub fn has_segments_below_start(&self) -> bool {
        self.closed_below_start() > 0
    }

    /// The time of the last append to the segment that has `offset` (RET-4).
    #[must_use]
    pub fn last_append_at(&self, offset: Offset) -> TimestampMs {
        let closed = self.segments.closed_with(offset);
        closed.map_or(self.segments.active().last_append, |(segment, _)| segment.last_append)
    }

    /// Notes that the batches from `first` on, which were just appended, are copies of batches that were appended at `time`
    /// (RET-4). `earlier` is what [`Log::last_append_at`] has returned for the log end before the append.
    pub fn backdate_append(&mut self, first: Offset, earlier: TimestampMs, time: TimestampMs) {
        let active = self.segments.active_mut();
        let has_earlier = active.base_offset < first;
        active.last_append = active
            .last_append
            .min(if has_earlier { time.max(earlier) } else { time });
    }

    fn closed_below_start(&self) -> usize {
        self.segments.closed_below(self.log_start_offset)
    }

    /// How many of the oldest segments have to be deleted. The count may include the active segment.
    fn retired_count(&self, point: RetentionPoint, limits: Retention) -> usize {
        let RetentionPoint {
            now, high_watermark, ..
        } = point;
        let closed_then = self.segments.closed_below(point.active_base_offset);
        let active_then = self.segment_at(point.active_base_offset);
        let size = self.segments.bytes_of_oldest(closed_then)
            + active_then.map_or(0, |(size_bytes, _)| size_bytes.min(point.active_bytes));
        let mut excess = limits.bytes.map_or(0, |limit| size.saturating_sub(limit));
        let (retired_before, written_before) = (limits.cutoff(now), limits.written_before(now));
        let closed = self.segments.closed();
        for (at, segment) in closed.iter().enumerate() {
            let end = self.segments.end_of_closed(at);
            let below_start = end <= self.log_start_offset;
            let by_size = excess > 0 && segment.size_bytes <= excess;
            let by_time = segment.last_append < written_before
                && retired_before.is_some_and(|time| segment.is_older(time) == Some(true));
            if end > high_watermark || !(below_start || by_size || by_time) {
                return at;
            }
            excess = excess.saturating_sub(segment.size_bytes);
        }
        let active = self.segments.active();
        let by_time = active.last_append < written_before && retired_before.is_some_and(|time| active.newest() < time);
        let by_size = excess > 0 && active.size_bytes <= excess;
        let with_active = active.size_bytes > 0 && high_watermark >= self.log_end_offset && (by_time || by_size);
        closed.len() + usize::from(with_active)
    }
}

impl LogWriter<'_> {
    /// Deletes the segments that exceed `retention.ms` or `retention.bytes`, or are below the log start. This method
    /// reads no file. `retention.ms` doesn't delete a segment whose age hasn't been read from disk yet, so run
    /// [`Log::ages_for_retention`] first.
    ///
    /// Ignores the time and the appends since `point`. Deletes nothing if the log was truncated since then.
    ///
    /// # Errors
    /// `Storage` if rolling the active segment or renaming a file fails. `Poisoned` if an earlier write or sync failed.
    pub fn delete_retired_at(&mut self, point: RetentionPoint, now: TimestampMs) -> Result<Retired, LogError> {
        self.check_not_poisoned()?;
        if point.truncations != self.durability.truncations() {
            return Ok(Retired::default());
        }
        let count = self.retired_count(point, self.config.retention());
        self.delete_oldest(count, now)
    }

    /// Advances the log start offset (DeleteRecords), and deletes the segments below it. The caller must ensure that
    /// `offset` isn't above the high watermark, and must checkpoint the new log start offset.
    ///
    /// # Errors
    /// `OffsetOutOfRange` if `offset` is above the log end. `Storage` if a file can't be renamed. `Poisoned` if an
    /// earlier write or sync failed.
    pub fn advance_log_start(&mut self, offset: Offset, now: TimestampMs) -> Result<Retired, LogError> {
        self.check_not_poisoned()?;
        if offset <= self.log_start_offset {
            return Ok(Retired::default());
        }
        self.check_range(offset)?;
        self.hide_below(offset);
        self.delete_oldest(self.closed_below_start(), now)
    }

    /// Deletes the segments whose records are all below the log start, also the active one. It ignores `retention.ms`
    /// and `retention.bytes`.
    ///
    /// # Errors
    /// As [`LogWriter::delete_retired_at`].
    pub fn delete_below_start(&mut self, now: TimestampMs) -> Result<Retired, LogError> {
        self.check_not_poisoned()?;
        let with_active = self.segments.active().size_bytes > 0 && self.log_start_offset >= self.log_end_offset;
        self.delete_oldest(self.closed_below_start() + usize::from(with_active), now)
    }

    fn delete_oldest(&mut self, count: usize, now: TimestampMs) -> Result<Retired, LogError> {
        if count == 0 {
            return Ok(Retired::default());
        }
        if count > self.segments.closed().len() {
            self.roll(now)?;
        }
        let (end, step) = (self.segments.end_of_closed(count - 1), count.min(STEP_SEGMENTS));
        let kept_from = self.segments.end_of_closed(step - 1);
        if self.recovery_point() <= kept_from {
            // No flush has synced a snapshot that has these batches yet (PID-9).
            let synced = ignore_passing(self.sync_snapshot(kept_from));
            self.poisoning(synced)?;
        }
        self.note_deletion_below(kept_from)?;
        let log = &mut **self;
        let segments = log.segments.remove_oldest(step);
        log.log_start_offset = log.log_start_offset.max(end);
        log.epochs.truncate_from_start(log.log_start_offset);
        log.reads.clear();
        log.aborted.replace(Offset::ZERO..log.segments.first_base_offset(), &[]);
        let bases: Vec<Offset> = segments.iter().map(|segment| segment.base_offset).collect();
        let renamed = self.retire_files(&bases);
        let deletion = self.poisoning(renamed)?;
        Ok(Retired {
            segments: segments.len(),
            deletion,
        })
    }

    /// Renames the segments' files to `.deleted`, in the given order (RET-2). The `.log` is renamed first. If a crash
    /// then leaves the indexes behind, startup removes them.
    pub(super) fn retire_files(&mut self, segments: &[Offset]) -> Result<Option<DeletionTask>, LogError> {
        let mut renamed = Vec::new();
        self.unlocked(|files| {
            for base_offset in segments {
                for suffix in SEGMENT_FILES {
                    let from = files.path(*base_offset, suffix);
                    let to = files.path(*base_offset, &format!("{suffix}.{DELETED}"));
                    match files.fs().rename(&from, &to) {
                        Ok(()) => renamed.push(to),
                        Err(error) if error.kind() == ErrorKind::NotFound => {}
                        Err(error) => return Err(error).during("rename", &from),
                    }
                }
            }
            Ok(())
        })?;
        if renamed.is_empty() {
            return Ok(None);
        }
        self.durability.on_names_changed();
        self.files.suspects().retry_damaged();
        Ok(Some(DeletionTask {
            files: self.files.clone(),
            renamed,
            delay: self.config.file_delete_delay,
        }))
    }
}
