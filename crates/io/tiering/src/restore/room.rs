//! Finds the partitions whose pieces stay in the bucket, because this broker's disks are too small for them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ::tier::restore::{Download, without_room};
use replicas::Partition;
use types::TopicIdPartition;

use crate::Tier;

/// The replicas that this broker follows count, too. It can't know the disks of its own followers.
pub(super) async fn too_large(tier: &Tier) -> BTreeSet<TopicIdPartition> {
    let mut directories: BTreeMap<usize, Vec<Arc<Partition>>> = BTreeMap::new();
    for partition in tier.replicas_that(|_| true) {
        directories.entry(partition.directory()).or_default().push(partition);
    }
    let mut left = BTreeSet::new();
    for (at, partitions) in directories {
        let Some(first) = partitions.first() else { continue };
        let logs = Arc::clone(tier.replicas.logs());
        let volume = tier.replicas.on_disk_of(first, move |_| logs.volume(at)).await;
        let Some((_, free)) = volume.flatten() else { continue };
        let used: u64 = partitions.iter().map(|partition| partition.gauges().size_bytes).sum();
        let downloads = partitions.iter().filter_map(|partition| download(tier, partition));
        left.extend(without_room(downloads.collect(), free.saturating_add(used)));
    }
    left
}

fn download(tier: &Tier, partition: &Partition) -> Option<Download<TopicIdPartition>> {
    let (id, image) = (partition.id(), tier.image());
    let mark = image.partition(id)?.tier.as_ref()?;
    let must_be_local = partition.settings().compacted
        || replicas::is_internal(partition.topic().as_str())
        || image.is_mirrored(id.topic_id);
    (!mark.has_remote() && !mark.manifest.is_empty()).then_some(Download {
        is_optional: mark.is_restoring && !must_be_local,
        size_bytes: mark.size_bytes,
        id,
    })
}
