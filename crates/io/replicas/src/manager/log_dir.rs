//! What the replica manager has for each data directory: threads, checkpoint files, and the worker that creates and removes
//! logs. Nothing here is shared between directories, so a hanging disk blocks only its own work.

use std::sync::Arc;

use parking_lot::Mutex;
use storage::STALLED_AFTER;
use tokio::time::Instant;

use super::ReplicaManager;
use super::checkpoints::{LastWritten, Removals};
use crate::blocking::BlockingPool;

#[derive(Debug)]
pub(super) struct LogDir {
    /// For all blocking work except reads of records.
    pub(super) pool: BlockingPool,
    /// For reads of records, which must not delay syncs, checkpoints or the creation of replicas.
    pub(super) reads: BlockingPool,
    /// The same threads, for the reads that a client waits for.
    pub(super) client_reads: BlockingPool,
    /// Held while the checkpoints are collected and written, so that older offsets can't overwrite newer ones.
    pub(super) checkpoints: Mutex<LastWritten>,
    pub(super) removals: Removals,
    /// Held by the job that the worker runs.
    pub(super) worker: tokio::sync::Mutex<()>,
    jobs: Mutex<Jobs>,
}

#[derive(Debug, Default)]
struct Jobs {
    unfinished: usize,
    /// When the running job began.
    began: Option<Instant>,
}

impl LogDir {
    pub(super) fn new(like: &BlockingPool) -> Self {
        let reads = like.another();
        Self {
            pool: like.another(),
            client_reads: reads.counted_apart(),
            reads,
            checkpoints: Mutex::default(),
            removals: Removals::default(),
            worker: tokio::sync::Mutex::default(),
            jobs: Mutex::default(),
        }
    }
}

impl ReplicaManager {
    /// Gives the directory's worker a job, which stores its results in the table. Jobs need no order, because the table
    /// reserves the names of their logs (LIFE-2).
    pub(super) fn submit(self: &Arc<Self>, directory: usize, job: impl Future<Output = ()> + Send + 'static) {
        let mut jobs = self.directories[directory].jobs.lock();
        jobs.unfinished += 1;
        jobs.began.get_or_insert_with(Instant::now);
        let replicas = Arc::clone(self);
        tokio::spawn(async move {
            let log_dir = &replicas.directories[directory];
            let _turn = log_dir.worker.lock().await;
            job.await;
            let mut jobs = log_dir.jobs.lock();
            jobs.unfinished -= 1;
            jobs.began = (jobs.unfinished > 0).then(Instant::now);
            replicas.job_ended.send_replace(());
        });
    }

    /// Whether the metadata waits for the directory's worker. It doesn't wait for a stalled disk: the broker would send clients
    /// to old leaders meanwhile, and its other directories would get neither roles nor logs.
    pub(super) fn awaits_worker(&self, directory: usize) -> bool {
        let Some(began) = self.directories[directory].jobs.lock().began else {
            return false;
        };
        let health = self.logs.health(directory);
        // A removal waits for the log's running sync, which can take as long as the whole backlog. A rescue can wait for
        // work in another directory.
        let has_cause = || {
            health.backlog().bytes() > health.backlog().step_bytes() || self.logs.without_progress() >= STALLED_AFTER
        };
        health.is_offline() || !(health.is_stalled() || (began.elapsed() >= STALLED_AFTER && has_cause()))
    }

    /// Runs `work` on the directory's threads. Returns `None` if the directory is offline, or goes offline meanwhile.
    pub(super) async fn on_directory<T: Send + 'static>(
        self: &Arc<Self>,
        directory: usize,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Option<T> {
        if self.logs.health(directory).is_offline() {
            return None;
        }
        let replicas = Arc::clone(self);
        let job = self.pool_of(directory).run(move || work(&replicas));
        self.unless_offline(directory, job).await
    }
}
