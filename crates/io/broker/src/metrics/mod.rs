//! The broker's metrics: counters that requests update, and the snapshot that a scrape takes.

mod broker_metrics;
mod group_lag;
mod request_times;
mod snapshot;
mod topic_traffic;
mod transaction_metrics;

pub use broker_metrics::{ApiLabels, BrokerMetrics};
pub use group_lag::{GroupLag, PartitionLag};
pub use request_times::{RequestTimes, TimeCounts};
pub use snapshot::{BrokerScraper, BrokerSnapshot, ReplicaSnapshot, VolumeSnapshot};
pub use topic_traffic::TopicTraffic;
pub(crate) use transaction_metrics::TransactionMetrics;
