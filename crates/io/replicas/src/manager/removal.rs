//! Removes replicas and logs from this broker. A log is deleted only on proof, and is otherwise set aside (KEEP-1 of
//! `metadata`). Directories are renamed immediately, in batches, and deleted after `file.delete.delay.ms`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metadata::levels::Level;
use metadata::{ImageDelta, LogFate, MOVE_UNCHECKED, MetadataImage, StoredLog, TOPIC_REPLACED, fate_of, was_copied};
use partition::MovedLog;
use storage::{DirectoryRemoval, KeptNote, SetAsideNote};
use tokio::time::{Instant, sleep, sleep_until};
use types::{LeaderEpoch, Offset, TopicIdPartition, TopicName, TopicPartition};

use super::ReplicaManager;
use super::set_aside::note_of;
use crate::logs::FoundLog;
use crate::partition::Partition;

/// How often the removal of a replica checks whether a stalled disk has released its lock.
const STUCK_PAUSE: Duration = Duration::from_millis(500);
const TOPIC_KEPT: &str = "its topic was deleted, and is kept for `klamm topic undelete`";

struct Retiring {
    id: TopicIdPartition,
    name: TopicPartition,
    /// The time from the rename of the partition's directory to its deletion (`file.delete.delay.ms`).
    delay: Duration,
    /// The removed replica. Its running fsyncs must finish before its directory is renamed.
    ending: Option<Arc<Partition>>,
    /// Set if the log is set aside, and not deleted.
    note: Option<SetAsideNote>,
}

/// The logs to remove, by the index of their log directory.
type ByDirectory = BTreeMap<usize, Vec<Retiring>>;

impl ReplicaManager {
    /// Removes these replicas, which have moved to other brokers. Waits until their directories are renamed (POSTPONE-1).
    pub(super) async fn remove(
        self: &Arc<Self>,
        image: &Arc<MetadataImage>,
        leaving: Vec<(TopicIdPartition, TopicName)>,
    ) {
        let (applied, image, local) = (self.applied.lock().clone(), Arc::clone(image), self.shared.local);
        let note = move |partition: &Partition| {
            let (id, status) = (partition.id(), partition.status());
            let change = applied
                .as_ref()
                .and_then(|it| it.partition(id))
                .zip(image.partition(id));
            let is_copied = change.is_some_and(|(before, after)| was_copied(local, before, after));
            let moved = MovedLog {
                committed: status.high_watermark,
                epoch: partition.copy_offer(status.high_watermark).epoch_before_end,
                // No offset of a copied log is left to check.
                end: if is_copied { Offset::ZERO } else { status.log_end_offset },
                last_epoch: partition.copy_offer(status.log_end_offset).epoch_before_end,
            };
            Some(SetAsideNote {
                moved: Some(moved),
                ..note_of(partition, MOVE_UNCHECKED)
            })
        };
        let retiring = self.end_replicas(leaving).await;
        self.retire_or_postpone(retiring, note).await;
    }

    /// Removes the replicas of the topics that `image` no longer has.
    pub(super) async fn remove_topics(self: &Arc<Self>, image: &Arc<MetadataImage>, delta: &ImageDelta) {
        let of_them = |id: &TopicIdPartition| Some((*id, delta.topics_deleted.get(&id.topic_id)?.clone()));
        let leaving = self.hosted.read().keys().filter_map(of_them).collect();
        let (image, set_aside, local) = (Arc::clone(image), delta.topics_set_aside.clone(), self.shared.local);
        let note = move |partition: &Partition| {
            let end = partition.status().log_end_offset;
            let log = StoredLog {
                id: partition.id(),
                topic: partition.topic(),
                last_epoch: None,
                is_empty: end == Offset::ZERO,
            };
            match fate_of(&image, local, log) {
                fate @ LogFate::Kept { .. } => Some(SetAsideNote {
                    kept: kept_note(fate, Some(end), partition.log_offsets().promise.is_binding()),
                    ..note_of(partition, TOPIC_KEPT)
                }),
                LogFate::SetAside(_) if set_aside.contains(&log.id.topic_id) => {
                    Some(note_of(partition, TOPIC_REPLACED))
                }
                _ => None,
            }
        };
        let mut retiring = self.end_replicas(leaving).await;
        for log in retiring.values_mut().flatten() {
            if delta.topics_forgotten.contains(&log.id.topic_id) {
                log.delay = Duration::ZERO;
            }
        }
        self.retire_or_postpone(retiring, note).await;
    }

    /// Takes replicas out of service, except those whose lock a stalled disk holds. All leave the map of replicas.
    async fn end_replicas(&self, leaving: Vec<(TopicIdPartition, TopicName)>) -> ByDirectory {
        let mut retiring = ByDirectory::new();
        for (id, topic) in leaving {
            self.fetchers.unfollow(id);
            let Some(partition) = self.hosted.write().remove(&id) else {
                continue;
            };
            if partition.is_responsive().await {
                partition.retire();
            }
            retiring.entry(partition.directory()).or_default().push(Retiring {
                id,
                name: name_of(id, topic),
                delay: partition.settings().log.file_delete_delay,
                note: None,
                ending: Some(partition),
            });
        }
        retiring
    }

    /// Removes the logs from startup whose name belongs to a topic with another id (RM-1). Call it before the replicas
    /// in `ids` are created, because a new log needs the directory name of the old one.
    pub(super) async fn remove_replaced(self: &Arc<Self>, image: &MetadataImage, ids: &BTreeSet<TopicIdPartition>) {
        let ignores_case = self.logs.ignores_case();
        let fate = |log: StoredLog<'_>| {
            let replaces = |topic_id| {
                let new = TopicIdPartition { topic_id, ..log.id };
                new != log.id && self.is_assigned(image, new) && ids.contains(&new)
            };
            let name = log.topic.as_str();
            let is_replaced = if ignores_case && !self.is_assigned(image, log.id) {
                image
                    .topics()
                    .any(|topic| topic.name.as_str().eq_ignore_ascii_case(name) && replaces(topic.id))
            } else {
                image.topic(name).is_some_and(|topic| replaces(topic.id))
            };
            if is_replaced {
                fate_of(image, self.shared.local, log)
            } else {
                LogFate::Served
            }
        };
        self.retire_or_postpone(self.take_stored(fate, |_| Duration::ZERO), no_note)
            .await;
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
        if self.postponed.is_running() {
            // A postponed task may be opening one of these logs.
            return;
        }
        // An unopened log has no replica that a later deletion or reassignment would remove. So each image is checked.
        let fate = |log: StoredLog<'_>| fate_of(image, self.shared.local, log);
        let delay = |topic: &TopicName| self.settings(image, topic).log.file_delete_delay;
        self.retire_or_postpone(self.take_stored(fate, delay), no_note).await;
        self.found.lock().shrink_to_fit();
    }

    /// Sets all logs aside that were found at startup, because the controllers have lost metadata. Returns false if a
    /// disk failed.
    pub(crate) async fn set_all_aside(self: &Arc<Self>) -> bool {
        let _one = self.applying.lock().await;
        let fate = |_: StoredLog<'_>| LogFate::SetAside("the controllers lost metadata that the broker had seen");
        self.retire_directories(self.take_stored(fate, |_| Duration::ZERO))
            .await
    }

    /// Takes the logs that no replica uses, and that are to be deleted or set aside.
    fn take_stored(
        &self,
        fate: impl Fn(StoredLog<'_>) -> LogFate,
        delay: impl Fn(&TopicName) -> Duration,
    ) -> ByDirectory {
        let mut retiring = ByDirectory::new();
        self.add_found(&mut retiring, &fate, delay);
        self.add_unopened(&mut retiring, &fate);
        let mut deleted: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
        for Retiring { name, .. } in retiring
            .values()
            .flatten()
            .filter(|log| log.note.as_ref().is_none_or(|note| note.moved.is_some()))
        {
            deleted.entry(&name.topic).or_default().push(name.partition.0);
        }
        for (topic, partitions) in deleted {
            tracing::info!(%topic, ?partitions, "deleting logs of deleted topics or moved replicas");
        }
        retiring
    }

    fn add_found(
        &self,
        retiring: &mut ByDirectory,
        fate: impl Fn(StoredLog<'_>) -> LogFate,
        delay: impl Fn(&TopicName) -> Duration,
    ) {
        let fate = |id: TopicIdPartition, found: &FoundLog| {
            fate(StoredLog {
                id,
                topic: &found.topic,
                last_epoch: found.log.latest_epoch(),
                is_empty: found.log.log_end_offset() == Offset::ZERO,
            })
        };
        let is_unwanted = |id: &TopicIdPartition, found: &mut FoundLog| fate(*id, found) != LogFate::Served;
        let unwanted: Vec<_> = self.found.lock().extract_if(is_unwanted).collect();
        for (id, found) in unwanted {
            let (name, fate) = (name_of(id, found.topic.clone()), fate(id, &found));
            let end = found.log.log_end_offset();
            let committed = found.high_watermark.min(end);
            let [epoch, last_epoch] =
                [committed, end].map(|end| found.log.epoch_at(end.plus(-1)).unwrap_or(LeaderEpoch::NONE));
            let moved = (fate == LogFate::Moved).then_some(MovedLog {
                committed,
                epoch,
                end,
                last_epoch,
            });
            retiring.entry(found.directory).or_default().push(Retiring {
                id,
                delay: delay(&name.topic),
                name,
                ending: None,
                note: reason_of(fate).map(|reason| SetAsideNote {
                    moved,
                    kept: kept_note(fate, Some(end), found.synced_from.is_some()),
                    ..found.into_note(id, reason)
                }),
            });
        }
    }

    /// Adds the unwanted ones of the unopened logs in online directories. They get no delay, because their disk was
    /// full.
    fn add_unopened(&self, retiring: &mut ByDirectory, fate: impl Fn(StoredLog<'_>) -> LogFate) {
        for (id, name, directory) in self.logs.unopened_logs() {
            let fate = fate(StoredLog {
                id,
                topic: &name.topic,
                last_epoch: None,
                is_empty: false,
            });
            if fate == LogFate::Served || self.logs.health(directory).is_offline() {
                continue;
            }
            // The removal decrements the directory's partition count, which didn't include the unopened log.
            self.logs.take_place(directory);
            let offsets = self.logs.offsets_of_unopened(directory, id);
            let note = |reason| SetAsideNote::new(name.clone(), Some(id.topic_id), reason).with_offsets(offsets);
            let moved = (fate == LogFate::Moved).then_some(MovedLog {
                committed: offsets.high_watermark,
                epoch: LeaderEpoch::NONE,
                end: Offset(i64::MAX),
                last_epoch: LeaderEpoch::NONE,
            });
            let note = reason_of(fate).map(|reason| SetAsideNote {
                moved,
                kept: kept_note(fate, None, false),
                ..note(reason)
            });
            retiring.entry(directory).or_default().push(Retiring {
                id,
                name,
                delay: Duration::ZERO,
                ending: None,
                note,
            });
        }
    }

    pub(super) fn is_assigned(&self, image: &MetadataImage, id: TopicIdPartition) -> bool {
        let registration = image.partition(id);
        registration.is_some_and(|registration| registration.replicas.contains(&self.shared.local))
    }

    /// Renames the logs' directories, now or after a stall (POSTPONE-1). `note` says which replicas' logs are set aside.
    async fn retire_or_postpone(
        self: &Arc<Self>,
        retiring: ByDirectory,
        note: impl Fn(&Partition) -> Option<SetAsideNote> + Clone + Send + 'static,
    ) {
        for (directory, mut logs) in retiring {
            let (replicas, note) = (Arc::clone(self), note.clone());
            let retire = async move {
                for log in &mut logs {
                    let Some(partition) = &log.ending else { continue };
                    while !partition.is_responsive().await {
                        if partition.health().is_offline() {
                            return;
                        }
                        sleep(STUCK_PAUSE).await;
                    }
                    partition.retire();
                    log.note = note(partition);
                }
                replicas.retire_directories([(directory, logs)].into()).await;
            };
            self.or_postpone(directory, retire, |_, ()| {}).await;
        }
    }

    /// Renames the logs' directories. Returns whether all logs that had to be set aside were.
    async fn retire_directories(self: &Arc<Self>, retiring: ByDirectory) -> bool {
        let mut all_aside = true;
        for (directory, retiring) in retiring {
            let (mut kept, mut deleted) = (Vec::new(), Vec::new());
            let spare = self.spare_logs(directory, &retiring).await;
            for mut log in retiring {
                if bugs::is_planted(bugs::Bug::DeleteUnknownLogs) {
                    log.note = None;
                }
                match log.note.take().filter(|_| !spare.contains(&log.id)) {
                    Some(note) => kept.push((note, log.ending)),
                    None => deleted.push(log),
                }
            }
            if !kept.is_empty() {
                all_aside &= self.set_aside(directory, kept).await;
            }
            if !deleted.is_empty() {
                self.delete_directories(directory, deleted).await;
            }
        }
        all_aside
    }

    /// The logs of moved replicas that have neither offsets to check nor files with damaged bytes.
    async fn spare_logs(&self, directory: usize, retiring: &[Retiring]) -> BTreeSet<TopicIdPartition> {
        // Release 0.2 answers no check.
        let can_check = self.shared.image.load().level() >= Level::KEEP_AND_HEAL;
        let needs_no_check = |log: &Retiring| {
            let note = log.note.as_ref()?;
            (note.moved?.end <= note.offsets?.log_start_offset || !can_check).then(|| (log.id, log.name.clone()))
        };
        let mut spare: Vec<_> = retiring.iter().filter_map(needs_no_check).collect();
        if spare.is_empty() {
            return BTreeSet::new();
        }
        let logs = Arc::clone(&self.logs);
        let listed = self.pool_of(directory).run(move || {
            spare.retain(|(_, name)| !logs.may_have_damaged_bytes(directory, name));
            spare.into_iter().map(|(id, _)| id).collect()
        });
        self.unless_offline(directory, listed).await.unwrap_or_default()
    }

    async fn delete_directories(self: &Arc<Self>, directory: usize, retiring: Vec<Retiring>) {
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
                    tracing::warn!(%error, effect = "the next startup retries", "failed to delete a partition directory");
                }
            }
        });
    }
}

fn no_note(_: &Partition) -> Option<SetAsideNote> {
    None
}

fn reason_of(fate: LogFate) -> Option<&'static str> {
    match fate {
        LogFate::SetAside(reason) => Some(reason),
        LogFate::Moved => Some(MOVE_UNCHECKED),
        LogFate::Kept { .. } => Some(TOPIC_KEPT),
        LogFate::Served | LogFate::Deleted => None,
    }
}

fn kept_note(fate: LogFate, end: Option<Offset>, is_promised: bool) -> Option<KeptNote> {
    let LogFate::Kept { is_clean } = fate else { return None };
    Some(KeptNote {
        end: end.filter(|_| is_clean),
        is_synced: false,
        is_promised,
    })
}

fn not_renamed(error: impl std::fmt::Display) -> Option<DirectoryRemoval> {
    tracing::warn!(%error, "failed to rename a partition directory for deletion");
    None
}

pub(super) fn name_of(id: TopicIdPartition, topic: TopicName) -> TopicPartition {
    TopicPartition {
        topic,
        partition: id.partition,
    }
}
