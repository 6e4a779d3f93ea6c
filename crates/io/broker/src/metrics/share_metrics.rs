//! The metrics of the share coordinator and of dead letters.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::broker_metrics::LoadSeconds;

/// The share coordinator's metrics, summed over the shards of this broker, and the counts of its dead letters.
#[derive(Debug, Clone, Default)]
pub(crate) struct ShareMetrics {
    pub(crate) states: Gauge,
    pub(crate) loading: Gauge,
    pub(crate) loaded_records: Counter,
    pub(crate) load_seconds: LoadSeconds,
    pub(crate) letters_waiting: Gauge,
    pub(crate) letters_written: Counter,
    pub(crate) letters_incomplete: Counter,
    pub(crate) letters_dropped: Counter,
}

impl ShareMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        let this = self.clone();
        let coordinator = registry.sub_registry_with_prefix("klamm_share_coordinator");
        coordinator.register("states", "Share-partitions whose state is stored here", this.states);
        coordinator.register(
            "loading_partitions",
            "Partitions of __share_group_state that are being loaded",
            this.loading,
        );
        coordinator.register(
            "loaded_records",
            "Records of __share_group_state that were replayed",
            this.loaded_records,
        );
        coordinator.register(
            "load_seconds",
            "Seconds to load a partition of __share_group_state",
            this.load_seconds.0,
        );
        let letters = registry.sub_registry_with_prefix("klamm_share_dead_letters");
        letters.register(
            "waiting",
            "Dead letters that aren't committed yet",
            this.letters_waiting,
        );
        letters.register("written", "Dead letters of partitions led here", this.letters_written);
        letters.register(
            "incomplete",
            "Dead letters that lack their record, because it is too large or deleted",
            this.letters_incomplete,
        );
        letters.register(
            "dropped",
            "Records archived without a letter, because the group's dead-letter topic is missing or forbids letters",
            this.letters_dropped,
        );
    }
}
