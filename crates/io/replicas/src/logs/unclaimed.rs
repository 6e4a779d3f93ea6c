//! Sets aside the directories that have records, but that the broker can't open as the log of a replica (KEEP-1).

use storage::{Checkpoint, CheckpointedOffsets, DirectoryError, LogDirectory, PartitionDirectory, SetAsideNote};
use types::{Offset, TopicId, TopicPartition};

use super::listing::Listing;
use super::{LogManager, LogManagerError};

impl LogManager {
    /// At startup, sets aside the logs without a topic id, and the unfinished copies whose original is missing.
    pub(super) fn set_unclaimed_aside(&self, listings: &[Listing]) -> Result<(), LogManagerError> {
        self.in_each(|at, directory, _| {
            let mut unclaimed = Vec::new();
            for place in listings[at].irregular(directory)? {
                if place.topic_id.is_none() && is_log_with_records(directory, &place)? {
                    let reason = "its partition.metadata is missing or invalid";
                    let mut note = SetAsideNote::new(place.partition, None, reason);
                    note.offsets = checkpointed(directory, &note.partition)?;
                    unclaimed.push((place.path, note));
                }
            }
            for copy in directory.future_copies()? {
                if !self.has_original_of(&copy.partition) && directory.segment_bytes(&copy.path)? > 0 {
                    let reason = "it is an unfinished copy of a log that is missing";
                    unclaimed.push((copy.path, SetAsideNote::new(copy.partition, copy.topic_id, reason)));
                }
            }
            match self.set_paths_aside(at, &unclaimed) {
                // A full disk must not prevent the start. The next start tries again.
                Err(error) if error.is_full() => Ok(()),
                done => done,
            }
        })
    }

    fn has_original_of(&self, copy: &TopicPartition) -> bool {
        let mut online = self.directories.iter().filter_map(|data| data.online());
        online.any(|open| open.directory.has_original_of(copy).unwrap_or(false))
    }

    /// Frees the name of a partition's directory for a new log. A directory with records is set aside. An empty one is
    /// deleted, unless it has the topic id `reused`.
    pub(super) fn clear_place(
        &self,
        at: usize,
        partition: &TopicPartition,
        reused: Option<TopicId>,
    ) -> Result<(), LogManagerError> {
        let directory = self.open_directory(at)?;
        for unopened in self.unopened_named(at, partition) {
            self.replay_unopened(at, unopened, partition)?;
            self.journal(at)?.release(&[(unopened, partition)])?;
        }
        if !directory.has_partition(partition)? {
            return Ok(());
        }
        let path = directory.partition_path(partition);
        let found = directory.topic_id_in(&path)?;
        if found.is_none() && directory.is_foreign(&path)? {
            return Err(LogManagerError::Occupied { path });
        }
        if directory.segment_bytes(&path)? > 0 || directory.has_damaged_bytes(&path)? {
            let note = SetAsideNote::new(partition.clone(), found, "a new log needed the name of its directory");
            return self.set_paths_aside(at, &[(path, note)]);
        }
        if found.is_none() || found != reused {
            directory.discard(&path)?;
        }
        Ok(())
    }
}

fn is_log_with_records(directory: &LogDirectory, place: &PartitionDirectory) -> Result<bool, DirectoryError> {
    let is_metadata_log = place.partition.topic.as_str() == metadata::record::CLUSTER_METADATA_TOPIC;
    Ok(!is_metadata_log && directory.segment_bytes(&place.path)? > 0)
}

/// A log's offsets in the checkpoint files. `None` without a recovery point.
fn checkpointed(
    directory: &LogDirectory,
    partition: &TopicPartition,
) -> Result<Option<CheckpointedOffsets>, DirectoryError> {
    let offset = |checkpoint| {
        let mut entries = directory.read_checkpoint(checkpoint)?.into_iter();
        Ok::<_, DirectoryError>(
            entries
                .find(|entry| entry.partition == *partition)
                .map(|entry| entry.offset),
        )
    };
    let Some(recovery_point) = offset(Checkpoint::RecoveryPoint)? else {
        return Ok(None);
    };
    Ok(Some(CheckpointedOffsets {
        recovery_point,
        log_start_offset: offset(Checkpoint::LogStartOffset)?.unwrap_or(Offset::ZERO),
        high_watermark: offset(Checkpoint::HighWatermark)?.unwrap_or(Offset::ZERO),
    }))
}
