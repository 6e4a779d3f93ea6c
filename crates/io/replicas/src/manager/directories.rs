//! Work on a whole data directory: a full or failed disk.

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::atomic::Ordering;
use std::time::Duration;

use metadata::proto::PartitionId;
use partition::ReplicaState;
use storage::DirectoryStatus;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use types::{ErrorCode, TopicIdPartition};

use super::ReplicaManager;
use super::table::{Entries, Replica};
use crate::healing::DamageReports;

/// How often a task that waits for disk work checks whether the log directory has gone offline.
const OFFLINE_CHECK: Duration = Duration::from_millis(250);
/// Maximum length of each of a heartbeat's lists of replicas whose directory is offline or full. The limit is needed
/// because a disk may hold thousands of replicas.
const REPORTS_MAX: usize = metadata::record::REPORTED_REPLICAS_MAX;

impl ReplicaManager {
    /// Drops the replicas of a failed directory and reports them to the controller. They are offline until the broker
    /// restarts. Never waits for a lock that a hanging write may hold.
    pub fn take_offline(&self, directory: usize) {
        let table = self.table.lock();
        // The directory's worker ends its own steps.
        let stored = table.unserved().filter(|(_, replica)| {
            matches!(replica, Replica::Unopened(_) | Replica::Open(_))
                && replica.place().is_some_and(|place| place.directory == directory)
        });
        let mut ids = Vec::from_iter(stored.map(|(id, _)| id));
        ids.extend(self.partitions_in(directory).iter().map(|partition| partition.id()));
        self.mark_offline_in(table, ids);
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

    /// Whether appends to all log directories may begin without [`crate::Partition::leader_disk_ready`].
    #[must_use]
    pub fn are_disks_ready(&self) -> bool {
        let mut all = self.shared.directories.iter().zip(self.logs.healths());
        all.all(|(queues, health)| queues.gate.is_open(health))
    }

    /// Ends these replicas, and reports them to the controller.
    pub(super) fn mark_offline(&self, ids: impl IntoIterator<Item = TopicIdPartition>) {
        self.mark_offline_in(self.table.lock(), Vec::from_iter(ids));
    }

    fn mark_offline_in(&self, mut table: Entries<'_>, ids: Vec<TopicIdPartition>) {
        if ids.is_empty() {
            return;
        }
        let ended = Vec::from_iter(ids.into_iter().map(|id| table.advance(id, Replica::Offline)));
        drop(table);
        self.offline_changed.send_modify(|changes| *changes += 1);
        for replica in ended {
            if let Replica::Serving(partition) = replica {
                self.fetchers.unfollow(partition.id());
                partition.give_up();
            }
        }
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
        let local = self.shared.local;
        // Each heartbeat calls this. Once a disk is reported, its replicas need no lookup among the partitions.
        let none = BTreeSet::new();
        let told = image.broker(local).map_or(&none, |broker| &broker.offline_replicas);
        let table = self.table.lock();
        let offline = table.ids_in(ReplicaState::Offline);
        let untold = offline.filter(|id| !told.contains(id) && self.is_assigned(&image, *id));
        untold.take(REPORTS_MAX).map(Into::into).collect()
    }

    /// The replicas whose log was missing at startup, and that the metadata still shows as eligible leaders (EMPTY-1). A
    /// witness without a log has never had a record, which the registration has checked.
    pub(crate) fn lost_to_report(&self) -> Vec<PartitionId> {
        let (image, table) = (self.shared.image.load(), self.table.lock());
        let is_eligible = |id: &_| DamageReports::is_eligible(&image, *id, self.shared.local);
        let lost = table.ids_in(ReplicaState::Lost).filter(is_eligible);
        lost.take(REPORTS_MAX).map(Into::into).collect()
    }

    /// The state of this broker's replica of a partition.
    pub(crate) fn state_of(&self, id: TopicIdPartition) -> ReplicaState {
        self.table.lock().state(id)
    }

    /// Returns two lists for the controller, with up to 10,000 replicas each. The first has those whose directory
    /// is full, although the metadata doesn't say so yet. The second has the replicas whose directory has free space,
    /// although the metadata says it is full. A stalled directory counts as full.
    #[must_use]
    pub fn full_to_report(&self) -> (Vec<PartitionId>, Vec<PartitionId>) {
        let image = self.shared.image.load();
        let local = self.shared.local;
        let known = image.broker(local).map(|broker| &broker.full_replicas);
        let mut full = self.table.lock().overdue().clone();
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
            let partition = self.partition(*id);
            partition.is_some_and(|it| it.health().is_offline()) || self.state_of(*id) == ReplicaState::Offline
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
        if self.state_of(id) == ReplicaState::Offline {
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
