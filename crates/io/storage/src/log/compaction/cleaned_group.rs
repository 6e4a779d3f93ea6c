//! Replaces a group of segments with the single segment that compaction produced from them.
//!
//! ```text
//! step (for the old segments 0, 7 and 12)           files after the step                     used after a crash
//! 1. write and sync the new `0.log.cleaned`         0.log.cleaned  0.log  7.log  12.log      the old segments
//! 2. rename `0.log.cleaned` to `0.log.swap`         0.log.swap     0.log  7.log  12.log      the new segment
//! 3. rename `7.log` and `12.log` to `.deleted`      0.log.swap     0.log                     the new segment
//! 4. rename `0.log.swap` to `0.log`                 0.log                                    the new segment
//! ```
//! SWAP-1: after a crash at any moment, startup finds either all old segments or the new one. If it finds a `.swap`
//! file, it finishes steps 3 and 4. This relies on the file system's journal, which makes renames durable in order.
//!
//! SWAP-2: `.txnindex` can't be rebuilt from one segment. So the new `.txnindex` and the checksums are synced in step 1,
//! and after a crash they are installed together with the `.swap` file.

use std::io;
use std::path::PathBuf;

use types::{Offset, TimestampMs};

use crate::atomic_file::ignore_not_found;
use crate::directory_health::RESUME_BYTES;
use crate::file_names::{CHECKSUMS, INDEX, LOG, LOG_SWAP, SEGMENT_FILES, TIME_INDEX, TXN_INDEX, parse_segment_file};
use crate::file_system::OpenMode;
use crate::log::LogWriter;
use crate::log::durability::LogVersion;
use crate::log::retention::DeletionTask;
use crate::log_config::LogConfig;
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;
use crate::segment::scan::SegmentScan;
use crate::segment::{AbortedTransaction, ActiveSegment, ClosedSegment};

/// An old segment that compaction replaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Replaced {
    pub(crate) base_offset: Offset,
    pub(crate) size_bytes: u64,
}

/// A compacted segment, and the segments that it replaces.
#[derive(Debug)]
#[must_use = "install or abandon it"]
pub struct CleanedGroup {
    pub(crate) files: LogFiles,
    pub(crate) version: LogVersion,
    /// The segments to replace, oldest first. Never empty.
    pub(crate) replaced: Vec<Replaced>,
    pub(crate) closed: ClosedSegment,
    /// The entries of the compacted segment's `.txnindex`.
    pub(crate) aborted: Vec<AbortedTransaction>,
    pub(crate) removes_markers: bool,
    pub(crate) removal_horizon: Offset,
}

impl CleanedGroup {
    /// The offset after the highest tombstone or marker that the compacted segment lacks. Zero if it lacks none.
    #[must_use]
    pub fn removal_horizon(&self) -> Offset {
        self.removal_horizon
    }

    /// Returns the total size of the old segments and the size of the compacted segment, in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> (u64, u64) {
        let before = self.replaced.iter().map(|segment| segment.size_bytes).sum();
        (before, self.closed.size_bytes)
    }

    /// Removes the compacted segment's files. Files that can't be removed now are removed at the next start.
    pub fn abandon(self) {
        Self::remove_files(&self.files, self.closed.base_offset);
    }

    /// Checks that the disk has room for the compacted segment beside the old ones, and for new records (CLEAN-5).
    pub(super) fn check_room(files: &LogFiles, group_bytes: u64) -> Result<(), LogError> {
        let needed = group_bytes.saturating_add(RESUME_BYTES);
        let directory = files.directory();
        let free = files.fs().free_bytes(directory).during("stat", directory)?;
        if free < needed {
            let reason = format!("compaction needs {needed} bytes, {free} are free");
            return Err(io::Error::new(io::ErrorKind::StorageFull, reason)).during("write", directory);
        }
        Ok(())
    }

    pub(crate) fn remove_files(files: &LogFiles, base_offset: Offset) {
        // If a `.swap` file exists, the next start finishes the replacement and needs the new `.txnindex` (SWAP-2).
        if files.fs().exists(&files.path(base_offset, LOG_SWAP)).unwrap_or(true) {
            return;
        }
        for suffix in SEGMENT_FILES {
            if let Err(error) = files.remove(&files.cleaned_path(base_offset, suffix)) {
                tracing::debug!(%error, "can't remove unfinished compaction output, the next start removes it");
            }
        }
    }

    /// Syncs the compacted segment's `.log` and indexes, before the segment is installed.
    pub(crate) fn sync_files(files: &LogFiles, output: &ActiveSegment, with_aborted: bool) -> Result<(), LogError> {
        output.file(files.fs())?.sync_data().during("sync", output.path())?;
        if let Some(checksums) = output.checksums() {
            checksums.write(files.fs(), &files.cleaned_path(output.base_offset, CHECKSUMS))?;
        }
        for suffix in [INDEX, TIME_INDEX, CHECKSUMS]
            .into_iter()
            .chain(with_aborted.then_some(TXN_INDEX))
        {
            let path = files.cleaned_path(output.base_offset, suffix);
            let file = files.fs().open(&path, OpenMode::READ_WRITE).during("open", &path)?;
            file.sync_data().during("sync", &path)?;
        }
        Ok(())
    }
}

impl LogWriter<'_> {
    /// Replaces the old segments of `group` with its compacted segment. This method only renames the segments' files,
    /// unless the caller has left it to raise the removal horizon (HORIZON-1). The returned `DeletionTask` removes the
    /// old files.
    ///
    /// The returned flag is false if the old segments have changed since compaction read them. The caller must then
    /// call `abandon` on `group`.
    ///
    /// # Errors
    /// `Storage` if a file can't be renamed or removed. `Poisoned` if an earlier write or sync failed.
    pub fn install_cleaned(&mut self, group: &CleanedGroup) -> Result<(bool, Option<DeletionTask>), LogError> {
        self.check_not_poisoned()?;
        let Some(first) = self.position_of(group) else {
            return Ok((false, None));
        };
        let base_offset = group.closed.base_offset;
        let end = self.segments.end_of_closed(first + group.replaced.len() - 1);
        self.set_removal_horizon(self.removal_horizon().max(group.removal_horizon))?;
        if group.removes_markers {
            // Remove the older producer snapshots. A replay from one of them would miss the transaction markers that
            // compaction has removed, and so leave those transactions open.
            self.remove_snapshots(|offset| offset < end)?;
        }
        let cleaned = self.files.cleaned_path(base_offset, LOG);
        let swap = self.files.path(base_offset, LOG_SWAP);
        // If this rename fails, the log is unchanged. So the error doesn't poison the log, and the caller may retry.
        self.unlocked(|files| files.fs().rename(&cleaned, &swap))
            .during("rename", &cleaned)?;
        let installed = self.changing(|log| log.swap(group, first, end));
        self.poisoning(installed).map(|deletion| (true, deletion))
    }

    /// The position of the first segment that `group` replaces, among the closed segments. `None` if any segment to
    /// replace has changed or been deleted since compaction read it.
    fn position_of(&self, group: &CleanedGroup) -> Option<usize> {
        let is_current = *self.durability.version() == group.version;
        let base_offset = group.replaced.first().filter(|_| is_current)?.base_offset;
        let closed = self.segments.closed();
        let first = self.segments.closed_below(base_offset);
        let found = closed.get(first..first + group.replaced.len())?.iter();
        let found = found.map(|segment| Replaced {
            base_offset: segment.base_offset,
            size_bytes: segment.size_bytes,
        });
        found.eq(group.replaced.iter().copied()).then_some(first)
    }

    fn swap(&mut self, group: &CleanedGroup, first: usize, end: Offset) -> Result<Option<DeletionTask>, LogError> {
        // The cached read positions are invalid in the compacted file. Until the last step, a read may open the old file or
        // the new one, and must neither use nor add positions (READ-3).
        self.reads.outdate();
        let base_offset = group.closed.base_offset;
        let rename = |files: &LogFiles, from: PathBuf, suffix| {
            files
                .fs()
                .rename(&from, &files.path(base_offset, suffix))
                .during("rename", &from)
        };
        self.unlocked(|files| {
            for suffix in [INDEX, TIME_INDEX] {
                rename(files, files.cleaned_path(base_offset, suffix), suffix)?;
            }
            install_txn_index(files, base_offset)
        })?;
        let others: Vec<Offset> = group
            .replaced
            .iter()
            .skip(1)
            .map(|segment| segment.base_offset)
            .collect();
        let deletion = self.retire_files(&others)?;
        self.unlocked(|files| rename(files, files.path(base_offset, LOG_SWAP), LOG))?;
        self.reads.replace();
        let installed = group.closed.clone();
        self.segments.replace_closed(first, group.replaced.len(), installed);
        self.durability.on_names_changed();
        // Drop the compacted range's batches from memory. They may hold records of aborted transactions that the new
        // `.txnindex` no longer lists.
        self.tail.release_below(end);
        self.aborted.replace(base_offset..end, &group.aborted);
        self.cleaner.on_installed();
        Ok(deletion)
    }
}

/// Installs the compacted `.txnindex` and the checksums (SWAP-2). Skips a file that compaction didn't write, or that is
/// installed already.
fn install_txn_index(files: &LogFiles, base_offset: Offset) -> Result<(), LogError> {
    [TXN_INDEX, CHECKSUMS].into_iter().try_for_each(|suffix| {
        let cleaned = files.cleaned_path(base_offset, suffix);
        ignore_not_found(files.fs().rename(&cleaned, &files.path(base_offset, suffix))).during("rename", &cleaned)
    })
}

/// Finishes the segment swaps that a crash interrupted (SWAP-1). Returns the file names in the directory afterwards.
pub(crate) fn finish_swaps(files: &LogFiles) -> Result<Vec<String>, LogError> {
    let found = files.names()?;
    let swaps: Vec<Offset> = found
        .iter()
        .filter_map(|name| parse_segment_file(name, LOG_SWAP))
        .collect();
    if swaps.is_empty() {
        return Ok(found);
    }
    for base_offset in swaps {
        install_txn_index(files, base_offset)?;
        let end = rebuild_indexes(files, base_offset)?;
        let replaced = found.iter().filter_map(|name| parse_segment_file(name, LOG));
        for old in replaced.filter(|old| *old > base_offset && *old < end) {
            files.remove_segment(old)?;
        }
        let swap = files.path(base_offset, LOG_SWAP);
        let log = files.path(base_offset, LOG);
        files.fs().rename(&swap, &log).during("rename", &swap)?;
        tracing::info!(path = %log.display(), "completed the interrupted swap of a compacted segment");
    }
    files.sync_names()?;
    files.names()
}

/// Rebuilds the indexes of a compacted `.log.swap` segment. Returns the offset after its last batch.
fn rebuild_indexes(files: &LogFiles, base_offset: Offset) -> Result<Offset, LogError> {
    for suffix in [INDEX, TIME_INDEX] {
        files.remove(&files.path(base_offset, suffix))?;
    }
    let (fs, path) = (files.fs(), files.path(base_offset, LOG_SWAP));
    let file = fs.open(&path, OpenMode::READ).during("open", &path)?;
    let length = file.len().during("stat", &path)?;
    let mut scan = SegmentScan::new(file, path.clone(), 0, length, base_offset);
    let mut segment = ActiveSegment::bare(files, base_offset, TimestampMs(0));
    let mut end = base_offset;
    loop {
        match scan.next_header() {
            Ok(Some(located)) => {
                segment.note_batch(fs, &LogConfig::default(), &located.header)?;
                end = located.header.next_offset();
            }
            Ok(None) => break,
            Err(LogError::Corrupt { position, reason, .. }) => {
                tracing::warn!(path = %path.display(), byte_position = position, reason,
                    effect = "the segment is indexed only up to this batch",
                    "found a damaged batch in a compacted segment");
                break;
            }
            Err(error) => return Err(error),
        }
    }
    // Ignore temporary errors such as a full disk, so that startup succeeds. Reads still work without index entries,
    // because they can scan the segment.
    ignore_passing(segment.write_indexes(fs))?;
    Ok(end)
}
