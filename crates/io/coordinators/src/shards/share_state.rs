//! The share coordinator. `queues/share_state` finds it, and sends it the requests of this broker.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use config::ShareStateConfig;
use coordinator::share_state::{
    SharePartitionKey, ShareStateCluster, ShareStateRequest, ShareStateResponse, ShareStateSettings, ShareStateShard,
};
use metadata::{ImageDelta, MetadataImage};
use parking_lot::Mutex;
use replicas::{ReplicaManager, SHARE_STATE_TOPIC};
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::coordinator_kind::CoordinatorKind;
use super::coordinator_runtime::CoordinatorRuntime;
use super::image_view::ImageView;
use super::shard_gate::ShardGate;
use super::shard_metrics::LoadMetrics;
use crate::metrics::CoordinatorMetrics;

/// The share-partitions with records that wait for their dead letters, as each shard has last reported them.
type Archiving = Arc<Mutex<BTreeMap<PartitionIndex, BTreeSet<SharePartitionKey>>>>;

#[derive(Debug)]
struct ShareStateKind {
    config: ShareStateConfig,
    metrics: LoadMetrics,
    replicas: Arc<ReplicaManager>,
    archiving: Archiving,
}

impl ShareStateCluster for ImageView {
    fn partition_count(&self, topic_id: TopicId) -> Option<i32> {
        self.image.topic_by_id(topic_id).map(|topic| topic.partition_count())
    }

    fn is_kept(&self, topic_id: TopicId) -> bool {
        may_be_inherited(&self.image, topic_id)
    }
}

/// Whether a topic that is gone has a successor, or may get one. A rescue can bring back any topic that wasn't deleted.
fn may_be_inherited(image: &MetadataImage, id: TopicId) -> bool {
    image.kept_topic(id).is_some() || !image.was_deleted(id) || image.heirs(id).next().is_some()
}

impl CoordinatorKind for ShareStateKind {
    type Shard = ShareStateShard;
    const TOPIC: &'static str = SHARE_STATE_TOPIC;

    fn new_shard(&self, _: LeaderEpoch) -> ShareStateShard {
        ShareStateShard::new(ShareStateSettings {
            updates_per_snapshot: self.config.updates_per_snapshot,
            prune_interval_ms: self.config.prune_interval.as_millis().try_into().unwrap_or(i64::MAX),
        })
    }

    fn cluster(image: &ImageView) -> &(dyn ShareStateCluster + 'static) {
        image
    }

    fn commit_timeout(&self) -> Duration {
        self.config.write_timeout
    }

    fn metrics(&self) -> LoadMetrics {
        self.metrics.clone()
    }

    fn on_committed(&self, partition: PartitionIndex, shard: &mut ShareStateShard) {
        if let Some(before) = shard.take_obsolete() {
            self.prune(partition, before);
        }
        let mut archiving = self.archiving.lock();
        let reported = archiving.entry(partition).or_default();
        if reported != shard.archiving() {
            reported.clone_from(shard.archiving());
        }
    }
}

impl ShareStateKind {
    /// Deletes the records below `before` in the background. After a failure, the shard's next round deletes them.
    ///
    /// The log is synced first. Otherwise a power cut could keep the new log start and lose the snapshots after it.
    fn prune(&self, index: PartitionIndex, before: Offset) {
        let Ok(partition) = self.replicas.partition_by_name(SHARE_STATE_TOPIC, index) else {
            return;
        };
        let leader_epoch = partition.status().leader_epoch;
        let pool = self.replicas.pool_of(partition.directory()).clone();
        let prune = move || {
            if partition.flush().is_ok()
                && partition.status().leader_epoch == leader_epoch
                && let Err(error) = partition.delete_records(before)
            {
                tracing::debug!(topic = SHARE_STATE_TOPIC, partition = %index, %error, "failed to prune the log");
            }
        };
        tokio::spawn(async move { pool.run(prune).await });
    }
}

/// Stores the states whose partition of `__share_group_state` this broker leads.
#[derive(Debug)]
pub struct ShareCoordinator {
    runtime: CoordinatorRuntime<ShareStateKind>,
    archiving: Archiving,
}

impl ShareCoordinator {
    /// Creates the coordinator. It loads its states when the first metadata image arrives.
    pub fn new(replicas: &Arc<ReplicaManager>, config: ShareStateConfig, metrics: &CoordinatorMetrics) -> Self {
        let archiving = Archiving::default();
        let kind = ShareStateKind {
            config,
            metrics: metrics.share_states.clone(),
            replicas: Arc::clone(replicas),
            archiving: Arc::clone(&archiving),
        };
        Self {
            runtime: CoordinatorRuntime::new(kind, Arc::clone(replicas)),
            archiving,
        }
    }

    /// The partition of `__share_group_state` that holds a state. Fails with NOT_COORDINATOR while the topic doesn't
    /// exist.
    pub fn partition_of(&self, key: &SharePartitionKey) -> Result<PartitionIndex, ErrorCode> {
        self.runtime.partition_of(&key.to_string())
    }

    /// Passes a request to the shard of `partition`, which must be the partition of its key.
    pub async fn ask(&self, partition: PartitionIndex, request: ShareStateRequest) -> ShareStateResponse {
        self.runtime.ask(partition, request).await?
    }

    /// The share-partitions of this coordinator with records that wait for their dead letters.
    pub fn archiving(&self) -> Vec<SharePartitionKey> {
        let mut archiving = self.archiving.lock();
        archiving.retain(|partition, _| self.runtime.led_partition(*partition).is_some());
        archiving.values().flatten().cloned().collect()
    }

    /// The lock for creating `__share_group_state`.
    pub fn creation(&self) -> &tokio::sync::Mutex<()> {
        self.runtime.creation()
    }

    /// Pauses this coordinator's shards for a restore point.
    pub fn gate(&self) -> &ShardGate {
        &self.runtime.gate
    }

    /// Must be called for each new metadata image.
    pub fn on_image(&self, image: &MetadataImage, delta: &ImageDelta) {
        self.runtime.on_image(image, delta);
        let deleted = delta.topics_deleted.keys().chain(&delta.topics_forgotten).copied();
        let deleted: Vec<TopicId> = deleted.filter(|id| !may_be_inherited(image, *id)).collect();
        if !deleted.is_empty() {
            self.runtime.on_topics_deleted(&deleted);
        }
    }
}
