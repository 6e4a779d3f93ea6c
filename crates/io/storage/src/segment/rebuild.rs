//! Builds a segment's offset index and time index from its batches, in memory.
//!
//! The scan checks each batch's CRC, and no file changes before it has succeeded. So a damaged batch never yields an
//! index that lacks entries.

use std::sync::Arc;

use records::BatchHeader;
use types::{Offset, TimestampMs};

use crate::file_names::{INDEX, LOG, TIME_INDEX};
use crate::log_config::LogConfig;
use crate::log_error::LogError;
use crate::log_files::LogFiles;
use crate::segment::checksums::{Checksum, SegmentChecksums, read_derived};
use crate::segment::scan::SegmentScan;
use crate::segment::sparse_index::{SparseIndex, decode_all};
use crate::segment::{ActiveSegment, IndexEntry, OffsetEntry, TimeEntry};

/// The indexes of a segment that are being rebuilt.
#[derive(Debug)]
pub(crate) struct IndexBuilder {
    files: LogFiles,
    segment: ActiveSegment,
}

impl IndexBuilder {
    /// Starts at the segment's first batch.
    pub(crate) fn new(files: &LogFiles, base_offset: Offset) -> Self {
        Self::holding(files, base_offset, Vec::new(), Vec::new())
    }

    /// Continues after the entries `index` and `time_index`, which match `checksums`.
    pub(crate) fn resume(files: &LogFiles, checksums: &SegmentChecksums, index: &[u8], time_index: &[u8]) -> Self {
        let (base_offset, offsets) = (checksums.base_offset, decode_all::<OffsetEntry>(index));
        let Some(last) = offsets.last().copied() else {
            return Self::new(files, base_offset);
        };
        let mut times = decode_all::<TimeEntry>(time_index);
        times.retain(|entry| entry.relative_offset <= last.relative_offset);
        let largest = times.last().map(|entry| {
            let offset = base_offset.plus(i64::from(entry.relative_offset));
            (TimestampMs(entry.key()), offset)
        });
        let mut builder = Self::holding(files, base_offset, offsets, times);
        let segment = &mut builder.segment;
        segment.size_bytes = u64::from(last.position);
        (segment.max_timestamp, segment.max_record_timestamp) = (largest, largest);
        segment.rolling_timestamp = checksums.first_timestamp;
        builder
    }

    /// Continues after the index entries below `offset`, and also returns the last of them. `unwritten` has the entries
    /// that the two files lack. `None` if there is no such entry, or if an index doesn't match `checksums`.
    pub(crate) fn resume_below(
        files: &LogFiles,
        checksums: &SegmentChecksums,
        unwritten: &[Vec<u8>; 2],
        offset: Offset,
    ) -> Result<Option<(ActiveSegment, OffsetEntry)>, LogError> {
        let read = |suffix, checksum: Checksum, unwritten: &[u8]| -> Result<_, LogError> {
            let mut content = read_derived(files.fs(), &files.path(checksums.base_offset, suffix))?.unwrap_or_default();
            content.truncate(
                usize::try_from(checksum.bytes)
                    .unwrap_or(usize::MAX)
                    .saturating_sub(unwritten.len()),
            );
            let written_bytes = content.len();
            content.extend(unwritten);
            Ok((Checksum::of(&content) == checksum).then_some((content, written_bytes)))
        };
        let (Some((mut index, index_bytes)), Some((time_index, time_index_bytes))) = (
            read(INDEX, checksums.index, &unwritten[0])?,
            read(TIME_INDEX, checksums.time_index, &unwritten[1])?,
        ) else {
            return Ok(None);
        };
        let is_kept = |entry: &OffsetEntry| checksums.base_offset.plus(entry.key()) < offset;
        index.truncate(decode_all(&index).partition_point(is_kept) * OffsetEntry::BYTES);
        let mut segment = Self::resume(files, checksums, &index, &time_index).segment;
        let last = segment.offset_index.pending().last().copied();
        segment.offset_index.on_written_up_to(index_bytes / OffsetEntry::BYTES);
        segment.time_index.on_written_up_to(time_index_bytes / TimeEntry::BYTES);
        segment.understates = checksums.times.understates;
        Ok(last.map(|last| (segment, last)))
    }

    fn holding(files: &LogFiles, base_offset: Offset, offsets: Vec<OffsetEntry>, times: Vec<TimeEntry>) -> Self {
        let mut segment = ActiveSegment::bare(files, base_offset, TimestampMs(0));
        segment.offset_index = SparseIndex::in_memory(Arc::clone(&segment.path), offsets);
        segment.time_index = SparseIndex::in_memory(Arc::clone(&segment.path), times);
        Self {
            files: files.clone(),
            segment,
        }
    }

    /// Indexes the batches in the segment's first `size_bytes` that end at or below `end`, and passes each to `seen`.
    ///
    /// # Errors
    /// The scan's error for a damaged batch, which names the segment and the position. `Storage` if the disk fails.
    pub(crate) fn scan(
        &mut self,
        config: &LogConfig,
        (size_bytes, end): (u64, Offset),
        mut seen: impl FnMut(&BatchHeader),
    ) -> Result<(), LogError> {
        let (files, segment) = (&self.files, &mut self.segment);
        let base_offset = segment.base_offset;
        let (file, path) = (files.open_log(base_offset)?, files.path(base_offset, LOG));
        let expected = segment.last_batch.next_offset;
        let mut scan = SegmentScan::new(Arc::clone(&file), path, segment.size_bytes, size_bytes, expected).sequential();
        while segment.last_batch.next_offset < end {
            match scan.next_checked()? {
                Some(located) if located.header.next_offset() <= end => {
                    segment.index_batch(config, &located.header);
                    seen(&located.header);
                }
                _ => break,
            }
        }
        Ok(())
    }

    /// Adds the time index entry for the largest timestamp, with which a closed segment's index ends.
    pub(crate) fn close(&mut self) {
        self.segment.note_max_timestamp();
    }

    /// The suffix and the content of both index files.
    pub(crate) fn contents(&self) -> [(&'static str, Vec<u8>); 2] {
        [
            (INDEX, self.segment.offset_index.pending_bytes()),
            (TIME_INDEX, self.segment.time_index.pending_bytes()),
        ]
    }

    /// The evidence for [`Self::contents`]. It describes an empty `.txnindex`.
    pub(crate) fn checksums(&self) -> SegmentChecksums {
        self.segment.current_checksums()
    }

    /// Makes the rebuilt indexes those of `active`, whose index files must hold [`Self::contents`] by now. The batches
    /// that were appended since the scan are indexed, too.
    pub(crate) fn install(mut self, config: &LogConfig, active: &mut ActiveSegment) -> Result<(), LogError> {
        self.segment.offset_index.on_written();
        self.segment.time_index.on_written();
        active.is_proven = false;
        self.scan(config, (active.size_bytes, Offset(i64::MAX)), |_| {})?;
        let rebuilt = self.segment;
        (active.offset_index, active.time_index) = (rebuilt.offset_index, rebuilt.time_index);
        (active.max_timestamp, active.max_record_timestamp) = (rebuilt.max_timestamp, rebuilt.max_record_timestamp);
        active.bytes_since_index_entry = rebuilt.bytes_since_index_entry;
        active.is_proven = true;
        Ok(())
    }
}
