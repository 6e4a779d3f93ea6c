//! How far a log is compacted.
//!
//! ```text
//! | clean: a key at most once | dirty: not compacted yet |
//! ^ log start                 ^ first dirty offset       ^ log end
//! ```

use types::{Offset, TimestampMs};

use super::removal_horizon::RemovalHorizon;

/// How far a log is compacted, and whether that progress may be checkpointed.
#[derive(Debug)]
pub(crate) struct CleanerProgress {
    first_dirty: Offset,
    /// The directory's change counter at the end of the last compaction pass. It counts file creations, renames and
    /// removals. `first_dirty` may be checkpointed only after a directory sync has covered these changes (CLEAN-6).
    names_version: u64,
    /// The number of compacted segments installed so far. Tasks that run outside the log's lock, such as a timestamp
    /// look-up, use it to detect a compaction.
    installed: u64,
    pub(in crate::log) horizon: RemovalHorizon,
    /// See `tombstone_expiry`. `None` until the file is read or written.
    pub(super) expiry: Option<TimestampMs>,
}

impl CleanerProgress {
    pub(crate) fn new(log_start_offset: Offset) -> Self {
        Self {
            first_dirty: log_start_offset,
            names_version: 0,
            installed: 0,
            horizon: RemovalHorizon::none(),
            expiry: None,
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

    /// Marks the log as compacted up to `end`. `names_version` is the directory's change counter after the compaction's
    /// file renames.
    pub(crate) fn on_cleaned(&mut self, end: Offset, names_version: u64) {
        self.first_dirty = self.first_dirty.max(end);
        self.names_version = names_version;
    }

    /// A repair takes only copies that are compacted up to this log's removal horizon (HEAL-4). That progress stays in
    /// the checkpoint, so a repair can go on after a restart.
    pub(crate) fn on_repair(&mut self, from: Offset, removal_horizon: Offset) {
        self.first_dirty = self.first_dirty.min(from.max(removal_horizon));
    }

    pub(crate) fn on_truncated(&mut self, log_end_offset: Offset) {
        self.first_dirty = self.first_dirty.min(log_end_offset);
    }
}
