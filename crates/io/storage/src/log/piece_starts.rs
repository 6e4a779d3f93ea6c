//! Divides a segment into pieces, by its offset index.
//!
//! A piece starts with the first indexed batch in each cell of [`PIECE_BYTES`]. That depends on the file alone, so all readers
//! find the same pieces and can share them. The entries aren't checked here, so a piece fails unless its batches agree with them.

use std::io;
use std::ops::Range;

use types::Offset;

use crate::file_names::INDEX;
use crate::file_system::OpenMode;
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::sparse_index::{decode_all, search};
use crate::segment::{IndexEntry, OffsetEntry};

/// A piece of this size stays in the CPU's cache from its read until its write. Four of them fit into the 1 MiB that consumers
/// fetch from a partition by default, also if the last batch reaches into the next cell.
pub(super) const PIECE_BYTES: u64 = 250 << 10;
/// One look at the index finds this many pieces, which take 2 KiB of memory and cover more than 60 MiB.
const STARTS_MAX: usize = 256;
/// The number of index entries in one read of the file.
const CHUNK_ENTRIES: u64 = 4096;

/// The pieces of a part of one segment.
#[derive(Debug)]
pub(super) struct PieceStarts {
    segment: Offset,
    /// The position after which the pieces start.
    from: u64,
    starts: Vec<OffsetEntry>,
    /// Whether no further piece starts among the first `index_entries` entries of the file.
    is_complete: bool,
    index_entries: Option<u64>,
}

impl PieceStarts {
    /// Reads the index from position `from` of the segment on. Blocks on the disk. `index_entries` is the number of valid
    /// entries in the file, or `None` for all.
    pub(super) fn read(
        files: &LogFiles,
        segment: Offset,
        from: u64,
        index_entries: Option<u64>,
    ) -> Result<Self, LogError> {
        let mut found = Self {
            segment,
            from,
            starts: Vec::new(),
            is_complete: true,
            index_entries,
        };
        let path = files.path(segment, INDEX);
        let file = match files.fs().open(&path, OpenMode::READ) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(found),
            file => file.during("open", &path)?,
        };
        let entry_bytes = OffsetEntry::BYTES as u64;
        let end = (file.len().during("stat", &path)? / entry_bytes).min(index_entries.unwrap_or(u64::MAX));
        let is_before = |entry: OffsetEntry| u64::from(entry.position) <= from;
        let (first, _) = search(file.as_ref(), end, is_before).during("read", &path)?;
        let mut chunk = Vec::new();
        for at in (first..end).step_by(CHUNK_ENTRIES as usize) {
            chunk.resize(((end - at).min(CHUNK_ENTRIES) * entry_bytes) as usize, 0);
            let read = file.read_at(&mut chunk, at * entry_bytes).during("read", &path)?;
            chunk.truncate(read);
            let last = found.starts.last().map_or(from, |last| last.position.into());
            found.starts.extend(piece_starts(last, decode_all(&chunk)));
            if found.starts.len() > STARTS_MAX {
                found.starts.truncate(STARTS_MAX);
                found.is_complete = false;
                break;
            }
        }
        found.starts.shrink_to_fit();
        Ok(found)
    }

    /// Whether it knows all pieces that the index file has for `bytes` of the segment.
    pub(super) fn covers(&self, segment: Offset, bytes: &Range<u64>, index_entries: Option<u64>) -> bool {
        let is_past = |last: &OffsetEntry| u64::from(last.position) >= bytes.end;
        self.segment == segment
            && self.from <= bytes.start
            && (self.reaches_end(index_entries) || self.starts.last().is_some_and(is_past))
    }

    /// Whether it reaches the end of an index file that has `index_entries`.
    pub(super) fn reaches_end(&self, index_entries: Option<u64>) -> bool {
        self.is_complete && self.index_entries == index_entries
    }

    pub(super) fn after(&self, position: u64) -> &[OffsetEntry] {
        let before = self
            .starts
            .partition_point(|start| u64::from(start.position) <= position);
        self.starts.get(before..).unwrap_or_default()
    }
}

/// Those of `entries` that start a piece after the one that has `position`.
pub(super) fn piece_starts(
    position: u64,
    entries: impl IntoIterator<Item = OffsetEntry>,
) -> impl Iterator<Item = OffsetEntry> {
    let mut last_cell = position / PIECE_BYTES;
    entries.into_iter().filter(move |entry| {
        let cell = u64::from(entry.position) / PIECE_BYTES;
        let is_new = cell > last_cell;
        last_cell = last_cell.max(cell);
        is_new
    })
}
