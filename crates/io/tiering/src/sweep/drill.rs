//! The drill: the broker in charge slowly reads every byte of the latest complete point, and has lost objects replaced.
//!
//! A *pass* may last longer than a point is kept. So it has *turns*: each takes the latest point, and reads the objects
//! that the pass hasn't read yet. Objects never change, and points share most of them.
//! Unverified objects come first, and a pass resumes after a restart (`drill_progress`). If producers are faster than the
//! budget, the pass never ends. So the alert `KlammRestorePointUnread` only asks for turns that end without a problem.
//!
//! DRILL-1: a point counts as read only if one pass has found all of its objects whole.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ::tier::proto::Point;
use bucket::BucketError;
use bucket::catalogue::{self, NeededObject, PointCheck};
use config::DrillBudget;
use tokio::time::{Instant, sleep, timeout};
use types::{Backoff, TimestampMs};

use super::drill_progress::DrillProgress;
use super::lost::{Lost, replace_lost, show_lost};
use crate::Tier;

/// The subjects of the task's findings. No partition has such a name.
const LOST: &str = "lost objects of the drill";
const TASK: &str = "the drill";
/// How often the task checks whether this broker is in charge.
const POLL: Duration = Duration::from_secs(1);
/// A broker that has just taken charge has more urgent work.
const FIRST_WAIT: Duration = Duration::from_secs(60);
/// The time until the next turn after a problem. It doubles, because each turn reads all manifests.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(3_600));
/// A turn ends after this time, even if its point is kept much longer.
const TURN_MAX: Duration = Duration::from_secs(12 * 3_600);
/// The ledger is stored at the end of an object, once a change has waited for this time or for the budget's interval.
const SAVE_AFTER: Duration = Duration::from_secs(600);
/// A pass of this length causes a warning in the log.
const SLOW_DAYS: u64 = 7;
/// Stores bill requests, so each one counts as at least this much of the budget.
const REQUEST_BYTES: u64 = 32 << 10;

pub(crate) async fn run(tier: Arc<Tier>, budget: DrillBudget) {
    loop {
        if tier.is_in_charge() {
            let mut passes = pin!(Drill::new(&tier, budget).run());
            while timeout(POLL, &mut passes).await.is_err() && tier.is_in_charge() {}
            tier.report(TASK, None);
            show_lost(&tier, LOST, &[]);
            tier.metrics.set_verified(None);
        }
        sleep(POLL).await;
    }
}

/// How a turn has ended.
enum Turn {
    /// The pass has read the point of this time.
    Whole { time: TimestampMs, objects: usize },
    /// There is no complete point, or it has lost objects.
    NotWhole,
    /// Objects are left for the next turn.
    Unfinished { has_losses: bool },
}

struct Drill<'a> {
    tier: &'a Arc<Tier>,
    budget: DrillBudget,
    progress: DrillProgress<'a>,
    /// The objects whose last read has shown a loss, each with the block at which the next read begins.
    suspects: BTreeMap<String, usize>,
}

impl<'a> Drill<'a> {
    fn new(tier: &'a Arc<Tier>, budget: DrillBudget) -> Self {
        Self {
            tier,
            budget,
            progress: DrillProgress::new(tier),
            suspects: BTreeMap::new(),
        }
    }

    async fn run(mut self) {
        sleep(FIRST_WAIT.min(self.budget.interval)).await;
        loop {
            let began = Instant::now();
            self.pass(began).await;
            self.progress.end_pass().await;
            sleep(self.budget.interval.saturating_sub(began.elapsed())).await;
        }
    }

    async fn pass(&mut self, began: Instant) {
        let (tier, interval) = (self.tier, self.budget.interval);
        let mut backoff = BACKOFF;
        loop {
            let wait = backoff.next_pause().min(interval);
            let turn = self.turn(wait).await;
            let failure = turn.as_ref().err();
            tier.report(
                TASK,
                failure.map(|error| format!("backup verification can't read the restore point: {error}")),
            );
            match turn {
                Ok(Turn::Whole { time, objects }) => {
                    tracing::info!(time_ms = time.0, objects, "read a restore point whole");
                    tier.metrics.on_point_read(time);
                    return;
                }
                // An object that is gone for good must not keep the others from being read again.
                Ok(Turn::NotWhole) if began.elapsed() >= interval => return,
                Ok(Turn::NotWhole) => sleep(wait).await,
                Ok(Turn::Unfinished { has_losses: false }) => backoff.reset(),
                Ok(Turn::Unfinished { has_losses: true }) => {}
                Err(error) => {
                    tracing::warn!(%error, "backup verification has failed to read the restore point, retrying");
                    sleep(wait).await;
                }
            }
        }
    }

    /// With a loss, the turn ends after `retry`. The next one confirms the loss, or finds the object replaced.
    async fn turn(&mut self, retry: Duration) -> Result<Turn, BucketError> {
        let Some((time, found)) = self.check_latest().await? else {
            show_lost(self.tier, LOST, &[]);
            self.tier.metrics.set_verified(None);
            return Ok(Turn::NotWhole);
        };
        let unread = self.progress.begin_turn(&found, time).await?;
        let names: BTreeSet<&str> = unread.iter().map(NeededObject::name).collect();
        self.suspects.retain(|name, _| names.contains(name.as_str()));
        let (objects, mut lost) = (found.needed.iter().filter_map(NeededObject::size).count(), found.lost);
        let is_suspect = |object: &NeededObject| self.suspects.contains_key(object.name());
        let (suspects, unread): (Vec<_>, Vec<_>) = unread.into_iter().partition(is_suspect);
        // Only the second failure is reported. The first may come from the network, or from a point that was swept.
        for object in suspects {
            lost.extend(self.read(object).await?);
        }
        show_lost(self.tier, LOST, &lost);
        replace_lost(self.tier, &lost).await;
        self.warn_if_slow(&unread);
        self.progress.save_after(Duration::ZERO).await;
        let (began, mut has_losses) = (Instant::now(), !lost.is_empty());
        let (mut unread, length) = (unread.into_iter(), TURN_MAX.min(self.tier.config.keep / 2));
        for object in unread.by_ref() {
            let is_first_loss = self.read(object).await?.is_some() && !has_losses;
            has_losses |= is_first_loss;
            self.tier.report(TASK, None);
            let delay = if is_first_loss { Duration::ZERO } else { SAVE_AFTER };
            self.progress.save_after(delay.min(self.budget.interval)).await;
            if began.elapsed() > length || (has_losses && began.elapsed() > retry) {
                break;
            }
        }
        if !has_losses {
            self.tier.metrics.on_drill_progress(time);
        }
        Ok(match unread.next() {
            Some(_) => Turn::Unfinished { has_losses },
            None if has_losses => Turn::NotWhole,
            None => Turn::Whole { time, objects },
        })
    }

    fn warn_if_slow(&self, unread: &[NeededObject]) {
        let unread_bytes: u64 = unread.iter().filter_map(NeededObject::size).sum();
        let days = unread_bytes / self.budget.bytes_per_second / 86_400;
        if days >= SLOW_DAYS {
            tracing::warn!(
                unread_bytes,
                days,
                hint = "raise klamm.bucket.drill.bytes.per.second well above the producers' rate",
                "backup verification is too slow for this bucket"
            );
        }
    }

    async fn check_latest(&self) -> Result<Option<(TimestampMs, PointCheck)>, BucketError> {
        let generation = self.tier.image().bucket().map(|state| state.generation.clone());
        let Some(generation) = generation else { return Ok(None) };
        let bucket = &*self.tier.bucket;
        let points = catalogue::points(bucket, &generation).await?;
        let latest = points.into_iter().rfind(|point| point.is_complete);
        let Some(latest) = latest else { return Ok(None) };
        let point: Point = bucket::load(bucket, &latest.name).await?;
        let mut found = catalogue::check_point(bucket, &point).await;
        found.failure.take().map_or(Ok(Some((latest.time, found))), Err)
    }

    async fn read(&mut self, object: NeededObject) -> Result<Option<Lost>, BucketError> {
        let name = object.name().to_owned();
        let mut at = self.suspects.get(&name).copied().unwrap_or(0);
        match self.read_from(&object, &mut at).await {
            Ok(()) => {
                self.suspects.remove(&name);
                self.progress.on_whole(&object);
                Ok(None)
            }
            Err(error) if error.is_loss() => {
                self.suspects.insert(name, at);
                self.progress.on_lost(&object);
                Ok(Some((object, error)))
            }
            Err(error) => Err(error),
        }
    }

    /// Reads all blocks, beginning with `at`, which stays at one that fails. So known damage costs only one block.
    async fn read_from(&self, object: &NeededObject, at: &mut usize) -> Result<(), BucketError> {
        let bucket = &*self.tier.bucket;
        let blocks = self.paced(0, object.blocks(bucket)).await?;
        let count = blocks.len();
        for (index, block) in blocks.into_iter().enumerate().cycle().skip(*at).take(count) {
            *at = index;
            self.paced(block.size_bytes, object.check_block(bucket, block)).await?;
        }
        Ok(())
    }

    /// Makes a request last as long as the budget needs for its bytes.
    async fn paced<T>(&self, bytes: u64, request: impl Future<Output = T>) -> T {
        let micros = bytes.max(REQUEST_BYTES).saturating_mul(1_000_000) / self.budget.bytes_per_second;
        futures::future::join(request, sleep(Duration::from_micros(micros)))
            .await
            .0
    }
}
