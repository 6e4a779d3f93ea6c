//! Reads restore points for the controller.
//!
//! RESTORE-5: a new cluster starts empty only if the bucket has no points, or with `klamm.bucket.restore=none`.
//! RESTORE-7: a restore begins only if its point has all objects with their sizes, or with the option `partial`.
//! It also waits for a first user, if no administrator could log in afterwards.
//! RESTORE-9: the newest point's requests of `klamm erase` also apply to an older point.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bucket::catalogue::{PointName, check_point, lineages, newest_whole, open_snapshot};
use bucket::{Bucket, BucketError, load};
use config::{BucketConfig, RestoreChoice, ServerConfig};
use controller::{RestorePoint, RestoreSource};
use futures::TryStreamExt;
use login::NodeSecurity;
use metadata::MetadataImage;
use metadata::levels::Release;
use metadata::lockout::locked_out_admin;
use metadata::proto::{RestoreRequest, RestoredLog};
use parking_lot::Mutex;
use tier::points::generation_of;
use tier::proto::{Point, Snapshot};
use tier::restore::{Lineage, address, choose_point, continuations, describe, heirs, may_begin};
use tokio::time::Instant;
use types::{Clock, ClusterId, LeaderEpoch, LogPosition, MetadataOffset, Offset, TimestampMs, TopicIdPartition};

use crate::addresses::advertised_listeners;
use crate::environment::NodeEnvironment;

/// After a refusal, the bucket isn't asked again for this time, or for as long as the attempt took. The founder asks twice
/// a second.
const REFUSAL_LASTS: Duration = Duration::from_secs(3);
/// So many of a generation's newest points are tried for its requests of `klamm erase`. A day has thousands.
const LATER_POINTS_MAX: usize = 16;

#[derive(Debug)]
struct BucketPoints {
    bucket: Arc<dyn Bucket>,
    config: BucketConfig,
    /// What this node advertises as a broker.
    address: String,
    node: ServerConfig,
    security: Arc<NodeSecurity>,
    release: Release,
    clock: Arc<dyn Clock>,
    /// The last refusal, and when it ends.
    refusal: Mutex<Option<(Instant, String)>>,
}

/// `None` if the node has no bucket.
pub(crate) fn restore_source(config: &ServerConfig, environment: &NodeEnvironment) -> Option<Arc<dyn RestoreSource>> {
    let listeners = advertised_listeners(config, &environment.host_name);
    Some(Arc::new(BucketPoints {
        bucket: environment.bucket.clone()?,
        config: config.bucket.clone()?,
        address: address(
            listeners
                .iter()
                .map(|it| (it.host.as_str(), u16::try_from(it.port).unwrap_or(0))),
        ),
        node: config.clone(),
        security: Arc::clone(&environment.security),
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
        if let Some((_, reason)) = refusal.filter(|(end, _)| Instant::now() < *end) {
            return Err(reason);
        }
        let began = Instant::now();
        let chosen = self.choose_anew().await;
        let end = Instant::now() + REFUSAL_LASTS.max(began.elapsed());
        chosen.inspect_err(|reason| *self.refusal.lock() = Some((end, reason.clone())))
    }

    async fn load(&self, name: &str) -> Result<RestorePoint, String> {
        let read = self.read(name).await;
        read.map_err(|error| format!("the point {name} can't be restored: {error}"))
    }
}

impl BucketPoints {
    async fn choose_anew(&self) -> Result<Option<RestorePoint>, String> {
        let (url, options) = (&self.config.url, &self.config.restore_options);
        let all = lineages(&*self.bucket, &self.config).await;
        let all = all.map_err(|error| self.unreadable(&error))?;
        match &self.config.restore {
            Some(RestoreChoice::Point {
                until: None,
                generation: None,
            }) if all.is_empty() => self.check_empty_start().await.map(|()| None),
            Some(RestoreChoice::Point { until, generation }) => {
                let point =
                    choose_point(&all, *until, generation.as_deref(), options).map_err(|error| error.to_string())?;
                let left_out = heirs(&all, point, &self.address, options).map_err(|error| error.to_string())?;
                self.check(&all, point).await?;
                let loaded = self.load(&point.name).await?;
                warn_of_guesses(&all, point, *until, generation.is_some());
                if !left_out.is_empty() {
                    tracing::warn!(
                        point = point.name,
                        left_out = describe(left_out),
                        hint = "unless these are test copies, empty the disks and set klamm.bucket.restore=latest@GENERATION",
                        "the restore leaves out newer points of clusters that were restored earlier"
                    );
                }
                Ok(Some(loaded))
            }
            _ if all.is_empty() => Ok(None),
            _ => Err(format!(
                "no cluster yet: the controllers are empty, but {url} has restore points of {}. Set \
                 klamm.bucket.restore to latest, to a time, or to none for an empty cluster, and restart the nodes",
                describe(&all)
            )),
        }
    }

    fn unreadable(&self, error: &BucketError) -> String {
        format!(
            "no cluster yet: {} may have restore points, but {error}. Run `klamm bucket check`, or set \
             klamm.bucket.restore=none to start empty",
            self.config.url
        )
    }

    /// Whether `latest` may start an empty cluster beside a bucket without points.
    async fn check_empty_start(&self) -> Result<(), String> {
        let url = &self.config.url;
        let objection = if self.config.restore_options.strict {
            "klamm.bucket.restore is strict".to_owned()
        } else if let Some(name) = self.any_piece().await.map_err(|error| self.unreadable(&error))? {
            format!("it has records such as {name}, which can't be restored without a point")
        } else {
            tracing::warn!(%url, effect = "the cluster starts empty",
                hint = "if a restore was meant, correct klamm.bucket.url and empty the disks; with latest,strict the nodes wait",
                "the bucket has no restore point");
            return Ok(());
        };
        Err(format!(
            "no cluster yet: {url} has no restore point, and {objection}. Check klamm.bucket.url, or set \
             klamm.bucket.restore=none to start empty"
        ))
    }

    async fn any_piece(&self) -> Result<Option<String>, BucketError> {
        for generation in self.bucket.folders().await? {
            let mut listing = self.bucket.list(&format!("{generation}/pieces"));
            if let Some(piece) = listing.try_next().await? {
                return Ok(Some(piece.name));
            }
        }
        Ok(None)
    }

    /// RESTORE-7. The error names an earlier point that is whole.
    async fn check(&self, all: &[Lineage], chosen: &PointName) -> Result<(), String> {
        let (fault, last_resort) = match load::<Point>(&*self.bucket, &chosen.name).await {
            Err(error) if error.is_loss() => (error.to_string(), ""),
            loaded => {
                let point = loaded.map_err(|error| self.unreadable(&error))?;
                let found = check_point(&*self.bucket, &point).await;
                if may_begin(&found.check, &self.config.restore_options) {
                    return Ok(());
                } else if let Some(error) = &found.failure {
                    return Err(self.unreadable(error));
                }
                let has_metadata = found.lost.iter().all(|(object, _)| object.name() != point.snapshot);
                let partial = ". To restore what is left of this point, append ,partial to klamm.bucket.restore";
                (found.check.to_string(), if has_metadata { partial } else { "" })
            }
        };
        let generation = generation_of(&chosen.name);
        let own = all.iter().find(|one| one.name() == generation);
        let mut earlier = own.map(|one| one.points.clone()).unwrap_or_default();
        earlier.retain(|point| point.is_complete && point < chosen);
        let whole = match newest_whole(&*self.bucket, &earlier).await {
            Ok(Some(point)) => format!(
                "For the newest whole point, set klamm.bucket.restore={}@{generation} and restart the nodes",
                RestoreChoice::time_text(point.time)
            ),
            Ok(None) => "No earlier point was found whole".to_owned(),
            Err(error) => format!("The earlier points couldn't be checked, because {error}"),
        };
        Err(format!(
            "no cluster yet: the restore point of {} in generation {generation} isn't whole: {fault}. The restore \
             begins when the objects are back. {whole}{last_resort}",
            RestoreChoice::time_text(chosen.time)
        ))
    }

    /// The last metadata of the point's cluster, and of those that have continued it (RESTORE-9).
    async fn newest_images(&self, name: &str) -> Result<Vec<MetadataImage>, Box<dyn std::error::Error + Send + Sync>> {
        let (all, mut images) = (lineages(&*self.bucket, &self.config).await?, Vec::new());
        let seal_key = self.config.seal_key.as_ref().map(|key| key.expose());
        for lineage in continuations(&all, name, &self.config.restore_options) {
            let later = lineage.points.rsplit(|point| point.name == name).next();
            for newest in later.unwrap_or_default().iter().rev().take(LATER_POINTS_MAX) {
                let opened = match self.snapshot_of(&newest.name).await {
                    Err(error) if !error.is_loss() => return Err(error.into()),
                    Err(error) => Err(error.to_string()),
                    Ok((name, snapshot)) => {
                        open_snapshot(&name, &snapshot, seal_key).map_err(|error| error.to_string())
                    }
                };
                let image = opened.and_then(|batch| {
                    MetadataImage::from_snapshot(MetadataOffset(0), batch.records).map_err(|error| error.to_string())
                });
                match image {
                    Ok(image) => {
                        images.push(image);
                        break;
                    }
                    Err(reason) => tracing::warn!(
                        point = newest.name,
                        reason,
                        hint = "repeat the requests of `klamm erase` from that time",
                        "the restore can't read a later point"
                    ),
                }
            }
        }
        Ok(images)
    }

    async fn snapshot_of(&self, point: &str) -> Result<(String, Snapshot), BucketError> {
        let point: Point = load(&*self.bucket, point).await?;
        let snapshot = load(&*self.bucket, &point.snapshot).await?;
        Ok((point.snapshot, snapshot))
    }

    async fn read(&self, name: &str) -> Result<RestorePoint, Box<dyn std::error::Error + Send + Sync>> {
        let point: Point = load(&*self.bucket, name).await?;
        let snapshot: Snapshot = load(&*self.bucket, &point.snapshot).await?;
        let generation_count = self.bucket.folders().await?.len().try_into()?;
        let seal_key = self.config.seal_key.as_ref().map(|key| key.expose());
        let mut records = open_snapshot(&point.snapshot, &snapshot, seal_key)?.records;
        let lost = MetadataImage::from_snapshot(MetadataOffset(0), records.iter().cloned())?;
        // The restore raises an old level.
        self.release.check(lost.level().max(self.release.oldest))?;
        let newer = self.newest_images(name).await?;
        records.extend(lost.later_erasures(&newer, |id| end_in(&point, &lost, id)));
        let authorizer = self.security.authorizer();
        if !lost.acls().is_empty() && authorizer.is_none() {
            return Err("it has ACLs, which this node wouldn't enforce: set authorizer.class.name on all nodes".into());
        }
        if let Some(admin) = locked_out_admin(&lost, &snapshot.omitted_users, &self.node, authorizer) {
            let reason = format!(
                "it was written without klamm.bucket.seal.key, so it has no SCRAM users, and {admin} couldn't log in. \
                 Add an administrator on all controllers, with a mechanism of your listeners, and restart them: \
                 klamm.bootstrap.scram=SCRAM-SHA-512=[name={admin},password=PASSWORD]"
            );
            return Err(reason.into());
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
                downloads: !self.config.restore_options.lazy,
                ..RestoreRequest::default()
            },
            omitted_users: snapshot.omitted_users,
            omitted_secrets: snapshot.omitted_secrets,
            stale_partitions: stale_partitions(&point, &lost),
        })
    }
}

/// Says what the choice of `point` has assumed.
fn warn_of_guesses(all: &[Lineage], point: &PointName, until: Option<TimestampMs>, is_named: bool) {
    let Some(own) = all.iter().find(|one| one.name() == generation_of(&point.name)) else {
        return;
    };
    if let Some(newest) = own.newest(until).filter(|newest| *newest != point) {
        tracing::warn!(
            point = point.name,
            newest = RestoreChoice::time_text(newest.time),
            hint = "for their records, empty the disks and set klamm.bucket.restore to exactly the newest time",
            "the restore leaves out newer points, which are incomplete"
        );
    }
    if !is_named && !own.ancestors.is_empty() {
        tracing::warn!(
            taken = describe([own]),
            hint = "if that was a trial, empty the disks and set klamm.bucket.restore=latest@GENERATION",
            "the restore takes a cluster that was itself restored"
        );
    }
}

/// The place above a partition's records in the point. Later mirrored records may have an epoch below the leader's.
fn end_in(point: &Point, lost: &MetadataImage, id: TopicIdPartition) -> LogPosition {
    let Some(entry) = point.partition(id).filter(|_| lost.is_mirrored(id.topic_id)) else {
        return LogPosition::MAX;
    };
    let mark = lost.partition(id).and_then(|partition| partition.tier.as_ref());
    let epochs = [entry.last_batch.map(|it| it.epoch), mark.map(|it| it.last_epoch)];
    LogPosition {
        epoch: LeaderEpoch(epochs.into_iter().flatten().max().unwrap_or(-1)),
        offset: Offset(entry.end_offset),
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
    let emptied = point.loss.iter().flat_map(|loss| &loss.partitions);
    names.chain(emptied.cloned()).collect()
}
