//! `klamm bucket describe`: the generations, from one listing and each one's latest point.

use std::collections::BTreeMap;

use admin::output::{Output, note, or_dash, table};
use anyhow::Result;
use bucket::catalogue::PointName;
use bucket::{Bucket, load};
use chrono::{DateTime, SecondsFormat};
use config::BucketConfig;
use futures::TryStreamExt as _;
use serde::Serialize;
use tier::points::kind_of;
use tier::proto::Point;
use types::TimestampMs;

#[derive(Debug, Serialize)]
struct Description {
    url: String,
    /// The one with the latest point is last.
    generations: Vec<Generation>,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Generation {
    name: String,
    cluster_id: Option<String>,
    restored_from: Option<String>,
    sizes: BTreeMap<String, Size>,
    /// Oldest first.
    points: Vec<ListedPoint>,
}

/// The objects of one kind.
#[derive(Debug, Default, Serialize)]
struct Size {
    objects: u64,
    bytes: u64,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ListedPoint {
    time: String,
    time_ms: i64,
    complete: bool,
}

pub(super) async fn describe(
    bucket: &dyn Bucket,
    config: &BucketConfig,
    has_points: bool,
    output: &Output,
) -> Result<()> {
    let mut generations = Vec::new();
    for name in bucket.folders().await? {
        generations.push(Generation::read(bucket, name).await?);
    }
    generations.retain(|generation| !generation.sizes.is_empty());
    generations.sort_by_key(|generation| generation.points.last().map(|point| point.time_ms));
    let url = config.url.to_string();
    output.write(&Description { url, generations }, |Description { url, generations }| {
        if generations.is_empty() {
            return format!("no cluster has written to {url}");
        }
        let texts: Vec<_> = generations
            .iter()
            .map(|generation| generation.text(has_points))
            .collect();
        texts.join("\n\n") + "\n\nThis is only a listing. `klamm bucket check` tells whether a point can be restored."
    })
}

impl Generation {
    async fn read(bucket: &dyn Bucket, name: String) -> Result<Self> {
        let (mut listing, mut points) = (bucket.list(&name), Vec::new());
        let mut generation = Self {
            name,
            ..Self::default()
        };
        while let Some(object) = listing.try_next().await? {
            points.extend(PointName::parse(&object.name));
            if let Some(kind) = kind_of(&object.name) {
                let size = generation.sizes.entry(kind.to_owned()).or_default();
                size.objects += 1;
                size.bytes += object.size;
            }
        }
        points.sort_unstable();
        if let Some(latest) = points.last() {
            match load::<Point>(bucket, &latest.name).await {
                Ok(mut point) => {
                    generation.cluster_id = Some(point.cluster_id);
                    generation.restored_from = point.ancestors.pop();
                }
                // The list of the earlier points is what the operator needs now.
                Err(error) => note(&format!("warning: {error}")),
            }
        }
        generation.points.extend(points.iter().map(|point| ListedPoint {
            time: time_text(point.time),
            time_ms: point.time.0,
            complete: point.is_complete,
        }));
        Ok(generation)
    }

    fn text(&self, has_points: bool) -> String {
        let facts = [
            ("generation", Some(self.name.clone())),
            ("cluster id", self.cluster_id.clone()),
            ("restored from", self.restored_from.clone()),
            ("oldest point", self.points.first().map(ListedPoint::text)),
            ("latest point", self.points.last().map(ListedPoint::text)),
        ];
        let mut parts = vec![
            facts
                .map(|(name, value)| format!("{name:15}{}", or_dash(value)))
                .join("\n"),
        ];
        let row = |(kind, size): (&String, &Size)| [kind.clone(), size.objects.to_string(), size.bytes.to_string()];
        parts.push(table(&["KIND", "OBJECTS", "BYTES"], self.sizes.iter().map(row)));
        if has_points {
            parts.push(table(&["POINT"], self.points.iter().map(|point| [point.text()])));
        }
        parts.join("\n\n")
    }
}

impl ListedPoint {
    fn text(&self) -> String {
        format!("{}{}", self.time, if self.complete { "" } else { " (incomplete)" })
    }
}

/// A time as `klamm.bucket.restore` takes it.
pub(super) fn time_text(time: TimestampMs) -> String {
    let date = DateTime::from_timestamp_millis(time.0);
    date.map_or_else(
        || time.0.to_string(),
        |date| date.to_rfc3339_opts(SecondsFormat::Millis, true),
    )
}
