//! One pass over all partitions: the planner's layout, the running moves, and what keeps optional moves from starting.

use std::collections::BTreeSet;

use types::{BrokerId, TopicIdPartition};

use super::Situation;
use super::wait::Wait;
use crate::balance::{Layout, PartitionSlot, Plan};
use crate::control::partitions::partition_change::difference;
use crate::image::{MetadataImage, PartitionRegistration};
use crate::proto::MoveReason;

/// A running or planned move.
#[derive(Debug)]
pub(super) struct Transfer<'a> {
    pub(super) id: TopicIdPartition,
    pub(super) partition: &'a PartitionRegistration,
    pub(super) to: Vec<BrokerId>,
    pub(super) reason: MoveReason,
    /// The size of a complete replica, if it is known.
    pub(super) bytes: Option<u64>,
    /// The new replicas that aren't in sync yet, with the bytes that each still lacks.
    pub(super) copies: Vec<(BrokerId, u64)>,
}

/// The cluster, prepared for the planner.
#[derive(Debug)]
pub(super) struct Outlook<'a> {
    pub(super) situation: Situation<'a>,
    pub(super) layout: Layout,
    /// The partitions, in the order of the layout.
    pub(super) partitions: Vec<(TopicIdPartition, &'a PartitionRegistration)>,
    /// All reassignments, also those of an operator.
    pub(super) running: Vec<Transfer<'a>>,
    /// Optional moves start only if this is empty.
    pub(super) obstacles: BTreeSet<Wait>,
}

impl<'a> Outlook<'a> {
    pub(super) fn of(situation: Situation<'a>) -> Self {
        let count = situation.image.partition_count();
        let mut outlook = Self {
            situation,
            layout: Layout {
                brokers: situation.broker_slots(),
                partitions: Vec::with_capacity(count),
            },
            partitions: Vec::with_capacity(count),
            running: Vec::new(),
            obstacles: situation.obstacles(),
        };
        for (number, topic) in (0..).zip(situation.image.topics()) {
            for (id, partition) in topic.partitions_with_ids() {
                outlook.add(number, id, partition);
            }
        }
        outlook
    }

    /// The moves of a plan for this layout.
    pub(super) fn planned(&self, plan: &Plan) -> Vec<Transfer<'a>> {
        let transfers = plan.moves.iter().filter_map(|planned| {
            let (id, partition) = *self.partitions.get(planned.partition)?;
            Some(self.transfer(id, partition, planned.replicas.clone(), planned.reason))
        });
        transfers.collect()
    }

    /// What keeps a planned move from starting. A new controller has no reports yet, and its plan knows no disk.
    pub(super) fn start_hindrance(&self, transfer: &Transfer<'_>) -> Option<Wait> {
        let Situation { image, loads, .. } = self.situation;
        let targets = transfer.copies.iter().map(|(broker, _)| *broker);
        let mut needed = targets.chain(transfer.partition.leader.filter(|_| transfer.bytes.is_none()));
        hindrance(image, transfer.id, &transfer.to).or_else(|| needed.find(|id| !loads.has(*id)).map(Wait::Report))
    }

    fn add(&mut self, topic: u32, id: TopicIdPartition, partition: &'a PartitionRegistration) {
        let Situation { image, loads, now, .. } = self.situation;
        let replicas = difference(&partition.replicas, &partition.removing);
        if partition.is_reassigning() {
            let reason = image
                .running_move(id)
                .map_or(MoveReason::Operator, |moved| moved.reason);
            self.add_running(self.transfer(id, partition, replicas.clone(), reason));
        }
        if is_restoring(partition) {
            self.obstacles.insert(Wait::Restore);
        } else if partition.is_under_replicated() || partition.leader.is_none() {
            self.obstacles.insert(Wait::UnderReplication);
        }
        let last = image.last_move(id).filter(|moved| moved.is_remembered(now));
        self.partitions.push((id, partition));
        self.layout.partitions.push(PartitionSlot {
            topic,
            bytes: loads.bytes(id, partition).unwrap_or(0),
            is_tiered: partition.tier.as_ref().is_some_and(|mark| mark.has_remote()),
            is_moving: partition.is_reassigning(),
            is_pinned: image.is_pinned(id),
            is_resting: last.is_some_and(|moved| moved.is_resting),
            left: last.map(|moved| difference(&moved.left, &replicas)).unwrap_or_default(),
            replicas,
        });
    }

    fn add_running(&mut self, transfer: Transfer<'a>) {
        if transfer.reason == MoveReason::Operator {
            self.obstacles.insert(Wait::Operator);
        }
        for (broker, bytes) in &transfer.copies {
            self.change_free(*broker, |free| free.saturating_sub(*bytes));
            self.layout
                .brokers
                .entry(*broker)
                .and_modify(|slot| slot.take_room(*bytes));
        }
        for broker in &transfer.partition.removing {
            self.change_free(*broker, |free| free.saturating_add(transfer.bytes.unwrap_or(0)));
        }
        self.running.push(transfer);
    }

    fn change_free(&mut self, broker: BrokerId, change: impl FnOnce(u64) -> u64) {
        if let Some(disk) = self.layout.brokers.get_mut(&broker).and_then(|slot| slot.disk.as_mut()) {
            disk.free = change(disk.free).min(disk.total);
        }
    }

    fn transfer(
        &self,
        id: TopicIdPartition,
        partition: &'a PartitionRegistration,
        to: Vec<BrokerId>,
        reason: MoveReason,
    ) -> Transfer<'a> {
        let loads = self.situation.loads;
        let bytes = loads.bytes(id, partition);
        let lacking = |broker| {
            bytes
                .unwrap_or(0)
                .saturating_sub(loads.replica_bytes(id, broker).unwrap_or(0))
        };
        let new = difference(&to, &partition.replicas)
            .into_iter()
            .chain(difference(&partition.adding, &partition.isr));
        let copies = new.map(|broker| (broker, lacking(broker))).collect();
        Transfer {
            id,
            partition,
            to,
            reason,
            bytes,
            copies,
        }
    }
}

/// What keeps a move to the replicas `to` from ending. It needs a leader to copy from, and all of them in sync.
pub(super) fn hindrance(image: &MetadataImage, id: TopicIdPartition, to: &[BrokerId]) -> Option<Wait> {
    let partition = image.partition(id)?;
    if partition.leader.is_none() {
        return Some(Wait::Leader);
    }
    if is_restoring(partition) {
        return Some(Wait::Restore);
    }
    let broker = *to
        .iter()
        .find(|broker| image.eligible_for_isr(id, **broker).is_none())?;
    Some(if image.is_active(broker) {
        Wait::Disk(broker)
    } else {
        Wait::Broker(broker)
    })
}

fn is_restoring(partition: &PartitionRegistration) -> bool {
    partition.tier.as_ref().is_some_and(|mark| mark.is_restoring)
}
