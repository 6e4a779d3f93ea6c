//! Discards a set-aside log when all its records are older than the retention of its topic.
//!
//! That is a proof only if the metadata has the very topic of the log, or its undeleted successor (promise KEEP). A topic that
//! merely has the same name may have been created by a client, with the default retention.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use metadata::{MetadataImage, Mirroring};
use storage::{Retention, SetAsideLog, SetAsideNote};
use types::TimestampMs;

use super::ReplicaManager;

/// The last append to each set-aside log of a directory that was opened. It spares opening them in every round.
pub(super) type LastAppends = BTreeMap<PathBuf, TimestampMs>;

impl ReplicaManager {
    /// Checks the logs of one directory. The metadata must be confirmed for `now` (DEL-1).
    pub(super) async fn discard_expired_logs(self: &Arc<Self>, at: usize, now: TimestampMs, known: &mut LastAppends) {
        let mut earlier = std::mem::take(known);
        let is_left = |note: &SetAsideNote| note.kept.is_none() && note.rescue_id.is_none();
        for (_, log) in self.logs.unsettled_that(|place, note| place == at && is_left(note)) {
            let Some(retention) = self.retention_of(&self.shared.image.load(), &log) else {
                continue;
            };
            if let Some(last) = earlier
                .remove(&log.path)
                .filter(|last| *last >= retention.written_before(now))
            {
                known.insert(log.path, last);
                continue;
            }
            let (_one, health) = (self.rescuing.lock().await, self.logs.health(at));
            let is_current = self.shared.confirmation.is_recent() && self.is_unchanged(&log);
            if !is_current || health.is_offline() || health.is_stalled() {
                continue;
            }
            let (replicas, path) = (Arc::clone(self), log.path.clone());
            let work = self.pool_of(at).run(move || {
                // After a kill, the log would count as lost while a checkpoint lists it (UNCLEAN-3).
                let _ = replicas.forget_removed(at);
                replicas.logs.discard_if_expired(at, &log, retention, now)
            });
            match self.unless_offline(at, work).await {
                Some(Ok(Some(last))) => _ = known.insert(path, last),
                Some(Ok(None)) | None => self.report_set_aside(),
                Some(Err(error)) => tracing::debug!(%error, "failed to check the age of a log that is set aside"),
            }
        }
    }

    /// The limit on the age of the log's records, which also counts from their last append.
    fn retention_of(&self, image: &MetadataImage, log: &SetAsideLog) -> Option<Retention> {
        let id = log.note.topic_id?;
        let topic = image.topic_by_id(id).map(Arc::as_ref).or_else(|| image.successor(id))?;
        // MIR-9
        topic
            .partition(log.note.partition.partition)
            .filter(|it| it.mirroring != Mirroring::Mirrored)?;
        let ms = Some(self.settings(image, &topic.name).log.retention().ms?);
        Some(Retention {
            ms,
            grace_ms: ms,
            bytes: None,
        })
    }
}
