//! Writes the fields that the leader sets in a batch.
//!
//! The CRC doesn't cover base offset and leader epoch, so an append needn't read the payload. The CRC does cover the
//! timestamps. The leader changes them, and computes a new CRC, only with `message.timestamp.type=LogAppendTime` or to
//! correct a wrong MaxTimestamp.

use types::{LeaderEpoch, Offset, TimestampMs};

use crate::header::{ATTRIBUTES_AT, CRC_AT, LEADER_EPOCH_AT, MAX_TIMESTAMP_AT};
use crate::{BatchError, BatchHeader, TimestampType};

/// Sets base offset and leader epoch of the first batch in `batch`.
///
/// # Errors
/// As [`BatchHeader::parse`], or offsets that overflow. In both cases nothing is written.
pub fn stamp(batch: &mut [u8], base_offset: Offset, leader_epoch: LeaderEpoch) -> Result<(), BatchError> {
    let header = BatchHeader::parse(batch)?;
    let ends = base_offset
        .0
        .checked_add(i64::from(header.last_offset_delta))
        .and_then(|last| last.checked_add(1));
    if base_offset.0 < 0 || ends.is_none() {
        let last_offset_delta = header.last_offset_delta;
        return Err(BatchError::InvalidOffsetRange {
            base_offset: base_offset.0,
            last_offset_delta,
        });
    }
    batch[..8].copy_from_slice(&base_offset.0.to_be_bytes());
    batch[LEADER_EPOCH_AT..LEADER_EPOCH_AT + 4].copy_from_slice(&leader_epoch.0.to_be_bytes());
    Ok(())
}

/// Sets the timestamp of all records to `now` (`message.timestamp.type=LogAppendTime`), and updates the CRC. Check the
/// old CRC first, because a recomputed CRC would hide any corruption.
///
/// # Errors
/// As [`BatchHeader::parse`], and [`BatchError::Truncated`] if the batch isn't complete. In both cases nothing is
/// written.
pub fn stamp_log_append_time(batch: &mut [u8], now: TimestampMs) -> Result<(), BatchError> {
    stamp_timestamps(batch, TimestampType::LogAppendTime, now)
}

/// Sets MaxTimestamp and updates the CRC. Check the old CRC first, because a recomputed CRC would hide any corruption.
///
/// # Errors
/// As [`stamp_log_append_time`].
pub fn stamp_max_timestamp(batch: &mut [u8], largest: TimestampMs) -> Result<(), BatchError> {
    stamp_timestamps(batch, TimestampType::CreateTime, largest)
}

fn stamp_timestamps(batch: &mut [u8], meaning: TimestampType, largest: TimestampMs) -> Result<(), BatchError> {
    let header = BatchHeader::parse(batch)?;
    let available = batch.len();
    let needed = header.size_bytes();
    let batch = batch
        .get_mut(..needed)
        .ok_or(BatchError::Truncated { needed, available })?;
    let attributes = header.attributes.with_timestamp_type(meaning);
    batch[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.0.to_be_bytes());
    batch[MAX_TIMESTAMP_AT..MAX_TIMESTAMP_AT + 8].copy_from_slice(&largest.0.to_be_bytes());
    let crc = types::crc32c(&batch[ATTRIBUTES_AT..]);
    batch[CRC_AT..CRC_AT + 4].copy_from_slice(&crc.to_be_bytes());
    Ok(())
}
