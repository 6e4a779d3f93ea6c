//! The file `klamm.neighbours`: the ids of the broker's other log directories that may hold logs, one on each line.
//!
//! A broker with one directory has no such file. Earlier releases ignore it.

use std::collections::BTreeSet;

use crate::atomic_file::{read_text_leniently, write_file_atomically};
use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory};

const FILE_NAME: &str = "klamm.neighbours";

impl LogDirectory {
    /// The stored ids, as text. A damaged one matches no directory, so the broker assumes that a disk is missing.
    ///
    /// # Errors
    /// `Storage` if the file can't be read.
    pub fn neighbours(&self) -> Result<BTreeSet<String>, DirectoryError> {
        let path = self.path().join(FILE_NAME);
        let text = read_text_leniently(self.file_system(), &path).during("read", &path)?;
        Ok(text.unwrap_or_default().lines().map(str::to_owned).collect())
    }

    /// Durably replaces the ids, if they have changed.
    ///
    /// # Errors
    /// `Storage` if the file can't be read, written or synced.
    pub fn write_neighbours(&self, ids: &BTreeSet<String>) -> Result<(), DirectoryError> {
        if self.neighbours()? == *ids {
            return Ok(());
        }
        let path = self.path().join(FILE_NAME);
        let text: String = ids.iter().flat_map(|id| [id, "\n"]).collect();
        write_file_atomically(self.file_system(), &path, text.as_bytes()).during("write", &path)
    }
}
