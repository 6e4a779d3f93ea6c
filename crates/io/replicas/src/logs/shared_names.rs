//! Refuses names that lead to a directory which is in use under another name (CASE-1 of `storage`).

use storage::DirectoryError;
use types::{TopicId, TopicPartition};

use super::data_directory::DataDirectory;
use super::{LogManager, LogManagerError};

impl LogManager {
    /// Whether an online data directory ignores case.
    #[must_use]
    pub fn ignores_case(&self) -> bool {
        let mut online = self.directories.iter().filter_map(DataDirectory::online);
        online.any(|open| open.directory.ignores_case())
    }

    /// Checks that no other topic holds the partition's name in directory `at`.
    pub(crate) fn check_name(
        &self,
        at: usize,
        partition: &TopicPartition,
        topic_id: TopicId,
    ) -> Result<(), LogManagerError> {
        let directory = self.open_directory(at)?;
        if directory.is_held_by_other(partition, topic_id) {
            let path = directory.partition_path(partition);
            return Err(LogManagerError::SharedName { path });
        }
        Ok(())
    }

    /// Checks that no two entries of `log.dirs` are one directory. Equal ids alone may also come from a copy.
    pub(super) fn check_distinct(&self) -> Result<(), DirectoryError> {
        let online: Vec<_> = self.directories.iter().filter_map(DataDirectory::online).collect();
        for (at, one) in online.iter().enumerate() {
            for other in online.iter().take(at) {
                if one.id == other.id && one.directory.is_same_as(&other.directory)? {
                    let path = one.directory.path().to_owned();
                    return Err(DirectoryError::Locked { path });
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
#[path = "shared_names_tests.rs"]
mod tests;
