//! Checks every record of a client's batch in one pass, without a copy or an allocation for each (VALID).
//!
//! The walk accepts a record only if the Java consumer and librdkafka read the same from it. `record` has the format.

use types::TimestampMs;

use crate::cursor::{Cursor, Pieces};
use crate::{AppendRules, BatchError, BatchHeader, Compression, NO_TIMESTAMP, RecordFault, TimestampType};

/// The most records that a refusal names. Even a small compressed batch may contain very many faulty records.
pub const RECORDS_NAMED_MAX: usize = 1000;

/// The fields of a record that a topic's rules concern.
struct Fields {
    timestamp: TimestampMs,
    has_key: bool,
}

/// Returns the largest timestamp, or [`NO_TIMESTAMP`] if no record has one.
pub(crate) fn walk<P: Pieces>(
    cursor: &mut Cursor<P>,
    header: &BatchHeader,
    rules: &AppendRules,
) -> Result<TimestampMs, BatchError> {
    let max_record_bytes = match header.compression()? {
        Compression::None => usize::MAX,
        _ => rules.max_decompressed_record_bytes,
    };
    let invalid = |cursor: &mut Cursor<P>, index, reason| {
        let error = BatchError::InvalidRecord { index, reason };
        cursor.failure.take().unwrap_or(error)
    };
    let count = usize::try_from(header.record_count).unwrap_or(0);
    let mut largest = NO_TIMESTAMP;
    let (mut named, mut has_invalid_timestamp) = (Vec::new(), false);
    for index in 0..count {
        let fields = match record(cursor, header, index, max_record_bytes) {
            Ok(fields) => fields,
            Err(reason) => return Err(invalid(cursor, index, reason)),
        };
        largest = largest.max(fields.timestamp);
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
        return Ok(largest);
    }
    Err(BatchError::RefusedRecords {
        named,
        has_invalid_timestamp,
    })
}

#[inline]
fn record<P: Pieces>(
    cursor: &mut Cursor<P>,
    header: &BatchHeader,
    index: usize,
    max_bytes: usize,
) -> Result<Fields, &'static str> {
    let length = cursor.varint().ok_or("it is missing, or its length is no varint")?;
    let length = usize::try_from(length).map_err(|_| "its length is negative")?;
    if length > max_bytes {
        return Err("it is larger than max.decompressed.message.bytes");
    }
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
    let has_key = skip_nullable(cursor, end).ok_or("bad key length")?;
    skip_nullable(cursor, end).ok_or("bad value length")?;
    let headers = cursor.varint().filter(|count| *count >= 0).ok_or("bad header count")?;
    for _ in 0..headers {
        if !skip_nullable(cursor, end).ok_or("bad header key length")? {
            return Err("a header's key is null");
        }
        skip_nullable(cursor, end).ok_or("bad header value length")?;
    }
    if cursor.position() != end {
        return Err("its length isn't that of its fields");
    }
    Ok(Fields {
        timestamp: TimestampMs(timestamp),
        has_key,
    })
}

/// Skips a length and that many bytes, which must not pass `end`. Returns false for null. Only -1 is null: Java takes
/// any negative length for null, but librdkafka fails.
#[inline]
fn skip_nullable<P: Pieces>(cursor: &mut Cursor<P>, end: usize) -> Option<bool> {
    let length = cursor.varint()?;
    let left = end.checked_sub(cursor.position())?;
    if length == -1 {
        return Some(false);
    }
    cursor.skip(usize::try_from(length).ok().filter(|length| *length <= left)?)?;
    Some(true)
}

/// The first rule of the topic that a record breaks, in the order of Kafka's LogValidator.
#[inline]
fn fault(fields: &Fields, header: &BatchHeader, rules: &AppendRules) -> Option<RecordFault> {
    if rules.compacted && !fields.has_key {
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
