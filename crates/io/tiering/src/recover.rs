//! Gives an elected replica a new log if it lacks tiered records, or has others (TIER-2). That happens only after an
//! unclean election, or after a power cut of all replicas.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ::tier::proto::Manifest;
use bucket::BucketError;
use metadata::proto::TierMark;
use replicas::Partition;
use tokio::time::sleep;
use types::Offset;

use super::local_retention::check_piece;
use super::rounds::Stop;
use super::{Tier, gaps};

/// The shortest time between two looks at all replicas.
const PAUSE: Duration = Duration::from_millis(200);

pub(super) async fn run(tier: Arc<Tier>) {
    let mut changes = tier.publisher.subscribe();
    let any_recovery = &tier.replicas.shared().any_recovery;
    let _ = changes.wait_for(|_| any_recovery.load(Ordering::Acquire)).await;
    loop {
        let image = tier.image();
        let waiting = tier.replicas_that(|partition| {
            let known = image.partition(partition.id());
            !partition.gauges().is_leader
                && known.is_some_and(|known| known.leader == Some(tier.replicas.shared().local))
                && partition.awaited_recovery().is_some_and(|(_, mark)| !mark.is_restoring)
        });
        drop(image);
        let is_idle = waiting.is_empty();
        let restarted = tier
            .round("a new leader", waiting, |partition| restart(&tier, partition))
            .await;
        if is_idle {
            // The publisher owns the sender, so this can't fail.
            let _ = changes.changed().await;
        } else {
            tier.replicas.finish_recovery(&restarted).await;
        }
        sleep(PAUSE).await;
    }
}

pub(super) async fn restart(tier: &Tier, partition: Arc<Partition>) -> Result<Arc<Partition>, Stop> {
    let (epoch, mark) = partition.awaited_recovery().ok_or(Stop::Overtaken)?;
    if bugs::is_planted(bugs::Bug::TierElectionNeedsBucket) {
        tier.manifest_of(&partition, &mark).await?;
    }
    if !partition.lacks_tiered_records() {
        return Ok(partition);
    }
    let manifest = match covering_manifest(tier, &partition, &mark).await {
        Err(error) if error.is_loss() => Arc::default(),
        loaded => loaded?,
    };
    if !tier.replicas.may_discard(&partition, &manifest) {
        return Err(Stop::Overtaken);
    }
    let end = Offset(mark.tiered_end);
    tracing::warn!(topic = %partition.topic(), partition = %partition.id().partition, log_end_offset = %partition.log_end().1,
        tiered_end_offset = %end, effect = "its log continues after them", "the elected replica lacks records that the bucket has");
    let producers = (manifest.end() == Some(end)).then(|| manifest.producers.clone());
    let work = move |partition: &Partition| partition.restart_for_recovery(epoch, end, &producers.unwrap_or_default());
    tier.with_log(&partition, work).await?;
    Ok(partition)
}

/// The manifest, after the pieces with the replica's committed offsets were checked. It may have the last good copy.
async fn covering_manifest(tier: &Tier, partition: &Partition, mark: &TierMark) -> Result<Arc<Manifest>, BucketError> {
    let (manifest, status) = (tier.manifest_of(partition, mark).await?, partition.tier_status());
    gaps::check(
        &manifest,
        status.local_start.max(status.log_start)..status.high_watermark,
    )?;
    for piece in &manifest.pieces {
        if piece.end_offset > status.local_start.0 && piece.start_offset < status.high_watermark.0 {
            check_piece(tier, partition, piece).await?;
        }
    }
    Ok(manifest)
}
