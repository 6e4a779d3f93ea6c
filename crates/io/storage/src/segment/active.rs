//! The segment that appends go to.
//!
//! - SEG-1: `size_bytes` is the end of the last whole batch. Bytes of a failed write may follow; they are never read.
//! - SEG-2: an index entry points at the start of a batch, and has that batch's last offset.
//! - SEG-3: a batch that follows an offset gap has an index entry, as evidence for its base offset (CHECK-4).
//!
//! Appends, recovery and truncation use this module. It doesn't depend on the log's other segments.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use records::BatchHeader;
use types::{Offset, TimestampMs};

use crate::file_names::{DERIVED, LOG, SEGMENT_FILES, TXN_INDEX, beside_log};
use crate::file_system::{File, FileSystem, OpenMode};
use crate::log_config::LogConfig;
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::aborted_transactions::{self, AbortedTransaction};
use crate::segment::checksums::{Checksum, LastBatch, SegmentChecksums};
use crate::segment::closed::MaxTimestamp;
use crate::segment::scan::SegmentScan;
use crate::segment::segment_times::Times;
use crate::segment::sparse_index::SparseIndex;
use crate::segment::{ClosedSegment, IndexEntry, OffsetEntry, TimeEntry};

/// The properties of an append that [`ActiveSegment::should_roll`] needs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RollLimits {
    pub(crate) bytes: u64,
    pub(crate) last_offset: Offset,
    pub(crate) max_timestamp: TimestampMs,
    pub(crate) now: TimestampMs,
}

/// The last segment of a log, to which batches are appended.
#[derive(Debug, Clone)]
pub(crate) struct ActiveSegment {
    pub(crate) base_offset: Offset,
    pub(crate) size_bytes: u64,
    pub(crate) created: TimestampMs,
    /// The time of the last append. Retention uses it for records without timestamps, as Kafka uses the file's
    /// modification time.
    pub(crate) last_append: TimestampMs,
    pub(super) path: Arc<Path>,
    file: OnceLock<Arc<dyn File>>,
    /// The first batch's largest timestamp, if it has one. The segment's age for `segment.ms` is measured from this
    /// timestamp.
    pub(super) rolling_timestamp: Option<TimestampMs>,
    pub(super) max_timestamp: Option<MaxTimestamp>,
    /// Whether some batch has a record that is newer than its header's MaxTimestamp.
    pub(super) understates: bool,
    /// Like `max_timestamp`, but ignores the empty batches that compaction leaves. Kafka's tools expect this timestamp
    /// in the time index.
    pub(super) max_record_timestamp: Option<MaxTimestamp>,
    pub(super) bytes_since_index_entry: u64,
    pub(crate) offset_index: SparseIndex<OffsetEntry>,
    pub(crate) time_index: SparseIndex<TimeEntry>,
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// At least this many entries of `aborted` are in the `.txnindex` file.
    aborted_written: usize,
    /// The checksum of the first `aborted_summed` entries of `aborted`, so that a flush needn't encode them again.
    aborted_checksum: Checksum,
    aborted_summed: usize,
    pub(super) last_batch: LastBatch,
    /// False if a damaged batch has kept the indexes from being checked (DERIVED-4).
    pub(crate) is_proven: bool,
    /// The number of bytes that `active.checksums` covers.
    pub(crate) checksummed_bytes: u64,
    /// The positions of unsynced batches whose file handle was closed (FILES-3).
    pub(crate) closed_unsynced: Option<Range<u64>>,
}

impl ActiveSegment {
    /// Creates a segment with an empty `.log`. Its index files are created when their first entries are written. Files
    /// that an earlier process has left under these names are removed.
    pub(crate) fn create(files: &LogFiles, base_offset: Offset, now: TimestampMs) -> Result<Self, LogError> {
        for suffix in DERIVED {
            files.remove(&files.path(base_offset, suffix))?;
        }
        // Create the `.log` last, so that a failure in an earlier step, such as a full disk, leaves no empty segment
        // behind. After a restart, such a segment would be mistaken for the end of the log.
        Self::create_in_new_directory(files, base_offset, now)
    }

    /// Like [`Self::create`], but doesn't remove leftover index files. Use it when the directory is known to have none.
    pub(crate) fn create_in_new_directory(
        files: &LogFiles,
        base_offset: Offset,
        now: TimestampMs,
    ) -> Result<Self, LogError> {
        let path = files.path(base_offset, LOG);
        let file = files.fs().open(&path, OpenMode::CREATE).during("create", &path)?;
        if !file.is_empty().during("stat", &path)? {
            file.set_len(0).during("truncate", &path)?;
        }
        let segment = Self::bare(files, base_offset, now);
        let _ = segment.file.set(file);
        Ok(segment)
    }

    /// Creates the segment in memory only, without creating or opening any file.
    pub(crate) fn bare(files: &LogFiles, base_offset: Offset, created: TimestampMs) -> Self {
        Self::named(base_offset, created, files.path(base_offset, LOG).into())
    }

    /// Creates the output segment of a compaction. Its files have `.cleaned` names, so startup removes them after a
    /// crash.
    pub(crate) fn create_cleaned(
        files: &LogFiles,
        base_offset: Offset,
        created: TimestampMs,
    ) -> Result<Self, LogError> {
        for suffix in SEGMENT_FILES {
            files.remove(&files.cleaned_path(base_offset, suffix))?;
        }
        let segment = Self::named(base_offset, created, files.cleaned_path(base_offset, LOG).into());
        let path = segment.path();
        let file = files.fs().open(path, OpenMode::CREATE).during("create", path)?;
        let _ = segment.file.set(file);
        Ok(segment)
    }

    fn named(base_offset: Offset, created: TimestampMs, path: Arc<Path>) -> Self {
        Self {
            base_offset,
            size_bytes: 0,
            created,
            last_append: created,
            path: Arc::clone(&path),
            file: OnceLock::new(),
            rolling_timestamp: None,
            max_timestamp: None,
            understates: false,
            max_record_timestamp: None,
            bytes_since_index_entry: 0,
            offset_index: SparseIndex::empty(Arc::clone(&path)),
            time_index: SparseIndex::empty(path),
            aborted: Vec::new(),
            aborted_written: 0,
            aborted_checksum: Checksum::default(),
            aborted_summed: 0,
            last_batch: LastBatch::none(base_offset),
            is_proven: true,
            checksummed_bytes: 0,
            closed_unsynced: None,
        }
    }

    /// Opens an existing segment, and keeps its index entries below the offset `trusted_below`. If the last kept entry
    /// doesn't point at its batch, all entries are dropped. `size_bytes` is set to the position of the last kept entry,
    /// or 0. The caller scans from there, and calls [`Self::note_batch`] for every batch.
    pub(crate) fn reopen(
        files: &LogFiles,
        base_offset: Offset,
        trusted_below: Offset,
        created: TimestampMs,
    ) -> Result<Self, LogError> {
        let file_system = files.fs();
        let mut segment = Self::bare(files, base_offset, created);
        let file = segment.file(file_system)?;
        let length = file.len().during("stat", &segment.path)?;
        let relative_bound = trusted_below.0.saturating_sub(base_offset.0);
        let mut position = None;
        let (offset_index, entries) =
            SparseIndex::<OffsetEntry>::reopen(file_system, Arc::clone(&segment.path), |entry| {
                let rises = entry.key() >= 0
                    && entry.key() < relative_bound
                    && position.is_none_or(|last| entry.position > last)
                    && u64::from(entry.position) < length;
                position = Some(entry.position);
                rises
            })?;
        segment.offset_index = offset_index;
        let last = entries.last().copied();
        let trusted = match last {
            Some(entry) => batch_is_at(&file, &segment.path, length, base_offset, entry)?,
            None => false,
        };
        let last = last.filter(|_| trusted);
        let last_relative = last.map_or(-1, |entry| entry.relative_offset);
        let (time_index, times) = SparseIndex::<TimeEntry>::reopen(file_system, Arc::clone(&segment.path), |entry| {
            entry.relative_offset >= 0 && entry.relative_offset <= last_relative
        })?;
        segment.time_index = time_index;
        if last.is_none() {
            segment.offset_index.reset(file_system)?;
            segment.time_index.reset(file_system)?;
        }
        segment.size_bytes = last.map_or(0, |entry| u64::from(entry.position));
        segment.max_timestamp = times.last().filter(|_| last.is_some()).map(|entry| {
            (
                TimestampMs(entry.timestamp),
                base_offset.plus(i64::from(entry.relative_offset)),
            )
        });
        segment.max_record_timestamp = segment.max_timestamp;
        if segment.size_bytes > 0 {
            let mut scan = SegmentScan::new(Arc::clone(&file), segment.path.to_path_buf(), 0, length, base_offset);
            let first = scan.next_header().ok().flatten();
            segment.rolling_timestamp = first
                .map(|first| first.header.largest_timestamp())
                .filter(|first| first.0 >= 0);
        }

        Ok(segment)
    }

    /// The segment's file. It is opened by the first call, so that idle partitions have no open file.
    pub(crate) fn file(&self, file_system: &dyn FileSystem) -> Result<Arc<dyn File>, LogError> {
        if let Some(file) = self.file.get() {
            return Ok(Arc::clone(file));
        }
        let file = file_system
            .open(&self.path, OpenMode::READ_WRITE)
            .during("open", &self.path)?;
        Ok(Arc::clone(self.file.get_or_init(|| file)))
    }

    /// The segment's file, if it is open. With `None`, this process has no unsynced writes to it but `closed_unsynced`.
    pub(crate) fn opened_file(&self) -> Option<&Arc<dyn File>> {
        self.file.get()
    }

    /// Caches the handle of the segment's file that an append has opened, unless a handle is already cached.
    pub(crate) fn keep_file(&self, opened: Option<&Arc<dyn File>>) {
        if let Some(file) = opened {
            let _ = self.file.get_or_init(|| Arc::clone(file));
        }
    }

    /// Closes the file until the next call of [`Self::file`]. All writes to the file must already be synced.
    pub(crate) fn release_file(&mut self) {
        self.file.take();
    }

    /// Points the segment at its copy in another log directory.
    pub(crate) fn relocate(&mut self, files: &LogFiles) {
        self.path = files.path(self.base_offset, LOG).into();
        self.offset_index.relocate(Arc::clone(&self.path));
        self.time_index.relocate(Arc::clone(&self.path));
        self.closed_unsynced = None;
        self.file.take();
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The offset after the last indexed batch.
    pub(crate) fn next_offset(&self) -> Offset {
        self.last_batch.next_offset
    }

    pub(crate) fn max_timestamp(&self) -> Option<MaxTimestamp> {
        self.max_timestamp
    }

    /// The time from which the segment's age for `retention.ms` is measured: normally its largest timestamp. If no
    /// batch has a timestamp, it is the time of the last append. If some header's MaxTimestamp is too low, it is the
    /// later of the two.
    pub(crate) fn newest(&self) -> TimestampMs {
        match self.max_timestamp {
            Some((timestamp, _)) if self.understates => timestamp.max(self.last_append),
            Some((timestamp, _)) => timestamp,
            None => self.last_append,
        }
    }

    /// About when the first batch was written. A restart forgets that time, and producers may give any timestamp. The old
    /// timestamps of an import must not make the segment overdue as soon as it has a batch.
    pub(crate) fn first_append(&self) -> TimestampMs {
        let first = self.rolling_timestamp.unwrap_or(self.created);
        let span = self.max_timestamp.map_or(0, |(newest, _)| newest.since(first));
        self.last_append.plus_ms(-span).min(first.max(self.created))
    }

    /// Like [`Self::index_batch`], and writes the index entries that are due.
    pub(crate) fn note_batch(
        &mut self,
        file_system: &dyn FileSystem,
        config: &LogConfig,
        header: &BatchHeader,
    ) -> Result<(), LogError> {
        self.index_batch(config, header);
        self.offset_index.write_if_due(file_system)?;
        self.time_index.write_if_due(file_system)
    }

    /// Updates size, timestamps and indexes in memory, for a batch that was written at the end of the segment.
    pub(crate) fn index_batch(&mut self, config: &LogConfig, header: &BatchHeader) {
        let timestamp = header.largest_timestamp();
        self.understates |= header.understates_timestamps();
        if self.size_bytes == 0 && timestamp.0 >= 0 {
            self.rolling_timestamp = Some(timestamp);
        }
        let larger = |known: Option<MaxTimestamp>| known.is_none_or(|(known, _)| timestamp > known) && timestamp.0 >= 0;
        if larger(self.max_timestamp) {
            self.max_timestamp = Some((timestamp, header.last_offset()));
        }
        if larger(self.max_record_timestamp) && header.record_count > 0 {
            self.max_record_timestamp = Some((timestamp, header.last_offset()));
        }
        let follows_gap = header.base_offset > self.last_batch.next_offset;
        if follows_gap || self.bytes_since_index_entry > u64::from(config.index_interval_bytes) {
            let relative_offset = self.relative(header.last_offset());
            let position = u32::try_from(self.size_bytes).unwrap_or(u32::MAX);
            self.offset_index.append(OffsetEntry {
                relative_offset,
                position,
            });
            self.note_max_timestamp();
            self.bytes_since_index_entry = 0;
        }
        self.last_batch = LastBatch::new(self.size_bytes, header);
        let bytes = header.size_bytes() as u64;
        self.size_bytes += bytes;
        self.bytes_since_index_entry += bytes;
    }

    pub(super) fn note_max_timestamp(&mut self) {
        if let Some((timestamp, offset)) = self.max_record_timestamp {
            let relative_offset = self.relative(offset);
            self.time_index.append(TimeEntry {
                timestamp: timestamp.0,
                relative_offset,
            });
        }
    }

    fn relative(&self, offset: Offset) -> i32 {
        i32::try_from(offset.0.saturating_sub(self.base_offset.0)).unwrap_or(i32::MAX)
    }

    /// Reads `.txnindex`, and removes the aborted transactions whose marker is at offset `end` or above.
    pub(crate) fn reopen_aborted(&mut self, file_system: &dyn FileSystem, end: Option<Offset>) -> Result<(), LogError> {
        (self.aborted_checksum, self.aborted_summed) = (Checksum::default(), 0);
        self.aborted = match end {
            Some(end) => aborted_transactions::truncate(file_system, &beside_log(&self.path, TXN_INDEX), end)?,
            None => aborted_transactions::read(file_system, &beside_log(&self.path, TXN_INDEX))?,
        };
        self.aborted_written = self.aborted.len();
        Ok(())
    }

    /// Sets the segment's aborted transactions. Rewrites `.txnindex` if it is wrong, or lacks an entry below
    /// `recovery_point`. The next flush writes the later entries.
    pub(crate) fn set_aborted(
        &mut self,
        files: &LogFiles,
        aborted: Vec<AbortedTransaction>,
        recovery_point: Offset,
    ) -> Result<(), LogError> {
        let synced = aborted_transactions::within(&aborted, Offset::ZERO..recovery_point).len();
        self.aborted_written = aborted_transactions::replace(files, self.base_offset, &aborted, synced)?;
        (self.aborted_checksum, self.aborted_summed) = (Checksum::default(), 0);
        self.aborted = aborted;
        Ok(())
    }

    pub(crate) fn push_aborted(&mut self, aborted: AbortedTransaction) {
        self.aborted.push(aborted);
        (self.aborted_checksum, self.aborted_summed) = (self.txn_index_checksum(), self.aborted.len());
    }

    fn txn_index_checksum(&self) -> Checksum {
        let rest = self.aborted.get(self.aborted_summed..).unwrap_or_default();
        self.aborted_checksum.extended(&aborted_transactions::encode(rest))
    }

    /// The evidence for the derived files, once all entries are written. `None` if the segment is unproven.
    pub(crate) fn checksums(&self) -> Option<SegmentChecksums> {
        self.is_proven.then(|| self.current_checksums())
    }

    pub(super) fn current_checksums(&self) -> SegmentChecksums {
        SegmentChecksums {
            base_offset: self.base_offset,
            size_bytes: self.size_bytes,
            last_batch: self.last_batch,
            index: self.offset_index.checksum(),
            time_index: self.time_index.checksum(),
            txn_index: self.txn_index_checksum(),
            times: Times {
                largest: self.max_timestamp,
                understates: self.understates,
            },
            first_timestamp: self.rolling_timestamp,
        }
    }

    /// Whether `offset` is close enough to the base offset for a 32-bit relative offset.
    pub(crate) fn reaches(&self, offset: Offset) -> bool {
        offset.0.saturating_sub(self.base_offset.0) <= i64::from(i32::MAX)
    }

    /// Whether the next append needs a new segment (Kafka's `LogSegment.shouldRoll`).
    pub(crate) fn should_roll(&self, config: &LogConfig, next: &RollLimits) -> bool {
        if self.size_bytes == 0 {
            return false;
        }
        let mut waited = match self.rolling_timestamp {
            Some(first) => next.max_timestamp.0.saturating_sub(first.0),
            None => next.now.0.saturating_sub(self.created.0),
        };
        if self.rolling_timestamp.unwrap_or(self.created).since(next.now) > config.segment_ms {
            // The clock may have been set back. The distance from the creation can't make every append roll.
            waited = waited
                .max(next.now.since(self.created))
                .max(self.created.since(next.now));
        }
        let index_limit = u64::from(config.segment_index_bytes);
        self.size_bytes + next.bytes > config.full_segment_bytes()
            || waited > config.segment_ms - self.roll_jitter_ms(config)
            || self.offset_index.size_bytes() + OffsetEntry::BYTES as u64 > index_limit
            || self.time_index.size_bytes() + TimeEntry::BYTES as u64 > index_limit
            || !self.reaches(next.last_offset)
    }

    /// This segment's jitter, up to `segment.jitter.ms`. It keeps partitions that were created together from rolling
    /// together. It is derived from the segment's path, so a restart doesn't change it.
    fn roll_jitter_ms(&self, config: &LogConfig) -> i64 {
        let most = u64::try_from(config.segment_jitter_ms.min(config.segment_ms)).unwrap_or(0);
        if most == 0 {
            return 0;
        }
        let mut hasher = DefaultHasher::new();
        self.path().hash(&mut hasher);
        i64::try_from(hasher.finish() % most).unwrap_or(0)
    }

    /// Writes the in-memory index entries to the index files, including a time index entry for the largest timestamp.
    pub(crate) fn write_indexes(&mut self, file_system: &dyn FileSystem) -> Result<(), LogError> {
        self.note_max_timestamp();
        self.write_entries(file_system)
    }

    /// Writes the in-memory index entries to the index files.
    pub(crate) fn write_entries(&mut self, file_system: &dyn FileSystem) -> Result<(), LogError> {
        if let Some(unwritten @ [_, ..]) = self.aborted.get(self.aborted_written..) {
            aborted_transactions::write(
                file_system,
                &beside_log(&self.path, TXN_INDEX),
                self.aborted_written,
                unwritten,
            )?;
            self.aborted_written = self.aborted.len();
        }
        self.offset_index.write_pending(file_system)?;
        self.time_index.write_pending(file_system)
    }

    /// Closes the segment, whose indexes must have been written.
    pub(crate) fn into_closed(self) -> ClosedSegment {
        let mut closed = ClosedSegment::found(self.base_offset, self.size_bytes, Some(self.last_append), self.created);
        closed.set_checksums(self.checksums());
        closed.has_unsynced_indexes = true;
        closed.unsynced = self.file.into_inner();
        closed
    }
}

/// Whether the batch that an index entry from the disk describes really starts at the entry's position (SEG-2).
fn batch_is_at(
    file: &Arc<dyn File>,
    path: &Path,
    length: u64,
    base_offset: Offset,
    entry: OffsetEntry,
) -> Result<bool, LogError> {
    let position = u64::from(entry.position);
    let mut scan = SegmentScan::new(Arc::clone(file), path.to_owned(), position, length, base_offset);
    match scan.next_header() {
        Ok(Some(located)) => Ok(located.header.last_offset() == base_offset.plus(entry.key())),
        Ok(None) | Err(LogError::Corrupt { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}
