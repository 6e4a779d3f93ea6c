//! The clock of a shard, a coordinator's state for one partition of its topic. Its time is the wall clock time at the
//! shard's start, plus the monotonic time since then. If shards read the wall clock directly, a forward jump would
//! expire every member's session at once.

use std::time::Duration;

use tokio::time::Instant;
use types::{Clock, TimestampMs};

/// A coordinator's clock. It starts at the wall clock's time, and ignores later jumps of the wall clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct ShardClock {
    began: TimestampMs,
    at: Instant,
}

impl ShardClock {
    pub(super) fn new(clock: &dyn Clock) -> Self {
        Self {
            began: clock.now(),
            at: Instant::now(),
        }
    }

    pub(super) fn now(&self) -> TimestampMs {
        self.began
            .plus_ms(i64::try_from(self.at.elapsed().as_millis()).unwrap_or(i64::MAX))
    }

    /// The instant at which [`ShardClock::now`] reaches `time`.
    pub(super) fn instant(&self, time: TimestampMs) -> Instant {
        self.at + Duration::from_millis(u64::try_from(time.since(self.began)).unwrap_or(0))
    }
}
