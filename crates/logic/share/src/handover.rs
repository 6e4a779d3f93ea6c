//! Keeps a key from a second member while the first may still work on it.
//!
//! - ORD-2: with the default handover, no second member gets a key while a lock on it runs. Acquisitions aren't stored,
//!   so a new leader delays all records that its predecessor may have delivered. A broken connection keeps its locks.

use types::{Offset, TimestampMs};

use crate::range::State;
use crate::share_partition::SharePartition;
use crate::window::offsets_of;

/// The records below `end` wait until `until`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Handover {
    pub(crate) end: Offset,
    pub(crate) until: TimestampMs,
}

impl SharePartition {
    /// Delays the records below `end`, because members may hold them from before the load. Keys without such records
    /// aren't delayed.
    pub fn begin_handover(&mut self, end: Offset, now: TimestampMs) {
        if bugs::is_planted(bugs::Bug::OrderWithoutHandover) {
            return;
        }
        let until = now.plus_ms(self.rules.handover_ms);
        let is_needed = self.is_ordered() && until > now && end > self.window.start();
        self.handover = is_needed.then_some(Handover { end, until });
    }

    /// Ends the handover early. The caller has a proof that no member holds a record from before the load.
    pub fn end_handover(&mut self) {
        self.handover = None;
    }

    /// Whether records still wait for the end of the handover.
    #[must_use]
    pub fn is_handing_over(&self) -> bool {
        self.handover.is_some()
    }

    /// The member's session has ended, but the member hasn't closed it. With the order, its locks last for at most one
    /// handover. Otherwise its records are released.
    pub fn on_connection_lost(&mut self, member: &str, now: TimestampMs) {
        if !self.is_ordered() || self.rules.handover_ms <= 0 {
            return self.on_session_end(member, now);
        }
        for offsets in offsets_of(self.window.timed().filter(|range| range.is_held_by(member))) {
            self.window.change(&offsets, |range| {
                if let State::Acquired { until, .. } = &mut range.state {
                    *until = now.plus_ms(self.rules.handover_ms).min(*until);
                }
            });
        }
    }

    /// No record below this offset is delivered now.
    pub(crate) fn handover_end(&self) -> Offset {
        self.handover.map_or(Offset::ZERO, |handover| handover.end)
    }
}
