//! Checks a produced batch by the rules of its topic (VALID), as far as the work that a thread may do allows.
//!
//! The size of a compressed batch doesn't tell how long its check takes. So a check starts with little work, and is
//! repeated with more in another [`Place`] if that wasn't enough. Work is counted in decompressed bytes, each of which
//! takes about a nanosecond.

use records::{
    AppendRules, Batch, BatchError, CheckedRecords, Compression, DECOMPRESSED_BYTES_CEILING, Decoders, RecordView,
    TimestampType,
};
use replicas::PartitionSettings;
use schema_check::NamedIds;
use types::TimestampMs;

/// The most bytes to which all batches of one request may decompress. A small request can have thousands of batches.
pub(super) const REQUEST_DECOMPRESSED_BYTES_MAX: usize = DECOMPRESSED_BYTES_CEILING;
/// The work on the async worker for one request. Less work is done sooner than another thread is woken.
const WORKER_WORK: usize = 512 << 10;
/// The work in one turn on a light thread. It is enough for a request of the producers' default size, 1 MiB.
const LIGHT_WORK: usize = 16 << 20;
/// The async worker decompresses at most this multiple of a batch's size. Otherwise a stream of tiny requests could
/// occupy it.
const WORKER_RATIO: usize = 32;
/// The memory for decompression on the async worker. It needs no reservation, because [`WORKER_WORK`] fills only a quarter.
const WORKER_BYTES: usize = 4 * WORKER_WORK;
/// The most memory that a compressor takes.
const COMPRESSOR_BYTES: usize = 8 << 20;
/// The compression ratio that is assumed before the check.
const ASSUMED_RATIO: usize = 8;
/// Checking this many uncompressed bytes is one unit of work.
const PLAIN_BYTES_PER_WORK: usize = 4;
/// Setting up a compressor costs as much as compressing this many bytes.
const COMPRESSOR_SETUP_BYTES: usize = 2048;

/// Where a check runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// On the async worker, which serves other connections, too.
    Worker,
    /// On a thread for checks of some milliseconds.
    Light,
    /// On a thread for all longer checks.
    Heavy,
}

/// What the checks of one request may still do.
#[derive(Debug, Clone, Copy)]
pub(super) struct Budget {
    place: Place,
    /// The work that is left in this turn.
    work: usize,
    /// The bytes that the request may still decompress.
    decompressed_bytes: usize,
}

impl Budget {
    /// The budget of a new request, which starts on the async worker.
    pub(super) fn new(decompressed_bytes: usize) -> Self {
        Self {
            place: Place::Worker,
            work: WORKER_WORK,
            decompressed_bytes,
        }
    }

    pub(super) fn begin_turn(&mut self, place: Place) {
        self.place = place;
        self.work = match place {
            Place::Worker => WORKER_WORK,
            Place::Light => LIGHT_WORK,
            Place::Heavy => usize::MAX,
        };
    }
}

/// A batch whose check isn't finished.
#[derive(Debug)]
pub(super) struct BatchCheck {
    batch: Batch,
    rules: AppendRules,
    segment_bytes: u32,
    /// Set once the records have passed.
    records: Option<CheckedRecords>,
    schemas: Option<Box<SchemaCheck>>,
}

/// What the check of a batch against schemas starts from.
#[derive(Debug)]
pub(super) struct SchemaCheck {
    pub(super) named: NamedIds,
    /// The rules that the batch has passed, for a further walk.
    pub(super) rules: AppendRules,
}

/// A valid batch, as the log stores it.
#[derive(Debug)]
pub(super) struct Checked {
    pub(super) batch: Batch,
    /// Whether it has only tombstones, for a compacted topic.
    pub(super) only_deletes: bool,
    /// Set if the topic checks schemas.
    pub(super) schemas: Option<Box<SchemaCheck>>,
}

/// The result of [`BatchCheck::advance`].
#[derive(Debug)]
pub(super) enum Progress {
    /// The batch as the log stores it, or why it is refused.
    Done(Result<Checked, BatchError>),
    /// The work of this turn wasn't enough. That never happens in [`Place::Heavy`].
    Unfinished(Box<BatchCheck>),
}

impl BatchCheck {
    pub(super) fn new(batch: Batch, settings: &PartitionSettings, now: TimestampMs) -> Self {
        let rules = AppendRules {
            max_message_bytes: settings.max_message_bytes,
            max_decompressed_record_bytes: settings.max_decompressed_record_bytes,
            reserved_bytes: WORKER_BYTES,
            compacted: settings.compacted,
            compression: settings.compression,
            compression_levels: settings.compression_levels,
            timestamp_type: if settings.log_append_time {
                TimestampType::LogAppendTime
            } else {
                TimestampType::CreateTime
            },
            timestamp_before_max_ms: settings.timestamp_before_max_ms,
            timestamp_after_max_ms: settings.timestamp_after_max_ms,
            now,
        };
        Self {
            batch,
            rules,
            segment_bytes: settings.log.segment_bytes,
            records: None,
            schemas: settings
                .schemas
                .map(NamedIds::new)
                .map(|named| Box::new(SchemaCheck { named, rules })),
        }
    }

    /// Continues the check, and charges `budget` for it.
    pub(super) fn advance(mut self, budget: &mut Budget, decoders: &Decoders) -> Progress {
        if self.records.is_none() {
            match self.check(budget, decoders) {
                Ok(records) => self.records = records,
                Err(error) => return Progress::Done(Err(error)),
            }
        }
        let Some(records) = self.records else {
            return Progress::Unfinished(Box::new(self));
        };
        let effort = records
            .recompression
            .map_or(0, |codec| self.rules.compression_levels.effort(codec));
        let work = (records.plain_bytes + COMPRESSOR_SETUP_BYTES).saturating_mul(effort);
        let Some(left) = budget.work.checked_sub(work) else {
            return Progress::Unfinished(Box::new(self));
        };
        budget.work = left;
        let _room = (budget.place != Place::Worker && records.recompression.is_some())
            .then(|| decoders.reserve(self.rules.reserved_bytes + records.plain_bytes.min(COMPRESSOR_BYTES)));
        Progress::Done(self.into_stored(&records))
    }

    /// Checks header and records. Returns `None` if the work of this turn isn't enough.
    fn check(&mut self, budget: &mut Budget, decoders: &Decoders) -> Result<Option<CheckedRecords>, BatchError> {
        let size_bytes = self.batch.bytes.len();
        let least_work = match self.batch.header.compression() {
            Ok(Compression::None) | Err(_) => size_bytes / PLAIN_BYTES_PER_WORK,
            Ok(_) => size_bytes.saturating_mul(ASSUMED_RATIO),
        };
        if least_work > budget.work {
            return Ok(None);
        }
        let in_turn = match budget.place {
            Place::Worker => budget.work.min(size_bytes * WORKER_RATIO),
            Place::Light | Place::Heavy => budget.work,
        };
        budget.work -= least_work;
        self.batch.check_for_append(&self.rules)?;
        if bugs::is_planted(bugs::Bug::RecordsNotChecked) {
            return Ok(Some(CheckedRecords {
                largest_timestamp: self.batch.header.max_timestamp,
                has_values: true,
                plain_bytes: 0,
                recompression: None,
            }));
        }
        let of_batch = self.rules.decompression_limit(size_bytes);
        let limit = of_batch.min(budget.decompressed_bytes);
        let granted = limit.min(in_turn);
        let mut unused = granted;
        let (batch, rules, schemas) = (&self.batch, &mut self.rules, &mut self.schemas);
        let mut walk = |reserved_bytes| {
            (rules.reserved_bytes, unused) = (reserved_bytes, granted);
            match schemas {
                None => batch.check_records(rules, &mut unused),
                Some(schemas) => {
                    let mut visitor = |record: &RecordView<'_>| schemas.named.add(record);
                    batch.visit_records(rules, &mut unused, Some(&mut visitor))
                }
            }
        };
        let checked = if budget.place == Place::Worker || batch.header.compression() == Ok(Compression::None) {
            walk(WORKER_BYTES)
        } else {
            decoders.run(&batch.bytes, decoders.share_bytes(), walk)
        };
        let used = granted - unused;
        budget.work = budget.work.saturating_sub(used.saturating_sub(least_work));
        let is_too_large = matches!(checked, Err(BatchError::DecompressedTooLarge { .. }));
        let needs_memory = matches!(checked, Err(BatchError::NeedsMemory { .. }));
        if (is_too_large && granted < limit) || (needs_memory && budget.place == Place::Worker) {
            return Ok(None);
        }
        budget.decompressed_bytes -= used;
        if is_too_large && limit < of_batch {
            let max_bytes = REQUEST_DECOMPRESSED_BYTES_MAX;
            return Err(BatchError::RequestDecompressedTooLarge { max_bytes });
        }
        checked.map(Some)
    }

    fn into_stored(self, records: &CheckedRecords) -> Result<Checked, BatchError> {
        let batch = self.batch.into_stored(records, &self.rules)?;
        let (size_bytes, segment_bytes) = (batch.bytes.len(), self.segment_bytes);
        if u64::try_from(size_bytes).unwrap_or(u64::MAX) > u64::from(segment_bytes) {
            return Err(BatchError::LargerThanSegment {
                size_bytes,
                segment_bytes,
            });
        }
        Ok(Checked {
            batch,
            only_deletes: self.rules.compacted && !records.has_values,
            schemas: self.schemas,
        })
    }
}
