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
use parking_lot::Mutex;
use storage::SeenMetadata;
use tokio::sync::watch;
use types::{ErrorCode, PartitionIndex, ProducerId, TopicIdPartition, TopicName};

use super::cleaner::CleanerSettings;
use super::creation::Settings;
use super::erasure::Erasing;
use super::log_dir::LogDir;
use super::moves::Moves;
use super::reconciler::Target;
use super::role_news::RoleNews;
use super::table::{Replica, ReplicaTable};
use crate::blocking::BlockingPool;
use crate::broker_shared::BrokerShared;
use crate::internal_topics::{OFFSETS_TOPIC, SHARE_STATE_TOPIC};
use crate::logs::{FoundLog, LogManager};
use crate::metadata::stored_configs::warn_of_ignored;
use crate::partition::{Partition, PartitionSettings, resolve};
use crate::replication::{ReplicaFetchers, Throttles};

/// All replicas on this broker.
#[derive(Debug)]
pub struct ReplicaManager {
    pub(super) shared: Arc<BrokerShared>,
    pub(super) logs: Arc<LogManager>,
    pub(super) fetchers: ReplicaFetchers,
    pub(super) defaults: BrokerDefaults,
    pub(super) pool: BlockingPool,
    /// One for each entry of `log.dirs`.
    pub(super) directories: Vec<LogDir>,
    pub(super) table: ReplicaTable,
    /// Changes when a directory's worker has ended a job.
    pub(super) job_ended: watch::Sender<()>,
    /// Held while a metadata image is applied, because that creates and removes replicas.
    pub(super) applying: tokio::sync::Mutex<()>,
    /// Whether a timer retries the overdue replicas. No event announces free file descriptors.
    pub(super) retries_missing: AtomicBool,
    pub(super) offline_changed: watch::Sender<u64>,
    pub(super) moves: Moves,
    /// The overdue replicas that have begun to serve, until the coordinators are told.
    pub(super) caught_up: Mutex<BTreeSet<TopicIdPartition>>,
    pub(super) has_caught_up: tokio::sync::Notify,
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
    pub(super) erasing: Mutex<Erasing>,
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
        let table = ReplicaTable::default();
        let unopened = logs.unopened_logs().into_iter();
        let unopened = unopened.filter_map(|id| Some((id, Replica::Unopened(logs.place_of_unopened(id)?))));
        for (id, replica) in unopened.chain(found.into_iter().map(|(id, log)| (id, Replica::Open(log)))) {
            table.lock().replace(id, replica);
        }
        let manager = Arc::new(Self {
            shared,
            directories: (0..logs.directory_count()).map(|_| LogDir::new(&pool)).collect(),
            logs,
            fetchers,
            defaults,
            pool,
            table,
            job_ended: watch::Sender::new(()),
            applying: tokio::sync::Mutex::default(),
            retries_missing: AtomicBool::new(false),
            offline_changed: watch::Sender::new(0),
            moves: Moves::default(),
            caught_up: Mutex::default(),
            has_caught_up: tokio::sync::Notify::new(),
            seen: watch::Sender::new(None),
            rescuing: tokio::sync::Mutex::default(),
            applied: Mutex::default(),
            has_set_aside: tokio::sync::Notify::new(),
            throttles: Throttles::default(),
            cleaner: CleanerSettings::default(),
            erasing: Mutex::default(),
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
        &self.directories[directory].reads
    }

    /// As [`Self::reads_of`], for a client's reads. Only these can make the disk count as scarce.
    pub(crate) fn client_reads_of(&self, directory: usize) -> &BlockingPool {
        &self.directories[directory].client_reads
    }

    /// The thread pool for a data directory's blocking work, except for reads of records.
    #[must_use]
    pub fn pool_of(&self, directory: usize) -> &BlockingPool {
        &self.directories[directory].pool
    }

    /// The broker's static configuration, which supplies the defaults of topic settings.
    #[must_use]
    pub fn defaults(&self) -> &BrokerDefaults {
        &self.defaults
    }

    /// This broker's replica of a partition.
    #[must_use]
    pub fn partition(&self, id: TopicIdPartition) -> Option<Arc<Partition>> {
        self.table.hosted().get(&id).cloned()
    }

    /// Whether this replica still serves, and hasn't been replaced.
    pub(crate) fn hosts(&self, partition: &Arc<Partition>) -> bool {
        let hosted = self.partition(partition.id());
        hosted.is_some_and(|hosted| Arc::ptr_eq(&hosted, partition))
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
        self.table.hosted().values().cloned().collect()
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
        self.settings_with(image, topic, image.topic_config(topic))
    }

    /// The settings that a topic would have with `own` as its own configuration.
    pub fn settings_with(
        &self,
        image: &MetadataImage,
        topic: &TopicName,
        own: &metadata::ConfigMap,
    ) -> PartitionSettings {
        let defaults = self.configs(image);
        let mut settings = resolve(own, &defaults);
        let log = Arc::make_mut(&mut settings.log);
        log.retention_grace_ms =
            config::changelog_grace_ms(topic.as_str(), log.retention_ms, &defaults).or(log.retention_grace_ms);
        if topic.as_str() == OFFSETS_TOPIC
            && let Some(compaction) = &mut log.compaction
        {
            compaction.roll_bytes = Some(config::OFFSETS_ROLL_BYTES);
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
        if image.level() >= Level::OLDEST {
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
        let target = Target { image, delta };
        if !delta.topics_deleted.is_empty() {
            let mut ids = BTreeSet::from_iter(self.table.lock().unserved().map(|(id, _)| id));
            ids.retain(|id| delta.topics_deleted.contains_key(&id.topic_id));
            let hosted = self.partitions_that(|it| delta.topics_deleted.contains_key(&it.id().topic_id));
            ids.extend(hosted.iter().map(|partition| partition.id()));
            drop(hosted);
            self.take_steps(target, ids, &mut RoleNews::default()).await;
        }
        self.apply_configs(image, delta);
        self.note_lost_logs(image);
        // Partition changes are applied after configuration changes, so that a new ISR is compared with the new
        // `min.insync.replicas`.
        self.reconcile(target, self.concerned_by(target)).await;
        if !delta.brokers_changed.is_empty() {
            // A broker may just have been unfenced, so each leader checks whether more replicas can join the ISR.
            self.check_lag().await;
            self.table
                .hosted()
                .values()
                .for_each(|partition| partition.on_brokers_changed());
        }
        *self.applied.lock() = Some(Arc::clone(image));
    }

    /// The changed partitions, and the replicas that any image may release or remove.
    fn concerned_by(&self, target: Target<'_>) -> BTreeSet<TopicIdPartition> {
        let (mut ids, table) = (target.delta.partitions_changed.clone(), self.table.lock());
        let concerned = table.unserved().filter(|(id, replica)| match replica {
            Replica::Lost | Replica::Open(_) => true,
            Replica::Unopened(_) => !self.is_assigned(target.image, *id),
            _ => false,
        });
        ids.extend(concerned.map(|(id, _)| id));
        ids
    }

    /// Gives the replicas their new settings.
    fn apply_configs(&self, image: &MetadataImage, delta: &ImageDelta) {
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
            partition.apply_settings(self.settings_of(image, partition.id(), partition.topic(), &mut settings));
        }
    }

    /// Lets the leaders check their ISR, and the followers their progress.
    pub(super) async fn check_lag(&self) {
        for id in self.shared.activity.busy() {
            if let Some(partition) = self.partition(id) {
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
