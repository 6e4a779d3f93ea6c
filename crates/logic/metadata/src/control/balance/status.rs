//! What the operator sees: what moves and why, how long it takes, and what the balancer waits for.

use std::collections::{BTreeMap, BTreeSet};

use types::{BrokerId, TopicIdPartition};

use super::Situation;
use super::outlook::{Outlook, Transfer, hindrance};
use super::step::{is_drained, is_optional};
use super::wait::Wait;
use crate::balance::{Stuck, plan};
use crate::control::partitions::partition_change::difference;
use crate::image::numbers;
use crate::proto::{BalanceStatus, BrokerBalance, PartitionMove, StuckReplica};

/// The most partitions in each list of a status.
pub(super) const LISTED_MAX: usize = 100;
/// The limit for a call with `all_moves`. With the longest topic names, a list then has about 35 MB.
const ALL_LISTED_MAX: usize = 120_000;

impl Situation<'_> {
    /// Plans, and describes the result. It reads every partition.
    #[must_use]
    pub fn status(&self, all_moves: bool) -> BalanceStatus {
        let (outlook, goals) = (Outlook::of(*self), self.goals());
        let plan = goals.map(|goals| plan(&outlook.layout, goals)).unwrap_or_default();
        let listed_max = if all_moves { ALL_LISTED_MAX } else { LISTED_MAX };
        outlook.status(&outlook.planned(&plan), &plan.stuck, listed_max)
    }
}

impl Outlook<'_> {
    pub(super) fn status(&self, planned: &[Transfer<'_>], stuck: &[Stuck], listed_max: usize) -> BalanceStatus {
        let bytes_per_second = self.situation.settings().bytes_per_second;
        let listed = |moves: &[Transfer<'_>]| moves.iter().take(listed_max).map(|one| self.describe(one)).collect();
        let all = || self.running.iter().chain(planned);
        BalanceStatus {
            policy: self.situation.policy().as_str().to_owned(),
            bytes_per_second,
            is_requested: self.situation.image.is_balance_requested(),
            brokers: self.brokers(planned),
            running: listed(&self.running),
            running_total: self.running.len() as u64,
            planned: listed(planned),
            planned_total: planned.len() as u64,
            stuck: stuck
                .iter()
                .take(LISTED_MAX)
                .filter_map(|one| self.describe_stuck(one))
                .collect(),
            stuck_total: stuck.len() as u64,
            pinned_total: self.situation.image.pinned_count() as u64,
            bytes_left: all().map(bytes_left).fold(0, u64::saturating_add),
            seconds_left: busiest_bytes(all()).div_ceil(bytes_per_second.max(1)),
            waits_for: self.waits(planned).iter().map(Wait::to_string).collect(),
        }
    }

    fn waits(&self, planned: &[Transfer<'_>]) -> BTreeSet<Wait> {
        let image = self.situation.image;
        let mut waits = BTreeSet::from_iter(self.running.iter().filter_map(|one| hindrance(image, one.id, &one.to)));
        waits.extend(planned.iter().filter_map(|one| self.start_hindrance(one)));
        let new = image.new_brokers().map(|(id, _)| id);
        waits.extend(new.filter(|id| self.situation.lacks_rack(*id)).map(Wait::Rack));
        if image.is_balance_requested() || planned.iter().any(|one| is_optional(one.reason)) {
            waits.extend(&self.obstacles);
        }
        let drained = image
            .brokers()
            .filter(|broker| !broker.fenced && is_drained(image, broker.id));
        waits.extend(drained.map(|broker| Wait::Stop(broker.id)));
        waits
    }

    fn brokers(&self, planned: &[Transfer<'_>]) -> Vec<BrokerBalance> {
        let image = self.situation.image;
        let targets = BTreeMap::from_iter(self.running.iter().chain(planned).map(|one| (one.id, &one.to)));
        let mut rows = self.empty_rows();
        for ((id, partition), slot) in self.partitions.iter().zip(&self.layout.partitions) {
            for broker in &partition.replicas {
                let row = rows.entry(*broker).or_default();
                let estimate = if partition.adding.contains(broker) {
                    0
                } else {
                    slot.bytes
                };
                row.replicas += 1;
                row.leaders += u64::from(partition.leader == Some(*broker));
                row.bytes = row
                    .bytes
                    .saturating_add(self.situation.loads.replica_bytes(*id, *broker).unwrap_or(estimate));
            }
            let target = targets.get(id).copied();
            let elected = target.and_then(|to| to.iter().copied().find(|broker| image.accepts_leaders(*broker)));
            for broker in target.unwrap_or(&partition.replicas) {
                let row = rows.entry(*broker).or_default();
                row.replicas_after += 1;
                row.leaders_after += u64::from(elected.or(partition.leader) == Some(*broker));
                row.bytes_after = row.bytes_after.saturating_add(slot.bytes);
            }
        }
        rows.into_values().collect()
    }

    fn empty_rows(&self) -> BTreeMap<BrokerId, BrokerBalance> {
        let (image, disks) = (self.situation.image, self.situation.loads.disks());
        let rows = self.layout.brokers.iter().map(|(&id, slot)| {
            let disk = disks.get(&id).copied().unwrap_or_default();
            let row = BrokerBalance {
                id: id.0,
                rack: slot.rack.clone(),
                is_alive: image.broker(id).is_some_and(|broker| !broker.fenced),
                is_cordoned: image.is_cordoned(id),
                mode: image.broker_mode(id).as_str().to_owned(),
                replacement: image.broker_replacement(id).map(|other| other.0),
                disk_total_bytes: disk.total,
                disk_free_bytes: disk.free,
                ..BrokerBalance::default()
            };
            (id, row)
        });
        rows.collect()
    }

    fn describe(&self, transfer: &Transfer<'_>) -> PartitionMove {
        let Transfer { id, partition, .. } = *transfer;
        let from = self.situation.image.running_move(id).map(|moved| moved.from.clone());
        PartitionMove {
            topic: self.topic_name(id),
            partition: id.partition.0,
            from: numbers(&from.unwrap_or_else(|| difference(&partition.replicas, &partition.adding))),
            to: numbers(&transfer.to),
            reason: transfer.reason.into(),
            bytes_left: bytes_left(transfer),
        }
    }

    fn describe_stuck(&self, stuck: &Stuck) -> Option<StuckReplica> {
        let (id, _) = *self.partitions.get(stuck.partition)?;
        Some(StuckReplica {
            topic: self.topic_name(id),
            partition: id.partition.0,
            broker_id: stuck.broker.0,
            reason: stuck.cause.to_string(),
        })
    }

    fn topic_name(&self, id: TopicIdPartition) -> String {
        let topic = self.situation.image.topic_by_id(id.topic_id);
        topic.map(|topic| topic.name.to_string()).unwrap_or_default()
    }
}

fn bytes_left(transfer: &Transfer<'_>) -> u64 {
    transfer
        .copies
        .iter()
        .map(|(_, bytes)| *bytes)
        .fold(0, u64::saturating_add)
}

/// The most bytes that one broker must send, or receive. Each direction of each broker has its own throttle.
fn busiest_bytes<'a>(transfers: impl Iterator<Item = &'a Transfer<'a>>) -> u64 {
    let (mut sent, mut received) = (BTreeMap::new(), BTreeMap::new());
    for transfer in transfers {
        for (broker, bytes) in &transfer.copies {
            for sum in [
                sent.entry(transfer.partition.leader).or_insert(0),
                received.entry(*broker).or_insert(0),
            ] {
                *sum = bytes.saturating_add(*sum);
            }
        }
    }
    sent.into_values().chain(received.into_values()).max().unwrap_or(0)
}
