//! What a data directory's files say about the broker's last run.

use std::collections::{HashMap, HashSet};

use partition::RecoveredLog;
use storage::{CheckpointEntry, OpenInput};
use types::{Offset, TimestampMs, TopicPartition};

use super::unopened::UnopenedLog;

/// How the previous broker process shut down, according to the directory's files.
#[derive(Debug, Clone, Copy)]
pub(super) struct LastEnd {
    /// The directory has the clean-shutdown marker.
    pub(super) clean: bool,
    /// The directory has no incarnation file (boot id and broker epoch): the broker never registered, or a write or
    /// sync failed.
    pub(super) unmarked: bool,
    /// The process has lost no write: it was shut down cleanly, or the volume has stayed mounted.
    pub(super) kept_writes: bool,
}

/// The directory's checkpoint files.
pub(super) struct Checkpoints {
    pub(super) recovery: HashMap<TopicPartition, Offset>,
    pub(super) high_watermarks: HashMap<TopicPartition, Offset>,
    pub(super) log_starts: HashMap<TopicPartition, Offset>,
    pub(super) cleaned: HashMap<TopicPartition, Offset>,
    pub(super) synced_from: HashMap<TopicPartition, Offset>,
}

impl Checkpoints {
    /// The logs that are missing, or shorter than they were at the clean shutdown (UNCLEAN-2).
    pub(super) fn lost_since_clean_shutdown(&self, recovered: &[CheckpointEntry]) -> Vec<&TopicPartition> {
        let ends = by_partition(recovered.to_vec());
        let lost = self
            .recovery
            .iter()
            .filter(|(partition, closed_at)| match ends.get(partition) {
                // A log that ends below its high watermark isn't listed here. Only its own partition counts as unclean,
                // not the whole broker (UNCLEAN-1).
                Some(end) => end < closed_at && *end >= offset_in(&self.high_watermarks, partition),
                None => **closed_at > Offset::ZERO,
            });
        lost.map(|(partition, _)| partition).collect()
    }

    /// The logs that have committed records according to the high watermark checkpoint, but aren't in `present`
    /// (UNCLEAN-3). Without the page cache, that proves a removal only for a log that was ever synced.
    pub(super) fn missing_since_crash(
        &self,
        present: &HashSet<&TopicPartition>,
        last_end: LastEnd,
    ) -> Vec<&TopicPartition> {
        let must_exist = |partition| last_end.kept_writes || offset_in(&self.recovery, partition) > Offset::ZERO;
        let listed = self
            .high_watermarks
            .iter()
            .filter(|(_, offset)| **offset > Offset::ZERO);
        let listed = listed.map(|(partition, _)| partition);
        listed
            .filter(|partition| !present.contains(partition) && must_exist(partition))
            .collect()
    }

    /// The evidence about a partition's log, if the start finds no record of it.
    pub(super) fn of_empty_log(&self, partition: &TopicPartition) -> RecoveredLog {
        RecoveredLog {
            high_watermark: offset_in(&self.high_watermarks, partition),
            recovery_point: offset_in(&self.recovery, partition),
            synced_from: self.synced_from.get(partition).copied(),
            ..RecoveredLog::default()
        }
    }

    /// Collects one partition's checkpointed offsets and the last shutdown's state, which are needed to open its log.
    pub(super) fn remembered(&self, partition: &TopicPartition, last_end: LastEnd, now: TimestampMs) -> UnopenedLog {
        UnopenedLog {
            partition: partition.clone(),
            input: OpenInput {
                recovery_point: offset_in(&self.recovery, partition),
                // The marker speaks only for the listed logs (CLOSE-2).
                clean_shutdown: last_end.clean && self.recovery.contains_key(partition),
                distrusts_cache: last_end.unmarked,
                kept_writes: last_end.kept_writes,
                log_start_offset: offset_in(&self.log_starts, partition),
                high_watermark: offset_in(&self.high_watermarks, partition),
                now,
            },
            cleaned: self.cleaned.get(partition).copied(),
            is_open: false,
        }
    }
}

fn offset_in(checkpoint: &HashMap<TopicPartition, Offset>, partition: &TopicPartition) -> Offset {
    checkpoint.get(partition).copied().unwrap_or(Offset::ZERO)
}

pub(super) fn by_partition(entries: Vec<CheckpointEntry>) -> HashMap<TopicPartition, Offset> {
    entries
        .into_iter()
        .map(|entry| (entry.partition, entry.offset))
        .collect()
}
