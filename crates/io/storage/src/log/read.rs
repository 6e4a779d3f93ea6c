//! Reads whole batches. The newest batches (the tail) come from memory, and older ones from a segment file.
//!
//! - READ-1: a read returns whole batches in offset order, all below the limit that the caller sets (`up_to`). The read
//!   is prepared under the log's lock, and may run without the lock. A concurrent truncation can only shorten the
//!   result, because offsets below `up_to` are never truncated.
//! - READ-2: preparing a read never waits for the disk, not even to open a file.
//! - READ-4: a read returns no damaged batch, and skips none. It ends before the damage, or fails if the damage comes
//!   first (promise HEAL).
//!
//! READ-3, about cached file positions, is described in `read_cache`. Large reads for consumers go through `deferred_read`.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use records::BatchHeader;
use types::Offset;

use crate::file_names::{INDEX, LOG};
use crate::file_system::File;
use crate::log::Log;
use crate::log::cached_file::CachedFile;
use crate::log::lazy_file::LazyFile;
use crate::log::read_cache::ReadCache;
use crate::log::read_only_file::ReadOnlyFile;
use crate::log::read_outcome::{ReadOutcome, ReadRequest};
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::batch_rules::{BatchRules, Ending};
use crate::segment::checked_scan::{CheckedScan, LARGE_BATCH_BYTES};
use crate::segment::scan::{Located, SegmentScan};
use crate::segment::sparse_index::lookup_file;
use crate::segment::{IndexEntry, OffsetEntry};

/// The result of a read that doesn't wait for the disk.
#[derive(Debug)]
pub enum CachedRead {
    /// The batches were in memory.
    Found(ReadOutcome),
    /// The batches aren't in memory: call [`FileRead::run`], outside the lock. If the outcome has `continue_at`, read
    /// again from that offset.
    Cold(FileRead),
}

/// A read that was prepared under the log's lock.
#[derive(Debug)]
#[must_use = "nothing is read until it runs"]
pub enum PreparedRead {
    /// The batches were in memory, or there are none.
    Ready(ReadOutcome),
    /// The batches are in a file. Read it outside the lock; it may block on the disk.
    File(FileRead),
}

impl PreparedRead {
    /// Finishes the read.
    ///
    /// # Errors
    /// As [`FileRead::run`].
    pub fn run(self) -> Result<ReadOutcome, LogError> {
        match self {
            Self::Ready(outcome) => Ok(outcome),
            Self::File(read) => read.run(),
        }
    }
}

/// A read from one segment file.
#[derive(Debug, Clone)]
pub struct FileRead {
    pub(super) files: LogFiles,
    pub(super) cache: ReadCache,
    pub(super) file: Arc<dyn File>,
    /// False if the first read opens the file.
    pub(super) is_open: bool,
    pub(super) segment: Offset,
    pub(super) size_bytes: u64,
    /// The offset index entry at which the read starts, if that entry isn't in the index file yet. The active segment
    /// keeps its newest entries in memory.
    known: Option<OffsetEntry>,
    /// Number of valid entries in the index file. `None` means all, as in a closed segment.
    pub(super) index_entries: Option<u64>,
    pub(super) next_segment: Option<Offset>,
    pub(super) rules: BatchRules,
    pub(super) request: ReadRequest,
    /// Whether to read only from the page cache, without waiting for the disk.
    pub(super) cached_only: bool,
}

impl FileRead {
    /// Reads the batches from the page cache. `None` when some of them would have to come from the disk.
    ///
    /// # Errors
    /// As [`FileRead::run`].
    pub fn run_cached(&self) -> Result<Option<ReadOutcome>, LogError> {
        let cached = Self {
            file: Arc::new(ReadOnlyFile(CachedFile(Arc::clone(&self.file)))),
            cached_only: true,
            ..self.clone()
        };
        match cached.run() {
            Ok(outcome) => Ok(Some(outcome)),
            Err(LogError::Storage { source, .. }) if source.kind() == io::ErrorKind::WouldBlock => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads the batches. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails. `Corrupt` if there is no valid batch at the expected position, or if the segment
    /// was removed after the read was prepared.
    pub fn run(self) -> Result<ReadOutcome, LogError> {
        let mut read = self;
        if !read.cached_only && read.next_segment.is_some() {
            // Read the size again. The file is opened lazily, and compaction may have replaced it with a shorter one
            // since the read was prepared.
            read.size_bytes = read.file.len().unwrap_or(read.size_bytes);
        }
        match read.read() {
            Err(LogError::Storage { path, source, .. }) if source.kind() == io::ErrorKind::NotFound => {
                // The segment was removed, which is no disk fault. The client's next read uses the log's current
                // segments.
                let reason = "the segment was removed before it was read".to_owned();
                Err(LogError::Corrupt {
                    path,
                    position: 0,
                    reason,
                })
            }
            read => read,
        }
    }

    fn read(&self) -> Result<ReadOutcome, LogError> {
        match self.read_undoubted()? {
            Some(outcome) => Ok(outcome),
            None if self.cached_only => Err(io::Error::from(io::ErrorKind::WouldBlock)).during("read", &self.path()),
            None => self.read_carefully(),
        }
    }

    /// Finds the first batch by the headers alone. Returns `None` if anything is unusual on the way.
    fn read_undoubted(&self) -> Result<Option<ReadOutcome>, LogError> {
        let ReadRequest { from, up_to, .. } = self.request;
        let first = match self.locate() {
            Ok(Some(first)) => first,
            Ok(None) | Err(LogError::Corrupt { .. }) => return Ok(None),
            Err(error) => return Err(error),
        };
        let previous_end = (self.cache.position(self.segment, from) == Some(first.position)).then_some(from);
        // A gap before the batch may be the place of a batch whose damaged header made the search skip it.
        let is_usual = (first.header.base_offset <= from || previous_end.is_some())
            && first.header.next_offset() <= up_to
            && (first.header.size_bytes() <= LARGE_BATCH_BYTES || self.has_proper_end(&first));
        if is_usual {
            self.read_from(&first, previous_end, &self.rules)
        } else {
            Ok(None)
        }
    }

    /// Whether another batch or the segment's end follows, which vouches for a large batch's length.
    fn has_proper_end(&self, batch: &Located) -> bool {
        let end = batch.position + batch.header.size_bytes() as u64;
        self.scan(end, batch.header.next_offset()).next_header().is_ok()
    }

    /// Checks every batch from the index entry on, and so tells damage from the gaps of compaction (READ-4).
    fn read_carefully(&self) -> Result<ReadOutcome, LogError> {
        let mut scan = self.checked_scan()?;
        let mut nothing = ReadOutcome::empty(self.request.from);
        let is_here = |first: &Located| self.next_segment.is_none_or(|next| first.header.base_offset < next);
        let Some(first) = scan.next_batch_from(self.request.from)?.filter(is_here) else {
            nothing.continue_at = self.next_segment;
            return Ok(nothing);
        };
        if first.header.next_offset() > self.request.up_to {
            return Ok(nothing);
        }
        let outcome = self.read_from(&first, Some(first.header.base_offset), scan.rules())?;
        outcome.ok_or_else(|| LogError::Corrupt {
            path: self.path(),
            position: first.position,
            reason: "the batch has changed while it was read".to_owned(),
        })
    }

    /// A scan with all checks that starts at the last indexed batch before the requested offset.
    pub(crate) fn checked_scan(&self) -> Result<CheckedScan, LogError> {
        let mut scan = self.scan(0, self.segment);
        let indexed = self.indexed(&mut scan)?;
        let (position, expected) = indexed.map_or((0, self.segment), |at| (at.position, at.header.base_offset));
        scan.seek(position, expected);
        let mut rules = self.rules.clone();
        if self.cache.is_outdated() {
            // The file may be another one than the read was prepared for, with another end.
            rules.epochs_end = self.next_segment.unwrap_or(self.request.up_to);
            (rules.ending, rules.gap_check) = (Ending::ANYWHERE, None);
        }
        Ok(CheckedScan::new(scan, rules))
    }

    /// Prepares a read of one segment from offset `from`, for callers that don't hold the log's lock. See the fields of
    /// [`FileRead`] for `known` and `index_entries`.
    pub(crate) fn in_segment(
        files: &LogFiles,
        (rules, size_bytes): (BatchRules, u64),
        from: Offset,
        (known, index_entries): (Option<OffsetEntry>, Option<u64>),
    ) -> Result<Self, LogError> {
        let segment = rules.segment;
        Ok(Self {
            files: files.clone(),
            cache: ReadCache::default(),
            file: files.open_log(segment)?,
            is_open: true,
            segment,
            size_bytes,
            known,
            index_entries,
            next_segment: None,
            rules,
            request: ReadRequest::at_least_one(from..Offset(i64::MAX), 0),
            cached_only: false,
        })
    }

    pub(crate) fn from(&self) -> Offset {
        self.request.from
    }

    pub(crate) fn next_segment(&self) -> Option<Offset> {
        self.next_segment
    }

    pub(super) fn path(&self) -> PathBuf {
        self.files.path(self.segment, LOG)
    }

    fn scan(&self, position: u64, expected: Offset) -> SegmentScan {
        SegmentScan::new(Arc::clone(&self.file), self.path(), position, self.size_bytes, expected)
    }

    /// The first batch that ends at or after the requested offset. `None` if the search can't vouch for it.
    fn locate(&self) -> Result<Option<Located>, LogError> {
        let from = self.request.from;
        if let Some(position) = self.cache.position(self.segment, from) {
            // An earlier read ended at this file position, so try it before the index. The scan accepts the batch there
            // if it starts at `from`, or after an offset gap that begins at `from`. If the scan reports `Corrupt`, fall
            // back to the index.
            match self.scan(position, from).next_header() {
                Ok(found) => return Ok(found),
                Err(LogError::Corrupt { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let mut scan = self.scan(0, self.segment);
        match self.indexed(&mut scan)? {
            Some(at) if at.header.last_offset() >= from => return Ok(Some(at)),
            Some(_) => {}
            None => scan.seek(0, self.segment),
        }
        first_ending_at(&mut scan, from)
    }

    /// The last batch in the offset index that ends at or before the requested offset. `scan` continues after it.
    fn indexed(&self, scan: &mut SegmentScan) -> Result<Option<Located>, LogError> {
        let Some(entry) = self.index_entry()? else {
            return Ok(None);
        };
        scan.seek(u64::from(entry.position), self.segment);
        match scan.next_header() {
            Ok(Some(at)) if at.header.last_offset() == self.segment.plus(entry.key()) => return Ok(Some(at)),
            // The entry or the batch is damaged. A check of the index finds out which, and rebuilds it.
            Ok(_) | Err(LogError::Corrupt { .. }) => self.files.suspects().add(self.segment),
            Err(error) => return Err(error),
        }
        Ok(None)
    }

    fn index_entry(&self) -> Result<Option<OffsetEntry>, LogError> {
        if self.known.is_some() {
            return Ok(self.known);
        }
        let path = self.files.path(self.segment, INDEX);
        if self.cached_only && self.index_entries != Some(0) {
            return Err(io::Error::from(io::ErrorKind::WouldBlock)).during("open", &path);
        }
        let key = relative(self.segment, self.request.from);
        let entry = lookup_file(self.files.fs(), &path, self.index_entries, key)?;
        if entry.is_none() && self.index_entries != Some(0) && !self.files.fs().exists(&path).during("stat", &path)? {
            self.files.suspects().add(self.segment);
        }
        Ok(entry)
    }

    /// Reads the valid batches from `first` on. Returns `None` if `first` itself is in doubt.
    fn read_from(
        &self,
        first: &Located,
        previous_end: Option<Offset>,
        rules: &BatchRules,
    ) -> Result<Option<ReadOutcome>, LogError> {
        let request = &self.request;
        let mut outcome = ReadOutcome::empty(request.from);
        let first_bytes = first.header.size_bytes();
        if first_bytes > request.max_bytes && !request.min_one_batch {
            outcome.withheld_bytes = first_bytes;
            return Ok(Some(outcome));
        }
        let max_bytes = request.max_bytes.max(first_bytes);
        let Some((mut buffer, valid)) = self.read_checked(first.position, max_bytes, previous_end, rules)? else {
            return Ok(None);
        };
        let length = buffer.capacity();
        let next = buffer
            .get(valid.size_bytes..)
            .and_then(|rest| BatchHeader::parse(rest).ok());
        outcome.withheld_bytes = next
            .map(|next| next.size_bytes())
            .filter(|bytes| valid.next_offset < request.up_to && valid.size_bytes + bytes > max_bytes)
            .unwrap_or(0);
        buffer.truncate(valid.size_bytes);
        if valid.size_bytes < length - length / 8 {
            // Memory budgets count only the batches.
            buffer.shrink_to_fit();
        }
        (outcome.base_offset, outcome.next_offset) = (first.header.base_offset, valid.next_offset);
        outcome.size_bytes = valid.size_bytes;
        outcome.slices.push(Bytes::from(buffer));
        let end = first.position + valid.size_bytes as u64;
        self.cache.remember(self.segment, request.from, valid.next_offset, end);
        Ok(Some(outcome))
    }
}

fn relative(segment: Offset, offset: Offset) -> i64 {
    offset.0.saturating_sub(segment.0)
}

/// The first batch that ends at `offset` or above. `None` if it follows a gap, because it may have moved (CHECK-4).
fn first_ending_at(scan: &mut SegmentScan, offset: Offset) -> Result<Option<Located>, LogError> {
    loop {
        let expected = scan.expected();
        match scan.next_header()? {
            Some(located) if located.header.last_offset() < offset => {}
            found => return Ok(found.filter(|located| located.header.base_offset == expected)),
        }
    }
}

impl Log {
    /// Reads whole batches (READ-1). Blocks on the disk. Returns no batch at the log end.
    ///
    /// # Errors
    /// `OffsetOutOfRange` if the offset is below the log start or above the log end. `Storage` if the disk fails.
    /// `Corrupt` if the segment is damaged.
    pub fn read(&self, mut request: ReadRequest) -> Result<ReadOutcome, LogError> {
        loop {
            let outcome = self.prepare_read(request)?.run()?;
            match request.continuation(&outcome) {
                Some(next) => request = next,
                None => return Ok(outcome),
            }
        }
    }

    /// Reads whole batches (READ-1) from the log's in-memory cache or the page cache, without waiting for the disk.
    ///
    /// # Errors
    /// As [`Log::read`].
    pub fn read_cached(&self, mut request: ReadRequest) -> Result<CachedRead, LogError> {
        loop {
            let outcome = match self.prepare_read(request)? {
                PreparedRead::Ready(outcome) => outcome,
                PreparedRead::File(read) => match read.run_cached()? {
                    Some(outcome) => outcome,
                    None => return Ok(CachedRead::Cold(read)),
                },
            };
            match request.continuation(&outcome) {
                Some(next) => request = next,
                None => return Ok(CachedRead::Found(outcome)),
            }
        }
    }

    /// Prepares a read. Batches in memory are returned at once, others as a [`FileRead`] to be run outside the lock.
    ///
    /// # Errors
    /// `OffsetOutOfRange` below the log start or above the log end.
    pub fn prepare_read(&self, request: ReadRequest) -> Result<PreparedRead, LogError> {
        self.check_range(request.from)?;
        let request = ReadRequest {
            up_to: request.up_to.min(self.log_end_offset),
            ..request
        };
        if request.from >= request.up_to {
            return Ok(PreparedRead::Ready(ReadOutcome::empty(request.from)));
        }
        if let Some(outcome) = self.tail.read(&request) {
            return Ok(PreparedRead::Ready(outcome));
        }
        self.check_undamaged(request.from)?;
        Ok(PreparedRead::File(self.file_read(request)))
    }

    pub(super) fn file_read(&self, request: ReadRequest) -> FileRead {
        let active = self.segments.active();
        let closed = self.segments.closed_with(request.from);
        let (segment, size_bytes, file) = match closed {
            Some((segment, _)) => (segment.base_offset, segment.size_bytes, segment.unsynced.as_ref()),
            None => (active.base_offset, active.size_bytes, active.opened_file()),
        };
        let opened = file.cloned().or_else(|| self.reads.file(segment));
        let (known, index_entries) = match closed {
            Some(_) => (None, None),
            None => (
                active.offset_index.lookup_pending(relative(segment, request.from)),
                Some(active.offset_index.written()),
            ),
        };
        FileRead {
            files: self.files.clone(),
            cache: self.reads.clone(),
            is_open: opened.is_some(),
            file: opened.unwrap_or_else(|| self.unopened_file(segment)),
            segment,
            size_bytes,
            known,
            index_entries,
            next_segment: closed.map(|(_, end)| end),
            rules: self.batch_rules(segment, closed.map_or(self.log_end_offset, |(_, end)| end)),
            request,
            cached_only: false,
        }
    }

    /// Returns a handle that opens the file at its first read. So preparing the read doesn't wait for the disk (READ-2).
    fn unopened_file(&self, segment: Offset) -> Arc<dyn File> {
        let (files, cache) = (self.files.clone(), self.reads.clone());
        let flushes = Arc::clone(self.durability.flushes());
        Arc::new(ReadOnlyFile(LazyFile::new(files, segment, cache, flushes)))
    }
}
