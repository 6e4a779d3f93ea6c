//! Creates and opens logs, gives them replicas, and makes each one a leader or a follower.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use metadata::{MetadataImage, PartitionRegistration};
use storage::LogConfig;
use types::{TopicId, TopicIdPartition, TopicName, TopicPartition};

use super::replica_manager::ReplicaManager;
use super::role_news::RoleNews;
use super::table::Replica;
use crate::logs::{FoundLog, LogManagerError};
use crate::partition::{Partition, PartitionSettings, ReplicaDisk, RoleChange};

/// A cache of topic settings, so that they are resolved and stored once per topic, and not for each partition.
pub(super) type Settings = HashMap<TopicId, Arc<PartitionSettings>>;

pub(super) struct WantedLog {
    pub(super) id: TopicIdPartition,
    pub(super) name: TopicPartition,
    pub(super) settings: Arc<PartitionSettings>,
}

impl ReplicaManager {
    pub(super) fn apply_role(
        &self,
        partition: &Arc<Partition>,
        registration: &PartitionRegistration,
        news: &mut RoleNews,
    ) {
        let id = partition.id();
        let name = || partition.name();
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
        if let Some((leader, leader_epoch)) = partition.followed_leader().filter(|_| self.hosts(partition)) {
            self.fetchers.follow(partition, leader, leader_epoch);
        }
    }

    /// A worker's job: creates or opens the logs.
    pub(super) async fn open_logs(self: Arc<Self>, directory: usize, wanted: Vec<WantedLog>) {
        let ids = Vec::from_iter(wanted.iter().map(|log| log.id));
        let open = move |replicas: &Self| {
            let forgotten = replicas.forget_removed(directory).map_err(Arc::new);
            let open = |log: WantedLog| {
                let opened = match &forgotten {
                    // Create no new log while the checkpoint files may still list a deleted replica of the same name.
                    // After a kill, the old log start offset would apply to the new log, and delete its records.
                    Err(error) if replicas.logs.directory_of_unopened(log.id).is_none() => {
                        replicas.logs.forget(directory);
                        Err(Arc::clone(error))
                    }
                    _ => replicas.open_log(directory, &log).map_err(Arc::new),
                };
                (log, opened)
            };
            Vec::from_iter(wanted.into_iter().map(open))
        };
        let Some(results) = self.on_directory(directory, open).await else {
            return self.mark_offline(ids);
        };
        for (log, opened) in results {
            match opened {
                Ok(found) => drop(self.table.lock().advance(log.id, Replica::Open(found))),
                Err(error) => self.on_not_opened(&log, &error),
            }
        }
    }

    fn open_log(&self, directory: usize, wanted: &WantedLog) -> Result<FoundLog, LogManagerError> {
        // An undeleted, rescued or unopened log has a high watermark, and derives its transactions from it.
        let checkpointed = self.logs.offsets_of_unopened(directory, wanted.id);
        let (config, now) = (LogConfig::clone(&wanted.settings.log), self.shared.clock.now());
        let log = self.logs.create(directory, &wanted.name, wanted.id, config, now)?;
        Ok(FoundLog {
            is_lowered: log.recovery_point() < checkpointed.recovery_point,
            log: Box::new(log),
            topic: wanted.name.topic.clone(),
            high_watermark: checkpointed.high_watermark,
            synced_from: None,
            directory,
        })
    }

    /// After a shortage, the replica waits for [`Self::make_missing`].
    fn on_not_opened(&self, log: &WantedLog, error: &LogManagerError) {
        let (topic, partition) = (&log.name.topic, log.id.partition);
        if !error.is_passing() {
            tracing::warn!(%topic, %partition, %error, effect = "the replica is offline", "failed to create the replica's log");
            return self.mark_offline([log.id]);
        }
        let unopened = self.logs.place_of_unopened(log.id);
        self.table
            .lock()
            .replace(log.id, unopened.map_or(Replica::Absent, Replica::Unopened));
        if error.is_full() {
            tracing::warn!(%topic, %partition, %error, effect = "the broker retries", "failed to create the replica's log");
        } else {
            self.shared.warn_of_limit(error);
            self.retries_missing.store(true, Ordering::Release);
        }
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

    /// Gives an open log its replica, and that its role.
    pub(super) fn serve(
        &self,
        id: TopicIdPartition,
        topic: &TopicName,
        registration: &PartitionRegistration,
        settings: Arc<PartitionSettings>,
        news: &mut RoleNews,
    ) {
        let mut table = self.table.lock();
        let was_overdue = table.overdue().contains(&id);
        let found = match table.replace(id, Replica::Absent) {
            Replica::Open(found) => found,
            // The directory has just gone offline.
            other => return drop(table.replace(id, other)),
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
        // These two request a checkpoint. It lists the replica, because it waits for the table's lock.
        partition.resume_promise(found.synced_from);
        if found.is_lowered {
            partition.note_lowering();
            self.shared.checkpoint_soon(directory);
        }
        table.replace(id, Replica::Serving(Arc::clone(&partition)));
        drop(table);
        self.shared.activity.outdate(directory, &storage::Checkpoint::ALL);
        if partition.needs_healing() {
            self.shared.damage.suspect(id, None);
        }
        self.apply_role(&partition, registration, news);
        if was_overdue {
            self.caught_up.lock().insert(id);
            self.has_caught_up.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::path::{Path, PathBuf};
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
    use crate::manager::reconciler::AT_ONCE;
    use crate::manager::removal::name_of;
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
        assert!(2 * names.len() > AT_ONCE, "each topic has two partitions");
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
