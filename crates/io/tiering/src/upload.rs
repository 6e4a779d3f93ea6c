//! Leaders upload pieces, then a manifest, and then propose the mark that names it. After a kill or a change of the
//! leader between these steps, the sweeper deletes what no mark has got.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metadata::proto::TierMark;
use replicas::{Partition, TierStatus};
use tokio::time::{Instant, sleep, timeout};
use types::{LeaderEpoch, Offset, TimestampMs, TopicIdPartition};

use super::Tier;
use super::marks::mark_of;
use super::piece::upload_piece;
use super::rewritten::{Compared, Comparison};
use super::rounds::Stop;
use super::upload_plan::Plan;

/// After this time, a partition publishes its pieces, and lets the others have their turn.
const TURN: Duration = Duration::from_secs(10);
/// Retention and DeleteRecords may replace the mark while it is proposed.
const PROPOSALS_MAX: usize = 4;
/// With the copy, a partition that had this many bytes to upload is checked every [`PROMPT`], for two intervals. Records
/// that are in a piece before the next point need no journal, and so go up only once.
const HEAVY_BYTES: u64 = 8 << 20;
const PROMPT: Duration = Duration::from_millis(500);
const PROMPT_TASK: &str = "an early upload";

/// What a partition's turn has reached.
pub(super) struct Turn {
    id: TopicIdPartition,
    /// The manifest has no piece below this offset.
    trimmed_at: Offset,
    has_more: bool,
}

/// What the task keeps between its rounds.
#[derive(Default)]
struct Uploader {
    /// See [`Turn::trimmed_at`].
    trimmed: Arc<BTreeMap<TopicIdPartition, Offset>>,
    /// When a partition last had [`HEAVY_BYTES`] to upload.
    heavy: BTreeMap<TopicIdPartition, Instant>,
}

pub(super) async fn run(tier: Arc<Tier>) {
    tier.await_generation().await;
    let (mut uploader, interval) = (Uploader::default(), tier.config.task_interval);
    loop {
        let prompt = &tier.replicas.shared().prompt_uploads;
        drop(prompt.take());
        let led = tier.replicas_that(|partition| {
            let gauges = partition.gauges();
            gauges.is_leader
                && (tier.config.copy
                    || gauges.remote_bytes + gauges.upload_lag_bytes > 0
                    || partition.settings().tier.enabled)
        });
        let is_led = |id: &TopicIdPartition| led.binary_search_by_key(id, |partition| partition.id()).is_ok();
        Arc::make_mut(&mut uploader.trimmed).retain(|id, _| is_led(id));
        uploader.heavy.retain(|_, since| since.elapsed() / 2 < interval);
        tier.lost_manifests.lock().retain(|id, _| is_led(id));
        tier.compared.lock().retain(|id, _| is_led(id));
        tier.suspects.lock().retain(is_led);
        let mut has_more = uploader.upload(&tier, "the upload", led).await;
        // The round of all partitions has repeated what has failed in between.
        tier.report(PROMPT_TASK, None);
        let ended = Instant::now();
        while !has_more && ended.elapsed() + PROMPT < interval {
            if uploader.heavy.is_empty()
                && timeout(interval.saturating_sub(ended.elapsed()), prompt.wait())
                    .await
                    .is_err()
            {
                break;
            }
            sleep(PROMPT).await;
            let mut early = prompt.take();
            early.extend(uploader.heavy.keys());
            let early = early.into_iter().filter_map(|id| tier.replicas.partition(id));
            let led = early.filter(|partition| partition.gauges().is_leader).collect();
            has_more = uploader.upload(&tier, PROMPT_TASK, led).await;
        }
        if !has_more {
            sleep(interval.saturating_sub(ended.elapsed())).await;
        }
    }
}

impl Uploader {
    /// Gives a turn to each of these partitions that needs one. Returns whether records are left.
    async fn upload(&mut self, tier: &Arc<Tier>, task: &'static str, led: Vec<Arc<Partition>>) -> bool {
        let trimmed = Arc::clone(&self.trimmed);
        let is_busy = move |tier: &Tier, partition: &Partition| {
            let trimmed_at = trimmed.get(&partition.id()).copied().unwrap_or_default();
            // This also renews the upload lag of the partitions that a failing round doesn't reach.
            let due = partition.due_upload();
            due.is_ok_and(|due| due.is_some() || needs_new_mark(tier, partition, trimmed_at))
        };
        let busy = tier.select(&led, is_busy).await;
        drop(led);
        let mut heavy = BTreeMap::new();
        for partition in &busy {
            // After a failure, it waits for the next round of all partitions.
            let before = self.heavy.remove(&partition.id());
            let is_heavy = tier.config.copy && partition.gauges().upload_lag_bytes >= HEAVY_BYTES;
            heavy.extend(
                is_heavy
                    .then(Instant::now)
                    .or(before)
                    .map(|since| (partition.id(), since)),
            );
        }
        let turns = tier.round(task, busy, |partition| take_turn(tier, partition)).await;
        for turn in &turns {
            Arc::make_mut(&mut self.trimmed).insert(turn.id, turn.trimmed_at);
            self.heavy.extend(heavy.remove_entry(&turn.id));
        }
        turns.iter().any(|turn| turn.has_more)
    }
}

/// Whether the mark may have to change, although no piece is due.
fn needs_new_mark(tier: &Tier, partition: &Partition, trimmed_at: Offset) -> bool {
    let status = partition.tier_status();
    let is_outdated = status.is_copy_outdated() && !partition.is_rewriting();
    status
        .mark
        .filter(|mark| !mark.manifest.is_empty())
        .is_some_and(|mark| {
            !status.continues_mark
                || is_outdated
                || status.log_start > trimmed_at
                || (status.tiers_uploads && mark.tiered_end < mark.end_offset)
                || !(status.has_remote || status.tiers_uploads || tier.config.copy)
                || tier.suspects.lock().contains(&partition.id())
        })
}

pub(super) async fn take_turn(tier: &Tier, partition: Arc<Partition>) -> Result<Turn, Stop> {
    let is_suspect = tier.suspects.lock().remove(&partition.id());
    let turn = async { Job::new(tier, &partition)?.run(is_suspect).await }.await;
    if turn.is_err() && is_suspect {
        tier.suspect(partition.id());
    }
    if matches!(turn, Err(Stop::Bucket(_))) {
        tier.metrics.on_copy_failed(partition.topic());
    }
    tier.with_log(&partition, Partition::due_upload).await?;
    turn
}

/// One partition's turn, with its state at the start.
struct Job<'a> {
    tier: &'a Tier,
    partition: &'a Arc<Partition>,
    epoch: LeaderEpoch,
    status: TierStatus,
    mark: TierMark,
    /// The status may be that of an unfinished pass.
    was_rewriting: bool,
    began: (Instant, TimestampMs),
}

impl<'a> Job<'a> {
    fn new(tier: &'a Tier, partition: &'a Arc<Partition>) -> Result<Self, Stop> {
        let status = partition.tier_status();
        Ok(Self {
            tier,
            partition,
            epoch: status.leader_epoch.ok_or(Stop::Overtaken)?,
            mark: mark_of(partition, &status),
            status,
            was_rewriting: partition.is_rewriting(),
            began: (Instant::now(), tier.now()),
        })
    }

    async fn run(mut self, is_suspect: bool) -> Result<Turn, Stop> {
        self.tier.check_home().await?;
        let mut plan = Plan::new(self.tier, self.partition, &self.status, &self.mark, is_suspect).await?;
        if plan.manifest.pieces.is_empty() {
            self.mark.removal_horizon = self.status.removal_horizon.0;
            self.mark.rewrites = self.status.rewrites.stored();
        }
        // A failure here must not hold up the new records.
        let compared = self.replace_rewritten(&mut plan).await;
        // This log may be behind that of an earlier leader.
        self.mark.rewrites = self.status.rewrites.shared_with(self.mark.rewrites).stored();
        let uploaded = self.add_pieces(&mut plan).await;
        if uploaded.is_ok() || plan.manifest.end() > Some(Offset(self.mark.end_offset)) {
            self.publish(plan).await?;
            match compared {
                Ok(Some(rest)) => self.tier.compared.lock().insert(self.partition.id(), rest),
                Ok(None) | Err(_) => self.tier.compared.lock().remove(&self.partition.id()),
            };
        }
        let (has_records, rest) = (uploaded?, compared?);
        Ok(Turn {
            id: self.partition.id(),
            trimmed_at: self.status.log_start,
            has_more: has_records || rest.is_some(),
        })
    }

    /// Brings the pieces that stay up to the log's rewrites. Returns where the next turn goes on, if it has to.
    async fn replace_rewritten(&mut self, plan: &mut Plan) -> Result<Option<Compared>, Stop> {
        if !self.mark.is_outdated_by(self.status.rewrites) || self.was_rewriting {
            return Ok(None);
        }
        let comparison = Comparison {
            tier: self.tier,
            partition: self.partition,
            epoch: self.epoch,
            status: &self.status,
        };
        let (manifest, rest) = comparison.run(&plan.manifest, TURN).await?;
        if manifest.end() < plan.manifest.end() {
            // The last batches are gone. The records that have replaced them go up too, with the producers' states.
            let ends = self.partition.segment_ends();
            let end = ends.into_iter().find(|end| Some(*end) >= plan.manifest.end());
            plan.replaces_below = plan.replaces_below.max(end.ok_or(Stop::Overtaken)?);
        }
        plan.is_changed |= manifest != plan.manifest;
        plan.manifest = manifest;
        self.mark.removal_horizon = self.mark.removal_horizon.max(self.status.removal_horizon.0);
        if rest.is_none() {
            self.mark.rewrites = self.status.rewrites.stored();
        }
        Ok(rest)
    }

    /// Uploads the due records, in one piece for each segment. Returns whether some are left.
    async fn add_pieces(&self, plan: &mut Plan) -> Result<bool, Stop> {
        let due = self.tier.with_log(self.partition, Partition::due_upload).await?;
        let target = due.unwrap_or_default().max(plan.replaces_below);
        let mut ends = BTreeSet::from_iter(self.partition.segment_ends());
        ends.extend([target, Offset(self.mark.tiered_end)]);
        for end in ends.range(..=target) {
            let from = plan.next_start(&self.status);
            if *end <= from {
                continue;
            }
            let Some(piece) = upload_piece(self.tier, self.partition, self.epoch, from..*end).await? else {
                continue;
            };
            let horizon = self.partition.tier_status().removal_horizon;
            if horizon > from.max(self.status.removal_horizon) {
                // Compaction may have removed the tombstone of a record that is uploaded.
                return Err(Stop::Overtaken);
            }
            plan.manifest.append(piece);
            plan.is_changed = true;
            if (plan.replaces_below..target).contains(end) && self.began.0.elapsed() >= TURN {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn publish(&self, plan: Plan) -> Result<(), Stop> {
        let (tier, manifest) = (self.tier, Arc::new(plan.manifest));
        let mut name = self.mark.manifest.clone();
        // A manifest of release 0.3 has no spare.
        let needs_spare = self.status.tiers_uploads && !self.status.has_remote;
        if (plan.is_changed || needs_spare) && !manifest.pieces.is_empty() {
            name = tier.new_name("manifests").ok_or(Stop::Overtaken)?;
            tier.store_manifest(&name, &manifest).await?;
        }
        for _ in 0..PROPOSALS_MAX {
            let status = self.partition.tier_status();
            let old = mark_of(self.partition, &status);
            if status.leader_epoch != Some(self.epoch) || !self.may_replace(&old) {
                break;
            }
            // The mark's start may be from before an unclean election. Then it must not delete this log's records.
            let is_binding = self.status.continues_mark || old.start_offset > self.mark.start_offset;
            let start = status
                .log_start
                .max(Offset(if is_binding { old.start_offset } else { 0 }));
            let mark = TierMark {
                removal_horizon: self.mark.removal_horizon,
                rewrites: self.mark.rewrites,
                ..manifest.mark(&name, &old, start, status.tiers_uploads)
            };
            if name != self.mark.manifest {
                tier.manifests.remember(self.partition, &mark, &manifest);
            }
            if mark == old || tier.propose_one(self.epoch, mark.clone()).await {
                // This also frees the previous manifest.
                tier.manifests.remember(self.partition, &mark, &manifest);
                return Ok(());
            }
        }
        if self.began.0.elapsed() >= tier.config.keep / 2 {
            let reason = "an upload took over half of klamm.bucket.keep.ms: raise that setting for so slow a link";
            return Err(bucket::BucketError::Unavailable(reason.to_owned()).into());
        }
        Err(Stop::Overtaken)
    }

    /// The sweeper spares only the objects of marks, and those that are younger than `klamm.bucket.keep.ms` (TIER-4).
    fn may_replace(&self, old: &TierMark) -> bool {
        let by_wall_clock = self.tier.now().since(self.began.1);
        let age = self
            .began
            .0
            .elapsed()
            .max(Duration::from_millis(by_wall_clock.unsigned_abs()));
        (old.manifest == self.mark.manifest || old.manifest.is_empty()) && age < self.tier.config.keep / 2
    }
}
