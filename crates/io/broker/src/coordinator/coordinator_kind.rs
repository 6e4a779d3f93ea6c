//! The trait through which the coordinator runtime runs both the group coordinator and the transaction coordinator.

use std::fmt::Debug;
use std::time::Duration;

use coordinator::CoordinatorShard;
use types::{LeaderEpoch, PartitionIndex};

use super::image_view::ImageView;
use super::shard_metrics::LoadMetrics;

/// A kind of coordinator: the group coordinator or the transaction coordinator. Each kind has its own internal topic,
/// state per partition, and settings.
pub(super) trait CoordinatorKind: Debug + Send + Sync + 'static {
    /// The coordinator's state for one partition of its topic. It decides that partition's requests.
    type Shard: CoordinatorShard;

    /// The topic that holds the coordinator's records.
    const TOPIC: &'static str;

    /// Creates an empty shard, into which the log is then replayed. `leader_epoch` becomes its coordinator epoch.
    fn new_shard(&self, leader_epoch: LeaderEpoch) -> Self::Shard;

    /// The view of the cluster metadata that this coordinator uses to decide requests.
    fn cluster(image: &ImageView) -> &<Self::Shard as CoordinatorShard>::Cluster;

    /// How long a response may wait for the records that it depends on to be committed. It also limits a request's wait
    /// for room in the shard's queue.
    fn commit_timeout(&self) -> Duration;

    /// The metrics that this coordinator's shards update.
    fn metrics(&self) -> LoadMetrics;

    /// Called when the shard has seen a new high watermark. Starts the work that had to wait for the commit.
    fn on_committed(&self, _partition: PartitionIndex, _shard: &mut Self::Shard) {}

    /// Whether the request only reads the shard for metrics, and is answered at once.
    fn is_scrape(_request: &Request<Self>) -> bool {
        false
    }
}

pub(super) type Request<Kind> = <<Kind as CoordinatorKind>::Shard as CoordinatorShard>::Request;
pub(super) type Response<Kind> = <<Kind as CoordinatorKind>::Shard as CoordinatorShard>::Response;
pub(super) type Topic<Kind> = <<Kind as CoordinatorKind>::Shard as CoordinatorShard>::Topic;
