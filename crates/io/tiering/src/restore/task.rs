//! The task that repeats the restore until no partition waits.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ::tier::points::is_restoring;
use ::tier::proto::Point;
use futures::FutureExt;
use replicas::{FaultSink, Partition};
use tokio::time::timeout;
use types::Backoff;

use super::replica::{RestoredReplica, Urgency};
use super::{room, wave};
use crate::Tier;
use crate::marks::PAUSE;

/// The subject of the findings about lost objects.
pub(super) const SUBJECT: &str = "the restore";
/// The pause after an attempt doubles up to this time. A lost object may be put back.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Ends when no partition of the cluster waits for its records.
pub(crate) async fn run(tier: Arc<Tier>, has_authorizer: bool, faults: FaultSink) {
    let (mut changes, mut backoff) = (tier.publisher.subscribe(), Backoff::new(PAUSE, PAUSE_MAX));
    // The publisher owns the sender, so waiting can't fail.
    let _ = changes.wait_for(|_| tier.image().cluster_id().is_some()).await;
    loop {
        let image = tier.image();
        let Some(restore) = image
            .restore()
            .filter(|restore| restore.is_unfinished || is_restoring(&image))
        else {
            return tier.report(SUBJECT, None);
        };
        if !image.acls().is_empty() && !has_authorizer {
            let reason = "the restored cluster has ACLs, which this broker wouldn't enforce: set authorizer.class.name";
            return faults.report(reason.to_owned());
        }
        let waiting =
            tier.replicas_that(|partition| partition.awaited_recovery().is_some_and(|(_, mark)| mark.is_restoring));
        if waiting.is_empty() {
            tier.report(SUBJECT, None);
            // A replica's log may be opened without a change of the metadata.
            let _ = timeout(PAUSE * 10, changes.changed()).await;
            continue;
        }
        attempt(&tier, &restore.point, waiting).await;
        let _ = timeout(backoff.next_pause(), tier.skips.agreed.notified()).await;
    }
}

/// Restores the partitions, and reports those that lack an object.
async fn attempt(tier: &Tier, name: &str, waiting: Vec<Arc<Partition>>) {
    let point: Point = match tier.until_answered(|| bucket::load(&*tier.bucket, name)).await {
        Ok(point) => point,
        Err(error) => {
            tracing::warn!(%error, hint = "put the object back, or restore an earlier point", "the restore point is lost");
            return tier.report(SUBJECT, Some(format!("{SUBJECT} waits, because {error}")));
        }
    };
    let too_large = room::too_large(tier).await;
    let mut waves: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for partition in waiting {
        if let Some(mut replica) = RestoredReplica::new(tier, partition, &point) {
            if too_large.contains(&replica.partition.id()) {
                replica.leave_pieces();
            }
            waves.entry(replica.urgency()).or_default().push(replica);
        }
    }
    for (urgency, mut replicas) in waves {
        // A wave's partitions lead together, and a kill loses the work of one wave.
        let size = if urgency == Urgency::Large {
            wave::AT_ONCE
        } else {
            usize::MAX
        };
        while !replicas.is_empty() {
            if urgency == Urgency::Large {
                tracing::warn!(
                    partition_count = replicas.len(),
                    hint = "to serve ordinary topics at once, empty the disks and append ,lazy to klamm.bucket.restore",
                    "large partitions are offline until they are downloaded"
                );
            }
            let later = replicas.split_off(size.min(replicas.len()));
            wave::restore(tier, &point, std::mem::replace(&mut replicas, later)).await;
            tier.report_stopped();
            if tier.skips.agreed.notified().now_or_never().is_some() {
                // The operator waits, so the next attempt begins at once.
                return tier.skips.agreed.notify_one();
            }
        }
    }
}
