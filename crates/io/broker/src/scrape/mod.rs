//! The snapshot of a broker's state that a scrape of the metrics takes.

mod group_lag;
mod share_lag;
mod snapshot;
#[cfg(test)]
mod snapshot_tests;

pub use group_lag::{GroupLag, PartitionLag};
pub use share_lag::SharePartitionValue;
pub(crate) use share_lag::blocked_queues;
pub use snapshot::{BrokerScraper, BrokerSnapshot, ReplicaSnapshot, VolumeSnapshot};
