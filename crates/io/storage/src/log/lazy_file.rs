//! A segment's file that is opened by its first read. On a slow disk, opening a file blocks as long as reading it. So
//! no file may be opened under the log's lock, or on a thread of the async runtime.

use std::io;
use std::sync::{Arc, OnceLock};

use types::Offset;

use crate::file_names::{DELETED, LOG};
use crate::file_system::{File, OpenMode};
use crate::log::durability::FlushState;
use crate::log::read_cache::ReadCache;
use crate::log::read_only_file::ReadAt;
use crate::log_files::LogFiles;

/// A segment's file that is opened only by its first read.
#[derive(Debug)]
pub(crate) struct LazyFile {
    files: LogFiles,
    segment: Offset,
    /// The log's read cache, which keeps the opened file for later reads.
    cache: ReadCache,
    /// The log's flush state, which says whether the log still owns its directory.
    flushes: Arc<FlushState>,
    file: OnceLock<Arc<dyn File>>,
}

impl LazyFile {
    pub(crate) fn new(files: LogFiles, segment: Offset, cache: ReadCache, flushes: Arc<FlushState>) -> Self {
        Self {
            files,
            segment,
            cache,
            flushes,
            file: OnceLock::new(),
        }
    }

    fn file(&self) -> io::Result<&Arc<dyn File>> {
        if let Some(file) = self.file.get() {
            return Ok(file);
        }
        let open = |suffix: &str| {
            let path = self.files.path(self.segment, suffix);
            self.files.fs().open(&path, OpenMode::READ)
        };
        let (file, is_kept) = match open(LOG) {
            Ok(file) => (file, true),
            // Retention has renamed the segment's files to `.deleted`. They are kept for `file.delete.delay.ms`, so
            // that reads that began before the rename can finish.
            Err(error) if error.kind() == io::ErrorKind::NotFound => (open(&format!("{LOG}.{DELETED}"))?, false),
            Err(error) => return Err(error),
        };
        if self.flushes.is_given_up() {
            // The log no longer owns its directory, so the opened file may belong to a new topic of the same name
            // (FLUSH-4).
            return Err(io::ErrorKind::NotFound.into());
        }
        if is_kept {
            self.cache.keep_file(self.segment, &file);
        }
        Ok(self.file.get_or_init(|| file))
    }
}

impl ReadAt for LazyFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.file()?.read_at(buffer, position)
    }

    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        match self.file.get() {
            Some(file) => file.read_cached_at(length, position),
            None => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    fn len(&self) -> io::Result<u64> {
        self.file()?.len()
    }
}
