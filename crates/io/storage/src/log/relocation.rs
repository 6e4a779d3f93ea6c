//! Moves a log to another log directory while it is in use (KIP-113). The log is copied in the background, and then
//! switches to the copy. Kafka calls the copy the future replica. The steps are:
//! 1. Copy the log to a `-future` directory, while appends continue.
//! 2. Pause appends, copy the rest, and sync the copy.
//! 3. Write the marker file `klamm.left` in the old log's directory.
//! 4. Rename the copy's directory to the partition's name.
//! 5. Resume appends, which now go to the copy.
//!
//! These invariants hold:
//! - MOVE-1: a copy is valid as long as the log was neither truncated nor compacted. After a truncation or compaction,
//!   copying starts over.
//! - MOVE-2: the copy gets the partition's name only when the content and the names of all its files are durable. Until
//!   then it has a `-future` name, and the next startup removes it.
//! - MOVE-3: before the copy is renamed, the marker file is durably written in the old log's directory. If startup
//!   finds two logs of a partition, it uses the one without the marker. Startup uses a log with the marker only if
//!   every log directory is readable and none has another log of the partition.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use types::{Offset, TopicId};

use crate::atomic_file::{ignore_not_found, write_file_atomically};
use crate::checked_copy::write_with_copy;
use crate::file_age::{changed, set_age};
use crate::file_names::{
    ACTIVE_CHECKSUMS, DAMAGED_BYTES, DAMAGED_SEGMENTS, DERIVED, GAPS, LEADER_EPOCH_CHECKPOINT, LEFT, LOG, LOST_BELOW,
    PARTITION_METADATA, REMOVAL_HORIZON, SNAPSHOT, parse_segment_file,
};
use crate::file_system::{FileSystem, OpenMode};
use crate::log::partition_log::ContentVersion;
use crate::log::stored_producers::is_producers_file;
use crate::log::{Log, LogWriter, SegmentInfo, partition_metadata};
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;

/// The size of each read and write while copying.
const PIECE_BYTES: usize = 256 * 1024;

/// The segments and leader epochs of a log at one moment, for [`LogCopy::copy`].
#[derive(Debug, Clone)]
pub struct LogContent {
    version: ContentVersion,
    segments: Vec<SegmentInfo>,
    /// The content for the copy's `leader-epoch-checkpoint`. The old log's file may lack the newest leader epoch.
    epochs: String,
}

impl LogContent {
    /// Leaves out the segments before the one with `offset`. Also returns the base offset of that segment.
    #[must_use]
    pub fn starting_with(mut self, offset: Offset) -> (Self, Offset) {
        let above = self.segments.partition_point(|segment| segment.base_offset <= offset);
        self.segments.drain(..above.saturating_sub(1));
        let first = self.segments.first().map_or(offset, |segment| segment.base_offset);
        (self, first)
    }

    /// The total size of the segments.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.size_bytes).sum()
    }

    /// Whether the log was neither truncated nor compacted between the two `Log::content` calls that returned `self`
    /// and `other`.
    #[must_use]
    pub fn is_same_log(&self, other: &Self) -> bool {
        self.version == other.version
    }
}

/// An unfinished copy of a log in another log directory: Kafka's future replica (MOVE-1 to MOVE-3).
#[derive(Debug)]
pub struct LogCopy {
    from: LogFiles,
    to: LogFiles,
    topic_id: TopicId,
    version: ContentVersion,
    /// How many bytes of each segment's `.log` are copied, by the segment's base offset.
    copied: BTreeMap<Offset, u64>,
    /// The closed segments that are completely copied and synced, including their indexes.
    complete: BTreeSet<Offset>,
}

impl Log {
    /// The log's current segments and epochs, for a copy to another log directory. It reads no file.
    #[must_use]
    pub fn content(&self) -> LogContent {
        LogContent {
            version: self.content_version(),
            segments: self.segments().collect(),
            epochs: self.epochs.encode(),
        }
    }

    /// Switches the log to `directory`, which holds its complete copy. The log must not have changed since
    /// [`LogCopy::finish`]. Reads that were prepared earlier still use the old files.
    pub fn continue_in(&mut self, file_system: Arc<dyn FileSystem>, directory: PathBuf) {
        self.files = LogFiles::new(file_system, &directory);
        self.segments.relocate(&self.files);
        self.durability.relocate(self.log_end_offset);
        self.restart_tail(self.log_end_offset);
        // Replace the read cache. Otherwise running reads would put files of the old directory into it.
        self.reads.replace();
    }
}

impl LogWriter<'_> {
    /// Writes indexes and producer states, as a clean shutdown does, but without a sync. The log's files are then up to
    /// date and can be copied.
    ///
    /// # Errors
    /// `Storage` if a write fails, including on a full disk. `Poisoned` if an earlier write or sync failed.
    pub fn write_derived(&mut self) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        // The checksums don't cover the time index's last entry, which the next startup removes again.
        let is_empty = self.segments.active().size_bytes == 0;
        let written = if is_empty {
            Ok(())
        } else {
            self.write_active_checksums()
        };
        let written = written.and_then(|()| self.with_active(|active, files| active.write_indexes(files.fs())));
        let written = written.and_then(|()| self.write_producer_snapshot());
        match written {
            Err(error) if error.is_passing() => Err(error),
            written => self.poisoning(written),
        }
    }

    /// Creates `directory` and begins a copy of this log in it. The copy is a future replica: it isn't the partition's
    /// log yet (MOVE-2).
    ///
    /// # Errors
    /// `Storage` if the copy's directory can't be created.
    pub fn begin_copy(&mut self, file_system: Arc<dyn FileSystem>, directory: PathBuf) -> Result<LogCopy, LogError> {
        self.unlocked(|_| file_system.create_dir_all(&directory))
            .during("create", &directory)?;
        Ok(LogCopy {
            from: self.files.clone(),
            to: LogFiles::new(file_system, &directory),
            topic_id: self.topic_id,
            version: self.content_version(),
            copied: BTreeMap::new(),
            complete: BTreeSet::new(),
        })
    }
}

impl LogCopy {
    /// Copies at most `bytes` of the log, oldest segment first. Returns how many bytes it copied, and how many bytes of
    /// `content` remain to be copied.
    ///
    /// # Errors
    /// `Storage` if reading the log or writing the copy fails. The error's path shows which disk failed.
    pub fn copy(&mut self, content: &LogContent, bytes: u64) -> Result<(u64, u64), LogError> {
        if content.version != self.version {
            self.restart(content.version)?;
        }
        let kept: Vec<Offset> = content.segments.iter().map(|segment| segment.base_offset).collect();
        let gone: Vec<Offset> = self
            .copied
            .keys()
            .filter(|base| kept.binary_search(base).is_err())
            .copied()
            .collect();
        for base_offset in gone {
            self.remove_copied(base_offset)?;
        }
        let mut budget = bytes;
        for segment in &content.segments {
            let there = self.copied_of(segment);
            let end = segment.size_bytes.min(there.saturating_add(budget));
            if there < end {
                budget = budget.saturating_sub(end.saturating_sub(there));
                if !self.copy_log(segment.base_offset, there, end)? {
                    // Retention has deleted the segment since `content` listed it, so delete its copy too.
                    self.remove_copied(segment.base_offset)?;
                    continue;
                }
                self.copied.insert(segment.base_offset, end);
            }
            let is_whole = end == segment.size_bytes && !segment.active;
            if is_whole && !self.complete.contains(&segment.base_offset) {
                self.complete_segment(segment.base_offset)?;
                self.complete.insert(segment.base_offset);
            }
        }
        Ok((bytes.saturating_sub(budget), self.bytes_left(content)))
    }

    /// The base offset of the first segment that isn't copied whole. `None` when all are.
    #[must_use]
    pub fn copied_up_to(&self, content: &LogContent) -> Option<Offset> {
        let unfinished = content
            .segments
            .iter()
            .find(|segment| self.copied_of(segment) < segment.size_bytes);
        unfinished.map(|segment| segment.base_offset)
    }

    /// The number of segment bytes copied so far.
    #[must_use]
    pub fn copied_bytes(&self) -> u64 {
        self.copied.values().sum()
    }

    /// Copies the rest of the log and makes all of it durable (MOVE-2). Call [`LogWriter::write_derived`] first, and pause
    /// appends to the log. Afterwards the copy's directory may get the partition's name.
    ///
    /// # Errors
    /// As [`LogCopy::copy`].
    pub fn finish(&mut self, content: &LogContent) -> Result<(), LogError> {
        let (_, left) = self.copy(content, u64::MAX)?;
        if left > 0 {
            let gone = io::Error::new(io::ErrorKind::NotFound, "a segment was deleted before it was copied");
            return Err(gone).during("copy", self.from.directory());
        }
        if let Some(last) = content.segments.last() {
            // Create the last segment's file in the copy, even if the segment is empty.
            self.copy_log(last.base_offset, last.size_bytes, last.size_bytes)?;
            self.complete_segment(last.base_offset)?;
        }
        for name in self.from.names()? {
            let has_suffix = |suffix| parse_segment_file(&name, suffix).is_some();
            if has_suffix(SNAPSHOT)
                || is_producers_file(&name)
                || has_suffix(DAMAGED_BYTES)
                || [ACTIVE_CHECKSUMS, REMOVAL_HORIZON, GAPS, DAMAGED_SEGMENTS, LOST_BELOW].contains(&name.as_str())
            {
                self.copy_file(&name)?;
            }
        }
        let (fs, directory) = (self.to.fs(), self.to.directory());
        partition_metadata::write(fs, directory, self.topic_id)?;
        let metadata = directory.join(PARTITION_METADATA);
        let file = fs.open(&metadata, OpenMode::READ_WRITE).during("open", &metadata)?;
        file.sync_data().during("sync", &metadata)?;
        let epochs = directory.join(LEADER_EPOCH_CHECKPOINT);
        write_with_copy(fs, &epochs, &content.epochs).during("write", &epochs)?;
        self.to.sync_names()
    }

    /// Whether at most `bytes` of `content` are left to copy. If so, the caller can pause appends and copy the rest.
    #[must_use]
    pub fn is_near(&self, content: &LogContent, bytes: u64) -> bool {
        content.version == self.version && self.bytes_left(content) <= bytes
    }

    /// Durably marks the old log as moved, so that startup prefers the copy (MOVE-3).
    ///
    /// # Errors
    /// `Storage` if the marker can't be written in the old log's directory.
    pub fn leave(&self) -> Result<(), LogError> {
        let mark = self.from.directory().join(LEFT);
        write_file_atomically(self.from.fs(), &mark, b"").during("write", &mark)
    }

    /// Removes the marker that [`LogCopy::leave`] wrote, so that the log stays in its old directory.
    ///
    /// # Errors
    /// `Storage` if the marker can't be durably removed from the old log's directory.
    pub fn stay(&self) -> Result<(), LogError> {
        self.from.remove(&self.from.directory().join(LEFT))?;
        self.from.sync_names()
    }

    /// The copy's directory.
    #[must_use]
    pub fn directory(&self) -> &Path {
        self.to.directory()
    }

    /// The file system of the copy's directory.
    #[must_use]
    pub fn file_system(&self) -> Arc<dyn FileSystem> {
        self.to.shared_fs()
    }

    /// Removes the copy.
    ///
    /// # Errors
    /// `Storage` if the copy's directory can't be removed.
    pub fn abandon(self) -> Result<(), LogError> {
        let directory = self.to.directory();
        ignore_not_found(self.to.fs().remove_dir_all(directory)).during("remove", directory)
    }

    fn bytes_left(&self, content: &LogContent) -> u64 {
        let left_of = |segment: &SegmentInfo| segment.size_bytes.saturating_sub(self.copied_of(segment));
        content.segments.iter().map(left_of).sum()
    }

    fn copied_of(&self, segment: &SegmentInfo) -> u64 {
        self.copied.get(&segment.base_offset).copied().unwrap_or(0)
    }

    fn restart(&mut self, version: ContentVersion) -> Result<(), LogError> {
        let (fs, directory) = (self.to.fs(), self.to.directory());
        fs.remove_dir_all(directory).during("remove", directory)?;
        fs.create_dir_all(directory).during("create", directory)?;
        self.copied.clear();
        self.complete.clear();
        self.version = version;
        Ok(())
    }

    fn remove_copied(&mut self, base_offset: Offset) -> Result<(), LogError> {
        self.copied.remove(&base_offset);
        self.complete.remove(&base_offset);
        self.to.remove_segment(base_offset)
    }

    /// Copies the indexes of a closed segment whose `.log` is copied.
    fn complete_segment(&self, base_offset: Offset) -> Result<(), LogError> {
        if let Some(time) = changed(self.from.fs(), &self.from.path(base_offset, LOG)) {
            set_age(self.to.fs(), &self.to.path(base_offset, LOG), time);
        }
        for suffix in DERIVED {
            let path = self.from.path(base_offset, suffix);
            if let Some(name) = path.file_name().and_then(|name| name.to_str()) {
                self.copy_file(name)?;
            }
        }
        Ok(())
    }

    /// Copies the bytes `from..to` of a segment. Returns false when the segment is gone.
    fn copy_log(&self, base_offset: Offset, from: u64, to: u64) -> Result<bool, LogError> {
        let path = self.from.path(base_offset, LOG);
        let source = match self.from.fs().open(&path, OpenMode::READ) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            source => source.during("open", &path)?,
        };
        let copy_path = self.to.path(base_offset, LOG);
        let copy = self
            .to
            .fs()
            .open(&copy_path, OpenMode::CREATE)
            .during("create", &copy_path)?;
        let mut piece = vec![0; PIECE_BYTES];
        let mut at = from;
        while at < to {
            let wanted = usize::try_from(to - at).unwrap_or(usize::MAX).min(PIECE_BYTES);
            let piece = piece.get_mut(..wanted).unwrap_or_default();
            let read = source.read_at(piece, at).during("read", &path)?;
            if read == 0 {
                let short = io::Error::new(io::ErrorKind::UnexpectedEof, "the segment is shorter than expected");
                return Err(short).during("read", &path);
            }
            copy.write_all_at(piece.get(..read).unwrap_or_default(), at)
                .during("write", &copy_path)?;
            at = at.saturating_add(read as u64);
        }
        // Sync each copied range, because a sync of a whole segment could take so long that the disk seems to hang.
        copy.sync_data().during("sync", &copy_path)?;
        Ok(true)
    }

    /// Copies a small file and syncs it. A missing file is skipped.
    fn copy_file(&self, name: &str) -> Result<(), LogError> {
        let (path, copy_path) = (self.from.directory().join(name), self.to.directory().join(name));
        let source = match self.from.fs().open(&path, OpenMode::READ) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            source => source.during("open", &path)?,
        };
        let copy = self
            .to
            .fs()
            .open(&copy_path, OpenMode::CREATE)
            .during("create", &copy_path)?;
        copy.set_len(0).during("truncate", &copy_path)?;
        let mut piece = vec![0; PIECE_BYTES];
        let mut at = 0;
        loop {
            let read = source.read_at(&mut piece, at).during("read", &path)?;
            if read == 0 {
                return copy.sync_data().during("sync", &copy_path);
            }
            copy.write_all_at(piece.get(..read).unwrap_or_default(), at)
                .during("write", &copy_path)?;
            at = at.saturating_add(read as u64);
        }
    }
}
