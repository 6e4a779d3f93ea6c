//! Periodic background work: syncs, checkpoints, retention, expiry of producers, and the check for lagging replicas.
//!
//! In one log directory, two runs of the same kind of work never overlap. No request waits for this work.
//!
//! The frequent tasks visit only the busy replicas (IDLE-1), and write only the outdated checkpoints (IDLE-2).

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use config::ServerConfig;
use metadata::MetadataImage;
use parking_lot::Mutex;
use storage::{Checkpoint, DeletionTask, Log};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until};
use types::TopicName;

use super::ReplicaManager;
use super::idle_producers::{MERGE_ROUND, STORE_ROUND, merge_stored_producers, store_idle_producers};
use super::retention::{check_retention, continue_deletions};
use super::sync_turns::SyncTurns;
use crate::logs::on_threads;

/// Number of checks for lagging replicas per `replica.lag.time.max.ms`. The next two constants bound the interval.
const LAG_CHECKS: u32 = 10;
const LAG_CHECK_MIN: Duration = Duration::from_millis(100);
const LAG_CHECK_MAX: Duration = Duration::from_secs(3);
/// Interval of the periodic fsync of the logs, which `sync_turns` selects. The same task also drops cached records that
/// are more than one interval old.
pub(super) const SYNC_ROUND: Duration = Duration::from_secs(5);
/// A round gets one thread for this many syncs. The first sync of a log takes several milliseconds.
const SYNCS_PER_THREAD: usize = 500;
const SYNC_THREADS_MAX: usize = 8;
/// At most this many jobs of a directory's thread pool remove segment files, so that syncs don't queue behind them.
const DELETION_JOBS: usize = 4;
/// Minimum interval between two checkpoint writes. It prevents a busy loop if the configured interval is 0.
const CHECKPOINTS_PAUSE: Duration = Duration::from_millis(100);
/// Checkpoints that haven't changed are written at this interval, which replaces a damaged or deleted file.
const CHECKPOINTS_RENEWAL: Duration = Duration::from_secs(60 * 60);

/// Starts the maintenance tasks. They run until the async runtime shuts down.
pub(crate) fn start(replicas: &Arc<ReplicaManager>, config: &ServerConfig, deletions: mpsc::Receiver<DeletionTask>) {
    tokio::spawn(delete_files(Arc::clone(replicas), deletions));
    let log = config.log;
    let period = config.replication.replica_lag_time_max / LAG_CHECKS;
    let period = period.clamp(LAG_CHECK_MIN, LAG_CHECK_MAX);
    tokio::spawn(check_lag(Arc::clone(replicas), period));
    // Each directory has its own tasks, so that a hanging disk doesn't delay the others.
    for at in 0..replicas.logs().directory_count() {
        // Leftover partition directories are deleted after a delay, so that the deletion doesn't slow down the startup.
        let defaults = replicas.settings(&MetadataImage::new(), &TopicName::new(""));
        let delay = defaults.log.file_delete_delay;
        let leftovers = replicas.logs().take_leftovers(at).into_iter();
        replicas.remove_later(at, leftovers.map(|removal| (delay, removal)).collect());
        let turns = Arc::new(Mutex::new(SyncTurns::default()));
        blocking_every(at, SYNC_ROUND, replicas, move |replicas, round| {
            sync_round(replicas, at, round, &mut turns.lock());
        });
        blocking_every(at, SYNC_ROUND, replicas, move |replicas, _| {
            replicas.logs().forget_vanished(at)
        });
        blocking_every(at, SYNC_ROUND, replicas, move |replicas, round| {
            replicas.summarise_in_turn(at, round);
        });
        // A rebuild may take long, so it doesn't share a task with the syncs.
        blocking_every(at, SYNC_ROUND, replicas, move |replicas, _| {
            for partition in replicas.busy_partitions().filter(|busy| busy.directory() == at) {
                partition.check_suspect_indexes();
            }
        });
        blocking_every(at, CHECKPOINTS_RENEWAL, replicas, move |replicas, _| {
            replicas.shared().activity.outdate(at, &Checkpoint::ALL);
        });
        tokio::spawn(write_seen_metadata(Arc::clone(replicas), at));
        let checkpoints = [
            (Checkpoint::RecoveryPoint, log.recovery_point_checkpoint_interval),
            (Checkpoint::Cleaner, log.recovery_point_checkpoint_interval),
            (Checkpoint::HighWatermark, log.high_watermark_checkpoint_interval),
            (Checkpoint::LogStartOffset, log.log_start_offset_checkpoint_interval),
            (Checkpoint::SyncedFrom, log.high_watermark_checkpoint_interval),
        ];
        tokio::spawn(write_checkpoints(Arc::clone(replicas), at, checkpoints.to_vec()));
        let loaded = Instant::now();
        blocking_every(
            at,
            log.producer_id_expiration_check_interval,
            replicas,
            move |replicas, _| {
                let expiration_ms = replicas.shared().producer_id_expiration_ms.load(Relaxed);
                // Loading gave the producers the time of a clock that wasn't compared yet, and may have been behind.
                if loaded.elapsed() < Duration::from_millis(expiration_ms.unsigned_abs()) {
                    return;
                }
                for partition in replicas.partitions_in(at) {
                    partition.expire_producers(expiration_ms);
                }
            },
        );
        blocking_every(at, STORE_ROUND, replicas, move |replicas, round| {
            store_idle_producers(replicas, at, round);
        });
        blocking_every(at, MERGE_ROUND, replicas, move |replicas, _| {
            merge_stored_producers(replicas, at)
        });
        tokio::spawn(check_retention(Arc::clone(replicas), at, log.retention_check_interval));
        tokio::spawn(continue_deletions(Arc::clone(replicas), at));
        tokio::spawn(write_urgent_checkpoints(Arc::clone(replicas), at));
    }
}

/// Syncs the busy logs of a directory, and frees what they no longer need, also in the journal.
fn sync_round(replicas: &ReplicaManager, directory: usize, round: usize, turns: &mut SyncTurns) {
    // Idle replicas take turns. This change of their state also makes them busy if a read has left work behind.
    for partition in replicas.partitions_in_turn(directory, round) {
        partition.renew_retention_point();
    }
    let busy = || replicas.busy_partitions().filter(|busy| busy.directory() == directory);
    let mut due = turns.select(round, busy().filter_map(|busy| Some((busy.id(), busy.sync_need()?))));
    let Ok(journal) = replicas.logs().journal(directory) else {
        return;
    };
    due.append(&mut journal.begin_round());
    let threads = (due.len() / SYNCS_PER_THREAD).clamp(1, SYNC_THREADS_MAX);
    let threads = replicas.pool().recovery_threads(threads).logs();
    // A long round holds only ids, so that it keeps no removed replica's files open.
    let ids = Vec::from_iter(busy().map(|busy| busy.id()));
    let Ok(_) = on_threads(threads, &ids, |id| {
        let Some(partition) = replicas.partition(*id).filter(|it| it.directory() == directory) else {
            return Ok::<_, Infallible>(());
        };
        if due.contains(id) {
            // Errors need no handling here, because a failed sync takes the directory offline. If the disk is full, the
            // next periodic sync retries.
            let _ = partition.flush_with(Log::periodic_flush_task);
        }
        partition.release_old();
        partition.renew_retention_point();
        Ok(())
    });
    // The same holds for these errors.
    let _ = journal.free();
}

/// Checkpoints a journal that fills faster than the rounds free it. In a full one, every log would sync its own files for each write.
pub(super) fn relieve_journal(replicas: &ReplicaManager, directory: usize) {
    let Ok(journal) = replicas.logs().journal(directory) else {
        return;
    };
    let ids = Vec::from_iter(journal.crowding_logs());
    let threads = replicas.pool().recovery_threads(SYNC_THREADS_MAX).logs();
    // As in a round, errors need no handling.
    let Ok(_) = on_threads(threads, &ids, |id| {
        let partition = replicas.partition(*id).filter(|it| it.directory() == directory);
        drop(partition.map(|it| it.flush_with(Log::frequent_flush_task)));
        Ok::<_, Infallible>(())
    });
    let _ = journal.free();
}

/// Stores the position of each new metadata image in a directory. The replicas don't wait for this write, because a slow
/// disk would then delay every change of leaders.
async fn write_seen_metadata(replicas: Arc<ReplicaManager>, directory: usize) {
    let mut seen = replicas.seen.subscribe();
    seen.mark_changed();
    while seen.changed().await.is_ok() {
        let Some(newest) = *seen.borrow_and_update() else {
            continue;
        };
        let logs = Arc::clone(replicas.logs());
        let write = move || logs.write_seen_metadata(directory, newest);
        replicas.pool_of(directory).run(write).await;
    }
}

/// Periodically removes lagging replicas from the ISR. It never expands the ISR: the leader proposes that as soon as a
/// replica catches up.
async fn check_lag(replicas: Arc<ReplicaManager>, period: Duration) {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        replicas.check_lag().await;
    }
}

/// Runs `work` on the directory's thread pool after each `period`, with the number of the round.
fn blocking_every(
    directory: usize,
    period: Duration,
    replicas: &Arc<ReplicaManager>,
    work: impl Fn(&ReplicaManager, usize) + Clone + Send + 'static,
) {
    let replicas = Arc::clone(replicas);
    tokio::spawn(async move {
        for round in 0..usize::MAX {
            sleep(period).await;
            let (job, work) = (Arc::clone(&replicas), work.clone());
            replicas.pool_of(directory).run(move || work(&job, round)).await;
        }
    });
}

/// Writes a directory's checkpoints, each kind at its own interval. Checkpoints that are due together share one pass
/// over all partitions.
async fn write_checkpoints(replicas: Arc<ReplicaManager>, directory: usize, kinds: Vec<(Checkpoint, Duration)>) {
    let interval = |interval: Duration| interval.max(CHECKPOINTS_PAUSE);
    let start = Instant::now();
    let mut due: Vec<Instant> = kinds.iter().map(|(_, every)| start + interval(*every)).collect();
    while let Some(next) = due.iter().min() {
        sleep_until(*next).await;
        let now = Instant::now();
        let mut which = Vec::new();
        for ((checkpoint, every), due) in kinds.iter().zip(&mut due) {
            if *due <= now {
                which.push(*checkpoint);
                *due = now + interval(*every);
            }
        }
        let job = Arc::clone(&replicas);
        // Errors need no handling here, because a failed write takes the directory offline. If the disk is full, the
        // write is retried after the next interval.
        let written = move || drop(job.write_outdated(directory, which));
        replicas.pool_of(directory).run(written).await;
    }
}

/// Checkpoints a directory's log start offsets as soon as one has risen, because DeleteRecords waits for that. The same
/// holds for the promises to sync. Changes during a write share the next one.
async fn write_urgent_checkpoints(replicas: Arc<ReplicaManager>, directory: usize) {
    loop {
        replicas.shared.directories[directory].checkpoint_due.notified().await;
        let job = Arc::clone(&replicas);
        // After an error, the periodic checkpoint retries.
        let urgent = [Checkpoint::LogStartOffset, Checkpoint::SyncedFrom];
        let written = move || drop(job.write_checkpoints_with(directory, None, &urgent));
        replicas.pool_of(directory).run(written).await;
    }
}

async fn delete_files(replicas: Arc<ReplicaManager>, mut deletions: mpsc::Receiver<DeletionTask>) {
    let directories = 0..replicas.logs().directory_count();
    let turns: Arc<[Semaphore]> = directories.map(|_| Semaphore::new(DELETION_JOBS)).collect();
    while let Some(deletion) = deletions.recv().await {
        let (replicas, turns) = (Arc::clone(&replicas), Arc::clone(&turns));
        tokio::spawn(async move {
            let hurry = replicas.shared().hurry.notified();
            if !replicas.logs().healths().any(|health| health.is_full()) {
                tokio::select! {
                    () = sleep(deletion.delay()) => {}
                    () = hurry => {}
                }
            }
            // The deletion runs on the thread pool of the file's directory. In a shared pool, a hanging disk would also
            // delay the other disks.
            let directory = replicas.logs().directory_of(deletion.directory());
            let (pool, _turn) = match directory.and_then(|at| Some((at, turns.get(at)?))) {
                Some((at, turns)) => (replicas.pool_of(at), turns.acquire().await.ok()),
                None => (replicas.pool(), None),
            };
            if let Some(Err(error)) = pool.run(move || deletion.run()).await {
                tracing::warn!(%error, effect = "the next startup retries", "failed to delete segment files");
            }
        });
    }
}
