//! Decides when a compaction pass is due, and which segments it covers.

use std::hash::RandomState;

use partition::compaction::{CompactionPass, LastOffsets, bytes_for_keys};
use partition::erasure::Eraser;
use partition::transaction_compaction::TransactionCompaction;
use types::{Offset, TimestampMs};

use crate::log::Log;
use crate::log::compaction::cleaning::{Cleaning, Source, Stage};
use crate::log::compaction::tombstone_expiry::NEVER;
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

/// The work that compaction has in one log. Segments that may not be compacted yet don't count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CleaningBacklog {
    /// The size of the segments that aren't compacted.
    pub dirty_bytes: u64,
    /// The size of the segments that are.
    pub clean_bytes: u64,
    /// When the first dirty record, or the first expired tombstone, reaches `max.compaction.lag.ms`.
    pub deadline: Option<TimestampMs>,
    /// Whether a pass is due.
    pub is_due: bool,
    /// The memory with which one pass is enough, even if all dirty records of closed segments have different keys.
    pub key_bytes: usize,
}

fn source_of(segment: &ClosedSegment, end: Offset) -> Source {
    Source {
        base_offset: segment.base_offset,
        end,
        size_bytes: segment.size_bytes,
        created: segment.created,
        last_append: segment.last_append,
        index: segment.checksums.map(|known| known.index),
    }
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

    /// Whether the first record of the active segment has reached `max.compaction.lag.ms`. In a quiet log, no append rolls it.
    #[must_use]
    pub fn is_active_overdue(&self, high_watermark: Offset, now: TimestampMs) -> bool {
        let (active, lag) = (self.segments.active(), self.config.compaction_deadline_ms());
        active.size_bytes > 0
            && high_watermark > active.base_offset
            && lag.is_some_and(|lag| now.since(active.first_append()) > lag)
    }

    /// Plans a compaction pass if one is due, without reading any file. A segment whose age hasn't been read from disk
    /// yet is treated as too young to compact. So run [`Log::ages_for_cleaning`] first.
    #[must_use]
    pub fn plan_cleaning(&self, input: CleaningInput) -> Option<Cleaning> {
        let rules = self.config.compaction.as_ref().filter(|_| !self.is_poisoned())?;
        let segments = self.cleanable_segments(rules, input);
        if !self.backlog_of(&segments, rules, input).is_due {
            return None;
        }
        self.pass_over(segments, rules.delete_retention_ms, input)
    }

    /// Plans a pass that only removes erased records, from the closed segment at `base_offset`. `None` unless that
    /// segment is synced, and ends at or below `bound` (CLEAN-1).
    #[must_use]
    pub fn plan_erasure(&self, base_offset: Offset, bound: Offset, eraser: &Eraser) -> Option<Cleaning> {
        let (segment, end) = self.segments.closed_with(base_offset)?;
        if segment.base_offset != base_offset || segment.unsynced.is_some() || end > bound.min(self.recovery_point()) {
            return None;
        }
        // While replicas aren't in sync, a pass counts no tombstone as removed.
        let input = CleaningInput {
            now: segment.last_append,
            high_watermark: bound,
            all_in_sync: false,
            checkpointed: bound,
            key_bytes_max: 0,
        };
        Some(Cleaning {
            eraser: Some(eraser.clone()),
            done: 0,
            stage: Stage::Write(None),
            ..self.pass_over(vec![source_of(segment, end)], 0, input)?
        })
    }

    fn pass_over(&self, segments: Vec<Source>, delete_retention_ms: i64, input: CleaningInput) -> Option<Cleaning> {
        let (start, end) = (segments.first()?.base_offset, segments.last()?.end);
        let first_dirty = self.first_dirty_offset();
        let last_of_producers = self.producers.states().entries().filter_map(|entry| {
            let last = entry.last_batch()?;
            Some((entry.producer_id, last.last_offset))
        });
        let aborted = self.aborted_transactions(start, end);
        let spans = aborted
            .iter()
            .map(|entry| (entry.producer_id, entry.first_offset..entry.last_offset));
        Some(Cleaning {
            transactions: TransactionCompaction::new(spans, self.producers.states(), input.all_in_sync),
            eraser: None,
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
                delete_retention_ms,
                all_in_sync: input.all_in_sync,
                decoders: records::Decoders::UNLIMITED,
            },
            last_of_producers: last_of_producers.collect(),
            stored_producers: self.producers.stored.clone(),
            // Skip the already compacted segments, because keys are collected only from the dirty ones.
            done: self.segments.closed_below(first_dirty),
            output_bytes_max: u64::from(i32::MAX.unsigned_abs()),
            is_partial: false,
            expiry: NEVER,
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
            segments.push(source_of(segment, end));
        }
        segments
    }

    /// What [`Log::plan_cleaning`] would find to do. It copies neither producers nor aborted transactions.
    #[must_use]
    pub fn cleaning_backlog(&self, input: CleaningInput) -> CleaningBacklog {
        let rules = self.config.compaction.as_ref().filter(|_| !self.is_poisoned());
        let backlog = rules.map(|rules| self.backlog_of(&self.cleanable_segments(rules, input), rules, input));
        backlog.unwrap_or_default()
    }

    fn backlog_of(&self, cleanable: &[Source], rules: &CompactionConfig, input: CleaningInput) -> CleaningBacklog {
        let clean = self.segments.closed_below(self.first_dirty_offset());
        if cleanable.is_empty() || cleanable.len() < clean {
            return CleaningBacklog::default();
        }
        let clean_bytes = self.segments.bytes_of_oldest(clean);
        let dirty_bytes = self.segments.bytes_of_oldest(cleanable.len()) - clean_bytes;
        let limit = u128::from(rules.min_dirty_millionths) * u128::from(dirty_bytes + clean_bytes);
        let first = cleanable.get(clean).and(self.segments.closed().get(clean));
        // A timestamp in the future doesn't postpone the deadline.
        let written = first.and_then(|first| Some(first.first_timestamp()?.min(first.last_append)));
        let expiry = self
            .cleaner
            .expiry
            .filter(|expiry| *expiry != NEVER && input.all_in_sync);
        let oldest = written.into_iter().chain(expiry).min();
        let lag = self.config.compaction_deadline_ms();
        let deadline = oldest.zip(lag).map(|(oldest, lag)| oldest.plus_ms(lag));
        if first.is_none() && deadline.is_none() {
            return CleaningBacklog::default();
        }
        let keys = first.map_or(1, |first| self.segments.active().base_offset.0 - first.base_offset.0);
        CleaningBacklog {
            dirty_bytes,
            clean_bytes,
            deadline,
            is_due: u128::from(dirty_bytes) * MILLION > limit || deadline.is_some_and(|deadline| input.now > deadline),
            key_bytes: bytes_for_keys(usize::try_from(keys).unwrap_or(usize::MAX)),
        }
    }
}
