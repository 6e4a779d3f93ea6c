//! What the balancer knows besides the image. Each term begins without it.

use std::collections::BTreeMap;

use metadata::MetadataImage;
use metadata::control::{Loads, Situation};
use metadata::proto::BalanceStatus;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use types::BrokerId;

use super::calls::KeptStatus;
use crate::raft::run_blocking;
use crate::service::Controller;

/// The balancer's work at its last round, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BalancerTotals {
    /// Moves that run.
    pub running: u64,
    /// Moves that are to follow.
    pub planned: u64,
    /// Replicas that must leave their broker, and have no place to go.
    pub stuck: u64,
    /// The bytes that all these moves still copy.
    pub bytes_left: u64,
}

impl BalancerTotals {
    pub(super) fn of(status: &BalanceStatus) -> Self {
        Self {
            running: status.running_total,
            planned: status.planned_total,
            stuck: status.stuck_total,
            bytes_left: status.bytes_left,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct BalancerMemory {
    pub(crate) loads: watch::Sender<Loads>,
    dead_since: Mutex<BTreeMap<BrokerId, Instant>>,
    pub(super) totals: Mutex<BalancerTotals>,
    /// Held while a status is planned, so that calls use at most one core.
    pub(super) status: tokio::sync::Mutex<Option<KeptStatus>>,
}

impl BalancerMemory {
    /// Forgets the term that has ended. A broker may return and die again before the next one.
    pub(crate) fn clear(&self) {
        self.loads.send_replace(Loads::default());
        self.dead_since.lock().clear();
    }

    pub(super) fn note_dead_brokers(&self, image: &MetadataImage) {
        let (mut since, now) = (self.dead_since.lock(), Instant::now());
        *since = image
            .dead_brokers()
            .map(|id| (id, since.get(&id).copied().unwrap_or(now)))
            .collect();
    }

    fn dead_ms(&self, image: &MetadataImage) -> BTreeMap<BrokerId, i64> {
        let since = self.dead_since.lock();
        let ms = |since: &Instant| i64::try_from(since.elapsed().as_millis()).unwrap_or(i64::MAX);
        image
            .dead_brokers()
            .map(|id| (id, since.get(&id).map_or(0, ms)))
            .collect()
    }
}

impl Controller {
    /// The balancer's work. All values are 0 on a standby.
    #[must_use]
    pub fn balancer_totals(&self) -> BalancerTotals {
        self.active_term()
            .map(|_| *self.balancer.totals.lock())
            .unwrap_or_default()
    }

    /// Runs `work`, which may read every partition. It holds no lock, and delays neither the writer nor heartbeats.
    pub(super) fn in_situation<T>(&self, image: &MetadataImage, work: impl FnOnce(&Situation<'_>) -> T) -> T {
        let loads = self.balancer.loads.borrow().clone();
        let situation = Situation {
            image,
            loads: &loads,
            dead_ms: &self.balancer.dead_ms(image),
            defaults: &self.config.defaults,
            now: self.config.clock.now(),
        };
        run_blocking(|| work(&situation))
    }
}
