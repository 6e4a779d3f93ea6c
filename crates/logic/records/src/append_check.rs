//! The checks of a client's batch before the append, as in Kafka's ProduceRequest, UnifiedLog and LogValidator.
//!
//! - [`Batch::check_for_append`] reads the header and the CRC, never the payload.
//! - [`Batch::check_records`] decodes every record, for compacted topics.
//! - [`Batch::check_timestamps`] decodes every record if the header's timestamps may be too low.
//!
//! The last two functions return the largest timestamp, and [`Batch::with_max_timestamp`] writes it to the header. If a
//! batch needs neither function, Klamm checks only the base and maximum timestamp in its header. Kafka checks the
//! timestamp of each record.

use bytes::Bytes;
use types::TimestampMs;

use crate::{Batch, BatchError, NO_TIMESTAMP, Tail, TimestampType, batches};

/// The rules of a topic for a client's batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AppendRules {
    /// `max.message.bytes`, the limit for the whole batch.
    pub max_message_bytes: usize,
    /// `message.timestamp.type`. With log append time, the producer's timestamps aren't checked.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`; `i64::MAX` means no limit.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`; `i64::MAX` means no limit.
    pub timestamp_after_max_ms: i64,
    /// The current time on the leader's clock.
    pub now: TimestampMs,
}

/// The topic's rules that can be checked only by decoding the batch's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordRules {
    /// Whether `cleanup.policy` contains `compact`.
    pub compacted: bool,
    /// The limit for the decompressed batch.
    pub max_decompressed_bytes: usize,
}

impl AppendRules {
    fn check_timestamp(&self, timestamp: TimestampMs) -> Result<(), BatchError> {
        if self.timestamp_type == TimestampType::LogAppendTime || timestamp == NO_TIMESTAMP {
            return Ok(());
        }
        let earliest = self.now.0.saturating_sub(self.timestamp_before_max_ms);
        let latest = self.now.0.saturating_add(self.timestamp_after_max_ms);
        if (earliest..=latest).contains(&timestamp.0) {
            Ok(())
        } else {
            Err(BatchError::TimestampOutOfRange {
                timestamp: timestamp.0,
                earliest,
                latest,
            })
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

    /// Checks Kafka's rules for a client's batch, including the CRC. Cheap checks come first.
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
        if header.timestamp_type() == TimestampType::LogAppendTime {
            return Err(BatchError::LogAppendTimeFromClient);
        }
        rules.check_timestamp(header.base_timestamp)?;
        if header.understates_timestamps() {
            // The header's MaxTimestamp may be too low, so the caller must check each record with `check_timestamps`.
            return Ok(());
        }
        rules.check_timestamp(header.max_timestamp)
    }

    /// Checks the timestamp of every record. Returns the largest, or [`NO_TIMESTAMP`] if no record has one.
    ///
    /// # Errors
    /// A payload that can't be decoded, or a timestamp out of range.
    pub fn check_timestamps(
        &self,
        rules: &AppendRules,
        max_decompressed_bytes: usize,
    ) -> Result<TimestampMs, BatchError> {
        let mut largest = NO_TIMESTAMP;
        for record in self.records_within(max_decompressed_bytes)? {
            let timestamp = record?.timestamp;
            rules.check_timestamp(timestamp)?;
            largest = largest.max(timestamp);
        }
        Ok(largest)
    }

    /// Checks every record: the number of records, consecutive offsets, timestamps in range, and the keys that a
    /// compacted topic needs. Returns the largest timestamp, like [`Batch::check_timestamps`].
    ///
    /// # Errors
    /// The first record that breaks a rule.
    pub fn check_records(&self, rules: &AppendRules, record_rules: &RecordRules) -> Result<TimestampMs, BatchError> {
        let mut largest = NO_TIMESTAMP;
        for (index, record) in self.records_within(record_rules.max_decompressed_bytes)?.enumerate() {
            let record = record?;
            if record.offset != self.header.base_offset.plus(i64::try_from(index).unwrap_or(i64::MAX)) {
                return Err(BatchError::InvalidRecord {
                    index,
                    reason: "offsets aren't consecutive",
                });
            }
            if record_rules.compacted && record.key.is_none() {
                return Err(BatchError::MissingKey { index });
            }
            rules.check_timestamp(record.timestamp)?;
            largest = largest.max(record.timestamp);
        }
        Ok(largest)
    }
}
