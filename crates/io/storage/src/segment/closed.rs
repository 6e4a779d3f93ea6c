//! A closed segment, which is no longer appended to.

use std::sync::Arc;

use types::{Offset, TimestampMs};

use crate::file_system::File;
use crate::log_error::LogError;
use crate::log_files::LogFiles;
use crate::segment::checksums::SegmentChecksums;
use crate::segment::segment_times::SegmentTimes;

/// The largest timestamp of a segment and the last offset of the batch that has it.
pub(crate) type MaxTimestamp = (TimestampMs, Offset);

/// A closed segment. Clones share the timestamps that were read from the disk.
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
    /// Whether the next flush has to sync the segment's derived files.
    pub(crate) has_unsynced_indexes: bool,
    /// What the derived files hold. `None` while the segment is unproven (DERIVED-4).
    pub(crate) checksums: Option<SegmentChecksums>,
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
            has_unsynced_indexes: false,
            checksums: None,
        }
    }

    /// Sets the evidence for the derived files, and takes the segment's timestamps from it.
    pub(crate) fn set_checksums(&mut self, checksums: Option<SegmentChecksums>) {
        self.times = checksums.map_or_else(Arc::default, |known| {
            SegmentTimes::known(known.times, known.first_timestamp)
        });
        self.checksums = checksums;
    }

    /// Whether every record is older than `time`. `None` when the answer depends on timestamps that [`Self::learn_age`]
    /// hasn't read from disk yet.
    ///
    /// If no batch has a timestamp, the file's modification time is compared with `time` instead. If a header's
    /// MaxTimestamp is too low, both the modification time and the largest timestamp must be older than `time`.
    pub(crate) fn is_older(&self, time: TimestampMs) -> Option<bool> {
        let times = self.times.times()?;
        Some(match times.largest {
            Some((largest, _)) => largest < time && (!times.understates || self.last_append < time),
            None => self.last_append < time,
        })
    }

    /// Like [`Self::is_older`], but reads missing timestamps from the disk, so call it outside the log's lock.
    pub(crate) fn learn_age(&self, files: &LogFiles, time: TimestampMs) -> Result<bool, LogError> {
        self.times.read_times(files, self.base_offset, self.size_bytes)?;
        Ok(self.is_older(time).unwrap_or(false))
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
