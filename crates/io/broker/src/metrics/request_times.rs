//! A histogram of request times. Kafka's metrics need quantiles, and the Prometheus library's histogram doesn't expose
//! the buckets to compute them from.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use std::{array, fmt};

use crossbeam_utils::CachePadded;
use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::{MetricType, TypedMetric};
use thread_local::ThreadLocal;

/// The upper bound of the first bucket. Each further bound is twice the previous one.
const FIRST_BOUND_MICROS: u64 = 250;
/// The number of buckets. The last bucket ends at 35 minutes, which is longer than any Produce or Fetch request waits.
const BUCKETS: usize = 24;
/// The number of buckets that the Prometheus histogram exports, not counting `+Inf`.
const SHOWN: usize = 16;

fn bound_seconds(bucket: usize) -> f64 {
    (FIRST_BOUND_MICROS << bucket) as f64 / 1e6
}

/// A histogram of how long the requests of one API took. Each thread counts in its own cache lines. Clones share the counts.
#[derive(Debug, Default, Clone)]
pub struct RequestTimes(Arc<ThreadLocal<CachePadded<ThreadTimes>>>);

#[derive(Debug, Default)]
struct ThreadTimes {
    buckets: [AtomicU64; BUCKETS],
    sum_micros: AtomicU64,
}

impl RequestTimes {
    /// Counts a request.
    pub fn observe(&self, took: Duration) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let bucket = micros.div_ceil(FIRST_BOUND_MICROS).next_power_of_two().ilog2() as usize;
        let own = self.0.get_or_default();
        own.buckets[bucket.min(BUCKETS - 1)].fetch_add(1, Relaxed);
        own.sum_micros.fetch_add(micros, Relaxed);
    }

    pub(crate) fn counts(&self) -> TimeCounts {
        TimeCounts(array::from_fn(|at| self.sum(|times| &times.buckets[at])))
    }

    fn sum(&self, counter: impl Fn(&ThreadTimes) -> &AtomicU64) -> u64 {
        let counts = self.0.iter().map(|times| counter(times).load(Relaxed));
        counts.fold(0, u64::wrapping_add)
    }
}

impl TypedMetric for RequestTimes {
    const TYPE: MetricType = MetricType::Histogram;
}

impl EncodeMetric for RequestTimes {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let counts = self.counts();
        let mut buckets: Vec<(f64, u64)> = (0..SHOWN).map(bound_seconds).zip(counts.0).collect();
        buckets.push((f64::INFINITY, counts.0[SHOWN..].iter().sum()));
        let sum = self.sum(|times| &times.sum_micros) as f64 / 1e6;
        encoder.encode_histogram::<NoLabelSet>(sum, counts.total(), &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        Self::TYPE
    }
}

/// The number of requests in each bucket.
#[derive(Debug, Clone, Copy, Default)]
pub struct TimeCounts([u64; BUCKETS]);

impl TimeCounts {
    /// The number of requests.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.0.iter().sum()
    }

    /// The bucket counts minus those of `earlier`, which leaves only the requests since then.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        Self(array::from_fn(|at| self.0[at].saturating_sub(earlier.0[at])))
    }

    /// Estimates a quantile by interpolating within its bucket, as Prometheus's `histogram_quantile` does. Returns
    /// `None` if no request was counted.
    #[must_use]
    pub fn quantile_seconds(&self, quantile: f64) -> Option<f64> {
        let mut rank = quantile * self.total() as f64;
        for (at, count) in self.0.iter().map(|count| *count as f64).enumerate() {
            if count > 0.0 && rank <= count {
                let lower = at.checked_sub(1).map_or(0.0, bound_seconds);
                return Some(lower + (bound_seconds(at) - lower) * rank / count);
            }
            rank -= count;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
    use prometheus_client::registry::{Metric, Registry};

    use super::*;

    fn lines(metric: impl Metric) -> Vec<String> {
        let (mut registry, mut text) = (Registry::default(), String::new());
        registry.register("times", "Times", metric);
        encode(&mut text, &registry).unwrap();
        // The `_sum` lines are left out, because floating-point sums may differ in their last digit.
        text.lines()
            .filter(|line| !line.contains("_sum"))
            .map(str::to_owned)
            .collect()
    }

    #[test]
    fn the_buckets_are_those_of_the_librarys_histogram() {
        let (ours, theirs) = (
            RequestTimes::default(),
            Histogram::new(exponential_buckets(0.000_25, 2.0, 16)),
        );
        for took in [0, 250, 251, 1000, 70_000, 9_000_000, 1 << 40].map(Duration::from_micros) {
            std::thread::scope(|scope| drop(scope.spawn(|| ours.observe(took))));
            theirs.observe(took.as_secs_f64());
        }
        assert_eq!(lines(ours), lines(theirs));
    }

    #[test]
    fn quantiles_ignore_earlier_requests() {
        let times = RequestTimes::default();
        times.observe(Duration::from_secs(60));
        let earlier = times.counts();
        assert_eq!(earlier.since(&earlier).quantile_seconds(0.5), None);
        for millis in [3, 3, 3, 100] {
            times.observe(Duration::from_millis(millis));
        }
        let recent = times.counts().since(&earlier);
        assert!((0.002..=0.004).contains(&recent.quantile_seconds(0.5).unwrap()));
        assert!((0.064..=0.128).contains(&recent.quantile_seconds(0.99).unwrap()));
    }
}
