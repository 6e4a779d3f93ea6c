//! This broker's part in the bucket. The rules are in the crate `tier`. Each kind of work has one task.
//!
//! - `upload`, `upload_plan`, `piece`: leaders upload their records, and publish them through `marks`.
//! - `rewritten`: they replace the pieces from which compaction has removed records.
//! - `local_retention`: every replica drops tiered records. `retention`: leaders delete them.
//! - `read`: consumers read tiered records. `gaps`: offsets that were lost before their upload.
//! - `recover`: an elected replica that lacks tiered records gets a new log. `restore`: it loads a restore point.
//! - `home`: a broker proves that it has the cluster's bucket. `lost_manifest`: a leader goes on without one.
//! - `point`, `sweep`: one broker makes the restore points, and deletes old objects.
//!
//! TIER-5: the bucket never delays a start, a clean election, an acknowledgement or a read of local records. Only these
//! tasks and reads of tiered records wait for it, and they hold no lock meanwhile.

mod gaps;
mod home;
mod kept;
mod local_retention;
mod lost_manifest;
mod manifests;
mod marks;
mod metrics;
mod piece;
mod point;
mod read;
mod recover;
mod restore;
mod retention;
mod rewritten;
mod rounds;
mod scrape;
mod sweep;
mod tasks;
#[cfg(test)]
mod tests;
mod upload;
mod upload_plan;

pub use metrics::{BucketTraffic, Transfers};
pub use point::Points;
pub use scrape::{BucketSnapshot, BucketTopic, bucket_progress, bucket_snapshot};
pub use tasks::Tier;
