//! Recovers the log end offset from the segment files at startup.
//!
//! ```text
//! | loaded as it is | scanned: CRC, order, epochs | removed             |
//!    recovery point ^                     log end ^ first damaged batch
//! ```
//! - REC-1: everything below the recovery point is loaded without checks. Everything above it is scanned. The log end
//!   offset is derived from the batches alone.
//! - REC-2: after a power cut, the log is truncated at the first damage past the recovery point, which may also be a gap
//!   between two segments. Other damage stays in the log and is repaired later, unless nothing tells at which offset it
//!   ends. Either way the replica counts as unclean (DAMAGE-2).
//! - REC-3: recovery time depends on the bytes past the recovery point, not on the size of the log.
//! - REC-4: after a failed sync, some bytes may exist only in the page cache, and later syncs don't write them to disk.
//!   Recovery writes and syncs those bytes again, and then checks what the disk returns (see `rewrite`).

use records::{BATCH_HEADER_BYTES, BatchHeader};
use types::{LeaderEpoch, Offset};

use crate::file_age::set_age;
use crate::file_names::LOG;
use crate::log::Log;
use crate::log::damage::keep_bytes;
use crate::log::epoch_cache::EpochCache;
use crate::log::open::OpenInput;
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;
use crate::rewrite::rewrite;
use crate::segment::batch_rules::{BatchRules, Ending};
use crate::segment::checked_scan::{CheckedScan, Damage, Piece};
use crate::segment::gap_check::{GapCheck, Gaps};
use crate::segment::salvage::{as_one_batch, declared_size, span_of_last};
use crate::segment::scan::SegmentScan;
use crate::segment::{ActiveSegment, ClosedSegment};

/// Recovery reads at most this much of damaged bytes, to find out at which offset they end.
const LAST_BATCH_BYTES: u64 = 64 << 20;

/// What a scan checks of each batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Check {
    /// Only the batch header. That is enough after a clean shutdown.
    Headers,
    /// The batch header and the CRC.
    Everything,
}

/// What recovery knows before it reads the batches.
#[derive(Debug)]
struct Recovery<'a> {
    input: &'a OpenInput,
    bases: &'a [Offset],
    /// The content of `leader-epoch-checkpoint`. `None` if the epochs have to be derived from the batches.
    epochs: Option<EpochCache>,
    has_gaps: bool,
    may_be_compacted: bool,
    /// The old index of the last segment, which may be scanned twice.
    last_gap_check: Option<GapCheck>,
}

impl Recovery<'_> {
    /// The rules for the segment at index `at`. Call it before the segment is reopened, which changes its index.
    fn rules(&self, files: &LogFiles, at: usize) -> Result<BatchRules, LogError> {
        let unknown = Ending::Unknown {
            has_gaps: self.has_gaps,
            checkpointed: self.input.recovery_point,
        };
        let segment = self.bases.get(at).copied().unwrap_or_default();
        let epochs = self
            .epochs
            .as_ref()
            .map(|epochs| epochs.within(segment..Offset(i64::MAX)));
        let gap_check = if at + 1 == self.bases.len() {
            self.last_gap_check.clone()
        } else {
            GapCheck::of_stored(files, segment, self.input.kept_writes)?
        };
        Ok(BatchRules {
            segment,
            ending: self.bases.get(at + 1).map_or(unknown, |next| Ending::At(*next)),
            epochs: epochs.unwrap_or_default().to_vec(),
            epochs_end: match &self.epochs {
                None => Offset::ZERO,
                Some(_) if self.input.clean_shutdown => Offset(i64::MAX),
                Some(_) => self.input.recovery_point,
            },
            gap_check: gap_check.map(Box::new),
            may_have_gaps: self.has_gaps || (self.may_be_compacted && at + 1 < self.bases.len()),
        })
    }
}

impl Log {
    /// Loads the segments with the base offsets `bases`, which must not be empty. Set `derive_epochs` if there is no
    /// valid `leader-epoch-checkpoint`. Returns false when damaged batches were removed.
    pub(super) fn load_segments(
        &mut self,
        bases: &[Offset],
        input: &OpenInput,
        derive_epochs: bool,
    ) -> Result<bool, LogError> {
        let last_base = *bases.last().unwrap_or(&Offset::ZERO);
        let recovery = Recovery {
            input,
            bases,
            epochs: (!derive_epochs).then(|| self.epochs.clone()),
            has_gaps: self.damage.has_gaps,
            may_be_compacted: self.may_be_compacted(),
            // Without the file `klamm.gaps`, recovery accepts no gap before the last batch anyway.
            last_gap_check: if self.damage.has_gaps {
                GapCheck::of_stored(&self.files, last_base, input.kept_writes)?
            } else {
                None
            },
        };
        let last = bases.len() - 1;
        if input.clean_shutdown {
            if self.load_from(&recovery, last, Offset(i64::MAX), Check::Headers)? {
                return Ok(true);
            }
            tracing::warn!(
                directory = %self.directory().display(),
                effect = "the segment is recovered batch by batch",
                "the last segment is damaged despite a clean shutdown"
            );
        }
        let trusted = if input.clean_shutdown {
            last_base
        } else {
            input.recovery_point
        };
        let first = bases.partition_point(|base| *base <= trusted).saturating_sub(1);
        self.epochs.truncate_from_end(trusted);
        self.load_from(&recovery, first, trusted, Check::Everything)
    }

    /// Loads the segments below index `first` as closed, and scans the others. With `Check::Headers`, returns false if
    /// the log is damaged. With `Check::Everything`, returns false if it has truncated the log (REC-2).
    fn load_from(
        &mut self,
        recovery: &Recovery<'_>,
        first: usize,
        trusted_below: Offset,
        check: Check,
    ) -> Result<bool, LogError> {
        let (input, bases, derive_epochs) = (recovery.input, recovery.bases, recovery.epochs.is_none());
        let now = input.now;
        let mut closed = Vec::with_capacity(bases.len());
        for base_offset in bases.iter().take(first) {
            let path = self.files.path(*base_offset, LOG);
            let found = self.files.fs().file_stat(&path).during("stat", &path)?;
            closed.push(ClosedSegment::found(*base_offset, found.size_bytes, found.changed, now));
        }
        self.segments.set_closed(closed);
        if derive_epochs {
            self.epochs.clear();
            self.derive_closed_epochs()?;
        }
        for (at, base_offset) in bases.iter().enumerate().skip(first) {
            if at > first {
                self.close_scanned()?;
            }
            let trusted = if at == first { trusted_below } else { *base_offset };
            let path = self.files.path(*base_offset, LOG);
            let changed = self.files.fs().file_stat(&path).during("stat", &path)?.changed;
            let rules = recovery.rules(&self.files, at)?;
            let mut active = ActiveSegment::reopen(&self.files, *base_offset, trusted, now)?;
            active.reopen_aborted(self.files.fs(), (!input.clean_shutdown).then_some(trusted))?;
            active.last_append = changed.unwrap_or(now);
            self.segments.replace_active(active);
            if derive_epochs && at == first {
                self.derive_head_epochs()?;
            }
            if check == Check::Headers {
                return self.scan_headers(rules, input);
            }
            let from = self.segments.active().size_bytes;
            self.damage.checked_from = from;
            if input.distrusts_cache {
                self.write_again(from)?;
            }
            let intact = self.scan_active(rules, input)?;
            let active = self.segments.active();
            if let Some(file) = active.opened_file().filter(|_| self.log_end_offset > trusted) {
                file.assume_unwritten(from..active.size_bytes);
            }
            let may_have_written = !intact || input.distrusts_cache || self.damage.has_gaps;
            if let Some(changed) = changed.filter(|_| may_have_written) {
                set_age(self.files.fs(), &path, changed);
            }
            if !intact {
                self.remove_segments(bases.get(at + 1..).unwrap_or_default())?;
                self.files.forget_active_evidence()?;
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Closes the scanned segment, because another one follows.
    fn close_scanned(&mut self) -> Result<(), LogError> {
        let active = self.segments.active_mut();
        // Ignore temporary errors such as a full disk, so that startup succeeds. Reads still work without index
        // entries, because they can scan the segment.
        ignore_passing(active.write_indexes(self.files.fs()))?;
        // The placeholder is never used: the caller replaces it by the next segment at once.
        let placeholder = ActiveSegment::bare(&self.files, active.base_offset, active.created);
        self.segments.roll(placeholder);
        self.writer().close_spare_files()
    }

    /// Begins a scan of the active segment at its last valid index entry, and makes the log end there.
    fn begin_scan(&mut self) -> Result<SegmentScan, LogError> {
        let active = self.segments.active();
        let (file, path, position) = (
            active.file(self.files.fs())?,
            active.path().to_owned(),
            active.size_bytes,
        );
        let length = file.len().during("stat", &path)?;
        let mut scan = SegmentScan::new(file, path, position, length, active.base_offset);
        let indexed = if position > 0 { scan.next_header()? } else { None };
        self.log_end_offset = indexed.map_or(active.base_offset, |indexed| indexed.header.base_offset);
        scan.seek(position, self.log_end_offset);
        // The scan rebuilds the leader epochs from here on.
        self.epochs.truncate_from_end(self.log_end_offset);
        Ok(scan)
    }

    /// Adds a scanned batch to the active segment. Returns false if its offsets can't belong there.
    pub(super) fn add_scanned(&mut self, header: &BatchHeader) -> Result<bool, LogError> {
        let active = self.segments.active_mut();
        if !active.reaches(header.last_offset()) {
            return Ok(false);
        }
        active.note_batch(self.files.fs(), &self.config, header)?;
        self.epochs.assign(header.leader_epoch, self.log_end_offset);
        self.producers.has_recovered_markers |= header.is_control();
        self.damage.last_recovered = self.log_end_offset..header.next_offset();
        self.log_end_offset = header.next_offset();
        Ok(true)
    }

    /// Reads the last headers of the log. Returns false unless they are as the clean shutdown has left them.
    fn scan_headers(&mut self, mut rules: BatchRules, input: &OpenInput) -> Result<bool, LogError> {
        let mut scan = self.begin_scan()?;
        let mut may_end = true;
        loop {
            let (position, header) = match scan.next_header() {
                Ok(Some(located)) => (located.position, located.header),
                Ok(None) => return Ok(may_end && [Offset::ZERO, self.log_end_offset].contains(&input.recovery_point)),
                Err(error) if error.is_damage() => return Ok(false),
                Err(error) => return Err(error),
            };
            let gaps = Gaps {
                before: header.base_offset > self.log_end_offset,
                after: true,
            };
            if let Some(check) = &mut rules.gap_check
                && !check.admits(position, &header, gaps)?
            {
                return Ok(false);
            }
            may_end = !gaps.before || rules.may_end_with(&header);
            let ascends = self.latest_epoch().is_none_or(|latest| latest <= header.leader_epoch);
            if !ascends || !rules.fits(&header) || !self.add_scanned(&header)? {
                return Ok(false);
            }
        }
    }

    /// Scans the active segment from the last valid index entry on. Returns false if it truncates the file (REC-2).
    fn scan_active(&mut self, rules: BatchRules, input: &OpenInput) -> Result<bool, LogError> {
        let scan = self.begin_scan()?.sequential();
        let next_segments_epoch = match rules.ending {
            Ending::At(next) => SegmentScan::open(&self.files, next, u64::MAX)?
                .next_header()
                .ok()
                .flatten(),
            Ending::Unknown { .. } => None,
        };
        let mut scan = CheckedScan::new(scan, rules).after_epoch(self.latest_epoch());
        scan.next_segments_epoch = next_segments_epoch.map(|first| first.header.leader_epoch);
        loop {
            let is_kept = match scan.next_piece()? {
                None => return Ok(true),
                Some(Piece::Batch(located)) => self.add_scanned(&located.header)?,
                Some(Piece::Damage(damage)) => {
                    self.put_back(&mut scan, &damage)? || self.keep_damage(&mut scan, damage, input)?
                }
            };
            if !is_kept {
                self.note_incomplete(None)?;
                let active = self.segments.active();
                let file = active.file(self.files.fs())?;
                file.set_len(active.size_bytes).during("truncate", active.path())?;
                return Ok(false);
            }
        }
    }

    /// Restores the base offset of a batch that has moved beside a gap, and lets the scan read it again (CHECK-5). The index
    /// of a segment with other damage may lack entries, so it isn't used for this.
    fn put_back(&mut self, scan: &mut CheckedScan, damage: &Damage) -> Result<bool, LogError> {
        let is_usable = self.damage.has_gaps && !self.damage.concerns(damage.segment);
        let Some(base_offset) = scan.moved_from(damage)?.filter(|_| is_usable) else {
            return Ok(false);
        };
        let (active, position) = (self.segments.active(), damage.bytes.start);
        let (file, path) = (active.file(self.files.fs())?, active.path());
        let written = file.write_all_at(&base_offset.0.to_be_bytes(), position);
        match written.and_then(|()| file.sync_data()).during("write", path) {
            Err(error) if error.is_passing() => return Ok(false),
            written => written?,
        }
        tracing::warn!(path = %path.display(), byte_position = position, %base_offset,
            "restored a damaged base offset from the index");
        let length = file.len().during("stat", path)?;
        let again = SegmentScan::new(file, path.to_owned(), position, length, damage.offsets.start);
        scan.continue_with(again.sequential());
        Ok(true)
    }

    /// Adds damage to the active segment. Returns false if the log has to end before it instead (REC-2).
    fn keep_damage(&mut self, scan: &mut CheckedScan, mut damage: Damage, input: &OpenInput) -> Result<bool, LogError> {
        let (start, is_last) = (damage.offsets.start, scan.is_at_end());
        let is_open = is_last && matches!(scan.rules().ending, Ending::Unknown { .. });
        let first_bytes = damage.bytes.start..damage.bytes.end.min(damage.bytes.start + LAST_BATCH_BYTES);
        let bytes = scan.bytes(first_bytes)?;
        let is_torn = declared_size(bytes).is_none_or(|size| size > bytes.len());
        if is_open {
            damage.offsets.end = start.plus(span_of_last(bytes).unwrap_or(0));
        }
        let end = damage.offsets.end;
        let only = as_one_batch(bytes, start).filter(|only| only.header.next_offset() == end);
        let own_epoch = only.map(|batch| batch.header.leader_epoch);
        let second = declared_size(bytes).and_then(|size| BatchHeader::parse(bytes.get(size..)?).ok());
        let is_kept = (input.kept_writes || end <= input.recovery_point) && (start < end || !is_open);
        if !is_kept && !input.kept_writes && bytes.iter().take(BATCH_HEADER_BYTES).all(|byte| *byte == 0) {
            // The usual trace of a power cut: the file's new size has reached the disk, and its new bytes haven't.
            return Ok(false);
        }
        tracing::warn!(
            path = %self.segments.active().path().display(), byte_position = damage.bytes.start, offset = %start,
            reason = damage.reason,
            effect = if is_kept { "the replica repairs it later" } else { "the log is truncated at this batch" },
            "found a damaged batch during log recovery"
        );
        if !is_kept {
            if input.kept_writes && !is_torn {
                ignore_passing(keep_bytes(&self.files, scan, &damage))?;
            }
            return Ok(false);
        }
        self.note_incomplete(Some(damage.segment))?;
        let recorded_end = end.min(scan.rules().epochs_end);
        for entry in scan
            .rules()
            .epochs
            .iter()
            .filter(|entry| entry.start_offset < recorded_end)
        {
            if Some(entry.epoch) > self.latest_epoch() {
                self.epochs.assign(entry.epoch, entry.start_offset.max(start));
            }
        }
        // An epoch that isn't recorded yet is taken from the damaged header, if the next batch doesn't contradict it.
        let next = as_one_batch(
            scan.bytes(damage.bytes.end..damage.bytes.end + BATCH_HEADER_BYTES as u64)?,
            end,
        );
        let next = next.map(|next| next.header.leader_epoch).or(scan.next_segments_epoch);
        let is_new = |epoch: &LeaderEpoch| Some(*epoch) > self.latest_epoch() && next.is_none_or(|next| *epoch <= next);
        if let Some(epoch) = own_epoch
            .filter(is_new)
            .filter(|_| scan.rules().epoch_at(start).is_none())
        {
            self.epochs.assign(epoch, start);
        }
        // Offsets without a recorded epoch would pass CHECK-3 with any epoch. The repair corrects a wrong guess.
        let guess = next.or(second.map(|header| header.leader_epoch));
        if let Some(epoch) = guess.filter(|_| self.latest_epoch().is_none()) {
            self.epochs.assign(epoch, start);
        }
        self.segments.active_mut().size_bytes = damage.bytes.end;
        self.log_end_offset = end;
        Ok(true)
    }

    /// Writes the active segment's bytes again from position `from` on, because a failed sync may have lost them
    /// (REC-4).
    fn write_again(&self, from: u64) -> Result<(), LogError> {
        let active = self.segments.active();
        let (file, path) = (active.file(self.files.fs())?, active.path());
        let length = file.len().during("stat", path)?;
        rewrite(&*file, from..length).during("write", path)
    }

    fn remove_segments(&mut self, bases: &[Offset]) -> Result<(), LogError> {
        // Remove the newest segment first, so that a crash partway through this loop leaves no gap in the offsets.
        for base_offset in bases.iter().rev() {
            tracing::warn!(
                directory = %self.directory().display(), segment_base_offset = %base_offset,
                log_end_offset = %self.log_end_offset,
                effect = "this replica loses the segment's records",
                "deleting a segment that follows a damaged part of the log"
            );
            self.files.remove_segment(*base_offset)?;
        }
        Ok(())
    }

    /// Rebuilds the leader epochs from the batch headers of the closed segments. The recovery scan then adds the epochs
    /// of the remaining segments.
    fn derive_closed_epochs(&mut self) -> Result<(), LogError> {
        for segment in self.segments.closed() {
            let scan = SegmentScan::open(&self.files, segment.base_offset, segment.size_bytes)?;
            assign_epochs(scan, segment.base_offset, &mut self.epochs)?;
        }
        Ok(())
    }

    /// Rebuilds the leader epochs of the active segment's first part. The recovery scan skips that part, because it
    /// starts at the last valid index entry.
    fn derive_head_epochs(&mut self) -> Result<(), LogError> {
        let active = self.segments.active();
        let (file, path) = (active.file(self.files.fs())?, active.path().to_owned());
        let scan = SegmentScan::new(file, path, 0, active.size_bytes, active.base_offset);
        assign_epochs(scan, active.base_offset, &mut self.epochs)
    }
}

/// Adds each valid batch's leader epoch to `epochs`. A new epoch starts at the end offset of the previous batch
/// (EPOCH-2). Damage doesn't keep the partition from opening.
fn assign_epochs(scan: SegmentScan, base_offset: Offset, epochs: &mut EpochCache) -> Result<(), LogError> {
    let rules = BatchRules {
        epochs_end: Offset::ZERO,
        ..BatchRules::of_offsets_only(base_offset)
    };
    let mut scan = CheckedScan::new(scan.sequential(), rules).after_epoch(epochs.latest().map(|entry| entry.epoch));
    let mut end = base_offset;
    while let Some(piece) = scan.next_piece()? {
        if let Piece::Batch(located) = piece {
            epochs.assign(located.header.leader_epoch, end);
            end = located.header.next_offset();
        }
    }
    Ok(())
}
