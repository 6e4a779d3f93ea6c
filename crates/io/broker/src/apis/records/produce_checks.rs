//! Checks a produced batch by the rules of its topic.

use std::ops::RangeInclusive;

use bytes::Bytes;
use records::{AppendRules, Batch, BatchError, MAX_DECOMPRESSED_BYTES, RecordRules, TimestampType};
use replicas::PartitionSettings;
use types::TimestampMs;

use super::produce_failure::Failure;

/// Maximum number of invalid records that a response lists. Even a small compressed batch may contain many invalid
/// records.
pub(super) const RECORDS_NAMED_MAX: usize = 1000;
/// Maximum bytes to decompress when a refused batch's invalid records are listed for the response.
const NAMED_RECORDS_BYTES_MAX: usize = 8 << 20;

/// Decodes a partition's single batch in a Produce request, and checks the batch against the topic's configuration.
pub(super) fn check_batch(
    settings: &PartitionSettings,
    records: Option<&Bytes>,
    now: TimestampMs,
) -> Result<Batch, Failure> {
    let batch = Batch::from_produce(records.ok_or(BatchError::NoBatch)?)?;
    let rules = AppendRules {
        max_message_bytes: settings.max_message_bytes,
        timestamp_type: if settings.log_append_time {
            TimestampType::LogAppendTime
        } else {
            TimestampType::CreateTime
        },
        timestamp_before_max_ms: settings.timestamp_before_max_ms,
        timestamp_after_max_ms: settings.timestamp_after_max_ms,
        now,
    };
    let name_timestamps = |error| match error {
        BatchError::TimestampOutOfRange { earliest, latest, .. } => Failure {
            records: records_out_of_range(&batch, earliest..=latest).unwrap_or_default(),
            ..error.into()
        },
        error => error.into(),
    };
    batch.check_for_append(&rules).map_err(name_timestamps)?;
    let creates_timestamps = rules.timestamp_type == TimestampType::CreateTime;
    let largest = if settings.compacted {
        let record_rules = RecordRules {
            compacted: true,
            max_decompressed_bytes: MAX_DECOMPRESSED_BYTES,
        };
        match batch.check_records(&rules, &record_rules) {
            Err(error @ BatchError::MissingKey { .. }) => {
                return Err(Failure {
                    records: keyless_records(&batch)?,
                    ..error.into()
                });
            }
            checked => checked.map_err(name_timestamps)?,
        }
    } else if creates_timestamps && batch.header.understates_timestamps() {
        batch
            .check_timestamps(&rules, MAX_DECOMPRESSED_BYTES)
            .map_err(name_timestamps)?
    } else {
        batch.header.max_timestamp
    };
    let (size_bytes, segment_bytes) = (batch.bytes.len(), settings.log.segment_bytes);
    if u64::try_from(size_bytes).unwrap_or(u64::MAX) > u64::from(segment_bytes) {
        return Err(BatchError::LargerThanSegment {
            size_bytes,
            segment_bytes,
        }
        .into());
    }
    if creates_timestamps && largest != batch.header.max_timestamp {
        // Corrects the header's maximum timestamp, because retention, compaction and lookups by timestamp rely on it.
        return Ok(batch.with_max_timestamp(largest)?);
    }
    Ok(batch)
}

/// Lists the records without a key, at most [`RECORDS_NAMED_MAX`]. With this list, the producer can retry the valid
/// records of the batch.
fn keyless_records(batch: &Batch) -> Result<Vec<(usize, String)>, BatchError> {
    let records = batch.records_within(MAX_DECOMPRESSED_BYTES)?.enumerate();
    let keyless = records.filter(|(_, record)| record.as_ref().is_ok_and(|record| record.key.is_none()));
    let named = keyless.map(|(index, _)| (index, BatchError::MissingKey { index }.to_string()));
    Ok(named.take(RECORDS_NAMED_MAX).collect())
}

/// The records whose timestamps the topic refuses. At most [`RECORDS_NAMED_MAX`].
fn records_out_of_range(batch: &Batch, taken: RangeInclusive<i64>) -> Result<Vec<(usize, String)>, BatchError> {
    let (earliest, latest) = (*taken.start(), *taken.end());
    let records = batch.records_within(NAMED_RECORDS_BYTES_MAX)?.enumerate();
    let named = records.filter_map(|(index, record)| {
        let timestamp = record.ok()?.timestamp.0;
        let error = BatchError::TimestampOutOfRange {
            timestamp,
            earliest,
            latest,
        };
        (!taken.contains(&timestamp)).then(|| (index, error.to_string()))
    });
    Ok(named.take(RECORDS_NAMED_MAX).collect())
}
