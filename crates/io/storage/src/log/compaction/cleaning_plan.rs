//! Decides when a compaction pass is due, and which segments it covers.

use std::hash::RandomState;

use partition::compaction::{CompactionPass, LastOffsets};
use partition::transaction_compaction::TransactionCompaction;
use types::{Offset, TimestampMs};

use crate::log::Log;
use crate::log::compaction::cleaning::{Cleaning, Source, Stage};
use crate::log::segment_ages::cleanable_before;
use crate::log_config::CompactionConfig;
use crate::segment::ClosedSegment;

const MILLION: u128 = 1_000_000;

/// The input that the broker supplies for planning a compaction pass.
#[derive(Debug, Clone, Copy)]
pub struct CleaningInput {
    /// The current time.
    pub now: TimestampMs,
    /// The partition's high watermark. Compaction stays below it.
    pub high_watermark: Offset,
    /// Whether all replicas of the partition are in the ISR. If not, compaction keeps all tombstones and markers.
    pub all_in_sync: bool,
    /// The recovery point in the directory's checkpoint file. Recovery at startup scans the log from this offset.
    pub checkpointed: Offset,
    /// The memory limit for the map of keys to their last offsets, in bytes.
    pub key_bytes_max: usize,
}

impl Log {
    /// The first offset that isn't compacted yet.
    #[must_use]
    pub fn first_dirty_offset(&self) -> Offset {
        let first_dirty = self.cleaner.first_dirty();
        first_dirty.max(self.log_start_offset).min(self.log_end_offset)
    }

    /// Returns [`Log::first_dirty_offset`] if it may be checkpointed (CLEAN-6). Returns `None` if nothing is compacted,
    /// or if a power cut could still undo the compaction.
    #[must_use]
    pub fn cleaned_up_to(&self) -> Option<Offset> {
        let cleaned = self.first_dirty_offset();
        let is_durable = self.durability.are_names_synced(self.cleaner.names_version());
        (cleaned > self.log_start_offset && is_durable).then_some(cleaned)
    }

    /// Restores the first dirty offset from `cleaner-offset-checkpoint`. If that offset is outside the log, the whole
    /// log is treated as dirty.
    pub fn set_first_dirty_offset(&mut self, offset: Offset) {
        let within = offset >= self.log_start_offset && offset <= self.log_end_offset;
        let first_dirty = if within { offset } else { self.log_start_offset };
        self.cleaner.set_first_dirty(first_dirty);
        self.replace_missing_horizon(first_dirty);
    }

    /// Whether the active segment has reached [`CompactionConfig::roll_bytes`]. If so, the caller should roll and sync
    /// it, so that it can be compacted.
    #[must_use]
    pub fn wants_roll_for_cleaning(&self, high_watermark: Offset) -> bool {
        let limit = self.config.compaction.as_ref().and_then(|config| config.roll_bytes);
        let active = self.segments.active();
        limit.is_some_and(|limit| active.size_bytes >= limit) && high_watermark > active.base_offset
    }

    /// Plans a compaction pass if one is due, without reading any file. A segment whose age hasn't been read from disk
    /// yet is treated as too young to compact. So run [`Log::ages_for_cleaning`] first.
    #[must_use]
    pub fn plan_cleaning(&self, input: CleaningInput) -> Option<Cleaning> {
        let rules = self.config.compaction.as_ref().filter(|_| !self.is_poisoned())?;
        let segments = self.cleanable_segments(rules, input);
        let first_dirty = self.first_dirty_offset();
        let (dirty, clean): (Vec<Source>, Vec<Source>) =
            segments.iter().copied().partition(|segment| segment.end > first_dirty);
        let (first, end) = dirty.first().zip(dirty.last().map(|last| last.end))?;
        let size = |segments: &[Source]| {
            segments
                .iter()
                .map(|segment| u128::from(segment.size_bytes))
                .sum::<u128>()
        };
        let (dirty_bytes, clean_bytes) = (size(&dirty), size(&clean));
        let limit = u128::from(rules.min_dirty_millionths) * (dirty_bytes + clean_bytes);
        if dirty_bytes * MILLION <= limit && !self.is_overdue(first.base_offset, rules, input.now) {
            return None;
        }
        let last_of_producers = self.producers.states().entries().filter_map(|entry| {
            let last = entry.last_batch()?;
            Some((entry.producer_id, last.last_offset))
        });
        let aborted = self.aborted_transactions(self.segments.first_base_offset(), end);
        let spans = aborted
            .iter()
            .map(|entry| (entry.producer_id, entry.first_offset..entry.last_offset));
        Some(Cleaning {
            transactions: TransactionCompaction::new(spans, self.producers.states(), input.all_in_sync),
            aborted,
            files: self.files.clone(),
            version: self.durability.version().clone(),
            config: self.config().clone(),
            epochs: self.epochs().to_vec(),
            first_dirty,
            pass: CompactionPass {
                last: LastOffsets::new(RandomState::new(), RandomState::new(), input.key_bytes_max),
                end,
                now: input.now,
                delete_retention_ms: rules.delete_retention_ms,
                all_in_sync: input.all_in_sync,
            },
            last_of_producers: last_of_producers.collect(),
            // Skip the already compacted segments, because keys are collected only from the dirty ones.
            done: clean.len(),
            segments,
            stage: Stage::Note(None),
        })
    }

    /// Marks the log as compacted up to `end`. That offset can be checkpointed after the next flush.
    pub fn on_cleaned(&mut self, cleaning: &Cleaning, end: Offset) {
        if self.is_cleaned_by(cleaning) {
            self.cleaner.on_cleaned(end, self.durability.names_version());
        }
    }

    /// Whether the compaction pass is still valid. A truncation or a move to another log directory makes it invalid.
    #[must_use]
    pub fn is_cleaned_by(&self, cleaning: &Cleaning) -> bool {
        *self.durability.version() == cleaning.version
    }

    /// The closed segments that may be compacted (CLEAN-1).
    fn cleanable_segments(&self, rules: &CompactionConfig, input: CleaningInput) -> Vec<Source> {
        let bound = self
            .last_stable_offset(input.high_watermark)
            .min(input.checkpointed)
            .min(self.recovery_point());
        let old = cleanable_before(rules, input.now);
        let mut segments = Vec::new();
        for (at, segment) in self.segments.closed().iter().enumerate() {
            let end = self.segments.end_of_closed(at);
            if end > bound || segment.unsynced.is_some() {
                break;
            }
            if old.is_some_and(|time| segment.is_older(time) != Some(true)) {
                break;
            }
            segments.push(Source {
                base_offset: segment.base_offset,
                end,
                size_bytes: segment.size_bytes,
                created: segment.created,
                last_append: segment.last_append,
                index: segment.checksums.map(|known| known.index),
            });
        }
        segments
    }

    /// Whether the segment's first record is older than `max.compaction.lag.ms`.
    fn is_overdue(&self, base_offset: Offset, rules: &CompactionConfig, now: TimestampMs) -> bool {
        let mut closed = self.segments.closed().iter();
        let segment = closed.find(|segment| segment.base_offset == base_offset);
        let first = segment.and_then(ClosedSegment::first_timestamp);
        rules.max_lag_ms != i64::MAX && first.is_some_and(|first| now.0.saturating_sub(first.0) > rules.max_lag_ms)
    }
}
