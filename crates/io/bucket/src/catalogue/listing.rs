//! Lists generations and their points.

use futures::TryStreamExt;
use tier::points::{POINTS, PointName};

use crate::{Bucket, BucketError};

/// Small objects are read this many at a time.
pub(super) const CONCURRENT_READS: usize = 16;

/// The folder in which one cluster writes, or wrote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Generation {
    /// The folder's name.
    pub name: String,
    /// Oldest first. A cluster without `klamm.bucket.copy` has none.
    pub points: Vec<PointName>,
}

/// All generations, ordered by the time of their latest point.
///
/// # Errors
/// The bucket can't be listed.
pub async fn generations(bucket: &dyn Bucket) -> Result<Vec<Generation>, BucketError> {
    let mut found = Vec::new();
    for name in bucket.folders().await? {
        let points = points(bucket, &name).await?;
        found.push(Generation { name, points });
    }
    found.sort_by_cached_key(|found| (found.points.last().map(|point| point.time), found.name.clone()));
    Ok(found)
}

/// The points of a generation, oldest first. `load::<Point>` reads one.
///
/// # Errors
/// The bucket can't be listed.
pub async fn points(bucket: &dyn Bucket, generation: &str) -> Result<Vec<PointName>, BucketError> {
    let (mut listing, mut points) = (bucket.list(&format!("{generation}/{POINTS}")), Vec::new());
    while let Some(object) = listing.try_next().await? {
        points.extend(PointName::parse(&object.name));
    }
    points.sort_unstable();
    Ok(points)
}
