//! The file `origin`, which shows whether the metadata log directory is a copy.
//!
//! The file contains its own creation time. `cp`, `rsync` and `tar` copy the content, but not that time. The node
//! creates the file anew from time to time, so an older copy is also recognised after it was written over the existing files. A snapshot
//! of a whole volume keeps the time, and is recognised by its other block device. Earlier releases ignore the file.
//!
//! A copy also gets the empty file `clone`, which stays until the cluster is known to have its own generation in the bucket.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use storage::{FileSystem, HomeVolume, OpenMode, is_full, read_file, write_file_atomically};

use super::slot_file::about;

const FILE_NAME: &str = "origin";
const CLONE_NAME: &str = "clone";
/// The name under which [`write_file_atomically`] prepares the file.
const TEMPORARY_NAME: &str = "origin.tmp";

/// The file `origin` of one directory.
#[derive(Debug)]
pub(crate) struct Origin {
    files: Arc<dyn FileSystem>,
    directory: PathBuf,
}

impl Origin {
    pub(crate) fn of(files: &Arc<dyn FileSystem>, directory: &Path) -> Self {
        Self {
            files: Arc::clone(files),
            directory: directory.to_owned(),
        }
    }

    /// Whether the directory is a copy. A damaged file counts as a copy, and a missing file doesn't.
    pub(crate) fn is_copy(&self) -> io::Result<bool> {
        let path = self.directory.join(FILE_NAME);
        let Some(content) = read_file(self.files.as_ref(), &path).map_err(about(&path))? else {
            return Ok(false);
        };
        let is_snapshot = self.volume().has_changed().map_err(about(&self.directory))?;
        Ok(is_snapshot || self.creation_time(&path)?.is_some_and(|own| own.as_bytes() != content))
    }

    /// Marks the directory as the original. On a full disk the old file stays.
    pub(crate) fn claim(&self) -> io::Result<()> {
        match self.write() {
            Err(error) if is_full(&error) => Ok(()),
            written => written.map_err(about(&self.directory.join(FILE_NAME))),
        }
    }

    /// Durably notes that the directory may belong to a clone. On a full disk, the directory also stays a copy.
    pub(crate) fn mark_clone(&self) -> io::Result<()> {
        let path = self.directory.join(CLONE_NAME);
        match write_file_atomically(self.files.as_ref(), &path, &[]) {
            Err(error) if is_full(&error) => Ok(()),
            written => written.map_err(about(&path)),
        }
    }

    pub(crate) fn has_clone_mark(&self) -> io::Result<bool> {
        let path = self.directory.join(CLONE_NAME);
        self.files.exists(&path).map_err(about(&path))
    }

    pub(crate) fn remove_clone_mark(&self) -> io::Result<()> {
        let path = self.directory.join(CLONE_NAME);
        let removed = self.files.remove_file(&path);
        match removed.and_then(|()| self.files.sync_dir(&self.directory)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound || is_full(&error) => Ok(()),
            removed => removed.map_err(about(&path)),
        }
    }

    fn write(&self) -> io::Result<()> {
        let temporary = self.directory.join(TEMPORARY_NAME);
        drop(self.files.open(&temporary, OpenMode::CREATE)?);
        let content = self.creation_time(&temporary)?.unwrap_or_default();
        write_file_atomically(self.files.as_ref(), &self.directory.join(FILE_NAME), content.as_bytes())?;
        self.volume().claim()
    }

    fn volume(&self) -> HomeVolume<'_> {
        HomeVolume::of(self.files.as_ref(), &self.directory)
    }

    /// The time as a line of text. `None` if the file system records none.
    fn creation_time(&self, path: &Path) -> io::Result<Option<String>> {
        let created = self.files.file_stat(path)?.created_ns;
        Ok(created.map(|created| format!("{created}\n")))
    }
}
