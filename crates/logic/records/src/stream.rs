//! Reads the records of a stored batch one by one, so that the memory doesn't depend on the decompressed size.

use std::io::Read as _;

use crate::cursor::Cursor;
use crate::decoders::{first_bytes, next_bytes, record_bytes};
use crate::record::parse_record;
use crate::unpack::Unpacker;
use crate::{Batch, BatchError, Compression, Decoders, Record, Records, decompression_limit};

/// Iterates like [`Records`]. It holds a reservation of its [`Decoders`] until it is dropped (RECORD-5).
pub struct RecordStream<'a> {
    batch: &'a Batch,
    decoders: &'a Decoders,
    /// `None` before the first read with `reserved_bytes`.
    source: Option<Source<'a>>,
    room: Option<Box<dyn Send>>,
    reserved_bytes: usize,
    /// Whether [`Unpacker`] has refused the payload. Releases without that check have stored such batches.
    is_irregular: bool,
    index: usize,
    position: usize,
    has_ended: bool,
}

enum Source<'a> {
    Whole(Records),
    Pieces(Cursor<Unpacker<'a>>),
}

impl Batch {
    /// The records, decompressed within the memory of `decoders`. Check the CRC first.
    #[must_use]
    pub fn stream<'a>(&'a self, decoders: &'a Decoders) -> RecordStream<'a> {
        RecordStream {
            batch: self,
            decoders,
            source: None,
            room: None,
            reserved_bytes: first_bytes(&self.bytes),
            is_irregular: false,
            index: 0,
            position: 0,
            has_ended: false,
        }
    }
}

impl std::fmt::Debug for RecordStream<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RecordStream")
            .field("index", &self.index)
            .finish_non_exhaustive()
    }
}

impl<'a> RecordStream<'a> {
    /// The decompressed size of the records so far.
    #[must_use]
    pub fn read_bytes(&self) -> usize {
        self.position
    }

    /// Reserves the memory, and skips the records that were read with less.
    fn open(&mut self) -> Result<Source<'a>, BatchError> {
        let (batch, bytes) = (self.batch, self.reserved_bytes);
        let (compression, limit) = (batch.header.compression()?, decompression_limit(batch.bytes.len()));
        if compression != Compression::None {
            drop(self.room.take());
            self.room = self.decoders.reserve(bytes);
        }
        if !self.is_irregular
            && let Some(unpacker) = Unpacker::new(compression, batch.payload_bytes(), limit, bytes)?
        {
            let mut cursor = Cursor::new(unpacker);
            cursor.skip(self.position);
            return Ok(Source::Pieces(cursor));
        }
        let mut records = match batch.records_within(limit.min(bytes / 2)) {
            Err(BatchError::DecompressedTooLarge { .. }) if bytes / 2 < limit => Err(BatchError::NeedsMemory { bytes }),
            records => records,
        }?;
        records
            .by_ref()
            .take(self.index)
            .try_for_each(|record| record.map(drop))?;
        Ok(Source::Whole(records))
    }

    fn read(&mut self) -> Result<Option<Record>, BatchError> {
        if self.source.is_none() {
            self.source = Some(self.open()?);
        }
        let cursor = match &mut self.source {
            Some(Source::Pieces(cursor)) => cursor,
            Some(Source::Whole(records)) => {
                let record = records.next().transpose();
                self.position = records.read_bytes();
                return record;
            }
            None => return Ok(None),
        };
        let (header, index) = (&self.batch.header, self.index);
        let invalid = |cursor: &mut Cursor<_>, reason| {
            let error = BatchError::InvalidRecord { index, reason };
            cursor.failure.take().unwrap_or(error)
        };
        if index == usize::try_from(header.record_count).unwrap_or(0) {
            let is_over = cursor.byte().is_none() && cursor.failure.is_none();
            return is_over
                .then_some(None)
                .ok_or_else(|| invalid(cursor, "bytes after the last record"));
        }
        let length = cursor.varint().and_then(|length| usize::try_from(length).ok());
        let length = length.ok_or_else(|| invalid(cursor, "bad length"))?;
        if length > record_bytes(self.reserved_bytes) {
            // A false length must not reserve anything.
            cursor
                .skip(length)
                .ok_or_else(|| invalid(cursor, "longer than the batch"))?;
            let bytes = self.reserved_bytes;
            return Err(BatchError::NeedsMemory { bytes });
        }
        let mut body = vec![0; length];
        let read = cursor.read_exact(&mut body);
        read.map_err(|_| invalid(cursor, "longer than the batch"))?;
        self.position = cursor.position();
        let record = parse_record(header, body.into());
        record.map(Some).map_err(|reason| invalid(cursor, reason))
    }
}

impl Iterator for RecordStream<'_> {
    type Item = Result<Record, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        while !self.has_ended {
            match self.read() {
                Err(BatchError::NeedsMemory { .. }) if self.reserved_bytes < self.decoders.most_bytes() => {
                    self.reserved_bytes = next_bytes(self.reserved_bytes).min(self.decoders.most_bytes());
                }
                Err(BatchError::Decompression { .. }) if !self.is_irregular => self.is_irregular = true,
                read => {
                    self.index += 1;
                    self.has_ended = !matches!(read, Ok(Some(_)));
                    return read.transpose();
                }
            }
            self.source = None;
        }
        None
    }
}
