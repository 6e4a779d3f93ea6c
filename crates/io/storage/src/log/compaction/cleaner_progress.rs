//! How far a log is compacted.
//!
//! ```text
//! | clean: a key at most once | dirty: not compacted yet |
//! ^ log start                 ^ first dirty offset       ^ log end
//! ```

use types::Offset;

/// How far a log is compacted, and whether that progress may be checkpointed.
#[derive(Debug)]
pub(crate) struct CleanerProgress {
    first_dirty: Offset,
    /// How many times files in the log's directory had been created, renamed or removed when the last compaction pass
    /// ended. `first_dirty` may be checkpointed only after a directory sync has covered these changes (CLEAN-6).
    names_version: u64,
    /// Counts installed compacted segments. Log copies and timestamp look-ups run outside the log's lock, and use this
    /// count to detect a compaction.
    installed: u64,
}

impl CleanerProgress {
    pub(crate) fn new(log_start_offset: Offset) -> Self {
        Self {
            first_dirty: log_start_offset,
            names_version: 0,
            installed: 0,
        }
    }

    /// The first offset that isn't compacted. It may be below the log start, because retention doesn't update it.
    pub(crate) fn first_dirty(&self) -> Offset {
        self.first_dirty
    }

    pub(crate) fn set_first_dirty(&mut self, offset: Offset) {
        self.first_dirty = offset;
    }

    pub(crate) fn names_version(&self) -> u64 {
        self.names_version
    }

    pub(crate) fn installed(&self) -> u64 {
        self.installed
    }

    pub(crate) fn on_installed(&mut self) {
        self.installed += 1;
    }

    /// Records that a compaction pass has ended at `end`. Its renames are durable once a directory sync has covered
    /// `names_version`.
    pub(crate) fn on_cleaned(&mut self, end: Offset, names_version: u64) {
        self.first_dirty = self.first_dirty.max(end);
        self.names_version = names_version;
    }

    pub(crate) fn on_truncated(&mut self, log_end_offset: Offset) {
        self.first_dirty = self.first_dirty.min(log_end_offset);
    }
}
