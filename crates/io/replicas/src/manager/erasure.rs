//! One task for each data directory applies the requests of `klamm erase` to its replicas and its set-aside logs.
//!
//! The task needs no memory across a restart: it compares the metadata with each log's `klamm.erased` (ERASED-1 of
//! `storage`). Until a replica is done, `LogReader` leaves the records out. The work is throttled like compaction, and
//! also runs with `log.cleaner.enable=false`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use partition::erasure::Eraser;
use storage::{LogError, Searched, SegmentCheck, SetAsideNote};
use thiserror::Error;
use tokio::time::{Instant, sleep};
use types::{Offset, TopicIdPartition};

use super::ReplicaManager;
use super::cleaner::{Passed, STEP_BYTES};
use crate::logs::LogManagerError;
use crate::partition::Partition;

/// The interval at which the task compares the logs with the requests.
const ROUND: Duration = Duration::from_millis(500);
/// The pause after a log has failed. Each attempt may read a segment.
const RETRY: Duration = Duration::from_secs(10);
/// An undelete or a rescue waits for about this much work on a set-aside log, or for one segment.
const SET_ASIDE_BYTES: u64 = 64 << 20;

/// A log that may have erased records.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ErasedLog {
    Replica(TopicIdPartition),
    SetAside(PathBuf),
}

/// What the tasks know beside the logs' files. It has at most one entry for each log.
#[derive(Debug, Default)]
pub(super) struct Erasing {
    /// The newest request that each set-aside log has applied.
    pub(super) set_aside: BTreeMap<PathBuf, u64>,
    /// By data directory.
    pub(super) failures: BTreeMap<usize, BTreeMap<ErasedLog, Failure>>,
    /// By data directory.
    pub(super) journals: BTreeMap<usize, ErasedJournal>,
}

/// A journal may also have records of logs that have left its directory, so each request erases it.
#[derive(Debug, Clone, Copy)]
pub(super) struct ErasedJournal {
    /// The id of the newest request at that time.
    pub(super) request: u64,
    /// The files from before that request, and from before the last erased log.
    pub(super) files: storage::Erasure,
}

#[derive(Debug)]
pub(super) struct Failure {
    pub(super) reason: String,
    retry_at: Instant,
}

/// Why a log isn't erased yet.
#[derive(Debug, Error)]
enum Unerased {
    /// The next round goes on.
    #[error("the log has changed, or isn't committed yet")]
    Waits,
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Directory(#[from] LogManagerError),
}

/// The partition that a set-aside log belonged to.
pub(super) fn partition_of(note: &SetAsideNote) -> Option<TopicIdPartition> {
    Some(TopicIdPartition {
        topic_id: note.topic_id?,
        partition: note.partition.partition,
    })
}

pub(super) fn start(replicas: &Arc<ReplicaManager>) {
    for directory in 0..replicas.logs.directory_count() {
        let replicas = Arc::clone(replicas);
        tokio::spawn(async move {
            loop {
                sleep(ROUND).await;
                let is_idle = replicas.shared.image.load().erasures().is_empty();
                if !is_idle && !replicas.logs.health(directory).is_offline() {
                    replicas.erase_in(directory).await;
                }
            }
        });
    }
}

impl ReplicaManager {
    async fn erase_in(self: &Arc<Self>, directory: usize) {
        let image = self.shared.image.load_full();
        let request = image.erasures().requests().next_back().map_or(0, |it| it.id);
        drop(image);
        let due = self.due_logs(directory);
        // Meanwhile no status may see an erased log beside the journal's earlier state.
        let earlier = self.erasing.lock().journals.get(&directory).copied();
        if !due.is_empty() {
            self.erasing.lock().journals.remove(&directory);
        }
        let mut has_erased = false;
        for (log, eraser) in due {
            let erased = match &log {
                ErasedLog::Replica(id) => self.erase_replica(*id, &eraser).await,
                ErasedLog::SetAside(path) => self.erase_set_aside(directory, path, &eraser).await,
            };
            has_erased |= erased.is_ok();
            self.note_attempt(directory, &log, erased);
        }
        // It is also erased after a start, because the last process may have ended before that.
        let erase = || {
            let files = self.logs.journal(directory).ok()?.erase();
            Some(ErasedJournal { request, files })
        };
        if let Some(erasure) = earlier.filter(|it| !has_erased && it.request >= request).or_else(erase) {
            self.erasing.lock().journals.insert(directory, erasure);
        }
    }

    /// The unfinished logs that haven't just failed. It also drops what is known about logs that are gone.
    fn due_logs(&self, directory: usize) -> BTreeMap<ErasedLog, Eraser> {
        let (image, mut logs) = (self.shared.image.load_full(), BTreeMap::new());
        let replicas = image.erasures().topics().flat_map(|id| self.partitions_of_topic(id));
        for partition in replicas.filter(|partition| partition.directory() == directory) {
            let eraser = partition.unfinished_erasure();
            logs.extend(eraser.map(|eraser| (ErasedLog::Replica(partition.id()), eraser)));
        }
        let reach = |note: &SetAsideNote| image.erasures().reach(partition_of(note)?);
        let set_aside = self
            .logs
            .set_aside_that(|at, note| at == directory && reach(note).is_some());
        let mut erasing = self.erasing.lock();
        for (_, log) in set_aside {
            let eraser = partition_of(&log.note).and_then(|id| self.shared.eraser(id));
            let eraser = eraser.filter(|eraser| erasing.set_aside.get(&log.path) != Some(&eraser.id));
            logs.extend(eraser.map(|eraser| (ErasedLog::SetAside(log.path), eraser)));
        }
        erasing
            .set_aside
            .retain(|path, _| self.logs.set_aside_at(path).is_some());
        let failures = erasing.failures.entry(directory).or_default();
        failures.retain(|log, _| logs.contains_key(log));
        logs.retain(|log, _| failures.get(log).is_none_or(|it| it.retry_at <= Instant::now()));
        logs
    }

    fn note_attempt(&self, directory: usize, log: &ErasedLog, result: Result<(), Unerased>) {
        if let (ErasedLog::Replica(id), Err(Unerased::Log(error))) = (log, &result)
            && let Some(partition) = self.partition(*id).filter(|_| error.damaged_segment().is_some())
        {
            partition.report_fault(error);
        }
        let mut erasing = self.erasing.lock();
        let failures = erasing.failures.entry(directory).or_default();
        match result {
            Ok(()) | Err(Unerased::Waits) => _ = failures.remove(log),
            Err(error) => {
                let (reason, retry_at) = (error.to_string(), Instant::now() + RETRY);
                if failures.insert(log.clone(), Failure { reason, retry_at }).is_none() {
                    tracing::warn!(?log, %error, hint = "see `klamm erase --status`", "failed to erase records, retrying");
                }
            }
        }
    }

    async fn erase_replica(self: &Arc<Self>, id: TopicIdPartition, eraser: &Eraser) -> Result<(), Unerased> {
        let partition = &self.partition(id).ok_or(Unerased::Waits)?;
        while !partition.awaits_erased_records(eraser) && !self.is_moving(partition.id()) {
            // Compaction and repairs get their turn between two segments.
            let Ok(rewriting) = partition.rewriting.try_lock() else {
                break;
            };
            let wanted = eraser.clone();
            let next = move |partition: &Partition| partition.continue_erasure(&wanted);
            let Some(check) = self.step_of(partition, next).await?? else {
                // The uploader compares its pieces only while nothing rewrites the log.
                drop(rewriting);
                partition.on_rewritten();
                return Ok(());
            };
            let (segment, end) = (check.segment(), check.end_offset());
            if let Some(clean_end) = self.search(partition, check, eraser).await? {
                partition.on_erased_below(clean_end);
            } else {
                self.rewrite(partition, segment, end, eraser).await?;
                partition.on_erased_below(end);
            }
        }
        Err(Unerased::Waits)
    }

    /// The offset below which the log has no covered record. `None` if the segment has one.
    async fn search(
        &self,
        partition: &Arc<Partition>,
        mut check: SegmentCheck,
        eraser: &Eraser,
    ) -> Result<Option<Offset>, Unerased> {
        loop {
            let eraser = eraser.clone();
            let step = move |_: &Partition| (check.search(&eraser, STEP_BYTES), check);
            let stepped;
            (stepped, check) = self.step_of(partition, step).await?;
            let (bytes, searched) = match stepped {
                // Retention has deleted the segment.
                Err(error) if error.is_not_found() => return Err(Unerased::Waits),
                stepped => stepped?,
            };
            self.cleaner.pace(bytes).await;
            match searched {
                Searched::More => {}
                Searched::Found => return Ok(None),
                Searched::Clean(end) => return Ok(Some(end)),
            }
        }
    }

    /// Rewrites the segment that has the offsets from `segment` to `end`.
    async fn rewrite(
        self: &Arc<Self>,
        partition: &Arc<Partition>,
        segment: Offset,
        end: Offset,
        eraser: &Eraser,
    ) -> Result<(), Unerased> {
        let (replicas, eraser) = (Arc::clone(self), eraser.clone());
        let plan = move |partition: &Partition| {
            partition.roll_below(end)?;
            if partition.status().high_watermark < end {
                return Err(Unerased::Waits);
            }
            let synced = partition.flush()?;
            replicas.write_checkpoints(partition.directory())?;
            partition.plan_erasure(segment, synced, &eraser).ok_or(Unerased::Waits)
        };
        let mut cleaning = self.step_of(partition, plan).await??;
        loop {
            let step = move |partition: &Partition| (partition.clean_on(&mut cleaning), cleaning);
            let passed;
            (passed, cleaning) = self.step_of(partition, step).await?;
            let failure = match passed {
                Ok(Passed::Erased) => return Ok(()),
                Ok(Passed::Worked(bytes)) if !self.is_moving(partition.id()) && !partition.is_removed() => {
                    self.cleaner.pace(bytes).await;
                    continue;
                }
                Err(error) if partition.is_cleaned_by(&cleaning) => error.into(),
                Ok(_) | Err(_) => Unerased::Waits,
            };
            self.step_of(partition, move |_| cleaning.abandon()).await?;
            return Err(failure);
        }
    }

    async fn step_of<T: Send + 'static>(
        &self,
        partition: &Arc<Partition>,
        work: impl FnOnce(&Partition) -> T + Send + 'static,
    ) -> Result<T, Unerased> {
        let (directory, partition) = (partition.directory(), Arc::clone(partition));
        let job = self.pool_of(directory).run(move || work(&partition));
        self.unless_offline(directory, job).await.ok_or(Unerased::Waits)
    }

    async fn erase_set_aside(self: &Arc<Self>, directory: usize, path: &Path, eraser: &Eraser) -> Result<(), Unerased> {
        let mut next = Some(Offset::ZERO);
        while let Some(from) = next {
            let one = self.rescuing.lock().await;
            let (_, aside) = self.logs.set_aside_at(path).ok_or(Unerased::Waits)?;
            let (replicas, eraser) = (Arc::clone(self), eraser.clone());
            let job = self.pool_of(directory).run(move || {
                if !replicas.logs.is_present(directory, &aside) {
                    return Err(Unerased::Waits);
                }
                // After a kill, a synced log would count as lost while a checkpoint lists it (UNCLEAN-3).
                let _ = replicas.forget_removed(directory);
                let now = replicas.shared.clock.now();
                let mut log = replicas.logs.open_set_aside(directory, &aside, now)?;
                if log.has_erased(eraser.id, eraser.end) {
                    return Ok((0, None));
                }
                Ok(log.erase_unshared(&eraser, from, SET_ASIDE_BYTES, now)?)
            });
            let bytes;
            (bytes, next) = self.unless_offline(directory, job).await.ok_or(Unerased::Waits)??;
            drop(one);
            self.cleaner.pace(bytes).await;
        }
        self.erasing.lock().set_aside.insert(path.to_owned(), eraser.id);
        Ok(())
    }
}
