//! Judges each log directory by the progress of its disk, and tells the operator when clients wait for it.
//!
//! A disk makes progress if its oldest call ends, or if it finishes a step of the backlog. So a slow disk never counts as
//! stalled, however much it has to write. The time without progress is counted in rounds of this task, and not read from a
//! clock. So time in which the process didn't run counts against no disk.

use std::sync::Arc;
use std::time::Duration;

use logging::Reminder;
use metadata::proto::{Finding, FindingKind};
use storage::DirectoryHealth;
use tokio::time::sleep;

use super::ReplicaManager;

const ROUND: Duration = Duration::from_millis(250);
/// A step is sized to take one part in this many of a round. A small sync on the same disk waits that long.
const STEPS_PER_ROUND: u64 = 4;
/// The finding is about this many past rounds.
const RECENT_ROUNDS: u32 = 12;
/// The disk is scarce if appends have waited in this many of them.
const SCARCE_ROUNDS: u32 = 4;
/// It is also scarce after a call that took this long.
const LONG_CALL: Duration = Duration::from_secs(2);

/// Starts the tasks that write the directories' backlogs and watch their progress.
pub(super) fn start(replicas: &Arc<ReplicaManager>) {
    for at in 0..replicas.logs.directory_count() {
        // Syncs may take all threads of the directory's own pool.
        let (replicas, pool) = (Arc::clone(replicas), replicas.pool.another());
        tokio::spawn(async move {
            replicas.shared.directories[at]
                .gate
                .run(replicas.logs.health(at), &pool)
                .await
        });
    }
    tokio::spawn(watch(Arc::clone(replicas)));
}

async fn watch(replicas: Arc<ReplicaManager>) {
    let (logs, shared) = (&replicas.logs, &replicas.shared);
    let mut disks = Vec::from_iter(logs.healths().map(|_| Progress::default()));
    loop {
        sleep(ROUND).await;
        shared.resize_gates();
        let (mut findings, mut stalled, mut unwritten_bytes) = (Vec::new(), 0, 0);
        for (at, progress) in disks.iter_mut().enumerate() {
            let (health, gate) = (logs.health(at), &shared.directories[at].gate);
            if health.is_offline() {
                continue;
            }
            let was_stalled = health.is_stalled();
            progress.on_round(health, gate.take_has_queued());
            // Producers that wait for syncs never fill the backlog, because they limit their requests in flight.
            progress.slow_syncs.push(shared.directories[at].syncs.is_behind());
            // The backup and followers that catch up use the same threads. That matters only while a client reads, too.
            let reads = replicas.client_reads_of(at);
            progress
                .queued_reads
                .push(reads.has_unfinished_jobs() && reads.running() > 1);
            gate.check_backlog(health);
            if health.is_stalled() != was_stalled {
                on_stall_changed(health);
                replicas.note_room_changed();
            }
            if let Some(finding) = progress.finding(health) {
                // The finding may be gone when an operator reads the alert.
                if progress.logged.is_due() {
                    tracing::info!(reason = %finding.reason, "clients wait for the disk");
                }
                findings.push(finding);
            }
            stalled += i64::from(health.is_stalled());
            unwritten_bytes += health.backlog().bytes();
        }
        shared.metrics.unsynced_seconds.set(unsynced_seconds(&replicas));
        shared.findings.set(FindingKind::ResourceScarce, "disks", findings);
        shared.metrics.stalled_log_directories.set(stalled);
        shared.metrics.unwritten_bytes.set(unwritten_bytes.cast_signed());
        shared
            .metrics
            .disk_wait_seconds
            .set(logs.without_progress().as_secs_f64());
    }
}

/// The age of the oldest record that a power cut could take. Only the committer knows it, so it is NaN without a journal.
fn unsynced_seconds(replicas: &ReplicaManager) -> f64 {
    let mut oldest = Duration::ZERO;
    for (at, queues) in replicas.shared.directories.iter().enumerate() {
        match replicas.logs.journal(at) {
            Ok(journal) if !journal.is_enabled() => return f64::NAN,
            Ok(_) => oldest = oldest.max(queues.syncs.longest_wait()),
            Err(_) => {}
        }
    }
    oldest.as_secs_f64()
}

fn on_stall_changed(health: &DirectoryHealth) {
    if bugs::is_planted(bugs::Bug::LongSyncFailsDisk) {
        return health.fail("a write or sync hangs");
    }
    let path = health.path().display();
    if health.is_stalled() {
        let effect = "replicas on working disks take its leaderships until it continues";
        let seconds = health.without_progress().as_secs();
        tracing::warn!(%path, effect, "the log directory is stalled: a write or sync hangs for {seconds} s");
    } else {
        tracing::info!(%path, "the log directory is no longer stalled");
    }
}

/// What the earlier rounds have seen of one disk.
#[derive(Debug, Default)]
struct Progress {
    oldest_call: Option<u64>,
    stepped_bytes: u64,
    queued: RecentRounds,
    long_calls: RecentRounds,
    slow_syncs: RecentRounds,
    queued_reads: RecentRounds,
    logged: Reminder<60>,
}

/// One bit for each recent round.
#[derive(Debug, Default)]
struct RecentRounds(u32);

impl RecentRounds {
    fn push(&mut self, is_set: bool) {
        self.0 = (self.0 << 1 | u32::from(is_set)) % (1 << RECENT_ROUNDS);
    }
}

impl Progress {
    fn on_round(&mut self, health: &DirectoryHealth, has_queued: bool) {
        let (backlog, oldest_call) = (health.backlog(), health.oldest_pending());
        let stepped_bytes = backlog.stepped_bytes() - self.stepped_bytes;
        let was_busy = oldest_call.is_some() && self.oldest_call.is_some();
        let stands_still = was_busy && oldest_call == self.oldest_call && stepped_bytes == 0;
        let without_progress = if stands_still {
            health.without_progress() + ROUND
        } else {
            Duration::ZERO
        };
        health.set_without_progress(without_progress);
        // Only a round in which the disk had steps to write shows that it is slower than assumed.
        let is_measured = stands_still || (was_busy && stepped_bytes > 0);
        let least = backlog.step_bytes() / if is_measured { 2 } else { 1 };
        backlog.set_step_bytes(least.max(stepped_bytes / STEPS_PER_ROUND));
        self.oldest_call = oldest_call;
        self.stepped_bytes += stepped_bytes;
        self.queued.push(has_queued);
        self.long_calls.push(without_progress >= LONG_CALL);
    }

    fn finding(&self, health: &DirectoryHealth) -> Option<Finding> {
        let path = health.path().display();
        let reason = if health.is_stalled() {
            let seconds = health.without_progress().as_secs();
            format!("{path} is stalled, and has finished no write for {seconds} s")
        } else if self.queued.0.count_ones() >= SCARCE_ROUNDS {
            let megabytes = health.backlog().bytes() / 1_000_000;
            format!("records arrive faster than {path} writes them, and {megabytes} MB wait")
        } else if self.long_calls.0 > 0 {
            format!("a write or sync in {path} took over {} s", LONG_CALL.as_secs())
        } else if self.slow_syncs.0.count_ones() > RECENT_ROUNDS - SCARCE_ROUNDS {
            format!("acknowledgements wait for {path} to sync their records")
        } else if self.queued_reads.0.count_ones() > RECENT_ROUNDS - SCARCE_ROUNDS {
            format!("readers of old records wait for {path}")
        } else {
            return None;
        };
        Some(Finding {
            path: "disk".to_owned(),
            reason,
            ..Finding::default()
        })
    }
}
