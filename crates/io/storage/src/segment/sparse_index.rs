//! The indexes of the active segment, which keep their newest entries in memory. This module also searches index files.
//!
//! Entries are written in groups, and no acknowledgement to a producer waits for an index to be synced. After an
//! unclean shutdown, recovery rebuilds the entries past the recovery point.

use std::io;
use std::path::{Path, PathBuf};

use crate::file_system::{File, FileSystem, OpenMode};
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::segment::index_entry::IndexEntry;

/// Maximum number of index entries that are held in memory before they are written to the file. 64 offset index entries
/// use half a KiB, and cover 256 KiB of log at Kafka's default `index.interval.bytes`.
const MAX_PENDING: usize = 64;

/// The offset index or the time index of the active segment.
#[derive(Debug, Clone)]
pub(crate) struct SparseIndex<E> {
    path: PathBuf,
    /// Number of entries that are written to the index file.
    written: u64,
    pending: Vec<E>,
    last: Option<E>,
}

impl<E: IndexEntry> SparseIndex<E> {
    /// An index without entries, whose file is empty or missing.
    pub(crate) fn empty(path: PathBuf) -> Self {
        Self {
            path,
            written: 0,
            pending: Vec::new(),
            last: None,
        }
    }

    /// Changes the path of the index file.
    pub(crate) fn relocate(&mut self, path: PathBuf) {
        self.path = path;
    }

    /// Opens an index file and loads its entries. It truncates the file at the first entry whose key doesn't rise, or
    /// that `keep` rejects.
    pub(crate) fn reopen(
        file_system: &dyn FileSystem,
        path: PathBuf,
        mut keep: impl FnMut(E) -> bool,
    ) -> Result<(Self, Vec<E>), LogError> {
        let content = crate::atomic_file::read_file(file_system, &path)
            .during("read", &path)?
            .unwrap_or_default();
        let mut entries: Vec<E> = Vec::new();
        for chunk in content.chunks_exact(E::BYTES) {
            let Some(entry) = E::decode(chunk) else { break };
            if entries.last().is_some_and(|last| last.key() >= entry.key()) || !keep(entry) {
                break;
            }
            entries.push(entry);
        }
        let mut index = Self::empty(path);
        index.cut(file_system, &entries, content.len())?;
        Ok((index, entries))
    }

    fn cut(&mut self, file_system: &dyn FileSystem, entries: &[E], file_bytes: usize) -> Result<(), LogError> {
        self.written = entries.len() as u64;
        self.last = entries.last().copied();
        self.pending.clear();
        let kept_bytes = entries.len() * E::BYTES;
        if kept_bytes != file_bytes {
            let file = file_system
                .open(&self.path, OpenMode::CREATE)
                .during("open", &self.path)?;
            file.set_len(kept_bytes as u64).during("truncate", &self.path)?;
        }
        Ok(())
    }

    /// Removes all entries, also from the file. A missing file isn't created, because there may be no room for it.
    pub(crate) fn reset(&mut self, file_system: &dyn FileSystem) -> Result<(), LogError> {
        let file_bytes = usize::try_from(self.written).unwrap_or(usize::MAX);
        self.cut(file_system, &[], file_bytes.saturating_mul(E::BYTES))
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        (self.written + self.pending.len() as u64) * E::BYTES as u64
    }

    /// Adds an entry. Does nothing if its key is at or below the last entry's key.
    pub(crate) fn append(&mut self, file_system: &dyn FileSystem, entry: E) -> Result<(), LogError> {
        if self.last.is_some_and(|last| last.key() >= entry.key()) {
            return Ok(());
        }
        self.pending.push(entry);
        self.last = Some(entry);
        if self.pending.len() >= MAX_PENDING {
            // A full disk doesn't fail the append. The index entries stay in memory, and the next write overwrites any
            // partly written entry.
            ignore_passing(self.write_pending(file_system))?;
        }
        Ok(())
    }

    /// Appends the pending entries to the file. Creates the file even when there are none.
    pub(crate) fn write_pending(&mut self, file_system: &dyn FileSystem) -> Result<(), LogError> {
        if self.pending.is_empty() && self.written > 0 {
            return Ok(());
        }
        let mut bytes = Vec::with_capacity(self.pending.len() * E::BYTES);
        for entry in &self.pending {
            entry.encode(&mut bytes);
        }
        let file = file_system
            .open(&self.path, OpenMode::CREATE)
            .during("open", &self.path)?;
        file.write_all_at(&bytes, self.written * E::BYTES as u64)
            .during("write", &self.path)?;
        self.written += self.pending.len() as u64;
        self.pending = Vec::new();
        Ok(())
    }

    /// The last entry in memory with a key of at most `key`. If this returns `None`, search the file's first `written`
    /// entries.
    pub(crate) fn lookup_pending(&self, key: i64) -> Option<E> {
        let above = self.pending.partition_point(|entry| entry.key() <= key);
        self.pending.get(above.checked_sub(1)?).copied()
    }

    /// Number of entries that are written to the index file.
    pub(crate) fn written(&self) -> u64 {
        self.written
    }

    /// The last entry with a key of at most `key`.
    pub(crate) fn lookup(&self, file_system: &dyn FileSystem, key: i64) -> Result<Option<E>, LogError> {
        match self.lookup_pending(key) {
            Some(entry) => Ok(Some(entry)),
            None => lookup_file(file_system, &self.path, Some(self.written), key),
        }
    }
}

/// Finds the last entry with a key of at most `key` in an index file. If `entries` is set, only that many leading
/// entries are searched. A missing file has no entries. The caller must verify the entry against the batch in the
/// `.log` file.
pub(crate) fn lookup_file<E: IndexEntry>(
    file_system: &dyn FileSystem,
    path: &Path,
    entries: Option<u64>,
    key: i64,
) -> Result<Option<E>, LogError> {
    if entries == Some(0) {
        return Ok(None);
    }
    let file = match file_system.open(path, OpenMode::READ) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error).during("open", path),
    };
    let in_file = file.len().during("stat", path)? / E::BYTES as u64;
    search(
        file.as_ref(),
        entries.map_or(in_file, |entries| entries.min(in_file)),
        key,
    )
    .during("read", path)
}

/// The last entry of an index file.
pub(crate) fn last_in_file<E: IndexEntry>(file_system: &dyn FileSystem, path: &Path) -> Result<Option<E>, LogError> {
    lookup_file(file_system, path, None, i64::MAX)
}

fn search<E: IndexEntry>(file: &dyn File, entries: u64, key: i64) -> io::Result<Option<E>> {
    let mut buffer = [0_u8; 16];
    let mut entry_at = |at: u64| -> io::Result<Option<E>> {
        let Some(slot) = buffer.get_mut(..E::BYTES) else {
            return Ok(None);
        };
        let read = file.read_at(slot, at * E::BYTES as u64)?;
        Ok(if read == E::BYTES { E::decode(slot) } else { None })
    };
    let (mut low, mut high) = (0, entries);
    let mut found = None;
    while low < high {
        let middle = low + (high - low) / 2;
        match entry_at(middle)? {
            Some(entry) if entry.key() <= key => {
                found = Some(entry);
                low = middle + 1;
            }
            _ => high = middle,
        }
    }
    Ok(found)
}
