//! The broker's metrics: counters that requests update, and the snapshot that a scrape takes. The replicas' own
//! counters are in `replicas/metrics`.

mod broker_metrics;
mod bucket_metrics;
mod bucket_snapshot;
mod group_lag;
mod request_times;
mod share_lag;
mod share_metrics;
mod snapshot;
#[cfg(test)]
mod snapshot_tests;
mod transaction_metrics;

pub use broker_metrics::{ApiLabels, BrokerMetrics};
pub use bucket_metrics::{BucketMetrics, BucketTraffic, Transfers};
pub(crate) use bucket_snapshot::bucket_progress;
pub use bucket_snapshot::{BucketSnapshot, BucketTopic};
pub use group_lag::{GroupLag, PartitionLag};
pub use request_times::{RequestTimes, TimeCounts};
pub use share_lag::SharePartitionValue;
pub(crate) use share_metrics::ShareMetrics;
pub use snapshot::{BrokerScraper, BrokerSnapshot, ReplicaSnapshot, VolumeSnapshot};
pub(crate) use transaction_metrics::TransactionMetrics;
