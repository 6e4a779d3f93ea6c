//! Runs one shard for each partition of a coordinator's topic that this broker leads, and routes requests to the
//! shards. A shard is the coordinator's state for one such partition.

use std::collections::HashMap;
use std::sync::Arc;

use coordinator::partition_for;
use futures::future::try_join;
use metadata::{ImageDelta, MetadataImage};
use parking_lot::RwLock;
use replicas::{Partition, ReplicaManager};
use tokio::time::timeout;
use types::{ErrorCode, LeaderEpoch, PartitionIndex, TopicId, TopicIdPartition};

use super::coordinator_kind::{CoordinatorKind, Request, Response, Topic};
use super::load_round::LoadRound;
use super::partition_log::PartitionLog;
use super::shard_clock::ShardClock;
use super::shard_gate::ShardGate;
use super::shard_handle::{ShardHandle, Write};
use super::shard_task::ShardTask;

/// The coordinator's state (shard) for one partition that this broker leads. Dropping it ends the shard's task.
#[derive(Debug)]
struct LedShard<Kind: CoordinatorKind> {
    topic_id: TopicId,
    leader_epoch: LeaderEpoch,
    handle: ShardHandle<Kind>,
}

/// Runs one shard for each partition of the coordinator's topic that this broker leads.
#[derive(Debug)]
pub(super) struct CoordinatorRuntime<Kind: CoordinatorKind> {
    kind: Arc<Kind>,
    replicas: Arc<ReplicaManager>,
    /// Held while the coordinator's topic is being created, so that only one of many requests creates it.
    creation: tokio::sync::Mutex<()>,
    shards: RwLock<HashMap<PartitionIndex, LedShard<Kind>>>,
    pub(super) gate: ShardGate,
}

impl<Kind: CoordinatorKind> CoordinatorRuntime<Kind> {
    /// Creates the runtime. It starts shards when the first metadata image arrives.
    pub(super) fn new(kind: Kind, replicas: Arc<ReplicaManager>) -> Self {
        Self {
            kind: Arc::new(kind),
            replicas,
            creation: tokio::sync::Mutex::new(()),
            shards: RwLock::default(),
            gate: ShardGate::default(),
        }
    }

    /// The lock for creating the coordinator's topic.
    pub(super) fn creation(&self) -> &tokio::sync::Mutex<()> {
        &self.creation
    }

    /// The partition of the coordinator's topic that `key` maps to.
    ///
    /// # Errors
    /// NOT_COORDINATOR while the topic doesn't exist. The client then sends FindCoordinator, which creates the topic.
    pub(super) fn partition_of(&self, key: &str) -> Result<PartitionIndex, ErrorCode> {
        let image = self.replicas.shared().image.load();
        let topic = image.topic(Kind::TOPIC).ok_or(ErrorCode::NotCoordinator)?;
        Ok(partition_for(key, topic.partition_count()))
    }

    /// Sends a request to the shard of one partition and waits for its response.
    ///
    /// # Errors
    /// NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS or COORDINATOR_NOT_AVAILABLE. After each of these errors, clients
    /// retry or send FindCoordinator again.
    pub(super) async fn ask(
        &self,
        partition: PartitionIndex,
        request: Request<Kind>,
    ) -> Result<Response<Kind>, ErrorCode> {
        self.ask_to_write(partition, request, Write::Records).await
    }

    /// Sends a request to the shard of one partition and waits for its response. `write` selects what the shard appends
    /// to its log: plain records, records in a producer's transaction, or a transaction marker.
    pub(super) async fn ask_to_write(
        &self,
        partition: PartitionIndex,
        request: Request<Kind>,
        write: Write,
    ) -> Result<Response<Kind>, ErrorCode> {
        self.handle(partition)?
            .ask(request, write, self.kind.commit_timeout())
            .await
    }

    /// Like [`Self::ask`], but drops `turn` as soon as the request has its place in the shard's queue.
    pub(super) async fn ask_in_turn(
        &self,
        partition: PartitionIndex,
        request: Request<Kind>,
        turn: impl Send,
    ) -> Result<Response<Kind>, ErrorCode> {
        let handle = self.handle(partition)?;
        handle
            .ask_in_turn(request, Write::Records, self.kind.commit_timeout(), turn)
            .await
    }

    fn handle(&self, partition: PartitionIndex) -> Result<ShardHandle<Kind>, ErrorCode> {
        let handle = self.shards.read().get(&partition).map(|shard| shard.handle.clone());
        if handle.is_none() {
            replicas::misdirected::note_misdirected((Kind::TOPIC, partition));
        }
        handle.ok_or(ErrorCode::NotCoordinator)
    }

    /// Like [`Self::ask`], but the response also waits for the partition's read barrier (CO-5).
    pub(super) async fn ask_behind_barrier(
        &self,
        partition: PartitionIndex,
        request: Request<Kind>,
        write: Write,
    ) -> Result<Response<Kind>, ErrorCode> {
        let epoch = self.shards.read().get(&partition).map(|shard| shard.leader_epoch);
        let Some((replica, epoch)) = self.led_partition(partition).zip(epoch) else {
            replicas::misdirected::note_misdirected((Kind::TOPIC, partition));
            return Err(ErrorCode::NotCoordinator);
        };
        let barrier = async {
            match timeout(self.kind.commit_timeout(), replica.read_barrier(epoch)).await {
                Ok(true) => Ok(()),
                Ok(false) => Err(ErrorCode::NotCoordinator),
                Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
            }
        };
        let (response, ()) = try_join(self.ask_in_epoch(partition, epoch, request, write), barrier).await?;
        Ok(response)
    }

    /// Like [`Self::ask`], but only the shard of this leader epoch gets the request.
    pub(super) async fn ask_in_epoch(
        &self,
        partition: PartitionIndex,
        epoch: LeaderEpoch,
        request: Request<Kind>,
        write: Write,
    ) -> Result<Response<Kind>, ErrorCode> {
        let handle = self
            .shards
            .read()
            .get(&partition)
            .filter(|shard| shard.leader_epoch == epoch)
            .map(|shard| shard.handle.clone());
        let handle = handle.ok_or(ErrorCode::NotCoordinator)?;
        handle.ask(request, write, self.kind.commit_timeout()).await
    }

    /// The local replica of `partition`, if this broker runs that partition's shard.
    pub(super) fn led_partition(&self, partition: PartitionIndex) -> Option<Arc<Partition>> {
        let topic_id = self.shards.read().get(&partition)?.topic_id;
        self.replicas.partition(TopicIdPartition { topic_id, partition })
    }

    /// Sends a request to every shard on this broker.
    pub(super) async fn ask_all(&self, request: Request<Kind>) -> Vec<Result<Response<Kind>, ErrorCode>>
    where
        Request<Kind>: Clone,
    {
        self.write_to_all(request, Write::Records).await
    }

    /// Like [`Self::ask_all`], with the `write` of [`Self::ask_to_write`].
    pub(super) async fn write_to_all(
        &self,
        request: Request<Kind>,
        write: Write,
    ) -> Vec<Result<Response<Kind>, ErrorCode>>
    where
        Request<Kind>: Clone,
    {
        let mut partitions: Vec<PartitionIndex> = self.shards.read().keys().copied().collect();
        partitions.sort_unstable();
        let asked = partitions
            .into_iter()
            .map(|partition| self.ask_to_write(partition, request.clone(), write.clone()));
        futures::future::join_all(asked).await
    }

    /// Starts and stops shards when the partitions of the coordinator's topic change leaders.
    pub(super) fn on_image(&self, image: &MetadataImage, delta: &ImageDelta) {
        let topic_id = image.topic(Kind::TOPIC).map(|topic| topic.id);
        let is_deleted = delta.topics_deleted.values().any(|name| name.as_str() == Kind::TOPIC);
        let mut changed = delta.partitions_changed.iter();
        if is_deleted || changed.any(|id| Some(id.topic_id) == topic_id) {
            self.follow_leadership(image);
        }
    }

    /// Makes every shard remove its records about deleted topics.
    pub(super) fn on_topics_deleted(&self, topics: &[Topic<Kind>]) {
        for shard in self.shards.read().values() {
            shard.handle.on_topics_deleted(topics);
        }
    }

    fn follow_leadership(&self, image: &MetadataImage) {
        let topic = image.topic(Kind::TOPIC);
        let mut shards = self.shards.write();
        shards.retain(|partition, shard| {
            topic.is_some_and(|topic| {
                topic.id == shard.topic_id
                    && topic.partition(*partition).is_some_and(|registration| {
                        registration.leader == Some(self.replicas.shared().local)
                            && registration.leader_epoch == shard.leader_epoch
                    })
            })
        });
        let Some(topic) = topic else { return };
        let round = Arc::new(LoadRound::begin(Kind::TOPIC));
        for (index, registration) in topic.partitions() {
            if registration.leader != Some(self.replicas.shared().local) || shards.contains_key(&index) {
                continue;
            }
            // The replica doesn't lead yet, so its shard would end at once. The next mark starts the shard.
            if registration.tier.as_ref().is_some_and(|mark| mark.is_restoring) {
                continue;
            }
            let id = TopicIdPartition {
                topic_id: topic.id,
                partition: index,
            };
            if self.replicas.is_overdue(id) {
                continue;
            }
            if let Some(handle) = self.start(id, registration.leader_epoch, &round) {
                let shard = LedShard {
                    topic_id: topic.id,
                    leader_epoch: registration.leader_epoch,
                    handle,
                };
                shards.insert(index, shard);
            }
        }
    }

    fn start(
        &self,
        id: TopicIdPartition,
        leader_epoch: LeaderEpoch,
        round: &Arc<LoadRound>,
    ) -> Option<ShardHandle<Kind>> {
        let Some(partition) = self.replicas.partition(id) else {
            tracing::error!(
                topic = Kind::TOPIC,
                partition = %id.partition,
                reason = "this broker is the partition's leader, but its log is missing",
                "failed to start a coordinator"
            );
            return None;
        };
        let reads = self.replicas.reads_of(partition.directory()).clone();
        let log = PartitionLog::new(partition, leader_epoch, reads);
        let images = Arc::clone(self.replicas.shared());
        let clock = ShardClock::new(Arc::clone(&self.replicas.shared().clock));
        let (task, handle) = ShardTask::new(
            Arc::clone(&self.kind),
            id.partition,
            leader_epoch,
            Arc::new(log),
            images,
            clock,
            Arc::clone(self.replicas.shared().client_memory()),
        );
        tokio::spawn(task.in_round(Arc::clone(round)).behind(self.gate.clone()).run());
        Some(handle)
    }
}
