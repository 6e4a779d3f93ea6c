//! Reads what the choice of a restore point depends on.

use config::BucketConfig;
use metadata::MetadataImage;
use tier::points::PointName;
use tier::proto::{Point, Snapshot};
use tier::restore::{Lineage, address};
use types::MetadataOffset;

use super::{check_point, generations, open_snapshot};
use crate::{Bucket, BucketError, load};

/// The generations that have points.
///
/// # Errors
/// The bucket fails.
pub async fn lineages(bucket: &dyn Bucket, config: &BucketConfig) -> Result<Vec<Lineage>, BucketError> {
    let mut all = Vec::new();
    for generation in generations(bucket).await? {
        let Some(last) = generation.points.last().cloned() else {
            continue;
        };
        let mut lineage = Lineage {
            points: generation.points,
            ..Lineage::default()
        };
        match read_origin(bucket, config, &last.name, &mut lineage).await {
            Err(error) if !error.is_loss() => return Err(error),
            // The other points must stay usable. With less known, the operator has to name a generation.
            _ => all.push(lineage),
        }
    }
    Ok(all)
}

/// The newest of `points` that has all its objects. They are ordered from the oldest.
///
/// A day has thousands of points, and neighbours share most objects. So the search doubles its steps, and then halves
/// them. It can miss a whole point between two that lack different objects.
///
/// # Errors
/// The bucket fails.
pub async fn newest_whole(bucket: &dyn Bucket, mut points: &[PointName]) -> Result<Option<PointName>, BucketError> {
    let (mut found, mut step) = (None, 1_usize);
    loop {
        let at = if found.is_some() {
            points.len() / 2
        } else {
            points.len().saturating_sub(step)
        };
        let (older, rest) = points.split_at(at);
        let Some((point, newer)) = rest.split_first() else {
            return Ok(found);
        };
        if is_whole(bucket, &point.name).await? {
            (found, points) = (Some(point.clone()), newer);
        } else {
            (step, points) = (step.saturating_mul(2), older);
        }
    }
}

async fn is_whole(bucket: &dyn Bucket, name: &str) -> Result<bool, BucketError> {
    let point = match load::<Point>(bucket, name).await {
        Err(error) if error.is_loss() => return Ok(false),
        loaded => loaded?,
    };
    let found = check_point(bucket, &point).await;
    found.failure.map_or(Ok(found.check.is_yes()), Err)
}

async fn read_origin(
    bucket: &dyn Bucket,
    config: &BucketConfig,
    name: &str,
    lineage: &mut Lineage,
) -> Result<(), BucketError> {
    let point: Point = load(bucket, name).await?;
    lineage.ancestors = point.ancestors;
    let snapshot: Snapshot = load(bucket, &point.snapshot).await?;
    let seal_key = config.seal_key.as_ref().map(|key| key.expose());
    if let Ok(batch) = open_snapshot(&point.snapshot, &snapshot, seal_key)
        && let Ok(image) = MetadataImage::from_snapshot(MetadataOffset(0), batch.records)
    {
        lineage.origin = image.restore().map(|restore| restore.point.clone());
        for broker in image.brokers() {
            let listeners = broker.listeners.iter().map(|it| (it.host.as_str(), it.port));
            lineage.brokers.push(address(listeners));
        }
    }
    Ok(())
}
