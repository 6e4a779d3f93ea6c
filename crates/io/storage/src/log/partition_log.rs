//! The log of one partition.
//!
//! ```text
//! segments:   | closed | closed | closed |     active        |
//! offsets:        log start ^                recovery point ^     ^ log end (exclusive)
//! ```
//! - LOG-1: the batches between log start and log end are complete, had a valid CRC when they were appended, and ascend
//!   by offset.
//! - LOG-2: everything below the recovery point survives a power cut. Everything below the log end survives `kill -9`.
//! - LOG-3: after a failed write or sync the log is *poisoned*: it accepts no more changes, so a failed sync is never
//!   retried (promise DISK in `docs/reference/promises.md`). A write that failed only because the disk is full is
//!   undone, and doesn't poison the log.
//! - LOG-4: indexes, epochs and producer states are derived from the batches. If one of their files is missing or
//!   damaged, the log only has to read more batches (see `derived`).
//!
//! [`Log`] has no lock: the caller holds a mutex per partition. Slow work is returned as a task, which the caller runs
//! outside that mutex: [`PreparedRead`](crate::PreparedRead), [`FlushTask`](crate::FlushTask),
//! [`DeletionTask`](crate::DeletionTask). A [`LogWriter`](crate::LogWriter) changes the files.
//!
//! The log consists of the parts below. Each part and each operation on the log has its own source file.
//!
//! | part | holds |
//! | --- | --- |
//! | `files` | the directory and its file system |
//! | `segments` | closed segments and the active one |
//! | `epochs` | the first offset of each leader epoch |
//! | `producers` | sequences and open transactions, and when to write a snapshot of them |
//! | `aborted` | the aborted transactions |
//! | `durability` | the recovery point, what flushes have to sync, whether the log is poisoned |
//! | `tail` | the newest batches in memory |
//! | `reads` | the file positions where earlier reads ended |
//! | `cleaner` | the offset up to which the log is compacted |
//! | `erasure` | the requests of `klamm erase` that the log has applied |
//! | `damage` | the segments that are suspect or damaged |

use std::path::Path;
use std::sync::Arc;

use partition::producer_state::ProducerStates;
use types::{EpochEnd, LeaderEpoch, Offset, TopicId};

use crate::log::aborted_transactions::AbortedIndex;
use crate::log::compaction::cleaner_progress::CleanerProgress;
use crate::log::compaction::erasure::ErasureProgress;
use crate::log::damage::KnownDamage;
use crate::log::durability::Durability;
use crate::log::epoch_cache::EpochCache;
use crate::log::producers::LogProducers;
use crate::log::read_cache::ReadCache;
use crate::log::segments::Segments;
use crate::log::summary::Summarised;
use crate::log::tail_cache::TailCache;
use crate::log::{EpochEntry, SegmentInfo, TailBudget};
use crate::log_config::LogConfig;
use crate::log_error::LogError;
use crate::log_files::LogFiles;

/// One partition's log. See the module for its invariants.
#[derive(Debug)]
pub struct Log {
    pub(super) topic_id: TopicId,
    pub(super) config: Arc<LogConfig>,
    pub(super) log_start_offset: Offset,
    pub(super) log_end_offset: Offset,
    pub(super) files: LogFiles,
    pub(super) segments: Segments,
    pub(super) epochs: EpochCache,
    pub(super) producers: LogProducers,
    pub(super) aborted: AbortedIndex,
    pub(super) durability: Durability,
    pub(super) tail: TailCache,
    pub(super) reads: ReadCache,
    pub(super) cleaner: CleanerProgress,
    pub(super) erasure: ErasureProgress,
    pub(super) damage: KnownDamage,
    /// The state of which the log's directory has a summary.
    pub(super) summarised: Option<Summarised>,
    pub(super) is_changing: bool,
    /// The end of the last batch before one that follows a gap, until the index has that gap (CHECK-5).
    pub(super) unindexed_from: Option<Offset>,
}

/// A version of the log that changes with every truncation and every compacted segment. If it is unchanged, only
/// appends and retention have happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ContentVersion {
    truncations: u64,
    compactions: u64,
}

impl Log {
    /// The partition's directory.
    #[must_use]
    pub fn directory(&self) -> &Path {
        self.files.directory()
    }

    /// The configuration in force.
    #[must_use]
    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Replaces the configuration. It applies from the next operation on.
    pub fn set_config(&mut self, config: impl Into<Arc<LogConfig>>) {
        let config: Arc<LogConfig> = config.into();
        if config.tail_cache_bytes != self.config.tail_cache_bytes {
            let budget = self.tail.budget().clone();
            self.tail = TailCache::new(config.tail_cache_bytes, budget, self.log_end_offset);
        }
        self.config = config;
    }

    /// The first offset that may be read.
    #[must_use]
    pub fn log_start_offset(&self) -> Offset {
        self.log_start_offset
    }

    /// The offset after the last record.
    #[must_use]
    pub fn log_end_offset(&self) -> Offset {
        self.log_end_offset
    }

    /// The offset below which the log's own files survive a power cut (LOG-2). The caller checkpoints this offset.
    #[must_use]
    pub fn recovery_point(&self) -> Offset {
        self.durability.recovery_point()
    }

    /// The latest leader epoch. It has no records yet if it began at the log end.
    #[must_use]
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest().map(|entry| entry.epoch)
    }

    /// All known epochs, oldest first.
    #[must_use]
    pub fn epochs(&self) -> &[EpochEntry] {
        self.epochs.entries()
    }

    /// Sets the start offset of a new leader epoch. The entry reaches the disk with the first flushed records of that
    /// epoch.
    pub fn assign_epoch_start(&mut self, epoch: LeaderEpoch, start_offset: Offset) {
        self.epochs.assign(epoch, start_offset);
    }

    /// Compares the last batch with the partition's `current` leader epoch, which recovery didn't know. A batch that
    /// alone has a higher epoch is damaged. The log records another epoch for it, so that every check finds it.
    pub fn check_recovered_epoch(&mut self, current: LeaderEpoch) {
        if let Some(latest) = self.epochs.latest()
            && latest.epoch > current
            && self.damage.last_recovered.contains(&latest.start_offset)
            && self.damage.last_recovered.end == self.log_end_offset
        {
            self.epochs.replace_damaged(latest, current);
        }
    }

    /// Removes epochs that start at the log end. Such an epoch has no records, because its leader was replaced before
    /// it appended any. A follower calls this before it compares its epochs with the current leader's, because that
    /// leader's log may lack such an epoch.
    pub fn forget_epochs_without_records(&mut self) {
        self.epochs.truncate_from_end(self.log_end_offset);
    }

    /// Returns the largest known epoch up to `epoch`, with its end offset (KIP-101, KIP-279). The latest epoch ends at
    /// the log end. If `epoch` is below all known epochs, returns `epoch` with the first known start offset. Returns
    /// `None` if no epoch is known.
    #[must_use]
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        self.epochs.end_offset_for(epoch, self.log_end_offset)
    }

    /// The epoch of the record at `offset`.
    #[must_use]
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.epoch_at(offset)
    }

    /// The states of idempotent and transactional producers.
    #[must_use]
    pub fn producers(&self) -> &ProducerStates {
        self.producers.states()
    }

    /// Mutable access to the producer states, so that the caller can expire producers.
    pub fn producers_mut(&mut self) -> &mut ProducerStates {
        self.producers.states_mut()
    }

    /// The total size of all segments, in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.segments.size_bytes()
    }

    /// The size in bytes of the log from `offset` to its end. Whole segments are counted exactly. The part of the segment
    /// that contains `offset` is estimated.
    #[must_use]
    pub fn bytes_from(&self, offset: Offset) -> u64 {
        let (at, active) = (self.segments.closed_below(offset), self.segments.active());
        let (offsets, size_bytes) = match self.segments.closed().get(at) {
            Some(closed) => (closed.base_offset..self.segments.end_of_closed(at), closed.size_bytes),
            None => (active.base_offset..self.log_end_offset, active.size_bytes),
        };
        let records_from = |from: Offset| u128::try_from(offsets.end.0 - from.0).unwrap_or(0);
        let share =
            u128::from(size_bytes) * records_from(offset.max(offsets.start)) / records_from(offsets.start).max(1);
        let later = self.size_bytes() - self.segments.bytes_of_oldest(at) - size_bytes;
        later + u64::try_from(share).unwrap_or(size_bytes)
    }

    /// The segments, oldest first.
    pub fn segments(&self) -> impl DoubleEndedIterator<Item = SegmentInfo> + '_ {
        self.segments.infos()
    }

    /// Makes this log's cached batches count against a memory budget that it shares with other logs.
    pub fn share_tail_budget(&mut self, budget: &TailBudget) {
        self.tail = TailCache::new(self.config.tail_cache_bytes, budget.clone(), self.log_end_offset);
    }

    /// Tells the cache of newest batches that some follower hasn't been sent the batches from `offset` on. Appends
    /// keep those batches in memory, if they fit. A leader calls this before each append, and when it resigns.
    pub fn unsent_from(&mut self, offset: Option<Offset>) {
        self.tail.unsent_from(offset);
    }

    /// Drops the cached batches below `offset` from memory.
    pub fn release_tail_below(&mut self, offset: Offset) {
        self.tail.release_below(offset);
    }

    /// Drops the pieces that are kept for readers which haven't read since the previous call.
    pub fn release_unread(&self) {
        self.reads.sweep();
    }

    /// Frees what an idle partition doesn't need: cached batches, cached read positions, and open files that are
    /// synced. Deferred reads keep their cache until they have paused since the previous call.
    pub fn release_idle(&mut self) {
        self.tail.clear(self.log_end_offset);
        if !self.reads.sweep() {
            self.reads.clear();
        }
        self.close_synced_file();
    }

    /// Whether [`Self::release_idle`] has a file to close, or a segment awaits its deletion or the check of its indexes.
    #[must_use]
    pub fn has_upkeep(&self) -> bool {
        self.segments.active().opened_file().is_some()
            || self.reads.has_upkeep()
            || self.files.suspects().any()
            || self.has_segments_below_start()
    }

    /// Whether an earlier write or sync failed.
    #[must_use]
    pub fn is_poisoned(&self) -> bool {
        self.durability.flushes().is_poisoned()
    }

    pub(super) fn check_not_poisoned(&self) -> Result<(), LogError> {
        if self.is_poisoned() {
            return Err(LogError::Poisoned {
                path: self.directory().to_owned(),
            });
        }
        Ok(())
    }

    /// Returns `result` unchanged. An error poisons the log, so that it accepts no more changes (LOG-3).
    pub(super) fn poisoning<T>(&self, result: Result<T, LogError>) -> Result<T, LogError> {
        if result.is_err() {
            self.durability.flushes().poison();
        }
        result
    }

    pub(super) fn check_range(&self, offset: Offset) -> Result<(), LogError> {
        if offset < self.log_start_offset || offset > self.log_end_offset {
            return Err(LogError::OffsetOutOfRange {
                requested: offset,
                log_start_offset: self.log_start_offset,
                log_end_offset: self.log_end_offset,
            });
        }
        Ok(())
    }

    pub(super) fn content_version(&self) -> ContentVersion {
        ContentVersion {
            truncations: self.durability.truncations(),
            compactions: self.cleaner.installed(),
        }
    }
}
