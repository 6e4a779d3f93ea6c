//! Repairs a damaged segment (promise HEAL). The segment is written anew: its valid batches, and other batches in place
//! of the damage. The new file replaces the old one as after a compaction, so a crash leaves one of the two (SWAP-1).
//!
//! - REPAIR-1: a repair keeps every valid batch. Damaged bytes without a replacement are kept in a file of their own.
//! - REPAIR-2: the new segment ends where the old one should have ended. An empty batch stands for offsets without
//!   records, so that they don't count as missing again (CHECK-2).
//! - REPAIR-3: missing segments are repaired one by one. Each begins as an empty segment, and is filled up to
//!   `segment.bytes`.
//! - REPAIR-4: a replacement may belong to an aborted transaction that no index lists. Compaction has dropped the entry
//!   with the records, or a replay has missed the transaction. The indexes from there on are then rebuilt.
//! - REPAIR-5: a producer's skipped batch that wasn't committed isn't acknowledged. The producer states and their
//!   snapshots forget it, so that its retry isn't taken for a duplicate. That includes a skip that another replica made.

use std::ops::Range;

use bytes::Bytes;
use partition::is_filler;
use records::{Batch, BatchBuilder, BatchHeader, EndTransactionMarker};
use types::{LeaderEpoch, LogPosition, Offset, ProducerEpoch, TimestampMs};

use crate::file_names::{CHECKSUMS, TXN_INDEX};
use crate::file_system::OpenMode;
use crate::log::compaction::cleaned_group::{CleanedGroup, Replaced};
use crate::log::damage::{SegmentCheck, keep_bytes};
use crate::log::durability::LogVersion;
use crate::log::{EpochEntry, Log, LogWriter};
use crate::log_config::LogConfig;
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::segment::batch_rules::are_missing;
use crate::segment::checked_scan::{Damage, LARGE_BATCH_BYTES, Piece};
use crate::segment::salvage::{as_one_batch, salvage};
use crate::segment::{AbortedTransaction, ActiveSegment, ClosedSegment, aborted_transactions};

/// Size of one write to the new segment.
const WRITE_BYTES: usize = 256 << 10;
/// The new segment is synced each time this many bytes have been written, so that the disk doesn't seem to hang.
const SYNC_BYTES: u64 = 8 << 20;

/// The result of one step of a repair.
#[derive(Debug)]
#[must_use = "the damage needs a replacement"]
pub enum RepairStep {
    /// The repair has copied valid batches, and needs more steps.
    More,
    /// The repair has reached damage. Call [`SegmentRepair::fill`] or [`SegmentRepair::skip`] up to its end.
    Damage(Damage),
    /// The new segment is complete.
    Done,
}

/// The repair of one closed segment. It runs in steps, outside the log's lock. Each step blocks on the disk.
#[derive(Debug)]
#[must_use = "install or abandon it"]
pub struct SegmentRepair {
    source: SegmentCheck,
    version: LogVersion,
    config: LogConfig,
    old: ClosedSegment,
    end: Offset,
    /// The known aborted transactions whose markers belong in this segment.
    aborted: Vec<AbortedTransaction>,
    /// Whether the log may lack the outcome of the transactions in the damage (REPAIR-4).
    may_lack_aborts: bool,
    /// Whether a replacement belongs to a transaction.
    has_transactions: bool,
    output: Option<ActiveSegment>,
    unwritten: Vec<u8>,
    unsynced: u64,
    /// The offset after the last batch of the new segment, and that batch's epoch.
    reached: EpochEntry,
    /// The offsets of the replacements whose leader epoch the log doesn't know yet.
    epochs: Vec<(Range<Offset>, LeaderEpoch)>,
    /// The offsets that were given up, ascending.
    skipped: Vec<Range<Offset>>,
}

/// A repaired segment that is ready to be installed.
#[derive(Debug)]
#[must_use = "install or abandon it"]
pub struct RepairedSegment {
    group: CleanedGroup,
    /// The offset after the new segment's last batch.
    end: Offset,
    epochs: Vec<(Range<Offset>, LeaderEpoch)>,
    skipped: Vec<Range<Offset>>,
    doubts_aborts: bool,
}

impl Log {
    /// Plans the repair of the closed segment at `base_offset`. No compaction of this log may run during the repair,
    /// because both use the same file names.
    pub fn begin_repair(&self, base_offset: Offset) -> Option<SegmentRepair> {
        let (old, end) = self.segments.closed_with(base_offset)?;
        let aborted = self.aborted.since(base_offset).iter();
        Some(SegmentRepair {
            source: self.check_segment(base_offset)?,
            version: self.durability.version().clone(),
            config: self.config().clone(),
            old: old.clone(),
            end,
            aborted: aborted.take_while(|entry| entry.last_offset < end).copied().collect(),
            may_lack_aborts: self.producers.are_incomplete() || self.may_be_compacted(),
            has_transactions: false,
            output: None,
            unwritten: Vec::new(),
            unsynced: 0,
            reached: EpochEntry {
                epoch: self.epoch_at(base_offset.plus(-1)).unwrap_or(LeaderEpoch(0)),
                start_offset: base_offset,
            },
            epochs: Vec::new(),
            skipped: Vec::new(),
        })
    }
}

impl LogWriter<'_> {
    /// Makes the segment with `damage` ready for a repair. An active segment is closed. Flush the log and write the
    /// checkpoints before the repair begins.
    ///
    /// # Errors
    /// `Storage` if a segment can't be created. `Poisoned` if an earlier write or sync failed.
    pub fn prepare_repair(&mut self, damage: &Damage, now: TimestampMs) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        self.restore_directory()?;
        // The replacement may be less compacted than the lost records were.
        let horizon = self.removal_horizon();
        self.cleaner.on_repair(damage.offsets.start, horizon);
        if damage.segment == self.segments.active().base_offset {
            self.roll(now)?;
        }
        Ok(())
    }

    /// Replaces a segment with its repaired version. Returns false if the segment has changed meanwhile.
    /// The caller must then abandon `repaired`. The segment is suspect until a check has read it again.
    ///
    /// # Errors
    /// As [`LogWriter::install_cleaned`].
    pub fn install_repaired(&mut self, repaired: &RepairedSegment, now: TimestampMs) -> Result<bool, LogError> {
        self.changing(|log| log.replace_repaired(repaired, now))
    }

    fn replace_repaired(&mut self, repaired: &RepairedSegment, now: TimestampMs) -> Result<bool, LogError> {
        let (group, base_offset) = (&repaired.group, repaired.group.closed.base_offset);
        let uncommitted = repaired.skipped_from(self.producers.high_watermark());
        self.doubt_erasure_from(LogPosition::MIN)?;
        if repaired.doubts_aborts {
            self.doubt_aborts_from(base_offset)?;
        }
        if let Some(first) = uncommitted.first() {
            self.remove_snapshots(|at| at > first.start)?;
            if self.producers.stored.has_batches_from(first.start) {
                // A retry of a skipped batch must not count as a duplicate (STORED-3).
                let reloaded = self.reload_producers(first.start, now);
                self.poisoning(reloaded)?;
            }
        }
        if !self.install_cleaned(group)?.0 {
            return Ok(false);
        }
        for offsets in &uncommitted {
            self.producers.states_mut().forget_batches(offsets);
        }
        self.on_replaced(base_offset);
        self.files.suspects().retry_damaged();
        if group.closed.checksums.is_none() {
            self.aborted.doubt_from(base_offset);
        }
        for (offsets, epoch) in &repaired.epochs {
            let offsets = offsets.start.max(self.log_start_offset)..offsets.end;
            if !offsets.is_empty() {
                self.epochs.correct(offsets, *epoch);
            }
        }
        if self
            .segment_at(base_offset)
            .is_some_and(|(_, end)| are_missing(repaired.end..end))
        {
            self.insert_empty_segment(repaired.end, now)?;
        }
        if !uncommitted.is_empty() {
            ignore_passing(self.write_producer_snapshot())?;
        }
        Ok(true)
    }

    /// Makes the segments from `base_offset` on unproven, so that their aborted transactions are derived again (REPAIR-4).
    fn doubt_aborts_from(&mut self, base_offset: Offset) -> Result<(), LogError> {
        self.aborted.doubt_from(base_offset);
        let later = self.segments().map(|segment| segment.base_offset);
        let later: Vec<Offset> = later.filter(|segment| *segment >= base_offset).collect();
        for segment in &later {
            self.segments.set_checksums(*segment, None);
            self.files.suspects().add(*segment);
        }
        self.unlocked(|files| {
            later
                .iter()
                .try_for_each(|segment| files.remove(&files.path(*segment, CHECKSUMS)))?;
            files.forget_active_evidence()
        })
    }
}

impl SegmentRepair {
    /// Copies about `bytes` of valid batches.
    ///
    /// # Errors
    /// `Storage` if the disk fails or is full.
    pub fn step(&mut self, bytes: u64) -> Result<RepairStep, LogError> {
        let mut copied = 0;
        while copied < bytes {
            let scan = self.source.scan()?;
            match scan.next_piece()? {
                None => return Ok(RepairStep::Done),
                Some(Piece::Damage(damage)) => return Ok(RepairStep::Damage(damage)),
                Some(Piece::Batch(located)) => {
                    let bytes = scan.batch_bytes(&located)?;
                    copied += bytes.len() as u64;
                    self.write(&located.header, &bytes)?;
                }
            }
        }
        Ok(RepairStep::More)
    }

    /// The offset after the last batch of the new segment.
    #[must_use]
    pub fn reached(&self) -> Offset {
        self.reached.start_offset
    }

    /// Whether the rest of `damage` is left to a later repair, because the new segment is full (REPAIR-3).
    #[must_use]
    pub fn is_full(&self, damage: &Damage) -> bool {
        let size_bytes = self.output.as_ref().map_or(0, |output| output.size_bytes);
        damage.offsets.end == self.end && size_bytes >= u64::from(self.config.segment_bytes).max(self.old.size_bytes)
    }

    /// Adds batches in place of damage, which has no other records below `end`. The caller has checked their CRC, and
    /// that they belong there.
    ///
    /// # Errors
    /// `OutOfOrder` if a batch overlaps the previous one. `Storage` if the disk fails or is full.
    pub fn fill(&mut self, batches: &[Batch], end: Offset) -> Result<(), LogError> {
        for Batch { header, bytes } in batches {
            let (offsets, epoch) = (self.reached()..header.next_offset(), header.leader_epoch);
            let is_known = self.source.scan()?.rules().epoch_at(header.last_offset()) == Some(epoch);
            match self.epochs.last_mut() {
                _ if is_known => {}
                Some((last, its_epoch)) if (last.end, *its_epoch) == (offsets.start, epoch) => last.end = offsets.end,
                _ => self.epochs.push((offsets, epoch)),
            }
            if is_filler(header) {
                self.skipped.push(header.base_offset..header.next_offset());
            }
            self.has_transactions |= header.is_transactional();
            self.write(header, bytes)?;
        }
        self.end_fill(end)
    }

    /// Declares that the offsets from the last added batch up to `end` have no records (REPAIR-2).
    fn end_fill(&mut self, end: Offset) -> Result<(), LogError> {
        while self.reached() < end {
            let (from, rules) = (self.reached(), self.source.scan()?.rules());
            let epoch = rules.epoch_at(from).unwrap_or(self.reached.epoch);
            let next_epoch = rules
                .epochs
                .iter()
                .map(|entry| entry.start_offset)
                .find(|start| *start > from);
            let to = next_epoch.unwrap_or(end).min(end);
            let empty = Batch::parse(&BatchBuilder::new().base_offset(from).leader_epoch(epoch).finish()?)?;
            let spanning = BatchHeader {
                last_offset_delta: i32::try_from(to.0 - from.0 - 1).unwrap_or(i32::MAX),
                ..empty.header
            };
            let empty = Batch::parse(&BatchBuilder::retaining(&spanning)?.finish()?)?;
            self.write(&empty.header, &empty.bytes)?;
        }
        Ok(())
    }

    /// Gives up the records of `damage` from the last added batch on. The damaged bytes are kept (REPAIR-1).
    ///
    /// Markers are written again, so that a replica which copies this log ends the same transactions. The log knows the
    /// abort markers. A commit marker is recognized only if it is the one damaged batch.
    ///
    /// # Errors
    /// `Storage` if the disk fails or is full.
    pub fn skip(&mut self, damage: &Damage, now: TimestampMs) -> Result<(), LogError> {
        let files = self.source.files.clone();
        keep_bytes(&files, self.source.scan()?, damage)?;
        let lost = self.reached()..damage.offsets.end;
        self.skipped.push(lost.clone());
        let aborts = aborted_transactions::within(&self.aborted, lost.clone()).iter();
        let mut markers: Vec<_> = aborts
            .map(|entry| (entry.last_offset, entry.producer_id, false))
            .collect();
        let only = self.source.remains(damage)?.bytes.map(|batch| batch.header);
        let only =
            only.filter(|header| header.is_control() && header.is_transactional() && lost.start.next() == lost.end);
        if let Some(header) = only.filter(|_| markers.is_empty()) {
            // Without proven indexes, the marker may have been an abort marker that the log doesn't know.
            markers.push((lost.start, header.producer_id, self.old.checksums.is_some()));
        }
        for (offset, producer_id, committed) in markers {
            self.end_fill(offset)?;
            let epoch = self.source.scan()?.rules().epoch_at(offset);
            let producer_epoch = only.map_or(ProducerEpoch(0), |header| header.producer_epoch);
            let marker = EndTransactionMarker {
                committed,
                coordinator_epoch: 0,
            };
            let marker = BatchBuilder::end_transaction(producer_id, producer_epoch, marker, now)
                .base_offset(offset)
                .leader_epoch(epoch.unwrap_or(self.reached.epoch));
            self.fill(&[Batch::parse(&marker.finish()?)?], offset)?;
        }
        self.end_fill(lost.end)
    }

    /// Completes and syncs the new segment.
    ///
    /// # Errors
    /// `Storage` if the disk fails or is full. The new files are then removed.
    pub fn finish(mut self) -> Result<RepairedSegment, LogError> {
        let output = self.complete().inspect_err(|_| self.remove_files())?;
        let closed = ClosedSegment {
            unsynced: None,
            has_unsynced_indexes: false,
            ..output.into_closed()
        };
        Ok(RepairedSegment {
            end: self.reached(),
            doubts_aborts: self.doubts_aborts(),
            epochs: self.epochs,
            skipped: self.skipped,
            group: CleanedGroup {
                files: self.source.files,
                version: self.version,
                replaced: vec![Replaced {
                    base_offset: self.old.base_offset,
                    size_bytes: self.old.size_bytes,
                }],
                closed,
                aborted: self.aborted,
                removes_markers: false,
                removal_horizon: Offset::ZERO,
            },
        })
    }

    /// Removes the new files.
    pub fn remove_files(&self) {
        CleanedGroup::remove_files(&self.source.files, self.old.base_offset);
    }

    fn doubts_aborts(&self) -> bool {
        self.may_lack_aborts && self.has_transactions
    }

    fn complete(&mut self) -> Result<ActiveSegment, LogError> {
        self.write_out()?;
        let (files, mut output) = (self.source.files.clone(), self.take_output()?);
        output.last_append = self.old.last_append;
        let file = output.file(files.fs())?;
        file.set_changed(output.last_append)
            .during("set the time of", output.path())?;
        aborted_transactions::write(files.fs(), &files.cleaned_path(output.base_offset, TXN_INDEX), 0, &[])?;
        output.aborted.clone_from(&self.aborted);
        // The aborted transactions of an unproven segment are found after the repair, by a check of its indexes.
        output.is_proven = self.old.checksums.is_some() && !self.doubts_aborts();
        let evidence = files.cleaned_path(output.base_offset, CHECKSUMS);
        files
            .fs()
            .open(&evidence, OpenMode::CREATE)
            .during("create", &evidence)?;
        output.write_indexes(files.fs())?;
        CleanedGroup::sync_files(&files, &output, true)?;
        Ok(output)
    }

    fn take_output(&mut self) -> Result<ActiveSegment, LogError> {
        match self.output.take() {
            Some(output) => Ok(output),
            None => ActiveSegment::create_cleaned(&self.source.files, self.old.base_offset, self.old.created),
        }
    }

    fn write(&mut self, header: &BatchHeader, bytes: &Bytes) -> Result<(), LogError> {
        if header.base_offset < self.reached() || header.next_offset() > self.end {
            return Err(LogError::OutOfOrder {
                base_offset: header.base_offset,
                log_end_offset: self.reached(),
            });
        }
        let output = self.take_output()?;
        self.output
            .insert(output)
            .note_batch(self.source.files.fs(), &self.config, header)?;
        self.unwritten.extend_from_slice(bytes);
        (self.reached.epoch, self.reached.start_offset) = (header.leader_epoch, header.next_offset());
        if self.unwritten.len() >= WRITE_BYTES {
            self.write_out()?;
        }
        Ok(())
    }

    fn write_out(&mut self) -> Result<(), LogError> {
        let Some(output) = &self.output else { return Ok(()) };
        let (file, path) = (output.file(self.source.files.fs())?, output.path());
        let at = output.size_bytes - self.unwritten.len() as u64;
        file.write_all_at(&self.unwritten, at).during("write", path)?;
        self.unsynced += self.unwritten.len() as u64;
        self.unwritten.clear();
        if self.unsynced >= SYNC_BYTES {
            self.unsynced = 0;
            file.sync_data().during("sync", path)?;
        }
        Ok(())
    }
}

impl RepairedSegment {
    /// The offsets from `first` on that were given up.
    #[must_use]
    pub fn skipped_from(&self, first: Offset) -> Vec<Range<Offset>> {
        let skipped = self.skipped.iter().map(|offsets| offsets.start.max(first)..offsets.end);
        skipped.filter(|offsets| !offsets.is_empty()).collect()
    }

    /// Removes the new files.
    pub fn abandon(self) {
        self.group.abandon();
    }
}

/// What is left of damaged batches.
#[derive(Debug, Default)]
pub struct Remains {
    /// The batches themselves, if only fields outside their CRC are damaged.
    pub salvaged: Option<Vec<Batch>>,
    bytes: Option<Batch>,
    /// The segment's end offset, if no valid batch follows the damage. The file may then have lost further batches.
    segment_end: Option<Offset>,
}

impl Remains {
    /// Whether the damaged batches have the right CRC, and `copy` is none of them.
    #[must_use]
    pub fn contradict(&self, copy: &Batch) -> bool {
        let salvaged = self.salvaged.as_ref();
        salvaged.is_some_and(|own| own.iter().all(|own| own.header.crc != copy.header.crc))
    }

    /// Whether `copy` is provably all that is damaged. It has the same CRC, or the same bytes after the CRC, and no batch
    /// is missing behind it.
    #[must_use]
    pub fn is_original(&self, copy: &Batch) -> bool {
        let is_all = self.segment_end.is_none_or(|end| end == copy.header.next_offset());
        self.bytes.as_ref().filter(|_| is_all).is_some_and(|damaged| {
            let is_same_crc = damaged.header.crc == copy.header.crc;
            damaged.bytes.len() == copy.bytes.len() && (is_same_crc || damaged.payload() == copy.payload())
        })
    }
}

impl SegmentCheck {
    /// Reads the bytes of `damage`, unless they are too many. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails.
    pub fn remains(&mut self, damage: &Damage) -> Result<Remains, LogError> {
        if damage.bytes.end - damage.bytes.start > 8 * LARGE_BATCH_BYTES as u64 {
            return Ok(Remains::default());
        }
        let is_last = damage.bytes.end >= self.size_bytes;
        let scan = self.scan()?;
        let rules = scan.rules().clone();
        let (bytes, offsets) = (scan.bytes(damage.bytes.clone())?, &damage.offsets);
        Ok(Remains {
            salvaged: salvage(bytes, (offsets.start, offsets.end), |offset| rules.epoch_at(offset)),
            bytes: as_one_batch(bytes, offsets.start),
            segment_end: is_last.then_some(offsets.end),
        })
    }
}
