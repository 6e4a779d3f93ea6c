//! Checks every record of a client's batch in one pass, without a copy or an allocation for each (VALID).
//!
//! The walk accepts a record only if the Java consumer and librdkafka read the same from it. `record` has the format.

use std::ops::Range;

use types::TimestampMs;

use crate::cursor::{Cursor, Pieces};
use crate::decoders::record_bytes;
use crate::{AppendRules, BatchError, BatchHeader, Compression, NO_TIMESTAMP, RecordFault, TimestampType};

/// The most records that a refusal names. Even a small compressed batch may contain very many faulty records.
pub const RECORDS_NAMED_MAX: usize = 1000;

/// The fields of a record that a topic's rules concern. The numbers are positions of the cursor.
struct Fields {
    timestamp: TimestampMs,
    key: Option<Range<usize>>,
    value: Option<Range<usize>>,
    headers_at: usize,
}

/// A well-formed record, as the walk passes it.
#[derive(Debug, Clone, Copy)]
pub struct RecordView<'a> {
    /// The position in the batch.
    pub index: usize,
    /// The key; `None` is null.
    pub key: Option<&'a [u8]>,
    /// The value; `None` is a tombstone.
    pub value: Option<&'a [u8]>,
    /// The headers, after their count.
    headers: &'a [u8],
}

impl<'a> RecordView<'a> {
    /// Whether the record has any header.
    #[inline]
    #[must_use]
    pub fn has_headers(&self) -> bool {
        !self.headers.is_empty()
    }

    /// The value of the last header with this name, unless it is null.
    #[inline]
    #[must_use]
    pub fn last_header(&self, name: &str) -> Option<&'a [u8]> {
        let (mut cursor, end, mut found) = (Cursor::new(self.headers), self.headers.len(), None);
        while cursor.position() < end {
            let (key, value) = (skip_nullable(&mut cursor, end)??, skip_nullable(&mut cursor, end)?);
            if self.headers.get(key)? == name.as_bytes() {
                found = value;
            }
        }
        self.headers.get(found?)
    }
}

/// Sees each record of a batch during its check.
pub type Visitor<'a> = &'a mut dyn FnMut(&RecordView<'_>);

/// Whether a record in these decompressed bytes of a stored batch passes `test`. `None` if they are malformed. A search
/// uses this to rule out a batch, at a fraction of the cost of [`crate::Records`].
pub fn any_record(payload: &[u8], mut test: impl FnMut(&RecordView<'_>) -> bool) -> Option<bool> {
    let (mut cursor, mut index) = (Cursor::new(payload), 0);
    while cursor.position() < payload.len() {
        let length = record_length(&mut cursor, payload.len()).ok()?;
        let end = cursor.position() + length;
        let (_attributes, _timestamp, _offset) = (cursor.byte()?, cursor.varlong()?, cursor.varint()?);
        let (key, value) = (skip_nullable(&mut cursor, end)?, skip_nullable(&mut cursor, end)?);
        let _header_count = cursor.varint()?;
        let view = RecordView {
            index,
            key: key.and_then(|range| payload.get(range)),
            value: value.and_then(|range| payload.get(range)),
            headers: payload.get(cursor.position()..end)?,
        };
        if test(&view) {
            return Some(true);
        }
        cursor.skip(view.headers.len())?;
        index += 1;
    }
    Some(false)
}

/// What a walk has learned about valid records.
pub(crate) struct Walked {
    /// [`NO_TIMESTAMP`] if no record has one.
    pub(crate) largest_timestamp: TimestampMs,
    pub(crate) has_values: bool,
}

pub(crate) fn walk<P: Pieces>(
    cursor: &mut Cursor<P>,
    header: &BatchHeader,
    rules: &AppendRules,
    mut visitor: Option<Visitor<'_>>,
) -> Result<Walked, BatchError> {
    // Later readers hold each record in memory, also if this walk doesn't.
    let (max_record_bytes, reserved_record_bytes) = match header.compression()? {
        Compression::None => (usize::MAX, usize::MAX),
        _ => (rules.max_decompressed_record_bytes, record_bytes(rules.reserved_bytes)),
    };
    let invalid = |cursor: &mut Cursor<P>, index, reason| {
        let error = BatchError::InvalidRecord { index, reason };
        cursor.failure.take().unwrap_or(error)
    };
    let count = usize::try_from(header.record_count).unwrap_or(0);
    let (mut largest, mut has_values) = (NO_TIMESTAMP, false);
    let (mut named, mut has_invalid_timestamp) = (Vec::new(), false);
    let mut joined = Vec::new();
    for index in 0..count {
        let read = match (record_length(cursor, max_record_bytes), &mut visitor) {
            (Ok(length), _) if length > reserved_record_bytes => match cursor.skip(length) {
                Some(()) => {
                    let bytes = rules.reserved_bytes;
                    return Err(BatchError::NeedsMemory { bytes });
                }
                None => Err("it is longer than the batch"),
            },
            (Ok(length), None) => record(cursor, header, index, length),
            (Ok(length), Some(visitor)) => match cursor.slice(length, &mut joined) {
                Some(body) => visit(body, header, index, &mut **visitor),
                None => Err("it is longer than the batch"),
            },
            (Err(reason), _) => Err(reason),
        };
        let fields = match read {
            Ok(fields) => fields,
            Err(reason) => return Err(invalid(cursor, index, reason)),
        };
        largest = largest.max(fields.timestamp);
        has_values |= fields.value.is_some();
        if let Some(fault) = fault(&fields, header, rules) {
            has_invalid_timestamp |= fault != RecordFault::MissingKey;
            if named.len() < RECORDS_NAMED_MAX {
                named.push((index, fault));
            }
        }
    }
    // Reading to the end also makes the codec check its trailer.
    if cursor.byte().is_some() || cursor.failure.is_some() {
        return Err(invalid(
            cursor,
            count,
            "bytes follow the last record that the header counts",
        ));
    }
    if named.is_empty() {
        return Ok(Walked {
            largest_timestamp: largest,
            has_values,
        });
    }
    Err(BatchError::RefusedRecords {
        named,
        has_invalid_timestamp,
    })
}

#[inline]
fn visit(body: &[u8], header: &BatchHeader, index: usize, visitor: Visitor<'_>) -> Result<Fields, &'static str> {
    let fields = record(&mut Cursor::new(body), header, index, body.len())?;
    visitor(&RecordView {
        index,
        key: fields.key.clone().and_then(|range| body.get(range)),
        value: fields.value.clone().and_then(|range| body.get(range)),
        headers: body.get(fields.headers_at..).unwrap_or_default(),
    });
    Ok(fields)
}

#[inline]
fn record_length<P: Pieces>(cursor: &mut Cursor<P>, max_bytes: usize) -> Result<usize, &'static str> {
    let length = cursor.varint().ok_or("it is missing, or its length is no varint")?;
    let length = usize::try_from(length).map_err(|_| "its length is negative")?;
    if length > max_bytes {
        return Err("it is larger than max.decompressed.message.bytes");
    }
    Ok(length)
}

/// Always inlined, so that a walk without a visitor doesn't compute the positions.
#[inline(always)]
fn record<P: Pieces>(
    cursor: &mut Cursor<P>,
    header: &BatchHeader,
    index: usize,
    length: usize,
) -> Result<Fields, &'static str> {
    let end = cursor.position().saturating_add(length);
    let _attributes = cursor.byte().ok_or("it has no attributes")?;
    let timestamp = cursor
        .varlong()
        .and_then(|delta| header.base_timestamp.0.checked_add(delta))
        .ok_or("bad timestamp delta")?;
    let offset_delta = cursor.varint().ok_or("bad offset delta")?;
    if usize::try_from(offset_delta) != Ok(index) {
        return Err("its offset delta isn't its position in the batch");
    }
    let key = skip_nullable(cursor, end).ok_or("bad key length")?;
    let value = skip_nullable(cursor, end).ok_or("bad value length")?;
    let headers = cursor.varint().filter(|count| *count >= 0).ok_or("bad header count")?;
    let headers_at = cursor.position();
    for _ in 0..headers {
        if skip_nullable(cursor, end).ok_or("bad header key length")?.is_none() {
            return Err("a header's key is null");
        }
        skip_nullable(cursor, end).ok_or("bad header value length")?;
    }
    if cursor.position() != end {
        return Err("its length isn't that of its fields");
    }
    Ok(Fields {
        timestamp: TimestampMs(timestamp),
        key,
        value,
        headers_at,
    })
}

/// Skips a length and that many bytes, which must not pass `end`. Returns their positions, unless they are null. Only -1
/// is null: Java takes any negative length for null, but librdkafka fails.
#[inline(always)]
fn skip_nullable<P: Pieces>(cursor: &mut Cursor<P>, end: usize) -> Option<Option<Range<usize>>> {
    let length = cursor.varint()?;
    let start = cursor.position();
    let left = end.checked_sub(start)?;
    if length == -1 {
        return Some(None);
    }
    cursor.skip(usize::try_from(length).ok().filter(|length| *length <= left)?)?;
    Some(Some(start..cursor.position()))
}

/// The first rule of the topic that a record breaks, in the order of Kafka's LogValidator.
#[inline]
fn fault(fields: &Fields, header: &BatchHeader, rules: &AppendRules) -> Option<RecordFault> {
    if rules.compacted && fields.key.is_none() {
        return Some(RecordFault::MissingKey);
    }
    if header.timestamp_type() == TimestampType::LogAppendTime {
        return Some(RecordFault::LogAppendTime);
    }
    if rules.timestamp_type == TimestampType::LogAppendTime || fields.timestamp == NO_TIMESTAMP {
        return None;
    }
    let earliest = rules.now.0.saturating_sub(rules.timestamp_before_max_ms);
    let latest = rules.now.0.saturating_add(rules.timestamp_after_max_ms);
    let timestamp = fields.timestamp.0;
    (!(earliest..=latest).contains(&timestamp)).then_some(RecordFault::TimestampOutOfRange {
        timestamp,
        earliest,
        latest,
    })
}
