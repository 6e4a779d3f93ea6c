//! The file `klamm.metadata`: the newest cluster metadata that the broker has acted on. The next process shows it to the
//! controller, which notices if the quorum has lost that metadata (promise KEEP).
//!
//! The file changes with all metadata, so it has a fixed length and is overwritten in place. A damaged file counts as
//! missing.

use super::set_aside::{with_checksum, without_checksum};
use crate::atomic_file::read_text_leniently;
use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory};
use crate::file_system::OpenMode;
use crate::rewrite::drop_small_file;

const FILE_NAME: &str = "klamm.metadata";

/// The end of the metadata that a broker has seen.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SeenMetadata {
    /// The metadata offset.
    pub offset: i64,
    /// The last mark that an active controller wrote, or 0.
    pub mark: u64,
    /// The first producer id that wasn't allocated.
    pub next_producer_id: i64,
}

impl SeenMetadata {
    fn encode(self) -> String {
        with_checksum(&format!(
            "offset={:020}\nmark={:020}\nnext.producer.id={:020}\n",
            self.offset, self.mark, self.next_producer_id
        ))
    }

    fn decode(text: &str) -> Option<Self> {
        let mut lines = without_checksum(text)?.lines();
        Some(Self {
            offset: lines.next()?.strip_prefix("offset=")?.parse().ok()?,
            mark: lines.next()?.strip_prefix("mark=")?.parse().ok()?,
            next_producer_id: lines.next()?.strip_prefix("next.producer.id=")?.parse().ok()?,
        })
    }
}

impl LogDirectory {
    /// Reads `klamm.metadata`. `None` if the file is missing or damaged.
    ///
    /// # Errors
    /// `Storage` if the file can't be read.
    pub fn read_seen_metadata(&self) -> Result<Option<SeenMetadata>, DirectoryError> {
        let path = self.path().join(FILE_NAME);
        let text = read_text_leniently(self.file_system(), &path).during("read", &path)?;
        if text.is_some() {
            // The last sync may have failed, and the next write goes to the same bytes.
            let file = self.file_system().open(&path, OpenMode::READ).during("open", &path)?;
            drop_small_file(&*file).during("read", &path)?;
        }
        Ok(text.as_deref().and_then(SeenMetadata::decode))
    }

    /// Writes and syncs `klamm.metadata`. The next checkpoint makes the name of a new file durable.
    ///
    /// # Errors
    /// `Storage` if the file can't be written or synced.
    pub fn write_seen_metadata(&self, seen: SeenMetadata) -> Result<(), DirectoryError> {
        let (path, text) = (self.path().join(FILE_NAME), seen.encode());
        let file = self.file_system().open(&path, OpenMode::CREATE).during("open", &path)?;
        file.write_all_at(text.as_bytes(), 0).during("write", &path)?;
        if file.len().during("stat", &path)? > text.len() as u64 {
            file.set_len(text.len() as u64).during("truncate", &path)?;
        }
        file.sync_data().during("sync", &path)
    }
}
