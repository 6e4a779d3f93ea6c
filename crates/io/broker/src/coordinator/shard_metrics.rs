//! Metrics of a coordinator's partitions (shards): their loading, and how many groups or transactional ids they hold.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;

/// The metrics of one kind of coordinator, summed over its shards.
#[derive(Debug, Clone)]
pub(super) struct LoadMetrics {
    /// The number of shards that are being loaded.
    pub(super) loading: Gauge,
    /// Seconds to load a shard.
    pub(super) load_seconds: Histogram,
    /// The number of records that were replayed while loading shards.
    pub(super) loaded_records: Counter,
    /// The number of groups or transactional ids in the loaded coordinator partitions.
    pub(super) entries: Gauge,
}

/// One shard's contribution to the coordinator's gauges. Dropping it subtracts the contribution.
#[derive(Debug)]
pub(super) struct ShardMetrics {
    metrics: LoadMetrics,
    loading: i64,
    entries: i64,
}

impl ShardMetrics {
    /// Increments the gauge of loading shards, for a shard that begins to load.
    pub(super) fn new(metrics: LoadMetrics) -> Self {
        metrics.loading.inc();
        Self {
            metrics,
            loading: 1,
            entries: 0,
        }
    }

    pub(super) fn on_loaded(&mut self, records: u64, took: Duration) {
        self.metrics.load_seconds.observe(took.as_secs_f64());
        self.metrics.loaded_records.inc_by(records);
        self.metrics.loading.dec_by(std::mem::take(&mut self.loading));
    }

    /// Updates the gauge with this coordinator partition's current number of groups or transactional ids.
    pub(super) fn set_entries(&mut self, entries: usize) {
        let entries = i64::try_from(entries).unwrap_or(i64::MAX);
        self.metrics.entries.inc_by(entries.saturating_sub(self.entries));
        self.entries = entries;
    }
}

impl Drop for ShardMetrics {
    fn drop(&mut self) {
        self.set_entries(0);
        self.metrics.loading.dec_by(self.loading);
    }
}
