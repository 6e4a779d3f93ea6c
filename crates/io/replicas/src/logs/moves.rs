//! Future replicas on disk: logs that move from one data directory to another (KIP-113).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use storage::{DirectoryError, FileSystem, LogDirectory, PartitionDirectory};
use types::{TopicId, TopicPartition, Uuid};

use super::listing::Listing;
use super::{LogManager, LogManagerError};

impl LogManager {
    /// The index of the directory with that path in `log.dirs`.
    #[must_use]
    pub fn position(&self, path: &str) -> Option<usize> {
        let path = Path::new(path);
        self.directories.iter().position(|data| data.health.path() == path)
    }

    /// The index of the directory that contains a file.
    pub(crate) fn directory_of(&self, file: &Path) -> Option<usize> {
        let paths = self.healths().map(|health| health.path()).enumerate();
        let around = paths.filter(|(_, path)| file.starts_with(path));
        around
            .max_by_key(|(_, path)| path.components().count())
            .map(|(at, _)| at)
    }

    /// The file system and path for a partition's future replica in a directory.
    ///
    /// # Errors
    /// The directory is offline, or already holds a log of the partition.
    pub fn future(
        &self,
        at: usize,
        partition: &TopicPartition,
        topic_id: TopicId,
    ) -> Result<(Arc<dyn FileSystem>, PathBuf), LogManagerError> {
        let directory = self.open_directory(at)?;
        self.check_name(at, partition, topic_id)?;
        self.journal(at)?.store_fences()?;
        let file_system = directory.shared_file_system();
        let place = directory.partition_path(partition);
        // A power cut may have left the directory of a new log here, without its topic id.
        if directory.has_partition(partition)? && directory.topic_id_in(&place)?.is_none() {
            self.clear_place(at, partition, None)?;
        }
        if file_system.exists(&place).unwrap_or(true) {
            return Err(LogManagerError::Occupied { path: place });
        }
        Ok((file_system, directory.future_path(partition, topic_id.0)?))
    }

    /// The file system and path for a copy of a log within its own directory. The next startup deletes the copy, as it
    /// deletes future replicas.
    ///
    /// # Errors
    /// A disk error.
    pub(crate) fn path_for_copy(
        &self,
        at: usize,
        partition: &TopicPartition,
        unique: Uuid,
    ) -> Result<(Arc<dyn FileSystem>, PathBuf), LogManagerError> {
        let directory = self.open_directory(at)?;
        Ok((
            directory.shared_file_system(),
            directory.future_path(partition, unique)?,
        ))
    }

    /// Renames the directory of a finished future replica to the partition's regular directory name. Returns the new
    /// path.
    ///
    /// # Errors
    /// A disk error. The future replica's directory then keeps its old name.
    pub fn adopt(
        &self,
        at: usize,
        copy: &Path,
        partition: &TopicPartition,
        topic_id: TopicId,
    ) -> Result<PathBuf, LogManagerError> {
        let directory = self.open_directory(at)?;
        let adopted = directory.adopt(copy, partition)?;
        directory.hold_name(partition, topic_id);
        self.take_place(at);
        Ok(adopted)
    }

    /// Makes renames in a directory durable.
    ///
    /// # Errors
    /// A disk error.
    pub fn sync_names(&self, at: usize) -> Result<(), LogManagerError> {
        Ok(self.open_directory(at)?.sync_names()?)
    }

    /// Completes or undoes the moves between data directories that a previous process didn't finish (MOVE-3 of
    /// `storage`).
    ///
    /// A move marks the old log as moved away. If another directory holds the new copy, the old log is deleted. If no
    /// directory holds it, the old log is unmarked and used again. An offline directory might hold the copy, so in that
    /// case the old log stays marked and isn't loaded.
    pub(super) fn settle_moves(&self, listings: &[Listing]) -> Result<(), LogManagerError> {
        self.in_each(|at, directory, _| {
            for place in listings[at].irregular(directory)? {
                if directory.is_left(&place.partition)? {
                    self.settle_move(at, directory, &place)?;
                }
            }
            Ok(())
        })
    }

    fn settle_move(
        &self,
        at: usize,
        directory: &LogDirectory,
        left: &PartitionDirectory,
    ) -> Result<(), DirectoryError> {
        let Some(topic_id) = left.topic_id else { return Ok(()) };
        let mut goes_on = false;
        for (other, data) in self.directories.iter().enumerate() {
            let Some(open) = data.online().filter(|_| other != at) else {
                continue;
            };
            // If listing the partitions fails, that directory goes offline. The `any_offline` check below handles this
            // case.
            let Ok(places) = open.directory.partitions() else {
                continue;
            };
            goes_on |= places.iter().any(|place| {
                let is_same = place.partition == left.partition && place.topic_id == left.topic_id;
                is_same && open.directory.is_left(&place.partition).is_ok_and(|is_left| !is_left)
            });
        }
        if goes_on {
            // If the rename fails, the old log stays marked as moved away, and isn't loaded.
            for retired in directory.retire_partitions(&[(&left.partition, topic_id.0)])? {
                let open = self.directories.get(at).and_then(|data| data.open.as_ref());
                if let (Ok(Some(removal)), Some(open)) = (retired, open) {
                    open.leftovers.lock().push(removal);
                }
            }
        } else if !self.any_offline() {
            directory.take_back(&left.partition)?;
        }
        Ok(())
    }
}
