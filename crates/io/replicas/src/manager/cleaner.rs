//! The log cleaner: one task for each data directory compacts the logs that are due.
//!
//! - CLEANER-1: a log that can't be compacted, for example because of an invalid record, is skipped, logged and counted
//!   in a metric. A damaged log waits for its repair. The other logs are still compacted.
//! - CLEANER-2: a compaction pass doesn't delay requests. It runs without the partition's lock, and is throttled to
//!   `log.cleaner.io.max.bytes.per.second`.
//! - CLEANER-3: a pass begins only after the controller has confirmed the metadata with which it was planned
//!   (CONFIRM-2). It ends when the topic's rules change, or when the confirmations stop.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use config::{BrokerDefaults, MemoryConfig, MemoryShare, ServerConfig};
use logging::Reminder;
use storage::{Cleaning, CleaningStep, LogError};
use tokio::time::{Instant, sleep};
use types::Offset;

use super::ReplicaManager;
use super::key_memory::KeyMemory;
use crate::internal_topics::OFFSETS_TOPIC;
use crate::partition::Partition;
use crate::replication::Throttle;

/// Bytes that one step of a compaction pass reads. Each step is a job on the directory's thread pool.
pub(super) const STEP_BYTES: u64 = 4 << 20;

/// Interval at which the cleaner checks the offsets topic, whose logs must stay small.
const EARLY_BACKOFF: Duration = Duration::from_secs(1);

/// Kafka's minimum for `log.cleaner.dedupe.buffer.size`.
const KEY_BYTES_MIN: u64 = 1 << 20;

const BACKOFF_MS: &str = "log.cleaner.backoff.ms";
const KEY_BYTES: &str = "log.cleaner.dedupe.buffer.size";

/// The cleaner's dynamic configuration.
#[derive(Debug)]
pub(crate) struct CleanerSettings {
    backoff_ms: AtomicU64,
    /// Bytes of memory for the key maps of all compaction passes. 0 if the operator hasn't set it.
    key_bytes: AtomicU64,
    key_memory: KeyMemory,
    throttle: Throttle,
    /// Limits the warnings about disk errors, which repeat in every round.
    failures: Reminder,
}

impl Default for CleanerSettings {
    fn default() -> Self {
        Self {
            backoff_ms: AtomicU64::new(0),
            key_bytes: AtomicU64::new(0),
            key_memory: KeyMemory::default(),
            throttle: Throttle::new("log.cleaner.io.max.bytes.per.second"),
            failures: Reminder::default(),
        }
    }
}

impl CleanerSettings {
    pub(crate) fn configure(&self, configs: &BrokerDefaults) {
        let read = |key| configs.number(key).and_then(|value| u64::try_from(value).ok());
        self.backoff_ms.store(read(BACKOFF_MS).unwrap_or(0), Ordering::Relaxed);
        let key_bytes = configs.get(KEY_BYTES).and(read(KEY_BYTES));
        self.key_bytes.store(key_bytes.unwrap_or(0), Ordering::Relaxed);
        self.throttle.configure(configs);
    }

    /// Waits until the throttle allows these bytes, which were just read or written.
    pub(super) async fn pace(&self, bytes: u64) {
        self.throttle.take(usize::try_from(bytes).unwrap_or(usize::MAX));
        while let Some(wait) = self.throttle.wait() {
            sleep(wait).await;
        }
    }

    fn backoff(&self) -> Duration {
        // Wait at least 10 ms, because a backoff of 0 would keep a whole core busy.
        Duration::from_millis(self.backoff_ms.load(Ordering::Relaxed).max(10))
    }

    fn key_bytes(&self, memory: &MemoryConfig) -> usize {
        match self.key_bytes.load(Ordering::Relaxed) {
            0 => memory.bytes_for(MemoryShare::Cleaner),
            bytes => usize::try_from(bytes.max(KEY_BYTES_MIN)).unwrap_or(usize::MAX),
        }
    }
}

/// Starts a cleaner task for each log directory. The tasks run until the async runtime shuts down.
pub(crate) fn start(replicas: &Arc<ReplicaManager>, config: &ServerConfig) {
    if !config.log.cleaner_enable {
        return;
    }
    for directory in 0..replicas.logs().directory_count() {
        let replicas = Arc::clone(replicas);
        tokio::spawn(async move {
            let mut round = Instant::now();
            loop {
                let backoff = replicas.cleaner.backoff();
                sleep(backoff.min(EARLY_BACKOFF)).await;
                let all = round.elapsed() >= backoff;
                // The repetition checks all logs, so that one log with many keys starves no other.
                let mut has_more = replicas.clean(directory, all).await;
                while has_more {
                    has_more = replicas.clean(directory, true).await;
                }
                if all {
                    round = Instant::now();
                }
            }
        });
    }
}

/// A log that is due for compaction.
struct DueLog {
    partition: Arc<Partition>,
    /// Its durable recovery point.
    checkpointed: Offset,
    /// The memory that its pass may need.
    key_bytes: usize,
}

/// The result of one step of a compaction pass.
pub(super) enum Passed {
    /// The compaction pass is over.
    Over,
    /// The pass is complete, but its key map had no room for all dirty records.
    Partial,
    /// The pass of an erasure has rewritten its segment. It has compacted nothing.
    Erased,
    /// The pass continues. The step read and wrote this many bytes.
    Worked(u64),
}

impl ReplicaManager {
    /// Compacts the directory's logs that are due. Unless `all` is set, it checks only the offsets topic. Returns
    /// whether a pass was partial, so that the next one should follow without a pause.
    async fn clean(self: &Arc<Self>, directory: usize, all: bool) -> bool {
        let mut candidates = if all {
            self.partitions_that(Partition::is_cleanable)
        } else {
            let offsets = self.shared.image.load().topic(OFFSETS_TOPIC).map(|topic| topic.id);
            offsets.map(|topic| self.partitions_of_topic(topic)).unwrap_or_default()
        };
        candidates.retain(|partition| {
            partition.directory() == directory && (all || partition.is_kept_small()) && self.may_clean(partition)
        });
        if candidates.is_empty() || self.logs().health(directory).is_full() {
            return false;
        }
        let replicas = Arc::clone(self);
        let due = self
            .pool_of(directory)
            .run(move || replicas.due(directory, candidates))
            .await;
        let mut has_more = false;
        for log in due.unwrap_or_default() {
            if self.logs().health(directory).is_full() {
                return false;
            }
            if !self.shared.confirmation.is_recent() && !self.confirm_metadata().await {
                return false;
            }
            has_more |= self.clean_log(directory, log).await;
        }
        has_more
    }

    /// Updates the metrics of compaction's backlog. It takes no partition's lock.
    pub(super) fn count_backlog(&self, partitions: &[Arc<Partition>]) {
        let (now, metrics) = (self.shared.clock.now(), &self.shared.metrics);
        let (mut due_bytes, mut dirty_ratio, mut delay_ms) = (0, 0.0_f64, 0);
        for backlog in partitions.iter().filter_map(|partition| partition.last_backlog()) {
            due_bytes += if backlog.is_due { backlog.dirty_bytes } else { 0 };
            let bytes = (backlog.dirty_bytes + backlog.clean_bytes).max(1);
            let thousandths = u32::try_from(backlog.dirty_bytes.saturating_mul(1000) / bytes).unwrap_or(1000);
            dirty_ratio = dirty_ratio.max(f64::from(thousandths) / 1000.0);
            delay_ms = backlog.deadline.map_or(0, |deadline| now.since(deadline)).max(delay_ms);
        }
        metrics
            .cleaner_backlog_bytes
            .set(i64::try_from(due_bytes).unwrap_or(i64::MAX));
        metrics.cleaner_max_dirty_ratio.set(dirty_ratio);
        metrics.cleaner_max_delay_seconds.set(delay_ms / 1000);
    }

    fn may_clean(&self, partition: &Partition) -> bool {
        let is_here = || {
            let hosted = self.partition(partition.id());
            hosted.is_some_and(|hosted| std::ptr::eq(Arc::as_ptr(&hosted), partition))
        };
        partition.is_cleanable() && !partition.needs_healing() && is_here() && !self.is_moving(partition.id())
    }

    /// The logs that are due for compaction. Blocks on the disk.
    fn due(&self, directory: usize, candidates: Vec<Arc<Partition>>) -> Vec<DueLog> {
        let mut due = Vec::new();
        for partition in candidates {
            if let Err(error) = partition.roll_for_cleaning() {
                if self.cleaner.failures.is_due() {
                    tracing::warn!(partition = %partition.name(), %error, "failed to roll the segment for compaction");
                }
                continue;
            }
            let synced = partition.recovery_point();
            match partition.check_backlog(synced) {
                Ok(backlog) if backlog.is_due => due.push(DueLog {
                    partition,
                    checkpointed: synced,
                    key_bytes: backlog.key_bytes,
                }),
                Ok(_) => {}
                Err(error) => partition.on_cleaning_failed(&error, &self.cleaner.failures),
            }
        }
        if !due.is_empty()
            && let Err(error) = self.write_checkpoints(directory)
        {
            let path = self.logs.path(directory).display();
            if self.cleaner.failures.is_due() {
                tracing::warn!(%path, %error, effect = "compaction is postponed", "failed to write the checkpoint files");
            }
            due.clear();
        }
        due
    }

    /// Runs one pass. Returns whether it was partial.
    async fn clean_log(&self, directory: usize, log: DueLog) -> bool {
        let total = self.cleaner.key_bytes(&self.shared().budgets.limit.shares());
        let memory = &self.cleaner.key_memory;
        let share = memory.take(log.key_bytes, total, self.logs().directory_count());
        let (partition, checkpointed, key_bytes) = (&log.partition, log.checkpointed, share.bytes);
        let Ok(_rewriting) = partition.rewriting.try_lock() else {
            return false;
        };
        let planned = Arc::clone(partition);
        let plan = move || planned.plan_cleaning(checkpointed, key_bytes);
        let Some(Ok(Some(mut cleaning))) = self.pool_of(directory).run(plan).await else {
            return false;
        };
        if !self.confirm_metadata().await || !partition.has_rules_of(&cleaning) {
            return false;
        }
        loop {
            let worker = Arc::clone(partition);
            let work = move || {
                let passed = worker.clean_on(&mut cleaning);
                (cleaning, passed)
            };
            let Some((back, passed)) = self.pool_of(directory).run(work).await else {
                return false;
            };
            cleaning = back;
            let is_partial = matches!(passed, Ok(Passed::Partial));
            match passed {
                Ok(Passed::Worked(bytes)) => {
                    self.cleaner.pace(bytes).await;
                    let is_current = self.shared.confirmation.is_recent() || self.confirm_metadata().await;
                    // Also stop if the replica is moving to another log directory. Compaction would force the move to
                    // restart its copy.
                    if is_current && partition.has_rules_of(&cleaning) && self.may_clean(partition) {
                        continue;
                    }
                }
                Ok(Passed::Over | Passed::Partial | Passed::Erased) => {}
                // Ignores the error, because the log was truncated or replaced during the compaction pass.
                Err(_) if !partition.is_cleaned_by(&cleaning) => {}
                Err(error) => partition.on_cleaning_failed(&error, &self.cleaner.failures),
            }
            // Errors are ignored, because leftover files are deleted at the next startup.
            let _ = self.pool_of(directory).run(move || cleaning.abandon()).await;
            return is_partial;
        }
    }
}

impl Partition {
    /// Runs one step of a compaction pass. Blocks on the disk.
    pub(super) fn clean_on(&self, cleaning: &mut Cleaning) -> Result<Passed, LogError> {
        let metrics = self.metrics();
        match cleaning.step(STEP_BYTES)? {
            CleaningStep::More(bytes) => Ok(Passed::Worked(bytes)),
            CleaningStep::Overtaken => Ok(Passed::Over),
            CleaningStep::Group(group) => {
                let (before, after) = group.size_bytes();
                let installed = self.install_cleaned(&group);
                if !matches!(installed, Ok(true)) {
                    group.abandon();
                    return installed.map(|_| Passed::Over);
                }
                metrics.cleaner_read_bytes.inc_by(before);
                metrics.cleaner_written_bytes.inc_by(after);
                tracing::debug!(partition = %self.name(), bytes_before = before, bytes_after = after,
                    "compacted segments");
                Ok(Passed::Worked(0))
            }
            CleaningStep::Done(_) if cleaning.is_erasure() => Ok(Passed::Erased),
            CleaningStep::Done(end) => {
                self.wants_room_to_clean(false);
                self.on_cleaned(cleaning, end)?;
                self.on_rewritten();
                // Sync the log before its cleaner checkpoint is written. Otherwise a power cut could bring back old
                // segments that the checkpoint records as compacted (CLEAN-6 of `storage`).
                let synced = self.flush()?;
                self.check_backlog(synced)?;
                tracing::debug!(partition = %self.name(), %end, "compaction pass finished");
                Ok(if cleaning.is_partial {
                    Passed::Partial
                } else {
                    Passed::Over
                })
            }
        }
    }

    fn on_cleaning_failed(&self, error: &LogError, failures: &Reminder) {
        if error.damaged_segment().is_some() {
            // Compaction resumes when the damage is repaired.
            self.report_fault(error);
        } else if error.is_full() {
            if !self.wants_room_to_clean(true) {
                tracing::warn!(
                    partition = %self.name(),
                    %error,
                    "the disk is too full to compact the log, retrying later"
                );
            }
        } else if matches!(error, LogError::InvalidBatch(records::BatchError::NeedsMemory { .. })) {
            if failures.is_due() {
                tracing::warn!(partition = %self.name(), %error, "compaction lacks memory, retrying later");
            }
        } else if matches!(error, LogError::Storage { .. } | LogError::Poisoned { .. }) {
            if failures.is_due() {
                tracing::warn!(partition = %self.name(), %error, "compaction failed with a storage error");
            }
        } else {
            tracing::error!(
                partition = %self.name(),
                %error,
                effect = "the log grows until its configuration changes or the broker restarts",
                "this log can't be compacted"
            );
            self.mark_uncleanable();
        }
    }
}
