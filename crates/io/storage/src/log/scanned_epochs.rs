//! Compares the leader epochs that recovery has read from batch headers with their other copies.
//!
//! A batch's CRC doesn't cover its epoch. Between two batches of one epoch, the neighbours show damage (CHECK-3). At the edge
//! of an epoch they don't, because any ascending order is possible. Two checksummed copies decide there:
//!
//! - The journal has the batches themselves. A truncation voids its entries first, so they are never outdated (JOURNAL-4).
//! - `leader-epoch-checkpoint` may be outdated past the recovery point. But logs that have one epoch at one offset are equal
//!   below it. So the file is right up to the last batch that agrees with it.
//!
//! The log records the copy's epoch, so that every read and check finds the batch damaged, as below the recovery point.
//! An epoch without a copy is accepted, because a crash can come between its first batch and the next sync.

use std::ops::Range;

use types::{LeaderEpoch, Offset};

use crate::log::Log;
use crate::log::epoch_cache::EpochCache;

/// Consecutive offsets with one leader epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EpochRun {
    pub(crate) epoch: LeaderEpoch,
    pub(crate) offsets: Range<Offset>,
}

impl Log {
    /// Gives the scanned batches from offset `from` on the epochs that the `stored` file or the journal has for them.
    pub(super) fn check_scanned_epochs(&mut self, from: Offset, stored: Option<&EpochCache>, journaled: Vec<EpochRun>) {
        let (from, end) = (from.max(self.segments.first_base_offset()), self.log_end_offset);
        let mut known = Vec::new();
        if let Some(stored) = stored {
            let agrees = |run: &EpochRun| stored.epoch_at(run.offsets.end.plus(-1)) == Some(run.epoch);
            if let Some(last) = runs(&self.epochs, from..end).into_iter().rfind(agrees) {
                known = runs(stored, from..last.offsets.end);
            }
        }
        for EpochRun { epoch, offsets } in known.into_iter().chain(journaled) {
            let offsets = offsets.start.max(from)..offsets.end.min(end);
            let mut wrong = runs(&self.epochs, offsets.clone());
            wrong.retain(|scanned| scanned.epoch != epoch);
            if wrong.is_empty() {
                continue;
            }
            for scanned in wrong {
                let closed = self.segments.closed_with(scanned.offsets.start);
                self.suspect(closed.map_or(self.segments.active().base_offset, |(it, _)| it.base_offset));
            }
            self.epochs.correct(offsets, epoch);
            self.epochs.truncate_from_end(end);
        }
    }
}

/// The epochs of `offsets`, oldest first. No run is empty.
fn runs(epochs: &EpochCache, offsets: Range<Offset>) -> Vec<EpochRun> {
    let entries = epochs.within(offsets.clone());
    let ends = entries.iter().skip(1).map(|next| next.start_offset);
    let runs = entries.iter().zip(ends.chain([offsets.end]));
    let runs = runs.map(|(entry, end)| EpochRun {
        epoch: entry.epoch,
        offsets: entry.start_offset.max(offsets.start)..end,
    });
    runs.filter(|run| !run.offsets.is_empty()).collect()
}
