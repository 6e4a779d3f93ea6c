//! The file `klamm.volume`, which names the volume on which a directory was last in use.
//!
//! A volume that was made from a snapshot has the same files and creation times as the original after a power cut. Only the
//! block device is another one. Earlier releases ignore the file.

use std::io;
use std::path::Path;

use crate::atomic_file::{read_file, write_file_atomically};
use crate::file_system::FileSystem;

const FILE_NAME: &str = "klamm.volume";

/// A directory, and the id of the volume that it is on now.
#[derive(Debug)]
pub struct HomeVolume<'a> {
    files: &'a dyn FileSystem,
    directory: &'a Path,
    id: Option<String>,
}

impl<'a> HomeVolume<'a> {
    /// Asks the system for the volume of `directory`.
    #[must_use]
    pub fn of(files: &'a dyn FileSystem, directory: &'a Path) -> Self {
        let id = files.volume_id(directory).map(|id| format!("{id}\n"));
        Self { files, directory, id }
    }

    /// Whether the directory was last in use on another volume. False if either volume is unknown.
    ///
    /// # Errors
    /// The disk's error.
    pub fn has_changed(&self) -> io::Result<bool> {
        let (Some(id), Some(stored)) = (&self.id, self.stored()?) else {
            return Ok(false);
        };
        Ok(stored != id.as_bytes())
    }

    /// Durably stores the current volume.
    ///
    /// # Errors
    /// The disk's error.
    pub fn claim(&self) -> io::Result<()> {
        match &self.id {
            Some(id) if self.stored()?.as_deref() != Some(id.as_bytes()) => {
                write_file_atomically(self.files, &self.directory.join(FILE_NAME), id.as_bytes())
            }
            Some(_) | None => Ok(()),
        }
    }

    fn stored(&self) -> io::Result<Option<Vec<u8>>> {
        read_file(self.files, &self.directory.join(FILE_NAME))
    }
}
