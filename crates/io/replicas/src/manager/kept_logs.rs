//! The task that looks after the logs of kept topics. It discards them when the controller has forgotten their topic,
//! or when their disk needs the space (UNDO-3 of `metadata`). It syncs the others, so that a deletion needn't wait.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metadata::{LogFate, MetadataImage, fate_of_kept};
use storage::{DirectoryRemoval, SetAsideLog};
use tokio::time::{Instant, sleep_until};

use super::ReplicaManager;
use super::kept_room::Footprint;
use crate::logs::LogManagerError;

/// The interval of the checks. The syncs get what is left of it.
const ROUND: Duration = Duration::from_secs(1);

/// A log with the index of its data directory.
type Placed = (usize, SetAsideLog);

/// The size of the kept logs in each data directory that has some.
type KeptBytes = BTreeMap<usize, Footprint>;

pub(super) async fn run(replicas: Arc<ReplicaManager>) {
    let (mut next, mut seen) = (Instant::now() + ROUND, replicas.shared.image.load_full());
    let mut resting = None;
    loop {
        sleep_until(next).await;
        next = Instant::now() + ROUND;
        let before = std::mem::replace(&mut seen, replicas.shared.image.load_full());
        let has_news = replicas.logs.take_set_aside_news() || !seen.has_same_kept_topics(&before);
        // A broker may keep 100,000 logs for a day, so an idle round doesn't look at each.
        if has_news || !replicas.may_rest(resting.as_ref()).await {
            resting = replicas.tend_kept_logs(next).await;
        }
    }
}

impl ReplicaManager {
    /// The logs of deleted topics in the online directories, also the claimed ones.
    #[must_use]
    pub fn kept_logs(&self) -> Vec<(usize, SetAsideLog)> {
        self.logs
            .set_aside_that(|at, note| note.kept.is_some() && !self.logs.health(at).is_offline())
    }

    /// Whether the last round has left no work, and its logs still have room.
    async fn may_rest(&self, resting: Option<&KeptBytes>) -> bool {
        let Some(bytes) = resting else { return false };
        bytes.is_empty()
            || self.rooms().await.iter().all(|room| {
                let here = room
                    .volume
                    .directories
                    .iter()
                    .filter_map(|at| Some((*at, *bytes.get(at)?)));
                room.lacking_for(&Vec::from_iter(here)).is_empty()
            })
    }

    /// One round. It starts no further sync after `until`. Returns `None` unless all logs only wait for their deadline.
    async fn tend_kept_logs(self: &Arc<Self>, until: Instant) -> Option<KeptBytes> {
        // The logs are listed first, so that the image has the deletion of each.
        let (logs, image) = (self.kept_logs(), self.shared.image.load_full());
        if logs.is_empty() || self.applied.lock().is_none() {
            return logs.is_empty().then(KeptBytes::new);
        }
        let count = logs.len();
        let (mut forgotten, mut kept, mut left) = (Vec::new(), Vec::new(), Vec::new());
        for (at, log) in logs {
            let Some(id) = log.note.topic_id else { continue };
            match fate_of_kept(&image, id, log.note.rescue_id, log.size_bytes == 0) {
                LogFate::Deleted => forgotten.push((at, log)),
                LogFate::Kept { .. } => kept.push((at, log)),
                LogFate::SetAside(reason) => left.push((at, log, id, reason)),
                LogFate::Served | LogFate::Moved => {}
            }
        }
        if bugs::is_planted(bugs::Bug::KeptLogStays) {
            forgotten.clear();
        }
        self.discard_kept(forgotten).await;
        self.give_way(&image, &mut kept).await;
        for (at, log, id, reason) in left {
            let leave = move |replicas: &Self, log| replicas.logs.leave_to_operator(at, log, id, reason);
            self.change_kept(at, log, leave).await;
        }
        let (mut bytes, are_all_kept) = (KeptBytes::new(), kept.len() == count);
        for (at, log) in &kept {
            bytes.entry(*at).or_default().add(log);
        }
        kept.retain(|(_, log)| log.note.kept.is_some_and(|kept| !kept.is_synced));
        let resting = (are_all_kept && kept.is_empty()).then_some(bytes);
        for (at, log) in kept {
            let sync = move |replicas: &Self, mut log: SetAsideLog| {
                replicas.logs.sync_kept(at, &mut log, replicas.shared.clock.now())
            };
            self.change_kept(at, log, sync).await;
            if Instant::now() >= until {
                break;
            }
        }
        self.report_set_aside();
        resting
    }

    /// Discards the topics for which a volume has no room, and takes their logs out of `kept`.
    async fn give_way(self: &Arc<Self>, image: &MetadataImage, kept: &mut Vec<Placed>) {
        for room in self.rooms().await {
            let (volume, topics) = (&room.volume, room.lacking_for(&room.topics(image, kept)));
            for topic in topics.iter().filter_map(|id| image.kept_topic(*id)) {
                tracing::info!(topic = %topic.name, free_bytes = volume.disk.free, free_inodes = room.files.free_inodes,
                    "discarding the logs of a deleted topic for lack of space");
            }
            let lacks_room = |(at, log): &mut Placed| {
                volume.directories.contains(at) && log.note.topic_id.is_some_and(|id| topics.contains(&id))
            };
            let logs: Vec<Placed> = kept.extract_if(.., lacks_room).collect();
            self.discard_kept(logs).await;
        }
    }

    /// Returns when the space is free.
    async fn discard_kept(self: &Arc<Self>, logs: Vec<Placed>) {
        let mut by_directory: BTreeMap<usize, Vec<SetAsideLog>> = BTreeMap::new();
        for (at, log) in logs {
            by_directory.entry(at).or_default().push(log);
        }
        for (at, mut logs) in by_directory {
            let one = self.rescuing.lock().await;
            logs.retain(|log| self.is_unchanged(log));
            let removals = self
                .on_kept(at, move |replicas| replicas.logs.retire_kept(at, &logs))
                .await;
            drop(one);
            let remove = move |replicas: &Self| -> Result<bool, LogManagerError> {
                removals.into_iter().flatten().try_for_each(DirectoryRemoval::run)?;
                // A directory that still counted as full in the next round would lose its other kept logs, too.
                Ok(replicas.logs.health(at).is_full() && replicas.make_room(at))
            };
            if self.on_kept(at, remove).await == Some(true) {
                self.make_missing().await;
            }
        }
    }

    async fn change_kept(
        self: &Arc<Self>,
        at: usize,
        log: SetAsideLog,
        change: impl FnOnce(&Self, SetAsideLog) -> Result<(), LogManagerError> + Send + 'static,
    ) {
        let _one = self.rescuing.lock().await;
        if self.is_unchanged(&log) && !self.logs.health(at).is_full() {
            self.on_kept(at, move |replicas| {
                if replicas.logs.is_present(at, &log) {
                    change(replicas, log)
                } else {
                    replicas.logs.forget_set_aside(&log.path);
                    Ok(())
                }
            })
            .await;
        }
    }

    async fn on_kept<T: Send + 'static>(
        self: &Arc<Self>,
        at: usize,
        work: impl FnOnce(&Self) -> Result<T, LogManagerError> + Send + 'static,
    ) -> Option<T> {
        if self.logs.health(at).is_stalled() {
            // A later round repeats the work. Waiting here would stop it in the other directories, too.
            return None;
        }
        let replicas = Arc::clone(self);
        let job = self.pool_of(at).run(move || {
            // After a kill, the log would count as lost while a checkpoint lists it (UNCLEAN-3). A full disk must not
            // prevent the work.
            let _ = replicas.forget_removed(at);
            work(&replicas)
        });
        let done = self.unless_offline(at, job).await?;
        if let Err(error) = &done {
            tracing::warn!(%error, "failed to sync or discard the log of a deleted topic");
        }
        done.ok()
    }
}

#[cfg(test)]
#[path = "kept_logs_tests.rs"]
mod tests;
