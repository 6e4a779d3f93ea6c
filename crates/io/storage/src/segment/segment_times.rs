//! The timestamps of a closed segment. They are read from the disk on demand, never under the log's lock.
//!
//! Kafka's `LogSegment.largestTimestamp` trusts the time index. But a batch may be stored without a MaxTimestamp, and
//! then the time index may lack that batch's timestamps. So Klamm also reads the batch headers after the last entry of
//! the offset index, when it needs their timestamps.

use std::sync::{Arc, OnceLock};

use types::{Offset, TimestampMs};

use crate::file_names::{INDEX, LOG, TIME_INDEX};
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::closed::MaxTimestamp;
use crate::segment::scan::SegmentScan;
use crate::segment::sparse_index::last_in_file;
use crate::segment::{OffsetEntry, TimeEntry};

/// The timestamps of a closed segment, cached once they are read from the disk.
#[derive(Debug, Default)]
pub(crate) struct SegmentTimes {
    indexed: OnceLock<Option<MaxTimestamp>>,
    tail: OnceLock<Tail>,
    first: OnceLock<Option<TimestampMs>>,
}

/// The timestamps of the batches after a segment's last index entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Tail {
    /// The offset in the last offset index entry, or the segment's base offset if there is no entry.
    pub(crate) from: Offset,
    /// The largest MaxTimestamp of the batches after the last index entry.
    pub(crate) largest: Option<MaxTimestamp>,
    /// Whether some batch has a record that is newer than its header's MaxTimestamp.
    pub(crate) understates: bool,
}

impl SegmentTimes {
    /// Creates the value from timestamps that are already in memory, because this process has written the segment.
    pub(crate) fn known(tail: Tail, first: Option<TimestampMs>) -> Arc<Self> {
        Arc::new(Self {
            indexed: tail.largest.into(),
            tail: tail.into(),
            first: first.into(),
        })
    }

    pub(crate) fn indexed(&self) -> Option<Option<MaxTimestamp>> {
        self.indexed.get().copied()
    }

    pub(crate) fn tail(&self) -> Option<Tail> {
        self.tail.get().copied()
    }

    pub(crate) fn first(&self) -> Option<Option<TimestampMs>> {
        self.first.get().copied()
    }

    pub(super) fn read_indexed(&self, files: &LogFiles, base: Offset) -> Result<Option<MaxTimestamp>, LogError> {
        if let Some(known) = self.indexed.get() {
            return Ok(*known);
        }
        let index = files.path(base, TIME_INDEX);
        let found = match last_in_file::<TimeEntry>(files.fs(), &index)? {
            Some(entry) if entry.relative_offset >= 0 => Some((
                TimestampMs(entry.timestamp),
                base.plus(i64::from(entry.relative_offset)),
            )),
            _ => {
                // Without a time index entry, check that the segment still exists. A missing time index is cached as
                // `None`, but a missing `.log` is an error, because it means that the segment was deleted.
                let log = files.path(base, LOG);
                files.fs().file_len(&log).during("stat", &log)?;
                None
            }
        };
        Ok(*self.indexed.get_or_init(|| found))
    }

    pub(super) fn read_tail(&self, files: &LogFiles, base: Offset, size_bytes: u64) -> Result<Tail, LogError> {
        if let Some(known) = self.tail.get() {
            return Ok(*known);
        }
        let last = last_in_file::<OffsetEntry>(files.fs(), &files.path(base, INDEX))?;
        let position = last.map_or(0, |last| u64::from(last.position));
        let mut tail = Tail {
            from: last.map_or(base, |last| base.plus(i64::from(last.relative_offset.max(0)))),
            largest: None,
            understates: false,
        };
        let path = files.path(base, LOG);
        let mut scan = SegmentScan::new(files.open_log(base)?, path, position, size_bytes, base);
        loop {
            match scan.next_header() {
                Ok(Some(located)) => tail.note(&located.header),
                Ok(None) => break,
                // The segment is damaged, or compaction has just replaced its file. Set `understates`, so that the
                // timestamps read so far aren't trusted. A compacted segment isn't affected by this, because it has its
                // own `SegmentTimes`.
                Err(LogError::Corrupt { .. }) => {
                    tail.understates = true;
                    break;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(*self.tail.get_or_init(|| tail))
    }

    pub(super) fn read_first(&self, files: &LogFiles, base: Offset, size_bytes: u64) -> Result<(), LogError> {
        if self.first.get().is_none() {
            let mut scan = SegmentScan::open(files, base, size_bytes)?;
            let first = match scan.next_header() {
                Err(LogError::Corrupt { .. }) => None,
                first => first?.map(|first| first.header.largest_timestamp()),
            };
            let _ = self.first.set(first.filter(|first| first.0 >= 0));
        }
        Ok(())
    }
}

impl Tail {
    /// Updates the largest timestamp from one batch header. Sets `understates` if the header's MaxTimestamp is too low.
    pub(crate) fn note(&mut self, header: &records::BatchHeader) {
        let timestamp = header.largest_timestamp();
        if timestamp.0 >= 0 && self.largest.is_none_or(|(known, _)| timestamp > known) {
            self.largest = Some((timestamp, header.last_offset()));
        }
        self.understates |= header.understates_timestamps();
    }
}
