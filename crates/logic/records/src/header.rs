//! The header of a record batch: its first 61 bytes, big-endian.
//!
//! ```text
//! 0           8            12           16    17  21         23              27             35            43
//! | baseOffset | batchLength | leaderEpoch | magic | crc | attributes | lastOffsetDelta | baseTimestamp | maxTimestamp
//! 43          51             53            57       61
//! | producerId | producerEpoch | baseSequence | count |  records: plain or compressed ...
//!
//! batchLength counts from byte 12; the CRC-32C covers byte 21 to the end.
//! ```

use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use crate::{Attributes, BatchError, Compression, TimestampType};

/// The size of the header.
pub const BATCH_HEADER_BYTES: usize = 61;
/// The size of the base offset and batch length fields. `batch_length` doesn't include these bytes.
pub const LOG_OVERHEAD_BYTES: usize = 12;
/// The magic byte of record batch format v2, the only format that Kafka 4 supports.
pub const MAGIC_V2: i8 = 2;
/// The sequence of a batch without a producer id.
pub const NO_SEQUENCE: i32 = -1;
/// The value that means that a record has no timestamp.
pub const NO_TIMESTAMP: TimestampMs = TimestampMs(-1);

pub(crate) const LEADER_EPOCH_AT: usize = 12;
pub(crate) const MAGIC_AT: usize = 16;
pub(crate) const CRC_AT: usize = 17;
pub(crate) const ATTRIBUTES_AT: usize = 21;
pub(crate) const MAX_TIMESTAMP_AT: usize = 35;
/// The smallest `batch_length`: that of a batch without records.
const MIN_BATCH_LENGTH: i32 = (BATCH_HEADER_BYTES - LOG_OVERHEAD_BYTES) as i32;

/// The fields of a batch header. [`BatchHeader::parse`] has checked lengths, counts and ranges.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchHeader {
    /// The offset of the first record. It is 0 in a client's batch.
    pub base_offset: Offset,
    /// The number of the batch's bytes after this field, at least 49.
    pub batch_length: i32,
    /// The epoch of the leader that appended the batch. The CRC doesn't cover it.
    pub leader_epoch: LeaderEpoch,
    /// The format version, 2.
    pub magic: i8,
    /// The CRC-32C of the attributes and everything after them.
    pub crc: u32,
    /// The attribute bits.
    pub attributes: Attributes,
    /// The last offset minus the first; at least 0.
    pub last_offset_delta: i32,
    /// The first record's timestamp, or the delete horizon of a compacted batch.
    pub base_timestamp: TimestampMs,
    /// The largest record timestamp. With log append time, it is the time of the append.
    pub max_timestamp: TimestampMs,
    /// The producer's id, or -1 if the producer isn't idempotent.
    pub producer_id: ProducerId,
    /// The producer's epoch, or -1 if the producer isn't idempotent.
    pub producer_epoch: ProducerEpoch,
    /// The sequence of the first record, or -1 if the producer isn't idempotent.
    pub base_sequence: i32,
    /// The number of records. After compaction it can be smaller than the range of offsets, or 0.
    pub record_count: i32,
}

fn array<const N: usize>(header: &[u8; BATCH_HEADER_BYTES], at: usize) -> [u8; N] {
    let mut field = [0; N];
    field.copy_from_slice(&header[at..at + N]);
    field
}

impl BatchHeader {
    /// Parses the header at the start of `bytes`. The rest of the batch may be missing.
    ///
    /// # Errors
    /// `bytes` is too short, the magic isn't 2, the length is below 49, a count is negative, or an offset is outside
    /// `0..i64::MAX`.
    pub fn parse(bytes: &[u8]) -> Result<Self, BatchError> {
        let Some(raw) = bytes.first_chunk::<BATCH_HEADER_BYTES>() else {
            // A batch in an older format may be shorter than a v2 header. Report its unsupported magic byte instead of
            // a truncated batch.
            if let Some(&magic) = bytes.get(MAGIC_AT)
                && magic as i8 != MAGIC_V2
            {
                return Err(BatchError::UnsupportedMagic(magic as i8));
            }
            return Err(BatchError::Truncated {
                needed: BATCH_HEADER_BYTES,
                available: bytes.len(),
            });
        };
        let header = Self {
            base_offset: Offset(i64::from_be_bytes(array(raw, 0))),
            batch_length: i32::from_be_bytes(array(raw, 8)),
            leader_epoch: LeaderEpoch(i32::from_be_bytes(array(raw, LEADER_EPOCH_AT))),
            magic: raw[MAGIC_AT] as i8,
            crc: u32::from_be_bytes(array(raw, CRC_AT)),
            attributes: Attributes(i16::from_be_bytes(array(raw, ATTRIBUTES_AT))),
            last_offset_delta: i32::from_be_bytes(array(raw, 23)),
            base_timestamp: TimestampMs(i64::from_be_bytes(array(raw, 27))),
            max_timestamp: TimestampMs(i64::from_be_bytes(array(raw, MAX_TIMESTAMP_AT))),
            producer_id: ProducerId(i64::from_be_bytes(array(raw, 43))),
            producer_epoch: ProducerEpoch(i16::from_be_bytes(array(raw, 51))),
            base_sequence: i32::from_be_bytes(array(raw, 53)),
            record_count: i32::from_be_bytes(array(raw, 57)),
        };
        header.check()?;
        Ok(header)
    }

    fn check(&self) -> Result<(), BatchError> {
        if self.magic != MAGIC_V2 {
            return Err(BatchError::UnsupportedMagic(self.magic));
        }
        if self.batch_length < MIN_BATCH_LENGTH {
            return Err(BatchError::InvalidBatchLength(self.batch_length));
        }
        if self.record_count < 0 {
            return Err(BatchError::InvalidRecordCount(self.record_count));
        }
        // The offset after the batch must be valid, too, so that no calculation with a valid batch's offsets overflows.
        let next = self
            .base_offset
            .0
            .checked_add(i64::from(self.last_offset_delta))
            .and_then(|last| last.checked_add(1));
        if self.base_offset.0 < 0 || self.last_offset_delta < 0 || next.is_none() {
            return Err(BatchError::InvalidOffsetRange {
                base_offset: self.base_offset.0,
                last_offset_delta: self.last_offset_delta,
            });
        }
        Ok(())
    }

    /// Encodes the header, without any checks.
    #[must_use]
    pub fn encode(&self) -> [u8; BATCH_HEADER_BYTES] {
        let mut raw = [0; BATCH_HEADER_BYTES];
        raw[0..8].copy_from_slice(&self.base_offset.0.to_be_bytes());
        raw[8..12].copy_from_slice(&self.batch_length.to_be_bytes());
        raw[12..16].copy_from_slice(&self.leader_epoch.0.to_be_bytes());
        raw[16] = self.magic as u8;
        raw[17..21].copy_from_slice(&self.crc.to_be_bytes());
        raw[21..23].copy_from_slice(&self.attributes.0.to_be_bytes());
        raw[23..27].copy_from_slice(&self.last_offset_delta.to_be_bytes());
        raw[27..35].copy_from_slice(&self.base_timestamp.0.to_be_bytes());
        raw[35..43].copy_from_slice(&self.max_timestamp.0.to_be_bytes());
        raw[43..51].copy_from_slice(&self.producer_id.0.to_be_bytes());
        raw[51..53].copy_from_slice(&self.producer_epoch.0.to_be_bytes());
        raw[53..57].copy_from_slice(&self.base_sequence.to_be_bytes());
        raw[57..61].copy_from_slice(&self.record_count.to_be_bytes());
        raw
    }

    /// The size of the whole batch, at least 61.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        usize::try_from(self.batch_length)
            .unwrap_or(0)
            .saturating_add(LOG_OVERHEAD_BYTES)
    }

    /// The offset of the last record that the batch originally had. Compaction may have removed that record.
    #[must_use]
    pub fn last_offset(&self) -> Offset {
        self.base_offset.plus(i64::from(self.last_offset_delta))
    }

    /// The offset after the batch.
    #[must_use]
    pub fn next_offset(&self) -> Offset {
        self.last_offset().next()
    }

    /// The sequence of the last record, -1 without idempotence. After `i32::MAX`, sequences continue at 0.
    #[must_use]
    pub fn last_sequence(&self) -> i32 {
        if self.base_sequence < 0 {
            return NO_SEQUENCE;
        }
        let sequence = i64::from(self.base_sequence) + i64::from(self.last_offset_delta.max(0));
        // Both numbers are below 2^31, so the sum modulo 2^31 fits.
        (sequence & i64::from(i32::MAX)) as i32
    }

    /// Whether the batch belongs to a transaction.
    #[must_use]
    pub fn is_transactional(&self) -> bool {
        self.attributes.is_transactional()
    }

    /// Whether it is a control batch.
    #[must_use]
    pub fn is_control(&self) -> bool {
        self.attributes.is_control()
    }

    /// Whether the batch comes from an idempotent or transactional producer.
    #[must_use]
    pub fn has_producer_id(&self) -> bool {
        self.producer_id.0 > ProducerId::NONE.0
    }

    /// Whether the batch's timestamps are create times or log append times.
    #[must_use]
    pub fn timestamp_type(&self) -> TimestampType {
        self.attributes.timestamp_type()
    }

    /// The largest timestamp known from the header alone. The first record's timestamp is also considered, because
    /// MaxTimestamp may be unset. A record can have a later timestamp only if the header
    /// [understates](BatchHeader::understates_timestamps) the timestamps.
    #[must_use]
    pub fn largest_timestamp(&self) -> TimestampMs {
        let has_first = self.timestamp_type() == TimestampType::CreateTime && !self.attributes.has_delete_horizon();
        if has_first {
            self.max_timestamp.max(self.base_timestamp)
        } else {
            self.max_timestamp
        }
    }

    /// Whether records may have later timestamps than the header says. Older versions of the Go client Sarama don't set
    /// MaxTimestamp. Kafka's LogValidator corrects that field at every append.
    #[must_use]
    pub fn understates_timestamps(&self) -> bool {
        self.record_count > 0 && (self.max_timestamp.0 < 0 || self.max_timestamp < self.largest_timestamp())
    }

    /// The codec of the records.
    ///
    /// # Errors
    /// [`BatchError::UnsupportedCompression`] if the attributes name an unknown codec.
    pub fn compression(&self) -> Result<Compression, BatchError> {
        self.attributes.compression()
    }

    /// The time after which the tombstones and markers of a compacted batch can be removed (KIP-534).
    #[must_use]
    pub fn delete_horizon(&self) -> Option<TimestampMs> {
        self.attributes.has_delete_horizon().then_some(self.base_timestamp)
    }
}
