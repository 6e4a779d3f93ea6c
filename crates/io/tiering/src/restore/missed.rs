//! Shows that a cluster has started empty although it was to restore, as after a typo in the bucket's prefix.

use std::sync::Arc;
use std::time::Duration;

use ::tier::restore::began;
use bucket::BucketError;
use bucket::catalogue::points;
use config::RestoreChoice;
use tokio::time::sleep;

use crate::Tier;

const SUBJECT: &str = "a missed restore";
const PAUSE: Duration = Duration::from_secs(60);

/// Ends when the bucket has no points of an older, unrelated cluster.
pub(crate) async fn report_missed(tier: Arc<Tier>) {
    if !matches!(tier.config.restore, Some(RestoreChoice::Point { .. })) {
        return;
    }
    let mut changes = tier.publisher.subscribe();
    // The publisher owns the sender, so waiting can't fail.
    let _ = changes.wait_for(|_| tier.image().bucket().is_some()).await;
    loop {
        // The other tasks report a bucket that fails.
        if let Ok(found) = missed_generation(&tier).await {
            let Some(generation) = found else {
                return tier.report(SUBJECT, None);
            };
            let reason = format!(
                "this cluster has started empty, but {} has restore points of the older generation {generation}. To \
                 restore them, start empty nodes with klamm.bucket.restore=latest@{generation}. To keep this cluster, \
                 append ,ignore={generation} to that setting",
                tier.config.url
            );
            tracing::warn!(reason, "the cluster wasn't restored from its bucket");
            tier.report(SUBJECT, Some(reason));
        }
        sleep(PAUSE).await;
    }
}

async fn missed_generation(tier: &Tier) -> Result<Option<String>, BucketError> {
    let image = tier.image();
    let Some(own) = image.bucket().filter(|own| own.restore.is_none()) else {
        return Ok(None);
    };
    let mut older = tier.bucket.folders().await?;
    older.retain(|name| began(name) < began(&own.generation));
    older.retain(|name| !own.ancestors.contains(name) && !tier.config.restore_options.ignored.contains(name));
    older.sort_by_key(|name| began(name));
    while let Some(name) = older.pop() {
        if !points(&*tier.bucket, &name).await?.is_empty() {
            return Ok(Some(name));
        }
    }
    Ok(None)
}
