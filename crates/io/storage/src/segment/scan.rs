//! Iterates over the batches of a segment file, reading either only their headers or the whole batches.
//!
//! The scan reads the file in chunks, and skips the bytes that it doesn't need. A batch that claims to be longer than
//! the rest of the segment is reported as corrupt. So a damaged length field can't make the scan allocate a buffer
//! larger than the file.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use records::{BATCH_HEADER_BYTES, BatchHeader};
use types::Offset;

use crate::file_names::LOG;
use crate::file_system::File;
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;

/// The chunk size for a scan of batch headers. It covers the batches between two index entries.
const HEADER_CHUNK_BYTES: usize = 8 << 10;
/// The chunk size for recovery and producer state replay, which read a segment sequentially.
pub(crate) const SEQUENTIAL_CHUNK_BYTES: usize = 256 << 10;

/// The position of a batch's attributes field. The CRC covers all bytes from there on.
pub(crate) const CRC_COVERS_FROM: usize = 21;

/// A batch's header and where the batch starts in its segment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Located {
    pub(crate) position: u64,
    pub(crate) header: BatchHeader,
}

/// Iterates over the batches in `position..end` of one segment.
#[derive(Debug)]
pub(crate) struct SegmentScan {
    /// `None` if the file is missing.
    file: Option<Arc<dyn File>>,
    path: PathBuf,
    position: u64,
    end: u64,
    /// The lowest valid base offset of the next batch. A batch that starts below it is corrupt.
    expected: Offset,
    buffer: Vec<u8>,
    buffer_position: u64,
    chunk: usize,
}

impl SegmentScan {
    pub(crate) fn new(file: Arc<dyn File>, path: PathBuf, position: u64, end: u64, expected: Offset) -> Self {
        Self::of(Some(file), path, position, end, expected)
    }

    /// A scan that finds no bytes, for a segment whose `.log` is missing.
    pub(crate) fn of_missing(files: &LogFiles, base_offset: Offset, size_bytes: u64) -> Self {
        Self::of(None, files.path(base_offset, LOG), 0, size_bytes, base_offset)
    }

    fn of(file: Option<Arc<dyn File>>, path: PathBuf, position: u64, end: u64, expected: Offset) -> Self {
        Self {
            file,
            path,
            position,
            end,
            expected,
            buffer: Vec::new(),
            buffer_position: 0,
            chunk: HEADER_CHUNK_BYTES,
        }
    }

    /// Opens a segment's `.log`, for a scan of its first `size_bytes`.
    pub(crate) fn open(files: &LogFiles, base_offset: Offset, size_bytes: u64) -> Result<Self, LogError> {
        let file = files.open_log(base_offset)?;
        Ok(Self::new(
            file,
            files.path(base_offset, LOG),
            0,
            size_bytes,
            base_offset,
        ))
    }

    /// Switches the scan to larger chunks, for callers that need every byte.
    pub(crate) fn sequential(mut self) -> Self {
        self.chunk = SEQUENTIAL_CHUNK_BYTES;
        self
    }

    /// Where the next batch starts.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// The position at which the scan ends.
    pub(super) fn end(&self) -> u64 {
        self.end
    }

    /// The lowest valid base offset of the next batch.
    pub(crate) fn expected(&self) -> Offset {
        self.expected
    }

    /// Continues the scan with the batch at `position`, which starts at offset `expected` or above.
    pub(crate) fn seek(&mut self, position: u64, expected: Offset) {
        (self.position, self.expected) = (position, expected);
    }

    /// Whether there is no next batch.
    pub(crate) fn is_at_end(&self) -> bool {
        self.position >= self.end
    }

    /// The header of the next batch, or `None` at the end of the scan.
    ///
    /// # Errors
    /// `Corrupt` if the next bytes aren't a whole batch, or if the batch's base offset is too low. The scan's position
    /// doesn't advance then.
    pub(crate) fn next_header(&mut self) -> Result<Option<Located>, LogError> {
        if self.position >= self.end {
            return Ok(None);
        }
        let position = self.position;
        let bytes = self.bytes_at(position, BATCH_HEADER_BYTES)?;
        let header = match BatchHeader::parse(bytes) {
            Ok(header) => header,
            Err(error) => return Err(self.corrupt(error.to_string())),
        };
        if header.size_bytes() as u64 > self.end - position {
            return Err(self.corrupt(format!("a batch of {} bytes exceeds the segment", header.size_bytes())));
        }
        if header.base_offset < self.expected {
            return Err(self.corrupt(format!(
                "a batch starts at offset {}, expected at least {}",
                header.base_offset, self.expected
            )));
        }
        self.expected = header.next_offset();
        self.position += header.size_bytes() as u64;
        Ok(Some(Located { position, header }))
    }

    /// Returns the header of the next batch, after checking the batch's CRC.
    ///
    /// # Errors
    /// The errors of [`Self::next_header`], and `Corrupt` if the CRC is wrong.
    pub(crate) fn next_checked(&mut self) -> Result<Option<Located>, LogError> {
        let expected = self.expected;
        let Some(located) = self.next_header()? else {
            return Ok(None);
        };
        let bytes = self.bytes_at(located.position, located.header.size_bytes())?;
        let whole = bytes.len() == located.header.size_bytes();
        let computed = types::crc32c(bytes.get(CRC_COVERS_FROM..).unwrap_or_default());
        if !whole || computed != located.header.crc {
            self.position = located.position;
            self.expected = expected;
            let stored = located.header.crc;
            return Err(self.corrupt(format!("stored crc {stored:08x}, computed crc {computed:08x}")));
        }
        Ok(Some(located))
    }

    /// The bytes of a batch that this scan has returned.
    pub(crate) fn batch_bytes(&mut self, located: &Located) -> Result<Bytes, LogError> {
        Ok(Bytes::copy_from_slice(
            self.bytes_at(located.position, located.header.size_bytes())?,
        ))
    }

    fn corrupt(&self, reason: String) -> LogError {
        self.corrupt_at(self.position, reason)
    }

    pub(super) fn corrupt_at(&self, position: u64, reason: String) -> LogError {
        LogError::Corrupt {
            path: self.path.clone(),
            position,
            reason,
        }
    }

    /// Reads `wanted` bytes at `position`, or fewer if the file ends first.
    pub(super) fn bytes_at(&mut self, position: u64, wanted: usize) -> Result<&[u8], LogError> {
        let buffered_end = self.buffer_position + self.buffer.len() as u64;
        if position < self.buffer_position || position + wanted as u64 > buffered_end {
            let left = usize::try_from(self.end.saturating_sub(position)).unwrap_or(usize::MAX);
            // With the next header, a run of large batches is read once.
            let length = wanted.saturating_add(BATCH_HEADER_BYTES).max(self.chunk);
            self.buffer.resize(length.min(left), 0);
            let read = self
                .file
                .as_ref()
                .map_or(Ok(0), |file| file.read_at(&mut self.buffer, position));
            let read = read.during("read", &self.path)?;
            self.buffer.truncate(read);
            self.buffer_position = position;
        }
        let from = usize::try_from(position - self.buffer_position).unwrap_or(usize::MAX);
        let until = from.saturating_add(wanted).min(self.buffer.len());
        Ok(self.buffer.get(from..until).unwrap_or_default())
    }
}
