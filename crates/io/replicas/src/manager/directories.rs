//! Work on a whole data directory: a full or failed disk.

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use metadata::proto::PartitionId;
use storage::DirectoryStatus;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use types::{ErrorCode, TopicIdPartition};

use super::ReplicaManager;
use crate::logs::FoundLog;
use crate::partition::Partition;

/// How often a task that waits for disk work checks whether the log directory has gone offline.
const OFFLINE_CHECK: Duration = Duration::from_millis(250);
/// Maximum length of each of a heartbeat's lists of replicas whose directory is offline or full. The limit is needed
/// because a disk may hold thousands of replicas.
const REPORTS_MAX: usize = metadata::record::REPORTED_REPLICAS_MAX;

impl ReplicaManager {
    /// Drops the replicas of a failed directory and reports them to the controller. They are offline until the broker
    /// restarts. Never waits for a lock that a hanging write may hold.
    pub fn take_offline(&self, directory: usize) {
        let is_here = |_: &_, partition: &mut Arc<Partition>| partition.directory() == directory;
        let hosted: Vec<_> = self.hosted.write().extract_if(is_here).collect();
        let is_here = |_: &_, log: &mut FoundLog| log.directory == directory;
        let found: Vec<_> = self.found.lock().extract_if(is_here).collect();
        let lost = hosted.iter().map(|(id, _)| *id).chain(found.iter().map(|(id, _)| *id));
        self.mark_offline(lost.collect());
        for (id, partition) in hosted {
            self.fetchers.unfollow(id);
            partition.give_up();
        }
    }

    /// Waits for work on a directory, or returns `None` if the directory goes offline first. Work on a failed disk
    /// may never return.
    pub async fn unless_offline<T>(&self, directory: usize, work: impl Future<Output = Option<T>>) -> Option<T> {
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                () = sleep(OFFLINE_CHECK) => {
                    if self.logs.health(directory).is_offline() {
                        return None;
                    }
                }
            }
        }
    }

    /// Like [`Self::unless_offline`], but also returns `None` if the directory stalls. Use it for work that may be repeated.
    pub(crate) async fn unless_stalled<T>(&self, directory: usize, work: impl Future<Output = Option<T>>) -> Option<T> {
        let mut work = std::pin::pin!(self.unless_offline(directory, work));
        while !self.logs.health(directory).is_stalled() {
            if let Ok(done) = timeout(OFFLINE_CHECK, &mut work).await {
                return done;
            }
        }
        None
    }

    /// Whether appends to all log directories may begin without [`Partition::leader_disk_ready`].
    #[must_use]
    pub fn are_disks_ready(&self) -> bool {
        let mut all = self.shared.gates.iter().zip(self.logs.healths());
        all.all(|(gate, health)| gate.is_open(health))
    }

    pub(super) fn mark_offline(&self, lost: Vec<TopicIdPartition>) {
        if lost.is_empty() {
            return;
        }
        self.offline.lock().extend(lost);
        self.offline_changed.send_modify(|changes| *changes += 1);
    }

    /// Triggers a heartbeat to the controller, because a directory became full or has free space again. Never blocks.
    pub(crate) fn note_room_changed(&self) {
        self.offline_changed.send_modify(|changes| *changes += 1);
    }

    /// A receiver that is notified when replicas go offline, or when a directory becomes full or has free space again.
    #[must_use]
    pub fn offline_changes(&self) -> watch::Receiver<u64> {
        self.offline_changed.subscribe()
    }

    /// Offline replicas that the metadata doesn't show as offline yet, up to 10,000.
    #[must_use]
    pub fn offline_to_report(&self) -> Vec<PartitionId> {
        let image = self.shared.image.load();
        let offline = self.offline.lock();
        let local = self.shared.local;
        // Each heartbeat calls this. Once a disk is reported, the difference needs no lookup in the image.
        let none = BTreeSet::new();
        let told = image.broker(local).map_or(&none, |broker| &broker.offline_replicas);
        let untold = offline.difference(told).filter(|id| {
            image
                .partition(**id)
                .is_some_and(|known| known.replicas.contains(&local))
        });
        untold.take(REPORTS_MAX).map(|id| (*id).into()).collect()
    }

    /// Returns two lists for the controller, with up to 10,000 replicas each. The first has those whose directory
    /// is full, although the metadata doesn't say so yet. The second has the replicas whose directory has free space,
    /// although the metadata says it is full. A stalled directory counts as full.
    #[must_use]
    pub fn full_to_report(&self) -> (Vec<PartitionId>, Vec<PartitionId>) {
        let image = self.shared.image.load();
        let local = self.shared.local;
        let known = image.broker(local).map(|broker| &broker.full_replicas);
        let mut full: BTreeSet<TopicIdPartition> = self.missing.lock().clone();
        let takes_nothing = |at: &usize| self.logs.health(*at).is_full() || self.logs.health(*at).is_stalled();
        for directory in (0..self.logs.directory_count()).filter(takes_nothing) {
            full.extend(self.partitions_in(directory).iter().map(|partition| partition.id()));
        }
        full.retain(|id| {
            image
                .partition(*id)
                .is_some_and(|partition| partition.replicas.contains(&local))
        });
        let is_known = |id: &TopicIdPartition| known.is_some_and(|known| known.contains(id));
        let named =
            |ids: &mut dyn Iterator<Item = &TopicIdPartition>| ids.take(REPORTS_MAX).map(|id| (*id).into()).collect();
        // A replica in an offline directory is reported as offline, not as full.
        let is_offline = |id: &TopicIdPartition| {
            // `self.partition` locks `hosted`. Call it before locking `offline`, because `wanted_logs` takes the two
            // locks in that order.
            let partition = self.partition(*id);
            partition.is_some_and(|partition| partition.health().is_offline()) || self.offline.lock().contains(id)
        };
        let not_full = known
            .into_iter()
            .flatten()
            .filter(|id| !full.contains(id) && !is_offline(id));
        (
            named(&mut full.iter().filter(|id| !is_known(id))),
            named(&mut not_full.into_iter()),
        )
    }

    /// The error code for a request to a partition that has no replica on this broker.
    #[must_use]
    pub fn refusal(&self, id: TopicIdPartition) -> ErrorCode {
        if self.offline.lock().contains(&id) {
            ErrorCode::KafkaStorageError
        } else {
            ErrorCode::NotLeaderOrFollower
        }
    }

    /// Frees space in a full directory: applies retention, and deletes files without waiting for
    /// `file.delete.delay.ms`. Returns whether the directory accepts records again. Blocks on the disk.
    #[must_use]
    pub fn make_room(&self, directory: usize) -> bool {
        let health = self.logs.health(directory);
        for partition in self.partitions_in(directory) {
            if let Err(error) = partition.apply_retention() {
                tracing::debug!(partition = %partition.id(), %error, "retention failed");
            }
            partition.renew_retention_point();
        }
        self.shared.hurry.notify_waiters();
        if !health.has_room() {
            return false;
        }
        // HEALTH-3: write the checkpoints before appends resume. A truncation may have lowered a recovery point, which
        // must be durable before the next append.
        let written = self
            .write_checkpoints(directory)
            .and_then(|()| self.logs.catch_up(directory));
        match written {
            Ok(()) => {
                health.resume();
                self.retries_missing.store(true, Ordering::Release);
                true
            }
            Err(error) => {
                tracing::debug!(%error, "the directory stays marked as full because its checkpoints could not be written");
                false
            }
        }
    }

    /// Retries creating the replicas whose log couldn't be created for lack of disk space or file descriptors, and the
    /// postponed ones.
    pub async fn make_missing(self: &Arc<Self>) {
        let _one = self.applying.lock().await;
        // A newer image may be waiting for the lock, and its deletions must come before its new logs.
        let Some(image) = self.applied.lock().clone() else {
            return;
        };
        let missing = self.missing.lock().clone();
        self.apply_partitions(&image, &missing).await;
        let offline = self.offline.lock().clone();
        self.missing
            .lock()
            .retain(|id| self.is_assigned(&image, *id) && !offline.contains(id));
        self.remove_strays(&image).await;
    }

    /// Updates the gauges of the data directories.
    pub fn count_directories(&self) {
        let count = |wanted| {
            let found = self.logs.healths().filter(|health| health.status() == wanted).count();
            i64::try_from(found).unwrap_or(i64::MAX)
        };
        let metrics = &self.shared.metrics;
        metrics.offline_log_directories.set(count(DirectoryStatus::Offline));
        metrics.full_log_directories.set(count(DirectoryStatus::Full));
    }
}
