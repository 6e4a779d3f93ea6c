//! The aborted transactions that a `read_committed` consumer has to skip.
//!
//! The entries of all `.txnindex` files of a log are in memory, 32 bytes each. So a fetch reads no index from the disk.

use std::ops::Range;

use types::Offset;

use crate::log::Log;
use crate::segment::AbortedTransaction;

/// The aborted transactions of a log, in the order of their abort markers.
#[derive(Debug, Default)]
pub(crate) struct AbortedIndex {
    entries: Vec<AbortedTransaction>,
    version: u64,
    /// The first offset whose transaction may have been aborted by a marker that couldn't be read (DERIVED-4).
    unknown_from: Option<Offset>,
}

impl AbortedIndex {
    /// Whether the log is known to have no aborted transaction.
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.unknown_from.is_none()
    }

    pub(crate) fn push(&mut self, aborted: AbortedTransaction) {
        self.entries.push(aborted);
    }

    /// Replaces the entries whose abort markers are in the range `markers` with `kept`.
    pub(crate) fn replace(&mut self, markers: Range<Offset>, kept: &[AbortedTransaction]) {
        let range = self.position(markers.start)..self.position(markers.end);
        self.version += u64::from(!range.is_empty());
        self.entries.splice(range, kept.iter().copied());
    }

    /// Lowers the offset from which the outcome of transactions is unknown.
    pub(crate) fn doubt_from(&mut self, offset: Offset) {
        self.unknown_from = Some(self.unknown_from.map_or(offset, |known| known.min(offset)));
    }

    pub(crate) fn set_unknown_from(&mut self, offset: Option<Offset>) {
        self.unknown_from = offset;
    }

    /// The aborted transactions whose abort markers are at `offset` or above.
    pub(crate) fn since(&self, offset: Offset) -> &[AbortedTransaction] {
        self.entries.get(self.position(offset)..).unwrap_or_default()
    }

    fn position(&self, offset: Offset) -> usize {
        self.entries.partition_point(|entry| entry.last_offset < offset)
    }
}

impl Log {
    /// The aborted transactions that overlap `from..up_to`, in the order of their markers.
    #[must_use]
    pub fn aborted_transactions(&self, from: Offset, up_to: Offset) -> Vec<AbortedTransaction> {
        let mut found = Vec::new();
        for entry in self.aborted.since(from) {
            if entry.first_offset < up_to {
                found.push(*entry);
            }
            if entry.last_stable_offset >= up_to {
                // When this entry's abort marker was written, every transaction that began below `up_to` had already
                // ended. So no later entry overlaps the range.
                break;
            }
        }
        found
    }

    /// A counter that changes when compaction, retention or a truncation removes aborted transactions. `None` if no
    /// aborted transaction ends at `from` or above.
    #[must_use]
    pub fn aborted_version(&self, from: Offset) -> Option<u64> {
        (!self.aborted.since(from).is_empty()).then_some(self.aborted.version)
    }

    /// Lowers a last stable offset to the offset up to which all aborted transactions are known (DERIVED-4).
    pub(super) fn known_stable_offset(&self, last_stable_offset: Offset) -> Offset {
        match self.aborted.unknown_from {
            Some(unknown) if !self.segments.are_proven() => last_stable_offset.min(unknown.max(self.log_start_offset)),
            _ => last_stable_offset,
        }
    }
}
