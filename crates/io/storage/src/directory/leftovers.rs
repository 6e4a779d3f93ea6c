//! Files that may have a topic's records, but belong to no log. `klamm erase --status` names them.

use std::path::{Path, PathBuf};

use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory, partition_directory};
use crate::file_names::{DAMAGED_BYTES, DAMAGED_SEGMENTS};

impl LogDirectory {
    /// The files with damaged bytes in a log's directory. In the data directory itself, they are those of the journal.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn damaged_files(&self, directory: &Path) -> Result<Vec<PathBuf>, DirectoryError> {
        let names = self.file_system().read_dir(directory).during("list", directory)?;
        let paths = names.iter().filter(|name| *name != DAMAGED_SEGMENTS);
        let paths = paths.map(|name| directory.join(name));
        Ok(Vec::from_iter(paths.filter(|path| {
            path.extension().is_some_and(|last| last == DAMAGED_BYTES)
        })))
    }

    /// The topic's logs that await their removal, or are being copied to this directory.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn passing_logs(&self, topic: &str) -> Result<Vec<PathBuf>, DirectoryError> {
        /// These directories' names have only the start of a longer topic name.
        const WHOLE_NAME_BYTES: usize = 200;
        let mut names = self.file_system().read_dir(self.path()).during("list", self.path())?;
        names.retain(|name| {
            let parsed = partition_directory::parse_deleted(name).or_else(|| partition_directory::parse_future(name));
            parsed.is_some_and(|parsed| {
                let found = parsed.topic.as_str();
                found == topic || (found.len() >= WHOLE_NAME_BYTES && topic.starts_with(found))
            })
        });
        Ok(names.iter().map(|name| self.path().join(name)).collect())
    }
}
