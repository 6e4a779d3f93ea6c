//! The trait through which the coordinator runtime runs the group, transaction and share coordinators.

use std::fmt::Debug;
use std::time::Duration;

use coordinator::CoordinatorShard;
use metadata::MetadataImage;
use replicas::StateKind;
use types::{LeaderEpoch, PartitionIndex};

use super::image_view::ImageView;
use super::shard_metrics::LoadMetrics;

/// A kind of coordinator: for groups, for transactions or for share-partitions. Each kind has its own internal topic,
/// state per partition, and settings.
pub(super) trait CoordinatorKind: Debug + Send + Sync + 'static {
    /// The coordinator's state for one partition of its topic. A shard handles the requests whose key maps to that
    /// partition.
    type Shard: CoordinatorShard;

    /// The topic that holds the coordinator's records.
    const TOPIC: &'static str;

    /// The kind of client state as which the shards' entries count.
    const STATE: StateKind = StateKind::Groups;

    /// Creates an empty shard, into which the log is then replayed. `leader_epoch` becomes its coordinator epoch.
    fn new_shard(&self, leader_epoch: LeaderEpoch) -> Self::Shard;

    /// The view of the cluster metadata that this coordinator needs to handle requests.
    fn cluster(image: &ImageView) -> &<Self::Shard as CoordinatorShard>::Cluster;

    /// The view before the first image.
    fn first_view(&self) -> ImageView {
        ImageView::default()
    }

    /// The topics deleted between two images that the shard must handle before it decides anything on the newer one.
    fn deleted_between(_older: &MetadataImage, _newer: &MetadataImage) -> Vec<Topic<Self>> {
        Vec::new()
    }

    /// How long a response may wait until the records that it depends on are committed. The same timeout limits a
    /// request's wait for room in the shard's queue.
    fn commit_timeout(&self) -> Duration;

    /// The metrics that this coordinator's shards update.
    fn metrics(&self) -> LoadMetrics;

    /// Called when the high watermark of the shard's partition has advanced. Starts the work that was waiting for
    /// records to be committed.
    fn on_committed(&self, _partition: PartitionIndex, _shard: &mut Self::Shard) {}

    /// About how much memory an answer takes until its listing is encoded.
    fn listed_bytes(response: &Response<Self>) -> usize {
        super::listed_replies::by_text(response)
    }

    /// Whether the request comes from a metrics scrape. Such a request only reads the shard, and is answered at once.
    fn is_scrape(_request: &Request<Self>) -> bool {
        false
    }
}

pub(super) type Request<Kind> = <<Kind as CoordinatorKind>::Shard as CoordinatorShard>::Request;
pub(super) type Response<Kind> = <<Kind as CoordinatorKind>::Shard as CoordinatorShard>::Response;
pub(super) type Topic<Kind> = <<Kind as CoordinatorKind>::Shard as CoordinatorShard>::Topic;
