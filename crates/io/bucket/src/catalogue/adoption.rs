//! Lets a restored cluster delete the objects of the generations from which it was restored.

use std::time::Duration;

use futures::TryStreamExt;
use thiserror::Error;
use tier::points::{POINTS, SNAPSHOTS, adoption_name};
use tier::proto::{Adoption, Snapshot};
use types::TimestampMs;

use crate::{Bucket, BucketError, load};

/// A cluster counts as gone after this time without a point or a snapshot. A running one writes a snapshot each hour.
pub const ADOPTION_QUIET: Duration = Duration::from_secs(2 * 60 * 60);

/// Why a generation can't adopt its ancestors.
#[derive(Debug, Clone, Error)]
pub enum AdoptionError {
    /// The bucket fails.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The generation is unknown, or its cluster has just started.
    #[error("generation {0} has no metadata snapshot yet")]
    NoSnapshot(String),
    /// The generation has no ancestor.
    #[error("generation {0} wasn't restored from another one, so it has nothing to adopt")]
    NoAncestor(String),
    /// The cluster of an ancestor, or another cluster that was restored from it, may still run.
    #[error(
        "the cluster of generation {0} may still need these objects; \
         retry when the adopting cluster has outlived it by {hours} hours",
        hours = ADOPTION_QUIET.as_secs() / 3_600
    )]
    InUse(String),
}

/// Allows the sweeper of the generation `heir` to delete in all its ancestors, and returns their names. All times come
/// from the bucket's clock.
///
/// # Errors
/// See [`AdoptionError`]. Nothing was changed.
pub async fn adopt(bucket: &dyn Bucket, heir: &str) -> Result<Vec<String>, AdoptionError> {
    let last = last_writes(bucket, heir).await?;
    let (now, snapshot) = last.ok_or_else(|| AdoptionError::NoSnapshot(heir.to_owned()))?;
    let generations = load::<Snapshot>(bucket, &snapshot).await?.ancestors;
    if generations.is_empty() {
        return Err(AdoptionError::NoAncestor(heir.to_owned()));
    }
    for other in bucket.folders().await? {
        if other != heir
            && let Some((written, snapshot)) = last_writes(bucket, &other).await?
            && u128::try_from(now.0 - written.0).unwrap_or(0) < ADOPTION_QUIET.as_millis()
        {
            let used = load::<Snapshot>(bucket, &snapshot).await?.ancestors;
            if used.iter().chain([&other]).any(|used| generations.contains(used)) {
                return Err(AdoptionError::InUse(other));
            }
        }
    }
    let adoption = Adoption { generations };
    bucket.put(&adoption_name(heir), tier::encode(&adoption)).await?;
    Ok(adoption.generations)
}

/// The time of a generation's last point or snapshot, and the name of its last snapshot.
async fn last_writes(bucket: &dyn Bucket, generation: &str) -> Result<Option<(TimestampMs, String)>, BucketError> {
    let point = newest(bucket, generation, POINTS).await?;
    let snapshot = newest(bucket, generation, SNAPSHOTS).await?;
    Ok(snapshot.map(|(time, name)| (point.map_or(time, |(point, _)| point.max(time)), name)))
}

async fn newest(
    bucket: &dyn Bucket,
    generation: &str,
    kind: &str,
) -> Result<Option<(TimestampMs, String)>, BucketError> {
    let (mut listing, mut newest) = (bucket.list(&format!("{generation}/{kind}")), None);
    while let Some(object) = listing.try_next().await? {
        newest = newest.max(Some((object.modified, object.name)));
    }
    Ok(newest)
}
