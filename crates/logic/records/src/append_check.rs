//! The checks of a client's batch before the append, as in Kafka's ProduceRequest, UnifiedLog and LogValidator.
//!
//! 1. [`Batch::check_for_append`] reads the header and the CRC.
//! 2. [`Batch::check_records`] walks the records, and decompresses them for that.
//! 3. [`Batch::into_stored`] corrects the header, and compresses the records again if the topic names another codec.
//!
//! The steps are separate, because the caller chooses a thread by the cost of each.

use bytes::Bytes;
use types::TimestampMs;

use crate::cursor::Cursor;
use crate::header::{ATTRIBUTES_AT, CRC_AT};
use crate::pack::{Bounded, pack};
use crate::unpack::Unpacker;
use crate::walk::{Visitor, walk};
use crate::{
    BATCH_HEADER_BYTES, Batch, BatchError, Compression, CompressionLevels, LOG_OVERHEAD_BYTES, MAX_DECOMPRESSED_BYTES,
    Tail, TimestampType, batches, decompression_limit,
};

/// The rules of a topic for a client's batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AppendRules {
    /// `max.message.bytes`, the limit for the whole batch, as it is sent and as it is stored.
    pub max_message_bytes: usize,
    /// `max.decompressed.message.bytes`, the limit for one record of a compressed batch.
    pub max_decompressed_record_bytes: usize,
    /// The memory that is reserved for decompression. See [`crate::Decoders`].
    pub reserved_bytes: usize,
    /// Whether `cleanup.policy` contains `compact`. Every record needs a key then.
    pub compacted: bool,
    /// `compression.type`. `None` keeps the producer's codec.
    pub compression: Option<Compression>,
    /// The levels for batches that the leader compresses.
    pub compression_levels: CompressionLevels,
    /// `message.timestamp.type`. With log append time, the producer's timestamps aren't checked.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`; `i64::MAX` means no limit.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`; `i64::MAX` means no limit.
    pub timestamp_after_max_ms: i64,
    /// The current time on the leader's clock.
    pub now: TimestampMs,
}

/// What [`Batch::check_records`] has learned about a valid batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckedRecords {
    /// The largest timestamp, or -1 if no record has one.
    pub largest_timestamp: TimestampMs,
    /// False if all records are tombstones.
    pub has_values: bool,
    /// The size of the records without compression.
    pub plain_bytes: usize,
    /// The codec in which the records must be written again. `None` if the producer's bytes can be stored.
    pub recompression: Option<Compression>,
}

impl AppendRules {
    /// The most bytes to which a batch of this size may decompress. Compacted topics have the lowest limit, because
    /// compaction changes a batch's size.
    #[must_use]
    pub fn decompression_limit(&self, batch_bytes: usize) -> usize {
        if self.compacted {
            MAX_DECOMPRESSED_BYTES
        } else {
            decompression_limit(batch_bytes)
        }
    }
}

impl Batch {
    /// Parses the batch in one partition's `records` field of a Produce request. Since Produce v3 the field must hold
    /// exactly one batch.
    ///
    /// # Errors
    /// `records` holds no batch or more than one, or the batch is truncated or has an invalid header.
    pub fn from_produce(records: &Bytes) -> Result<Self, BatchError> {
        let mut batches = batches(records, Tail::Whole);
        let batch = batches.next().ok_or(BatchError::NoBatch)??;
        if batches.remaining().is_empty() {
            Ok(batch)
        } else {
            Err(BatchError::MoreThanOneBatch)
        }
    }

    /// Checks Kafka's rules for the header of a client's batch, and the CRC.
    ///
    /// # Errors
    /// The first rule that is broken.
    pub fn check_for_append(&self, rules: &AppendRules) -> Result<(), BatchError> {
        let header = &self.header;
        if header.base_offset.0 != 0 {
            return Err(BatchError::NonZeroBaseOffset(header.base_offset.0));
        }
        if self.bytes.len() > rules.max_message_bytes {
            let (size_bytes, max_message_bytes) = (self.bytes.len(), rules.max_message_bytes);
            return Err(BatchError::MessageTooLarge {
                size_bytes,
                max_message_bytes,
            });
        }
        self.check_crc()?;
        header.compression()?;
        if header.record_count == 0 {
            return Err(BatchError::EmptyBatch);
        }
        if i64::from(header.last_offset_delta) + 1 != i64::from(header.record_count) {
            let (last_offset_delta, record_count) = (header.last_offset_delta, header.record_count);
            return Err(BatchError::InconsistentRecordCount {
                last_offset_delta,
                record_count,
            });
        }
        if header.is_control() {
            return Err(BatchError::ControlBatchFromClient);
        }
        if header.has_producer_id() && header.base_sequence < 0 {
            return Err(BatchError::InvalidSequence(header.base_sequence));
        }
        Ok(())
    }

    /// Checks every record. At most `allowance` bytes are decompressed, and `allowance` falls by that number, also if
    /// the batch is refused.
    ///
    /// # Errors
    /// The first record that can't be decoded, or all records that break a rule of the topic.
    /// [`BatchError::DecompressedTooLarge`] if the allowance is too small.
    pub fn check_records(&self, rules: &AppendRules, allowance: &mut usize) -> Result<CheckedRecords, BatchError> {
        self.visit_records(rules, allowance, None)
    }

    /// Like [`Batch::check_records`], and shows each record to `visitor`. That may hold one decompressed record in memory.
    ///
    /// # Errors
    /// As [`Batch::check_records`].
    pub fn visit_records(
        &self,
        rules: &AppendRules,
        allowance: &mut usize,
        visitor: Option<Visitor<'_>>,
    ) -> Result<CheckedRecords, BatchError> {
        let (sent, payload) = (self.header.compression()?, self.payload_bytes());
        let unpacker = Unpacker::new(sent, payload, *allowance, rules.reserved_bytes)?;
        let (walked, plain_bytes, is_unusual) = match unpacker {
            None => (
                walk(&mut Cursor::new(payload), &self.header, rules, visitor)?,
                payload.len(),
                false,
            ),
            Some(unpacker) => {
                let mut cursor = Cursor::new(unpacker);
                let walked = walk(&mut cursor, &self.header, rules, visitor);
                *allowance = allowance.saturating_sub(cursor.received_bytes());
                (walked?, cursor.position(), cursor.pieces.is_unusual())
            }
        };
        let stored = rules.compression.unwrap_or(sent);
        Ok(CheckedRecords {
            largest_timestamp: walked.largest_timestamp,
            has_values: walked.has_values,
            plain_bytes,
            recompression: (stored != sent || is_unusual).then_some(stored),
        })
    }

    /// Returns the batch as the log stores it. Most batches stay as they are. `checked` must come from this batch.
    ///
    /// MaxTimestamp is corrected, because retention and lookups by time rely on it. A delete horizon is cleared,
    /// because compaction would remove the batch's tombstones before consumers have read them.
    ///
    /// # Errors
    /// The batch is too large in the topic's codec.
    pub fn into_stored(self, checked: &CheckedRecords, rules: &AppendRules) -> Result<Self, BatchError> {
        let mut header = self.header;
        header.attributes = header.attributes.with_delete_horizon(false);
        if rules.timestamp_type == TimestampType::CreateTime {
            header.max_timestamp = checked.largest_timestamp;
        }
        let mut bytes = match checked.recompression {
            None if header == self.header => return Ok(self),
            None => self.into_mut(),
            Some(compression) => {
                let bytes = self.recompressed(compression, checked.plain_bytes, rules)?;
                header.attributes = header.attributes.with_compression(compression);
                header.batch_length = i32::try_from(bytes.len() - LOG_OVERHEAD_BYTES)
                    .map_err(|_| BatchError::Unbuildable("the batch is too large".to_owned()))?;
                Bytes::from(bytes.into_boxed_slice()).into()
            }
        };
        bytes[..BATCH_HEADER_BYTES].copy_from_slice(&header.encode());
        let crc = types::crc32c(&bytes[ATTRIBUTES_AT..]);
        bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
        Self::parse(&bytes.freeze())
    }

    /// Returns room for a header, followed by the records in `compression`.
    fn recompressed(
        &self,
        compression: Compression,
        plain_bytes: usize,
        rules: &AppendRules,
    ) -> Result<Vec<u8>, BatchError> {
        let (payload, levels) = (self.payload_bytes(), rules.compression_levels);
        let mut sink = Bounded::new(vec![0; BATCH_HEADER_BYTES], rules.max_message_bytes);
        let packed = match Unpacker::new(self.header.compression()?, payload, plain_bytes, rules.reserved_bytes)? {
            None => pack(compression, levels, plain_bytes, payload, &mut sink),
            Some(unpacker) => pack(compression, levels, plain_bytes, Cursor::new(unpacker), &mut sink),
        };
        let bytes = sink.into_bytes().ok_or(BatchError::RecompressedTooLarge {
            compression,
            max_message_bytes: rules.max_message_bytes,
        })?;
        packed.map_err(|error| BatchError::Unbuildable(format!("{compression}: {error}")))?;
        // The limit depends on the batch's size, and holds for every later reader in the broker.
        let max_bytes = rules.decompression_limit(bytes.len());
        if compression != Compression::None && plain_bytes > max_bytes {
            return Err(BatchError::DecompressedTooLarge { max_bytes });
        }
        Ok(bytes)
    }

    pub(crate) fn payload_bytes(&self) -> &[u8] {
        self.bytes.get(BATCH_HEADER_BYTES..).unwrap_or_default()
    }
}
