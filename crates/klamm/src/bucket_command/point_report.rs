//! The last step of `klamm bucket check`: whether the point that a restore would take gives everything back (TRUE).

use admin::cluster::is_point_late;
use admin::mirrors::{bytes_text, counted, seconds_text, some_names};
use admin::words::or_dash;
use bucket::catalogue::{self, NeededObject, PointCheck, PointName, SealError};
use bucket::{Bucket, BucketError, load};
use config::security::Secret;
use config::{BucketConfig, RestoreChoice};
use metadata::MetadataImage;
use parking_lot::Mutex;
use serde::Serialize;
use terminal::progress::Progress;
use tier::points::generation_of;
use tier::proto::{Point, Snapshot};
use tier::restore::{Unchosen, candidates, choose_point};
use types::{Check, TimestampMs, TopicIdPartition};

use super::check::{CheckRequest, FOLDER};
use super::describe::time_text;

const POINT: &str = "the restore point";

/// What the step has found.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PointReport {
    pub(super) point: Option<CheckedPoint>,
    pub(super) lost_objects: Vec<LostObject>,
    #[serde(skip)]
    pub(super) check: Check,
    /// What a yes means.
    #[serde(skip)]
    pub(super) detail: String,
    /// The request that has failed.
    #[serde(skip)]
    pub(super) failure: Option<BucketError>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct CheckedPoint {
    generation: String,
    time: String,
    time_ms: i64,
    age_ms: i64,
    complete: bool,
    read_whole: bool,
}

/// An object that a restore would miss.
#[derive(Debug, Serialize)]
pub(super) struct LostObject {
    name: String,
    problem: String,
    partition: Option<String>,
}

impl CheckedPoint {
    pub(super) fn text(&self) -> String {
        let age = seconds_text(self.age_ms as f64 / 1e3);
        format!("point {}@{}, {age} old", self.time, self.generation)
    }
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

impl PointReport {
    pub(super) async fn of(bucket: &dyn Bucket, request: &CheckRequest<'_>) -> Self {
        let mut report = Self::default();
        match report.fill(bucket, request).await {
            Ok(()) => {}
            Err(error) if error.is_loss() => report.check.fail(format!("{error}: try an earlier --time")),
            Err(error) => {
                report.check.miss(POINT, &error);
                report.failure = Some(error);
            }
        }
        report
    }

    async fn fill(&mut self, bucket: &dyn Bucket, request: &CheckRequest<'_>) -> Result<(), BucketError> {
        let (config, options) = (request.config, request.options);
        let all = catalogue::lineages(bucket, config).await?;
        if all.is_empty() {
            let is_unused = bucket.folders().await?.iter().all(|name| name == FOLDER);
            self.judge_absence(request, is_unused);
            return Ok(());
        }
        let (time, given) = match coming_restore(request) {
            Some(choice) if options.time.is_none() && options.generation.is_none() => choice,
            _ => (options.time, options.generation.as_deref()),
        };
        let own = request
            .node
            .generation_among(&candidates(&all, time, given, &config.restore_options));
        match choose_point(&all, time, given.or(own), &config.restore_options) {
            Ok(name) => self.check_point(bucket, request, name).await?,
            Err(Unchosen::Ambiguous(all)) => {
                self.check.miss(POINT, format!("several clusters have points: add --generation, for one of {all}"));
            }
            Err(Unchosen::NoMatch(all)) => self.check.fail(format!("no restore point matches; the bucket has {all}")),
            Err(Unchosen::Incomplete { newest, complete }) => self.check.fail(format!(
                "the points up to {newest} are incomplete: `klamm cluster describe` says why, and --time checks the last \
                 complete one ({complete})"
            )),
            Err(other) => self.check.fail(other),
        }
        if own.is_some() {
            self.detail
                .push_str("; other clusters have points here, so a restore needs @GENERATION");
        }
        Ok(())
    }

    /// A wrong prefix and an emptied bucket look like a new one. So no point is fine only if none can be expected.
    fn judge_absence(&mut self, request: &CheckRequest<'_>, is_unused: bool) {
        let (config, options) = (request.config, request.options);
        let restores =
            coming_restore(request).is_some_and(|choice| choice != (None, None) || config.restore_options.strict);
        let is_wanted = restores || options.read || options.time.is_some() || options.generation.is_some();
        if !is_wanted && !config.copy {
            self.detail = "none: a running cluster makes restore points with klamm.bucket.copy=true".to_owned();
        } else if !is_wanted && is_unused && request.node.is_blank {
            self.detail = "none yet, so nothing can be restored: this node and the bucket are both empty".to_owned();
        } else {
            self.check.fail(
                "the bucket has no restore point: check klamm.bucket.url, and `klamm cluster describe`. \
                 Before the cluster's first point, use --access-only",
            );
        }
    }

    async fn check_point(
        &mut self,
        bucket: &dyn Bucket,
        request: &CheckRequest<'_>,
        name: &PointName,
    ) -> Result<(), BucketError> {
        let checked = self.point.insert(CheckedPoint {
            generation: generation_of(&name.name).to_owned(),
            time: time_text(name.time),
            time_ms: name.time.0,
            age_ms: request.now.since(name.time),
            complete: name.is_complete,
            read_whole: false,
        });
        let point: Point = load(bucket, &name.name).await?;
        let mut found = catalogue::check_point(bucket, &point).await;
        self.detail = read(bucket, &point, &mut found, request.options.read).await;
        checked.read_whole = request.options.read && found.check.is_yes();
        let image = match load(bucket, &point.snapshot).await {
            Ok(snapshot) => self.open(request.config, &point.snapshot, &snapshot),
            Err(_) if !found.check.is_yes() => None,
            Err(error) => return Err(error),
        };
        self.judge_records(&point, found, &image.unwrap_or_else(MetadataImage::new));
        if request.config.copy && request.options.time.is_none() && coming_restore(request).is_none() {
            self.judge_age(request, name.time);
        }
        Ok(())
    }

    fn open(&mut self, config: &BucketConfig, name: &str, snapshot: &Snapshot) -> Option<MetadataImage> {
        let key = config.seal_key.as_ref().map(Secret::expose);
        if key.is_some() && !snapshot.is_sealed {
            self.check.fail(
                "the point's metadata isn't encrypted, so it has no users, tokens or passwords: \
                 restart all brokers with klamm.bucket.seal.key",
            );
        } else if !(snapshot.omitted_users.is_empty() && snapshot.omitted_secrets.is_empty()) {
            self.detail.push_str(
                "; users and passwords are left out without klamm.bucket.seal.key, so a restore takes its users from \
                 klamm.bootstrap.scram",
            );
        }
        let batch = match catalogue::open_snapshot(name, snapshot, key) {
            Err(error @ SealError::WrongKey) => {
                self.check.fail(error);
                return None;
            }
            opened => self.check.look("the point's metadata", opened)?,
        };
        let mut image = MetadataImage::new();
        self.check
            .look("the point's metadata", image.replay_all(&batch.records))?;
        Some(image)
    }

    fn judge_records(&mut self, point: &Point, found: PointCheck, image: &MetadataImage) {
        let name_of = |id: TopicIdPartition| match image.topic_by_id(id.topic_id) {
            Some(topic) => format!("{}-{}", topic.name, id.partition),
            None => id.to_string(),
        };
        if found.lost.is_empty() {
            self.check.merge(found.check);
        } else {
            self.check.fail(format!(
                "the point lacks {} of its {} objects: put them back from the store's versions. \
                 A running cluster replaces what its leaders still have, at its next cleanup or backup verification",
                found.lost.len(),
                found.needed.len()
            ));
            for unchecked in found.check.unchecked() {
                self.check.miss(&unchecked.what, &unchecked.why);
            }
        }
        self.failure = found.failure;
        self.lost_objects
            .extend(found.lost.into_iter().map(|(object, error)| LostObject {
                name: object.name().to_owned(),
                problem: match error {
                    BucketError::Damaged { reason, .. } => reason,
                    _ => "missing".to_owned(),
                },
                partition: object.partition().map(name_of),
            }));
        self.lost_objects.sort_by(|a, b| a.name.cmp(&b.name));
        for (id, gap) in found.gaps {
            let (name, gap) = (name_of(id), BucketError::Gap(gap));
            self.check
                .fail(format!("{name}: {gap}; `klamm cluster describe` says what to do"));
        }
        if !point.is_complete {
            let stale = point.partitions.iter().filter(|partition| partition.is_stale);
            let names: Vec<_> = stale.map(|partition| name_of(partition.id())).collect();
            self.check
                .fail("the point is incomplete, so it may lack records, and have parts of transactions");
            if !names.is_empty() {
                self.check
                    .fail(format!("these partitions end early: {}", some_names(&names)));
            }
        }
    }

    fn judge_age(&mut self, request: &CheckRequest<'_>, time: TimestampMs) {
        let interval_ms = u64::try_from(request.config.point_interval.as_millis()).unwrap_or(u64::MAX);
        if !is_point_late(request.now.0.abs_diff(time.0), interval_ms) {
            return;
        }
        if time > request.now {
            self.check
                .miss("the point's age", "its time is ahead of this machine's clock");
        } else {
            self.check.fail(format!(
                "the latest point is {} old, so it lacks all later records. If the cluster is stopped or lost, use --time {}",
                seconds_text(request.now.since(time) as f64 / 1e3),
                time_text(time)
            ));
        }
    }
}

/// The time and the generation that the node is about to restore. A node with data ignores `klamm.bucket.restore`.
fn coming_restore<'a>(request: &CheckRequest<'a>) -> Option<(Option<TimestampMs>, Option<&'a str>)> {
    match &request.config.restore {
        Some(RestoreChoice::Point { until, generation }) if request.node.is_blank => {
            Some((*until, generation.as_deref()))
        }
        _ => None,
    }
}

/// Reads the objects' indexes or all their bytes, with a progress bar. Returns what it proves if nothing is found.
async fn read(bucket: &dyn Bucket, point: &Point, found: &mut PointCheck, reads_all: bool) -> String {
    let total: u64 = found.readable().iter().filter_map(NeededObject::size).sum();
    let (objects, size) = (counted(found.needed.len(), "object"), bytes_text(total));
    let state = Mutex::new((Progress::begin(), 0_u64));
    let on_done = |bytes: u64| {
        let mut state = state.lock();
        state.1 += bytes;
        let done = state.1;
        state.0.show(done as f64 / total.max(1) as f64, done, |rate| {
            if reads_all {
                format!("read {} of {size}, {}/s", bytes_text(done), bytes_text(rate as u64))
            } else {
                format!("opening {objects}")
            }
        });
    };
    let detail = if reads_all {
        found.read_all(bucket, point, &on_done).await;
        format!("every byte of {objects} is right, {size}")
    } else {
        found.read_indexes(bucket, &on_done).await;
        format!("all {objects} are there; --read checks their {size} of records")
    };
    state.lock().0.clear();
    detail
}
