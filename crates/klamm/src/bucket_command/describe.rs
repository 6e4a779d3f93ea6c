//! `klamm bucket describe`: the generations, from one listing and each one's latest point.

use std::collections::BTreeMap;

use admin::words::or_dash;
use anyhow::Result;
use bucket::catalogue::PointName;
use bucket::{Bucket, load};
use chrono::{DateTime, SecondsFormat};
use config::BucketConfig;
use futures::TryStreamExt as _;
use serde::Serialize;
use terminal::output::{Output, note, table};
use tier::points::{SNAPSHOTS, kind_of};
use tier::proto::Point;
use tier::restore::began;
use types::TimestampMs;

use super::needs::needed_generations;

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
    /// The other generations that use objects of this one, or may do so.
    needed_by: Vec<String>,
    sizes: BTreeMap<String, Size>,
    /// Oldest first.
    points: Vec<ListedPoint>,
    #[serde(skip)]
    snapshots: Vec<(TimestampMs, String)>,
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
    add_needs(bucket, &mut generations).await?;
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

async fn add_needs(bucket: &dyn Bucket, generations: &mut [Generation]) -> Result<()> {
    let mut needs = Vec::new();
    for heir in &*generations {
        let needed = match needed_generations(bucket, &heir.snapshots).await {
            Err(error) if error.is_loss() => {
                note(&format!("warning: couldn't check what {} needs: {error}", heir.name));
                None
            }
            needed => needed?,
        };
        needs.push((heir.name.clone(), needed));
    }
    for generation in generations {
        for (heir, needed) in needs.iter().filter(|(heir, _)| *heir != generation.name) {
            let is_older = began(&generation.name) < began(heir);
            if needed
                .as_ref()
                .map_or(is_older, |names| names.contains(&generation.name))
            {
                generation.needed_by.push(heir.clone());
            }
        }
    }
    Ok(())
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
                if kind == SNAPSHOTS {
                    generation.snapshots.push((object.modified, object.name.clone()));
                }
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
        let needed_by =
            (!self.needed_by.is_empty()).then(|| format!("{} (keep this folder)", self.needed_by.join(", ")));
        let facts = [
            ("generation", Some(self.name.clone())),
            ("cluster id", self.cluster_id.clone()),
            ("restored from", self.restored_from.clone()),
            ("needed by", needed_by),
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
