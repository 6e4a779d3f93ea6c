//! The broker's counters and gauges. They measure the same quantities as Kafka's metrics.

use std::sync::Arc;

use coordinators::CoordinatorMetrics;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use queues::LetterMetrics;
use replicas::{PerThreadCounter, ReplicaMetrics};

use super::memory_metrics::MemoryMetrics;
use super::request_times::RequestTimes;

/// Labels of per-API metrics.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ApiLabels {
    /// The API's name, as in Kafka.
    pub api: &'static str,
}

/// The series of one API. A connection keeps them, because each look-up in a family takes that family's lock.
#[derive(Debug)]
pub(crate) struct ApiSeries {
    pub(crate) api: &'static str,
    pub(crate) requests: PerThreadCounter,
    pub(crate) times: RequestTimes,
}

/// A broker's metrics.
#[derive(Debug, Default)]
pub struct BrokerMetrics {
    /// The metrics that the replicas update.
    pub replicas: Arc<ReplicaMetrics>,
    /// The number of requests, by API.
    pub requests: Family<ApiLabels, PerThreadCounter>,
    /// Seconds from a request's arrival to its answer.
    pub request_seconds: Family<ApiLabels, RequestTimes>,
    listener_connections: Family<String, Gauge>,
    /// The number of open client connections.
    pub connections: Gauge,
    /// Bytes of record batches appended by producers.
    pub produced_bytes: PerThreadCounter,
    /// The number of records that producers have appended.
    pub produced_records: PerThreadCounter,
    /// Bytes of record batches read by consumers.
    pub fetched_bytes: PerThreadCounter,
    /// Operations that the authorizer denied. Checks that only filter a list aren't counted.
    pub authorization_refusals: Counter,
    pub(crate) memory: MemoryMetrics,
    pub(crate) coordinators: CoordinatorMetrics,
    pub(crate) letters: LetterMetrics,
}

impl BrokerMetrics {
    pub(crate) fn new(replicas: Arc<ReplicaMetrics>) -> Self {
        Self {
            replicas,
            ..Self::default()
        }
    }

    pub(crate) fn series_of(&self, api: &'static str) -> ApiSeries {
        ApiSeries {
            api,
            requests: self.requests.get_or_create_owned(&ApiLabels { api }),
            times: self.request_seconds.get_or_create_owned(&ApiLabels { api }),
        }
    }

    /// Open client connections of one listener.
    pub(crate) fn connections_of(&self, listener: &str) -> Gauge {
        self.listener_connections.get_or_create_owned(&listener.to_owned())
    }

    /// Adds the metrics to `registry`.
    pub fn register(&self, registry: &mut Registry) {
        let mut gauge = |name: &str, text: &str, gauge: &Gauge| registry.register(name, text, gauge.clone());
        gauge(
            "klamm_server_replica_manager_under_replicated_partitions",
            "Partitions led here whose ISR lacks a replica",
            &self.replicas.under_replicated_partitions,
        );
        gauge(
            "klamm_network_connections",
            "Open client connections",
            &self.connections,
        );
        gauge(
            "klamm_server_purgatory_produce",
            "Requests that wait for a high watermark",
            &self.replicas.purgatory_produce,
        );
        gauge(
            "klamm_metadata_applied_offset",
            "Metadata offset applied here",
            &self.replicas.metadata_offset,
        );
        gauge(
            "klamm_server_fenced",
            "1 while the controller has this broker fenced",
            &self.replicas.fenced,
        );
        gauge(
            "klamm_server_replica_manager_leaders",
            "Partitions led here",
            &self.replicas.leader_count,
        );
        gauge(
            "klamm_server_replica_manager_partitions",
            "Replicas hosted here",
            &self.replicas.partition_count,
        );
        gauge(
            "klamm_server_replica_manager_under_min_isr_partitions",
            "Partitions led here whose ISR is below min.insync.replicas",
            &self.replicas.under_min_isr_partitions,
        );
        gauge(
            "klamm_controller_offline_partitions",
            "Partitions of the cluster that have no leader, or aren't restored yet",
            &self.replicas.offline_partitions,
        );
        gauge(
            "klamm_log_manager_offline_log_directories",
            "Data directories that failed",
            &self.replicas.offline_log_directories,
        );
        gauge(
            "klamm_log_manager_full_log_directories",
            "Data directories without room for records",
            &self.replicas.full_log_directories,
        );
        gauge(
            "klamm_log_cleaner_uncleanable_partitions",
            "Replicas that are no longer compacted after an error",
            &self.replicas.uncleanable_partitions,
        );
        registry.register(
            "klamm_log_manager_set_aside_logs",
            "Logs that are kept although they belong to no replica",
            self.replicas.set_aside_logs.clone(),
        );
        registry.register(
            "klamm_log_cleaner_backlog_bytes",
            "Uncompacted bytes of the logs that are due for compaction",
            self.replicas.cleaner_backlog_bytes.clone(),
        );
        registry.register(
            "klamm_log_cleaner_max_dirty_ratio",
            "The highest share of uncompacted bytes in any compacted log, from 0 to 1",
            self.replicas.cleaner_max_dirty_ratio.clone(),
        );
        registry.register(
            "klamm_log_cleaner_max_compaction_delay_seconds",
            "The longest time by which a log has exceeded max.compaction.lag.ms",
            self.replicas.cleaner_max_delay_seconds.clone(),
        );
        self.replicas.client_memory.register(registry);
        registry.register(
            "klamm_log_damaged_ranges",
            "Ranges of damaged records that aren't repaired yet",
            self.replicas.damaged_ranges.clone(),
        );
        registry.register(
            "klamm_log_scrub_pass_age_seconds",
            "How long the scrub has been on its current pass, in the slowest log directory. 0 if the scrub is off",
            self.replicas.scrub_pass_age_seconds.clone(),
        );
        registry.register(
            "klamm_log_manager_stalled_log_directories",
            "Data directories whose disk has made no progress for 10 s",
            self.replicas.stalled_log_directories.clone(),
        );
        registry.register(
            "klamm_log_disk_wait_seconds",
            "How long the oldest running write or sync has seen no progress of its disk",
            self.replicas.disk_wait_seconds.clone(),
        );
        registry.register(
            "klamm_log_unsynced_seconds",
            "The age of the oldest record that a power cut could take from this broker. NaN until the broker has registered",
            self.replicas.unsynced_seconds.clone(),
        );
        registry.register(
            "klamm_log_unwritten_bytes",
            "Bytes of records that are only in the page cache",
            self.replicas.unwritten_bytes.clone(),
        );
        registry.register(
            "klamm_log_unwritten_limit_bytes",
            "The unwritten bytes at which appends wait. Each data directory has an equal part",
            self.replicas.unwritten_limit_bytes.clone(),
        );
        registry.register(
            "klamm_log_delayed_appends",
            "Appends that waited, because too many bytes were unwritten",
            self.replicas.delayed_appends.clone(),
        );
        let mut counter = |name: &str, text: &str, counter: &Counter| registry.register(name, text, counter.clone());
        counter(
            "klamm_log_repaired_segments",
            "Damaged segments that were repaired",
            &self.replicas.repaired_segments,
        );
        counter(
            "klamm_log_scrubbed_bytes",
            "Bytes that the scrub has checked",
            &self.replicas.scrubbed_bytes,
        );
        counter(
            "klamm_log_cleaner_read_bytes",
            "Bytes of segments that were compacted",
            &self.replicas.cleaner_read_bytes,
        );
        counter(
            "klamm_log_cleaner_written_bytes",
            "Bytes of segments that compaction wrote",
            &self.replicas.cleaner_written_bytes,
        );
        counter(
            "klamm_server_isr_shrinks",
            "ISR shrinks proposed here and committed",
            &self.replicas.isr_shrinks,
        );
        counter(
            "klamm_server_isr_expands",
            "ISR expansions proposed here and committed",
            &self.replicas.isr_expands,
        );
        counter(
            "klamm_server_authorization_refusals",
            "Client operations that the authorizer denied",
            &self.authorization_refusals,
        );
        let mut per_thread =
            |name: &str, text: &str, counter: &PerThreadCounter| registry.register(name, text, counter.clone());
        per_thread(
            "klamm_server_produced_bytes",
            "Bytes appended by producers",
            &self.produced_bytes,
        );
        per_thread(
            "klamm_server_produced_records",
            "Records appended by producers",
            &self.produced_records,
        );
        per_thread(
            "klamm_server_fetched_bytes",
            "Bytes read by consumers",
            &self.fetched_bytes,
        );
        per_thread(
            "klamm_server_replicated_bytes",
            "Bytes replicated from leaders",
            &self.replicas.replicated_bytes,
        );
        self.memory.register(registry);
        self.coordinators.register(registry);
        self.letters.register(registry);
        registry.register("klamm_network_requests", "Requests by API", self.requests.clone());
        registry.register(
            "klamm_network_request_seconds",
            "Seconds from a request's arrival to its response",
            self.request_seconds.clone(),
        );
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;

    use super::*;

    #[test]
    fn no_gauge_ends_in_count() {
        let metrics = BrokerMetrics::default();
        let mut registry = Registry::default();
        metrics.register(&mut registry);
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        let gauges = text.lines().filter(|line| line.ends_with(" gauge"));
        let odd: Vec<&str> = gauges.filter(|line| line.ends_with("_count gauge")).collect();
        assert_eq!(odd, [""; 0]);
    }
}
