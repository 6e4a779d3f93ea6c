//! A read whose size is fixed at once, and whose batches are read and checked piece by piece, while they are sent.
//!
//! A consumer that continues where its last read ended has a known file position. The index then gives the size of the next read
//! without a look at the batches (`piece_starts`). So the response begins at once, and a slow consumer holds one piece.
//!
//! - DEFER-1: a piece consists of whole batches that have passed the checks of READ-4. No part of a batch leaves before that,
//!   because some clients, such as kafka-go, hand out the records of a response that is still arriving.
//! - DEFER-2: the read holds the segment's open file and its leader epochs. Deletion, compaction and repair only rename and remove
//!   files, so they don't change it. Their disk space is free only when the read ends.
//!   After a truncation the file is shorter or has other epochs, and the read fails.
//! - DEFER-3: the promised size can't change, so the sender must close the connection if a piece fails. The next reads of that
//!   segment aren't deferred. They end before the damage, or report it.
//! - DEFER-4: the index also gives the read's end offset, up to which the response lists aborted transactions. A piece that passes it fails.

use std::collections::VecDeque;

use bytes::Bytes;
use records::BatchHeader;
use types::Offset;

use crate::log::piece_starts::{PIECE_BYTES, PieceStarts, piece_starts};
use crate::log::read_cache::Piece;
use crate::log::{FileRead, Log, SharedPieces};
use crate::log_error::{LogError, StorageContext};
use crate::segment::IndexEntry;

/// A smaller read would lose too much of its size by ending with a piece.
const READ_BYTES_MIN: u64 = 3 * PIECE_BYTES;
/// One [`PieceStarts`] covers a read of this size.
const READ_BYTES_MAX: u64 = 32 << 20;
/// A disk is faster with large reads, so this much is read at once if the page cache lacks a piece.
const COLD_BYTES: u64 = 1 << 20;
/// A larger batch is read while the one before it is sent. The socket's buffer hides the time to read a smaller one.
const AHEAD_BYTES_MIN: u64 = 2 << 20;

/// Whether a read can be deferred.
#[derive(Debug)]
pub enum Deferral {
    /// It can.
    Planned(Box<DeferredRead>),
    /// It may, once [`FileRead::prepare_deferral`] has run outside the lock.
    Unprepared,
    /// The read is small, its position is unknown, or its segment may be damaged.
    Unsuitable,
}

/// The rest of a deferred read.
#[derive(Debug, Clone)]
pub struct DeferredRead {
    /// It starts with the next piece.
    read: FileRead,
    shared: SharedPieces,
    position: u64,
    /// The ends of the remaining pieces.
    ends: VecDeque<u64>,
    last: PieceEnd,
    /// The end of a large piece that follows the read.
    ahead: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
struct PieceEnd {
    position: u64,
    /// All records before `position` have lower offsets.
    offset: Offset,
}

impl Log {
    /// Tries to defer a read that was prepared under the same lock. It doesn't touch the disk.
    #[must_use]
    pub fn defer(&self, read: &FileRead, shared: &SharedPieces) -> Deferral {
        let (segment, max_bytes) = (read.segment, read.request.max_bytes as u64);
        let is_large = |start: &u64| max_bytes.min(read.size_bytes.saturating_sub(*start) * 3) >= READ_BYTES_MIN;
        let Some(start) = self.reads.position(segment, read.request.from).filter(is_large) else {
            return Deferral::Unsuitable;
        };
        if self.is_changing() || self.reads.is_doubted(segment) || self.damage().any(|it| it.segment == segment) {
            return Deferral::Unsuitable;
        }
        let limit = start + max_bytes.min(READ_BYTES_MAX);
        let division = self.reads.division(segment, &(start..limit), read.index_entries);
        let Some(division) = division.filter(|_| read.is_open) else {
            return Deferral::Unprepared;
        };
        let reaches_end = division.reaches_end(read.index_entries);
        let pending = match read.next_segment {
            None if reaches_end => self.segments.active().offset_index.pending(),
            _ => &[],
        };
        let segment_end = PieceEnd {
            position: read.size_bytes,
            offset: read.next_segment.unwrap_or(self.log_end_offset),
        };
        let mut ends = piece_starts(start, division.after(start).iter().chain(pending).copied())
            .map(|entry| PieceEnd {
                position: entry.position.into(),
                offset: segment.plus(entry.key()),
            })
            .take_while(|end| end.position < read.size_bytes)
            .chain(reaches_end.then_some(segment_end))
            .take_while(|end| end.offset <= read.request.up_to)
            .peekable();
        let within = Vec::from_iter(std::iter::from_fn(|| ends.next_if(|end| end.position <= limit)));
        let Some(&last) = within.last() else {
            return Deferral::Unsuitable;
        };
        let ahead = ends.next().map(|end| end.position);
        Deferral::Planned(Box::new(DeferredRead {
            read: read.clone(),
            shared: shared.clone(),
            position: start,
            ends: within.iter().map(|end| end.position).collect(),
            last,
            ahead: ahead.filter(|end| end - last.position >= AHEAD_BYTES_MIN),
        }))
    }
}

impl FileRead {
    /// Opens the segment and finds its next pieces. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails, or the segment is gone.
    pub fn prepare_deferral(&self) -> Result<(), LogError> {
        self.file.len().during("open", &self.path())?;
        let Some(start) = self.cache.position(self.segment, self.request.from) else {
            return Ok(());
        };
        let bytes = start..start + (self.request.max_bytes as u64).min(READ_BYTES_MAX);
        if self.cache.division(self.segment, &bytes, self.index_entries).is_none() {
            let division = PieceStarts::read(&self.files, self.segment, start, self.index_entries)?;
            self.cache.keep_division(division);
        }
        Ok(())
    }
}

impl DeferredRead {
    /// The size of the remaining pieces.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        (self.last.position - self.position) as usize
    }

    /// The most memory that a piece takes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let starts = std::iter::once(&self.position).chain(&self.ends);
        let largest = starts.zip(&self.ends).map(|(start, end)| end - start).max();
        self.size_bytes().min(largest.unwrap_or(0).max(COLD_BYTES) as usize)
    }

    /// All records of the read have lower offsets.
    #[must_use]
    pub fn end_offset(&self) -> Offset {
        self.last.offset
    }

    /// Whether the caller may read further records after this read.
    #[must_use]
    pub fn has_more(&self) -> bool {
        self.last.position < self.read.size_bytes || self.last.offset < self.read.request.up_to
    }

    /// The next piece, if another reader has checked it or the page cache has it. Otherwise call [`Self::next_piece`].
    pub fn next_cached_piece(&mut self) -> Option<Bytes> {
        let end = *self.ends.front()?;
        if let Some(piece) = self.shared_piece() {
            return Some(self.pass(piece));
        }
        let piece = self.read_cached_until(end).ok()?;
        Some(self.pass_and_share(piece))
    }

    /// Reads the next pieces. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails. `Corrupt` if the segment or its index is damaged, or the log was truncated (DEFER-3).
    pub fn next_piece(&mut self) -> Result<Bytes, LogError> {
        let within = self.ends.iter().rfind(|end| **end - self.position <= COLD_BYTES);
        let end = *within.or(self.ends.front()).unwrap_or(&self.position);
        let piece = self.read_until(end).inspect_err(|_| {
            self.read.cache.doubt(self.read.segment);
            self.read.files.suspects().add(self.read.segment);
        })?;
        Ok(self.pass_and_share(piece))
    }

    /// Whether dropping the read closes its file. That blocks while the file system frees a deleted segment.
    #[must_use]
    pub fn is_last_user_of_file(&self) -> bool {
        std::sync::Arc::strong_count(&self.read.file) == 1
    }

    /// Whether the read is finished, and [`Self::read_ahead`] has work.
    #[must_use]
    pub fn has_piece_ahead(&self) -> bool {
        self.ends.is_empty() && self.ahead.is_some()
    }

    /// Checks and keeps the large piece after a finished read, if there is unused memory. Blocks on the disk. Damage is left for the next read.
    pub fn read_ahead(&mut self) {
        let (cache, segment) = (self.read.cache.clone(), self.read.segment);
        if let Some(end) = self.ahead.filter(|_| self.ends.is_empty())
            && cache.piece(segment, self.position).is_none()
            && let Some(ticket) = self.shared.reserve((end - self.position) as usize)
            && let Ok(piece) = self.read_cached_until(end).or_else(|_| self.read_until(end))
        {
            ticket.fill(piece.bytes.clone());
            cache.keep_piece(segment, &piece, ticket);
        }
    }

    /// This read's part of a piece that another one has checked.
    fn shared_piece(&self) -> Option<Piece> {
        let whole = self.read.cache.piece(self.read.segment, self.position)?;
        let mut piece = Piece {
            position: self.position,
            bytes: whole.bytes.slice((self.position - whole.position) as usize..),
            next_offset: whole.next_offset,
        };
        if piece.bytes.len() > self.size_bytes() {
            piece.bytes.truncate(self.size_bytes());
            piece.next_offset = end_of_whole_batches(&piece.bytes)?;
        }
        let first = BatchHeader::parse(&piece.bytes).ok()?;
        (first.base_offset == self.read.request.from && piece.next_offset <= self.last.offset).then_some(piece)
    }

    /// It never blocks, and needs no zeroed buffer.
    fn read_cached_until(&mut self, end: u64) -> Result<Piece, LogError> {
        self.read.cached_only = true;
        let piece = self.read_until(end);
        self.read.cached_only = false;
        piece
    }

    fn read_until(&self, end: u64) -> Result<Piece, LogError> {
        let (read, size_bytes) = (&self.read, (end - self.position) as usize);
        let checked = read.read_checked(self.position, size_bytes, Some(read.request.from), &read.rules)?;
        let is_listed = |next_offset| end > self.last.position || next_offset <= self.last.offset;
        match checked {
            Some((mut buffer, valid)) if valid.size_bytes == size_bytes && is_listed(valid.next_offset) => {
                buffer.truncate(size_bytes);
                Ok(Piece {
                    position: self.position,
                    bytes: buffer.into(),
                    next_offset: valid.next_offset,
                })
            }
            other => Err(LogError::Corrupt {
                path: read.path(),
                position: self.position + other.map_or(0, |(_, valid)| valid.size_bytes as u64),
                reason: format!("the valid batches don't reach position {end}"),
            }),
        }
    }

    fn pass_and_share(&mut self, piece: Piece) -> Bytes {
        let bytes = self.pass(piece.clone());
        let (cache, segment) = (&self.read.cache, self.read.segment);
        if cache.is_wanted(segment, &(piece.position..piece.end()))
            && let Some(ticket) = self.shared.keep(&bytes)
        {
            cache.keep_piece(segment, &piece, ticket);
        }
        bytes
    }

    fn pass(&mut self, piece: Piece) -> Bytes {
        let from = std::mem::replace(&mut self.read.request.from, piece.next_offset);
        self.position = piece.end();
        self.ends.retain(|end| *end > self.position);
        (self.read.cache).remember(self.read.segment, from, piece.next_offset, self.position);
        piece.bytes
    }
}

/// The offset after the last batch. `None` if `bytes` end inside a batch.
fn end_of_whole_batches(mut bytes: &[u8]) -> Option<Offset> {
    loop {
        let header = BatchHeader::parse(bytes).ok()?;
        bytes = bytes.get(header.size_bytes()..)?;
        if bytes.is_empty() {
            return Some(header.next_offset());
        }
    }
}
