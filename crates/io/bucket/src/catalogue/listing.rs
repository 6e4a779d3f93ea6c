//! Lists generations, their points, and the objects that a point needs.

use futures::{StreamExt, TryStreamExt, stream};
use tier::points::{POINTS, PointName};
use tier::proto::{Manifest, Point, Snapshot};
use types::TopicIdPartition;

use crate::{Bucket, BucketError, load};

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

/// An object that a restore to a point reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NeededObject {
    /// The object's full name.
    pub name: String,
    /// The size that a piece or a journal must have.
    pub size: Option<u64>,
    /// The partition of a manifest or a piece.
    pub partition: Option<TopicIdPartition>,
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

/// The snapshot, journals, manifests and pieces of a point. A missing snapshot or manifest is in the list, too, but not
/// the objects that it names.
///
/// # Errors
/// The bucket fails, or the snapshot or a manifest is damaged.
pub async fn needed_objects(bucket: &dyn Bucket, point: &Point) -> Result<Vec<NeededObject>, BucketError> {
    let mut needed = Vec::new();
    let mut add = |name, size, partition| needed.push(NeededObject { name, size, partition });
    add(point.snapshot.clone(), None, None);
    for journal in &point.journals {
        let size = journal.size_bytes.saturating_add(journal.trailer_bytes);
        add(journal.name.clone(), Some(size), None);
    }
    let mut used = empty_if_missing(load::<Snapshot>(bucket, &point.snapshot).await)?.manifests;
    used.retain(|marked| point.partition(marked.id()).is_some_and(|entry| entry.has_manifest));
    let mut manifests = stream::iter(used)
        .map(|marked| async move { (load::<Manifest>(bucket, &marked.name).await, marked) })
        .buffered(CONCURRENT_READS);
    while let Some((manifest, marked)) = manifests.next().await {
        let partition = Some(marked.id());
        add(marked.name, None, partition);
        for piece in empty_if_missing(manifest)?.pieces {
            add(
                piece.name,
                Some(piece.size_bytes.saturating_add(piece.trailer_bytes)),
                partition,
            );
        }
    }
    Ok(needed)
}

fn empty_if_missing<M: Default>(loaded: Result<M, BucketError>) -> Result<M, BucketError> {
    match loaded {
        Err(BucketError::Missing(_)) => Ok(M::default()),
        other => other,
    }
}
