//! A scan that checks every byte of a segment, and continues behind damage (promise HEAL).
//!
//! The CRC doesn't cover a batch's base offset, length, leader epoch and magic byte. A wrong length or magic byte makes
//! the batch unreadable. The other two fields are compared with the rest of the log:
//!
//! - CHECK-1: a batch that starts where the previous one ends has the right offsets. Only compaction leaves a gap before
//!   a batch. Such a batch must not overlap the next one, unless the index shows that the next one is wrong.
//! - CHECK-2: the last batch of a segment ends where the segment ends (CLEAN-2). Otherwise records or whole segments are
//!   missing.
//! - CHECK-3: a batch has the leader epoch that the log has recorded for its offsets. During recovery the newest epochs
//!   aren't recorded yet, and only have to ascend. `scanned_epochs` checks them afterwards.
//! - CHECK-6: damage doesn't show where the batch beside it belongs. Its other neighbour, the index, or what is left of the
//!   damaged header must. Without them it counts as damaged too, unless the segment may have gaps.
//!
//! CHECK-4 and CHECK-5, about a batch that has moved within the gaps around it, are described in `gap_check`.

use std::ops::Range;

use bytes::Bytes;
use records::{BATCH_HEADER_BYTES, Batch, BatchHeader};
use types::{LeaderEpoch, Offset};

use crate::log_error::LogError;
use crate::segment::batch_rules::{BatchRules, Ending};
use crate::segment::gap_check::Gaps;
use crate::segment::salvage::{declared_size, span_of_last};
use crate::segment::scan::{CRC_COVERS_FROM, Located, SegmentScan};

/// A larger batch is read only if another batch or the segment's end follows it. So a damaged length can't cause a
/// large allocation.
pub(crate) const LARGE_BATCH_BYTES: usize = 8 << 20;

/// A part of a segment that has no valid batches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damage {
    /// The segment's base offset.
    pub segment: Offset,
    /// The offsets between the valid batches before and after the damage.
    pub offsets: Range<Offset>,
    /// The damaged bytes in the segment's file. The range is empty if the bytes are missing.
    pub bytes: Range<u64>,
    /// What is wrong with the first damaged batch.
    pub reason: String,
}

/// The next part of a segment.
#[derive(Debug)]
pub(crate) enum Piece {
    Batch(Located),
    /// Damage that reaches the end of a segment with [`Ending::Unknown`] has an empty range of offsets.
    Damage(Damage),
}

/// Why the bytes at some position aren't a valid batch.
struct Objection {
    reason: String,
    /// The batch contradicts the next one, and either may be the damaged one. The search for a valid batch starts at
    /// this position.
    includes_up_to: Option<u64>,
}

impl From<String> for Objection {
    fn from(reason: String) -> Self {
        Self {
            reason,
            includes_up_to: None,
        }
    }
}

/// Iterates over the valid batches and the damaged parts of a segment.
#[derive(Debug)]
pub(crate) struct CheckedScan {
    scan: SegmentScan,
    rules: BatchRules,
    /// The leader epoch of the last valid batch.
    epoch: LeaderEpoch,
    /// The leader epoch of the next segment's first batch, for CHECK-3.
    pub(crate) next_segments_epoch: Option<LeaderEpoch>,
    is_behind_damage: bool,
}

impl CheckedScan {
    /// `scan` must expect the offset at which the batch before its position ends.
    pub(crate) fn new(scan: SegmentScan, rules: BatchRules) -> Self {
        Self {
            scan,
            epoch: rules.epoch_at(rules.segment).unwrap_or(LeaderEpoch::NONE),
            rules,
            next_segments_epoch: None,
            is_behind_damage: false,
        }
    }

    /// Sets the leader epoch of the batch before the scan's position.
    pub(crate) fn after_epoch(self, epoch: Option<LeaderEpoch>) -> Self {
        let epoch = epoch.unwrap_or(self.epoch);
        Self { epoch, ..self }
    }

    /// Switches the scan to larger chunks, for callers that read to the segment's end.
    pub(crate) fn sequential(self) -> Self {
        let scan = self.scan.sequential();
        Self { scan, ..self }
    }

    pub(crate) fn rules(&self) -> &BatchRules {
        &self.rules
    }

    pub(crate) fn position(&self) -> u64 {
        self.scan.position()
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.scan.is_at_end()
    }

    /// The right base offset of the first batch of `damage`, if the old index shows that the batch has moved (CHECK-5).
    pub(crate) fn moved_from(&mut self, damage: &Damage) -> Result<Option<Offset>, LogError> {
        let position = damage.bytes.start;
        let (Some(header), Some(check)) = (self.header_at(position)?, &self.rules.gap_check) else {
            return Ok(None);
        };
        let indexed = check.indexed_base_offset(position, &header, damage.offsets.start);
        let Some(base_offset) = indexed.filter(|indexed| *indexed != header.base_offset) else {
            return Ok(None);
        };
        let bytes = position..damage.bytes.end.min(position + header.size_bytes() as u64);
        Ok(self.has_crc(bytes, header.crc)?.then_some(base_offset))
    }

    /// Continues with `scan`, which has read none of the file's old bytes.
    pub(crate) fn continue_with(&mut self, scan: SegmentScan) {
        (self.scan, self.is_behind_damage) = (scan, false);
    }

    /// The bytes of a batch that this scan has returned.
    pub(crate) fn batch_bytes(&mut self, located: &Located) -> Result<Bytes, LogError> {
        self.scan.batch_bytes(located)
    }

    /// The next batch with its bytes. It is checked, so that a rewrite doesn't copy a damaged batch.
    pub(crate) fn next_whole_batch(&mut self) -> Result<Option<Batch>, LogError> {
        let Some(located) = self.next_batch()? else {
            return Ok(None);
        };
        Ok(Some(Batch {
            header: located.header,
            bytes: self.batch_bytes(&located)?,
        }))
    }

    /// The file's bytes in `range`, as far as they exist.
    pub(crate) fn bytes(&mut self, range: Range<u64>) -> Result<&[u8], LogError> {
        let length = usize::try_from(range.end - range.start).unwrap_or(usize::MAX);
        self.scan.bytes_at(range.start, length)
    }

    /// The next valid batch.
    ///
    /// # Errors
    /// `Corrupt` if damage comes first.
    pub(crate) fn next_batch(&mut self) -> Result<Option<Located>, LogError> {
        self.next_batch_from(Offset(i64::MIN))
    }

    /// The next valid batch that ends at offset `from` or above.
    ///
    /// # Errors
    /// `Corrupt` if damage comes first that reaches beyond `from`.
    pub(crate) fn next_batch_from(&mut self, from: Offset) -> Result<Option<Located>, LogError> {
        loop {
            return match self.next_piece()? {
                Some(Piece::Batch(located)) if located.header.last_offset() < from => continue,
                Some(Piece::Damage(damage)) if damage.offsets.end <= from && !self.is_at_end() => continue,
                Some(Piece::Batch(located)) => Ok(Some(located)),
                Some(Piece::Damage(damage)) => Err(self.scan.corrupt_at(damage.bytes.start, damage.reason)),
                None => Ok(None),
            };
        }
    }

    pub(crate) fn next_piece(&mut self) -> Result<Option<Piece>, LogError> {
        if bugs::is_planted(bugs::Bug::TrustSegmentBytes)
            && let Ok(located) = self.scan.next_header()
        {
            return Ok(located.map(Piece::Batch));
        }
        let (position, from) = (self.scan.position(), self.scan.expected());
        let (reason, resumed) = if self.scan.is_at_end() {
            if self.rules.missing_after(from).is_none() {
                return Ok(None);
            }
            (
                "the segment's file is too short, or a segment is missing".to_owned(),
                None,
            )
        } else {
            match self.batch_at(position, from)? {
                Ok(located) => {
                    (self.epoch, self.is_behind_damage) = (located.header.leader_epoch, false);
                    self.scan.seek(end_of(&located), located.header.next_offset());
                    return Ok(Some(Piece::Batch(located)));
                }
                Err(Objection { reason, includes_up_to }) => {
                    self.is_behind_damage = true;
                    match self.next_valid(position, includes_up_to, from)? {
                        Some(next) if !self.is_in_place_behind(position, &next, from)? => {
                            (reason, self.next_valid(next.position, Some(end_of(&next)), from)?)
                        }
                        next => (reason, next),
                    }
                }
            }
        };
        let (end, to) = match (resumed, self.rules.ending) {
            (Some(located), _) => (located.position, located.header.base_offset),
            (None, Ending::At(end)) => (self.scan.end().max(position), end),
            (None, Ending::Unknown { .. }) => (self.scan.end(), from),
        };
        self.scan.seek(end, to);
        Ok(Some(Piece::Damage(Damage {
            segment: self.rules.segment,
            offsets: from..to,
            bytes: position..end,
            reason,
        })))
    }

    /// Checks the batch at `position`. The last valid batch before it ends at offset `from`.
    fn batch_at(&mut self, position: u64, from: Offset) -> Result<Result<Located, Objection>, LogError> {
        if let Some(header) = self.header_at(position)?
            && header.size_bytes() > LARGE_BATCH_BYTES
            && let next = position + header.size_bytes() as u64
            && next != self.scan.end()
            && self.header_at(next)?.is_none()
        {
            return Ok(Err(
                format!("no batch follows one of {} bytes", header.size_bytes()).into()
            ));
        }
        self.scan.seek(position, from);
        let located = match self.scan.next_checked() {
            Ok(Some(located)) => located,
            Ok(None) => return Ok(Err("the segment ends".to_owned().into())),
            Err(LogError::Corrupt { reason, .. }) => return Ok(Err(reason.into())),
            Err(error) => return Err(error),
        };
        if let Some(objection) = self.objection_to(&located, from)? {
            return Ok(Err(objection));
        }
        if self.has_moved(&located, from)? {
            let reason = format!(
                "a batch starts at offset {}, which its index contradicts",
                located.header.base_offset
            );
            return Ok(Err(reason.into()));
        }
        Ok(Ok(located))
    }

    /// Whether recovery would accept this batch after a gap as the last one, so also before a torn write.
    fn ends_log(&self, header: &BatchHeader) -> bool {
        matches!(self.rules.ending, Ending::Unknown { .. }) && self.rules.may_end_with(header)
    }

    fn is_confirmed(&mut self, located: &Located) -> Result<bool, LogError> {
        let check = self.rules.gap_check.as_mut();
        check.map_or(Ok(false), |check| check.confirms(located.position, &located.header))
    }

    /// Whether the batch is beside a gap, and not where the index has it (CHECK-4).
    fn has_moved(&mut self, located: &Located, from: Offset) -> Result<bool, LogError> {
        let (header, end) = (&located.header, end_of(located));
        let after = if end >= self.scan.end() {
            // During recovery nothing shows where the last batch ends.
            matches!(self.rules.ending, Ending::Unknown { .. })
                || self.rules.missing_after(header.next_offset()).is_some()
        } else {
            self.header_at(end)?
                .is_none_or(|next| next.base_offset > header.next_offset())
        };
        let before = header.base_offset > from && !self.is_behind_damage;
        match &mut self.rules.gap_check {
            Some(check) => Ok(!check.admits(located.position, header, Gaps { before, after })?),
            None => Ok(false),
        }
    }

    /// Compares the fields outside the CRC with the rest of the log.
    fn objection_to(&mut self, located: &Located, from: Offset) -> Result<Option<Objection>, LogError> {
        let header = &located.header;
        let wrong_offset = || format!("a batch starts at offset {}, expected {from}", header.base_offset);
        let wrong_epoch = || format!("a batch has the wrong leader epoch {}", header.leader_epoch);
        if !self.rules.holds(header) {
            return Ok(Some(wrong_offset().into()));
        }
        let is_epoch_new = header.last_offset() >= self.rules.epochs_end && header.leader_epoch != self.epoch;
        if !self.rules.fits(header) || (is_epoch_new && header.leader_epoch < self.epoch) {
            return Ok(Some(wrong_epoch().into()));
        }
        let follows_gap = header.base_offset > from;
        if !follows_gap && !is_epoch_new {
            return Ok(None);
        }
        let (after, previous) = (end_of(located), self.epoch);
        let falls_to = |next: LeaderEpoch| is_epoch_new && (previous..header.leader_epoch).contains(&next);
        if after >= self.scan.end() {
            if self.next_segments_epoch.is_some_and(falls_to) {
                return Ok(Some(wrong_epoch().into()));
            }
            let may_end = !follows_gap || self.is_behind_damage || self.rules.may_end_with(header);
            return Ok((!may_end).then(|| wrong_offset().into()));
        }
        let Some(next) = self.header_at(after)?.filter(|next| self.rules.may_start(next)) else {
            let is_unexplained =
                follows_gap && !self.is_behind_damage && !self.rules.may_have_gaps && !self.ends_log(header);
            return Ok((is_unexplained && !self.is_confirmed(located)?).then(|| wrong_offset().into()));
        };
        let both = Some(after + next.size_bytes() as u64);
        if follows_gap && next.base_offset < header.next_offset() && !self.is_confirmed(located)? {
            let is_next_in_place = next.base_offset == from.plus(i64::from(header.last_offset_delta) + 1)
                || self.has_moved(located, from)?;
            return Ok(Some(Objection {
                reason: wrong_offset(),
                includes_up_to: both.filter(|_| !is_next_in_place),
            }));
        }
        Ok(falls_to(next.leader_epoch).then(|| Objection {
            reason: wrong_epoch(),
            includes_up_to: both,
        }))
    }

    /// The first valid batch behind the damaged one at `damaged`. The damaged batch's own length is tried first, so
    /// that a record's value isn't mistaken for a batch.
    fn next_valid(&mut self, damaged: u64, at_least: Option<u64>, from: Offset) -> Result<Option<Located>, LogError> {
        let declared = declared_size(self.scan.bytes_at(damaged, BATCH_HEADER_BYTES)?);
        let first_try = at_least.or(declared.map(|size| damaged + size as u64));
        if let Some(position) = first_try
            && let Some(located) = self.valid_at(position, from)?
            // A damaged length may point at a later batch, past valid ones. The batch's offsets tell.
            && (at_least.is_some() || !self.skips_batches(damaged, &located, from)?)
        {
            return Ok(Some(located));
        }
        // The last write before a kill may be incomplete, and a record's value in it may look like a batch.
        let (end, is_last) = (self.scan.end(), matches!(self.rules.ending, Ending::Unknown { .. }));
        let is_torn =
            |header: &BatchHeader| is_last && header.base_offset == from && damaged + header.size_bytes() as u64 > end;
        let torn = self.header_at(damaged)?.filter(is_torn);
        let mut position = at_least.unwrap_or(damaged + BATCH_HEADER_BYTES as u64);
        while self.scan.bytes_at(position, BATCH_HEADER_BYTES)?.len() == BATCH_HEADER_BYTES {
            if let Some(located) = self.valid_at(position, from)?
                && torn.map_or(Ok(true), |torn| self.has_crc(damaged..position, torn.crc))?
            {
                return Ok(Some(located));
            }
            position += 1;
        }
        Ok(None)
    }

    /// Checks the base offset of the first valid batch behind the damage at `damaged` (CHECK-6).
    fn is_in_place_behind(&mut self, damaged: u64, located: &Located, from: Offset) -> Result<bool, LogError> {
        let header = &located.header;
        let next = match self.rules.ending {
            Ending::At(end) if end_of(located) >= self.scan.end() => Some(end),
            _ => self.header_at(end_of(located))?.map(|next| next.base_offset),
        };
        let adjoins = |before: BatchHeader| {
            before.next_offset() == header.base_offset
                && before.base_offset >= from
                && i64::from(before.record_count) <= i64::from(before.last_offset_delta) + 1
                && damaged + before.size_bytes() as u64 == located.position
        };
        if next == Some(header.next_offset())
            || self.header_at(damaged)?.is_some_and(adjoins)
            || self.is_confirmed(located)?
        {
            return Ok(true);
        }
        let span = if located.position - damaged <= LARGE_BATCH_BYTES as u64 {
            span_of_last(self.bytes(damaged..located.position)?)
        } else {
            None
        };
        Ok(match span {
            Some(span) if self.rules.may_have_gaps => header.base_offset >= from.plus(span),
            Some(span) => header.base_offset == from.plus(span),
            None => self.rules.may_have_gaps || next.is_none(),
        })
    }

    /// Whether these bytes, taken as one batch, have the CRC `crc`.
    fn has_crc(&mut self, bytes: Range<u64>, crc: u32) -> Result<bool, LogError> {
        Ok(types::crc32c(self.bytes(bytes)?.get(CRC_COVERS_FROM..).unwrap_or_default()) == crc)
    }

    fn skips_batches(&mut self, damaged: u64, next: &Located, from: Offset) -> Result<bool, LogError> {
        let span = self
            .header_at(damaged)?
            .map(|header| i64::from(header.last_offset_delta) + 1);
        Ok(span.is_some_and(|span| next.header.base_offset > from.plus(span)))
    }

    fn valid_at(&mut self, position: u64, from: Offset) -> Result<Option<Located>, LogError> {
        let is_plausible = |header: &BatchHeader| header.base_offset >= from;
        if !self.header_at(position)?.as_ref().is_some_and(is_plausible) {
            return Ok(None);
        }
        Ok(self.batch_at(position, from)?.ok())
    }

    fn header_at(&mut self, position: u64) -> Result<Option<BatchHeader>, LogError> {
        Ok(BatchHeader::parse(self.scan.bytes_at(position, BATCH_HEADER_BYTES)?).ok())
    }
}

fn end_of(located: &Located) -> u64 {
    located.position + located.header.size_bytes() as u64
}
