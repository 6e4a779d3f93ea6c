//! Brings the replicas to the state that the metadata asks for, one step at a time (`partition::next_step`).
//!
//! A step changes the table and the roles, and never touches a disk. It hands that work to the directory's worker, whose result
//! makes the replica due for its next step. Steps run under the lock `applying`, so they see one image after the other.
//!
//! A new image waits for the workers, so that a client finds a topic's logs once its creation is confirmed. If a worker's disk
//! stalls, the image goes on without it. Its replicas then count as full, and [`run`] continues with them later.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use metadata::balance::Volumes;
use metadata::{ImageDelta, MetadataImage, PartitionRegistration};
use partition::{ReplicaFacts, ReplicaState, ReplicaStep, next_step};
use storage::SetAsideLog;
use tokio::time::timeout;
use types::{PartitionIndex, TopicIdPartition, TopicName};

use super::ReplicaManager;
use super::creation::{Settings, WantedLog};
use super::removal::{Retiring, name_of};
use super::rescue::Claimed;
use super::role_news::RoleNews;
use super::table::Replica;
use super::volumes::arrival;
use crate::logs::Place;

/// The steps between two pauses, and the logs that one job creates. It is small so that the first partitions of a large topic
/// are available early.
pub(super) const AT_ONCE: usize = 64;
/// How often a wait for the workers checks whether their directories have stalled.
const STALL_CHECK: Duration = Duration::from_millis(100);

/// The metadata that steps act on.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) image: &'a MetadataImage,
    /// The changes since the image that was applied last.
    pub(super) delta: &'a ImageDelta,
}

/// What the steps of one pass share, and the disk work that they have collected.
#[derive(Default)]
struct Pass {
    settings: Settings,
    volumes: Volumes,
    cordoned: Vec<usize>,
    reserved: HashSet<(TopicName, PartitionIndex)>,
    claimed: BTreeMap<TopicIdPartition, (usize, SetAsideLog)>,
    removals: BTreeMap<usize, Vec<Retiring>>,
    rescues: BTreeMap<usize, Vec<Claimed>>,
    openings: BTreeMap<usize, Vec<WantedLog>>,
}

/// Continues with the replicas whose disk step has ended late.
pub(super) async fn run(replicas: Arc<ReplicaManager>) {
    let mut ended = replicas.job_ended.subscribe();
    while ended.changed().await.is_ok() {
        let _one = replicas.applying.lock().await;
        replicas.reconcile_applied(BTreeSet::new()).await;
    }
}

impl ReplicaManager {
    /// Retries the steps that have failed for lack of disk space or file descriptors.
    pub async fn make_missing(self: &Arc<Self>) {
        let _one = self.applying.lock().await;
        let overdue = self.table.lock().overdue().clone();
        self.reconcile_applied(overdue).await;
    }

    /// Reconciles with the last image that was applied. A newer one may be waiting for `applying`, which the caller holds.
    pub(super) async fn reconcile_applied(self: &Arc<Self>, due: BTreeSet<TopicIdPartition>) {
        let Some(image) = self.applied.lock().clone() else {
            return;
        };
        let (image, delta) = (&*image, &ImageDelta::default());
        self.reconcile(Target { image, delta }, due).await;
    }

    /// Takes steps until no replica is due, and each worker is idle or stalled. The caller holds `applying`.
    pub(super) async fn reconcile(self: &Arc<Self>, target: Target<'_>, mut due: BTreeSet<TopicIdPartition>) {
        let (mut ended, mut news) = (self.job_ended.subscribe(), RoleNews::default());
        loop {
            self.take_steps(target, due, &mut news).await;
            // A job stores its results before it ends, so the workers are asked first.
            let is_waiting = (0..self.directories.len()).any(|at| self.awaits_worker(at));
            due = self.table.lock().take_due();
            if due.is_empty() {
                if !is_waiting {
                    break;
                }
                let _ = timeout(STALL_CHECK, ended.changed()).await;
            }
        }
        self.table.lock().mark_overdue();
        news.log();
    }

    /// Takes one step for each replica. Those that leave come first, so that their names are reserved.
    pub(super) async fn take_steps(
        self: &Arc<Self>,
        target: Target<'_>,
        due: BTreeSet<TopicIdPartition>,
        news: &mut RoleNews,
    ) {
        let (image, mut pass) = (target.image, Pass::default());
        let (mut staying, leaving): (Vec<_>, Vec<_>) = due.into_iter().partition(|id| self.is_assigned(image, *id));
        for (taken, id) in leaving.into_iter().enumerate() {
            self.take_step(target, id, &mut pass, news);
            pause_after(taken).await;
        }
        for (directory, logs) in std::mem::take(&mut pass.removals) {
            self.submit_removal(directory, logs);
        }
        // A worker may end its step during this pass, and leave the replica without a log.
        let has_log = |id: &TopicIdPartition| {
            let state = self.table.lock().state(*id);
            matches!(
                state,
                ReplicaState::Serving | ReplicaState::Open | ReplicaState::Unopened
            )
        };
        if !staying.iter().all(has_log) {
            self.prepare_creation(image, &mut pass).await;
            // The largest copies choose their directories first, as they did in the controller's plan.
            staying.sort_by_cached_key(|id| Reverse(image.running_move(*id).map_or(0, |moved| moved.replica_bytes)));
        }
        self.put_elected_first(image, &mut staying);
        for some in staying.chunks(AT_ONCE) {
            for id in some {
                self.take_step(target, *id, &mut pass, news);
            }
            for (directory, logs) in std::mem::take(&mut pass.openings) {
                self.submit(directory, Arc::clone(self).open_logs(directory, logs));
            }
            pause_after(some.len() - 1).await;
        }
        for (directory, logs) in pass.rescues {
            self.submit(directory, Arc::clone(self).restore_in(directory, logs));
        }
    }

    async fn prepare_creation(&self, image: &MetadataImage, pass: &mut Pass) {
        pass.volumes = self.volumes_to_choose_from(image).await;
        pass.cordoned = self.cordoned_directories(image);
        let claimed = self.logs.claimed_logs().into_iter();
        pass.claimed = claimed.map(|(id, at, log)| (id, (at, log))).collect();
        let table = self.table.lock();
        let leaving = table
            .unserved()
            .filter(|(id, replica)| replica.state() == ReplicaState::Removing || !self.is_assigned(image, *id));
        let names = leaving.filter_map(|(id, replica)| Some((self.folded(&replica.place()?.topic), id.partition)));
        pass.reserved = names.collect();
    }

    /// The name as the disks compare it.
    fn folded(&self, topic: &TopicName) -> TopicName {
        if self.logs.ignores_case() {
            TopicName::new(&topic.as_str().to_ascii_lowercase())
        } else {
            topic.clone()
        }
    }

    /// Moves the replicas to the front that are about to become leaders. Nobody serves their partitions until then, and
    /// their followers would be refused. A failed broker changes several times as many others.
    pub(super) fn put_elected_first(&self, image: &MetadataImage, ids: &mut [TopicIdPartition]) {
        let is_elected = |id| {
            image
                .partition(id)
                .is_some_and(|it| it.leader == Some(self.shared.local))
                && self.partition(id).is_some_and(|it| !it.gauges().is_leader)
        };
        ids.sort_by_cached_key(|id| !is_elected(*id));
    }

    fn take_step(&self, target: Target<'_>, id: TopicIdPartition, pass: &mut Pass, news: &mut RoleNews) {
        let (image, local) = (target.image, self.shared.local);
        let (state, place) = self.table.lock().with(id, |it| (it.state(), it.place()));
        let assigned = image.partition(id).filter(|it| it.replicas.contains(&local));
        let assigned = assigned.zip(image.topic_by_id(id.topic_id).map(|topic| &topic.name));
        let mut facts = ReplicaFacts {
            is_disk_failed: place
                .as_ref()
                .is_some_and(|it| self.logs.health(it.directory).is_offline()),
            is_assigned: assigned.is_some(),
            ..ReplicaFacts::default()
        };
        if let Some((registration, topic)) = assigned.filter(|_| place.is_none()) {
            facts.is_disk_failed = self.logs.any_offline() && !registration.is_new();
            facts.is_counted_on = self.is_counted_on(image, registration);
            facts.is_name_reserved = pass.reserved.contains(&(self.folded(topic), id.partition));
            facts.is_claimed = pass.claimed.contains_key(&id);
        }
        match (next_step(state, facts), assigned) {
            (ReplicaStep::Wait, _) => drop(self.table.lock().replace(id, Replica::Absent)),
            (ReplicaStep::TakeOffline, _) => self.mark_offline([id]),
            (ReplicaStep::Forget, _) => self.forget(id),
            (ReplicaStep::Remove, _) => {
                if let Some((directory, log)) = self.begin_removal(target, id, &mut pass.settings) {
                    pass.removals.entry(directory).or_default().push(log);
                }
            }
            (ReplicaStep::Create | ReplicaStep::Open, Some((_, topic))) => {
                self.begin_opening(image, id, topic, place.map(|it| it.directory), pass);
            }
            (ReplicaStep::Rescue, Some((_, topic))) => {
                if let Some((directory, log)) = pass.claimed.remove(&id) {
                    self.mark_opening(id, directory, topic);
                    let claimed = (id, name_of(id, topic.clone()), log);
                    pass.rescues.entry(directory).or_default().push(claimed);
                }
            }
            (ReplicaStep::Serve, Some((registration, topic))) => {
                let settings = self.settings_of(image, id, topic, &mut pass.settings);
                self.serve(id, topic, registration, settings, news);
            }
            (ReplicaStep::ApplyRole, Some((registration, _))) => {
                if let Some(partition) = self.partition(id) {
                    self.apply_role(&partition, registration, news);
                }
            }
            (ReplicaStep::Stay, _) | (_, None) => {}
        }
    }

    /// Whether the controller may count on a log that this broker had in its last run (EMPTY-1, EMPTY-2).
    fn is_counted_on(&self, image: &MetadataImage, registration: &PartitionRegistration) -> bool {
        let local = self.shared.local;
        let is_fenced = || image.broker(local).is_none_or(|broker| broker.fenced);
        (registration.is_eligible(local) && is_fenced()) || registration.awaits_log_of(local)
    }

    fn forget(&self, id: TopicIdPartition) {
        // A failed rescue leaves an unopened log behind.
        match self.logs.place_of_unopened(id) {
            Some(place) => drop(self.table.lock().advance(id, Replica::Unopened(place))),
            None => self.table.lock().forget(id),
        }
    }

    /// Plans to open the log in the directory `unopened` (UNOPENED-1), or else to create one.
    fn begin_opening(
        &self,
        image: &MetadataImage,
        id: TopicIdPartition,
        topic: &TopicName,
        unopened: Option<usize>,
        pass: &mut Pass,
    ) {
        let arrival = arrival(image, id);
        let given = unopened.or_else(|| self.preferred_directory(id, &pass.cordoned));
        let directory = given
            .inspect(|at| self.logs.take_place(*at))
            .unwrap_or_else(|| self.logs.choose(&pass.cordoned, |at| pass.volumes.rank(at, arrival)));
        pass.volumes.add(directory, arrival);
        self.mark_opening(id, directory, topic);
        let wanted = WantedLog {
            id,
            name: name_of(id, topic.clone()),
            settings: self.settings_of(image, id, topic, &mut pass.settings),
        };
        pass.openings.entry(directory).or_default().push(wanted);
    }

    fn mark_opening(&self, id: TopicIdPartition, directory: usize, topic: &TopicName) {
        let topic = topic.clone();
        self.table
            .lock()
            .replace(id, Replica::Opening(Place { directory, topic }));
    }

    pub(super) fn is_assigned(&self, image: &MetadataImage, id: TopicIdPartition) -> bool {
        let registration = image.partition(id);
        registration.is_some_and(|registration| registration.replicas.contains(&self.shared.local))
    }

    /// Whether the replica is still waiting for its log, because of a full or stalled disk.
    #[must_use]
    pub fn is_overdue(&self, id: TopicIdPartition) -> bool {
        self.table.lock().overdue().contains(&id)
    }

    /// Waits for overdue replicas that have begun to serve. Only one task may wait.
    pub(crate) async fn caught_up(&self) -> BTreeSet<TopicIdPartition> {
        self.has_caught_up.notified().await;
        std::mem::take(&mut self.caught_up.lock())
    }
}

/// A failed broker changes every partition. Heartbeats and requests must not wait for all of them.
async fn pause_after(step: usize) {
    if (step + 1).is_multiple_of(AT_ONCE) {
        tokio::task::yield_now().await;
    }
}
