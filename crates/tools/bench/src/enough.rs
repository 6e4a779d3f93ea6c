//! The conditions that end a measurement.

use std::time::Duration;

use clap::Args;
use terminal::duration::parse_duration;

/// The duration of a measurement if neither `--count` nor `--duration` is given.
const DURATION: Duration = Duration::from_secs(10);

/// The options that end a measurement: a number of records or a duration, whichever is reached first.
#[derive(Debug, Clone, Copy, Args)]
pub(super) struct EndConditions {
    /// End after this number of records
    #[arg(short = 'n', long, value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// End after this time, as in 30s or 2m [default: 10s, unless --count is given]
    #[arg(short, long, value_parser = parse_duration)]
    duration: Option<Duration>,
}

impl EndConditions {
    /// Conditions that end the measurement after `count` records, with no time limit.
    pub(super) fn count(count: u64) -> Self {
        Self {
            count: Some(count),
            duration: None,
        }
    }

    /// The completed fraction of the measurement. It can exceed 1.
    pub(super) fn done(&self, records: u64, elapsed: Duration) -> f64 {
        let by_count = self.count.map(|count| records as f64 / count as f64);
        let duration = self.duration.or(self.count.is_none().then_some(DURATION));
        let by_time = duration.map(|all| fraction(elapsed, all));
        by_count.into_iter().chain(by_time).fold(0.0, f64::max)
    }
}

/// Divides `elapsed` by `all`. The result can exceed 1. A zero `all` is allowed.
pub(super) fn fraction(elapsed: Duration, all: Duration) -> f64 {
    elapsed.as_secs_f64() / all.as_secs_f64().max(1e-9)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_condition_ends_the_measurement() {
        let seconds = Duration::from_secs;
        let both = EndConditions {
            count: Some(100),
            duration: Some(seconds(10)),
        };
        assert_eq!(both.done(50, seconds(1)), 0.5);
        assert_eq!(both.done(10, seconds(9)), 0.9);
        assert!(both.done(100, seconds(0)) >= 1.0 && both.done(0, seconds(10)) >= 1.0);
        let count = EndConditions::count(100);
        assert_eq!(count.done(99, seconds(1_000)), 0.99);
        let neither = EndConditions {
            count: None,
            duration: None,
        };
        assert_eq!(neither.done(1 << 40, seconds(5)), 0.5);
    }
}
