//! The broker's metrics: counters that requests update, and the snapshot that a scrape takes. The replicas' own
//! counters are in `replicas/metrics`.

mod broker_metrics;
mod group_lag;
mod request_times;
mod share_lag;
mod snapshot;
#[cfg(test)]
mod snapshot_tests;

pub use broker_metrics::{ApiLabels, BrokerMetrics};
pub use group_lag::{GroupLag, PartitionLag};
pub use request_times::{RequestTimes, TimeCounts};
pub use share_lag::SharePartitionValue;
pub use snapshot::{BrokerScraper, BrokerSnapshot, ReplicaSnapshot, VolumeSnapshot};
