//! Loads the log at startup and checks every frame (an entry on disk). Damaged frames at the end that were never synced
//! are truncated. If a synced frame is damaged, loading fails (RAFT-4).
//!
//! The last frames may exist only in the page cache, because the process ended before their sync or because the sync
//! failed. After a failed sync, later syncs may succeed without writing the data. So these frames are written again,
//! synced and read back (RAFT-1).

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use storage::{File, FileSystem, OpenMode, rewrite};

use super::disk::segment_path;
use super::frame::{SEGMENT_HEADER_BYTES, check_segment_header, decode_entry, read_frame, was_durable};
use super::index::{LogIndex, Slot};
use crate::raft::files::reading::{invalid_data, read_bytes};
use crate::raft::files::slot_file::{about, not_stored, write_again};
use crate::raft::type_config::LogId;

/// The metadata log as it was read from its segment files at startup.
pub(super) struct Loaded {
    pub(super) index: LogIndex,
    pub(super) files: BTreeMap<u64, Arc<dyn File>>,
}

/// Values stored outside the segments, which prove which entries the log must contain. At startup, the segments are
/// checked against these values.
pub(super) struct Evidence {
    pub(super) purged: Option<LogId>,
    /// The log was synced up to this index at least.
    pub(super) synced_end: u64,
}

struct Loader<'a> {
    files: &'a dyn FileSystem,
    directory: &'a Path,
    evidence: &'a Evidence,
    index: LogIndex,
    /// Index of the last frame that was read, purged or not.
    last: Option<u64>,
}

pub(super) fn load(files: &dyn FileSystem, directory: &Path, evidence: &Evidence) -> io::Result<Loaded> {
    let mut numbers: Vec<u64> = files
        .read_dir(directory)?
        .iter()
        .filter_map(|name| name.strip_suffix(".raft").and_then(|number| number.parse().ok()))
        .collect();
    numbers.sort_unstable();
    let first = evidence.purged.as_ref().map_or(0, |purged| purged.index + 1);
    let index = LogIndex {
        first,
        cached_from: first,
        purged: evidence.purged,
        next_segment: numbers.last().map_or(0, |last| last + 1),
        ..LogIndex::default()
    };
    let mut loader = Loader {
        files,
        directory,
        evidence,
        index,
        last: None,
    };
    let mut opened = BTreeMap::new();
    for (at, &number) in numbers.iter().enumerate() {
        let is_last = at + 1 == numbers.len();
        if let Some((file, length)) = loader.segment(number, is_last)? {
            if is_last {
                loader.index.active = Some((number, length));
            }
            opened.insert(number, file);
        }
    }
    let end = loader.index.end();
    if end < evidence.synced_end {
        return Err(invalid_data(format!(
            "{}: the log ends at index {end}, but was synced up to index {}; {REMEDY}",
            directory.display(),
            evidence.synced_end
        )));
    }
    Ok(Loaded {
        index: loader.index,
        files: opened,
    })
}

const REMEDY: &str = "this disk lost acknowledged metadata: empty the metadata log directory `__cluster_metadata-0`, \
                      so that the node joins the quorum as a new voter and copies the metadata from the others";

impl Loader<'_> {
    fn damage(&self, segment: u64, offset: usize, what: &str) -> io::Error {
        let path = segment_path(self.directory, segment);
        invalid_data(format!("{} at offset {offset}: {what}; {REMEDY}", path.display()))
    }

    /// The index that the next frame must have.
    fn expected(&self) -> u64 {
        self.last.map_or(self.index.first, |last| last + 1)
    }

    /// Reads one segment. Removes it and returns `None` if it holds no entry that is still needed.
    fn segment(&mut self, number: u64, is_last: bool) -> io::Result<Option<(Arc<dyn File>, u64)>> {
        let path = segment_path(self.directory, number);
        let file = self.files.open(&path, OpenMode::READ_WRITE).map_err(about(&path))?;
        let bytes = read_bytes(file.as_ref(), 0, file.len()?)?;
        if let Err(what) = check_segment_header(&bytes) {
            // Frames are written to a segment only after its header was synced. So a damaged header is harmless only if
            // a crash interrupted the creation of the last segment.
            if !is_last || self.evidence.synced_end > self.expected() || was_durable(&bytes, self.expected()) {
                return Err(self.damage(number, 0, &what));
            }
            return self.remove(number);
        }
        let live_before = self.index.slots.len();
        let mut synced_end = 0;
        let mut at = usize::try_from(SEGMENT_HEADER_BYTES).unwrap_or_default();
        while at < bytes.len() {
            let frame = match read_frame(&bytes.slice(at..)) {
                Ok(frame) => frame,
                Err(what) => {
                    let lost = self.expected();
                    let synced = lost < self.evidence.synced_end || was_durable(&bytes.slice(at..), lost);
                    if synced || !is_last {
                        return Err(self.damage(number, at, what));
                    }
                    tracing::warn!(file = %path.display(), byte_position = at, first_truncated_index = lost,
                        damage = what, "truncating the metadata log's damaged, unsynced end");
                    file.set_len(at as u64)?;
                    file.sync_data()?;
                    break;
                }
            };
            self.frame(number, at, &frame)?;
            at += frame.frame_bytes;
            synced_end = frame.durable;
        }
        if self.index.slots.len() == live_before {
            drop(file);
            return self.remove(number);
        }
        if is_last {
            // A segment is created only after the previous one was synced. So only the last one can have unsynced
            // frames.
            let unsynced = self.index.slot(synced_end.max(self.index.first));
            let from = unsynced
                .filter(|slot| slot.segment == number)
                .map_or(SEGMENT_HEADER_BYTES, |slot| slot.position);
            let tail = usize::try_from(from).ok().and_then(|from| bytes.get(from..at));
            write_again(|| rewrite(file.as_ref(), from..at as u64))?;
            if read_bytes(file.as_ref(), from, at as u64 - from)? != tail.unwrap_or_default() {
                return Err(not_stored(&path));
            }
        }
        Ok(Some((file, at as u64)))
    }

    fn frame(&mut self, segment: u64, at: usize, frame: &super::frame::Frame) -> io::Result<()> {
        let follows = self.last.is_none_or(|last| frame.index == last + 1);
        let resumes = frame.index == self.index.first && self.index.slots.is_empty();
        if !(follows || resumes) || frame.index > self.index.end() {
            let what = format!("found entry {} instead of entry {}", frame.index, self.expected());
            return Err(self.damage(segment, at, &what));
        }
        self.last = Some(frame.index);
        if frame.index < self.index.first {
            return Ok(());
        }
        let entry = decode_entry(frame.entry.clone()).map_err(|error| self.damage(segment, at, &error.to_string()))?;
        if entry.log_id.index != frame.index {
            return Err(self.damage(segment, at, "the indexes of frame and entry differ"));
        }
        self.index.push(Slot {
            term: entry.log_id.leader_id.term,
            segment,
            position: at as u64,
            frame_bytes: frame.frame_bytes as u64,
            cached: None,
        });
        Ok(())
    }

    fn remove(&self, number: u64) -> io::Result<Option<(Arc<dyn File>, u64)>> {
        self.files.remove_file(&segment_path(self.directory, number))?;
        self.files.sync_dir(self.directory)?;
        Ok(None)
    }
}
