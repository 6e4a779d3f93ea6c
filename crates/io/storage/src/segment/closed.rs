//! A closed segment, which is no longer appended to.

use std::sync::Arc;

use types::{Offset, TimestampMs};

use crate::file_system::File;
use crate::log_error::LogError;
use crate::log_files::LogFiles;
use crate::segment::segment_times::{SegmentTimes, Tail};

/// The largest timestamp of a segment and the last offset of the batch that has it.
pub(crate) type MaxTimestamp = (TimestampMs, Offset);

/// A closed segment. It takes about a hundred bytes of memory. Clones share the timestamps that were read from the
/// disk.
#[derive(Debug, Clone)]
pub(crate) struct ClosedSegment {
    pub(crate) base_offset: Offset,
    pub(crate) size_bytes: u64,
    /// When this process created the segment or found it on disk.
    pub(crate) created: TimestampMs,
    /// The modification time of the segment's file. Retention uses it for records without timestamps.
    pub(crate) last_append: TimestampMs,
    pub(crate) times: Arc<SegmentTimes>,
    /// The file handle that wrote the segment, kept until it is synced. Linux reports a failed write-back only to
    /// handles that were open at that time.
    pub(crate) unsynced: Option<Arc<dyn File>>,
}

impl ClosedSegment {
    /// Creates the in-memory state of a segment that already exists on disk. `changed` is its file's modification time.
    pub(crate) fn found(base_offset: Offset, size_bytes: u64, changed: Option<TimestampMs>, now: TimestampMs) -> Self {
        Self {
            base_offset,
            size_bytes,
            created: now,
            last_append: changed.unwrap_or(now),
            times: Arc::default(),
            unsynced: None,
        }
    }

    /// Whether every record is older than `time`. `None` when the answer depends on timestamps that [`Self::learn_age`]
    /// hasn't read from disk yet.
    ///
    /// If no batch has a timestamp, the file's modification time is compared with `time` instead. If a header's
    /// MaxTimestamp is too low, both the modification time and the largest indexed timestamp must be older than `time`.
    pub(crate) fn is_older(&self, time: TimestampMs) -> Option<bool> {
        match self.times.indexed()? {
            Some((largest, _)) if largest >= time => Some(false),
            _ if self.last_append < time => Some(true),
            None => Some(false),
            Some(_) => {
                let tail = self.times.tail()?;
                Some(!tail.understates && tail.largest.is_none_or(|(largest, _)| largest < time))
            }
        }
    }

    /// Like [`Self::is_older`], but reads missing timestamps from the disk, so call it outside the log's lock. It reads
    /// the last time index entry, and only rarely the batch headers after it.
    pub(crate) fn learn_age(&self, files: &LogFiles, time: TimestampMs) -> Result<bool, LogError> {
        self.largest_indexed(files)?;
        if let Some(known) = self.is_older(time) {
            return Ok(known);
        }
        self.tail(files)?;
        Ok(self.is_older(time).unwrap_or(false))
    }

    /// The time index's last entry.
    pub(crate) fn largest_indexed(&self, files: &LogFiles) -> Result<Option<MaxTimestamp>, LogError> {
        self.times.read_indexed(files, self.base_offset)
    }

    /// The timestamps of the batches after the last entry of the offset index. Reads those batches' headers from disk,
    /// unless the timestamps are already in memory.
    pub(crate) fn tail(&self, files: &LogFiles) -> Result<Tail, LogError> {
        self.times.read_tail(files, self.base_offset, self.size_bytes)
    }

    /// The first batch's timestamp, from which the segment's age for `max.compaction.lag.ms` is measured. `None` until
    /// [`Self::learn_first_timestamp`] has read the timestamp from disk.
    pub(crate) fn first_timestamp(&self) -> Option<TimestampMs> {
        let stamped = self.times.first()?;
        Some(stamped.unwrap_or(self.created.min(self.last_append)))
    }

    pub(crate) fn learn_first_timestamp(&self, files: &LogFiles) -> Result<(), LogError> {
        self.times.read_first(files, self.base_offset, self.size_bytes)
    }
}
