//! Checks the batches that a read takes from a file (READ-4).
//!
//! A read first checks the bytes that it has read anyway. If its first batch is in doubt, a `CheckedScan` decides
//! whether the requested offset is damaged.

use std::io;

use records::{BATCH_HEADER_BYTES, BatchHeader};
use types::Offset;

use crate::file_names::INDEX;
use crate::log::FileRead;
use crate::log_error::{LogError, StorageContext};
use crate::segment::batch_rules::BatchRules;
use crate::segment::gap_check::Gaps;
use crate::segment::scan::CRC_COVERS_FROM;

/// The valid batches at the start of a buffer.
#[derive(Debug, Clone, Copy)]
pub(super) struct ValidBatches {
    pub(super) size_bytes: usize,
    pub(super) next_offset: Offset,
}

/// The bytes of a read. They include the header of the batch after the last wanted one.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReadBytes<'a> {
    pub(super) buffer: &'a [u8],
    /// The batches must end within this many bytes, and at or below the offset `up_to`.
    pub(super) max_bytes: usize,
    pub(super) up_to: Offset,
    /// The offset at which the previous batch ends, if that is known.
    pub(super) previous_end: Option<Offset>,
    /// Whether the buffer ends where the segment ends.
    pub(super) ends_segment: bool,
}

impl FileRead {
    /// Reads at most `max_bytes` of batches at `position`, and the next header. `None` if the first batch is in doubt.
    pub(super) fn read_checked(
        &self,
        position: u64,
        max_bytes: usize,
        previous_end: Option<Offset>,
        rules: &BatchRules,
    ) -> Result<Option<(Vec<u8>, ValidBatches)>, LogError> {
        let left = usize::try_from(self.size_bytes.saturating_sub(position)).unwrap_or(usize::MAX);
        let length = max_bytes.saturating_add(BATCH_HEADER_BYTES).min(left);
        let buffer = match self.read_bytes(length, position) {
            Ok(buffer) => buffer,
            Err(error) => return Err(error).during("read", &self.path()),
        };
        let read = ReadBytes {
            buffer: &buffer,
            max_bytes,
            up_to: self.request.up_to.min(rules.epochs_end),
            previous_end,
            ends_segment: buffer.len() == left,
        };
        let mut gap_check = None;
        let admits = |within: u64, header: &BatchHeader, gaps| {
            if self.cached_only {
                return Err(io::Error::from(io::ErrorKind::WouldBlock))
                    .during("open", &self.files.path(self.segment, INDEX));
            }
            let check = gap_check.get_or_insert_with(|| rules.gap_check.clone());
            check
                .as_mut()
                .map_or(Ok(true), |check| check.admits(position + within, header, gaps))
        };
        Ok(read.valid_batches(rules, admits)?.map(|valid| (buffer, valid)))
    }

    fn read_bytes(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        if self.cached_only {
            let bytes = self.file.read_cached_at(length, position)?;
            return (bytes.len() == length)
                .then_some(bytes)
                .ok_or_else(|| io::ErrorKind::WouldBlock.into());
        }
        let mut bytes = vec![0; length];
        let read = self.file.read_at(&mut bytes, position)?;
        bytes.truncate(read);
        Ok(bytes)
    }
}

impl ReadBytes<'_> {
    /// Takes batches until one exceeds a limit, or is in doubt. `admits` decides about a batch beside a gap, and gets
    /// its position in the buffer (CHECK-4).
    pub(super) fn valid_batches(
        &self,
        rules: &BatchRules,
        mut admits: impl FnMut(u64, &BatchHeader, Gaps) -> Result<bool, LogError>,
    ) -> Result<Option<ValidBatches>, LogError> {
        let (mut valid, mut position, mut previous_end) = (None, 0, self.previous_end);
        while let Some(header) = self.header_at(position) {
            let end = position.saturating_add(header.size_bytes());
            let is_wanted = end <= self.max_bytes && header.next_offset() <= self.up_to;
            let has_crc = |covered: &[u8]| types::crc32c(covered) == header.crc;
            let is_valid = || {
                rules.fits(&header)
                    && self.is_in_place(&header, end, previous_end, rules)
                    && self.buffer.get(position + CRC_COVERS_FROM..end).is_some_and(has_crc)
            };
            let is_valid =
                || is_valid() || (bugs::is_planted(bugs::Bug::TrustSegmentBytes) && end <= self.buffer.len());
            if !is_wanted || !is_valid() {
                break;
            }
            let gaps = self.gaps_of(&header, end, previous_end, rules);
            if gaps.exist() && !admits(position as u64, &header, gaps)? {
                break;
            }
            (position, previous_end) = (end, Some(header.next_offset()));
            valid = Some(ValidBatches {
                size_bytes: end,
                next_offset: header.next_offset(),
            });
        }
        Ok(valid)
    }

    /// The gaps around the batch that ends at byte `end`.
    fn gaps_of(&self, header: &BatchHeader, end: usize, previous_end: Option<Offset>, rules: &BatchRules) -> Gaps {
        let after = if self.ends_segment && end == self.buffer.len() {
            rules.missing_after(header.next_offset()).is_some()
        } else {
            self.header_at(end)
                .is_none_or(|next| next.base_offset > header.next_offset())
        };
        let before = previous_end.is_some_and(|previous_end| header.base_offset > previous_end);
        Gaps { before, after }
    }

    /// Checks the base offset of the batch that ends at byte `end` (CHECK-1).
    fn is_in_place(&self, header: &BatchHeader, end: usize, previous_end: Option<Offset>, rules: &BatchRules) -> bool {
        let next = || Some(self.header_at(end).filter(|next| rules.may_start(next))?.base_offset);
        match previous_end {
            Some(previous_end) if header.base_offset <= previous_end => header.base_offset == previous_end,
            _ if self.ends_segment && end == self.buffer.len() => rules.may_end_with(header),
            // The search has checked no CRC, so the header before the first batch may be damaged (CHECK-6).
            None if !rules.may_have_gaps => next() == Some(header.next_offset()),
            _ => next() >= Some(header.next_offset()),
        }
    }

    fn header_at(&self, position: usize) -> Option<BatchHeader> {
        BatchHeader::parse(self.buffer.get(position..)?).ok()
    }
}
