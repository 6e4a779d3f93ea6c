//! The markers that must be written after a transaction is committed or aborted. The transaction is complete only when
//! each of its partitions has a marker (TXCO-2).

use std::sync::Arc;

use types::{Offset, TopicId, TopicPartition, TransactionMarker};

use super::{TransactionShard, TransactionState};

/// The markers of one transaction. The broker retries each marker until it is written, or until the broker stops being
/// this transaction's coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MarkerJob {
    /// The transactional id.
    pub transactional_id: Arc<str>,
    /// The offset of the PrepareCommit or PrepareAbort record.
    pub prepared_at: Offset,
    /// The commit or abort marker to write to each partition.
    pub marker: TransactionMarker,
    /// The partitions that need the marker.
    pub partitions: Vec<TopicPartition>,
    /// The topics that the transaction may have written to (TXCO-7).
    pub topic_ids: Vec<TopicId>,
}

impl TransactionShard {
    /// Removes and returns the marker jobs of transactions whose PrepareCommit or PrepareAbort record is committed
    /// (TXCO-1). Each job is returned once.
    pub fn take_marker_jobs(&mut self) -> Vec<MarkerJob> {
        let committed = self.high_watermark;
        let committed = if bugs::is_planted(bugs::Bug::MarkersBeforeCommit) {
            Offset(i64::MAX)
        } else {
            committed
        };
        let mut jobs = Vec::new();
        while let Some(first) = self.unsent.first_entry().filter(|first| *first.key() < committed) {
            let (prepared_at, transactional_id) = first.remove_entry();
            let Some(entry) = self.entries.get(&transactional_id) else {
                continue;
            };
            let marker = TransactionMarker {
                producer: entry.metadata.producer,
                committed: entry.metadata.state == TransactionState::PrepareCommit,
                coordinator_epoch: self.coordinator_epoch.0,
                version: entry.metadata.version,
                attempt: None,
            };
            let partitions = entry.metadata.partitions.iter().cloned().collect();
            jobs.push(MarkerJob {
                transactional_id,
                prepared_at,
                marker,
                partitions,
                topic_ids: entry.metadata.topic_ids.iter().copied().collect(),
            });
        }
        jobs
    }

    /// Removes `partition` from the partitions that still need a marker. Does nothing if `job` belongs to an earlier
    /// transaction or coordinator epoch (KAFKA-16352).
    pub(super) fn on_marker_written(&mut self, job: &MarkerJob, partition: &TopicPartition) {
        if job.marker.coordinator_epoch == self.coordinator_epoch.0
            && let Some(entry) = self.entries.get_mut(&job.transactional_id)
            && entry.offset == job.prepared_at
        {
            entry.metadata.partitions.remove(partition);
            if bugs::is_planted(bugs::Bug::CompleteWithoutMarker) {
                entry.metadata.partitions.clear();
            }
            self.schedule(&job.transactional_id);
        }
    }
}
