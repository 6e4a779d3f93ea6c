//! Reads restore points for the controller.
//!
//! RESTORE-5: a new cluster starts empty only if the bucket has no points, or with `klamm.bucket.restore=none`.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bucket::catalogue::{generations, open_snapshot};
use bucket::{Bucket, BucketError, load};
use config::{BucketConfig, RestoreChoice, ServerConfig};
use controller::{RestorePoint, RestoreSource};
use metadata::MetadataImage;
use metadata::levels::Release;
use metadata::proto::{RestoreRequest, RestoredLog};
use parking_lot::Mutex;
use tier::proto::{Point, Snapshot};
use tier::restore::{Lineage, choose_point, describe};
use tokio::time::Instant;
use types::{Clock, ClusterId, MetadataOffset, TimestampMs};

use crate::environment::NodeEnvironment;

/// After a refusal, the bucket isn't asked again for this time. The founder asks twice a second.
const REFUSAL_LASTS: Duration = Duration::from_secs(3);

#[derive(Debug)]
struct BucketPoints {
    bucket: Arc<dyn Bucket>,
    config: BucketConfig,
    has_authorizer: bool,
    release: Release,
    clock: Arc<dyn Clock>,
    refusal: Mutex<Option<(Instant, String)>>,
}

/// `None` if the node has no bucket.
pub(crate) fn restore_source(config: &ServerConfig, environment: &NodeEnvironment) -> Option<Arc<dyn RestoreSource>> {
    Some(Arc::new(BucketPoints {
        bucket: environment.bucket.clone()?,
        config: config.bucket.clone()?,
        has_authorizer: environment.security.authorizer().is_some(),
        release: environment.release.clone(),
        clock: Arc::clone(&environment.clock),
        refusal: Mutex::default(),
    }))
}

#[async_trait]
impl RestoreSource for BucketPoints {
    async fn choose(&self) -> Result<Option<RestorePoint>, String> {
        if self.config.restore == Some(RestoreChoice::Empty) {
            return Ok(None);
        }
        let refusal = self.refusal.lock().clone();
        if let Some((_, reason)) = refusal.filter(|(at, _)| at.elapsed() < REFUSAL_LASTS) {
            return Err(reason);
        }
        let chosen = self.choose_anew().await;
        chosen.inspect_err(|reason| *self.refusal.lock() = Some((Instant::now(), reason.clone())))
    }

    async fn load(&self, name: &str) -> Result<RestorePoint, String> {
        let read = self.read(name).await;
        read.map_err(|error| format!("the point {name} can't be restored: {error}"))
    }
}

impl BucketPoints {
    async fn choose_anew(&self) -> Result<Option<RestorePoint>, String> {
        let url = &self.config.url;
        let all = self.lineages().await.map_err(|error| {
            format!(
                "no cluster yet: {url} may have restore points, but {error}. Run `klamm bucket check`, or set \
                 klamm.bucket.restore=none to start empty"
            )
        })?;
        match &self.config.restore {
            Some(RestoreChoice::Point {
                until: None,
                generation: None,
            }) if all.is_empty() => {
                tracing::warn!(%url, effect = "the cluster starts empty", "the bucket has no restore point");
                Ok(None)
            }
            Some(RestoreChoice::Point { until, generation }) => {
                let point = choose_point(&all, *until, generation.as_deref()).map_err(|error| error.to_string())?;
                self.load(&point.name).await.map(Some)
            }
            _ if all.is_empty() => Ok(None),
            _ => Err(format!(
                "no cluster yet: the controllers are blank, but {url} has restore points of {}. Set \
                 klamm.bucket.restore to latest, to a time, or to none for an empty cluster, and restart the nodes",
                describe(&all)
            )),
        }
    }

    /// The generations that have points.
    async fn lineages(&self) -> Result<Vec<Lineage>, BucketError> {
        let mut all = Vec::new();
        for generation in generations(&*self.bucket).await? {
            let points = generation.points;
            let Some(last) = points.last() else { continue };
            let ancestors = match load::<Point>(&*self.bucket, &last.name).await {
                // The other points must stay usable. Without ancestors, the operator has to name a generation.
                Err(BucketError::Missing(_) | BucketError::Damaged { .. }) => Vec::new(),
                point => point?.ancestors,
            };
            all.push(Lineage { points, ancestors });
        }
        Ok(all)
    }

    async fn read(&self, name: &str) -> Result<RestorePoint, Box<dyn std::error::Error + Send + Sync>> {
        let point: Point = load(&*self.bucket, name).await?;
        let snapshot: Snapshot = load(&*self.bucket, &point.snapshot).await?;
        let generation_count = self.bucket.folders().await?.len().try_into()?;
        let seal_key = self.config.seal_key.as_ref().map(|key| key.expose());
        let records = open_snapshot(&point.snapshot, &snapshot, seal_key)?.records;
        let lost = MetadataImage::from_snapshot(MetadataOffset(0), records.iter().cloned())?;
        self.release.check(lost.level())?;
        if !lost.acls().is_empty() && !self.has_authorizer {
            return Err("it has ACLs, which this node wouldn't enforce: set authorizer.class.name on all nodes".into());
        }
        let with_replicas = lost
            .brokers()
            .filter(|broker| lost.partitions_of(broker.id).next().is_some());
        let broker_count = self.config.restore_brokers.unwrap_or(with_replicas.count().max(1));
        Ok(RestorePoint {
            cluster_id: ClusterId(point.cluster_id.clone()),
            time: RestoreChoice::time_text(TimestampMs(point.time_ms)),
            read_ms: self.clock.now().0.max(point.time_ms).unsigned_abs(),
            broker_count,
            request: RestoreRequest {
                point: name.to_owned(),
                snapshot: records,
                generation_count,
                logs: logs_of(&point),
                is_incomplete: !point.is_complete,
                ..RestoreRequest::default()
            },
            omitted_users: snapshot.omitted_users,
            omitted_secrets: snapshot.omitted_secrets,
            stale_partitions: stale_partitions(&point, &lost),
        })
    }
}

fn logs_of(point: &Point) -> Vec<RestoredLog> {
    let logs = point.partitions.iter().map(|entry| RestoredLog {
        partition: Some(entry.id().into()),
        start_offset: entry.start_offset,
        end_offset: entry.end_offset,
        has_manifest: entry.has_manifest,
    });
    logs.collect()
}

fn stale_partitions(point: &Point, lost: &MetadataImage) -> Vec<String> {
    let stale = point.partitions.iter().filter(|entry| entry.is_stale);
    let names = stale.filter_map(|entry| {
        Some(format!(
            "{}-{}",
            lost.topic_by_id(entry.id().topic_id)?.name,
            entry.index
        ))
    });
    names.collect()
}
