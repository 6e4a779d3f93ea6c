//! Makes the logs of a data directory durable when their requests are due. Producers may be waiting for that.
//!
//! One commit of the journal runs at a time, and all logs that become due meanwhile share the next. A log that bypasses the journal
//! syncs its own files on the directory's pool. Neither waits for the other, and no log waits for another one's sync.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use storage::Log;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until};
use types::TopicIdPartition;

use super::ReplicaManager;
use super::maintenance::relieve_journal;
use crate::blocking::BlockingPool;
use crate::sync_queue::SyncRequest;

/// At most this many of the pool's threads run syncs that no acknowledgement waits for.
const BACKGROUND_SYNCS: usize = 4;
/// Only a log's first sync in each such period does all the work that shortens its recovery after a crash.
const THOROUGH_PERIOD: Duration = Duration::from_secs(5);
/// The least pause between two checkpoints of a crowded journal. It stays crowded while one of its logs can't be synced.
const RELIEF_PAUSE: Duration = Duration::from_millis(100);

/// Starts a committer for each data directory.
pub(super) fn start(replicas: &Arc<ReplicaManager>) {
    for directory in 0..replicas.logs.directory_count() {
        let committer = Committer {
            replicas: Arc::clone(replicas),
            directory,
            // Syncs may take all threads of the directory's own pool.
            journal_pool: replicas.pool.another(),
            background: Arc::new(Semaphore::new(BACKGROUND_SYNCS)),
            running: FuturesUnordered::new(),
            next_commit: Vec::new(),
            commit_since: None,
            next_commit_since: None,
            syncs: BTreeMap::new(),
            sync_times: BTreeSet::new(),
            next_relief: Some(Instant::now()),
            period_start: Instant::now(),
            synced_in_period: BTreeSet::new(),
        };
        tokio::spawn(committer.run());
    }
}

enum Ended {
    Commit(Vec<SyncRequest>),
    Sync(SyncRequest),
    Relief,
}

struct Committer {
    replicas: Arc<ReplicaManager>,
    directory: usize,
    journal_pool: BlockingPool,
    background: Arc<Semaphore>,
    running: FuturesUnordered<BoxFuture<'static, Ended>>,
    next_commit: Vec<SyncRequest>,
    /// The oldest request of the running commit. `None` if none runs.
    commit_since: Option<Instant>,
    next_commit_since: Option<Instant>,
    /// For each log whose sync runs: the request that needs another one.
    syncs: BTreeMap<TopicIdPartition, Option<SyncRequest>>,
    sync_times: BTreeSet<(Instant, TopicIdPartition)>,
    /// When a crowded journal may next be checkpointed. `None` while that runs.
    next_relief: Option<Instant>,
    period_start: Instant,
    synced_in_period: BTreeSet<TopicIdPartition>,
}

impl Committer {
    async fn run(mut self) {
        let shared = Arc::clone(&self.replicas.shared);
        let queue = &shared.directories[self.directory].syncs;
        loop {
            let (due, deadline) = queue.take_due();
            for request in due {
                if request.tail.is_bypassing() {
                    // Once any sync has begun, appends go to the journal again, and need requests of their own. So look again.
                    request.tail.end_requests();
                    if request.tail.is_bypassing() {
                        self.sync(request);
                        continue;
                    }
                }
                self.next_commit_since = self.next_commit_since.into_iter().chain([request.since]).min();
                self.next_commit.push(request);
            }
            if self.commit_since.is_none() && !self.next_commit.is_empty() {
                self.commit();
            }
            let oldest_sync = self.sync_times.first().map(|(since, _)| *since);
            let taken = [self.commit_since, self.next_commit_since, oldest_sync];
            queue.set_oldest_taken(taken.into_iter().flatten().min());
            tokio::select! {
                biased;
                Some(ended) = self.running.next() => match ended {
                    Ended::Commit(requests) => {
                        requests.iter().for_each(|request| self.note_wait(request));
                        self.on_committed(requests);
                    }
                    Ended::Sync(request) => {
                        self.note_wait(&request);
                        self.on_synced(&request);
                    }
                    Ended::Relief => self.next_relief = Some(Instant::now() + RELIEF_PAUSE),
                },
                () = queue.changed() => {}
                () = async { sleep_until(deadline.unwrap_or_else(Instant::now)).await }, if deadline.is_some() => {}
            }
        }
    }

    /// Reports how long a finished request has waited, if a client has waited with it.
    fn note_wait(&self, request: &SyncRequest) {
        if request.is_urgent && request.turns.is_empty() {
            let (queues, waited) = (
                &self.replicas.shared.directories[self.directory],
                request.since.elapsed(),
            );
            queues.syncs.on_client_served(waited);
            queues.repairs.on_client_served(waited);
        }
    }

    fn commit(&mut self) {
        let requests = std::mem::take(&mut self.next_commit);
        self.commit_since = self.next_commit_since.take();
        let (journal, pool) = (
            self.replicas.logs.journal(self.directory).ok().cloned(),
            self.journal_pool.clone(),
        );
        self.running.push(Box::pin(async move {
            let commit = move || {
                requests.iter().for_each(|request| request.tail.end_requests());
                if let Some(journal) = journal {
                    journal.commit(requests.iter().map(|request| &*request.tail));
                }
                requests
            };
            Ended::Commit(pool.run(commit).await.unwrap_or_default())
        }));
    }

    fn on_committed(&mut self, requests: Vec<SyncRequest>) {
        self.commit_since = None;
        for request in requests {
            if request.is_urgent
                && let Some(partition) = self.replicas.partition(request.id)
            {
                partition.count_synced_end();
            }
            if request.tail.is_bypassing() {
                self.sync(request);
            }
        }
        self.relieve_if_crowded();
    }

    fn relieve_if_crowded(&mut self) {
        let is_crowded = self
            .replicas
            .logs
            .journal(self.directory)
            .is_ok_and(|journal| journal.is_crowded());
        if is_crowded && self.next_relief.take_if(|at| *at <= Instant::now()).is_some() {
            let (replicas, directory, pool) = (Arc::clone(&self.replicas), self.directory, self.journal_pool.clone());
            self.running.push(Box::pin(async move {
                pool.run(move || relieve_journal(&replicas, directory)).await;
                Ended::Relief
            }));
        }
    }

    /// Starts a log's sync. Requests that arrive during a sync share the next one.
    fn sync(&mut self, mut request: SyncRequest) {
        if let Some(next) = self.syncs.get_mut(&request.id) {
            let (is_urgent, mut turns) = (request.is_urgent, std::mem::take(&mut request.turns));
            let next = next.get_or_insert(request);
            next.is_urgent |= is_urgent;
            next.turns.append(&mut turns);
            return;
        }
        self.syncs.insert(request.id, None);
        self.sync_times.insert((request.since, request.id));
        if self.period_start.elapsed() >= THOROUGH_PERIOD {
            (self.period_start, self.synced_in_period) = (Instant::now(), BTreeSet::new());
        }
        let is_first = self.synced_in_period.insert(request.id);
        let plan = if is_first {
            Log::flush_task
        } else {
            Log::frequent_flush_task
        };
        let (replicas, background, directory) =
            (Arc::clone(&self.replicas), Arc::clone(&self.background), self.directory);
        self.running.push(Box::pin(async move {
            let _turn = match request.is_urgent {
                true => None,
                false => background.acquire().await.ok(),
            };
            if let Some(partition) = replicas.partition(request.id).filter(|_| request.tail.is_bypassing()) {
                // A failed sync takes the directory offline. If the disk is full, the periodic sync retries.
                replicas
                    .pool_of(directory)
                    .run(move || drop(partition.flush_with(plan)))
                    .await;
            }
            Ended::Sync(request)
        }));
    }

    fn on_synced(&mut self, request: &SyncRequest) {
        self.sync_times.remove(&(request.since, request.id));
        if let Some(Some(next)) = self.syncs.remove(&request.id) {
            self.sync(next);
        }
    }
}
