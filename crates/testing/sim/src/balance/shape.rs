//! The random cluster of a run.

use std::collections::BTreeSet;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use types::BrokerId;

use crate::fabric::NodeId;

/// The first nodes are also controllers.
pub(crate) const VOTERS: NodeId = 3;
/// The number of hosts. Those above the founders start when the operator adds them.
pub(super) const HOSTS: NodeId = 7;

/// Runs are short, so the balancer waits only briefly. A broker that restarts is back before it counts as dead.
const SETTINGS: &str = "klamm.balance.new.broker.delay.ms=200\n\
    klamm.balance.dead.broker.ms=2000\n\
    leader.imbalance.check.interval.seconds=1\n";

/// The values of `klamm.balance`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Policy {
    Leaders,
    /// The default, so the key isn't set.
    NewBrokers,
    All,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Shape {
    /// The number of brokers that run before the first topic exists.
    pub(super) founders: NodeId,
    /// The number of racks. With one, no broker names its rack.
    pub(super) racks: NodeId,
    pub(super) policy: Policy,
    pub(super) has_ballast: bool,
    /// The throttle. The lowest is so low that the producers' small logs meet it.
    pub(super) bytes_per_second: u64,
}

impl Shape {
    pub(super) fn from_seed(seed: u64) -> Self {
        let mut dice = StdRng::seed_from_u64(!seed);
        let policy = [Policy::Leaders, Policy::NewBrokers, Policy::All][dice.random_range(0..3)];
        // Under `all`, the partitions would move before they are written.
        let has_ballast = policy != Policy::All && dice.random_ratio(1, 8);
        let throttle = [20_000, 50_000_000][dice.random_range(0..2)];
        Self {
            founders: dice.random_range(3..=5),
            racks: dice.random_range(1..=3),
            policy,
            has_ballast,
            bytes_per_second: if has_ballast { 2_000_000 } else { throttle },
        }
    }

    pub(super) fn settings(&self, node: NodeId) -> String {
        let rack = format!("broker.rack=rack-{}\n", node % self.racks);
        let throttle = format!("klamm.balance.bytes.per.second={}\n", self.bytes_per_second);
        let lines = [
            (true, SETTINGS),
            (self.racks > 1, rack.as_str()),
            (self.policy == Policy::Leaders, "klamm.balance=leaders\n"),
            (self.policy == Policy::All, "klamm.balance=all\n"),
            (true, throttle.as_str()),
        ];
        lines.iter().filter(|(applies, _)| *applies).map(|it| it.1).collect()
    }

    /// The number of racks that these replicas are in.
    pub(super) fn racks_of(&self, replicas: &[BrokerId]) -> usize {
        let racks: BTreeSet<NodeId> = replicas.iter().map(|id| id.0 % self.racks).collect();
        racks.len()
    }

    /// The replicas of a new partition. Low ids get more replicas and leaders, and racks are ignored.
    pub(super) fn skewed_replicas(&self, count: usize, dice: &mut StdRng) -> Vec<NodeId> {
        let mut free: Vec<NodeId> = (1..=self.founders).collect();
        let draw = |_| {
            let last = dice.random_range(0..free.len());
            free.remove(dice.random_range(0..=last))
        };
        (0..count).map(draw).collect()
    }
}
