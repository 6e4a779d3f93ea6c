//! The records within a batch.
//!
//! ```text
//! length varint | attributes i8 | timestampDelta varlong | offsetDelta varint | keyLength varint | key
//!   | valueLength varint | value | headerCount varint | (keyLength varint, key, valueLength varint, value)*
//! ```

use std::iter::FusedIterator;

use bytes::Bytes;
use types::{Offset, TimestampMs};

use crate::varint::Reader;
use crate::{Batch, BatchError, BatchHeader, TimestampType, decompress, decompression_limit};

/// A record with its offset. Key and value share the buffer of the (decompressed) batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The offset in the log.
    pub offset: Offset,
    /// The create time or the log append time, depending on the batch's timestamp type.
    pub timestamp: TimestampMs,
    /// The key; `None` is null.
    pub key: Option<Bytes>,
    /// The value; `None` is a tombstone.
    pub value: Option<Bytes>,
    /// Headers in the producer's order.
    pub headers: EncodedHeaders,
}

/// The headers of a record, as they are encoded in the batch: their count, followed by the headers. They are validated
/// but not decoded, because decoded headers can take thirty times the memory. A small compressed batch could then use
/// gigabytes (RECORD-1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedHeaders(pub(crate) Bytes);

impl EncodedHeaders {
    /// Decodes the headers one by one.
    pub fn iter(&self) -> impl Iterator<Item = RecordHeader> + use<> {
        let mut reader = Reader::new(self.0.clone());
        let count = reader.varint().and_then(|count| usize::try_from(count).ok());
        (0..count.unwrap_or(0)).map_while(move |_| header(&mut reader).ok())
    }
}

/// A record's header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordHeader {
    /// The key. Kafka expects UTF-8, but doesn't check it.
    pub key: Bytes,
    /// The value; `None` is null.
    pub value: Option<Bytes>,
}

/// Iterates over a batch's records, and ends after the first error. It is an error if the batch has fewer records than
/// its header declares, or if bytes follow the last record.
#[derive(Debug, Clone)]
pub struct Records {
    header: BatchHeader,
    reader: Reader,
    index: usize,
    ended: bool,
}

impl Batch {
    /// The records, decompressed up to [`decompression_limit`]. Check the CRC first. A node uses [`Batch::stream`]
    /// instead, because this holds them all in memory.
    ///
    /// # Errors
    /// An unknown codec, an invalid payload, or too many decompressed bytes.
    pub fn records(&self) -> Result<Records, BatchError> {
        self.records_within(decompression_limit(self.bytes.len()))
    }

    /// The records, decompressed up to `max_bytes`.
    ///
    /// # Errors
    /// An unknown codec, an invalid payload, or more than `max_bytes` decompressed bytes.
    pub fn records_within(&self, max_bytes: usize) -> Result<Records, BatchError> {
        let payload = decompress(self.header.compression()?, &self.payload(), max_bytes)?;
        Ok(Records {
            header: self.header,
            reader: Reader::new(payload),
            index: 0,
            ended: false,
        })
    }
}

impl Records {
    /// The decompressed bytes of the records that are still to come. Keys, values and headers stand in them unchanged,
    /// so a search can rule out a whole batch without decoding it.
    #[must_use]
    pub fn remaining(&self) -> Bytes {
        self.reader.rest()
    }

    pub(crate) fn read_bytes(&self) -> usize {
        self.reader.position()
    }

    fn record(&mut self) -> Result<Record, &'static str> {
        let length = self
            .reader
            .varint()
            .and_then(|length| usize::try_from(length).ok())
            .ok_or("bad length")?;
        parse_record(&self.header, self.reader.take(length).ok_or("longer than the batch")?)
    }
}

/// Parses a record after its length.
pub(crate) fn parse_record(batch: &BatchHeader, body: Bytes) -> Result<Record, &'static str> {
    let mut body = Reader::new(body);
    let _attributes = body.byte().ok_or("no attributes")?;
    let timestamp_delta = body.varlong().ok_or("bad timestamp delta")?;
    let offset_delta = body.varint().ok_or("bad offset delta")?;
    if !(0..=batch.last_offset_delta).contains(&offset_delta) {
        return Err("offset outside the batch");
    }
    let key = body.nullable_bytes().ok_or("bad key length")?;
    let value = body.nullable_bytes().ok_or("bad value length")?;
    let headers = EncodedHeaders(body.rest());
    check_headers(&mut body)?;
    if body.left() > 0 {
        return Err("bytes after the last header");
    }
    let timestamp = match batch.timestamp_type() {
        TimestampType::CreateTime => batch.base_timestamp.plus_ms(timestamp_delta),
        TimestampType::LogAppendTime => batch.max_timestamp,
    };
    Ok(Record {
        offset: batch.base_offset.plus(i64::from(offset_delta)),
        timestamp,
        key,
        value,
        headers,
    })
}

fn check_headers(body: &mut Reader) -> Result<(), &'static str> {
    let count = body
        .varint()
        .and_then(|count| usize::try_from(count).ok())
        .ok_or("bad header count")?;
    // Each header takes at least two bytes, so a header count above half the remaining bytes is invalid.
    if count > body.left() / 2 {
        return Err("more headers than bytes");
    }
    for _ in 0..count {
        header(body)?;
    }
    Ok(())
}

fn header(body: &mut Reader) -> Result<RecordHeader, &'static str> {
    let key = body
        .nullable_bytes()
        .ok_or("bad header key length")?
        .ok_or("null header key")?;
    let value = body.nullable_bytes().ok_or("bad header value length")?;
    Ok(RecordHeader { key, value })
}

impl Iterator for Records {
    type Item = Result<Record, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let count = usize::try_from(self.header.record_count).unwrap_or(0);
        let read = if self.index == count {
            self.ended = true;
            if self.reader.left() == 0 {
                return None;
            }
            Err("bytes after the last record")
        } else {
            self.record()
        };
        let index = self.index;
        match read {
            Ok(record) => {
                self.index += 1;
                Some(Ok(record))
            }
            Err(reason) => {
                self.ended = true;
                Some(Err(BatchError::InvalidRecord { index, reason }))
            }
        }
    }
}

impl FusedIterator for Records {}
