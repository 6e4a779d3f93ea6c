//! The balancer's inputs, and what follows from them without a look at the partitions.

use std::collections::{BTreeMap, BTreeSet};

use types::{BrokerId, TimestampMs};

use super::Loads;
use super::wait::Wait;
use crate::balance::settings::{BalancePolicy, BalanceSettings, BrokerMode};
use crate::balance::{BrokerSlot, Goals, Leaving};
use crate::control::ControlDefaults;
use crate::image::MetadataImage;
use crate::levels::Release;
use crate::proto::MoveReason;

/// Everything that the balancer knows.
#[derive(Debug, Clone, Copy)]
pub struct Situation<'a> {
    /// The committed metadata.
    pub image: &'a MetadataImage,
    /// The brokers' last reports.
    pub loads: &'a Loads,
    /// For how many milliseconds this controller has seen each of [`MetadataImage::dead_brokers`] dead.
    pub dead_ms: &'a BTreeMap<BrokerId, i64>,
    /// The controller's file.
    pub defaults: &'a ControlDefaults,
    /// The controller's clock.
    pub now: TimestampMs,
}

impl Situation<'_> {
    pub(super) fn settings(&self) -> BalanceSettings {
        self.image.balance_settings(&self.defaults.balance)
    }

    pub(super) fn policy(&self) -> BalancePolicy {
        self.settings().policy.unwrap_or(BalancePolicy::NewBrokers)
    }

    /// What the planner is asked for. `None` if there is nothing to plan.
    pub(super) fn goals(&self) -> Option<Goals> {
        let image = self.image;
        if image.is_balance_requested() || self.policy() == BalancePolicy::All {
            Some(Goals::All)
        } else if self.policy() == BalancePolicy::NewBrokers && image.new_brokers().any(|(id, _)| self.can_fill(id)) {
            Some(Goals::NewBrokers)
        } else {
            let drains = |id| self.is_leaving(id) && image.replicas_on(id) > 0;
            image.brokers().any(|broker| drains(broker.id)).then_some(Goals::Drains)
        }
    }

    pub(super) fn can_fill(&self, id: BrokerId) -> bool {
        self.image.is_active(id)
            && self.image.accepts_replicas(id)
            && self.image.is_reachable(id)
            && !self.lacks_rack(id)
    }

    pub(super) fn is_dead_for(&self, id: BrokerId, ms: i64) -> bool {
        self.dead_ms.get(&id).is_some_and(|dead| *dead >= ms)
    }

    pub(super) fn lacks_rack(&self, id: BrokerId) -> bool {
        let mut staying = self.image.brokers().filter(|other| !self.is_leaving(other.id));
        self.image.broker(id).is_some_and(|broker| broker.rack.is_none()) && staying.any(|other| other.rack.is_some())
    }

    pub(super) fn is_leaving(&self, id: BrokerId) -> bool {
        self.image.broker_mode(id) == BrokerMode::Drain || self.is_given_up(id)
    }

    /// A broker in maintenance is expected back, however long it takes.
    fn is_given_up(&self, id: BrokerId) -> bool {
        self.policy() == BalancePolicy::All
            && self.image.broker_mode(id) == BrokerMode::Normal
            && self.is_dead_for(id, self.settings().dead_broker_ms)
    }

    /// The milliseconds until the newest broker has waited for further ones.
    pub(super) fn delay_left_ms(&self) -> Option<i64> {
        let times = self.image.new_brokers().map(|(_, registered)| registered);
        // A time far in the future is from before the clock was set back.
        let newest = times
            .filter(|time| time.since(self.now) <= self.settings().new_broker_delay_ms)
            .max()?;
        let left = self
            .settings()
            .new_broker_delay_ms
            .saturating_sub(self.now.since(newest));
        (left > 0 && !self.image.is_balance_requested()).then_some(left)
    }

    /// What keeps optional moves from starting, apart from the state of the partitions.
    pub(super) fn obstacles(&self) -> BTreeSet<Wait> {
        let active = || self.image.brokers().filter(|broker| broker.is_active());
        let releases = Vec::from_iter(active().map(|broker| Release::from_features(&broker.features)));
        let is_upgrading = |release: &Release| release.newest > self.image.level() || Some(release) != releases.first();
        let silent = active().filter(|broker| !self.loads.has(broker.id));
        let mut waits = BTreeSet::from_iter(silent.map(|broker| Wait::Report(broker.id)));
        waits.extend(releases.iter().any(is_upgrading).then_some(Wait::Upgrade));
        waits.extend(
            self.delay_left_ms()
                .map(|ms| Wait::NewBrokers(ms.saturating_add(999) / 1_000)),
        );
        waits
    }

    /// The brokers as the planner sees them.
    pub(super) fn broker_slots(&self) -> BTreeMap<BrokerId, BrokerSlot> {
        let (image, disks) = (self.image, self.loads.disks());
        let limits = self.loads.replica_limits();
        let slot = |id| {
            let mut slot = image
                .broker_slot(id, &self.defaults.balance)
                .within_memory(limits.get(&id));
            slot.accepts_replicas &= image.is_reachable(id);
            slot.disk = disks.get(&id).copied();
            slot.volume_rooms = self.loads.volume_rooms(id);
            slot.is_new = image.new_brokers().any(|(new, _)| new == id);
            if self.is_given_up(id) {
                slot.leaving = Some(Leaving {
                    reason: MoveReason::DeadBroker,
                    replacement: None,
                });
            }
            (id, slot)
        };
        image
            .brokers()
            .map(|broker| broker.id)
            .chain(image.dead_brokers())
            .map(slot)
            .collect()
    }
}
