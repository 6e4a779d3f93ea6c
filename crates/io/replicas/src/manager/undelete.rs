//! The broker's part of `klamm topic undelete`. A claimed log returns like a rescued one (RESCUE-2).

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::join_all;
use metadata::proto::{ConfigEntry, KeptLog, KeptTopic};
use storage::{STALLED_AFTER, SetAsideLog};

use super::{ReplicaManager, RescueError};
use crate::logs::{Inspection, LogManager, LogManagerError};

/// The logs that are handled at the same time. Their syncs share the disk's commits.
const AT_ONCE: usize = 16;
/// An inspection reads about this much of a topic's logs. Reading terabytes would prolong the outage by hours.
const READ_BYTES: u64 = 256 << 20;

impl ReplicaManager {
    /// Describes this broker's logs of a kept topic. They are synced first, so that the answer holds after a power cut.
    ///
    /// # Errors
    /// A log can't be opened, or the topic was undeleted or forgotten meanwhile.
    pub async fn inspect_kept(
        self: &Arc<Self>,
        topic: &KeptTopic,
        overrides: &[ConfigEntry],
    ) -> Result<Vec<KeptLog>, RescueError> {
        let (config, now) = (self.log_config_with(&topic.configs, overrides), self.shared.clock.now());
        let hosted = topic
            .partitions
            .iter()
            .filter(|it| it.replicas.contains(&self.shared.local.0));
        let inspection = Inspection {
            retention: config.retention(),
            is_compacted: config.compaction.is_some(),
            read_bytes: READ_BYTES / hosted.count().max(1) as u64,
            now,
        };
        self.with_kept(topic, None, move |logs, at, mut log| {
            if log.note.kept.is_some_and(|kept| !kept.is_synced) {
                logs.sync_kept(at, &mut log, now)?;
            }
            logs.inspect_kept(at, &log, inspection)
        })
        .await
    }

    /// Reserves the logs of these partitions for the topic's successor.
    ///
    /// # Errors
    /// A log is gone, or the disk failed.
    pub async fn claim_kept(self: &Arc<Self>, topic: &KeptTopic, partitions: &[i32]) -> Result<(), RescueError> {
        let (successor, wanted) = (topic.successor(), BTreeSet::from_iter(partitions.iter().copied()));
        let claimed = self.with_kept(topic, Some(&wanted), move |logs, at, log| {
            logs.claim(at, log, successor)
        });
        if claimed.await?.len() < wanted.len() {
            return Err(RescueError::NotKept);
        }
        Ok(())
    }

    /// Works on one log of each partition that still has one.
    async fn with_kept<T: Send + 'static>(
        self: &Arc<Self>,
        topic: &KeptTopic,
        wanted: Option<&BTreeSet<i32>>,
        work: impl Fn(&LogManager, usize, SetAsideLog) -> Result<T, LogManagerError> + Copy + Send + 'static,
    ) -> Result<Vec<T>, RescueError> {
        if self.has_overdue_removal() || self.logs.without_progress() >= STALLED_AFTER {
            return Err(RescueError::Stalled);
        }
        let (mut all, mut seen, mut results) = (self.kept_logs(), BTreeSet::new(), Vec::new());
        all.retain(|(_, log)| {
            let index = log.note.partition.partition.0;
            log.note.topic_id == Some(topic.id()) && wanted.is_none_or(|it| it.contains(&index)) && seen.insert(index)
        });
        for some in all.chunks(AT_ONCE) {
            let _one = self.rescuing.lock().await;
            if self
                .shared
                .image
                .load()
                .kept_topic(topic.id())
                .is_none_or(|now| now.is_undeleted)
            {
                return Err(RescueError::NotKept);
            }
            let mut jobs = Vec::new();
            for (_, listed) in some {
                // `klamm log rescue` may have taken a log over after an interrupted undelete.
                if let Some((at, log)) = self.logs.set_aside_at(&listed.path)
                    && log.note.rescue_id.is_none_or(|id| id == topic.successor())
                {
                    let replicas = Arc::clone(self);
                    let job = move || {
                        // After a kill, a synced log would count as lost while a checkpoint lists it (UNCLEAN-3).
                        let _ = replicas.forget_removed(at);
                        replicas
                            .logs
                            .is_present(at, &log)
                            .then(|| work(&replicas.logs, at, log))
                    };
                    jobs.push(self.unless_offline(at, self.pool_of(at).run(job)));
                }
            }
            for done in join_all(jobs).await {
                results.extend(done.flatten().transpose()?);
            }
        }
        Ok(results)
    }
}
