//! The broker's part of `klamm log rescue` and `klamm log discard`. `logs::rescue` has the steps on disk.

use std::sync::Arc;

use metadata::proto::{Config, ConfigEntry, LogSummary};
use storage::{LogConfig, Retention, SetAsideLog};
use thiserror::Error;
use types::{TopicId, TopicIdPartition, TopicPartition};

use super::ReplicaManager;
use super::table::Replica;
use crate::logs::{LogManager, LogManagerError, Place};
use crate::partition::resolve;

/// Why an operator's call about a set-aside log failed.
#[derive(Debug, Error)]
pub enum RescueError {
    /// The path isn't that of a set-aside log.
    #[error("{0} isn't a log that is set aside")]
    Unknown(String),
    /// The log belongs to a rescued topic, and the broker hasn't opened it yet.
    #[error("{0} already belongs to a rescued topic: see the broker's log if it stays offline")]
    Rescued(String),
    /// A kept log was discarded or undeleted during the call.
    #[error("the kept logs have changed meanwhile: repeat the command")]
    NotKept,
    /// The list of kept logs may be incomplete.
    #[error("the broker is still waiting for a slow or stalled disk: repeat the command when the disk has caught up")]
    Stalled,
    /// The log's data directory went offline.
    #[error("the log directory of {0} is offline")]
    Offline(String),
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] LogManagerError),
}

/// A claimed log, with the replica that it becomes.
pub(super) type Claimed = (TopicIdPartition, TopicPartition, SetAsideLog);

impl ReplicaManager {
    /// The retention of a topic that returns with its `kept` configuration and these overrides.
    #[must_use]
    pub fn retention_with(&self, kept: &[Config], overrides: &[ConfigEntry]) -> Retention {
        self.log_config_with(kept, overrides).retention()
    }

    pub(super) fn log_config_with(&self, kept: &[Config], overrides: &[ConfigEntry]) -> Arc<LogConfig> {
        let entries = kept
            .iter()
            .map(|it| (&it.key, &it.value))
            .chain(overrides.iter().map(|it| (&it.key, &it.value)));
        let configs = entries
            .filter_map(|(key, value)| Some((key.clone(), value.clone()?)))
            .collect();
        resolve(&configs, &self.configs(&self.shared.image.load())).log
    }

    /// Describes set-aside logs, which would get `configs`.
    ///
    /// # Errors
    /// A path is unknown, or its log can't be opened.
    pub async fn inspect_set_aside(
        &self,
        paths: &[String],
        configs: &[ConfigEntry],
    ) -> Result<Vec<LogSummary>, RescueError> {
        let (retention, now) = (self.retention_with(&[], configs), self.shared.clock.now());
        self.with_each(paths, move |logs, at, log| logs.inspect(at, &log, retention, now))
            .await
    }

    /// Reserves set-aside logs for the topic with this id.
    ///
    /// # Errors
    /// A path is unknown, or the disk failed.
    pub async fn claim_set_aside(&self, paths: &[String], topic_id: TopicId) -> Result<(), RescueError> {
        let claimed = self.with_each(paths, move |logs, at, log| logs.claim(at, log, topic_id));
        claimed.await.map(drop)
    }

    /// Deletes set-aside logs.
    ///
    /// # Errors
    /// A path is unknown, or the disk failed.
    pub async fn discard_set_aside(&self, paths: &[String]) -> Result<(), RescueError> {
        let discarded = self.with_each(paths, |logs, at, log| logs.discard(at, &log)).await;
        self.report_set_aside();
        discarded.map(drop)
    }

    async fn with_each<T: Send + 'static>(
        &self,
        paths: &[String],
        work: impl Fn(&LogManager, usize, SetAsideLog) -> Result<T, LogManagerError> + Copy + Send + 'static,
    ) -> Result<Vec<T>, RescueError> {
        let _one = self.rescuing.lock().await;
        let mut results = Vec::new();
        for path in paths {
            let found = self.logs.set_aside_at(path);
            let (at, log) = found.ok_or_else(|| RescueError::Unknown(path.clone()))?;
            let (image, partition) = (self.shared.image.load_full(), log.note.partition.partition);
            let is_assigned = |topic_id| self.is_assigned(&image, TopicIdPartition { topic_id, partition });
            if log.note.rescue_id.is_some_and(is_assigned) {
                return Err(RescueError::Rescued(path.clone()));
            }
            let logs = Arc::clone(&self.logs);
            let done = self.unless_offline(at, self.pool_of(at).run(move || work(&logs, at, log)));
            results.push(done.await.ok_or_else(|| RescueError::Offline(path.clone()))??);
        }
        Ok(results)
    }

    /// A worker's job: moves claimed logs to their places (RESCUE-2), where they are then opened. After a failure the replicas
    /// are offline, because an empty log must not replace a claimed one.
    pub(super) async fn restore_in(self: Arc<Self>, at: usize, claimed: Vec<Claimed>) {
        let topics = Vec::from_iter(claimed.iter().map(|(_, name, _)| name.topic.clone()));
        let ids: Vec<TopicIdPartition> = claimed.iter().map(|(id, ..)| *id).collect();
        // A second undelete may still work on these logs.
        let _one = self.rescuing.lock().await;
        match self.on_directory(at, move |it| it.restore(at, &claimed)).await {
            Some(Ok(())) => {
                tracing::info!(log_count = ids.len(), "took back logs that were set aside");
                for (id, topic) in ids.into_iter().zip(topics) {
                    let place = Place { directory: at, topic };
                    self.table.lock().advance(id, Replica::Unopened(place));
                }
            }
            Some(Err(error)) => {
                let effect = "the replicas are offline until the broker restarts";
                tracing::warn!(%error, effect, "failed to take back logs that were set aside");
                self.mark_offline(ids);
            }
            None => self.mark_offline(ids),
        }
        self.report_set_aside();
    }

    fn restore(&self, at: usize, claimed: &[Claimed]) -> Result<(), LogManagerError> {
        let now = self.shared.clock.now();
        for (id, name, log) in claimed {
            self.logs.expect_rescued(at, log, (*id, name), now)?;
        }
        // After a kill, a log without its recovery point would be cut at the first gap that compaction has left.
        self.note_removal(at);
        self.forget_removed(at)?;
        let places: Vec<_> = claimed
            .iter()
            .map(|(_, name, log)| (log.path.as_path(), name))
            .collect();
        self.logs.restore(at, &places)
    }
}
