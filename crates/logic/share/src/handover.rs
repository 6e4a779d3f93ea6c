//! Keeps a key from a second member while the first may still work on it.
//!
//! - ORD-2: with the default handover, no second member gets a key while a lock on it runs. Acquisitions aren't stored,
//!   so a new leader delays all records that its predecessor may have delivered. A broken connection keeps its locks.
//!
//! The log may have lost such a record, and its key with it. It then stays unfinished until the handover ends, so that
//! a further leader finds it too. No later record is read, because any of them may have that key.
//!
//! The settings may have changed since a lock was granted. So a leader stores the length of a lock before it grants one,
//! and the default handover lasts as long as the longest stored lock.

use types::{Offset, TimestampMs};

use crate::range::State;
use crate::share_partition::SharePartition;
use crate::window::offsets_of;

/// The records below `end` wait until `until`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Handover {
    pub(crate) end: Offset,
    pub(crate) until: TimestampMs,
    /// Whether the reading of keys has reached an unfinished offset below `end` that has no record.
    pub(crate) lacks_key: bool,
}

/// The longest lock of this leader, on its way to the stored state. Only a group with the order raises it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct LongestLock {
    pub(crate) wanted_ms: i64,
    /// As of the write in flight, or else the last committed one.
    pub(crate) written_ms: i64,
    pub(crate) stored_ms: i64,
}

impl LongestLock {
    pub(crate) fn stored(lock_ms: i64) -> Self {
        Self {
            wanted_ms: lock_ms,
            written_ms: lock_ms,
            stored_ms: lock_ms,
        }
    }
}

impl SharePartition {
    /// Delays the records below `end`, because members may hold them from before the load. Keys without such records
    /// aren't delayed. `earlier_lock_ms` is the longest lock that those members may have.
    pub fn begin_handover(&mut self, end: Offset, earlier_lock_ms: i64, now: TimestampMs) {
        if bugs::is_planted(bugs::Bug::OrderWithoutHandover) {
            return;
        }
        let until = now.plus_ms(self.rules.pause_ms(earlier_lock_ms));
        let is_needed = self.is_ordered() && until > now && end > self.window.start();
        self.handover = is_needed.then_some(Handover {
            end,
            until,
            lacks_key: false,
        });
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

    /// The longest lock that this leader may grant. Each write must store it.
    #[must_use]
    pub fn longest_lock_ms(&self) -> i64 {
        self.longest_lock.wanted_ms
    }

    /// The member's session has ended, but the member hasn't closed it. With the order, its locks go on, unless the
    /// operator has set a shorter handover. Otherwise its records are released.
    pub fn on_connection_lost(&mut self, member: &str, now: TimestampMs) {
        let pause_ms = self.rules.pause_ms(self.longest_lock_ms());
        if !self.is_ordered() || pause_ms <= 0 {
            return self.on_session_end(member, now);
        }
        for offsets in offsets_of(self.window.timed().filter(|range| range.is_held_by(member))) {
            self.window.change(&offsets, |range| {
                if let State::Acquired { until, .. } = &mut range.state {
                    *until = now.plus_ms(pause_ms).min(*until);
                }
            });
        }
    }

    /// Whether the next leader would wait for a lock that is granted now.
    pub(crate) fn is_lock_stored(&self) -> bool {
        !self.is_ordered() || self.rules.lock_ms <= self.longest_lock.stored_ms
    }

    /// No record below this offset is delivered now, or archived because the log has lost it.
    pub(crate) fn handover_end(&self) -> Offset {
        self.handover.map_or(Offset::ZERO, |handover| handover.end)
    }
}
