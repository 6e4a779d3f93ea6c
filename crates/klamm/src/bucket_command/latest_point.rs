//! Checks that the objects of the latest restore point exist with their sizes, and that the seal key opens it.

use admin::output::or_dash;
use anyhow::{Result, bail, ensure};
use bucket::catalogue::{self, PointName};
use bucket::{Bucket, load};
use config::BucketConfig;
use config::security::Secret;
use metadata::MetadataImage;
use serde::Serialize;
use tier::proto::{Point, Snapshot};
use types::TopicIdPartition;

use super::describe::time_text;

/// An object that a restore would miss.
#[derive(Debug, Serialize)]
pub(super) struct LostObject {
    name: String,
    problem: String,
    partition: Option<String>,
}

impl LostObject {
    pub(super) fn row(&self) -> [String; 3] {
        [
            self.name.clone(),
            self.problem.clone(),
            or_dash(self.partition.as_ref()),
        ]
    }
}

/// Returns a line about the point, and adds its lost objects to `lost`.
pub(super) async fn check_latest_point(
    bucket: &dyn Bucket,
    config: &BucketConfig,
    generation: Option<&str>,
    lost: &mut Vec<LostObject>,
) -> Result<String> {
    let latest = match (latest(bucket, generation).await?, generation) {
        (Some(latest), _) => latest,
        (None, Some(name)) => bail!("generation {name} has no restore point: see `klamm bucket describe`"),
        (None, None) => return Ok("none: a running cluster makes points with klamm.bucket.copy=true".to_owned()),
    };
    let point: Point = load(bucket, &latest.name).await?;
    let found = catalogue::check_point(bucket, &point).await;
    found.failure.map_or(Ok(()), Err)?;
    let (count, time) = (found.needed.len(), time_text(latest.time));
    let image = image_of(bucket, config, &point).await;
    for (object, error) in found.lost {
        lost.push(LostObject {
            name: object.name().to_owned(),
            problem: match error {
                bucket::BucketError::Damaged { reason, .. } => reason,
                _ => "missing".to_owned(),
            },
            partition: object
                .partition()
                .and_then(|id| partition_name(image.as_ref().ok()?, id)),
        });
    }
    lost.sort_by(|a, b| a.name.cmp(&b.name));
    ensure!(
        lost.is_empty(),
        "the point of {time} lacks {} of its {count} objects: put them back from the bucket's versions, or restore another time",
        lost.len()
    );
    image?;
    let state = if latest.is_complete { "" } else { ", incomplete" };
    Ok(format!("{time}{state}: all {count} objects are there"))
}

/// The latest complete point, or else the latest one.
async fn latest(bucket: &dyn Bucket, generation: Option<&str>) -> Result<Option<PointName>> {
    let points = match generation {
        Some(name) => catalogue::points(bucket, name).await?,
        None => catalogue::generations(bucket)
            .await?
            .pop()
            .map(|last| last.points)
            .unwrap_or_default(),
    };
    Ok(points.into_iter().max_by_key(|point| point.is_complete))
}

async fn image_of(bucket: &dyn Bucket, config: &BucketConfig, point: &Point) -> Result<MetadataImage> {
    let snapshot: Snapshot = load(bucket, &point.snapshot).await?;
    let batch = catalogue::open_snapshot(&point.snapshot, &snapshot, config.seal_key.as_ref().map(Secret::expose))?;
    let mut image = MetadataImage::new();
    image.replay_all(&batch.records)?;
    Ok(image)
}

fn partition_name(image: &MetadataImage, id: TopicIdPartition) -> Option<String> {
    Some(format!("{}-{}", image.topic_by_id(id.topic_id)?.name, id.partition))
}
