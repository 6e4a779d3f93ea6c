//! The clock of a shard, a coordinator's state for one partition of its topic. Its time is the wall clock time at the
//! shard's start, plus the monotonic time since then. If timers read the wall clock directly, a forward jump would
//! expire every member's session at once. Stored times do follow the wall clock, through a [`WallShift`].

use std::sync::Arc;
use std::time::Duration;

use coordinator::WallShift;
use tokio::time::Instant;
use types::{Clock, TimestampMs, WallTime};

/// Smaller changes of the shift are ignored, because each change makes the shard reorder its timers.
const NOISE_MS: u64 = 500;
/// While the time is in doubt, an idle shard reads the wall clock this often.
const RECHECK: Duration = Duration::from_secs(10);

/// A coordinator's clock.
#[derive(Debug)]
pub(super) struct ShardClock {
    wall: Arc<dyn Clock>,
    began: TimestampMs,
    at: Instant,
    shift: WallShift,
}

impl ShardClock {
    pub(super) fn new(wall: Arc<dyn Clock>) -> Self {
        Self {
            began: wall.now(),
            at: Instant::now(),
            wall,
            shift: WallShift::default(),
        }
    }

    /// The time for timers.
    pub(super) fn now(&self) -> TimestampMs {
        self.began
            .plus_ms(i64::try_from(self.at.elapsed().as_millis()).unwrap_or(i64::MAX))
    }

    /// The time for records.
    pub(super) fn stored(&self) -> TimestampMs {
        self.shift.stored(self.now())
    }

    /// Reads the wall clock, and returns how far it is ahead of [`ShardClock::now`].
    pub(super) fn shift(&mut self) -> WallShift {
        let (time, now) = (self.wall.time(), self.now());
        let stored_ms = time.now.0.saturating_sub(now.0);
        // `UNCOMPARED` stands still, so its distance from `now` would change all the time.
        let base = if time.agreed == WallTime::UNCOMPARED {
            self.began
        } else {
            now
        };
        let agreed_ms = time.agreed.0.saturating_sub(base.0);
        if stored_ms
            .abs_diff(self.shift.stored_ms)
            .max(agreed_ms.abs_diff(self.shift.agreed_ms))
            > NOISE_MS
        {
            self.shift = WallShift { stored_ms, agreed_ms };
        }
        self.shift
    }

    /// When to check whether the clocks agree again. Until they do, the shard's timers for expiry are too late.
    pub(super) fn recheck_at(&self) -> Option<Instant> {
        (self.shift.agreed_ms != self.shift.stored_ms).then(|| Instant::now() + RECHECK)
    }

    /// The instant at which [`ShardClock::now`] reaches `time`.
    pub(super) fn instant(&self, time: TimestampMs) -> Instant {
        self.at + Duration::from_millis(u64::try_from(time.since(self.began)).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;

    #[derive(Debug)]
    struct Wall(Mutex<[i64; 2]>);

    impl Clock for Wall {
        fn now(&self) -> TimestampMs {
            self.time().now
        }

        fn time(&self) -> WallTime {
            let [now, agreed] = self.0.lock().map(TimestampMs);
            WallTime { now, agreed }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn stored_times_follow_the_wall_clock_both_ways_and_timers_do_not() {
        let wall = Arc::new(Wall(Mutex::new([50_000; 2])));
        let mut clock = ShardClock::new(Arc::clone(&wall) as _);
        for [now, agreed] in [[90_000, 90_000], [10_000, 10_000], [50_000, 20_000], [50_000, 0]] {
            *wall.0.lock() = [now, agreed];
            assert_eq!(clock.shift().agreed_ms, agreed - 50_000);
            assert_eq!((clock.stored().0, clock.now().0), (now, 50_000));
            assert_eq!(clock.recheck_at().is_some(), now != agreed);
        }
    }
}
