//! When the next round begins. A point is the newest one until that round has *ended*, so a long round begins early.

use std::time::Duration;

/// Fewer new bytes don't make a round long.
const SURGE_BYTES: u64 = 32 << 20;

/// Foresees a long round from the last one, and from the records that this broker receives.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// The received bytes at the last call, and their growth in a millisecond before it.
    received: u64,
    rate: u128,
    /// The last result, which is about the time since that call.
    period: Duration,
}

impl Pace {
    /// The time between the starts of the last round and the next. Call it once, after half of the interval.
    pub(super) fn period(&mut self, interval: Duration, last_round: Duration, received: u64) -> Duration {
        let growth = received.saturating_sub(self.received);
        let rate = u128::from(growth) / self.period.max(interval / 2).as_millis().max(1);
        let is_surge = growth >= SURGE_BYTES && rate / 2 > self.rate;
        // A short round changes nothing, so that the number of requests stays predictable.
        let lead = if is_surge {
            interval
        } else {
            last_round.saturating_sub(interval / 5)
        };
        let period = interval.saturating_sub(lead).max(interval / 2);
        *self = Self { received, rate, period };
        period
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_begins_early_after_a_long_one_and_when_the_load_rises() {
        let (mut pace, seconds) = (Pace::default(), Duration::from_secs);
        let mut period =
            |(last_round, mib): (u64, u64)| pace.period(seconds(10), seconds(last_round), mib << 20).as_secs();
        assert_eq!([(0, 0), (2, 1), (4, 2), (60, 3)].map(&mut period), [10, 10, 8, 5]);
        assert_eq!(
            [(0, 100), (1, 200), (1, 410), (1, 900), (1, 5)].map(period),
            [5, 10, 10, 5, 10]
        );
    }
}
