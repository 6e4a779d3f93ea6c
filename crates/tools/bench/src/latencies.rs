//! A histogram of latencies, and its percentiles.
//!
//! This histogram is more precise than the one in the `history` crate, which only feeds charts. Benchmarks compare two
//! systems, and rounding errors would distort the comparison.

use std::time::Duration;

use admin::words::thousands;
use hdrhistogram::Histogram;
use serde::Serialize;
use terminal::output::table;

/// The histogram's precision. Two digits give 128 bins per power of two, so a percentile is less than 1 % too high.
const SIGNIFICANT_DIGITS: u8 = 2;

/// A histogram of latencies.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Latencies {
    histogram: Histogram<u64>,
    /// The exact sum and maximum are kept here, because the histogram rounds its mean and its maximum.
    sum_us: u64,
    max_us: u64,
}

impl Default for Latencies {
    #[expect(clippy::expect_used, reason = "only more than 5 significant digits are refused")]
    fn default() -> Self {
        Self {
            histogram: Histogram::new(SIGNIFICANT_DIGITS).expect("a valid precision"),
            sum_us: 0,
            max_us: 0,
        }
    }
}

/// Percentiles of latencies in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(super) struct Percentiles {
    pub(super) p50: f64,
    pub(super) p90: f64,
    pub(super) p99: f64,
    /// The 99.9th percentile.
    pub(super) p999: f64,
    pub(super) max: f64,
    pub(super) mean: f64,
}

impl Latencies {
    /// Adds the latency of one operation to the histogram.
    #[expect(clippy::expect_used, reason = "the histogram grows to any value")]
    pub(super) fn add(&mut self, took: Duration) {
        let us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.histogram.record(us).expect("room for every value");
        self.sum_us = self.sum_us.saturating_add(us);
        self.max_us = self.max_us.max(us);
    }

    /// Adds the counts of another histogram.
    #[expect(clippy::expect_used, reason = "the histogram grows to any value")]
    pub(super) fn merge(&mut self, other: &Self) {
        self.histogram.add(&other.histogram).expect("room for every value");
        self.sum_us = self.sum_us.saturating_add(other.sum_us);
        self.max_us = self.max_us.max(other.max_us);
    }

    /// The number of latencies in the histogram.
    pub(super) fn count(&self) -> u64 {
        self.histogram.len()
    }

    /// The percentiles, or `None` if the histogram is empty.
    pub(super) fn percentiles(&self) -> Option<Percentiles> {
        if self.histogram.is_empty() {
            return None;
        }
        let ms = |us: u64| us as f64 / 1e3;
        let at = |quantile: f64| ms(self.histogram.value_at_quantile(quantile).min(self.max_us));
        Some(Percentiles {
            p50: at(0.5),
            p90: at(0.9),
            p99: at(0.99),
            p999: at(0.999),
            max: ms(self.max_us),
            mean: ms(self.sum_us) / self.count() as f64,
        })
    }
}

impl Percentiles {
    /// The headings of [`Self::cells`].
    pub(super) const HEADINGS: [&'static str; 5] = ["p50 ms", "p90 ms", "p99 ms", "p99.9 ms", "max ms"];

    /// One table cell for each heading. Every cell is "-" if there are no percentiles.
    pub(super) fn cells(percentiles: Option<&Self>) -> [String; 5] {
        match percentiles {
            Some(own) => [own.p50, own.p90, own.p99, own.p999, own.max].map(|ms| format!("{ms:.2}")),
            None => Self::HEADINGS.map(|_| "-".to_owned()),
        }
    }
}

/// Formats a benchmark's result as a table: the number of records, their rate and the latency percentiles.
pub(super) fn latency_table(records: u64, per_second: f64, percentiles: Option<&Percentiles>) -> String {
    let header = [["records", "records/s"].as_slice(), &Percentiles::HEADINGS].concat();
    let row = [thousands(records), thousands(per_second.round() as u64)];
    table(&header, [row.into_iter().chain(Percentiles::cells(percentiles))])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_those_of_the_sorted_times() {
        assert_eq!(Latencies::default().percentiles(), None);
        let mut all = Latencies::default();
        for ms in 1..=1000 {
            all.add(Duration::from_millis(ms));
        }
        let found = all.percentiles().unwrap();
        let near = |found: f64, exact: f64| assert!(found >= exact && found <= exact * 1.01, "{found} {exact}");
        near(found.p50, 500.0);
        near(found.p90, 900.0);
        near(found.p99, 990.0);
        near(found.p999, 999.0);
        assert_eq!((found.max, all.count()), (1000.0, 1000));
        assert!((found.mean - 500.5).abs() < 1e-6);
    }

    #[test]
    fn two_counts_together_are_one_of_all() {
        let count = |times: &[u64]| {
            let mut latencies = Latencies::default();
            times.iter().for_each(|us| latencies.add(Duration::from_micros(*us)));
            latencies
        };
        let (few, many) = (count(&[7, 900]), count(&[3, 40_000, 900]));
        let all = count(&[7, 900, 3, 40_000, 900]);
        for (mut merged, other) in [(few.clone(), &many), (many.clone(), &few)] {
            merged.merge(other);
            assert_eq!(merged, all);
        }
    }

    #[test]
    fn one_slow_operation_is_seen_in_the_maximum_only() {
        let mut all = Latencies::default();
        for _ in 0..9_999 {
            all.add(Duration::from_micros(100));
        }
        all.add(Duration::from_secs(3));
        let found = all.percentiles().unwrap();
        assert_eq!((found.p50, found.p999, found.max), (0.1, 0.1, 3000.0));
    }
}
