//! The metrics of the transaction coordinator.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::broker_metrics::LoadSeconds;

/// The transaction coordinator's metrics, summed over the shards of this broker.
#[derive(Debug, Clone, Default)]
pub(crate) struct TransactionMetrics {
    pub(crate) ids: Gauge,
    pub(crate) pending_markers: Gauge,
    pub(crate) commits: Counter,
    pub(crate) aborts: Counter,
    pub(crate) loading: Gauge,
    pub(crate) loaded_records: Counter,
    pub(crate) load_seconds: LoadSeconds,
}

impl TransactionMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        let (this, registry) = (
            self.clone(),
            registry.sub_registry_with_prefix("klamm_transaction_coordinator"),
        );
        registry.register("ids", "Transactional ids coordinated here", this.ids);
        registry.register(
            "pending_markers",
            "Markers that aren't written yet",
            this.pending_markers,
        );
        registry.register("commits", "Commits whose markers were sent from here", this.commits);
        registry.register("aborts", "Aborts whose markers were sent from here", this.aborts);
        registry.register(
            "loading_partitions",
            "Partitions of __transaction_state that are being loaded",
            this.loading,
        );
        registry.register(
            "loaded_records",
            "Records of __transaction_state that were replayed",
            this.loaded_records,
        );
        registry.register(
            "load_seconds",
            "Seconds to load a partition of __transaction_state",
            this.load_seconds.0,
        );
    }
}
