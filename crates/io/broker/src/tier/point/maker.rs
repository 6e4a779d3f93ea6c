//! The task that makes a point in each interval, while this broker is in charge.

use std::time::Duration;

use ::tier::points::{POINTS, PointName, forget_lost};
use ::tier::proto::Point;
use bucket::{BucketError, catalogue};
use tokio::time::{Instant, sleep, sleep_until};
use types::TimestampMs;

use super::failure::Failure;
use super::pace::Pace;
use super::round::Round;
use super::worker::Worker;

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

pub(super) async fn run(worker: Worker) {
    loop {
        if worker.is_in_charge() {
            Maker::default().run(&worker).await;
            worker.report(TASK, None);
        }
        sleep(RETRY).await;
    }
}

#[derive(Debug, Default)]
struct Maker {
    /// The next round continues its journals, even if it gave no point.
    last: Round,
    /// When `last` was the bucket's latest point. Objects of later rounds are safe from the sweeper only by their age.
    published_at: Option<TimestampMs>,
    /// The failed rounds since the last complete point, and the overruns among them.
    failures: u32,
    overruns: u32,
    pace: Pace,
}

impl Maker {
    async fn run(mut self, worker: &Worker) {
        let interval = worker.tier.config.point_interval;
        while worker.is_in_charge() {
            let began = Instant::now();
            let wait = match self.make_point(worker).await {
                Ok(()) => {
                    if self.failures > PATIENCE {
                        tracing::info!("restore points are complete again");
                    }
                    (self.failures, self.overruns) = (0, 0);
                    worker.report(TASK, None);
                    let took = began.elapsed();
                    sleep_until(began + interval / 2).await;
                    self.pace.period(interval, took, worker.received_bytes())
                }
                Err(failure) => self.on_failure(worker, &failure).min(interval),
            };
            sleep_until(began + wait).await;
        }
    }

    /// Returns the wait for the next attempt.
    fn on_failure(&mut self, worker: &Worker, failure: &Failure) -> Duration {
        if self.failures % WARN_EVERY == PATIENCE {
            tracing::warn!(reason = %failure, "no complete restore point, retrying");
        } else {
            tracing::debug!(reason = %failure, "no complete restore point, retrying");
        }
        if self.failures >= PATIENCE {
            worker.report(TASK, Some(format!("no complete restore point: {failure}")));
        }
        let wait = RETRY.saturating_mul(2_u32.saturating_pow(self.failures));
        self.failures = self.failures.saturating_add(1);
        self.overruns = self.overruns.saturating_add(matches!(failure, Failure::Overrun).into());
        wait
    }

    async fn make_point(&mut self, worker: &Worker) -> Result<(), Failure> {
        let keep = worker.tier.config.keep;
        if !self.is_published_within(worker, keep / 4) {
            self.load_latest(worker).await?;
        }
        let lost = std::mem::take(&mut *worker.tier.points.lost.lock());
        forget_lost(&mut self.last.point, &lost);
        if lost.contains(&self.last.point.snapshot) {
            self.last.snapshot_offset = None;
        }
        let pause_ms = if self.overruns < PATIENCE {
            PAUSE_MS
        } else {
            LONG_PAUSE_MS
        };
        self.last = self.last.next(worker, pause_ms).await?;
        if self.last.backlog_bytes > 0 {
            return Err(Failure::Backlog(self.last.backlog_bytes));
        }
        if !self.is_published_within(worker, keep / 2) {
            return Err(Failure::TooSlow);
        }
        if self.last.point.is_complete || self.failures >= PATIENCE {
            self.publish(worker).await?;
        }
        check_complete(worker, &self.last.point)?;
        let time = TimestampMs(self.last.point.time_ms);
        worker.context.metrics.bucket.on_point(time, self.last.pause);
        Ok(())
    }

    fn is_published_within(&self, worker: &Worker, limit: Duration) -> bool {
        self.published_at.is_some_and(|at| worker.elapsed(at) < limit)
    }

    /// Continues the journals of the generation's latest point. Without it, all records above the marks go up again.
    async fn load_latest(&mut self, worker: &Worker) -> Result<(), Failure> {
        let (bucket, image, now) = (&*worker.tier.bucket, worker.image(), worker.now());
        let generation = &image.bucket().ok_or(Failure::Unconfirmed)?.generation;
        let mut last = Round::default();
        if let Some(latest) = catalogue::points(bucket, generation).await?.pop() {
            match bucket::load(bucket, &latest.name).await {
                Ok(point) => last.point = point,
                Err(error @ (BucketError::Missing(_) | BucketError::Damaged { .. })) => {
                    tracing::warn!(%error, "the latest restore point can't be read, journaling its records again");
                    last.point.sequence = latest.sequence;
                }
                Err(error) => return Err(error.into()),
            }
        }
        (self.last, self.published_at) = (last, Some(now));
        Ok(())
    }

    async fn publish(&mut self, worker: &Worker) -> Result<(), Failure> {
        let (point, now) = (&self.last.point, worker.now());
        let name = PointName::format(point, &worker.new_name(POINTS)?);
        worker
            .tier
            .bucket
            .put(&name, ::tier::encode_compressed(point, COMPRESSED_BYTES))
            .await?;
        let (journals, pause_us) = (point.journals.len(), self.last.pause.as_micros());
        tracing::debug!(name, journals, pause_us, "wrote a restore point");
        self.published_at = Some(now);
        Ok(())
    }
}

fn check_complete(worker: &Worker, point: &Point) -> Result<(), Failure> {
    let mut stale = point.partitions.iter().filter(|partition| partition.is_stale);
    let Some(first) = stale.next() else { return Ok(()) };
    let image = worker.image();
    let topic = image.topic_by_id(first.id().topic_id).ok_or(Failure::Changed)?;
    Err(Failure::Stale {
        count: 1 + stale.count(),
        example: format!("{}-{}", topic.name, first.index),
    })
}
