//! Sets a replica's log aside, and reports all set-aside logs as findings and as a metric.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use metadata::proto::{Finding, FindingKind};
use metadata::{LogFate, StoredLog};
use storage::{CheckpointedOffsets, SetAsideLog, SetAsideNote};

use super::ReplicaManager;
use super::removal::name_of;
use crate::partition::Partition;

impl ReplicaManager {
    /// Sets a replica's log aside, and creates the replica again with an empty log. `reason` is a text for the
    /// operator. Returns false if the broker has no such replica, or the disk has failed or stalled.
    ///
    /// The caller ensures that the empty replica can't be elected: it must be outside the ISR and the ELR.
    pub async fn set_replica_aside(self: &Arc<Self>, partition: &Arc<Partition>, reason: &str) -> bool {
        let (id, _one) = (partition.id(), self.applying.lock().await);
        let (note, fate) = (
            |it: &Partition| Some(note_of(it, reason)),
            |_: StoredLog<'_>| LogFate::SetAside("its replica starts anew"),
        );
        let Some((directory, log)) = self.hosts(partition).then(|| self.retire(id, note, fate)).flatten() else {
            return false;
        };
        self.submit_removal(directory, vec![log]);
        self.reconcile_applied(BTreeSet::new()).await;
        self.partition(id).is_some()
    }

    /// Sets logs of one directory aside. Returns whether all of them were.
    pub(super) async fn set_aside(self: &Arc<Self>, directory: usize, notes: Vec<SetAsideNote>) -> bool {
        self.note_removal(directory);
        let work = move |replicas: &Self| replicas.logs.set_aside(directory, notes);
        let done = self.on_directory(directory, work).await;
        // A checkpoint that was written meanwhile may still list an unopened log.
        self.note_removal(directory);
        self.report_set_aside();
        self.has_set_aside.notify_one();
        if let Some(Err(error)) = &done {
            tracing::warn!(%error, effect = "the log stays where it is", "failed to set a log aside");
            // The replay of an unopened log may lack a file descriptor (UNOPENED-3). A full disk retries when it has room.
            let is_due = error.is_passing() && !self.logs.health(directory).is_full();
            self.retries_missing.fetch_or(is_due, Ordering::AcqRel);
        }
        matches!(done, Some(Ok(())))
    }

    /// The topics that have set-aside logs here, other than kept ones. `None` if a directory is offline.
    #[must_use]
    pub fn names_set_aside(&self) -> Option<BTreeSet<String>> {
        let logs = self.logs.unsettled_that(|_, note| !note.is_only_kept());
        let names = logs.iter().map(|(_, log)| log.note.partition.topic.to_string());
        self.logs
            .healths()
            .all(|health| !health.is_offline())
            .then(|| names.collect())
    }

    /// Updates the findings and the metric, if the set-aside logs have changed. Never blocks on the disk.
    pub fn report_set_aside(&self) {
        self.logs.report_set_aside(|mut logs| {
            logs.retain(|log| !log.note.is_only_kept());
            // A log that only waits for its check needs no operator.
            let kept = logs.iter().filter(|log| log.note.moved.is_none());
            let count = i64::try_from(kept.count()).unwrap_or(i64::MAX);
            self.shared.metrics.set_aside_logs.set(count);
            let findings = logs.into_iter().map(finding).collect();
            self.shared.findings.set(FindingKind::LogSetAside, "", findings);
        });
    }
}

/// The note for the log of a retired replica.
pub(super) fn note_of(partition: &Partition, reason: &str) -> SetAsideNote {
    let (id, status) = (partition.id(), partition.status());
    let note = SetAsideNote::new(name_of(id, partition.topic().clone()), Some(id.topic_id), reason);
    note.with_offsets(CheckpointedOffsets {
        recovery_point: partition.recovery_point(),
        log_start_offset: status.log_start_offset,
        high_watermark: status.high_watermark,
    })
}

fn finding(log: &SetAsideLog) -> Finding {
    Finding {
        topic: log.note.partition.topic.to_string(),
        partition: log.note.partition.partition.0,
        path: log.path.display().to_string(),
        reason: log.note.reason.clone(),
        topic_id: log.note.topic_id.map(|id| id.to_string()).unwrap_or_default(),
        size_bytes: log.size_bytes,
        ..Finding::default()
    }
}

#[cfg(test)]
#[path = "set_aside_tests.rs"]
mod tests;
