//! Applies the partitions' metadata: creates missing replicas, and makes each one a leader or a follower.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use futures::future::join_all;
use metadata::balance::Volumes;
use metadata::{MetadataImage, PartitionRegistration};
use storage::LogConfig;
use types::{TopicId, TopicIdPartition, TopicName, TopicPartition};

use super::removal::name_of;
use super::replica_manager::ReplicaManager;
use super::role_news::RoleNews;
use super::volumes::arrival;
use crate::logs::{FoundLog, LogManagerError};
use crate::partition::{Partition, PartitionSettings, ReplicaDisk, RoleChange};

/// Maximum number of logs that one job on a directory's thread pool creates. It is small so that the first partitions
/// of a large topic are available early.
const MADE_AT_ONCE: usize = 64;

/// For each new replica: its log, or the error of the creation. A replica has no entry if its directory went offline
/// meanwhile, or if its creation is postponed.
type MadeLogs = HashMap<TopicIdPartition, Result<FoundLog, Arc<LogManagerError>>>;

/// A cache of topic settings, so that they are resolved and stored once per topic, and not for each partition.
pub(super) type Settings = HashMap<TopicId, Arc<PartitionSettings>>;

struct WantedLog {
    id: TopicIdPartition,
    name: TopicPartition,
    config: LogConfig,
}

impl ReplicaManager {
    /// Applies the metadata image to these partitions. The caller holds the lock `applying`.
    pub(super) async fn apply_partitions(
        self: &Arc<Self>,
        image: &Arc<MetadataImage>,
        ids: &BTreeSet<TopicIdPartition>,
    ) {
        if !self.postponed.is_running() {
            self.remove_replaced(image, ids).await;
        }
        if !self.postponed.is_running() {
            self.restore_rescued(image, ids).await;
        }
        let mut ids: Vec<TopicIdPartition> = ids.iter().copied().collect();
        let is_missing = |id: &TopicIdPartition| {
            self.partition(*id).is_none()
                && image
                    .partition(*id)
                    .is_some_and(|it| it.replicas.contains(&self.shared.local))
        };
        let mut volumes = Volumes::default();
        if self.logs.directory_count() > 1 && !self.postponed.is_running() && ids.iter().any(is_missing) {
            volumes = self.volumes_to_choose_from(image).await;
            // The largest copies choose their directories first, as they did in the controller's plan.
            ids.sort_by_cached_key(|id| Reverse(image.running_move(*id).map_or(0, |moved| moved.replica_bytes)));
        }
        self.put_elected_first(image, &mut ids);
        let (mut settings, mut news) = (Settings::new(), RoleNews::default());
        for ids in ids.chunks(MADE_AT_ONCE) {
            let mut made = self.make_logs(image, ids, &mut settings, &mut volumes).await;
            let mut leaving = Vec::new();
            for id in ids {
                let Some((registration, topic)) = registered(image, *id) else {
                    continue;
                };
                if registration.replicas.contains(&self.shared.local) {
                    if let Some(partition) = self.hosted(image, *id, topic, &mut made, &mut settings) {
                        if !partition.is_responsive().await {
                            self.postpone_replica(*id);
                            continue;
                        }
                        let was_postponed = self.missing.lock().remove(id);
                        if was_postponed {
                            partition.apply_settings(self.settings_of(image, *id, topic, &mut settings));
                        }
                        self.apply_role(&partition, registration, topic, &mut news);
                        if was_postponed {
                            self.postponed.on_caught_up(*id);
                        }
                    }
                } else {
                    self.offline.lock().remove(id);
                    leaving.push((*id, topic.clone()));
                }
            }
            self.remove(image, leaving).await;
            if ids.len() == MADE_AT_ONCE {
                // A failed broker changes every partition. Heartbeats and requests must not wait for all of them.
                tokio::task::yield_now().await;
            }
        }
        news.log();
    }

    /// Moves the replicas to the front that are about to become leaders. Nobody serves their partitions until then, and
    /// their followers would be refused. A failed broker changes several times as many others.
    fn put_elected_first(&self, image: &MetadataImage, ids: &mut [TopicIdPartition]) {
        let is_elected = |id| {
            image
                .partition(id)
                .is_some_and(|it| it.leader == Some(self.shared.local))
                && self.partition(id).is_some_and(|it| !it.gauges().is_leader)
        };
        ids.sort_by_cached_key(|id| !is_elected(*id));
    }

    /// Returns this broker's replica of the partition, and creates it if it is missing. Returns `None` if the replica
    /// is offline or can't be created.
    fn hosted(
        self: &Arc<Self>,
        image: &Arc<MetadataImage>,
        id: TopicIdPartition,
        topic: &TopicName,
        made: &mut MadeLogs,
        settings: &mut Settings,
    ) -> Option<Arc<Partition>> {
        if self.offline.lock().contains(&id) {
            return None;
        }
        self.partition(id).or_else(|| {
            let settings = self.settings_of(image, id, topic, settings);
            self.host_replica(id, topic, settings, made)
        })
    }

    fn apply_role(
        &self,
        partition: &Arc<Partition>,
        registration: &PartitionRegistration,
        topic: &TopicName,
        news: &mut RoleNews,
    ) {
        let id = partition.id();
        let name = || format!("{topic}-{}", id.partition);
        let isr = partition.leading_isr();
        match partition.apply_registration(registration) {
            RoleChange::Leads { newly: false } => {
                news.keeps_leading(name, &isr.unwrap_or_default(), &registration.isr);
            }
            RoleChange::Follows { unchanged: true, .. } => {}
            RoleChange::Leads { newly: true } => {
                news.leads(name);
                self.fetchers.unfollow(id);
            }
            RoleChange::Leaderless => self.fetchers.unfollow(id),
            RoleChange::Follows {
                leader,
                leader_epoch,
                unchanged: false,
            } => {
                self.fetchers.follow(partition, leader, leader_epoch);
            }
        }
    }

    /// Ends a follower's replication session, and starts another one.
    pub(crate) async fn follow_anew(&self, partition: &Arc<Partition>) {
        let _one = self.applying.lock().await;
        let is_hosted = self
            .partition(partition.id())
            .is_some_and(|hosted| Arc::ptr_eq(&hosted, partition));
        if let Some((leader, leader_epoch)) = partition.followed_leader().filter(|_| is_hosted) {
            self.fetchers.follow(partition, leader, leader_epoch);
        }
    }

    /// Creates the logs of new replicas.
    async fn make_logs(
        self: &Arc<Self>,
        image: &MetadataImage,
        ids: &[TopicIdPartition],
        settings: &mut Settings,
        volumes: &mut Volumes,
    ) -> MadeLogs {
        let mut made = MadeLogs::new();
        if self.postponed.is_running() {
            return made;
        }
        let mut jobs = Vec::new();
        for (directory, wanted) in self.wanted_logs(image, ids, settings, volumes) {
            let (logs, now) = (Arc::clone(&self.logs), self.shared.clock.now());
            let replicas = Arc::clone(self);
            let make = move || {
                let forgotten = replicas.forget_removed(directory).map_err(Arc::new);
                let make = |WantedLog { id, name, config }| match &forgotten {
                    // Create no new log while the checkpoint files may still list a deleted replica of the same name.
                    // After a kill, the old log start offset would apply to the new log, and delete its records.
                    Err(error) if logs.directory_of_unopened(id).is_none() => {
                        logs.forget(directory);
                        (id, Err(Arc::clone(error)))
                    }
                    _ => {
                        // An undeleted, rescued or unopened log has a high watermark, and derives its transactions from it.
                        let checkpointed = logs.offsets_of_unopened(directory, id);
                        let made = logs.create(directory, &name, id, config, now).map(|log| FoundLog {
                            is_lowered: log.recovery_point() < checkpointed.recovery_point,
                            log: Box::new(log),
                            topic: name.topic.clone(),
                            high_watermark: checkpointed.high_watermark,
                            synced_from: None,
                            directory,
                        });
                        (id, made.map_err(Arc::new))
                    }
                };
                wanted.into_iter().map(make).collect::<Vec<_>>()
            };
            let replicas = Arc::clone(self);
            let making = async move {
                let making = replicas.pool_of(directory).run(make);
                replicas.unless_offline(directory, making).await.unwrap_or_default()
            };
            // The topic may be gone when a late log is ready. Logs from startup have the same problem, and a way out.
            let keep = move |replicas: &Self, logs: Vec<(TopicIdPartition, Result<FoundLog, _>)>| {
                let found = logs.into_iter().filter_map(|(id, log)| Some((id, log.ok()?)));
                replicas.found.lock().extend(found);
            };
            jobs.push(self.or_postpone(directory, making, keep));
        }
        for logs in join_all(jobs).await {
            made.extend(logs.into_iter().flatten());
        }
        made
    }

    pub(super) fn settings_of(
        &self,
        image: &MetadataImage,
        id: TopicIdPartition,
        topic: &TopicName,
        known: &mut Settings,
    ) -> Arc<PartitionSettings> {
        let settings = known.entry(id.topic_id);
        Arc::clone(settings.or_insert_with(|| Arc::new(self.settings(image, topic))))
    }

    fn wanted_logs(
        &self,
        image: &MetadataImage,
        ids: &[TopicIdPartition],
        settings: &mut Settings,
        volumes: &mut Volumes,
    ) -> BTreeMap<usize, Vec<WantedLog>> {
        let mut wanted: BTreeMap<usize, Vec<WantedLog>> = BTreeMap::new();
        let mut missing = Vec::new();
        {
            let (hosted, offline) = (self.hosted.read(), self.offline.lock());
            for id in ids {
                let Some((registration, topic)) = registered(image, *id) else {
                    continue;
                };
                let local = registration.replicas.contains(&self.shared.local);
                if local && !hosted.contains_key(id) && !offline.contains(id) {
                    missing.push((*id, registration, topic));
                }
            }
        }
        let cordoned = std::cell::LazyCell::new(|| self.cordoned_directories(image));
        let found = self.found.lock();
        for (id, registration, topic) in missing {
            // The replica's log may be in an offline directory. Then no log is created, because an empty log would
            // replace the existing records.
            let may_be_offline = self.logs.any_offline() && self.logs.directory_of_unopened(id).is_none();
            if found.contains_key(&id) || (may_be_offline && !registration.is_new()) {
                continue;
            }
            let name = name_of(id, topic.clone());
            let config = LogConfig::clone(&self.settings_of(image, id, topic, settings).log);
            let arrival = arrival(image, id);
            let directory = self
                .preferred_directory(id, &cordoned)
                .unwrap_or_else(|| self.logs.choose(&cordoned, |at| volumes.rank(at, arrival)));
            volumes.add(directory, arrival);
            wanted
                .entry(directory)
                .or_default()
                .push(WantedLog { id, name, config });
        }
        wanted
    }

    /// Creates the replica from the log that was found at startup, or from a new log.
    fn host_replica(
        self: &Arc<Self>,
        id: TopicIdPartition,
        topic: &TopicName,
        settings: Arc<PartitionSettings>,
        made: &mut MadeLogs,
    ) -> Option<Arc<Partition>> {
        let _handover = self.handover.lock();
        let found = self.found.lock().remove(&id);
        let found = match (found, made.remove(&id)) {
            (Some(found), _) | (None, Some(Ok(found))) => found,
            (None, Some(Err(error))) if error.is_passing() && !error.is_full() => {
                self.shared.warn_of_limit(&*error);
                self.postpone_replica(id);
                return None;
            }
            (None, Some(Err(error))) => {
                let effect = if error.is_full() {
                    "the broker retries"
                } else {
                    "the replica is offline"
                };
                tracing::warn!(%topic, partition = %id.partition, %error, effect, "failed to create the replica's log");
                if error.is_full() {
                    self.missing.lock().insert(id);
                } else {
                    self.mark_offline(vec![id]);
                }
                return None;
            }
            (None, None) if self.postponed.is_running() => {
                self.postpone_replica(id);
                return None;
            }
            (None, None) => {
                self.mark_offline(vec![id]);
                return None;
            }
        };
        let (mut log, directory) = (found.log, found.directory);
        log.set_config(Arc::clone(&settings.log));
        let partition = Partition::new(
            id,
            topic.clone(),
            Arc::clone(&self.shared),
            ReplicaDisk {
                log,
                directory,
                health: Arc::clone(self.logs.health(directory)),
            },
            settings,
            found.high_watermark,
        );
        // These two request a checkpoint. It lists the replica, because it waits for `handover`.
        partition.resume_promise(found.synced_from);
        if found.is_lowered {
            partition.note_lowering();
            self.shared.checkpoint_soon(directory);
        }
        self.hosted.write().insert(id, Arc::clone(&partition));
        self.shared.activity.outdate(directory, &storage::Checkpoint::ALL);
        if partition.needs_healing() {
            self.shared.damage.suspect(id, None);
        }
        Some(partition)
    }
}

fn registered(image: &MetadataImage, id: TopicIdPartition) -> Option<(&PartitionRegistration, &TopicName)> {
    Some((image.partition(id)?, &image.topic_by_id(id.topic_id)?.name))
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::path::{Path, PathBuf};
    use std::sync::atomic::Ordering;
    use std::time::Duration;

    use metadata::ImageDelta;
    use records::{BatchBuilder, NewRecord};
    use storage::testing::{MemoryFileSystem, Operation};
    use storage::{Checkpoint, CheckpointEntry, FileSystem, read_text};
    use tokio::task::yield_now;
    use tokio::time::timeout;
    use types::{BrokerId, Offset, PartitionIndex, TimestampMs, Uuid};

    use super::*;
    use crate::BlockingPool;
    use crate::logs::LogManager;
    use crate::testing::{LoneReplicas, image, topic_id_of};

    const CHECKPOINT: &str = "/one/log-start-offset-checkpoint";

    /// A disk with the log of an earlier topic of this name.
    fn with_deleted_topic(topic: &str) -> MemoryFileSystem {
        with_log_of(topic, TopicId(Uuid::from_u128(77)))
    }

    /// Starts a broker whose metadata proves the deletion of that earlier topic.
    async fn after_deletion(topics: &[&str], disk: &MemoryFileSystem) -> LoneReplicas {
        let (mut image, topic_id) = (image(topics), metadata::record::uuid_bytes(Uuid::from_u128(77)));
        image
            .replay(&metadata::proto::DeletedTopic { topic_id }.into())
            .unwrap();
        LoneReplicas::with_image(image, &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await
    }

    /// A disk with the log of a topic's partition 0. The log's checkpointed start offset is 1.
    fn with_log_of(topic: &str, topic_id: TopicId) -> MemoryFileSystem {
        let old = TopicIdPartition {
            topic_id,
            partition: PartitionIndex(0),
        };
        let (name, now) = (name_of(old, TopicName::new(topic)), TimestampMs(1));
        let disk = MemoryFileSystem::new();
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let paths = [PathBuf::from("/one")];
        let logs = LogManager::open(&files, &paths, None, BrokerId(1), &mut || Uuid::from_u128(1)).unwrap();
        let mut log = logs.create(0, &name, old, LogConfig::default(), now).unwrap();
        let batch = BatchBuilder::new().with(NewRecord::new(now, bytes::Bytes::new(), "value"));
        log.append(&[batch.finish().unwrap()], now).unwrap();
        let entry = CheckpointEntry {
            partition: name,
            offset: Offset(1),
        };
        logs.write_checkpoint(0, Checkpoint::LogStartOffset, &[entry]).unwrap();
        disk
    }

    fn has_old_checkpoint(disk: &MemoryFileSystem) -> bool {
        read_text(disk, Path::new(CHECKPOINT)).unwrap().as_deref() != Some("0\n0\n")
    }

    /// If the old topic's checkpoint entry remained, its log start offset would hide the new log's first records after
    /// a kill. The test has many topics, so that the broker needs several jobs to create the logs.
    #[tokio::test]
    async fn a_topic_that_was_created_again_while_the_broker_was_down_gets_no_old_checkpoint() {
        let names: Vec<String> = ('A'..='Z').chain('a'..='z').map(String::from).collect();
        assert!(2 * names.len() > MADE_AT_ONCE, "each topic has two partitions");
        let topics: Vec<&str> = names.iter().map(String::as_str).collect();
        let disk = with_deleted_topic(topics.iter().max_by_key(|topic| topic_id_of(topic)).unwrap());
        let _lone = LoneReplicas::on_disk(&topics, &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
        assert!(!has_old_checkpoint(&disk));
    }

    /// Starts a broker whose disk is too full for `operation` on `path`, and then frees the disk. Checks that the new
    /// topic's replica never exists together with the deleted topic's checkpoint entry.
    async fn create_again_on_a_full_disk(operation: Operation, path: &str) {
        let disk = with_deleted_topic("a");
        disk.fail(operation, path, ErrorKind::StorageFull);
        let lone = LoneReplicas::on_disk(&["a"], &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
        let replicas = &lone.replicas;
        let new = TopicIdPartition {
            topic_id: topic_id_of("a"),
            partition: PartitionIndex(0),
        };
        assert!(replicas.partition(new).is_none());
        disk.heal();
        replicas.make_missing().await;
        assert!(replicas.partition(new).is_some());
        assert!(!has_old_checkpoint(&disk));
    }

    #[tokio::test]
    async fn a_new_log_waits_until_the_checkpoints_can_be_rewritten() {
        create_again_on_a_full_disk(Operation::Write, CHECKPOINT).await;
    }

    #[tokio::test]
    async fn a_new_log_gets_no_checkpoint_of_an_old_log_that_had_no_room_to_open() {
        create_again_on_a_full_disk(Operation::Open, "/one/a-0/0000").await;
    }

    /// The old log may be what fills the disk. If its deletion waited for the checkpoints, the disk would stay full.
    #[tokio::test]
    async fn the_old_log_is_deleted_although_the_checkpoints_can_not_be_rewritten() {
        let disk = with_deleted_topic("a");
        disk.fail(Operation::Write, CHECKPOINT, ErrorKind::StorageFull);
        let lone = after_deletion(&["a"], &disk).await;
        let names = || disk.read_dir(Path::new("/one")).unwrap();
        let deleted = async {
            while names().iter().any(|name| name.starts_with("a-0")) {
                assert!(!lone.replicas.make_room(0));
                yield_now().await;
            }
        };
        timeout(Duration::from_secs(30), deleted).await.unwrap();
    }

    /// The simulated disk has no error numbers. A lack of memory takes the same path as a lack of descriptors.
    #[tokio::test]
    async fn a_log_is_created_or_opened_when_a_shortage_has_ended() {
        for (disk, end) in [(MemoryFileSystem::new(), 0), (with_log_of("a", topic_id_of("a")), 1)] {
            disk.fail(Operation::Open, "/one/a-0/0000", ErrorKind::OutOfMemory);
            let lone = LoneReplicas::on_disk(&["a"], &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
            let id = TopicIdPartition {
                topic_id: topic_id_of("a"),
                partition: PartitionIndex(0),
            };
            assert!(lone.replicas.retries_missing.load(Ordering::Acquire));
            assert!(lone.replicas.offline_to_report().is_empty());
            disk.heal();
            lone.replicas.make_missing().await;
            assert_eq!(
                lone.replicas.partition(id).unwrap().status().log_end_offset,
                Offset(end)
            );
        }
    }

    #[tokio::test]
    async fn a_new_leader_gets_its_role_before_the_other_replicas() {
        let (lone, topic_id) = (LoneReplicas::with_topics(&["a"]).await, topic_id_of("a"));
        let election = metadata::proto::PartitionChange {
            topic_id: metadata::record::uuid_bytes(topic_id.0),
            index: 2,
            leader: Some(1),
            leader_epoch: 1,
            partition_epoch: 1,
            ..Default::default()
        };
        let mut image = image(&["a"]);
        image.replay(&election.into()).unwrap();
        let mut ids = [0, 1, 2]
            .map(PartitionIndex)
            .map(|partition| TopicIdPartition { topic_id, partition });
        lone.replicas.put_elected_first(&image, &mut ids);
        assert_eq!(ids.map(|id| id.partition.0), [2, 0, 1]);
    }

    fn has_log(disk: &MemoryFileSystem) -> bool {
        disk.exists(Path::new("/one/a-0")).unwrap()
    }

    #[tokio::test]
    async fn an_unopened_log_is_removed_if_its_topic_was_deleted_while_the_broker_was_down() {
        let disk = with_deleted_topic("a");
        disk.fail(Operation::Open, "/one/a-0/0000", ErrorKind::StorageFull);
        let lone = after_deletion(&["b"], &disk).await;
        assert!(!has_log(&disk) && lone.replicas.logs().set_aside_logs().is_empty());
    }

    #[tokio::test]
    async fn an_unopened_log_stays_until_its_topic_is_deleted() {
        let disk = with_log_of("a", topic_id_of("a"));
        disk.fail(Operation::Open, "/one/a-0/0000", ErrorKind::StorageFull);
        let lone = LoneReplicas::on_disk(&["a"], &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
        assert!(has_log(&disk) && has_old_checkpoint(&disk));
        let deletion = ImageDelta {
            topics_deleted: [(topic_id_of("a"), TopicName::new("a"))].into(),
            ..ImageDelta::default()
        };
        lone.replicas.apply(&Arc::new(image(&[])), &deletion).await;
        assert!(!has_log(&disk));
    }
}
