//! Keeps a stalled disk from holding up the metadata. A broker that applied none would send clients to old leaders, and
//! wouldn't take the roles of its other directories.
//!
//! POSTPONE-1: the creation or removal of logs continues in a task of its own if its directory stalls. Until all such tasks
//! have ended, no log is created: it could need the name or the files of a log that is still being removed. The new replicas
//! count as missing meanwhile, as on a full disk, so that others lead.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use storage::STALLED_AFTER;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};
use types::TopicIdPartition;

use super::ReplicaManager;

/// How often a wait for disk work checks whether its directory has stalled.
const CHECK: Duration = Duration::from_millis(100);

/// The work that the metadata hasn't waited for.
#[derive(Debug, Default)]
pub(super) struct Postponed {
    tasks: AtomicUsize,
    /// The replicas that got their log or their role late, until the coordinators are told.
    caught_up: Mutex<BTreeSet<TopicIdPartition>>,
    has_caught_up: Notify,
}

impl Postponed {
    /// Whether a log is still being created or removed (POSTPONE-1).
    pub(super) fn is_running(&self) -> bool {
        self.tasks.load(Ordering::Acquire) > 0
    }

    pub(super) fn on_caught_up(&self, id: TopicIdPartition) {
        self.caught_up.lock().insert(id);
        self.has_caught_up.notify_one();
    }
}

impl ReplicaManager {
    /// Waits for `work` on a directory. If that stalls, returns `None`, and `late` gets the result (POSTPONE-1).
    pub(super) async fn or_postpone<T: Send + 'static>(
        self: &Arc<Self>,
        directory: usize,
        work: impl Future<Output = T> + Send + 'static,
        late: impl FnOnce(&Self, T) + Send + 'static,
    ) -> Option<T> {
        let (mut work, began, health) = (Box::pin(work), Instant::now(), self.logs.health(directory));
        // A removal waits for the log's running sync, which can take as long as the whole backlog. A rescue can wait for
        // work in another directory.
        let has_cause = || {
            health.backlog().bytes() > health.backlog().step_bytes() || self.logs.without_progress() >= STALLED_AFTER
        };
        while health.is_offline() || !(health.is_stalled() || (began.elapsed() >= STALLED_AFTER && has_cause())) {
            if let Ok(done) = timeout(CHECK, &mut work).await {
                return Some(done);
            }
        }
        self.postponed.tasks.fetch_add(1, Ordering::AcqRel);
        let replicas = Arc::clone(self);
        tokio::spawn(async move {
            let done = work.await;
            let _one = replicas.applying.lock().await;
            late(&replicas, done);
            replicas.postponed.tasks.fetch_sub(1, Ordering::AcqRel);
        });
        None
    }

    /// Leaves a replica's log, settings and role to [`Self::make_missing`].
    pub(super) fn postpone_replica(&self, id: TopicIdPartition) {
        self.missing.lock().insert(id);
        self.retries_missing.store(true, Ordering::Release);
    }

    /// Whether this broker still has to create the replica, or to give it its role, because of a full or stalled disk.
    #[must_use]
    pub fn is_postponed(&self, id: TopicIdPartition) -> bool {
        self.missing.lock().contains(&id)
    }

    /// Waits for replicas that are no longer postponed. Only one task may wait.
    pub(crate) async fn caught_up(&self) -> BTreeSet<TopicIdPartition> {
        self.postponed.has_caught_up.notified().await;
        std::mem::take(&mut self.postponed.caught_up.lock())
    }
}
