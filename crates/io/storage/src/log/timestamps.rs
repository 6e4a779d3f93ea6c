//! Finds offsets by timestamp, for ListOffsets (KIP-79, KIP-734).
//!
//! A look-up takes the list of segments under the log's lock, and searches them outside the lock. The time index gives
//! a position before the matching batch. The search scans headers from that position, and decodes the matching batch to
//! find the record. A time index that doesn't match its checksum isn't used: the search then scans the whole segment.
//!
//! TIME-1: a stored batch's MaxTimestamp may be too low, because older versions of the client Sarama don't set it. For
//! a batch with a MaxTimestamp that is too low, the search compares the first record's timestamp instead. The search
//! also decodes the last of these batches that it skipped, because a later record in that batch may match. So the
//! result is exact if the records are in the order of their timestamps.

use std::cell::Cell;
use std::sync::Arc;

use records::{Batch, Decoders};
use types::{Offset, TimestampMs};

use crate::file_names::{LOG, TIME_INDEX};
use crate::log::Log;
use crate::log::partition_log::ContentVersion;
use crate::log::read::FileRead;
use crate::log_error::LogError;
use crate::log_files::LogFiles;
use crate::segment::batch_rules::BatchRules;
use crate::segment::checked_scan::CheckedScan;
use crate::segment::checksums::Checksum;
use crate::segment::scan::{Located, SegmentScan};
use crate::segment::sparse_index::{SparseIndex, decode_all};
use crate::segment::{ClosedSegment, MaxTimestamp, OffsetEntry, TimeEntry};

/// A search for an offset by timestamp. It runs outside the log's lock, on a copy of the segment list.
#[derive(Debug)]
#[must_use = "nothing is looked up until it runs"]
pub struct TimeLookup {
    files: LogFiles,
    version: ContentVersion,
    closed: Arc<Vec<ClosedSegment>>,
    active: ActiveTimes,
    log_start_offset: Offset,
    /// The last segment that was skipped because its file is missing.
    skipped: Cell<Option<Offset>>,
    decoders: Decoders,
}

/// A snapshot of the active segment, so that a search by timestamp can run outside the log's lock.
#[derive(Debug)]
struct ActiveTimes {
    base_offset: Offset,
    size_bytes: u64,
    largest: Option<MaxTimestamp>,
    newest: TimestampMs,
    is_proven: bool,
    rules: BatchRules,
    offset_index: SparseIndex<OffsetEntry>,
    time_index: SparseIndex<TimeEntry>,
}

/// The first matching record, and its batch.
struct FoundRecord {
    timestamp: TimestampMs,
    offset: Offset,
    batch: Batch,
}

impl Log {
    /// About when the newest record was written, without reading any file.
    #[must_use]
    pub fn newest_time(&self) -> Option<TimestampMs> {
        let active = self.segments.active().max_timestamp().map(|(timestamp, _)| timestamp);
        active.or_else(|| Some(self.segments.closed().last()?.last_append))
    }

    /// Prepares a search by timestamp, without reading any file.
    pub fn time_lookup(&self) -> TimeLookup {
        let active = self.segments.active();
        TimeLookup {
            files: self.files.clone(),
            version: self.content_version(),
            closed: self.segments.shared_closed(),
            active: ActiveTimes {
                base_offset: active.base_offset,
                size_bytes: active.size_bytes,
                largest: active.max_timestamp(),
                newest: active.newest(),
                is_proven: active.is_proven,
                rules: self.batch_rules(active.base_offset, self.log_end_offset),
                offset_index: active.offset_index.clone(),
                time_index: active.time_index.clone(),
            },
            log_start_offset: self.log_start_offset,
            skipped: Cell::new(None),
            decoders: Decoders::UNLIMITED,
        }
    }

    /// Whether the look-up's result or error is still valid. A truncation, a compaction or a move to another log
    /// directory makes it invalid.
    #[must_use]
    pub fn is_as_in(&self, lookup: &TimeLookup) -> bool {
        !self.is_changing && lookup.version == self.content_version() && lookup.files.directory() == self.directory()
    }

    /// Checks that a finished lookup has only skipped segments that retention has deleted.
    ///
    /// # Errors
    /// `Corrupt` if the log still has a segment whose file is missing.
    pub fn check_lookup(&self, lookup: &TimeLookup) -> Result<(), LogError> {
        match lookup.skipped.get().filter(|base| self.segment_at(*base).is_some()) {
            Some(base_offset) => Err(LogError::Corrupt {
                path: self.files.path(base_offset, LOG),
                position: 0,
                reason: "the segment's file is missing".to_owned(),
            }),
            None => Ok(()),
        }
    }
}

impl TimeLookup {
    /// Limits the memory for decompression.
    pub fn within(self, decoders: Decoders) -> Self {
        Self { decoders, ..self }
    }

    /// The timestamp and offset of the first record whose timestamp is at least `timestamp`. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails. `Corrupt` if a segment is damaged. `InvalidBatch` if the matching batch can't be
    /// decoded.
    pub fn find(&self, timestamp: TimestampMs) -> Result<Option<(TimestampMs, Offset)>, LogError> {
        let found = self.search(timestamp)?;
        Ok(found.map(|found| (found.timestamp, found.offset)))
    }

    /// The largest timestamp in the log, and the offset of the first record that has it. `None` when no record has a
    /// timestamp. Blocks on the disk.
    ///
    /// # Errors
    /// As [`TimeLookup::find`].
    pub fn find_largest(&self) -> Result<Option<(TimestampMs, Offset)>, LogError> {
        let Some(largest) = self.largest()? else {
            return Ok(None);
        };
        let found = match self.search(largest)? {
            Some(found) => Some(found),
            // Compaction has removed the records of the batch with the largest timestamp, but kept its header.
            None => match self.largest_of_records()? {
                Some(largest) => self.search(largest)?,
                None => None,
            },
        };
        let Some(found) = found else { return Ok(None) };
        let mut largest = (found.timestamp, found.offset);
        if found.batch.header.understates_timestamps() {
            for record in found.batch.stream(&self.decoders) {
                let record = record?;
                if record.timestamp > largest.0 {
                    largest = (record.timestamp, record.offset);
                }
            }
        }
        Ok(Some(largest))
    }

    /// Turns a missing file into `None`, because retention may delete a segment during the lookup.
    fn unless_gone<T>(&self, segment: Offset, result: Result<T, LogError>) -> Result<Option<T>, LogError> {
        match result {
            Err(error) if error.is_not_found() => {
                self.skipped.set(self.skipped.get().max(Some(segment)));
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    /// The largest timestamp in any batch header.
    fn largest(&self) -> Result<Option<TimestampMs>, LogError> {
        if !self.active.is_proven || self.closed.iter().any(|segment| segment.checksums.is_none()) {
            return self.largest_of_records();
        }
        let closed = self
            .closed
            .iter()
            .filter_map(|segment| segment.checksums?.times.largest);
        Ok(closed.chain(self.active.largest).map(|(timestamp, _)| timestamp).max())
    }

    /// Like [`Self::largest`], but ignores batches that have no records. Reads all headers.
    fn largest_of_records(&self) -> Result<Option<TimestampMs>, LogError> {
        let closed = self
            .closed
            .iter()
            .map(|segment| (segment.base_offset, segment.size_bytes));
        let active = (self.active.base_offset, self.active.size_bytes);
        let mut largest = None;
        for (base_offset, size_bytes) in closed.chain([active]) {
            let Some(mut scan) =
                self.unless_gone(base_offset, SegmentScan::open(&self.files, base_offset, size_bytes))?
            else {
                continue;
            };
            while let Some(located) = scan.next_checked()? {
                let timestamp = located.header.largest_timestamp();
                let counts = located.header.record_count > 0 && located.header.last_offset() >= self.log_start_offset;
                if counts && timestamp.0 >= 0 {
                    largest = largest.max(Some(timestamp));
                }
            }
        }
        Ok(largest)
    }

    fn search(&self, timestamp: TimestampMs) -> Result<Option<FoundRecord>, LogError> {
        for (at, segment) in self.closed.iter().enumerate() {
            let next = self.closed.get(at + 1);
            let end = next.map_or(self.active.base_offset, |next| next.base_offset);
            if end <= self.log_start_offset {
                continue;
            }
            let found = self.search_closed(segment, end, timestamp);
            if let Some(Some(found)) = self.unless_gone(segment.base_offset, found)? {
                return Ok(Some(found));
            }
        }
        let found = self.unless_gone(self.active.base_offset, self.search_active(timestamp))?;
        Ok(found.flatten())
    }

    fn search_active(&self, timestamp: TimestampMs) -> Result<Option<FoundRecord>, LogError> {
        let active = &self.active;
        if active.size_bytes == 0 || (active.is_proven && active.newest < timestamp) {
            return Ok(None);
        }
        // Skip to the last time index entry below the timestamp. All batches up to that entry are too old.
        let entry = match active.time_index.lookup_pending(before(timestamp)) {
            _ if !active.is_proven => None,
            None => self.lookup(active.base_offset, active.time_index.written_checksum(), timestamp)?,
            pending => pending,
        };
        let from = self.start(active.base_offset, entry);
        let relative = from.0.saturating_sub(active.base_offset.0);
        let read = FileRead::in_segment(
            &self.files,
            (active.rules.clone(), active.size_bytes),
            from,
            (
                active.offset_index.lookup_pending(relative),
                Some(active.offset_index.written()),
            ),
        )?;
        self.scan(&read, timestamp)
    }

    fn search_closed(
        &self,
        segment: &ClosedSegment,
        end: Offset,
        timestamp: TimestampMs,
    ) -> Result<Option<FoundRecord>, LogError> {
        let entry = match segment.checksums {
            Some(_) if segment.is_older(timestamp) == Some(true) => return Ok(None),
            Some(checksums) => self.lookup(segment.base_offset, checksums.time_index, timestamp)?,
            None => None,
        };
        let from = self.start(segment.base_offset, entry);
        let place = (BatchRules::of_closed(&self.files, segment, end), segment.size_bytes);
        let read = FileRead::in_segment(&self.files, place, from, (None, None))?;
        self.scan(&read, timestamp)
    }

    /// The last entry below `timestamp` in a segment's time index. `None` also if the file doesn't match `checksum`.
    fn lookup(&self, base: Offset, checksum: Checksum, timestamp: TimestampMs) -> Result<Option<TimeEntry>, LogError> {
        let Some(content) = checksum.read(self.files.fs(), &self.files.path(base, TIME_INDEX))? else {
            self.files.suspects().add(base);
            return Ok(None);
        };
        let entries = decode_all::<TimeEntry>(&content);
        let above = entries.partition_point(|entry| entry.timestamp < timestamp.0);
        Ok(above.checked_sub(1).and_then(|at| entries.get(at)).copied())
    }

    fn start(&self, base_offset: Offset, entry: Option<TimeEntry>) -> Offset {
        let older = entry.map_or(0, |entry| i64::from(entry.relative_offset.max(0)));
        base_offset.plus(older).max(self.log_start_offset)
    }

    fn scan(&self, read: &FileRead, timestamp: TimestampMs) -> Result<Option<FoundRecord>, LogError> {
        let mut scan = read.checked_scan()?;
        // The last skipped batch whose MaxTimestamp is too low. It may still contain the record (TIME-1).
        let mut understated: Option<Located> = None;
        while let Some(located) = scan.next_batch_from(read.from())? {
            if located.header.largest_timestamp() < timestamp {
                if located.header.understates_timestamps() {
                    understated = Some(located);
                }
                continue;
            }
            for candidate in understated.take().into_iter().chain([located]) {
                if let Some(found) = self.find_in_batch(&mut scan, &candidate, timestamp)? {
                    return Ok(Some(found));
                }
            }
        }
        match understated {
            Some(last) => self.find_in_batch(&mut scan, &last, timestamp),
            None => Ok(None),
        }
    }

    fn find_in_batch(
        &self,
        scan: &mut CheckedScan,
        located: &Located,
        timestamp: TimestampMs,
    ) -> Result<Option<FoundRecord>, LogError> {
        let batch = Batch {
            header: located.header,
            bytes: scan.batch_bytes(located)?,
        };
        for record in batch.stream(&self.decoders) {
            let record = record?;
            if record.timestamp >= timestamp && record.offset >= self.log_start_offset {
                return Ok(Some(FoundRecord {
                    timestamp: record.timestamp,
                    offset: record.offset,
                    batch: batch.clone(),
                }));
            }
        }
        Ok(None)
    }
}

fn before(timestamp: TimestampMs) -> i64 {
    timestamp.0.saturating_sub(1)
}
