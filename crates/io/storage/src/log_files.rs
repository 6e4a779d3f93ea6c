//! Where the files of one log are: its directory, and the file system of that directory.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use types::Offset;

use crate::atomic_file::ignore_not_found;
use crate::file_names::{ACTIVE_CHECKSUMS, CLEANED, LOG, SEGMENT_FILES, segment_file};
use crate::file_system::{File, FileSystem, OpenMode};
use crate::log_error::{LogError, StorageContext};
use crate::suspect_segments::SuspectSegments;

/// A log's directory and file system. Clones are cheap, so each read or flush keeps its own for work outside the log's
/// lock.
#[derive(Debug, Clone)]
pub(crate) struct LogFiles {
    file_system: Arc<dyn FileSystem>,
    directory: Arc<Path>,
    suspects: Arc<SuspectSegments>,
}

impl LogFiles {
    pub(crate) fn new(file_system: Arc<dyn FileSystem>, directory: &Path) -> Self {
        Self {
            file_system,
            directory: directory.into(),
            suspects: Arc::default(),
        }
    }

    /// The same files, reached through another file system.
    pub(crate) fn on(&self, file_system: Arc<dyn FileSystem>) -> Self {
        Self {
            file_system,
            ..self.clone()
        }
    }

    pub(crate) fn fs(&self) -> &dyn FileSystem {
        &*self.file_system
    }

    pub(crate) fn shared_fs(&self) -> Arc<dyn FileSystem> {
        Arc::clone(&self.file_system)
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// The segments whose indexes await a check.
    pub(crate) fn suspects(&self) -> &SuspectSegments {
        &self.suspects
    }

    /// The path of a segment's file.
    pub(crate) fn path(&self, base_offset: Offset, suffix: &str) -> PathBuf {
        segment_file(&self.directory, base_offset, suffix)
    }

    /// The path of a compacted segment's file before it is installed: `<20 digits>.<suffix>.cleaned`.
    pub(crate) fn cleaned_path(&self, base_offset: Offset, suffix: &str) -> PathBuf {
        self.path(base_offset, &format!("{suffix}.{CLEANED}"))
    }

    /// Opens a segment's `.log` for reading.
    pub(crate) fn open_log(&self, base_offset: Offset) -> Result<Arc<dyn File>, LogError> {
        let path = self.path(base_offset, LOG);
        self.file_system.open(&path, OpenMode::READ).during("open", &path)
    }

    /// Lists the file names in the log's directory.
    pub(crate) fn names(&self) -> Result<Vec<String>, LogError> {
        self.file_system
            .read_dir(&self.directory)
            .during("list", &self.directory)
    }

    /// Syncs the log's directory, so that creations, renames and removals of files are durable.
    pub(crate) fn sync_names(&self) -> Result<(), LogError> {
        self.file_system
            .sync_dir(&self.directory)
            .during("sync", &self.directory)
    }

    /// Removes a file. A missing file isn't an error.
    pub(crate) fn remove(&self, path: &Path) -> Result<(), LogError> {
        ignore_not_found(self.file_system.remove_file(path)).during("remove", path)
    }

    /// Removes the evidence of an active segment that the log has lost or removed.
    pub(crate) fn forget_active_evidence(&self) -> Result<(), LogError> {
        self.remove(&self.directory.join(ACTIVE_CHECKSUMS))
    }

    /// Removes the files of a segment. The `.log` is removed first. If a crash then leaves the indexes behind, startup
    /// removes them.
    pub(crate) fn remove_segment(&self, base_offset: Offset) -> Result<(), LogError> {
        for suffix in SEGMENT_FILES {
            self.remove(&self.path(base_offset, suffix))?;
        }
        Ok(())
    }
}
