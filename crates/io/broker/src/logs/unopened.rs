//! Logs that the start has found but couldn't open, because their directory was full.
//!
//! - UNOPENED-1: such a log is opened later, in its own directory and with the same input as at the start. An empty log in
//!   another directory would replace its records. Until then the directory's checkpoints keep its offsets.
//! - UNOPENED-2: a directory without an incarnation gets one only after these logs are open. Their unsynced records must be
//!   written again (REC-4 of `storage`), by the next process if this one ends first.

use std::collections::HashSet;

use storage::{Checkpoint, CheckpointEntry, OpenInput};
use types::{Offset, TimestampMs, TopicIdPartition, TopicPartition};

use super::LogManager;

/// The checkpointed state of a log that couldn't be opened.
#[derive(Debug, Clone)]
pub(crate) struct UnopenedLog {
    /// The topic and the partition of the log.
    pub(crate) partition: TopicPartition,
    /// The input for opening it.
    pub(crate) input: OpenInput,

    /// The cleaner checkpoint.
    pub(crate) cleaned: Option<Offset>,
    /// The log has been opened, but the checkpoints haven't been written since.
    pub(crate) is_open: bool,
}

impl UnopenedLog {
    /// This log's entry for the given checkpoint file.
    pub(crate) fn entry(&self, checkpoint: Checkpoint) -> Option<CheckpointEntry> {
        let offset = match checkpoint {
            Checkpoint::RecoveryPoint => self.input.recovery_point,
            Checkpoint::HighWatermark => self.input.high_watermark,
            Checkpoint::LogStartOffset => Some(self.input.log_start_offset).filter(|start| *start > Offset::ZERO)?,
            Checkpoint::Cleaner => self.cleaned?,
        };
        Some(CheckpointEntry {
            partition: self.partition.clone(),
            offset,
        })
    }
}

impl LogManager {
    /// The directory with the unopened log of this replica.
    pub(crate) fn directory_of_unopened(&self, id: TopicIdPartition) -> Option<usize> {
        let unopened = self.unopened.lock();
        let mut places = unopened.range((id, 0)..=(id, usize::MAX));
        places.find(|(_, log)| !log.is_open).map(|((_, at), _)| *at)
    }

    /// Whether the directory holds an unopened log.
    pub(super) fn has_unopened(&self, at: usize) -> bool {
        self.unopened.lock().keys().any(|(_, place)| *place == at)
    }

    /// The input for opening a replica's log in this directory, and its cleaner checkpoint. A log that the start didn't find is
    /// new.
    pub(super) fn input_of(&self, at: usize, id: TopicIdPartition, now: TimestampMs) -> (OpenInput, Option<Offset>) {
        let unopened = self.unopened.lock();
        if let Some(log) = unopened.get(&(id, at)).filter(|log| !log.is_open) {
            return (OpenInput { now, ..log.input }, log.cleaned);
        }
        let new = OpenInput {
            recovery_point: Offset::ZERO,
            clean_shutdown: false,
            distrusts_cache: false,
            log_start_offset: Offset::ZERO,
            high_watermark: Offset::ZERO,
            now,
        };
        (new, None)
    }

    /// Notes that the replica's log is open. Also forgets an unopened log of an earlier topic with the same name, now
    /// deleted.
    pub(super) fn on_opened(&self, at: usize, id: TopicIdPartition, partition: &TopicPartition) {
        let awaited = self.awaits_rewriting(at);
        self.unopened.lock().retain(|(other, place), log| {
            let is_this = (*other, *place) == (id, at);
            log.is_open |= is_this;
            is_this || *place != at || log.partition != *partition
        });
        if awaited
            && !self.awaits_rewriting(at)
            && let Err(error) = self.catch_up(at)
        {
            tracing::warn!(path = %self.path(at).display(), %error,
                "the incarnation file could not be written: the next start assumes an unclean shutdown");
        }
    }

    /// Whether the directory has unopened logs whose unsynced records must be written again. Until then it gets no
    /// incarnation file, so that the next start is unclean, too (UNOPENED-2).
    pub(super) fn awaits_rewriting(&self, at: usize) -> bool {
        let unopened = self.unopened.lock();
        let mut here = unopened.iter().filter(|((_, place), _)| *place == at);
        here.any(|(_, log)| log.input.distrusts_cache && !log.is_open)
    }

    /// Adds the unopened logs to a checkpoint's entries.
    pub(super) fn with_unopened(
        &self,
        at: usize,
        checkpoint: Checkpoint,
        entries: &[CheckpointEntry],
    ) -> Vec<CheckpointEntry> {
        let mut all = entries.to_vec();
        let mut unopened = self.unopened.lock();
        if unopened.is_empty() {
            return all;
        }
        let named: HashSet<&TopicPartition> = entries.iter().map(|entry| &entry.partition).collect();
        if checkpoint == Checkpoint::RecoveryPoint {
            // A log that has been opened since, and has its own entry, is no longer tracked here. One checkpoint is
            // enough to decide that: it is written first, and the others list the same replicas.
            unopened.retain(|(_, place), log| *place != at || !log.is_open || !named.contains(&log.partition));
        }
        let here = unopened.iter().filter(|((_, place), _)| *place == at);
        let untold = here.filter(|(_, log)| !named.contains(&log.partition));
        all.extend(untold.filter_map(|(_, log)| log.entry(checkpoint)));
        all
    }
}

#[cfg(test)]
#[path = "unopened_tests.rs"]
mod tests;
