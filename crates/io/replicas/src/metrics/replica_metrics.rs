//! The counters and gauges of the replicas, their logs and the applied metadata.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;

use super::{PerThreadCounter, TrafficByTopic};
use crate::ClientMemory;

/// The metrics of a broker's replicas. They measure the same quantities as Kafka's metrics.
#[derive(Debug, Default)]
pub struct ReplicaMetrics {
    /// The counters of each topic.
    pub topics: TrafficByTopic,
    /// The memory for the state of clients.
    pub client_memory: Arc<ClientMemory>,
    /// Bytes of record batches replicated from leaders.
    pub replicated_bytes: PerThreadCounter,
    /// ISR shrinks that this broker proposed and the controller committed.
    pub isr_shrinks: Counter,
    /// ISR expansions that this broker proposed and the controller committed.
    pub isr_expands: Counter,
    /// The number of partitions that this broker leads.
    pub leader_count: Gauge,
    /// The number of replicas on this broker.
    pub partition_count: Gauge,
    /// Partitions that this broker leads and whose ISR lacks at least one replica.
    pub under_replicated_partitions: Gauge,
    /// Partitions that this broker leads and whose ISR is below `min.insync.replicas`, capped at the replication
    /// factor.
    pub under_min_isr_partitions: Gauge,
    /// Partitions of the cluster that have no leader, or aren't restored yet.
    pub offline_partitions: Gauge,
    /// The number of requests that wait for the high watermark to reach their records.
    pub purgatory_produce: Gauge,
    /// The metadata offset that this broker has applied.
    pub metadata_offset: Gauge,
    /// 1 while the controller has this broker fenced.
    pub fenced: Gauge,
    /// Data directories that failed.
    pub offline_log_directories: Gauge,
    /// The number of data directories that are too full to accept records.
    pub full_log_directories: Gauge,
    /// Data directories whose disk makes no progress.
    pub stalled_log_directories: Gauge,
    /// The longest time for which a running write or sync has seen no progress of its disk.
    pub disk_wait_seconds: Gauge<f64, AtomicU64>,
    /// The age of the oldest record that a power cut could take.
    pub unsynced_seconds: Gauge<f64, AtomicU64>,
    /// Bytes of records that are only in the page cache.
    pub unwritten_bytes: Gauge,
    /// The unwritten bytes at which appends wait.
    pub unwritten_limit_bytes: Gauge,
    /// Appends that have waited, because too many bytes were unwritten.
    pub delayed_appends: Counter,
    /// Logs that are set aside.
    pub set_aside_logs: Gauge,
    /// Dirty bytes of the logs that are due for compaction.
    pub cleaner_backlog_bytes: Gauge,
    /// The highest share of dirty bytes in any compacted log.
    pub cleaner_max_dirty_ratio: Gauge<f64, AtomicU64>,
    /// The longest time by which a log has exceeded `max.compaction.lag.ms`.
    pub cleaner_max_delay_seconds: Gauge,
    /// Replicas whose log can't be compacted.
    pub uncleanable_partitions: Gauge,
    /// Ranges of damaged records that aren't repaired yet.
    pub damaged_ranges: Gauge,
    /// Damaged segments that were repaired.
    pub repaired_segments: Counter,
    /// The age of the oldest unfinished pass of the scrub.
    pub scrub_pass_age_seconds: Gauge,
    /// Bytes of batches that the scrub has checked.
    pub scrubbed_bytes: Counter,
    /// Total size of the segments that compaction has processed, before they were compacted.
    pub cleaner_read_bytes: Counter,
    /// Bytes of the segments that compaction has written.
    pub cleaner_written_bytes: Counter,
}
