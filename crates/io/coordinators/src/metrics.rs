//! The metrics of the coordinators.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use replicas::{SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};

use crate::shards::LoadMetrics;

/// The metrics of the three coordinators, each summed over the shards of this broker.
#[derive(Debug, Clone, Default)]
pub struct CoordinatorMetrics {
    pub(crate) groups: LoadMetrics,
    pub(crate) transactions: TransactionMetrics,
    pub(crate) share_states: LoadMetrics,
}

/// The transaction coordinator's metrics, summed over the shards of this broker.
#[derive(Debug, Clone, Default)]
pub(crate) struct TransactionMetrics {
    pub(crate) shards: LoadMetrics,
    pub(crate) pending_markers: Gauge,
    pub(crate) commits: Counter,
    pub(crate) aborts: Counter,
}

impl CoordinatorMetrics {
    /// Adds the metrics to `registry`.
    pub fn register(&self, registry: &mut Registry) {
        let this = self.clone();
        let groups = registry.sub_registry_with_prefix("klamm_group_coordinator");
        groups.register("groups", "Groups coordinated here", this.groups.entries.clone());
        this.groups.register(groups, "the offsets topic");
        this.transactions.register(registry);
        let shares = registry.sub_registry_with_prefix("klamm_share_coordinator");
        let states = this.share_states.entries.clone();
        shares.register("states", "Share-partitions whose state is stored here", states);
        this.share_states.register(shares, SHARE_STATE_TOPIC);
    }
}

impl TransactionMetrics {
    fn register(self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("klamm_transaction_coordinator");
        registry.register("ids", "Transactional ids coordinated here", self.shards.entries.clone());
        registry.register(
            "pending_markers",
            "Markers that aren't written yet",
            self.pending_markers,
        );
        registry.register("commits", "Commits whose markers were sent from here", self.commits);
        registry.register("aborts", "Aborts whose markers were sent from here", self.aborts);
        self.shards.register(registry, TRANSACTIONS_TOPIC);
    }
}
