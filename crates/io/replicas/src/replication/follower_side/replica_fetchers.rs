//! Assigns each follower replica of this broker to a replication stream. The stream depends on the replica's
//! `Route`, and on its `Lane` (nearly caught up, or far behind).
//!
//! This module is the counterpart of Kafka's `ReplicaFetcherManager`.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use config::BrokerDefaults;
use parking_lot::Mutex;
use rpc::proto::{FollowerToLeader, Lane, LeaderToFollower, Push};
use rpc::{Link, Network, PeerIdentity};
use types::{BrokerId, FollowId, LeaderEpoch, Offset, TopicIdPartition};

use super::commands::{CommandSender, Commands, LaneCommand};
use super::lane::LaneTask;
use super::routes::{Route, Routes};
use crate::broker_shared::BrokerShared;
use crate::manager::ReplicaManager;
use crate::partition::{FollowTurn, Partition};

/// The state that all of this broker's replication streams to leaders (lanes) share.
#[derive(Debug)]
pub(crate) struct FetcherShared {
    pub(crate) shared: Arc<BrokerShared>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) identity: PeerIdentity,
    pub(crate) inter_broker_listener: String,
    follow_ids: AtomicU64,
    turns: AtomicU64,
    /// The async runtime for the tasks of the replication streams.
    runtime: tokio::runtime::Handle,
    /// The command queue of each stream's task.
    lanes: Mutex<HashMap<(Route, Lane), CommandSender>>,
    replicas: OnceLock<Weak<ReplicaManager>>,
}

impl FetcherShared {
    /// Writes the checkpoints that these replicas need before their next append.
    pub(super) async fn checkpoint_truncations(&self, partitions: &[Arc<Partition>]) {
        if let Some(replicas) = self.replicas.get().and_then(Weak::upgrade) {
            replicas.checkpoint_truncations(partitions).await;
        }
    }

    /// Runs work on the pool of a log directory. Returns `None` if the directory goes offline, or the broker stops.
    pub(super) async fn on_disk<T: Send + 'static>(
        &self,
        directory: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let replicas = self.replicas.get()?.upgrade()?;
        let running = replicas.pool_of(directory).run(work);
        replicas.unless_offline(directory, running).await
    }

    /// Syncs a log before its truncation, if the disk is behind. The truncation's own sync holds the writer lock.
    pub(super) async fn sync_backlog(&self, partition: &Arc<Partition>) {
        let health = partition.health();
        while health.is_stalled() && !health.is_offline() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        if health.backlog().bytes() > health.backlog().step_bytes()
            && let Some(replicas) = self.replicas.get().and_then(Weak::upgrade)
        {
            let (pool, partition) = (replicas.pool_of(partition.directory()), Arc::clone(partition));
            pool.run(move || drop(partition.flush())).await;
        }
    }

    /// How long the follower throttle pauses this partition, if at all. See [`ReplicaManager::must_wait`].
    pub(crate) fn must_wait(&self, partition: &Partition) -> Option<Duration> {
        self.replicas.get()?.upgrade()?.must_wait(partition)
    }

    /// Counts the leader's batches towards the follower throttle. See [`ReplicaManager::taken`].
    pub(crate) fn taken(&self, partition: &Partition, push: &Push, log_end: Offset) -> Option<Duration> {
        self.replicas.get()?.upgrade()?.taken(partition, push, log_end)
    }

    /// See [`ReplicaManager::keep_lost_records`].
    pub(crate) fn keep_lost_records(&self, partition: &Arc<Partition>, from: Offset, reason: String) {
        if let Some(replicas) = self.replicas.get().and_then(Weak::upgrade) {
            replicas.keep_lost_records(partition, from, reason);
        }
    }

    pub(crate) fn next_follow_id(&self) -> FollowId {
        FollowId(self.follow_ids.fetch_add(1, Ordering::Relaxed))
    }

    /// The command queue of a stream's task. The first call starts the task.
    fn lane(self: &Arc<Self>, route: Route, lane: Lane) -> CommandSender {
        let mut lanes = self.lanes.lock();
        let tx = lanes.entry((route, lane)).or_insert_with(|| {
            let (tx, rx) = Commands::channel();
            let task = LaneTask::new(Arc::clone(self), route, lane);
            self.runtime.spawn(task.run(rx));
            tx
        });
        tx.clone()
    }

    /// Moves a partition between the two streams to its leader: one is for replicas that are caught up, the other for
    /// lagging ones.
    pub(crate) fn hand_over(self: &Arc<Self>, route: Route, lane: Lane, turn: FollowTurn) {
        self.lane(route, lane).send(LaneCommand::Follow(turn));
    }
}

/// Starts and stops the replication of partitions from their leaders.
#[derive(Debug)]
pub struct ReplicaFetchers {
    pub(super) fetcher: Arc<FetcherShared>,
    following: Mutex<Routes>,
}

impl ReplicaFetchers {
    /// Creates the fetchers, with no partition yet. They connect to leaders on `inter_broker_listener`.
    #[must_use]
    pub fn new(
        shared: Arc<BrokerShared>,
        network: Arc<dyn Network>,
        identity: PeerIdentity,
        inter_broker_listener: String,
    ) -> Self {
        let first_follow_id = u64::try_from(shared.clock.now().0).unwrap_or(0) << 20;
        let fetcher = Arc::new(FetcherShared {
            shared,
            network,
            identity,
            inter_broker_listener,
            // A follow id identifies one request to replicate a partition. The first id comes from the clock, so that
            // ids from before a restart aren't reused. The leader may still have a stream from before the restart open.
            follow_ids: AtomicU64::new(first_follow_id),
            turns: AtomicU64::new(1),
            runtime: tokio::runtime::Handle::current(),
            lanes: Mutex::new(HashMap::new()),
            replicas: OnceLock::new(),
        });
        Self {
            fetcher,
            following: Mutex::default(),
        }
    }

    /// Sets the replica manager. Call it once, before any partition is replicated.
    pub(crate) fn belong_to(&self, replicas: &Arc<ReplicaManager>) {
        let _ = self.fetcher.replicas.set(Arc::downgrade(replicas));
    }

    /// Applies `num.replica.fetchers`.
    pub(crate) fn configure(&self, configs: &BrokerDefaults, cores: usize, brokers: usize) {
        let fetchers = configs
            .number("num.replica.fetchers")
            .and_then(|count| usize::try_from(count).ok());
        self.following.lock().configure(fetchers.unwrap_or(1), cores, brokers);
    }

    /// Starts to replicate the partition from `leader`, and stops replicating it from its previous leader.
    pub fn follow(&self, partition: &Arc<Partition>, leader: BrokerId, leader_epoch: LeaderEpoch) {
        let id = partition.id();
        let directory = partition.directory();
        let turn = FollowTurn {
            partition: Arc::clone(partition),
            leader_epoch,
            number: self.fetcher.turns.fetch_add(1, Ordering::Relaxed),
        };
        partition.begin_turn(&turn);
        let topic = partition.topic().as_str();
        let (route, before) = self.following.lock().assign(id, topic, leader, directory);
        if let Some(before) = before {
            // The partition may be on either of the two streams to its previous leader.
            self.command(before, Lane::CatchUp, LaneCommand::Unfollow(id));
            if before != route {
                self.command(before, Lane::Tail, LaneCommand::Unfollow(id));
            }
        }
        self.command(route, Lane::Tail, LaneCommand::Follow(turn));
    }

    /// Stops replicating the partition from its leader.
    pub fn unfollow(&self, id: TopicIdPartition) {
        if let Some(before) = self.following.lock().remove(id) {
            self.command(before, Lane::CatchUp, LaneCommand::Unfollow(id));
            self.command(before, Lane::Tail, LaneCommand::Unfollow(id));
        }
    }

    /// Opens a stream on which a damaged replica asks `peer` for copies of its records.
    pub(crate) async fn open_for_copies(&self, peer: BrokerId) -> Option<Link<FollowerToLeader, LeaderToFollower>> {
        self.fetcher.open(Route::first(peer), Lane::CatchUp).await
    }

    /// Stops all replication, because the node shuts down.
    pub fn stop(&self) {
        self.following.lock().clear();
        self.fetcher.lanes.lock().clear();
    }

    fn command(&self, route: Route, lane: Lane, command: LaneCommand) {
        let is_unfollow = matches!(command, LaneCommand::Unfollow(_));
        if is_unfollow && !self.fetcher.lanes.lock().contains_key(&(route, lane)) {
            return;
        }
        self.fetcher.lane(route, lane).send(command);
    }
}
