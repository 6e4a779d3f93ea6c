//! A group's lag over the last hour, in a bounded number of points.

use super::lag::Lag;

/// How far a history reaches back.
const SPAN_MS: i64 = 3_600_000;
/// With this many points, their distance is about 8 s at an age of a minute, and a minute at an age of an hour.
const POINTS_MAX: usize = 120;
/// Samples that are further apart than this have a gap between them: no tab was open. Polls pause at most 60 s.
pub(super) const GAP_MS: i64 = 90_000;

#[derive(Debug, Clone, Copy)]
struct Point {
    at_ms: i64,
    lag: Lag,
    is_after_gap: bool,
}

/// The samples of a group's lag, oldest first.
#[derive(Debug, Clone, Default)]
pub(crate) struct History(Vec<Point>);

impl History {
    /// Adds the newest sample.
    pub(crate) fn push(&mut self, at_ms: i64, lag: Lag) {
        // If the clock was set back, the samples from its future go.
        self.0.retain(|point| point.at_ms < at_ms);
        let is_after_gap = self.0.last().is_none_or(|last| at_ms - last.at_ms > GAP_MS);
        // An idle or stalled group needs only the two ends of its straight line.
        if let [.., before, last] = self.0.as_slice()
            && !is_after_gap
            && !last.is_after_gap
            && before.continues_to(last.at_ms, last.lag)
            && last.continues_to(at_ms, lag)
        {
            self.0.pop();
        }
        self.0.push(Point {
            at_ms,
            lag,
            is_after_gap,
        });
        let expired = self.0.partition_point(|point| point.at_ms < at_ms - SPAN_MS);
        self.0.drain(..expired.saturating_sub(1));
        if self.0.len() > POINTS_MAX {
            self.thin(at_ms);
        }
    }

    /// The time from the oldest sample to the newest, at most an hour.
    pub(crate) fn sampled_ms(&self) -> i64 {
        let ends = self.0.first().zip(self.0.last());
        ends.map_or(0, |(first, last)| (last.at_ms - first.at_ms).min(SPAN_MS))
    }

    /// A value of the lag at `count` evenly spaced times that end with the newest sample. `None` is a gap.
    pub(crate) fn series(&self, span_ms: i64, count: i64, value: fn(Lag) -> Option<u64>) -> Vec<(i64, Option<f64>)> {
        let end_ms = self.0.last().map_or(0, |last| last.at_ms);
        let times = (0..count)
            .rev()
            .map(|back| end_ms - span_ms * back / (count - 1).max(1));
        times.map(|at_ms| (at_ms, self.value_at(at_ms, value))).collect()
    }

    fn value_at(&self, at_ms: i64, value: fn(Lag) -> Option<u64>) -> Option<f64> {
        let index = self.0.partition_point(|point| point.at_ms < at_ms);
        let after = self.0.get(index)?;
        let to = value(after.lag)? as f64;
        if after.at_ms == at_ms {
            return Some(to);
        }
        let before = self.0.get(index.checked_sub(1)?).filter(|_| !after.is_after_gap)?;
        let from = value(before.lag)? as f64;
        Some(from + (to - from) * (at_ms - before.at_ms) as f64 / (after.at_ms - before.at_ms) as f64)
    }

    /// Removes the point that is missed least. Old points may be further apart than new ones.
    fn thin(&mut self, now_ms: i64) {
        let loss = |three: &[Point]| match three {
            [before, point, after] if !point.is_after_gap && !after.is_after_gap => {
                (after.at_ms - before.at_ms) as f64 / ((now_ms - point.at_ms) as f64).sqrt()
            }
            _ => f64::INFINITY,
        };
        let losses = self.0.windows(3).map(loss).enumerate();
        let least = losses.min_by(|one, other| one.1.total_cmp(&other.1));
        self.0.remove(least.map_or(0, |(index, _)| index + 1));
    }
}

impl Point {
    /// Whether the records are the same, and their age has grown with the clock.
    fn continues_to(&self, at_ms: i64, lag: Lag) -> bool {
        let grown_ms = if lag.records == 0 { 0 } else { at_ms - self.at_ms };
        let age_ms = self.lag.age_ms.saturating_add_signed(grown_ms);
        lag == Lag { age_ms, ..self.lag }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sampled(seconds: impl IntoIterator<Item = i64>, records: fn(i64) -> i64) -> History {
        let mut history = History::default();
        for second in seconds {
            let records = records(second).unsigned_abs();
            let lag = Lag {
                records,
                ..Lag::default()
            };
            history.push(second * 1_000, lag);
        }
        history
    }

    fn values(history: &History, span_s: i64, count: i64) -> Vec<Option<f64>> {
        let series = history.series(span_s * 1_000, count, |lag| Some(lag.records));
        series.into_iter().map(|(_, value)| value.map(f64::round)).collect()
    }

    #[test]
    fn two_hours_of_samples_leave_one_hour_in_few_points() {
        let history = sampled(0..=7_200, |second| second);
        assert!(history.0.len() <= POINTS_MAX);
        assert_eq!(history.sampled_ms(), SPAN_MS);
        assert_eq!(values(&history, 3_600, 3), [3_600.0, 5_400.0, 7_200.0].map(Some));
        let widest = history.0.windows(2).map(|two| two[1].at_ms - two[0].at_ms).max();
        assert!(widest < Some(150_000), "{widest:?}");
    }

    #[test]
    fn a_group_without_lag_takes_two_points() {
        let history = sampled(0..=600, |_| 0);
        assert_eq!(history.0.len(), 2);
        assert_eq!(values(&history, 600, 3), [Some(0.0); 3]);
    }

    #[test]
    fn the_time_without_samples_is_a_gap() {
        let history = sampled((100..=110).chain(300..=400), |_| 0);
        assert_eq!(values(&history, 400, 5), [None, Some(0.0), None, Some(0.0), Some(0.0)]);
    }

    #[test]
    fn a_clock_that_is_set_back_keeps_the_points_in_order() {
        let history = sampled((0..=50).chain(20..=30), |second| second);
        assert_eq!(history.sampled_ms(), 30_000);
        assert!(history.0.is_sorted_by_key(|point| point.at_ms));
    }
}
