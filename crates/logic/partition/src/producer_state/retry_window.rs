//! Finds the time before which a producer's last write is too old for a retry (PID-4).
//!
//! Producers' states have times of the wall clock, which may jump. So the result isn't the present time minus the window.
//! It is the lowest agreed time that was read during the window, whose length the monotonic clock measures. A write
//! within the window can't have an earlier time (TIME). States from before the start count as written at the start.

use std::collections::VecDeque;

use types::TimestampMs;

#[derive(Debug)]
struct Reading {
    steady: TimestampMs,
    agreed: TimestampMs,
}

/// The readings of the clocks during the last retry window.
#[derive(Debug, Default)]
pub struct RetryWindow {
    readings: VecDeque<Reading>,
}

impl RetryWindow {
    /// Takes a reading. Returns the time up to which writes are older than `window_ms`, or `None` in the first window.
    pub fn advance(&mut self, steady: TimestampMs, agreed: TimestampMs, window_ms: i64) -> Option<TimestampMs> {
        self.readings.push_back(Reading { steady, agreed });
        let old = self.readings.partition_point(|it| steady.since(it.steady) >= window_ms);
        self.readings.drain(..old.checked_sub(1)?);
        self.readings.iter().map(|it| it.agreed).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_jump_of_the_wall_clock_shortens_the_window() {
        let mut window = RetryWindow::default();
        let mut read = |steady, agreed| {
            window
                .advance(TimestampMs(steady), TimestampMs(agreed), 20)
                .map(|it| it.0)
        };
        assert_eq!([read(0, 100), read(10, 110), read(20, 120)], [None, None, Some(100)]);
        assert_eq!([read(30, 900), read(40, 910), read(50, 920)], [110, 120, 900].map(Some));
        assert_eq!([read(60, 160), read(70, 940), read(80, 950)], [Some(160); 3]);
    }
}
