//! `ReplicaManager`: finds a partition's replica, and applies each new metadata image to all of them.
//!
//! RM-1: a replica's topic id must match the id of its topic in the metadata image. A log with another id is deleted
//! or set aside, so that a recreated topic never shows old records.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use config::BrokerDefaults;
use metadata::levels::Level;
use metadata::{ConfigResource, ImageDelta, MetadataImage};
use parking_lot::{Mutex, RwLock};
use storage::SeenMetadata;
use tokio::sync::watch;
use types::{ErrorCode, PartitionIndex, ProducerId, TopicIdPartition, TopicName};

use super::checkpoints::{LastWritten, Removals};
use super::cleaner::CleanerSettings;
use super::creation::Settings;
use super::moves::Moves;
use super::postponed::Postponed;
use crate::blocking::BlockingPool;
use crate::broker_shared::BrokerShared;
use crate::internal_topics::{OFFSETS_TOPIC, SHARE_STATE_TOPIC};
use crate::logs::{FoundLog, LogManager};
use crate::metadata::stored_configs::warn_of_ignored;
use crate::partition::{Partition, PartitionSettings, resolve};
use crate::replication::{ReplicaFetchers, Throttles};

/// An active segment of the offsets topic is rolled at this size, so that it can be compacted. With Kafka's default of
/// 100 MiB, the topic's fifty partitions would occupy gigabytes, and a new coordinator would load them slowly.
const OFFSETS_ROLL_BYTES: u64 = 16 << 20;

/// All replicas on this broker.
#[derive(Debug)]
pub struct ReplicaManager {
    pub(super) shared: Arc<BrokerShared>,
    pub(super) logs: Arc<LogManager>,
    pub(super) fetchers: ReplicaFetchers,
    pub(super) defaults: BrokerDefaults,
    pub(super) pool: BlockingPool,
    /// A thread pool for each data directory, so that a hanging disk blocks only its own threads.
    pub(super) pools: Vec<BlockingPool>,
    /// A second thread pool for each directory, used only to read records. This keeps slow reads from delaying syncs,
    /// checkpoints or the creation of replicas.
    pub(super) read_pools: Vec<BlockingPool>,
    /// The same pools, for the reads that a client waits for.
    client_read_pools: Vec<BlockingPool>,
    pub(super) hosted: RwLock<HashMap<TopicIdPartition, Arc<Partition>>>,
    pub(super) found: Mutex<HashMap<TopicIdPartition, FoundLog>>,
    /// Held while a log moves from `found` to `hosted`, and while the checkpoint writer lists both. Otherwise the
    /// checkpoint files could omit the log.
    pub(super) handover: Mutex<()>,
    /// Whether a metadata image with this broker's registration has been applied. From then on, no log is reported as
    /// missing.
    pub(super) sorted_out: Mutex<bool>,
    /// One lock per directory, held while its checkpoints are collected and written, so that older offsets can't
    /// overwrite newer ones.
    pub(super) checkpoints: Vec<Mutex<LastWritten>>,
    /// For each directory: whether its checkpoints may still list removed replicas.
    pub(super) removals: Vec<Removals>,
    /// Held while a metadata image is applied, because that creates and removes replicas.
    pub(super) applying: tokio::sync::Mutex<()>,
    /// Replicas whose log couldn't be created because the directory was full, and those that a stall has postponed.
    pub(super) missing: Mutex<BTreeSet<TopicIdPartition>>,
    /// Whether a timer retries `missing`. No event announces free file descriptors, or a free lock.
    pub(super) retries_missing: AtomicBool,
    /// Replicas whose directory is offline.
    pub(super) offline: Mutex<BTreeSet<TopicIdPartition>>,
    pub(super) offline_changed: watch::Sender<u64>,
    pub(super) moves: Moves,
    pub(super) postponed: Postponed,
    /// The metadata that the replicas act on. `None` before the first image.
    pub(super) seen: watch::Sender<Option<SeenMetadata>>,
    /// Held during an operator's call about set-aside logs.
    pub(super) rescuing: tokio::sync::Mutex<()>,
    /// The last image that was applied completely.
    pub(super) applied: Mutex<Option<Arc<MetadataImage>>>,
    /// Wakes the task of `moved_logs`.
    pub(super) has_set_aside: tokio::sync::Notify,
    pub(crate) throttles: Throttles,
    pub(crate) cleaner: CleanerSettings,
}

impl ReplicaManager {
    /// Creates a manager without replicas. `found` has the logs that were opened at startup.
    #[must_use]
    pub fn new(
        shared: Arc<BrokerShared>,
        logs: Arc<LogManager>,
        fetchers: ReplicaFetchers,
        defaults: BrokerDefaults,
        pool: BlockingPool,
        found: HashMap<TopicIdPartition, FoundLog>,
    ) -> Arc<Self> {
        let checkpoints = (0..logs.directory_count()).map(|_| Mutex::default()).collect();
        let pools = (0..logs.directory_count()).map(|_| pool.another()).collect();
        let read_pools = Vec::from_iter((0..logs.directory_count()).map(|_| pool.another()));
        let client_read_pools = read_pools.iter().map(BlockingPool::counted_apart).collect();
        let removals = (0..logs.directory_count()).map(|_| Removals::default()).collect();
        let manager = Arc::new(Self {
            shared,
            pools,
            read_pools,
            client_read_pools,
            logs,
            fetchers,
            defaults,
            pool,
            hosted: RwLock::default(),
            found: Mutex::new(found),
            handover: Mutex::default(),
            sorted_out: Mutex::new(false),
            checkpoints,
            removals,
            applying: tokio::sync::Mutex::default(),
            missing: Mutex::default(),
            retries_missing: AtomicBool::new(false),
            offline: Mutex::default(),
            offline_changed: watch::Sender::new(0),
            moves: Moves::default(),
            postponed: Postponed::default(),
            seen: watch::Sender::new(None),
            rescuing: tokio::sync::Mutex::default(),
            applied: Mutex::default(),
            has_set_aside: tokio::sync::Notify::new(),
            throttles: Throttles::default(),
            cleaner: CleanerSettings::default(),
        });
        manager.cleaner.configure(&manager.defaults);
        manager.fetchers.belong_to(&manager);
        manager.report_set_aside();
        manager
    }

    /// The state that all partitions share.
    #[must_use]
    pub fn shared(&self) -> &Arc<BrokerShared> {
        &self.shared
    }

    /// The log directories.
    #[must_use]
    pub fn logs(&self) -> &Arc<LogManager> {
        &self.logs
    }

    pub(crate) fn fetchers(&self) -> &ReplicaFetchers {
        &self.fetchers
    }

    /// The thread pool for blocking work that belongs to no data directory.
    #[must_use]
    pub fn pool(&self) -> &BlockingPool {
        &self.pool
    }

    /// The thread pool for reads of records in a data directory.
    #[must_use]
    pub fn reads_of(&self, directory: usize) -> &BlockingPool {
        self.read_pools.get(directory).unwrap_or(&self.pool)
    }

    /// As [`Self::reads_of`], for a client's reads. Only these can make the disk count as scarce.
    pub(crate) fn client_reads_of(&self, directory: usize) -> &BlockingPool {
        self.client_read_pools.get(directory).unwrap_or(&self.pool)
    }

    /// The thread pool for a data directory's blocking work, except for reads of records.
    #[must_use]
    pub fn pool_of(&self, directory: usize) -> &BlockingPool {
        self.pools.get(directory).unwrap_or(&self.pool)
    }

    /// The broker's static configuration, which supplies the defaults of topic settings.
    #[must_use]
    pub fn defaults(&self) -> &BrokerDefaults {
        &self.defaults
    }

    /// This broker's replica of a partition.
    #[must_use]
    pub fn partition(&self, id: TopicIdPartition) -> Option<Arc<Partition>> {
        self.hosted.read().get(&id).cloned()
    }

    /// This broker's replica of a partition, by the topic's name.
    ///
    /// # Errors
    /// - UNKNOWN_TOPIC_OR_PARTITION: there is no such partition.
    /// - NOT_LEADER_OR_FOLLOWER: this broker has no replica of it.
    /// - KAFKA_STORAGE_ERROR: the replica's directory is offline.
    pub fn partition_by_name(&self, topic: &str, partition: PartitionIndex) -> Result<Arc<Partition>, ErrorCode> {
        let image = self.shared.image.load();
        let found = image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if found.partition(partition).is_none() {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        let id = TopicIdPartition {
            topic_id: found.id,
            partition,
        };
        self.partition(id).ok_or_else(|| self.refusal(id))
    }

    /// All replicas on this broker.
    #[must_use]
    pub fn partitions(&self) -> Vec<Arc<Partition>> {
        self.hosted.read().values().cloned().collect()
    }

    /// The replicas in one data directory.
    #[must_use]
    pub fn partitions_in(&self, directory: usize) -> Vec<Arc<Partition>> {
        self.partitions_that(|partition| partition.directory() == directory)
    }

    /// The partitions with a proposed ISR change that the controller hasn't committed or refused yet.
    #[must_use]
    pub fn partitions_with_proposals(&self) -> Vec<TopicIdPartition> {
        self.busy_partitions()
            .filter(|partition| partition.pending_proposal().is_some())
            .map(|p| p.id())
            .collect()
    }

    /// A topic's settings on this broker.
    #[must_use]
    pub fn settings(&self, image: &MetadataImage, topic: &TopicName) -> PartitionSettings {
        let mut settings = resolve(image.topic_config(topic), &self.configs(image));
        let log = Arc::make_mut(&mut settings.log);
        if topic.as_str() == OFFSETS_TOPIC
            && let Some(compaction) = &mut log.compaction
        {
            compaction.roll_bytes = Some(OFFSETS_ROLL_BYTES);
        }
        if topic.as_str() == SHARE_STATE_TOPIC {
            // Only the coordinator knows which of its records are obsolete. Compaction would drop updates, and an
            // inherited `log.retention.bytes` would delete the only snapshot of an idle queue.
            log.delete = false;
            log.compaction = None;
        }
        settings
    }

    /// This broker's configuration, including dynamic changes.
    pub fn configs(&self, image: &MetadataImage) -> BrokerDefaults {
        let local = Some(self.shared.local);
        self.defaults
            .with_dynamic(image.broker_config(None), image.broker_config(local))
    }

    /// Applies a new metadata image to the replicas.
    pub async fn apply(self: &Arc<Self>, image: &Arc<MetadataImage>, delta: &ImageDelta) {
        let _one = self.applying.lock().await;
        let seen = self.seen.send_replace(Some(SeenMetadata {
            offset: image.offset().0,
            mark: image.position().mark,
            next_producer_id: image.next_producer_id().0,
        }));
        if seen.is_some_and(|seen| image.next_producer_id().is_far_above(ProducerId(seen.next_producer_id))) {
            self.partitions()
                .iter()
                .for_each(|partition| partition.on_producer_ids_moved(image.next_producer_id()));
        }
        if image.level() >= Level::JOURNAL {
            self.logs.enable_journals();
        }
        if self
            .applied
            .lock()
            .as_ref()
            .is_some_and(|old| old.level() < image.level())
        {
            // The replicas' promises to sync are stored from level 6 on.
            (0..self.logs.directory_count()).for_each(|at| self.shared.checkpoint_soon(at));
        }
        warn_of_ignored(self.shared.local, self.defaults(), image, delta);
        let configs = self.configs(image);
        let expiration_ms = configs.number("producer.id.expiration.ms").unwrap_or(i64::MAX);
        self.shared.producer_id_expiration_ms.store(expiration_ms, Relaxed);
        self.throttles.configure(&configs);
        self.throttles.follow_moves(image, self.shared.local);
        self.cleaner.configure(&configs);
        self.fetchers
            .configure(&configs, self.pool().cores(), image.brokers().count());
        if !delta.topics_deleted.is_empty() {
            self.offline
                .lock()
                .retain(|id| !delta.topics_deleted.contains_key(&id.topic_id));
            self.remove_topics(image, delta).await;
        }
        self.apply_configs(image, delta).await;
        self.warn_of_missing_logs(image);
        self.note_lost_logs(image);
        let changed = self.without_lost_logs(image, &delta.partitions_changed);
        // Partition changes are applied after configuration changes, so that a new ISR is compared with the new
        // `min.insync.replicas`.
        self.apply_partitions(image, &changed).await;
        if !delta.brokers_changed.is_empty() {
            // A broker may just have been unfenced, so each leader checks whether more replicas can join the ISR.
            self.check_lag().await;
            self.hosted
                .read()
                .values()
                .for_each(|partition| partition.on_brokers_changed());
        }
        self.remove_strays(image).await;
        *self.applied.lock() = Some(Arc::clone(image));
    }

    /// Gives the replicas their new settings.
    async fn apply_configs(&self, image: &MetadataImage, delta: &ImageDelta) {
        let mut topics = BTreeSet::new();
        let mut concerns_all = false;
        for resource in &delta.configs_changed {
            match resource {
                ConfigResource::DefaultBroker => concerns_all = true,
                ConfigResource::Broker(id) => concerns_all |= *id == self.shared.local,
                ConfigResource::Topic(name) => topics.extend(image.topic(name.as_str()).map(|topic| topic.id)),
                ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => {}
            }
        }
        let partitions = if concerns_all {
            self.partitions()
        } else {
            topics
                .into_iter()
                .flat_map(|topic| self.partitions_of_topic(topic))
                .collect()
        };
        let mut settings = Settings::new();
        for partition in partitions {
            if !partition.is_responsive().await {
                self.postpone_replica(partition.id());
                continue;
            }
            partition.apply_settings(self.settings_of(image, partition.id(), partition.topic(), &mut settings));
        }
    }

    /// Lets the leaders check their ISR, and the followers their progress.
    pub(super) async fn check_lag(&self) {
        for id in self.shared.activity.busy() {
            if let Some(partition) = self.partition(id)
                && partition.is_responsive().await
            {
                partition.tick();
                partition.check_progress();
            }
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Updates the gauges that are computed from all replicas. It takes no partition's lock.
    pub fn count(&self) {
        let (mut leaders, mut under_replicated, mut under_min_isr, mut waiting) = (0, 0, 0, 0);
        let mut uncleanable = 0;
        let partitions = self.partitions();
        let image = self.shared.image.load();
        for partition in &partitions {
            let status = partition.gauges();
            leaders += i64::from(status.is_leader);
            let registration = image.partition(partition.id()).filter(|_| status.is_leader);
            under_replicated += i64::from(registration.is_some_and(|registration| registration.is_under_replicated()));
            under_min_isr += i64::from(status.under_min_isr);
            waiting += i64::from(status.waiting);
            uncleanable += i64::from(partition.is_uncleanable());
        }
        let metrics = &self.shared.metrics;
        metrics
            .partition_count
            .set(i64::try_from(partitions.len()).unwrap_or(i64::MAX));
        metrics.leader_count.set(leaders);
        let offline = crate::metrics::offline_partitions(&image);
        metrics
            .offline_partitions
            .set(i64::try_from(offline).unwrap_or(i64::MAX));
        metrics.under_replicated_partitions.set(under_replicated);
        metrics.under_min_isr_partitions.set(under_min_isr);
        metrics.uncleanable_partitions.set(uncleanable);
        self.count_backlog(&partitions);
        metrics.purgatory_produce.set(waiting);
    }
}
