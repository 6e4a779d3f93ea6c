//! What a log knows about its damaged records, and the check that finds them (promise HEAL).
//!
//! - DAMAGE-1: a failed read only makes a segment *suspect*, because a read can also fail when compaction or a truncation
//!   changes the file. Damage is known once a [`SegmentCheck`] of the unchanged segment has found it.
//! - DAMAGE-2: the file `klamm.damaged` exists while the replica may lack records that it has acknowledged. It lists the
//!   damaged segments. So a restart forgets neither damage nor a cut that the controller doesn't know of yet.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use types::{Offset, TimestampMs};

use crate::atomic_file::{read_text_leniently, write_file_atomically};
use crate::file_names::{DAMAGED_BYTES, DAMAGED_SEGMENTS, GAPS, LOG};
use crate::file_system::OpenMode;
use crate::log::partition_log::ContentVersion;
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;
use crate::segment::batch_rules::{BatchRules, Ending};
use crate::segment::checked_scan::{CheckedScan, Damage, Piece};
use crate::segment::gap_check::GapCheck;
use crate::segment::scan::SegmentScan;

/// The bytes of one write to a file with damaged bytes.
const KEPT_PIECE_BYTES: u64 = 1 << 20;

/// The suspect and the damaged segments of one log.
#[derive(Debug, Default)]
pub(crate) struct KnownDamage {
    suspects: BTreeSet<Offset>,
    /// The damage in each segment, with the log's number of truncations when it was found.
    found: BTreeMap<Offset, (u64, Vec<Damage>)>,
    /// The segments in `klamm.damaged`. `None` if there is no such file.
    noted: Option<BTreeSet<Offset>>,
    /// Whether the log may have lacked acknowledged records when it was opened.
    was_incomplete: bool,
    /// Whether the file `klamm.gaps` exists.
    pub(super) has_gaps: bool,
    /// The offset in `klamm.lost` (MISSING-2).
    pub(super) lost_below: Offset,
    /// The offsets of the last batch that recovery has read, with the gap before it. No later batch confirms its epoch.
    pub(super) last_recovered: Range<Offset>,
    /// The position in the last segment from which recovery has checked all CRCs.
    pub(super) checked_from: u64,
}

impl KnownDamage {
    /// Reads `klamm.damaged`. The segments in it are suspect.
    pub(super) fn read(files: &LogFiles) -> Result<Self, LogError> {
        let path = files.directory().join(DAMAGED_SEGMENTS);
        let text = read_text_leniently(files.fs(), &path).during("read", &path)?;
        let segments = |text: String| text.lines().filter_map(|line| line.parse().ok().map(Offset)).collect();
        let noted: Option<BTreeSet<Offset>> = text.map(segments);
        Ok(Self {
            suspects: noted.clone().unwrap_or_default(),
            found: BTreeMap::new(),
            was_incomplete: noted.is_some(),
            noted,
            last_recovered: Range::default(),
            checked_from: 0,
            lost_below: Offset::ZERO,
            has_gaps: files.fs().exists(&files.directory().join(GAPS)).during("stat", &path)?,
        })
    }

    /// The first segment that is suspect or damaged.
    pub(super) fn first_segment(&self) -> Option<Offset> {
        self.suspects
            .first()
            .into_iter()
            .chain(self.found.keys())
            .min()
            .copied()
    }

    /// Whether the segment is suspect or damaged.
    pub(super) fn concerns(&self, segment: Offset) -> bool {
        self.suspects.contains(&segment) || self.found.contains_key(&segment)
    }
}

/// A check of all bytes of one segment. It runs in steps, outside the log's lock.
#[derive(Debug)]
#[must_use = "call step until it is done, then Log::on_checked"]
pub struct SegmentCheck {
    pub(super) files: LogFiles,
    version: ContentVersion,
    rules: BatchRules,
    pub(super) size_bytes: u64,
    end: Offset,
    scan: Option<CheckedScan>,
    found: Vec<Damage>,
}

impl SegmentCheck {
    /// The segment's base offset.
    #[must_use]
    pub fn segment(&self) -> Offset {
        self.rules.segment
    }

    /// The segment's end offset when the check was planned.
    #[must_use]
    pub fn end_offset(&self) -> Offset {
        self.end
    }

    /// Checks about `bytes` more bytes. Returns how many it has read, and whether it is done. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails.
    pub fn step(&mut self, bytes: u64) -> Result<(u64, bool), LogError> {
        let began = self.scan()?.position();
        loop {
            let scan = self.scan()?;
            let (piece, read) = (scan.next_piece()?, scan.position() - began);
            match piece {
                None => return Ok((read, true)),
                Some(Piece::Damage(damage)) => self.found.push(damage),
                Some(Piece::Batch(_)) => {}
            }
            if read >= bytes {
                return Ok((read, false));
            }
        }
    }

    /// The scan of the segment. The first call opens the file. A missing file counts as empty.
    pub(super) fn scan(&mut self) -> Result<&mut CheckedScan, LogError> {
        let scan = match self.scan.take() {
            Some(scan) => scan,
            None => {
                let scan = match SegmentScan::open(&self.files, self.rules.segment, self.size_bytes) {
                    Err(error) if error.is_not_found() => {
                        SegmentScan::of_missing(&self.files, self.rules.segment, self.size_bytes)
                    }
                    scan => scan?,
                };
                CheckedScan::new(scan.sequential(), self.rules.clone())
            }
        };
        Ok(self.scan.insert(scan))
    }
}

impl Log {
    /// What the batches of the segment at `base_offset` must agree with. The segment ends at `end`.
    pub(super) fn batch_rules(&self, base_offset: Offset, end: Offset) -> BatchRules {
        let gap_check = match self.segments.closed_with(base_offset) {
            Some((closed, _)) => {
                let index = closed.checksums.map(|known| known.index);
                Some(GapCheck::of_closed(&self.files, base_offset, index))
            }
            // The check copies the newest index entries, which a read of a log without gaps shouldn't pay for.
            None => self
                .damage
                .has_gaps
                .then(|| GapCheck::of_active(&self.files, self.segments.active())),
        };
        BatchRules {
            segment: base_offset,
            ending: Ending::At(end),
            epochs: self.epochs.within(base_offset..end).to_vec(),
            epochs_end: Offset(i64::MAX),
            gap_check: gap_check.map(Box::new),
            may_have_gaps: self.damage.has_gaps
                || (self.may_be_compacted() && base_offset < self.segments.active().base_offset),
        }
    }

    pub(super) fn may_be_compacted(&self) -> bool {
        self.config.compaction.is_some() || self.cleaned_up_to().is_some()
    }

    /// The size and the end offset of the segment that starts at `base_offset`.
    pub(super) fn segment_at(&self, base_offset: Offset) -> Option<(u64, Offset)> {
        let active = self.segments.active();
        let (found, size_bytes, end) = match self.segments.closed_with(base_offset) {
            Some((closed, end)) => (closed.base_offset, closed.size_bytes, end),
            None => (active.base_offset, active.size_bytes, self.log_end_offset),
        };
        (found == base_offset).then_some((size_bytes, end))
    }

    /// Plans a check of the segment at `base_offset`. `None` if the log has no such segment.
    pub fn check_segment(&self, base_offset: Offset) -> Option<SegmentCheck> {
        Some(self.check_of(base_offset, self.segment_at(base_offset)?))
    }

    pub(super) fn check_of(&self, base_offset: Offset, (size_bytes, end): (u64, Offset)) -> SegmentCheck {
        SegmentCheck {
            files: self.files.clone(),
            version: self.content_version(),
            rules: self.batch_rules(base_offset, end),
            size_bytes,
            end,
            scan: None,
            found: Vec::new(),
        }
    }

    /// Takes the result of a finished check. If the log has changed meanwhile, a segment with damage is only suspect.
    /// Returns whether the segment's batches are valid.
    pub fn on_checked(&mut self, check: SegmentCheck) -> bool {
        let segment = check.rules.segment;
        if self.is_changing || check.version != self.content_version() || check.files.directory() != self.directory() {
            self.damage.suspects.extend(check.found.first().map(|_| segment));
            return false;
        }
        self.damage.suspects.remove(&segment);
        let is_valid = check.found.is_empty();
        if is_valid {
            self.damage.found.remove(&segment);
        } else {
            self.damage
                .found
                .insert(segment, (self.durability.truncations(), check.found));
        }
        is_valid
    }

    /// Makes a segment suspect. Returns whether that is news.
    pub fn suspect(&mut self, segment: Offset) -> bool {
        !self.damage().any(|damage| damage.segment == segment) && self.damage.suspects.insert(segment)
    }

    /// The segments that need a check. Damage is checked again after a truncation.
    pub fn suspects(&mut self) -> Vec<Offset> {
        let version = self.durability.truncations();
        let outdated = self
            .damage
            .found
            .extract_if(.., |_, (found_in, _)| *found_in != version);
        let mut suspects = std::mem::take(&mut self.damage.suspects);
        suspects.extend(outdated.map(|(segment, _)| segment));
        suspects.retain(|segment| self.segment_at(*segment).is_some());
        let mut found = std::mem::take(&mut self.damage.found);
        found.retain(|segment, _| self.segment_at(*segment).is_some());
        self.damage.found = found;
        self.damage.suspects.clone_from(&suspects);
        suspects.into_iter().collect()
    }

    /// The known damage, in the order of its offsets.
    pub fn damage(&self) -> impl Iterator<Item = &Damage> {
        let (version, first) = (self.durability.truncations(), self.segments.first_base_offset());
        let found = self.damage.found.range(first..).map(|(_, found)| found);
        found
            .filter(move |(found_in, _)| *found_in == version)
            .flat_map(|(_, damage)| damage)
    }

    /// Whether a segment is damaged or suspect.
    #[must_use]
    pub fn has_damage(&self) -> bool {
        self.damage.first_segment().is_some()
    }

    /// Whether a segment is suspect or damaged, or `klamm.damaged` still says so.
    #[must_use]
    pub fn needs_healing(&self) -> bool {
        self.damage.first_segment().is_some() || self.damage.noted.is_some()
    }

    /// Whether the log may have lacked acknowledged records when it was opened. The replica must then count as unclean.
    #[must_use]
    pub fn was_incomplete(&self) -> bool {
        self.damage.was_incomplete
    }

    /// Notes durably, while the log is opened, that it lacks records or has damage in `segment`.
    pub(super) fn note_incomplete(&mut self, segment: Option<Offset>) -> Result<(), LogError> {
        self.damage.was_incomplete = true;
        self.damage.suspects.extend(segment);
        self.writer().write_damage()
    }

    /// Forgets the damage of a segment that was replaced, and has the new one checked.
    pub(super) fn on_replaced(&mut self, segment: Offset) {
        self.damage.found.remove(&segment);
        self.damage.suspects.insert(segment);
    }

    /// Refuses a read of known damage at once.
    pub(super) fn check_undamaged(&self, offset: Offset) -> Result<(), LogError> {
        match self.damage().find(|damage| damage.offsets.contains(&offset)) {
            Some(damage) => Err(LogError::Corrupt {
                path: self.files.path(damage.segment, LOG),
                position: damage.bytes.start,
                reason: damage.reason.clone(),
            }),
            None => Ok(()),
        }
    }
}

impl LogWriter<'_> {
    /// Writes or removes `klamm.damaged` (DAMAGE-2). Completes the producer states once all damage is repaired. Call it
    /// only after the broker has registered. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails.
    pub fn note_damage(&mut self, now: TimestampMs) -> Result<(), LogError> {
        if self.damage.first_segment().is_some() {
            self.restore_directory()?;
            return self.write_damage();
        }
        let completed = self.complete_producers(now);
        self.poisoning(completed)?;
        if self.damage.noted.is_some() {
            self.unlocked(|files| files.remove(&files.directory().join(DAMAGED_SEGMENTS)))?;
            self.durability.on_names_changed();
            self.damage.noted = None;
        }
        Ok(())
    }

    /// Notes that the log gets a batch after an offset gap. Recovery then doesn't take such a batch for a damaged one.
    pub(super) fn note_gap(&mut self) -> Result<(), LogError> {
        if !self.damage.has_gaps {
            let path = self.directory().join(GAPS);
            self.unlocked(|files| files.fs().open(&path, OpenMode::CREATE))
                .during("create", &path)?;
            self.damage.has_gaps = true;
            self.durability.on_names_changed();
        }
        Ok(())
    }

    /// Adds the suspect and the damaged segments to `klamm.damaged`. A full disk is ignored.
    fn write_damage(&mut self) -> Result<(), LogError> {
        let segments: BTreeSet<Offset> = self.damage.found.keys().chain(&self.damage.suspects).copied().collect();
        if self.damage.noted.as_ref() == Some(&segments) {
            return Ok(());
        }
        let path = self.directory().join(DAMAGED_SEGMENTS);
        let text: String = segments.iter().map(|segment| format!("{segment}\n")).collect();
        let written = self.unlocked(|files| write_file_atomically(files.fs(), &path, text.as_bytes()));
        ignore_passing(
            written
                .during("write", &path)
                .map(|()| self.damage.noted = Some(segments)),
        )
    }
}

/// Copies damaged bytes to the file `<first offset>.damaged`, before they leave their segment (promise KEEP).
pub(super) fn keep_bytes(files: &LogFiles, scan: &mut CheckedScan, damage: &Damage) -> Result<(), LogError> {
    if damage.bytes.is_empty() {
        return Ok(());
    }
    let path = files.path(damage.offsets.start, DAMAGED_BYTES);
    let file = files.fs().open(&path, OpenMode::CREATE).during("create", &path)?;
    for start in damage.bytes.clone().step_by(KEPT_PIECE_BYTES as usize) {
        let piece = scan.bytes(start..damage.bytes.end.min(start + KEPT_PIECE_BYTES))?;
        file.write_all_at(piece, start - damage.bytes.start)
            .during("write", &path)?;
    }
    file.sync_data().during("sync", &path)
}
