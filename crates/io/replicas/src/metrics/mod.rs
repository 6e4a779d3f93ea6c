//! The counters that the replicas update or own. `broker/metrics` gives them their names.

mod offline;
mod per_thread_counter;
mod replica_metrics;
mod topic_traffic;

pub(crate) use offline::offline_partitions;
pub use per_thread_counter::PerThreadCounter;
pub use replica_metrics::ReplicaMetrics;
pub use topic_traffic::{TopicTraffic, TrafficByTopic};
