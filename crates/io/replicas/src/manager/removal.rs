//! Removes replicas from this broker. Their directories are renamed immediately, in batches, and deleted after
//! `file.delete.delay.ms`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metadata::MetadataImage;
use storage::DirectoryRemoval;
use tokio::time::{Instant, sleep_until};
use types::{TopicIdPartition, TopicName, TopicPartition};

use super::ReplicaManager;
use crate::logging;
use crate::partition::Partition;

struct Retiring {
    id: TopicIdPartition,
    name: TopicPartition,
    /// The time from the rename of the partition's directory to its deletion (`file.delete.delay.ms`).
    delay: Duration,
    /// The removed replica. Its running fsyncs must finish before its directory is renamed.
    ending: Option<Arc<Partition>>,
}

impl Retiring {
    fn without_delay(id: TopicIdPartition, name: TopicPartition) -> Self {
        Self {
            id,
            name,
            delay: Duration::ZERO,
            ending: None,
        }
    }
}

/// The logs to remove, by the index of their log directory.
type ByDirectory = BTreeMap<usize, Vec<Retiring>>;

impl ReplicaManager {
    /// Removes these replicas. Returns after their directories have been renamed for deletion.
    pub(super) async fn remove(self: &Arc<Self>, leaving: Vec<(TopicIdPartition, TopicName)>) {
        let mut retiring = ByDirectory::new();
        for (id, topic) in leaving {
            self.fetchers.unfollow(id);
            let Some(partition) = self.hosted.write().remove(&id) else {
                continue;
            };
            partition.retire();
            retiring.entry(partition.directory()).or_default().push(Retiring {
                id,
                name: name_of(id, topic),
                delay: partition.settings().log.file_delete_delay,
                ending: Some(partition),
            });
        }
        self.retire_directories(retiring).await;
    }

    /// Removes the logs from startup whose topic was deleted and created again while this broker was down (RM-1). Call
    /// it before the replicas in `ids` are created, because a new log needs the directory name of the old one.
    pub(super) async fn remove_replaced(self: &Arc<Self>, image: &MetadataImage, ids: &BTreeSet<TopicIdPartition>) {
        let is_replaced = |old: TopicIdPartition, name: &TopicName| {
            let topic_id = image.topic(name.as_str()).map_or(old.topic_id, |topic| topic.id);
            let new = TopicIdPartition { topic_id, ..old };
            new != old && self.is_assigned(image, new) && ids.contains(&new)
        };
        let mut retiring = ByDirectory::new();
        for (id, log) in self.found.lock().extract_if(|id, log| is_replaced(*id, &log.topic)) {
            let replaced = Retiring::without_delay(id, name_of(id, log.topic));
            retiring.entry(log.directory).or_default().push(replaced);
        }
        self.add_unopened(&mut retiring, is_replaced);
        for Retiring { id, name, .. } in retiring.values().flatten() {
            logging::info!(
                partition = %name,
                old_topic_id = %id.topic_id,
                "deleting the log of an earlier topic with the same name"
            );
        }
        self.retire_directories(retiring).await;
    }

    /// Adds the unopened logs in online directories for which `is_unwanted` is true. They get no delay, because their
    /// disk was full.
    fn add_unopened(&self, retiring: &mut ByDirectory, is_unwanted: impl Fn(TopicIdPartition, &TopicName) -> bool) {
        for (id, name, directory) in self.logs.unopened_logs() {
            if is_unwanted(id, &name.topic) && !self.logs.health(directory).is_offline() {
                // The removal decrements the directory's partition count, which didn't include the unopened log.
                self.logs.take_place(directory);
                retiring
                    .entry(directory)
                    .or_default()
                    .push(Retiring::without_delay(id, name));
            }
        }
    }

    /// Removes the logs on disk that belong to no replica of this broker. Does nothing until the metadata image holds
    /// this broker's registration, because an older image may lack some of its replicas.
    pub(super) async fn remove_strays(self: &Arc<Self>, image: &Arc<MetadataImage>) {
        if image
            .broker(self.shared.local)
            .is_none_or(|broker| broker.epoch != self.shared.broker_epoch())
        {
            return;
        }
        *self.sorted_out.lock() = true;
        let mut retiring = ByDirectory::new();
        for (id, stray) in self.found.lock().drain() {
            retiring.entry(stray.directory).or_default().push(Retiring {
                id,
                name: name_of(id, stray.topic),
                delay: stray.log.config().file_delete_delay,
                ending: None,
            });
        }
        // An unopened log has no replica that a later deletion or reassignment would remove. So each image is checked.
        self.add_unopened(&mut retiring, |id, _| !self.is_assigned(image, id));
        let mut partitions_of: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
        for Retiring { name, .. } in retiring.values().flatten() {
            partitions_of.entry(&name.topic).or_default().push(name.partition.0);
        }
        for (topic, partitions) in partitions_of {
            logging::info!(%topic, ?partitions, "deleting logs of partitions that aren't assigned to this broker");
        }
        self.retire_directories(retiring).await;
    }

    fn is_assigned(&self, image: &MetadataImage, id: TopicIdPartition) -> bool {
        let registration = image.partition(id);
        registration.is_some_and(|registration| registration.replicas.contains(&self.shared.local))
    }

    async fn retire_directories(self: &Arc<Self>, retiring: ByDirectory) {
        for (directory, retiring) in retiring {
            self.note_removal(directory);
            let logs = Arc::clone(&self.logs);
            let delays: Vec<Duration> = retiring.iter().map(|retiring| retiring.delay).collect();
            let retire = move || {
                let end = |retiring: Retiring| {
                    if let Some(partition) = retiring.ending {
                        partition.end_flushes();
                    }
                    (retiring.name, retiring.id.topic_id)
                };
                logs.retire(directory, &retiring.into_iter().map(end).collect::<Vec<_>>())
            };
            let retired = self.pool_of(directory).run(retire);
            let retired = self.unless_offline(directory, retired).await;
            // A checkpoint that was written meanwhile may still list an unopened log, which only `retire` has dropped.
            self.note_removal(directory);
            match retired {
                Some(Ok(retired)) => {
                    let retired = delays.into_iter().zip(retired);
                    let removals =
                        retired.filter_map(|(delay, retired)| Some((delay, retired.unwrap_or_else(not_renamed)?)));
                    self.remove_later(directory, removals.collect());
                }
                Some(Err(error)) => _ = not_renamed(error),
                None => {}
            }
        }
    }

    /// Deletes partition directories after their delay, or at once if the disk is full. They are deleted one at a time,
    /// so that other disk work isn't slowed down.
    pub(crate) fn remove_later(self: &Arc<Self>, directory: usize, mut removals: Vec<(Duration, DirectoryRemoval)>) {
        let (replicas, began) = (Arc::clone(self), Instant::now());
        removals.sort_by_key(|(delay, _)| *delay);
        tokio::spawn(async move {
            for (delay, removal) in removals {
                let hurry = replicas.shared().hurry.notified();
                if !replicas.logs().health(directory).is_full() {
                    tokio::select! {
                        () = sleep_until(began + delay) => {}
                        () = hurry => {}
                    }
                }
                let job = Arc::clone(&replicas);
                let remove = move || {
                    // Remove the partition from the checkpoint files first (UNCLEAN-3). If that fails, delete its
                    // directory anyway, to free space. The risk is that a startup after a kill finds a checkpoint entry
                    // without a log, and assumes data loss.
                    let _ = job.forget_removed(directory);
                    removal.run()
                };
                let removed = replicas.pool_of(directory).run(remove).await;
                if let Some(Err(error)) = removed {
                    logging::warn!(%error, effect = "the next startup retries", "failed to delete a partition directory");
                }
            }
        });
    }
}

fn not_renamed(error: impl std::fmt::Display) -> Option<DirectoryRemoval> {
    logging::warn!(%error, "failed to rename a partition directory for deletion");
    None
}

pub(super) fn name_of(id: TopicIdPartition, topic: TopicName) -> TopicPartition {
    TopicPartition {
        topic,
        partition: id.partition,
    }
}
