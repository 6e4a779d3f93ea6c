//! The relation between a shard's timers and the wall clock.

use types::TimestampMs;

/// How far the wall clock is ahead of the `now` that a shard gets. That `now` is monotonic and serves the timers, so a
/// jump of the wall clock ends no session. The times in records are those of the wall clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WallShift {
    /// The shift of [`types::WallTime::now`].
    pub stored_ms: i64,
    /// The shift of [`types::WallTime::agreed`].
    pub agreed_ms: i64,
}

impl WallShift {
    /// The time for a record that is written at `now`.
    #[must_use]
    pub fn stored(self, now: TimestampMs) -> TimestampMs {
        now.plus_ms(self.stored_ms)
    }

    /// The time from which a record's age is measured at `now`.
    pub(crate) fn agreed(self, now: TimestampMs) -> TimestampMs {
        now.plus_ms(self.agreed_ms)
    }
}
