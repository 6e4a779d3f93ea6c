//! The timestamps of a closed segment.
//!
//! Kafka's `LogSegment.largestTimestamp` trusts the time index, so one wrong bit there can delete a segment early.
//! Klamm takes the timestamps from the segment's checksums. If it has none, they are read from the batch headers on
//! demand, never under the log's lock.

use std::sync::{Arc, OnceLock};

use types::{Offset, TimestampMs};

use crate::log_error::LogError;
use crate::log_files::LogFiles;
use crate::segment::closed::MaxTimestamp;
use crate::segment::scan::SegmentScan;

/// The timestamps of a closed segment, cached once they are read from the disk.
#[derive(Debug, Default)]
pub(crate) struct SegmentTimes {
    times: OnceLock<Times>,
    first: OnceLock<Option<TimestampMs>>,
}

/// How new the records of a segment are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Times {
    /// The largest MaxTimestamp of the batches.
    pub(crate) largest: Option<MaxTimestamp>,
    /// Whether some batch has a record that is newer than its header's MaxTimestamp.
    pub(crate) understates: bool,
}

impl SegmentTimes {
    /// Creates the value from timestamps that are already in memory.
    pub(crate) fn known(times: Times, first: Option<TimestampMs>) -> Arc<Self> {
        Arc::new(Self {
            times: times.into(),
            first: first.into(),
        })
    }

    pub(crate) fn times(&self) -> Option<Times> {
        self.times.get().copied()
    }

    pub(crate) fn first(&self) -> Option<Option<TimestampMs>> {
        self.first.get().copied()
    }

    pub(super) fn read_times(&self, files: &LogFiles, base: Offset, size_bytes: u64) -> Result<(), LogError> {
        if self.times.get().is_some() {
            return Ok(());
        }
        let mut times = Times::default();
        let mut scan = SegmentScan::open(files, base, size_bytes)?;
        loop {
            match scan.next_checked() {
                Ok(Some(located)) => times.note(&located.header),
                Ok(None) => break,
                // The segment is damaged, or compaction has just replaced its file. Set `understates`, so that the
                // timestamps read so far aren't trusted. A compacted segment isn't affected by this, because it has its
                // own `SegmentTimes`.
                Err(error) if error.is_damage() => {
                    times.understates = true;
                    break;
                }
                Err(error) => return Err(error),
            }
        }
        let _ = self.times.set(times);
        Ok(())
    }

    pub(super) fn read_first(&self, files: &LogFiles, base: Offset, size_bytes: u64) -> Result<(), LogError> {
        if self.first.get().is_none() {
            let mut scan = SegmentScan::open(files, base, size_bytes)?;
            let first = match scan.next_header() {
                Err(error) if error.is_damage() => None,
                first => first?.map(|first| first.header.largest_timestamp()),
            };
            let _ = self.first.set(first.filter(|first| first.0 >= 0));
        }
        Ok(())
    }
}

impl Times {
    /// Updates the largest timestamp from one batch header. Sets `understates` if the header's MaxTimestamp is too low.
    fn note(&mut self, header: &records::BatchHeader) {
        let timestamp = header.largest_timestamp();
        if timestamp.0 >= 0 && self.largest.is_none_or(|(known, _)| timestamp > known) {
            self.largest = Some((timestamp, header.last_offset()));
        }
        self.understates |= header.understates_timestamps();
    }
}
