//! Compaction: rewrites closed segments, and leaves out each record that a later record with the same key has replaced.
//!
//! One run of compaction over a log is called a pass ([`Cleaning`]). It is planned under the log's lock, and runs
//! outside the lock in steps. It rewrites each group of neighbouring segments into one segment ([`CleanedGroup`]),
//! which the caller installs under the lock.
//!
//! - CLEAN-1: a pass only rewrites closed segments below both the last stable offset and the checkpointed recovery
//!   point. So compaction never changes the batches that recovery scans at startup, mainly for their leader epochs.
//! - CLEAN-2: a rewritten segment keeps the base offset and the end offset of its group. So each segment still starts
//!   where the previous one ends (REC-2).
//! - CLEAN-3: a pass replaces either all segments of a group or none. This also holds if the pass fails, or if
//!   retention or a truncation removes segments during the pass.
//! - CLEAN-4: a pass stops at a damaged batch, and leaves that batch in the log.
//! - CLEAN-5: a pass leaves free disk space for new records.
//! - CLEAN-6: the first dirty offset is checkpointed only when no power cut can bring the old segments back. Otherwise
//!   a later pass would treat their records as compacted, and remove the tombstones that hide those records.
//! - CLEAN-7: a delete horizon enlarges its batch, and Kafka's index has signed 32-bit positions. A batch gets no horizon
//!   while its segment has no room for that.

use std::collections::HashMap;
use std::hash::RandomState;
use std::ops::Range;

use partition::compaction::{Compacted, CompactionPass};
use partition::erasure::Eraser;
use partition::transaction_compaction::TransactionCompaction;
use records::{Batch, Decoders};
use types::{Offset, ProducerId, TimestampMs};

use crate::file_names::{CHECKSUMS, TXN_INDEX};
use crate::file_system::OpenMode;
use crate::log::EpochEntry;
use crate::log::compaction::cleaned_group::{CleanedGroup, Replaced};
use crate::log::durability::LogVersion;
use crate::log::stored_producers::StoredFiles;
use crate::log_config::{CompactionConfig, LogConfig};
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::batch_rules::{BatchRules, Ending};
use crate::segment::checked_scan::CheckedScan;
use crate::segment::checksums::Checksum;
use crate::segment::gap_check::GapCheck;
use crate::segment::scan::SegmentScan;
use crate::segment::{AbortedTransaction, ActiveSegment, ClosedSegment, aborted_transactions};

/// Size of one write to the compacted segment.
const WRITE_BYTES: usize = 256 << 10;
/// The disk writes this many bytes of the compacted segment while the pass makes the next ones. One sync of a whole
/// segment could take so long that the disk seems to hang.
const SEND_BYTES: u64 = 8 << 20;

/// One compaction pass over a log. See the module for its invariants.
#[derive(Debug)]
#[must_use = "call step until the pass is done"]
pub struct Cleaning {
    pub(crate) files: LogFiles,
    pub(crate) version: LogVersion,
    pub(crate) config: LogConfig,
    pub(crate) epochs: Vec<EpochEntry>,
    pub(crate) first_dirty: Offset,
    pub(crate) pass: CompactionPass<RandomState>,
    pub(crate) transactions: TransactionCompaction,
    /// Set if the pass removes erased records, and nothing else.
    pub(crate) eraser: Option<Eraser>,
    /// The aborted transactions that begin below this compaction pass's end offset, in the order of their markers.
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// The last offset of each producer's newest batch. Compaction keeps the headers of these batches, because they
    /// hold the producers' last sequence numbers.
    pub(crate) last_of_producers: HashMap<ProducerId, Offset>,
    /// For these producers, it keeps each header that may be the newest. A search for each batch would be too slow.
    pub(crate) stored_producers: StoredFiles,
    /// All segments below this compaction pass's end offset, oldest first.
    pub(crate) segments: Vec<Source>,
    /// How many of `segments` the current stage (collecting keys, or rewriting) has finished.
    pub(crate) done: usize,
    /// See CLEAN-7.
    pub(crate) output_bytes_max: u64,
    /// Whether the pass ends early, because the key map is full.
    pub is_partial: bool,
    /// The earliest delete horizon that a later pass has to act on.
    pub(crate) expiry: TimestampMs,
    pub(crate) stage: Stage,
}

/// A segment that the compaction pass reads.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Source {
    pub(crate) base_offset: Offset,
    pub(crate) end: Offset,
    pub(crate) size_bytes: u64,
    pub(crate) created: TimestampMs,
    pub(crate) last_append: TimestampMs,
    /// The checksum of the offset index, if the segment is proven.
    pub(crate) index: Option<Checksum>,
}

#[derive(Debug)]
pub(crate) enum Stage {
    /// The first stage, which reads the dirty segments to find the last offset of each key.
    Note(Option<CheckedScan>),
    /// The second stage, which rewrites each group of neighbouring segments into one compacted segment.
    Write(Option<Box<Writing>>),
}

/// A group of neighbouring segments that is being rewritten into one.
#[derive(Debug)]
pub(crate) struct Writing {
    /// Number of segments in the group. The group starts at index `done` of the pass's segments.
    count: usize,
    /// The index within the group of the segment that is being read.
    at: usize,
    scan: CheckedScan,
    output: ActiveSegment,
    /// The bytes of the group's batches that aren't compacted yet.
    unread_bytes: u64,
    unwritten: Vec<u8>,
    /// The bytes that were last sent to the disk.
    sent: Range<u64>,
    changed: bool,
    /// Whether the old segments have abort markers.
    had_aborted: bool,
    removes_markers: bool,
    removal_horizon: Offset,
}

/// The result of one step of a compaction pass.
#[derive(Debug)]
#[must_use = "install the group"]
pub enum CleaningStep {
    /// The step has read and written this many bytes, and the pass needs more steps.
    More(u64),
    /// A group of segments has been compacted into one. Install that segment in the log before the next step.
    Group(Box<CleanedGroup>),
    /// The compaction pass has stopped early, because retention or a truncation removed some of the segments that it
    /// covers.
    Overtaken,
    /// The compaction pass has finished. The log is compacted below this offset.
    Done(Offset),
}

impl Cleaning {
    /// Limits the memory for decompression.
    pub fn within(mut self, decoders: Decoders) -> Self {
        self.pass.decoders = decoders;
        self
    }

    /// The rules with which the pass was planned.
    #[must_use]
    pub fn rules(&self) -> Option<&CompactionConfig> {
        self.config.compaction.as_ref()
    }

    /// Whether the pass only removes erased records.
    #[must_use]
    pub fn is_erasure(&self) -> bool {
        self.eraser.is_some()
    }

    /// Runs one step of the pass, which reads and writes about `bytes` bytes. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails or has too little free space. `Corrupt` if a batch is damaged. `Uncleanable` if the
    /// keys of one batch don't fit into the key map. Any error ends the pass, but the compacted segments that are
    /// already installed stay.
    pub fn step(&mut self, bytes: u64) -> Result<CleaningStep, LogError> {
        let step = match &self.stage {
            Stage::Note(_) => self.note(bytes),
            Stage::Write(_) => self.write(bytes),
        };
        match step {
            Err(error) if error.is_not_found() => Ok(CleaningStep::Overtaken),
            step => step,
        }
    }

    /// Removes the files of the unfinished compacted segment. Blocks on the disk. Files that can't be removed now are
    /// removed at the next startup.
    pub fn abandon(self) {
        if let Stage::Write(Some(writing)) = &self.stage {
            CleanedGroup::remove_files(&self.files, writing.output.base_offset);
        }
    }

    fn open(&self, segment: &Source) -> Result<CheckedScan, LogError> {
        let scan = SegmentScan::open(&self.files, segment.base_offset, segment.size_bytes)?;
        let gap_check = GapCheck::of_closed(&self.files, segment.base_offset, segment.index);
        let rules = BatchRules {
            ending: Ending::At(segment.end),
            epochs: self.epochs.clone(),
            gap_check: Some(Box::new(gap_check)),
            ..BatchRules::of_offsets_only(segment.base_offset)
        };
        Ok(CheckedScan::new(scan.sequential(), rules))
    }

    /// Collects the last offset of each key in the dirty segments.
    fn note(&mut self, bytes: u64) -> Result<CleaningStep, LogError> {
        let mut read = 0;
        while let Some(segment) = self.segments.get(self.done).copied() {
            let mut scan = match std::mem::replace(&mut self.stage, Stage::Note(None)) {
                Stage::Note(Some(scan)) => scan,
                Stage::Note(None) | Stage::Write(_) => self.open(&segment)?,
            };
            while let Some(batch) = scan.next_whole_batch()? {
                read += batch.bytes.len() as u64;
                if batch.header.last_offset() >= self.first_dirty && !self.note_batch(&batch)? {
                    // The key map is full, so the pass ends before this batch.
                    self.pass.end = batch.header.base_offset;
                    self.is_partial = true;
                    let end = self
                        .segments
                        .partition_point(|segment| segment.base_offset < self.pass.end);
                    self.segments.truncate(end);
                    return Ok(self.begin_writing(read));
                }
                if read >= bytes {
                    self.stage = Stage::Note(Some(scan));
                    return Ok(CleaningStep::More(read));
                }
            }
            self.done += 1;
        }
        Ok(self.begin_writing(read))
    }

    /// Adds the keys of one batch to the map from each key to its last offset. Returns false when the map is full.
    fn note_batch(&mut self, batch: &Batch) -> Result<bool, LogError> {
        if !self.transactions.supersedes(&batch.header) {
            return Ok(true);
        }
        for record in batch.stream(&self.pass.decoders) {
            let record = record?;
            let Some(key) = &record.key else { continue };
            if !self.pass.last.note(key, record.offset) {
                return if batch.header.base_offset > self.first_dirty {
                    Ok(false)
                } else {
                    Err(self.uncleanable("log.cleaner.dedupe.buffer.size is too small for the keys of one batch"))
                };
            }
        }
        Ok(true)
    }

    fn uncleanable(&self, reason: &str) -> LogError {
        LogError::Uncleanable {
            path: self.files.directory().to_owned(),
            reason: reason.to_owned(),
        }
    }

    fn begin_writing(&mut self, read: u64) -> CleaningStep {
        self.done = 0;
        self.stage = Stage::Write(None);
        CleaningStep::More(read)
    }

    /// How many of the next unprocessed segments fit into one compacted segment. At least one, if any is left.
    fn group(&self) -> usize {
        let rest = self.segments.get(self.done..).unwrap_or_default();
        let Some(first) = rest.first() else { return 0 };
        let mut bytes = 0_u64;
        let together = rest.iter().take_while(|segment| {
            bytes = bytes.saturating_add(segment.size_bytes);
            let spans = segment.end.0.saturating_sub(first.base_offset.0);
            bytes <= self.config.full_segment_bytes() && spans <= i64::from(i32::MAX)
        });
        together.count().max(1)
    }

    fn begin_group(&self, first: &Source) -> Result<Box<Writing>, LogError> {
        let count = self.group();
        let group = self.segments.iter().skip(self.done).take(count);
        let unread_bytes = group.map(|segment| segment.size_bytes).sum();
        CleanedGroup::check_room(&self.files, unread_bytes)?;
        Ok(Box::new(Writing {
            count,
            at: 0,
            scan: self.open(first)?,
            output: ActiveSegment::create_cleaned(&self.files, first.base_offset, first.created)?,
            unread_bytes,
            unwritten: Vec::new(),
            sent: 0..0,
            changed: false,
            had_aborted: false,
            removes_markers: false,
            removal_horizon: Offset::ZERO,
        }))
    }

    /// Runs one step of the second stage of compaction, which rewrites each group of neighbouring segments into one.
    fn write(&mut self, bytes: u64) -> Result<CleaningStep, LogError> {
        let Some(first) = self.segments.get(self.done).copied() else {
            return Ok(CleaningStep::Done(self.pass.end));
        };
        let mut writing = match std::mem::replace(&mut self.stage, Stage::Write(None)) {
            Stage::Write(Some(writing)) => writing,
            Stage::Write(None) | Stage::Note(_) => self.begin_group(&first)?,
        };
        let written = self.write_group(&mut writing, bytes);
        if !matches!(written, Ok(None)) {
            // Put `writing` back into `self.stage` even after a failure, so that `abandon` can remove the unfinished
            // files.
            self.stage = Stage::Write(Some(writing));
            return written.map(|read| CleaningStep::More(read.unwrap_or(0)));
        }
        let group = self.finish_group(*writing)?;
        Ok(group.map_or(CleaningStep::More(0), |group| CleaningStep::Group(Box::new(group))))
    }

    /// Continues to compact a group of segments. Stops after about `bytes` bytes of I/O, and returns the number of
    /// bytes read and written. Returns `None` when the group is finished.
    fn write_group(&mut self, writing: &mut Writing, bytes: u64) -> Result<Option<u64>, LogError> {
        let mut read = 0;
        loop {
            while let Some(batch) = writing.scan.next_whole_batch()? {
                read += batch.bytes.len() as u64;
                read += self.write_batch(writing, &batch)?;
                if read >= bytes {
                    return Ok(Some(read));
                }
            }
            writing.at += 1;
            match self.segments.get(self.done + writing.at) {
                Some(next) if writing.at < writing.count => writing.scan = self.open(next)?,
                _ => return Ok(None),
            }
        }
    }

    /// Writes the records of a batch that compaction keeps. Returns the size of the written batch.
    fn write_batch(&mut self, writing: &mut Writing, batch: &Batch) -> Result<u64, LogError> {
        let header = &batch.header;
        if header.is_control()
            && let Ok(at) = self
                .aborted
                .binary_search_by_key(&header.base_offset, |entry| entry.last_offset)
        {
            writing.had_aborted = true;
            if self.eraser.is_some() || self.transactions.has_batches(header.producer_id) {
                writing.output.aborted.extend(self.aborted.get(at));
            }
        }
        let ends_group = writing.at + 1 == writing.count && writing.scan.is_at_end();
        let ends_sequence = match self.last_of_producers.get(&header.producer_id) {
            Some(last) => *last == header.last_offset(),
            None => {
                !header.is_control()
                    && self
                        .stored_producers
                        .may_end_with(header.producer_id, header.last_offset())
            }
        };
        writing.unread_bytes = writing.unread_bytes.saturating_sub(batch.bytes.len() as u64);
        let room = self
            .output_bytes_max
            .saturating_sub(writing.output.size_bytes + writing.unread_bytes);
        let header_needed = ends_group || ends_sequence;
        let compacted = match &self.eraser {
            Some(eraser) => eraser.erase(batch)?,
            None => self.transactions.compact(&self.pass, batch, header_needed)?,
        };
        let compacted = match compacted {
            compacted if self.eraser.is_some() => compacted,
            // An aborted batch never grows, because it loses all its records.
            Compacted::Rewritten(bytes) if bytes.len() > batch.bytes.len() && bytes.len() as u64 > room => {
                self.pass.compact_without_horizon(batch, header_needed)?
            }
            compacted => compacted,
        };
        let removes = match compacted {
            Compacted::Kept => false,
            Compacted::Gone if header.is_control() => true,
            Compacted::Gone | Compacted::Rewritten(_) => self.pass.removes_tombstones(header),
        };
        if removes {
            writing.removal_horizon = header.next_offset();
        }
        let kept = match compacted {
            Compacted::Kept => batch.clone(),
            Compacted::Gone => {
                writing.changed = true;
                writing.removes_markers |= header.is_control();
                return Ok(0);
            }
            Compacted::Rewritten(bytes) => {
                writing.changed = true;
                Batch::parse(&bytes)?
            }
        };
        // A batch keeps its horizon after it has lost its tombstones.
        if let Some(horizon) = kept.header.delete_horizon()
            && !self.pass.removes_tombstones(header)
        {
            self.expiry = self.expiry.min(horizon);
        }
        writing.unwritten.extend_from_slice(&kept.bytes);
        writing.output.note_batch(self.files.fs(), &self.config, &kept.header)?;
        if writing.unwritten.len() >= WRITE_BYTES {
            self.write_out(writing)?;
        }
        Ok(kept.bytes.len() as u64)
    }

    fn write_out(&self, writing: &mut Writing) -> Result<(), LogError> {
        let (output, path) = (&writing.output, writing.output.path());
        let at = output.size_bytes.saturating_sub(writing.unwritten.len() as u64);
        let file = output.file(self.files.fs())?;
        file.write_all_at(&writing.unwritten, at).during("write", path)?;
        let (sent, next) = (writing.sent.clone(), writing.sent.end..output.size_bytes);
        if next.end - next.start >= SEND_BYTES {
            if !sent.is_empty() {
                file.write_out(sent, true).during("sync", path)?;
            }
            file.write_out(next.clone(), false).during("sync", path)?;
            writing.sent = next;
        }
        writing.unwritten.clear();
        Ok(())
    }

    /// Closes the compacted segment. If the group is a single segment that compaction didn't change, removes the new
    /// files and returns `None`.
    fn finish_group(&mut self, mut writing: Writing) -> Result<Option<CleanedGroup>, LogError> {
        let base_offset = writing.output.base_offset;
        let sources = self
            .segments
            .get(self.done..self.done + writing.count)
            .unwrap_or_default();
        let replaced = sources.iter().map(|segment| Replaced {
            base_offset: segment.base_offset,
            size_bytes: segment.size_bytes,
        });
        let replaced: Vec<_> = replaced.collect();
        let last_append = sources.iter().map(|segment| segment.last_append).max();
        self.done += writing.count;
        if writing.count == 1 && !writing.changed {
            CleanedGroup::remove_files(&self.files, base_offset);
            return Ok(None);
        }
        // The new file keeps the old modification time, so its age survives a restart. Kafka's Cleaner does the same.
        writing.output.last_append = last_append.unwrap_or(writing.output.created);
        let finished = self.write_out(&mut writing).and_then(|()| {
            let output = &writing.output;
            let file = output.file(self.files.fs())?;
            file.set_changed(output.last_append)
                .during("set the time of", output.path())?;
            if writing.had_aborted {
                // Create the `.txnindex` even if it is empty, because it has to replace the old one (SWAP-2).
                aborted_transactions::write(
                    self.files.fs(),
                    &self.files.cleaned_path(base_offset, TXN_INDEX),
                    0,
                    &[],
                )?;
            }
            if self.eraser.is_some() && sources.iter().any(|source| source.index.is_none()) {
                // An erasure doesn't wait until the aborted transactions are derived, so it proves nothing about them.
                writing.output.is_proven = false;
                let evidence = self.files.cleaned_path(base_offset, CHECKSUMS);
                let created = self.files.fs().open(&evidence, OpenMode::CREATE);
                created.during("create", &evidence)?;
            }
            writing.output.write_indexes(self.files.fs())?;
            CleanedGroup::sync_files(&self.files, &writing.output, writing.had_aborted)
        });
        if let Err(error) = finished {
            CleanedGroup::remove_files(&self.files, base_offset);
            return Err(error);
        }
        let aborted = writing.output.aborted.clone();
        let closed = ClosedSegment {
            unsynced: None,
            has_unsynced_indexes: false,
            ..writing.output.into_closed()
        };
        Ok(Some(CleanedGroup {
            files: self.files.clone(),
            version: self.version.clone(),
            replaced,
            closed,
            aborted,
            removes_markers: writing.removes_markers,
            removal_horizon: writing.removal_horizon,
        }))
    }
}
