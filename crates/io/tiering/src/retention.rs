//! The leader raises the log start offset of a tiered partition, through its mark (TIER-3). The sweeper later deletes the
//! objects.

use std::sync::Arc;

use ::tier::replica::starting_at;
use metadata::proto::TierMark;
use replicas::{DeleteRecordsError, Partition, PartitionSettings};
use tokio::time::{Instant, sleep, timeout_at};
use types::{LeaderEpoch, Offset};

use super::marks::{PAUSE, mark_of};
use super::rounds::Stop;
use super::{Tier, gaps};

/// The marks in one request to the controller.
const MARKS_MAX: usize = 1_000;

/// A deletion that waits for the confirmation of the settings by which it was decided (DEL-1).
struct Expiry {
    partition: Arc<Partition>,
    settings: Arc<PartitionSettings>,
    epoch: LeaderEpoch,
    start: Offset,
    /// The topic gives up the records that only the bucket has.
    ends_tier: bool,
}

pub(super) async fn run(tier: Arc<Tier>) {
    loop {
        sleep(tier.config.task_interval).await;
        let mut led = tier.tiered_replicas();
        led.retain(|partition| partition.gauges().is_leader);
        tier.manifests
            .retain(|id| led.binary_search_by_key(id, |partition| partition.id()).is_ok());
        let selected = tier.select(&led, may_expire).await;
        let due = tier
            .round("retention", selected, |partition| decide(&tier, partition))
            .await;
        gaps::report(&tier, &tier.select(&led, gaps::has_any).await);
        let due: Vec<Expiry> = due.into_iter().flatten().collect();
        for expiries in due.chunks(MARKS_MAX) {
            if tier.replicas.confirm_metadata().await {
                expire(&tier, expiries).await;
            }
        }
    }
}

/// False if [`decide`] would neither load nor delete anything. Blocks on the disk.
fn may_expire(tier: &Tier, partition: &Partition) -> bool {
    let (settings, status) = (partition.settings().tier, partition.tier_status());
    let manifest = match status.mark.as_ref().filter(|_| status.has_remote) {
        Some(_) if !settings.enabled && settings.deletes_on_disable => return true,
        Some(mark) => tier.manifests.get(partition.id(), mark),
        None => Some(Arc::default()),
    };
    manifest.is_none_or(|known| {
        partition
            .retained_start(&known)
            .is_ok_and(|start| start > status.log_start)
    })
}

async fn decide(tier: &Tier, partition: Arc<Partition>) -> Result<Option<Expiry>, Stop> {
    let (settings, status) = (partition.settings(), partition.tier_status());
    let (epoch, mark) = (
        status.leader_epoch.ok_or(Stop::Overtaken)?,
        mark_of(&partition, &status),
    );
    let ends_tier =
        status.has_remote && !mark.is_restored && !settings.tier.enabled && settings.tier.deletes_on_disable;
    // The records that stay must be on every replica. So the tier lasts while one of them is away.
    let shared_start = partition.shared_local_start().filter(|_| ends_tier);
    let ends_tier = shared_start.is_some();
    let start = if let Some(start) = shared_start {
        start
    } else {
        let manifest = if status.has_remote {
            tier.manifest_of(&partition, &mark).await?
        } else {
            Arc::default()
        };
        tier.with_log(&partition, move |partition| partition.retained_start(&manifest))
            .await?
    };
    Ok((ends_tier || start > status.log_start).then_some(Expiry {
        partition,
        settings,
        epoch,
        start,
        ends_tier,
    }))
}

async fn expire(tier: &Tier, expiries: &[Expiry]) {
    let (valid, marks): (Vec<_>, Vec<_>) = expiries
        .iter()
        .filter_map(|expiry| Some((expiry, (expiry.epoch, expiry.mark()?))))
        .unzip();
    for (expiry, is_accepted) in valid.into_iter().zip(tier.propose(marks).await) {
        if is_accepted {
            let start = expiry.start;
            // If this fails, the replica's own retention follows the mark, or the next round tries again.
            let _ = tier
                .with_log(&expiry.partition, move |partition| partition.delete_records(start))
                .await;
        }
    }
}

impl Expiry {
    /// `None` if the topic's settings have changed.
    fn mark(&self) -> Option<TierMark> {
        let mut mark = starting_at(&mark_of(&self.partition, &self.partition.tier_status()), self.start);
        if self.ends_tier {
            mark.tiered_end = 0;
        }
        (self.partition.settings() == self.settings).then_some(mark)
    }
}

impl Tier {
    /// Completes [`Partition::delete_records`] for a tiered partition. It needs the controller, but not the bucket.
    pub async fn delete_records(
        &self,
        partition: &Partition,
        before: Offset,
        deadline: Instant,
    ) -> Result<(), DeleteRecordsError> {
        loop {
            let status = partition.tier_status();
            let epoch = status.leader_epoch.ok_or(DeleteRecordsError::NotLeader)?;
            if !status.is_tiered || (status.has_remote && status.log_start >= before) {
                break;
            }
            // Even without tiered records, a new mark is needed. It fences an upload that would bring the records back.
            let proposal = self.propose_one(epoch, starting_at(&mark_of(partition, &status), before));
            match timeout_at(deadline, proposal).await {
                Ok(true) => break,
                Ok(false) if Instant::now() < deadline => sleep(PAUSE).await,
                Ok(false) | Err(_) => return Err(DeleteRecordsError::Pending(status.log_start)),
            }
        }
        partition.delete_records(before).map(drop)
    }
}
