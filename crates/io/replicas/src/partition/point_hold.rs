//! Keeps compaction and local retention away from the records that a restore point still has to copy (POINT-7).
//!
//! A pass removes a record in favour of a later one. If the point lacked that later record, or the commit of its transaction,
//! a restore would lose the key. The hold is taken before the cut, and ends at or below the last stable offset of that moment.
//! So all that a pass relies on is in the point, whether the pass was planned under the hold or before it.
//! Each round takes a new hold, so the log waits for one round at most.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use types::Offset;

use super::partition::{Partition, State};

/// Limits the compaction and the local retention of one log until it is dropped.
#[derive(Debug)]
pub struct PointHold {
    end: Offset,
    is_broken: AtomicBool,
}

impl PointHold {
    /// Whether a repair has taken batches from another replica meanwhile. That one may have compacted further.
    #[must_use]
    pub fn is_broken(&self) -> bool {
        self.is_broken.load(Ordering::Acquire)
    }
}

impl Partition {
    /// Holds the records from `uploaded` on, where the point's pieces end. Rounds that overlap share the older hold.
    #[must_use]
    pub fn hold_for_point(&self, uploaded: Offset) -> Arc<PointHold> {
        let mut state = self.lock();
        state.tier.hold.upgrade().unwrap_or_else(|| {
            let hold = Arc::new(PointHold {
                end: uploaded.min(state.view().last_stable_offset),
                is_broken: AtomicBool::new(false),
            });
            state.tier.hold = Arc::downgrade(&hold);
            hold
        })
    }
}

impl State {
    /// The first offset that a point holds.
    pub(super) fn held_end(&self) -> Offset {
        self.tier.hold.upgrade().map_or(Offset(i64::MAX), |hold| hold.end)
    }

    pub(super) fn break_hold(&self) {
        if let Some(hold) = self.tier.hold.upgrade() {
            hold.is_broken.store(true, Ordering::Release);
        }
    }
}

#[cfg(test)]
#[path = "point_hold_tests.rs"]
mod tests;
