//! Reads whole batches. The newest batches (the tail) come from memory, and older ones from a segment file.
//!
//! - READ-1: a read returns whole batches in offset order, all below the limit that the caller sets (`up_to`). The read
//!   is prepared under the log's lock, and may run without the lock. A concurrent truncation can only shorten the
//!   result, because offsets below `up_to` are never truncated.
//! - READ-2: preparing a read never waits for the disk, not even to open a file.
//!
//! READ-3, about cached file positions, is described in `read_cache`.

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
    files: LogFiles,
    cache: ReadCache,
    file: Arc<dyn File>,
    segment: Offset,
    size_bytes: u64,
    /// The offset index entry at which the read starts, if that entry isn't in the index file yet. The active segment
    /// keeps its newest entries in memory.
    known: Option<OffsetEntry>,
    /// Number of valid entries in the index file. `None` means all, as in a closed segment.
    index_entries: Option<u64>,
    next_segment: Option<Offset>,
    request: ReadRequest,
    /// Whether to read only from the page cache, without waiting for the disk.
    cached_only: bool,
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
        let Some(first) = self.locate()? else {
            let mut outcome = ReadOutcome::empty(self.request.from);
            outcome.continue_at = self.next_segment;
            return Ok(outcome);
        };
        let outcome = self.read_from(&first)?;
        if !outcome.is_empty() {
            let end = first.position + outcome.size_bytes as u64;
            self.cache
                .remember(self.segment, self.request.from, outcome.next_offset, end);
        }
        Ok(outcome)
    }

    /// Prepares a read of one segment from offset `from`, for callers that don't hold the log's lock. See the fields of
    /// [`FileRead`] for `known` and `index_entries`.
    pub(crate) fn in_segment(
        files: &LogFiles,
        (segment, size_bytes): (Offset, u64),
        from: Offset,
        (known, index_entries): (Option<OffsetEntry>, Option<u64>),
    ) -> Result<Self, LogError> {
        Ok(Self {
            files: files.clone(),
            cache: ReadCache::default(),
            file: files.open_log(segment)?,
            segment,
            size_bytes,
            known,
            index_entries,
            next_segment: None,
            request: ReadRequest {
                from,
                max_bytes: 0,
                up_to: Offset(i64::MAX),
                min_one_batch: true,
            },
            cached_only: false,
        })
    }

    pub(crate) fn segment(&self) -> Offset {
        self.segment
    }

    pub(crate) fn next_segment(&self) -> Option<Offset> {
        self.next_segment
    }

    fn path(&self) -> PathBuf {
        self.files.path(self.segment, LOG)
    }

    pub(crate) fn scan(&self, position: u64, expected: Offset) -> SegmentScan {
        SegmentScan::new(Arc::clone(&self.file), self.path(), position, self.size_bytes, expected)
    }

    /// The first batch that ends at or after the requested offset.
    pub(crate) fn locate(&self) -> Result<Option<Located>, LogError> {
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
        if let Some(entry) = self.index_entry()? {
            let mut scan = self.scan(u64::from(entry.position), self.segment);
            match scan.next_header() {
                Ok(Some(at)) if at.header.last_offset() == self.segment.plus(entry.key()) => {
                    return if at.header.last_offset() >= from {
                        Ok(Some(at))
                    } else {
                        first_ending_at(&mut scan, from)
                    };
                }
                // The entry or the batch is damaged. A check of the index finds out which, and rebuilds it.
                Ok(_) | Err(LogError::Corrupt { .. }) => self.files.suspects().add(self.segment),
                Err(error) => return Err(error),
            }
        }
        first_ending_at(&mut self.scan(0, self.segment), from)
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

    fn read_bytes(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        if self.cached_only {
            return self.file.read_cached_at(length, position);
        }
        let mut bytes = vec![0; length];
        let read = self.file.read_at(&mut bytes, position)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    fn read_from(&self, first: &Located) -> Result<ReadOutcome, LogError> {
        let request = &self.request;
        let mut outcome = ReadOutcome::empty(request.from);
        let first_bytes = first.header.size_bytes();
        if first.header.next_offset() > request.up_to || (first_bytes > request.max_bytes && !request.min_one_batch) {
            return Ok(outcome);
        }
        let left = usize::try_from(self.size_bytes.saturating_sub(first.position)).unwrap_or(usize::MAX);
        let length = request.max_bytes.max(first_bytes).min(left);
        let mut buffer = self.read_bytes(length, first.position).during("read", &self.path())?;
        let mut end = 0;
        while let Some(Ok(header)) = buffer
            .get(end..)
            .filter(|rest| !rest.is_empty())
            .map(BatchHeader::parse)
        {
            let next = end.saturating_add(header.size_bytes());
            // Check the offset order from the second batch on (`end > 0`), because `locate` has checked the first.
            if next > buffer.len()
                || header.next_offset() > request.up_to
                || (end > 0 && header.base_offset < outcome.next_offset)
            {
                break;
            }
            end = next;
            outcome.next_offset = header.next_offset();
        }
        buffer.truncate(end);
        if end > 0 {
            outcome.base_offset = first.header.base_offset;
            outcome.size_bytes = end;
            outcome.slices.push(Bytes::from(buffer));
        }
        Ok(outcome)
    }
}

fn relative(segment: Offset, offset: Offset) -> i64 {
    offset.0.saturating_sub(segment.0)
}

fn first_ending_at(scan: &mut SegmentScan, offset: Offset) -> Result<Option<Located>, LogError> {
    while let Some(located) = scan.next_header()? {
        if located.header.last_offset() >= offset {
            return Ok(Some(located));
        }
    }
    Ok(None)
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
        Ok(PreparedRead::File(self.file_read(request)))
    }

    pub(super) fn file_read(&self, request: ReadRequest) -> FileRead {
        let active = self.segments.active();
        let closed = self.segments.closed_with(request.from);
        let (segment, size_bytes, file) = match closed {
            Some((segment, _)) => (segment.base_offset, segment.size_bytes, segment.unsynced.as_ref()),
            None => (active.base_offset, active.size_bytes, active.opened_file()),
        };
        let file = file.map_or_else(|| self.unopened_file(segment), Arc::clone);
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
            file,
            segment,
            size_bytes,
            known,
            index_entries,
            next_segment: closed.map(|(_, end)| end),
            request,
            cached_only: false,
        }
    }

    /// Returns a segment's cached file, or a handle that opens the file at its first read. So preparing the read
    /// doesn't wait for the disk (READ-2).
    fn unopened_file(&self, segment: Offset) -> Arc<dyn File> {
        self.reads.file(segment).unwrap_or_else(|| {
            let (files, cache) = (self.files.clone(), self.reads.clone());
            let flushes = Arc::clone(self.durability.flushes());
            Arc::new(ReadOnlyFile(LazyFile::new(files, segment, cache, flushes)))
        })
    }
}
