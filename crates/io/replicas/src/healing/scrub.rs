//! The scrub reads all segments slowly, to find damage that no reader has met, on followers too.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use types::Offset;

use crate::manager::ReplicaManager;
use crate::partition::Partition;
use crate::replication::Throttle;

const RATE: &str = "klamm.log.scrub.bytes.per.second";
/// Bytes that one job on the directory's thread pool checks.
const STEP_BYTES: u64 = 1 << 20;
/// What a segment counts towards the rate in addition to its batches. It stands for the seeks and the indexes.
const SEGMENT_BYTES: usize = 32 << 10;

/// Scrubs one log directory, pass after pass.
pub(super) async fn run(replicas: Arc<ReplicaManager>, directory: usize, interval: Duration) {
    if replicas.defaults().number(RATE) == Some(0) {
        return;
    }
    let throttle = Throttle::new(RATE);
    throttle.configure(replicas.defaults());
    for pass in 0..usize::MAX {
        sleep(interval).await;
        // Empty logs take turns, because the rate doesn't limit their checks.
        for partition in replicas.partitions_in_turn(directory, pass) {
            if partition.gauges().size_bytes == 0 {
                replicas.on_disk_of(&partition, Partition::restore_if_empty).await;
            }
        }
        let partitions = replicas.partitions_in(directory);
        let segments_of = |partition: Arc<Partition>| {
            let segments = partition.filled_segments().into_iter();
            segments.map(move |segment| (partition.id(), segment))
        };
        let mut segments: Vec<_> = partitions.into_iter().flat_map(segments_of).collect();
        segments.sort_unstable();
        // A pass starts at another segment each time, so that restarts don't keep it from ever reaching some of them.
        let now = usize::try_from(replicas.shared().clock.now().0).unwrap_or(0);
        let first = now.checked_rem(segments.len()).unwrap_or(0);
        segments.rotate_left(first);
        for (id, segment) in segments {
            let Some(partition) = replicas.partition(id) else {
                continue;
            };
            replicas.check_segment(&partition, segment, Some(&throttle)).await;
            if partition.needs_healing() {
                replicas.shared().damage.suspect(id, None);
            }
            throttle.take(SEGMENT_BYTES);
        }
    }
}

impl ReplicaManager {
    /// Checks the batches of one segment, and rebuilds its indexes if they are wrong. Returns `None` if the disk fails.
    pub(super) async fn check_segment(
        &self,
        partition: &Arc<Partition>,
        segment: Offset,
        throttle: Option<&Throttle>,
    ) -> Option<()> {
        let Some(mut check) = partition.check_segment(segment) else {
            return Some(());
        };
        loop {
            while let Some(wait) = throttle.and_then(Throttle::wait) {
                sleep(wait).await;
            }
            let step = move |partition: &Partition| (partition.check_on(&mut check, STEP_BYTES), check);
            let (stepped, back) = self.on_disk_of(partition, step).await?;
            let (bytes, is_done) = stepped.ok()?;
            if let Some(throttle) = throttle {
                throttle.take(usize::try_from(bytes).unwrap_or(usize::MAX));
                self.shared().metrics.scrubbed_bytes.inc_by(bytes);
            }
            if is_done {
                return self.on_disk_of(partition, |partition| partition.on_checked(back)).await;
            }
            check = back;
        }
    }
}
