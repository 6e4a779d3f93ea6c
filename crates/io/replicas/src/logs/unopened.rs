//! Logs that were found at startup but couldn't be opened, because their directory was full.
//!
//! - UNOPENED-1: such a log is opened later, in the same directory and with the checkpoint values read at startup.
//!   Creating an empty log in another directory instead would lose its records. Until the log is open, the directory's
//!   checkpoint files keep its offsets.
//! - UNOPENED-2: if a directory has no incarnation file (boot id and broker epoch), a sync may have failed in it.
//!   Opening its logs then writes their unsynced records again (REC-4 of `storage`). The incarnation file is created
//!   only after these logs are open. So if this process stops before that, the next process still rewrites the records.
//! - UNOPENED-3: the journal may have the only copy of such a log's last records. So the log is replayed before it is
//!   set aside, and stays in its place until there is room for that.

use std::borrow::Cow;
use std::collections::HashSet;

use storage::{Checkpoint, CheckpointEntry, CheckpointedOffsets, OpenInput};
use types::{Offset, TimestampMs, TopicIdPartition, TopicPartition};

use super::{LogManager, Place};

/// The checkpointed state of a log that couldn't be opened.
#[derive(Debug, Clone)]
pub(crate) struct UnopenedLog {
    /// The topic and the partition of the log.
    pub(crate) partition: TopicPartition,
    /// The checkpointed offsets and the shutdown state that are needed to open the log.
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
            // The replica makes a new promise once its log is open.
            Checkpoint::SyncedFrom => return None,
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

    /// The place of this replica's unopened log, if its directory is online.
    pub(crate) fn place_of_unopened(&self, id: TopicIdPartition) -> Option<Place> {
        let unopened = self.unopened.lock();
        let mut places = unopened.range((id, 0)..=(id, usize::MAX));
        let ((_, at), log) = places.find(|((_, at), log)| !log.is_open && !self.health(*at).is_offline())?;
        Some(Place {
            directory: *at,
            topic: log.partition.topic.clone(),
        })
    }

    /// The replicas with an unopened log.
    pub(crate) fn unopened_logs(&self) -> Vec<TopicIdPartition> {
        self.unopened.lock().keys().map(|(id, _)| *id).collect()
    }

    /// The unopened logs of this name in directory `at`, of any topic id.
    pub(super) fn unopened_named(&self, at: usize, name: &TopicPartition) -> Vec<TopicIdPartition> {
        let unopened = self.unopened.lock();
        let named = unopened
            .iter()
            .filter(|((_, place), log)| *place == at && !log.is_open && log.partition == *name);
        named.map(|((id, _), _)| *id).collect()
    }

    /// Whether directory `at` holds an unopened log of this replica.
    pub(super) fn is_unopened(&self, at: usize, id: TopicIdPartition) -> bool {
        self.unopened.lock().get(&(id, at)).is_some_and(|log| !log.is_open)
    }

    /// The checkpointed offsets of an unopened log.
    pub(crate) fn offsets_of_unopened(&self, at: usize, id: TopicIdPartition) -> CheckpointedOffsets {
        let (input, _) = self.input_of(at, id, TimestampMs(0));
        CheckpointedOffsets {
            recovery_point: input.recovery_point,
            log_start_offset: input.log_start_offset,
            high_watermark: input.high_watermark,
        }
    }

    /// Whether the directory holds an unopened log.
    pub(crate) fn has_unopened(&self, at: usize) -> bool {
        self.unopened.lock().keys().any(|(_, place)| *place == at)
    }

    /// The parameters for opening a replica's log in directory `at`, and the log's cleaner checkpoint. A log that
    /// wasn't found at startup gets the parameters of an empty log.
    pub(super) fn input_of(&self, at: usize, id: TopicIdPartition, now: TimestampMs) -> (OpenInput, Option<Offset>) {
        let unopened = self.unopened.lock();
        if let Some(log) = unopened.get(&(id, at)).filter(|log| !log.is_open) {
            return (OpenInput { now, ..log.input }, log.cleaned);
        }
        let new = OpenInput {
            now,
            ..OpenInput::default()
        };
        (new, None)
    }

    /// Marks the replica's log as open. Also forgets any unopened log of a deleted topic with the same name.
    pub(super) fn on_opened(&self, at: usize, id: TopicIdPartition, partition: &TopicPartition) {
        let awaited = self.awaits_rewriting(at);
        self.unopened.lock().retain(|(other, place), log| {
            let is_this = (*other, *place) == (id, at);
            log.is_open |= is_this;
            is_this || *place != at || log.partition != *partition
        });
        if awaited {
            self.catch_up_unless_waiting(at);
        }
    }

    /// Writes the directory's incarnation file, unless other unopened logs still have to be rewritten (UNOPENED-2).
    pub(super) fn catch_up_unless_waiting(&self, at: usize) {
        if !self.awaits_rewriting(at)
            && let Err(error) = self.catch_up(at)
        {
            tracing::warn!(
                path = %self.path(at).display(),
                %error,
                effect = "the next startup assumes an unclean shutdown",
                "failed to store the broker epoch in the log directory"
            );
        }
    }

    /// Whether the directory has unopened logs whose unsynced records must be written again. Until these logs are open,
    /// the directory gets no incarnation file. Without that file, the next startup also assumes an unclean shutdown
    /// (UNOPENED-2).
    pub(super) fn awaits_rewriting(&self, at: usize) -> bool {
        let unopened = self.unopened.lock();
        let mut here = unopened.iter().filter(|((_, place), _)| *place == at);
        here.any(|(_, log)| log.input.distrusts_cache && !log.is_open)
    }

    /// Adds the unopened logs to a checkpoint's entries.
    pub(super) fn with_unopened<'a>(
        &self,
        at: usize,
        checkpoint: Checkpoint,
        entries: &'a [CheckpointEntry],
    ) -> Cow<'a, [CheckpointEntry]> {
        let mut all = Cow::Borrowed(entries);
        let mut unopened = self.unopened.lock();
        if unopened.is_empty() {
            return all;
        }
        let named: HashSet<&TopicPartition> = entries.iter().map(|entry| &entry.partition).collect();
        if checkpoint == Checkpoint::RecoveryPoint {
            // Stops tracking a log that is open by now and appears in `entries`. This is done only for the recovery
            // point checkpoint, which is written first. The other checkpoints list the same replicas.
            unopened.retain(|(_, place), log| *place != at || !log.is_open || !named.contains(&log.partition));
        }
        let here = unopened.iter().filter(|((_, place), _)| *place == at);
        let untold = here.filter(|(_, log)| !named.contains(&log.partition));
        all.to_mut().extend(untold.filter_map(|(_, log)| log.entry(checkpoint)));
        all
    }
}

#[cfg(test)]
#[path = "unopened_tests.rs"]
mod tests;
