//! Computes the mean and the percentiles of latencies in bounded memory.

use std::time::Duration;

use anyhow::Result;
use hdrhistogram::Histogram;

/// The histogram's upper bound, one day. Longer latencies are recorded as this value in the percentiles.
const MAX_MS: u64 = 86_400_000;

/// A histogram of latencies. As in Kafka's tools, percentiles are whole milliseconds. They are exact up to 32 seconds.
#[derive(Debug)]
pub(super) struct Latencies {
    millis: Histogram<u64>,
    sum: Duration,
}

impl Latencies {
    pub(super) fn new() -> Result<Self> {
        Ok(Self {
            millis: Histogram::new_with_max(MAX_MS, 4)?,
            sum: Duration::ZERO,
        })
    }

    pub(super) fn add(&mut self, latency: Duration) {
        self.millis.saturating_record(latency.as_millis() as u64);
        self.sum += latency;
    }

    pub(super) fn clear(&mut self) {
        self.millis.reset();
        self.sum = Duration::ZERO;
    }

    pub(super) fn count(&self) -> u64 {
        self.millis.len()
    }

    pub(super) fn mean_ms(&self) -> f64 {
        self.sum.as_secs_f64() * 1000.0 / self.count() as f64
    }

    pub(super) fn quantile_ms(&self, quantile: f64) -> u64 {
        self.millis.value_at_quantile(quantile)
    }
}
