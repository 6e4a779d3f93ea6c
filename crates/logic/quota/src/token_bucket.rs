//! A token bucket that may go negative (KIP-599). A burst is allowed, and the next request waits until the bucket has
//! refilled to 0.

use types::TimestampMs;

use crate::Windows;

/// A bucket that is unused for this long may be dropped, even if its token count is negative. Kafka also uses an hour.
const REMEMBERED_MS: i64 = 3_600_000;

/// A bucket that fills at the quota's rate. Its capacity is that rate times the total length of all quota windows. A
/// single large request may take more tokens than the bucket has.
#[derive(Debug, Clone, Default)]
pub struct TokenBucket {
    tokens: f64,
    /// The last time that tokens were added; `None` for a new bucket, which is full.
    filled: Option<TimestampMs>,
    /// The time when the bucket will be full again, if the quota stays as it was at the last use.
    full_at: TimestampMs,
}

impl TokenBucket {
    /// Takes `used` tokens, even if the bucket goes negative.
    pub fn take(&mut self, windows: Windows, now: TimestampMs, limit: f64, used: f64) {
        self.fill(windows, now, limit);
        self.tokens -= used;
        let missing_ms = (limit * seconds(windows.total_ms()) - self.tokens) * 1_000.0 / limit;
        #[expect(clippy::cast_possible_truncation, reason = "a cast saturates, and NaN is 0")]
        let missing_ms = missing_ms.ceil() as i64;
        self.full_at = now.plus_ms(missing_ms.clamp(0, REMEMBERED_MS));
    }

    /// Puts tokens back after a request used fewer than it took.
    pub fn give_back(&mut self, used: f64) {
        self.tokens += used;
    }

    /// The time in milliseconds until a negative bucket has refilled to 0. It is 0 if the bucket isn't negative.
    #[must_use]
    pub fn debt_ms(&mut self, windows: Windows, now: TimestampMs, limit: f64) -> i64 {
        self.fill(windows, now, limit);
        if self.tokens >= 0.0 {
            return 0;
        }
        let wait = -self.tokens * 1_000.0 / limit;
        #[expect(clippy::cast_possible_truncation, reason = "a cast saturates, and NaN is 0")]
        let wait_ms = wait.round() as i64;
        wait_ms.max(1)
    }

    /// Whether the bucket can be dropped, because it is full or hasn't been used for an hour.
    #[must_use]
    pub fn is_idle(&self, now: TimestampMs) -> bool {
        now >= self.full_at
    }

    fn fill(&mut self, windows: Windows, now: TimestampMs, limit: f64) {
        let burst = limit * seconds(windows.total_ms());
        self.tokens = match self.filled {
            None => burst,
            Some(filled) => (self.tokens + limit * seconds(now.since(filled))).min(burst),
        };
        // A time far in the future is from before the clock was set back. It would stop the refill until then.
        let filled = self.filled.filter(|filled| filled.since(now) <= windows.total_ms());
        self.filled = Some(filled.map_or(now, |filled| filled.max(now)));
    }
}

#[expect(clippy::cast_precision_loss, reason = "far below 2^53 milliseconds")]
fn seconds(ms: i64) -> f64 {
    ms as f64 / 1_000.0
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const WINDOWS: Windows = Windows {
        count: 11,
        length_ms: 1_000,
    };

    #[test]
    fn a_burst_passes_and_its_debt_is_waited_for() {
        let mut bucket = TokenBucket::default();
        let at = TimestampMs;
        bucket.take(WINDOWS, at(0), 2.0, 22.0);
        assert_eq!(bucket.debt_ms(WINDOWS, at(0), 2.0), 0);
        bucket.take(WINDOWS, at(0), 2.0, 3.0);
        assert_eq!(bucket.debt_ms(WINDOWS, at(0), 2.0), 1_500);
        assert_eq!(bucket.debt_ms(WINDOWS, at(1_000), 2.0), 500);
        assert_eq!(bucket.debt_ms(WINDOWS, at(1_500), 2.0), 0);
        // A long idle time doesn't fill the bucket beyond its capacity.
        bucket.take(WINDOWS, at(1_000_000), 2.0, 24.0);
        assert_eq!(bucket.debt_ms(WINDOWS, at(1_000_000), 2.0), 1_000);
        bucket.give_back(24.0);
        assert_eq!(bucket.debt_ms(WINDOWS, at(1_000_000), 2.0), 0);
    }

    #[test]
    fn a_clock_that_goes_back_adds_no_tokens_twice() {
        let mut bucket = TokenBucket::default();
        bucket.take(WINDOWS, TimestampMs(10_000), 1.0, 12.0);
        assert_eq!(bucket.debt_ms(WINDOWS, TimestampMs(0), 1.0), 1_000);
        assert_eq!(bucket.debt_ms(WINDOWS, TimestampMs(10_000), 1.0), 1_000);
        assert!(!bucket.is_idle(TimestampMs(21_999)));
        assert!(bucket.is_idle(TimestampMs(22_000)));
        bucket.take(WINDOWS, TimestampMs(30_000), 0.0, 1.0);
        assert!(!bucket.is_idle(TimestampMs(3_629_999)));
        assert!(bucket.is_idle(TimestampMs(3_630_000)));
    }

    #[test]
    fn the_bucket_refills_after_the_clock_was_set_far_back() {
        let mut bucket = TokenBucket::default();
        bucket.take(WINDOWS, TimestampMs(86_400_000), 1.0, 12.0);
        assert_eq!(bucket.debt_ms(WINDOWS, TimestampMs(0), 1.0), 1_000);
        assert_eq!(bucket.debt_ms(WINDOWS, TimestampMs(1_000), 1.0), 0);
    }

    proptest! {
        #[test]
        fn a_client_that_waits_for_its_debt_stays_within_the_limit(limit in 0.5_f64..1_000.0, uses in proptest::collection::vec(1.0_f64..5_000.0, 1..60)) {
            let (mut bucket, mut now, mut used) = (TokenBucket::default(), 0_i64, 0.0);
            let mut last = 0.0;
            for amount in uses {
                bucket.take(WINDOWS, TimestampMs(now), limit, amount);
                used += amount;
                last = amount;
                now += bucket.debt_ms(WINDOWS, TimestampMs(now), limit);
                prop_assert!(bucket.debt_ms(WINDOWS, TimestampMs(now), limit) <= 1);
            }
            prop_assert!(used - last <= limit * (seconds(now) + seconds(WINDOWS.total_ms()) + 0.1));
        }
    }
}
