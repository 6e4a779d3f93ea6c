//! The indexes of the active segment, which keep their newest entries in memory. This module also searches index files.
//!
//! Entries are written in groups, and no acknowledgement to a producer waits for an index to be synced. After an
//! unclean shutdown, recovery rebuilds the entries past the recovery point.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, BufMut};

use crate::atomic_file::ignore_not_found;
use crate::file_names::beside_log;
use crate::file_system::{File, FileSystem, OpenMode};
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::segment::checksums::Checksum;
use crate::segment::index_entry::IndexEntry;
use crate::segment::summary::{get_sized, put_sized};

/// Maximum number of index entries that are held in memory before they are written to the file. 64 offset index entries
/// use half a KiB, and cover 256 KiB of log at Kafka's default `index.interval.bytes`.
const MAX_PENDING: usize = 64;

/// The offset index or the time index of the active segment.
#[derive(Debug, Clone)]
pub(crate) struct SparseIndex<E> {
    /// The segment's `.log`, after which the index file is named.
    log: Arc<Path>,
    /// Number of entries that are written to the index file.
    written: u64,
    /// The checksum of the written entries. It is computed from memory, so it reveals later damage to the file.
    written_checksum: Checksum,
    pending: Vec<E>,
    last: Option<E>,
}

impl<E: IndexEntry> SparseIndex<E> {
    /// An index without entries, whose file is empty or missing.
    pub(crate) fn empty(log: Arc<Path>) -> Self {
        Self {
            log,
            written: 0,
            written_checksum: Checksum::default(),
            pending: Vec::new(),
            last: None,
        }
    }

    /// An index whose `entries` are all pending.
    pub(crate) fn in_memory(log: Arc<Path>, entries: Vec<E>) -> Self {
        Self {
            last: entries.last().copied(),
            pending: entries,
            ..Self::empty(log)
        }
    }

    /// Adds the index's state to a log's summary.
    pub(super) fn summarise(&self, out: &mut Vec<u8>) {
        out.put_u64(self.written_checksum.bytes);
        out.put_u32(self.written_checksum.crc);
        put_sized(out, &self.pending_bytes());
        put_sized(out, &encode_all(self.last.as_slice()));
    }

    pub(super) fn from_summary(log: Arc<Path>, bytes: &mut &[u8]) -> Option<Self> {
        let written_checksum = Checksum {
            bytes: bytes.try_get_u64().ok()?,
            crc: bytes.try_get_u32().ok()?,
        };
        Some(Self {
            written: written_checksum.bytes / E::BYTES as u64,
            written_checksum,
            pending: get_sized(bytes)?
                .chunks(E::BYTES)
                .map(E::decode)
                .collect::<Option<_>>()?,
            last: E::decode(get_sized(bytes)?),
            ..Self::empty(log)
        })
    }

    /// Follows the `.log` to another path.
    pub(crate) fn relocate(&mut self, log: Arc<Path>) {
        self.log = log;
    }

    /// Opens an index file and loads its entries. It truncates the file at the first entry whose key doesn't rise, or
    /// that `keep` rejects.
    pub(crate) fn reopen(
        file_system: &dyn FileSystem,
        log: Arc<Path>,
        mut keep: impl FnMut(E) -> bool,
    ) -> Result<(Self, Vec<E>), LogError> {
        let path = beside_log(&log, E::SUFFIX);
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
        let mut index = Self::empty(log);
        index.cut(file_system, &entries, content.len())?;
        Ok((index, entries))
    }

    fn cut(&mut self, file_system: &dyn FileSystem, entries: &[E], file_bytes: usize) -> Result<(), LogError> {
        self.written = entries.len() as u64;
        self.written_checksum = Checksum::of(&encode_all(entries));
        self.last = entries.last().copied();
        self.pending.clear();
        let kept_bytes = entries.len() * E::BYTES;
        if kept_bytes != file_bytes {
            let path = beside_log(&self.log, E::SUFFIX);
            let file = file_system.open(&path, OpenMode::CREATE).during("open", &path)?;
            file.set_len(kept_bytes as u64).during("truncate", &path)?;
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
    pub(crate) fn append(&mut self, entry: E) {
        if self.last.is_none_or(|last| last.key() < entry.key()) {
            self.pending.push(entry);
            self.last = Some(entry);
        }
    }

    /// Whether so many entries are pending that they should be written.
    pub(crate) fn is_due(&self) -> bool {
        self.pending.len() >= MAX_PENDING
    }

    /// Writes the pending entries if they are due. A full disk is no error. The entries then stay in memory, and the next
    /// write overwrites any partly written one.
    pub(crate) fn write_if_due(&mut self, file_system: &dyn FileSystem) -> Result<(), LogError> {
        if self.is_due() {
            ignore_passing(self.write_pending(file_system))?;
        }
        Ok(())
    }

    /// Removes what the file has behind the written entries.
    pub(crate) fn trim_file(&self, file_system: &dyn FileSystem) -> Result<(), LogError> {
        let (path, bytes) = (beside_log(&self.log, E::SUFFIX), self.written_checksum.bytes);
        let trim = |file: Arc<dyn File>| {
            if file.len()? > bytes {
                file.set_len(bytes)
            } else {
                Ok(())
            }
        };
        ignore_not_found(file_system.open(&path, OpenMode::READ_WRITE).and_then(trim)).during("truncate", &path)
    }

    /// Appends the pending entries to the file. Creates the file even when there are none.
    pub(crate) fn write_pending(&mut self, file_system: &dyn FileSystem) -> Result<(), LogError> {
        if self.pending.is_empty() && self.written > 0 {
            return Ok(());
        }
        self.pending_write().run(file_system)?;
        self.on_written();
        Ok(())
    }

    /// The write that appends the pending entries to the file.
    pub(crate) fn pending_write(&self) -> IndexWrite {
        IndexWrite {
            path: beside_log(&self.log, E::SUFFIX),
            position: self.written_checksum.bytes,
            bytes: self.pending_bytes(),
        }
    }

    pub(crate) fn pending(&self) -> &[E] {
        &self.pending
    }

    pub(crate) fn pending_bytes(&self) -> Vec<u8> {
        encode_all(&self.pending)
    }

    /// Notes that the file holds the pending entries now.
    pub(crate) fn on_written(&mut self) {
        self.on_written_up_to(usize::MAX);
    }

    /// Notes that the file holds the first `count` pending entries.
    pub(crate) fn on_written_up_to(&mut self, count: usize) {
        let rest = self.pending.split_off(count.min(self.pending.len()));
        self.written_checksum = self.checksum();
        self.written += self.pending.len() as u64;
        self.pending = rest;
    }

    /// The checksum that the file has once the pending entries are written.
    pub(crate) fn checksum(&self) -> Checksum {
        self.written_checksum.extended(&self.pending_bytes())
    }

    pub(crate) fn written_checksum(&self) -> Checksum {
        self.written_checksum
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
}

/// Entries that are still to be written to an index file. Writing them twice is harmless.
#[derive(Debug)]
pub(crate) struct IndexWrite {
    pub(crate) path: PathBuf,
    position: u64,
    bytes: Vec<u8>,
}

impl IndexWrite {
    /// Writes the entries, and returns the open file. Creates the file even when there are none.
    pub(crate) fn run(&self, file_system: &dyn FileSystem) -> Result<Arc<dyn File>, LogError> {
        let path = &self.path;
        let file = file_system.open(path, OpenMode::CREATE).during("open", path)?;
        file.write_all_at(&self.bytes, self.position).during("write", path)?;
        Ok(file)
    }
}

fn encode_all<E: IndexEntry>(entries: &[E]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(entries.len() * E::BYTES);
    for entry in entries {
        entry.encode(&mut bytes);
    }
    bytes
}

/// The entries in the content of an index file.
pub(crate) fn decode_all<E: IndexEntry>(content: &[u8]) -> Vec<E> {
    content.chunks_exact(E::BYTES).filter_map(E::decode).collect()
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
    let entries = entries.map_or(in_file, |entries| entries.min(in_file));
    let (_, found) = search(file.as_ref(), entries, |entry: E| entry.key() <= key).during("read", path)?;
    Ok(found)
}

/// Counts the leading entries of an index file for which `is_before` holds. Also returns the last of them.
pub(crate) fn search<E: IndexEntry>(
    file: &dyn File,
    entries: u64,
    is_before: impl Fn(E) -> bool,
) -> io::Result<(u64, Option<E>)> {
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
            Some(entry) if is_before(entry) => {
                found = Some(entry);
                low = middle + 1;
            }
            _ => high = middle,
        }
    }
    Ok((low, found))
}
