//! Checks that the objects of the latest restore point exist with their sizes, and that the seal key opens it.

use std::collections::{BTreeMap, BTreeSet};

use admin::output::or_dash;
use anyhow::{Result, bail, ensure};
use bucket::catalogue::{self, NeededObject, PointName};
use bucket::{Bucket, load};
use config::BucketConfig;
use config::security::Secret;
use futures::TryStreamExt as _;
use metadata::MetadataImage;
use serde::Serialize;
use tier::points::generation_of;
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
    let needed = catalogue::needed_objects(bucket, &point).await?;
    let (count, time) = (needed.len(), time_text(latest.time));
    let image = image_of(bucket, config, &point).await;
    for (object, problem) in problems(bucket, needed).await? {
        lost.push(LostObject {
            name: object.name,
            problem,
            partition: object.partition.and_then(|id| partition_name(image.as_ref().ok()?, id)),
        });
    }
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

/// Compares the needed objects with the listings of their generations.
async fn problems(bucket: &dyn Bucket, needed: Vec<NeededObject>) -> Result<Vec<(NeededObject, String)>> {
    let generations: BTreeSet<_> = needed
        .iter()
        .map(|object| generation_of(&object.name).to_owned())
        .collect();
    let mut unseen: BTreeMap<_, _> = needed.into_iter().map(|object| (object.name.clone(), object)).collect();
    let mut problems = Vec::new();
    for generation in generations {
        let mut listing = bucket.list(&generation);
        while let Some(listed) = listing.try_next().await? {
            if let Some(object) = unseen.remove(&listed.name)
                && let Some(size) = object.size.filter(|size| *size != listed.size)
            {
                problems.push((object, format!("{} bytes instead of {size}", listed.size)));
            }
        }
    }
    problems.extend(unseen.into_values().map(|object| (object, "missing".to_owned())));
    Ok(problems)
}
