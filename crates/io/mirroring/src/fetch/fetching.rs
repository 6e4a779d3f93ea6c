//! The partitions of one mirror that this broker leads.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use metadata::proto::MirrorPartition;
use mirror::Pattern;
use parking_lot::Mutex;
use tokio::sync::Notify;
use types::{TimestampMs, TopicIdPartition};

use super::audits::audit_gaps;
use super::led::Led;
use super::routes::route;
use super::unserved::watch_unserved;
use super::upkeep::{follow_log_starts, renew_epochs, watch_stopped};
use crate::Mirrors;
use crate::running::Running;

/// The rate is the average of this many whole seconds.
const RATE_SECONDS: i64 = 3;

/// What the tasks that fetch for a mirror share.
#[derive(Debug, Default)]
pub(crate) struct Fetching {
    led: Mutex<BTreeMap<TopicIdPartition, Arc<Led>>>,
    /// The source's leaders may have changed.
    pub(super) doubts: Notify,
    /// A partition needs a new leader epoch, or has diverged.
    pub(super) renewals: Notify,
    /// The source has deleted records.
    pub(super) deletions: Notify,
    /// A partition has met a gap.
    pub(super) gaps: Notify,
    /// The bytes that this process has copied.
    pub(crate) bytes: AtomicU64,
    /// The last seconds with bytes, and those bytes.
    recent: Mutex<VecDeque<(i64, u64)>>,
}

/// Runs until the mirror is deleted.
pub(crate) async fn run(mirrors: Arc<Mirrors>, mirror: Arc<Running>) {
    tokio::join!(
        route(&mirrors, &mirror),
        audit_gaps(&mirrors, &mirror),
        renew_epochs(&mirrors, &mirror),
        follow_log_starts(&mirrors, &mirror),
        watch_unserved(&mirrors, &mirror),
        watch_stopped(&mirrors, &mirror)
    );
}

impl Running {
    /// The partitions that this broker leads now. Each keeps its progress for as long as its leader epoch lasts.
    pub(super) fn led(&self, mirrors: &Mirrors) -> Vec<Arc<Led>> {
        let mut led = self.fetching.led.lock();
        let (image, now, mut known) = (mirrors.image(), mirrors.now(), std::mem::take(&mut *led));
        for (topic, state) in image.topics_of_mirror(&self.name) {
            for (id, registration) in topic
                .partitions_with_ids()
                .filter(|(_, partition)| partition.leader == Some(mirrors.shared.local))
            {
                let (Some(partition), epoch) = (mirrors.replicas.partition(id), registration.leader_epoch) else {
                    continue;
                };
                // The metadata may arrive in parts, with a stop before its epochs.
                let is_same = |known: &Arc<Led>| known.epoch == epoch && known.topic.is_stopped() == state.is_stopped();
                let same = known
                    .remove(&id)
                    .filter(|known| is_same(known) && Arc::ptr_eq(&known.partition, &partition));
                led.insert(
                    id,
                    same.unwrap_or_else(|| Led::new(partition, epoch, Arc::clone(state), now)),
                );
            }
        }
        led.values().cloned().collect()
    }

    /// The progress of the partitions that this broker leads. It takes no partition's lock, and lacks the fields that
    /// need it.
    pub(crate) fn progress(&self, mirrors: &Mirrors) -> Vec<MirrorPartition> {
        self.led(mirrors).iter().map(|led| led.progress(mirrors)).collect()
    }

    /// The full status of the partitions that this broker leads.
    pub(crate) fn status(&self, mirrors: &Mirrors, topics: &Pattern) -> Vec<MirrorPartition> {
        let led = self.led(mirrors);
        led.iter()
            .filter(|led| topics.matches(led.name.topic.as_str()))
            .map(|led| led.status(mirrors))
            .collect()
    }
}

impl Fetching {
    pub(super) fn count(&self, bytes: usize, now: TimestampMs) {
        let (bytes, second, mut recent) = (bytes as u64, now.0 / 1_000, self.recent.lock());
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        recent.retain(|(at, _)| *at >= second - RATE_SECONDS);
        match recent.back_mut() {
            Some((at, sum)) if *at >= second => *sum += bytes,
            Some(_) | None => recent.push_back((second, bytes)),
        }
    }

    pub(crate) fn bytes_per_second(&self, now: TimestampMs) -> u64 {
        let (second, recent) = (now.0 / 1_000, self.recent.lock());
        let counted = recent
            .iter()
            .filter(|(at, _)| (second - RATE_SECONDS..second).contains(at));
        counted.map(|(_, bytes)| bytes).sum::<u64>() / RATE_SECONDS.unsigned_abs()
    }
}
