//! The periodic check of retention. It waits until the controller has confirmed this broker's metadata (CONFIRM-2).

use std::sync::Arc;
use std::time::Duration;

use logging::Reminder;
use tokio::time::{Instant, sleep};

use super::ReplicaManager;
use super::expired_logs::LastAppends;
use super::maintenance::SYNC_ROUND;

/// The pause between two steps of a large deletion, in which appends have the writer lock.
const STEP_PAUSE: Duration = Duration::from_millis(20);

/// Applies retention to the replicas of one data directory, once in each `period`.
pub(super) async fn check_retention(replicas: Arc<ReplicaManager>, directory: usize, period: Duration) {
    let pool = replicas.pool_of(directory);
    let failures = Arc::<Reminder>::default();
    let mut last_appends = LastAppends::new();
    loop {
        sleep(period).await;
        let now = replicas.shared.clock.time().agreed;
        loop {
            let partitions = replicas.partitions_in(directory);
            let note = move || partitions.iter().for_each(|partition| partition.note_retention_point());
            pool.run(note).await;
            if replicas.confirm_metadata().await {
                break;
            }
        }
        let (partitions, failures) = (replicas.partitions_in(directory), Arc::clone(&failures));
        let apply = move || {
            // On a stalled disk, the deletion would hold up the appends for longer.
            for partition in partitions.iter().filter(|it| !it.health().is_stalled()) {
                if let Err(error) = partition.apply_retention()
                    && failures.is_due()
                {
                    tracing::warn!(partition = %partition.name(), %error, "failed to delete expired segments");
                }
            }
        };
        pool.run(apply).await;
        replicas.discard_expired_logs(directory, now, &mut last_appends).await;
    }
}

/// Finishes the large deletions of one data directory in steps. Their replicas are busy until then (IDLE-1).
pub(super) async fn continue_deletions(replicas: Arc<ReplicaManager>, directory: usize) {
    loop {
        sleep(SYNC_ROUND).await;
        let mut unfinished = Vec::from_iter(replicas.busy_partitions().filter(|busy| busy.directory() == directory));
        while !unfinished.is_empty() {
            let step = move || {
                unfinished.retain(|partition| partition.continue_deletion());
                unfinished
            };
            unfinished = replicas.pool_of(directory).run(step).await.unwrap_or_default();
            sleep(STEP_PAUSE).await;
        }
    }
}

impl ReplicaManager {
    /// Sends a heartbeat, and waits until this broker has applied every change that was committed before this call.
    /// Returns false after a few seconds without that confirmation.
    pub async fn confirm_metadata(&self) -> bool {
        let moment = Instant::now();
        self.offline_changed.send_modify(|changes| *changes += 1);
        self.shared.confirmation.wait_for(moment).await
    }
}
