//! Removes replicas and logs from this broker. A log is deleted only on proof, and is otherwise set aside (KEEP-1 of
//! `metadata`). Directories are renamed immediately, in batches, and deleted after `file.delete.delay.ms`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metadata::{LogFate, MOVE_UNCHECKED, StoredLog, TOPIC_REPLACED, fate_of, was_copied};
use partition::{MovedLog, ReplicaState, SyncPromise};
use storage::{DirectoryRemoval, KeptNote, SetAsideNote};
use tokio::time::{Instant, sleep_until};
use types::{LeaderEpoch, Offset, TopicIdPartition, TopicName, TopicPartition};

use super::ReplicaManager;
use super::creation::Settings;
use super::reconciler::Target;
use super::set_aside::note_of;
use super::table::Replica;
use crate::logs::{FoundLog, Place};
use crate::partition::{LogOffsets, Partition};

const TOPIC_KEPT: &str = "its topic was deleted, and is kept for `klamm topic undelete`";

/// A log that leaves its place.
pub(super) struct Retiring {
    id: TopicIdPartition,
    name: TopicPartition,
    /// The time from the rename of the partition's directory to its deletion (`file.delete.delay.ms`).
    delay: Duration,
    /// The removed replica. Its running fsyncs must finish before its directory is renamed.
    ending: Option<Arc<Partition>>,
    /// Set if the log is set aside, and not deleted.
    note: Option<SetAsideNote>,
}

impl ReplicaManager {
    /// Takes a log out of use that the metadata no longer gives to this broker. Returns it with its directory.
    pub(super) fn begin_removal(
        &self,
        target: Target<'_>,
        id: TopicIdPartition,
        settings: &mut Settings,
    ) -> Option<(usize, Retiring)> {
        let image = target.image;
        let fate = |log: StoredLog<'_>| fate_of(image, self.shared.local, log);
        let (directory, mut log) = self.retire(id, |partition| self.note_of_removed(target, partition), fate)?;
        let is_replaced = image
            .topic(log.name.topic.as_str())
            .is_some_and(|it| it.id != id.topic_id);
        if target.delta.topics_forgotten.contains(&id.topic_id) {
            log.delay = Duration::ZERO;
        } else if log.ending.is_none() && !is_replaced && self.logs.directory_of_unopened(id).is_none() {
            // An unopened log gets no delay, because its disk was full.
            log.delay = self
                .settings_of(image, id, &log.name.topic, settings)
                .log
                .file_delete_delay;
        }
        Some((directory, log))
    }

    /// Marks a log as removing. `note` decides on the log of a serving replica, and `fate` on any other.
    pub(super) fn retire(
        &self,
        id: TopicIdPartition,
        note: impl FnOnce(&Partition) -> Option<SetAsideNote>,
        fate: impl FnOnce(StoredLog<'_>) -> LogFate,
    ) -> Option<(usize, Retiring)> {
        let mut table = self.table.lock();
        let (place, offsets) = table.with(id, |replica| {
            let offsets = match replica {
                Replica::Serving(partition) => Some(partition.log_offsets()),
                Replica::Open(found) => Some(offsets_of(found)),
                Replica::Unopened(_) => None,
                _ => return None,
            };
            Some((replica.place()?, offsets))
        })?;
        let (directory, name) = (place.directory, name_of(id, place.topic.clone()));
        let old = table.replace(id, Replica::Removing { place, offsets });
        drop(table);
        let (mut delay, mut ending) = (Duration::ZERO, None);
        let note = match old {
            Replica::Serving(partition) => {
                self.fetchers.unfollow(id);
                partition.retire();
                delay = partition.settings().log.file_delete_delay;
                note(ending.insert(partition))
            }
            Replica::Open(found) => note_of_found(id, found, fate),
            _ => self.note_of_unopened(id, &name, directory, fate),
        };
        let log = Retiring {
            id,
            name,
            delay,
            ending,
            note,
        };
        Some((directory, log))
    }

    /// The note for the log of a replica that has moved, or whose topic is gone. `None` if the log is deleted.
    fn note_of_removed(&self, target: Target<'_>, partition: &Partition) -> Option<SetAsideNote> {
        let (id, status, local) = (partition.id(), partition.status(), self.shared.local);
        if let Some(after) = target.image.partition(id) {
            let applied = self.applied.lock().clone();
            let before = applied.as_ref().and_then(|it| it.partition(id));
            let is_copied = before.is_some_and(|before| was_copied(local, before, after));
            let moved = MovedLog {
                committed: status.high_watermark,
                epoch: partition.copy_offer(status.high_watermark).epoch_before_end,
                // No offset of a copied log is left to check.
                end: if is_copied { Offset::ZERO } else { status.log_end_offset },
                last_epoch: partition.copy_offer(status.log_end_offset).epoch_before_end,
            };
            return Some(SetAsideNote {
                moved: Some(moved),
                ..note_of(partition, MOVE_UNCHECKED)
            });
        }
        let end = status.log_end_offset;
        let log = StoredLog {
            id,
            topic: partition.topic(),
            last_epoch: None,
            is_empty: end == Offset::ZERO,
        };
        match fate_of(target.image, local, log) {
            fate @ LogFate::Kept { .. } => Some(SetAsideNote {
                kept: kept_note(fate, Some(end), partition.log_offsets().promise.is_binding()),
                ..note_of(partition, TOPIC_KEPT)
            }),
            LogFate::SetAside(_) if target.delta.topics_set_aside.contains(&id.topic_id) => {
                Some(note_of(partition, TOPIC_REPLACED))
            }
            _ if target.delta.topics_deleted.contains_key(&id.topic_id) => None,
            fate => reason_of(fate).map(|reason| note_of(partition, reason)),
        }
    }

    fn note_of_unopened(
        &self,
        id: TopicIdPartition,
        name: &TopicPartition,
        directory: usize,
        fate: impl FnOnce(StoredLog<'_>) -> LogFate,
    ) -> Option<SetAsideNote> {
        // The removal decrements the directory's partition count, which didn't include the unopened log.
        self.logs.take_place(directory);
        let fate = fate(StoredLog {
            id,
            topic: &name.topic,
            last_epoch: None,
            is_empty: false,
        });
        let offsets = self.logs.offsets_of_unopened(directory, id);
        Some(SetAsideNote {
            moved: (fate == LogFate::Moved).then_some(MovedLog {
                committed: offsets.high_watermark,
                epoch: LeaderEpoch::NONE,
                end: Offset(i64::MAX),
                last_epoch: LeaderEpoch::NONE,
            }),
            kept: kept_note(fate, None, false),
            ..SetAsideNote::new(name.clone(), Some(id.topic_id), reason_of(fate)?).with_offsets(offsets)
        })
    }

    /// Sets all logs aside that were found at startup, because the controllers have lost metadata. Returns false if a
    /// disk failed.
    pub(crate) async fn set_all_aside(self: &Arc<Self>) -> bool {
        let _one = self.applying.lock().await;
        let fate = |_: StoredLog<'_>| LogFate::SetAside("the controllers lost metadata that the broker had seen");
        // Two directories may have a log of one partition. The second one appears when the first has gone.
        loop {
            let ids = Vec::from_iter(self.table.lock().unserved().map(|(id, _)| id));
            let mut retiring: BTreeMap<usize, Vec<Retiring>> = BTreeMap::new();
            for (directory, log) in ids.into_iter().filter_map(|id| self.retire(id, |_| None, fate)) {
                retiring.entry(directory).or_default().push(log);
            }
            if retiring.is_empty() {
                return true;
            }
            let mut are_aside = true;
            for (directory, logs) in retiring {
                are_aside &= self.remove_logs(directory, logs).await;
            }
            if !are_aside {
                return false;
            }
        }
    }

    pub(super) fn submit_removal(self: &Arc<Self>, directory: usize, logs: Vec<Retiring>) {
        let mut deleted: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
        let is_deleted = |log: &&Retiring| log.note.as_ref().is_none_or(|note| note.moved.is_some());
        for Retiring { name, .. } in logs.iter().filter(|log| log.ending.is_none()).filter(is_deleted) {
            deleted.entry(&name.topic).or_default().push(name.partition.0);
        }
        for (topic, partitions) in deleted {
            tracing::info!(%topic, ?partitions, "deleting logs of deleted topics or moved replicas");
        }
        let replicas = Arc::clone(self);
        self.submit(
            directory,
            async move { _ = replicas.remove_logs(directory, logs).await },
        );
    }

    /// A worker's job: renames the logs' directories. Returns whether all logs that had to be set aside were.
    async fn remove_logs(self: &Arc<Self>, directory: usize, mut logs: Vec<Retiring>) -> bool {
        let ids = Vec::from_iter(logs.iter().map(|log| log.id));
        let prepare = move |replicas: &Self| {
            for log in &mut logs {
                log.ending.take().inspect(|partition| partition.end_flushes());
                let is_gone = log.note.is_some() && replicas.logs.has_vanished(directory, log.id, &log.name);
                if is_gone || replicas.is_spare(directory, log) || bugs::is_planted(bugs::Bug::DeleteUnknownLogs) {
                    log.note = None;
                }
            }
            logs
        };
        let Some(logs) = self.on_directory(directory, prepare).await else {
            self.mark_offline(ids);
            return false;
        };
        for log in &logs {
            let (topic, offsets) = (log.name.topic.clone(), None);
            let place = Place { directory, topic };
            self.table.lock().replace(log.id, Replica::Removing { place, offsets });
        }
        let (kept, deleted): (Vec<_>, Vec<_>) = logs.into_iter().partition(|log| log.note.is_some());
        let (kept, notes): (Vec<_>, Vec<_>) = kept.into_iter().filter_map(|log| Some((log.id, log.note?))).unzip();
        let are_aside = notes.is_empty() || self.set_aside(directory, notes).await;
        self.end_removals(directory, kept, are_aside);
        if !deleted.is_empty() {
            let ids = Vec::from_iter(deleted.iter().map(|log| log.id));
            self.delete_directories(directory, deleted).await;
            self.end_removals(directory, ids, true);
        }
        are_aside
    }

    fn end_removals(&self, directory: usize, ids: Vec<TopicIdPartition>, may_return: bool) {
        for id in ids {
            match self.logs.place_of_unopened(id) {
                // The log lacked the room to leave. `make_missing` tries again.
                Some(place) if place.directory == directory => {
                    self.table.lock().replace(id, Replica::Unopened(place));
                }
                Some(place) => drop(self.table.lock().advance(id, Replica::Unopened(place))),
                None if may_return => drop(self.table.lock().advance(id, Replica::Absent)),
                None => self.mark_offline([id]),
            }
        }
    }

    /// Whether this is the log of a moved replica, with neither offsets to check nor files with damaged bytes.
    fn is_spare(&self, directory: usize, log: &Retiring) -> bool {
        let is_checked = |note: &SetAsideNote| Some(note.moved?.end <= note.offsets?.log_start_offset);
        log.note.as_ref().and_then(is_checked) == Some(true) && !self.logs.may_have_damaged_bytes(directory, &log.name)
    }

    /// Whether a removal is waiting for a slow or stalled disk.
    pub(super) fn has_overdue_removal(&self) -> bool {
        let table = self.table.lock();
        table
            .overdue()
            .iter()
            .any(|id| table.state(*id) == ReplicaState::Removing)
    }

    async fn delete_directories(self: &Arc<Self>, directory: usize, retiring: Vec<Retiring>) {
        self.note_removal(directory);
        let delays: Vec<Duration> = retiring.iter().map(|retiring| retiring.delay).collect();
        let names = Vec::from_iter(retiring.into_iter().map(|log| (log.name, log.id.topic_id)));
        let retire = move |replicas: &Self| replicas.logs.retire(directory, &names);
        let retired = self.on_directory(directory, retire).await;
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

/// The checkpoint entries of a log without a replica.
pub(super) fn offsets_of(found: &FoundLog) -> LogOffsets {
    LogOffsets::of(&found.log, found.high_watermark, SyncPromise::found(found.synced_from))
}

/// Closes a log without a replica. Returns `None` if it is deleted.
fn note_of_found(
    id: TopicIdPartition,
    found: FoundLog,
    fate: impl FnOnce(StoredLog<'_>) -> LogFate,
) -> Option<SetAsideNote> {
    let end = found.log.log_end_offset();
    let fate = fate(StoredLog {
        id,
        topic: &found.topic,
        last_epoch: found.log.latest_epoch(),
        is_empty: end == Offset::ZERO,
    });
    let committed = found.high_watermark.min(end);
    let [epoch, last_epoch] = [committed, end].map(|end| found.log.epoch_at(end.plus(-1)).unwrap_or(LeaderEpoch::NONE));
    Some(SetAsideNote {
        moved: (fate == LogFate::Moved).then_some(MovedLog {
            committed,
            epoch,
            end,
            last_epoch,
        }),
        kept: kept_note(fate, Some(end), found.synced_from.is_some()),
        ..found.into_note(id, reason_of(fate)?)
    })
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
