//! Metrics of a coordinator's partitions (shards): their loading, and how many groups or transactional ids they hold.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

/// The metrics of one kind of coordinator, summed over its shards.
#[derive(Debug, Clone)]
pub(crate) struct LoadMetrics {
    /// The number of shards that are being loaded.
    pub(super) loading: Gauge,
    /// Seconds to load a shard.
    pub(super) load_seconds: Histogram,
    /// The number of records that were replayed while loading shards.
    pub(super) loaded_records: Counter,
    /// The number of groups or transactional ids in the loaded coordinator partitions.
    pub(crate) entries: Gauge,
}

impl Default for LoadMetrics {
    fn default() -> Self {
        Self {
            loading: Gauge::default(),
            load_seconds: Histogram::new(exponential_buckets(0.000_25, 2.0, 16)),
            loaded_records: Counter::default(),
            entries: Gauge::default(),
        }
    }
}

impl LoadMetrics {
    /// Adds the metrics about the loading of `topic` to `registry`.
    pub(crate) fn register(self, registry: &mut Registry, topic: &str) {
        registry.register(
            "loading_partitions",
            format!("Partitions of {topic} that are being loaded"),
            self.loading,
        );
        registry.register(
            "loaded_records",
            format!("Records of {topic} that were replayed"),
            self.loaded_records,
        );
        registry.register(
            "load_seconds",
            format!("Seconds to load a partition of {topic}"),
            self.load_seconds,
        );
    }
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
