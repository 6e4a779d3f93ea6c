//! Shows the use of the memory pools in metrics, and reports a pool that stays short as a finding.

use std::sync::Arc;
use std::time::Duration;

use metadata::proto::{Finding, FindingKind};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use replicas::{BrokerShared, MemoryPool};

const INTERVAL: Duration = Duration::from_secs(1);
/// A pool is scarce if it was short in this many intervals in a row.
const SCARCE_INTERVALS: u32 = 3;
const NAMES: [&str; 5] = [
    "responses",
    "produce requests",
    "other requests",
    "produce entries",
    "fetch entries",
];

/// The metrics of the memory limit. Clones share them.
#[derive(Debug, Default, Clone)]
pub(crate) struct MemoryMetrics {
    limit: Gauge,
    /// In the order of [`NAMES`].
    pools: [PoolMetrics; NAMES.len()],
}

#[derive(Debug, Default, Clone)]
struct PoolMetrics {
    size: Gauge,
    used: Gauge,
    shortages: Counter,
    short_intervals: u32,
}

impl MemoryMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register(
            "klamm_memory_limit_bytes",
            "The memory that the node may use",
            self.limit.clone(),
        );
        for (name, pool) in NAMES.iter().zip(&self.pools) {
            let metric = |end| format!("klamm_memory_{}_{end}", name.replace(' ', "_"));
            registry.register(metric("limit_bytes"), format!("The share of {name}"), pool.size.clone());
            registry.register(metric("bytes"), format!("Bytes reserved for {name}"), pool.used.clone());
            let help = format!("Times that a client was slowed for lack of memory for {name}");
            registry.register(metric("shortages"), help, pool.shortages.clone());
        }
    }

    /// Runs until the async runtime shuts down.
    pub(crate) async fn watch(mut self, shared: Arc<BrokerShared>) {
        let budgets = &shared.budgets;
        let pools = [
            &budgets.responses,
            &budgets.produce_requests,
            &budgets.other_requests,
            &budgets.produce_entries,
            &budgets.fetch_entries,
        ];
        loop {
            self.limit.set(budgets.limit.whole().limit_bytes().cast_signed());
            for ((name, metrics), pool) in NAMES.iter().zip(&mut self.pools).zip(pools) {
                let finding = metrics.sample(pool).then(|| Finding {
                    path: "memory".to_owned(),
                    reason: format!("{name} need more than their {} MiB", pool.size_bytes() >> 20),
                    ..Finding::default()
                });
                shared
                    .findings
                    .set(FindingKind::ResourceScarce, name, Vec::from_iter(finding));
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }
}

impl PoolMetrics {
    /// Returns whether the pool is scarce.
    fn sample(&mut self, pool: &MemoryPool) -> bool {
        self.size.set(pool.size_bytes() as i64);
        self.used.set(pool.used_bytes() as i64);
        let new = pool.shortages().saturating_sub(self.shortages.get());
        self.shortages.inc_by(new);
        let is_short = new > 0 || pool.waiting() > 0;
        self.short_intervals = if is_short { self.short_intervals + 1 } else { 0 };
        self.short_intervals >= SCARCE_INTERVALS
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{sleep, timeout};

    use super::*;
    use crate::apis::fixture::{LoneBroker, exhaust};

    #[tokio::test(start_paused = true)]
    async fn memory_is_scarce_only_while_clients_keep_waiting() {
        let lone = LoneBroker::with_topics(&["a"]).await;
        let shared = &lone.context().shared;
        let pool = &shared.budgets.responses;
        let _all = exhaust(pool);
        for (intervals, findings) in [(1, 0), (4, 1)] {
            assert!(
                timeout(intervals * INTERVAL, pool.reservation().grow(1 << 20))
                    .await
                    .is_err()
            );
            assert_eq!(shared.findings.count(FindingKind::ResourceScarce), findings);
            sleep(2 * INTERVAL).await;
            assert_eq!(shared.findings.count(FindingKind::ResourceScarce), 0);
        }
    }
}
