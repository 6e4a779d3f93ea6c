//! `.txnindex`: the aborted transactions whose markers are in the segment, in Kafka's 34-byte entries.
//!
//! A fetch response to a `read_committed` consumer lists the aborted transactions that overlap its records. Few
//! segments have aborted transactions, so the file is created only with its first entry. New entries are written by the
//! next flush or roll, not by the append. Recovery rebuilds the entries past the recovery point.

use std::ops::Range;
use std::path::Path;

use types::{Offset, ProducerId};

use crate::atomic_file::{read_file, write_file_atomically};
use crate::file_names::TXN_INDEX;
use crate::file_system::{FileSystem, OpenMode};
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;

const ENTRY_BYTES: usize = 34;

/// One aborted transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTransaction {
    /// The producer id of the aborted transaction.
    pub producer_id: ProducerId,
    /// The offset of the transaction's first record.
    pub first_offset: Offset,
    /// The offset of the transaction's abort marker.
    pub last_offset: Offset,
    /// The last stable offset after the marker was written.
    pub last_stable_offset: Offset,
}

impl AbortedTransaction {
    fn encode(&self) -> [u8; ENTRY_BYTES] {
        let mut bytes = [0; ENTRY_BYTES];
        let fields = [
            self.producer_id.0,
            self.first_offset.0,
            self.last_offset.0,
            self.last_stable_offset.0,
        ];
        for (slot, field) in bytes[2..].as_chunks_mut::<8>().0.iter_mut().zip(fields) {
            *slot = field.to_be_bytes();
        }
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (version, rest) = bytes.split_first_chunk::<2>()?;
        let mut fields = rest.as_chunks::<8>().0.iter().copied().map(i64::from_be_bytes);
        if i16::from_be_bytes(*version) != 0 {
            return None;
        }
        Some(Self {
            producer_id: ProducerId(fields.next()?),
            first_offset: Offset(fields.next()?),
            last_offset: Offset(fields.next()?),
            last_stable_offset: Offset(fields.next()?),
        })
        // Reject an impossible entry, such as the zeros that a power cut may leave.
        .filter(|entry| entry.first_offset < entry.last_offset)
    }
}

/// The entries of a `.txnindex`, up to the first invalid one. A missing file has none.
pub(crate) fn read(file_system: &dyn FileSystem, path: &Path) -> Result<Vec<AbortedTransaction>, LogError> {
    let content = read_file(file_system, path).during("read", path)?.unwrap_or_default();
    Ok(decode(&content))
}

/// The entries in `content`, up to the first invalid one.
pub(crate) fn decode(content: &[u8]) -> Vec<AbortedTransaction> {
    let entries = content.as_chunks::<ENTRY_BYTES>().0.iter();
    entries.map_while(|entry| AbortedTransaction::decode(entry)).collect()
}

/// The content of a `.txnindex` with these entries.
pub(crate) fn encode(entries: &[AbortedTransaction]) -> Vec<u8> {
    entries.iter().flat_map(AbortedTransaction::encode).collect()
}

/// Those of the sorted `entries` whose markers are in the range `markers`.
pub(crate) fn within(entries: &[AbortedTransaction], markers: Range<Offset>) -> &[AbortedTransaction] {
    let position = |offset| entries.partition_point(|entry| entry.last_offset < offset);
    entries
        .get(position(markers.start)..position(markers.end))
        .unwrap_or_default()
}

/// Writes `entries` after the file's first `existing` entries. If the file already contains some of `entries`, those
/// bytes aren't written again, because a torn write could damage entries that are already synced.
pub(crate) fn write(
    file_system: &dyn FileSystem,
    path: &Path,
    existing: usize,
    entries: &[AbortedTransaction],
) -> Result<(), LogError> {
    let bytes = encode(entries);
    let file = file_system.open(path, OpenMode::CREATE).during("open", path)?;
    let start = (existing * ENTRY_BYTES) as u64;
    let present = file.len().during("stat", path)?.saturating_sub(start);
    match usize::try_from(present).ok().and_then(|present| bytes.get(present..)) {
        None | Some([]) => Ok(()),
        Some(rest) => file.write_all_at(rest, start + present).during("write", path),
    }
}

/// Durably rewrites a segment's `.txnindex`, unless it holds the first `required` of `entries` and otherwise only the
/// ones that follow. Returns the number of entries in the file.
///
/// A temporary error, such as a full disk, only makes the segment a suspect. Fetches use the entries in memory, and the
/// next startup notices that the file doesn't match its checksum.
pub(crate) fn replace(
    files: &LogFiles,
    base_offset: Offset,
    entries: &[AbortedTransaction],
    required: usize,
) -> Result<usize, LogError> {
    let (path, content) = (files.path(base_offset, TXN_INDEX), encode(entries));
    let found = read_file(files.fs(), &path).during("read", &path)?.unwrap_or_default();
    let present = found.len() / ENTRY_BYTES;
    if content.starts_with(&found) && present >= required.min(entries.len()) {
        return Ok(present);
    }
    match write_file_atomically(files.fs(), &path, &content).during("write", &path) {
        Err(error) if error.is_passing() => {
            files.suspects().add(base_offset);
            Ok(0)
        }
        written => written.map(|()| entries.len()),
    }
}

/// Removes the entries whose marker is at `end` or above. Returns the remaining entries.
pub(crate) fn truncate(
    file_system: &dyn FileSystem,
    path: &Path,
    end: Offset,
) -> Result<Vec<AbortedTransaction>, LogError> {
    let mut entries = read(file_system, path)?;
    // Marker offsets must rise. An entry that breaks this order may be partly written, so remove it and all later ones.
    let mut previous = Offset::ZERO;
    let kept = entries
        .iter()
        .take_while(|entry| {
            std::mem::replace(&mut previous, entry.last_offset) < entry.last_offset && entry.last_offset < end
        })
        .count();
    entries.truncate(kept);
    if file_system.exists(path).during("stat", path)? {
        let file = file_system.open(path, OpenMode::READ_WRITE).during("open", path)?;
        file.set_len((kept * ENTRY_BYTES) as u64).during("truncate", path)?;
        // Sync the truncation, so that a power cut can't restore a removed entry. New records may be committed at that
        // entry's offsets, and `read_committed` consumers would skip them as aborted.
        file.sync_data().during("sync", path)?;
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_has_kafkas_bytes() {
        let entry = AbortedTransaction {
            producer_id: ProducerId(1),
            first_offset: Offset(2),
            last_offset: Offset(3),
            last_stable_offset: Offset(4),
        };
        let bytes = entry.encode();
        assert_eq!(bytes[..10], [0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
        assert_eq!(AbortedTransaction::decode(&bytes), Some(entry));
        assert_eq!(AbortedTransaction::decode(&bytes[..33]), None);
    }
}
