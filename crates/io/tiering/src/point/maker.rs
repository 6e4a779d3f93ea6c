//! The task that makes a point in each interval, while this broker is in charge.

use std::sync::Arc;
use std::time::Duration;

use ::tier::points::{POINTS, PointName, are_all_eligible_asked, forget_lost, generation_of, leaders_checksum};
use ::tier::proto::Point;
use bucket::{BucketError, catalogue};
use config::RestoreChoice;
use metadata::proto::{CopyLoss, Finding, FindingKind, MakePointResponse};
use tokio::time::Instant;
use types::TimestampMs;

use super::failure::Failure;
use super::pace::Pace;
use super::proof::{Proof, check_whole};
use super::requests::Waiting;
use super::round::Round;
use crate::Tier;

/// The subject of the task's finding.
const TASK: &str = "restore points";
/// A pause of the coordinators ends by itself after this time. It must last two round trips between the brokers.
const PAUSE_MS: u32 = 100;
/// The limit after `PATIENCE` overruns. Without it, distant or overloaded brokers would never get a point.
pub(super) const LONG_PAUSE_MS: u32 = 500;
/// An election or a busy moment causes this many failures at most. Further ones are reported.
const PATIENCE: u32 = 3;
/// One of this many failures is logged as a warning.
const WARN_EVERY: u32 = 30;
/// The wait after the first failure. It doubles up to the interval. A broker checks as often whether it is in charge.
const RETRY: Duration = Duration::from_millis(250);
/// A point is compressed from this size on. It lists every partition, and is kept for a day.
const COMPRESSED_BYTES: usize = 4 << 10;
/// A finding names this many partitions of a loss.
const NAMED_MAX: usize = 5;

pub(super) async fn run(tier: Arc<Tier>) {
    loop {
        if tier.is_in_charge() {
            Maker::default().run(&tier).await;
            tier.report(TASK, None);
            show_loss(&tier, None);
        }
        // Their callers ask the next maker.
        drop(tier.points.requests.take());
        tier.points.requests.rest_until(Instant::now() + RETRY).await;
    }
}

#[derive(Debug, Default)]
struct Maker {
    /// The next round continues its journals, even if it gave no point.
    last: Round,
    /// When `last` was the bucket's latest point. Objects of later rounds are safe from the sweeper only by their age.
    published_at: Option<TimestampMs>,
    latest: Latest,
    /// The time of the last complete point, or 0.
    complete_ms: i64,
    /// The checksum of the leaders when the points were last listed.
    leaders: u32,
    proof: Proof,
    /// The failed rounds since the last complete point, and the overruns among them.
    failures: u32,
    overruns: u32,
    pace: Pace,
}

/// The bucket's latest point, as far as this maker knows.
#[derive(Debug, Default)]
struct Latest {
    name: String,
    time_ms: i64,
    loss: Option<CopyLoss>,
    /// The partitions' end offsets.
    ends: Vec<i64>,
}

impl Latest {
    fn of(name: String, point: &Point) -> Self {
        Self {
            name,
            time_ms: point.time_ms,
            loss: point.loss.clone(),
            ends: point.partitions.iter().map(|entry| entry.end_offset).collect(),
        }
    }

    fn ends_like(&self, point: &Point) -> bool {
        point.partitions.iter().map(|entry| &entry.end_offset).eq(&self.ends)
    }
}

impl Maker {
    async fn run(mut self, tier: &Arc<Tier>) {
        let (interval, requests) = (tier.config.point_interval, &tier.points.requests);
        while tier.is_in_charge() {
            let (began, time, mut waiting) = (Instant::now(), tier.now(), requests.take());
            let accepted_loss = waiting.iter().map(|it| it.accepted_loss).max();
            let mut made = self.make_point(tier, accepted_loss).await;
            if made.is_ok() && waiting.iter().any(|it| it.needs_check) {
                made = check_whole(tier, &self.last.point).await;
            }
            if made.is_ok() && self.last.is_last {
                // Nothing was acknowledged since the point began, so it also serves the later requests.
                waiting.extend(requests.take());
            }
            show_loss(tier, self.loss());
            self.answer(tier, waiting, made.as_ref().err(), time);
            let wait = match made {
                Err(Failure::Loss) => {
                    (self.failures, self.overruns) = (0, 0);
                    tier.report(TASK, None);
                    interval
                }
                Ok(()) => {
                    if self.failures > PATIENCE {
                        tracing::info!("restore points are complete again");
                    }
                    (self.failures, self.overruns) = (0, 0);
                    tier.report(TASK, None);
                    let took = began.elapsed();
                    requests.rest_until(began + interval / 2).await;
                    self.pace.period(interval, took, tier.received_bytes())
                }
                Err(failure) => self.on_failure(tier, &failure).min(interval),
            };
            requests.rest_until(began + wait).await;
        }
    }

    /// An accepted loss counts until a point without it is written.
    fn loss(&self) -> Option<&CopyLoss> {
        self.last.point.loss.as_ref().or(self.latest.loss.as_ref())
    }

    /// `began` is the time at which the attempt began.
    fn answer(&self, tier: &Tier, waiting: Vec<Waiting>, failure: Option<&Failure>, began: TimestampMs) {
        let has_point = failure.is_none() || self.latest.time_ms >= began.0;
        // An operator's point has no removed record. The others don't wait, because an older point would have it too.
        let outdated = (self.last.outdated > 0).then_some(Failure::Outdated(self.last.outdated));
        for request in waiting {
            let is_strict = failure.is_none() && request.needs_check && request.accepted_loss == 0;
            let refusal = outdated.as_ref().filter(|_| is_strict);
            let _ = request.sender.send(MakePointResponse {
                error_code: 0,
                failure: failure.or(refusal).map(Failure::to_string).unwrap_or_default(),
                time_ms: if has_point && refusal.is_none() {
                    self.latest.time_ms
                } else {
                    0
                },
                generation: tier.generation(),
                loss: self.loss().cloned(),
            });
        }
    }

    /// Returns the wait for the next attempt.
    fn on_failure(&mut self, tier: &Tier, failure: &Failure) -> Duration {
        if self.failures % WARN_EVERY == PATIENCE {
            tracing::warn!(reason = %failure, "no complete restore point, retrying");
        } else {
            tracing::debug!(reason = %failure, "no complete restore point, retrying");
        }
        if self.failures >= PATIENCE {
            tier.report(TASK, Some(format!("no complete restore point: {failure}")));
        }
        let wait = RETRY.saturating_mul(2_u32.saturating_pow(self.failures));
        self.failures = self.failures.saturating_add(1);
        self.overruns = self.overruns.saturating_add(matches!(failure, Failure::Overrun).into());
        wait
    }

    /// `accepted_loss` is `None` unless the point was requested.
    async fn make_point(&mut self, tier: &Arc<Tier>, accepted_loss: Option<u64>) -> Result<(), Failure> {
        tier.check_home().await?;
        let (keep, leaders) = (tier.config.keep, leaders_checksum(&tier.image()));
        let is_old = !self.is_published_within(tier, keep / 4);
        // While this broker was frozen, another one may have made points. Their records are lost only by an election.
        if is_old || leaders != self.leaders {
            self.load_latest(tier, is_old).await?;
            self.leaders = leaders;
        }
        if accepted_loss.is_some_and(|sequence| self.last.point.accept_loss(sequence)) {
            tracing::warn!(
                effect = "the earlier restore points expire",
                "the operator has accepted the loss of records"
            );
        }
        let lost = std::mem::take(&mut *tier.points.lost.lock());
        forget_lost(&mut self.last.point, &lost);
        if lost.contains(&self.last.point.snapshot) {
            self.last.snapshot_offset = None;
        }
        let pause_ms = if self.overruns < PATIENCE {
            PAUSE_MS
        } else {
            LONG_PAUSE_MS
        };
        self.last = self.last.next(tier, pause_ms).await?;
        self.last
            .point
            .note_loss(std::mem::take(&mut self.last.lost), self.complete_ms);
        let manifests = std::mem::take(&mut self.last.manifests);
        self.proof.check(tier, &mut self.last.point, manifests).await?;
        if self.last.backlog_bytes > 0 {
            return Err(Failure::Backlog(self.last.backlog_bytes));
        }
        if !self.is_published_within(tier, keep / 2) {
            return Err(Failure::TooSlow);
        }
        if self.last.is_unconfirmed {
            return self.end_unconfirmed(tier).await;
        }
        let is_wanted = accepted_loss.is_some() && !self.latest.ends_like(&self.last.point);
        if self.last.point.is_complete || self.failures >= PATIENCE || is_wanted || self.loss().is_some() {
            self.publish(tier).await?;
        }
        check_complete(tier, &self.last.point)?;
        let time = TimestampMs(self.last.point.time_ms);
        tier.metrics.on_point(time, self.last.pause);
        Ok(())
    }

    fn is_published_within(&self, tier: &Tier, limit: Duration) -> bool {
        self.published_at.is_some_and(|at| tier.elapsed(at) < limit)
    }

    /// The last broker stops after the controllers. If another broker has made points meanwhile, this one was only cut
    /// off. Otherwise its new records get a point, which is incomplete if another broker could have been elected.
    async fn end_unconfirmed(&mut self, tier: &Tier) -> Result<(), Failure> {
        let listed = catalogue::points(&*tier.bucket, &tier.generation()).await?.pop();
        if listed.as_ref().is_some_and(|listed| listed.name != self.latest.name) {
            return Err(Failure::Unconfirmed);
        }
        if self.last.point.is_complete && are_all_eligible_asked(&tier.image()) {
            return self.publish(tier).await;
        }
        let is_whole = std::mem::take(&mut self.last.point.is_complete);
        if !self.latest.ends_like(&self.last.point) {
            self.publish(tier).await?;
        } else if is_whole && listed.is_some_and(|listed| listed.is_complete) {
            return Ok(());
        }
        Err(Failure::Unconfirmed)
    }

    /// Continues the journals of the generation's latest point, if that is news or `self.last` is too old. Without it, all
    /// records above the marks go up again.
    async fn load_latest(&mut self, tier: &Tier, is_old: bool) -> Result<(), Failure> {
        let (bucket, now) = (&*tier.bucket, tier.now());
        let names = catalogue::points(bucket, &tier.generation()).await?;
        let (name, sequence) = names
            .last()
            .map(|latest| (latest.name.clone(), latest.sequence))
            .unwrap_or_default();
        if !is_old && name == self.latest.name {
            return Ok(());
        }
        let mut point = if names.is_empty() {
            origin(tier).await?
        } else {
            Point::default()
        };
        for listed in names.iter().rev() {
            match bucket::load(bucket, &listed.name).await {
                Ok(loaded) => {
                    point = loaded;
                    break;
                }
                Err(error @ (BucketError::Missing(_) | BucketError::Damaged { .. })) => {
                    tracing::warn!(%error, "a restore point can't be read, journaling its records again");
                }
                Err(error) => return Err(error.into()),
            }
        }
        if point.sequence != sequence {
            // An earlier point still shows a loss, but the sweeper may be deleting its journals.
            let journals = point.journals.iter().map(|journal| journal.name.clone()).collect();
            forget_lost(&mut point, &journals);
            point.sequence = sequence;
        }
        self.complete_ms = names
            .iter()
            .rfind(|listed| listed.is_complete)
            .map_or(0, |listed| listed.time.0);
        self.latest = Latest::of(name, &point);
        // A deposed maker may have written that point without knowing the loss.
        point.loss = point.loss.or(self.last.point.loss.take());
        (self.last, self.published_at) = (
            Round {
                point,
                ..Round::default()
            },
            Some(now),
        );
        Ok(())
    }

    async fn publish(&mut self, tier: &Tier) -> Result<(), Failure> {
        let (point, now) = (&self.last.point, tier.now());
        let name = PointName::format(point, &tier.try_new_name(POINTS)?);
        tier.bucket
            .put(&name, ::tier::encode_compressed(point, COMPRESSED_BYTES))
            .await?;
        let (journals, pause_us) = (point.journals.len(), self.last.pause.as_micros());
        tracing::debug!(name, journals, pause_us, "wrote a restore point");
        if point.is_complete {
            self.complete_ms = point.time_ms;
        }
        (self.latest, self.published_at) = (Latest::of(name, point), Some(now));
        Ok(())
    }
}

/// What a generation's first point follows. A restored cluster may lose disks before it has made one.
async fn origin(tier: &Tier) -> Result<Point, BucketError> {
    let image = tier.image();
    let parent = image
        .bucket()
        .and_then(|state| state.ancestors.last())
        .map(String::as_str);
    let Some(restore) = image.restore().filter(|it| Some(generation_of(&it.point)) == parent) else {
        return Ok(Point::default());
    };
    match bucket::load::<Point>(&*tier.bucket, &restore.point).await {
        Err(error) if error.is_loss() => Ok(Point::default()),
        loaded => Ok(loaded?.restored()),
    }
}

fn check_complete(tier: &Tier, point: &Point) -> Result<(), Failure> {
    if point.loss.is_some() {
        return Err(Failure::Loss);
    }
    let mut stale = point.partitions.iter().filter(|partition| partition.is_stale);
    let Some(first) = stale.next() else { return Ok(()) };
    let image = tier.image();
    let topic = image.topic_by_id(first.id().topic_id).ok_or(Failure::Changed)?;
    Err(Failure::Stale {
        count: 1 + stale.count(),
        example: format!("{}-{}", topic.name, first.index),
    })
}

/// Shows a loss in `klamm cluster describe` and in the log, or withdraws that finding.
fn show_loss(tier: &Tier, loss: Option<&CopyLoss>) {
    let finding = loss.map(|loss| {
        let named: Vec<_> = loss.partitions.iter().take(NAMED_MAX).cloned().collect();
        let kept = match loss.complete_ms {
            0 => "this generation has no complete restore point".to_owned(),
            ms => format!(
                "the last complete restore point is {}",
                RestoreChoice::time_text(TimestampMs(ms))
            ),
        };
        let (count, named) = (loss.partitions.len(), named.join(", "));
        let reason = format!("{count} partition(s) have lost records, among them {named}; {kept}");
        if tier.warnings.is_due(&reason, Instant::now()) {
            tracing::error!(
                reason,
                effect = "new points are incomplete, and no object is deleted",
                hint = "restore that point, or run `klamm bucket accept-loss`",
                "the bucket keeps records that the cluster has lost"
            );
        }
        Finding {
            reason,
            ..Finding::default()
        }
    });
    tier.replicas
        .shared()
        .findings
        .set(FindingKind::CopyKeepsLoss, TASK, Vec::from_iter(finding));
}
