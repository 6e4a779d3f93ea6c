//! One round of the balancer: which moves start or are cancelled now, and what has come to rest.

use types::TopicIdPartition;

use super::Situation;
use super::cancel::{FENCED_TARGET_MS, cancel};
use super::outlook::{Outlook, Transfer};
use super::slots::Slots;
use super::status::LISTED_MAX;
use super::step::{is_drained, is_optional};
use crate::balance::{Goals, plan};
use crate::image::{PartitionRegistration, numbers};
use crate::proto::{BalanceStatus, BalancerState, BalancerStep, DrainedBroker, MoveOrder, MoveReason};
use crate::record::uuid_bytes;

/// The most moves that one step starts, and the most that it cancels. Their records share a Raft entry.
const STEP_MOVES_MAX: usize = 2_000;

/// The result of a round.
#[derive(Debug, Clone, Default)]
pub struct BalancerRound {
    /// The request for the controller's writer, if there is something to do.
    pub step: Option<BalancerStep>,
    /// The status before the step. `None` if the balancer has no work, and hasn't read the partitions.
    pub status: Option<BalanceStatus>,
    /// The milliseconds after which a round may have another result although nothing has changed.
    pub due_in_ms: Option<i64>,
}

impl Situation<'_> {
    /// Decides what the balancer does next.
    #[must_use]
    pub fn round(&self) -> BalancerRound {
        if self.image.is_restore_unfinished() {
            return BalancerRound::default();
        }
        let mut step = BalancerStep {
            cancels: self.cancels(),
            removals: self.removals(),
            ..BalancerStep::default()
        };
        let goals = self
            .goals()
            .or_else(|| self.image.running_moves().next().map(|_| Goals::Drains));
        let status = goals.map(|goals| self.pursue(goals, &mut step));
        let seen = Some(self.image.balancer_state().clone());
        BalancerRound {
            step: (step != BalancerStep::default()).then_some(BalancerStep { seen, ..step }),
            status,
            due_in_ms: self.due_in_ms(),
        }
    }

    fn pursue(&self, goals: Goals, step: &mut BalancerStep) -> BalanceStatus {
        let outlook = Outlook::of(*self);
        let whole = plan(&outlook.layout, goals);
        let planned = outlook.planned(&whole);
        if goals == Goals::Drains || outlook.obstacles.is_empty() {
            step.starts = outlook.starts(&planned);
            if goals > Goals::Drains && outlook.running.is_empty() && planned.is_empty() {
                step.settled = self.settled();
            }
        } else if planned.iter().any(|transfer| !is_optional(transfer.reason)) {
            // In the whole plan, the move of a drain may also replace other replicas of its partition.
            step.starts = outlook.starts(&outlook.planned(&plan(&outlook.layout, Goals::Drains)));
        }
        outlook.status(&planned, &whole.stuck, LISTED_MAX)
    }

    fn settled(&self) -> Option<BalancerState> {
        let mut state = self.image.balancer_state().clone();
        state.is_requested = false;
        state
            .new_brokers
            .retain(|new| !self.can_fill(types::BrokerId(new.broker_id)));
        (state != *self.image.balancer_state()).then_some(state)
    }

    fn cancels(&self) -> Vec<MoveOrder> {
        let image = self.image;
        let due = image
            .running_moves()
            .filter(|(id, moved)| self.is_to_cancel(*id, moved));
        let safe = due.filter(|(id, _)| cancel(image, *id, self.defaults).is_some());
        safe.filter_map(|(id, _)| Some(order(id, image.partition(id)?)))
            .take(STEP_MOVES_MAX)
            .collect()
    }

    fn removals(&self) -> Vec<DrainedBroker> {
        let drained = self
            .image
            .brokers()
            .filter(|broker| broker.fenced && is_drained(self.image, broker.id));
        let removals = drained.map(|broker| DrainedBroker {
            broker_id: broker.id.0,
            broker_epoch: broker.epoch.0,
        });
        removals.collect()
    }

    fn due_in_ms(&self) -> Option<i64> {
        let limits = [FENCED_TARGET_MS, self.settings().dead_broker_ms];
        let left = self
            .dead_ms
            .values()
            .flat_map(|dead| limits.map(|limit| limit.saturating_sub(*dead)));
        left.filter(|ms| *ms > 0).chain(self.delay_left_ms()).min()
    }
}

impl Outlook<'_> {
    /// The most urgent moves that can end, and for which their brokers have room.
    fn starts(&self, planned: &[Transfer<'_>]) -> Vec<MoveOrder> {
        let mut slots = Slots::default();
        for transfer in self
            .running
            .iter()
            .filter(|transfer| transfer.reason != MoveReason::Operator && !transfer.copies.is_empty())
        {
            slots.take(transfer);
        }
        let orders = planned.iter().filter_map(|transfer| {
            if !slots.has_room(transfer) || self.start_hindrance(transfer).is_some() {
                return None;
            }
            slots.take(transfer);
            Some(MoveOrder {
                replicas: numbers(&transfer.to),
                reason: transfer.reason.into(),
                replica_bytes: transfer.bytes.unwrap_or(0),
                ..order(transfer.id, transfer.partition)
            })
        });
        orders.take(STEP_MOVES_MAX).collect()
    }
}

fn order(id: TopicIdPartition, partition: &PartitionRegistration) -> MoveOrder {
    MoveOrder {
        topic_id: uuid_bytes(id.topic_id.0),
        index: id.partition.0,
        partition_epoch: partition.partition_epoch.0,
        ..MoveOrder::default()
    }
}
