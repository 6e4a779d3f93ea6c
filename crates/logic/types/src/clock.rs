//! The wall clock, for crates that do I/O. The crates in `logic` get the time as an argument instead.

use std::fmt::Debug;

use crate::{BrokerId, TimestampMs};

/// A wall clock, for timestamps. Deadlines use the runtime's timer instead.
///
/// A machine's clock implements only [`Clock::now`]. Brokers and controllers get a clock that is compared with those of
/// the other nodes (`docs/reference/clocks.md`).
pub trait Clock: Debug + Send + Sync + 'static {
    /// The current time. Code that deletes or aborts by age needs [`Clock::time`] instead.
    fn now(&self) -> TimestampMs;

    /// The current time, and the time up to which a second clock agrees.
    fn time(&self) -> WallTime {
        let now = self.now();
        WallTime { now, agreed: now }
    }

    /// The nodes whose clocks differ from the others', each with the milliseconds that it is ahead.
    fn differences(&self) -> Vec<(BrokerId, i64)> {
        Vec::new()
    }
}

/// One reading of a [`Clock`]. In doubt, `now` errs late and `agreed` errs early. So nothing seems older than it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WallTime {
    /// The time to store.
    pub now: TimestampMs,
    /// The time by which things expire. It is [`WallTime::UNCOMPARED`] while a second clock is missing.
    pub agreed: TimestampMs,
}

impl WallTime {
    /// A time at which nothing has expired.
    pub const UNCOMPARED: TimestampMs = TimestampMs(0);

    /// Whether there is no doubt about the time.
    #[must_use]
    pub fn is_certain(self) -> bool {
        self.now == self.agreed
    }
}
