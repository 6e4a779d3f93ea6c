//! Voids a log's entries, before the log is truncated or leaves its directory (JOURNAL-4).
//!
//! The records that stay are synced first. That goes by the log's path, because a log may be removed without being open.

use std::path::Path;
use std::sync::atomic::Ordering;

use journal::Sequence;
use types::{Offset, TopicIdPartition, TopicPartition};

use super::Journal;
use crate::atomic_file::{ignore_not_found, write_file_atomically};
use crate::file_names::{LOG, PARTITION_METADATA, parse_segment_file, segment_file};
use crate::file_system::OpenMode;
use crate::log_error::{LogError, StorageContext, ignore_passing};

impl Journal {
    /// Syncs all that the journal holds of one log, and fences it.
    pub(crate) fn fence_synced(&self, id: TopicIdPartition, directory: &Path) -> Result<(), LogError> {
        let held = self.ledger.lock().held(id);
        if let Some(held) = held {
            self.sync_log(directory, held.offsets.start)?;
            if held.offsets.start == Offset::ZERO {
                self.sync_directory()?;
            }
        }
        self.fence([id]);
        self.store_fences()
    }

    /// Fences logs that are about to be deleted or set aside. Their flushes must have ended. Entries that [await their
    /// replay](Self::awaits_replay) are lost. Blocks on the disk.
    ///
    /// A log is synced only if its topic relies on that, because a deletion shouldn't wait for the disk. A full disk must not prevent
    /// a deletion, so the fences may stay unstored until [`Self::store_fences`].
    ///
    /// # Errors
    /// `Storage` if the disk fails.
    pub fn release(&self, logs: &[(TopicIdPartition, &TopicPartition)]) -> Result<(), LogError> {
        let mut has_new_log = false;
        for (id, name) in logs {
            let held = self.ledger.lock().held(*id);
            if let Some(held) = held.filter(|held| held.is_promised) {
                self.sync_log(&self.health.path().join(name.to_string()), held.offsets.start)?;
                has_new_log |= held.offsets.start == Offset::ZERO;
            }
        }
        if has_new_log {
            self.sync_directory()?;
        }
        self.fence(logs.iter().map(|(id, _)| *id));
        ignore_passing(self.store_fences())
    }

    pub(super) fn fence(&self, logs: impl IntoIterator<Item = TopicIdPartition>) {
        for id in logs {
            self.found.lock().remove(&id);
            let mut ledger = self.ledger.lock();
            self.has_new_fence.fetch_or(ledger.fence(id), Ordering::AcqRel);
        }
    }

    /// Makes all fences durable. Call it before the directory gets a log, which an old entry of the same partition could continue.
    ///
    /// # Errors
    /// `Storage` if the disk fails or is full.
    pub fn store_fences(&self) -> Result<(), LogError> {
        // A running write may have taken the fence, and still fail.
        let _one = self.stored.lock();
        if self.has_new_fence.load(Ordering::Acquire) {
            self.write_head(0)?;
        }
        Ok(())
    }

    pub(super) fn store_head(&self) -> Result<(), LogError> {
        let _one = self.stored.lock();
        self.write_head(0).map(drop)
    }

    /// Writes the head without the `freed` oldest files, and returns its first sequence. The caller holds `stored`.
    pub(super) fn write_head(&self, freed: usize) -> Result<Sequence, LogError> {
        let (ledger, path) = (self.ledger.lock(), self.head_path());
        let (head, had_new_fence) = (
            ledger.head_without(freed),
            self.has_new_fence.swap(false, Ordering::AcqRel),
        );
        drop(ledger);
        let written = write_file_atomically(&*self.guarded, &path, &head.encode()).during("write", &path);
        written.inspect_err(|_| _ = self.has_new_fence.fetch_or(had_new_fence, Ordering::AcqRel))?;
        self.has_head.store(true, Ordering::Release);
        Ok(head.first)
    }

    /// Syncs the segments with the offsets from `from` on. Only a log's first segment can have entries without having been synced.
    ///
    /// # Errors
    /// `Storage` if the disk fails.
    pub fn sync_log(&self, directory: &Path, from: Offset) -> Result<(), LogError> {
        let sync = |path: &Path| {
            let file = self.guarded.open(path, OpenMode::READ_WRITE);
            ignore_not_found(file.and_then(|file| file.sync_data())).during("sync", path)
        };
        let names = match self.guarded.read_dir(directory).during("list", directory) {
            Err(error) if error.is_not_found() => return Ok(()),
            names => names?,
        };
        for base_offset in names.iter().rev().filter_map(|name| parse_segment_file(name, LOG)) {
            sync(&segment_file(directory, base_offset, LOG))?;
            if base_offset <= from {
                break;
            }
        }
        if from == Offset::ZERO {
            sync(&directory.join(PARTITION_METADATA))?;
            self.guarded.sync_dir(directory).during("sync", directory)?;
        }
        Ok(())
    }

    pub(super) fn sync_directory(&self) -> Result<(), LogError> {
        let path = self.health.path();
        self.guarded.sync_dir(path).during("sync", path)
    }
}
