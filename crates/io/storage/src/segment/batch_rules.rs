//! What a log knows about the batches of one segment. `checked_scan` describes the checks that use it.

use std::ops::Range;

use records::BatchHeader;
use types::{LeaderEpoch, Offset};

use crate::log::EpochEntry;
use crate::log_files::LogFiles;
use crate::segment::ClosedSegment;
use crate::segment::gap_check::GapCheck;

/// An append leaves a gap between two segments only if the offsets don't fit into 32 bits. No segment is that long.
const GAP_BETWEEN_SEGMENTS: i64 = 1 << 30;

/// Where the last batch of a segment must end.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Ending {
    At(Offset),
    /// Recovery doesn't know the log end yet. The last batch may follow a gap if the log has gaps, or if the batch ends
    /// at the checkpointed offset.
    Unknown {
        has_gaps: bool,
        checkpointed: Offset,
    },
}

impl Ending {
    pub(crate) const ANYWHERE: Self = Self::Unknown {
        has_gaps: true,
        checkpointed: Offset::ZERO,
    };
}

/// What the log knows about the batches of one segment.
#[derive(Debug, Clone)]
pub(crate) struct BatchRules {
    pub(crate) segment: Offset,
    pub(crate) ending: Ending,
    /// The leader epochs of the offsets below `epochs_end`.
    pub(crate) epochs: Vec<EpochEntry>,
    pub(crate) epochs_end: Offset,
    /// `None` if the reader doesn't know the segment's index.
    pub(crate) gap_check: Option<Box<GapCheck>>,
    /// False if the log knows of no gap. It may have forgotten a compaction, so this only decides beside damage.
    pub(crate) may_have_gaps: bool,
}

impl BatchRules {
    /// Rules for a reader that knows neither the segment's end nor its epochs.
    pub(crate) fn of_offsets_only(segment: Offset) -> Self {
        Self {
            segment,
            ending: Ending::ANYWHERE,
            epochs: Vec::new(),
            epochs_end: Offset(i64::MAX),
            gap_check: None,
            may_have_gaps: true,
        }
    }

    /// Rules for a reader that doesn't know the epochs of the closed segment, which ends at `end`.
    pub(crate) fn of_closed(files: &LogFiles, segment: &ClosedSegment, end: Offset) -> Self {
        let index = segment.checksums.map(|known| known.index);
        Self {
            ending: Ending::At(end),
            gap_check: Some(Box::new(GapCheck::of_closed(files, segment.base_offset, index))),
            ..Self::of_offsets_only(segment.base_offset)
        }
    }

    /// The recorded leader epoch of `offset`.
    pub(crate) fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        let above = self.epochs.partition_point(|entry| entry.start_offset <= offset);
        let entry = self.epochs.get(above.checked_sub(1)?)?;
        (offset < self.epochs_end).then_some(entry.epoch)
    }

    /// Whether the batch lies in the segment, and has the recorded epoch (CHECK-3).
    pub(crate) fn fits(&self, header: &BatchHeader) -> bool {
        let epoch = self.epoch_at(header.last_offset());
        self.holds(header) && epoch.is_none_or(|epoch| epoch == header.leader_epoch)
    }

    pub(super) fn holds(&self, header: &BatchHeader) -> bool {
        !matches!(self.ending, Ending::At(end) if header.next_offset() > end)
    }

    /// Whether the batch's base offset is one of this segment, and so limits the batch before it (CHECK-6).
    pub(crate) fn may_start(&self, header: &BatchHeader) -> bool {
        match self.ending {
            Ending::At(end) => header.base_offset < end,
            Ending::Unknown { .. } => header.base_offset <= self.segment.plus(i64::from(u32::MAX)),
        }
    }

    /// Whether a batch after a gap may be the last one of the segment.
    pub(crate) fn may_end_with(&self, header: &BatchHeader) -> bool {
        match self.ending {
            Ending::At(_) => self.missing_after(header.next_offset()).is_none(),
            Ending::Unknown { has_gaps, checkpointed } => has_gaps || header.next_offset() == checkpointed,
        }
    }

    /// The segment's end offset, if the segment lacks records from `reached` on (CHECK-2).
    pub(crate) fn missing_after(&self, reached: Offset) -> Option<Offset> {
        match self.ending {
            Ending::At(end) => are_missing(reached..end).then_some(end),
            Ending::Unknown { .. } => None,
        }
    }
}

/// Whether the offsets between a segment's last batch and the next segment stand for missing records (CHECK-2).
pub(crate) fn are_missing(between: Range<Offset>) -> bool {
    (1..GAP_BETWEEN_SEGMENTS).contains(&(between.end.0 - between.start.0))
}
