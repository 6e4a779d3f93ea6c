//! The page at the end of a log, which an append reads from the disk if it has left the page cache.

use types::Offset;

use crate::file_names::LOG;
use crate::log::Log;
use crate::log_files::LogFiles;

/// The last byte of a log. It is used outside the log's lock, and does no harm if the log has changed since.
#[derive(Debug)]
pub struct LastPage {
    files: LogFiles,
    segment: Offset,
    position: u64,
}

impl LastPage {
    /// Starts to read the page, unless it is cached. Blocks only while the disk's queue is full.
    pub fn prefetch(&self) {
        let path = self.files.path(self.segment, LOG);
        self.files.fs().prefetch(&path, self.position);
    }
}

impl Log {
    /// The page that the next append will extend. `None` if the active segment is empty.
    #[must_use]
    pub fn last_page(&self) -> Option<LastPage> {
        let active = self.segments.active();
        Some(LastPage {
            position: active.size_bytes.checked_sub(1)?,
            files: self.files.clone(),
            segment: active.base_offset,
        })
    }
}
