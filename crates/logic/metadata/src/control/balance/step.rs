//! Turns a round's step into records. The metadata may have changed since the round, so each part is checked again.

use types::{BrokerId, TopicIdPartition};

use super::cancel::cancel;
use super::outlook::hindrance;
use crate::balance::settings::BrokerMode;
use crate::control::partitions::partition_change::{Election, Liveness, PartitionChangeBuilder, difference};
use crate::control::{ControlContext, Decision, unregister_broker};
use crate::image::{BalancerMove, MetadataImage, PartitionRegistration, broker_ids};
use crate::proto::{
    BalancerStep, BalancerStepResponse, DrainedBroker, ForgetMoves, MetadataRecord, MoveOrder, MoveReason,
    UnregisterBrokerRequest,
};
use crate::record::partition_from;

pub(in crate::control) fn balancer_step(
    image: &MetadataImage,
    step: &BalancerStep,
    context: &ControlContext<'_>,
) -> Decision<BalancerStepResponse> {
    let (mut records, mut response) = (Vec::new(), BalancerStepResponse::default());
    let is_current = step.seen.as_ref() == Some(image.balancer_state());
    records.extend(step.settled.clone().filter(|_| is_current).map(MetadataRecord::from));
    for cancelled in step
        .cancels
        .iter()
        .filter_map(|order| cancel(image, unchanged(image, order)?, context.defaults))
    {
        records.extend(cancelled);
        response.cancelled += 1;
    }
    let wanted = step
        .starts
        .iter()
        .filter(|order| is_current || !is_optional(order.reason()));
    for started in wanted.filter_map(|order| start(image, order, context)) {
        records.extend(started);
        response.started += 1;
    }
    for broker in &step.removals {
        if let Some(removed) = remove(image, broker, context) {
            records.extend(removed);
            response.removed_brokers.push(broker.broker_id);
        }
    }
    if step.forgets_old_moves {
        let started_ms = context.now.0.saturating_sub(BalancerMove::REMEMBERED_MS);
        records.push(ForgetMoves { started_ms }.into());
    }
    Decision { records, response }
}

/// Whether a move only improves the balance, so that it can wait.
pub(super) fn is_optional(reason: MoveReason) -> bool {
    !matches!(reason, MoveReason::Drain | MoveReason::DeadBroker)
}

/// Whether the broker is to be unregistered as soon as it has stopped.
pub(super) fn is_drained(image: &MetadataImage, id: BrokerId) -> bool {
    let is_empty = image.replicas_on(id) == 0;
    let is_empty = is_empty || bugs::is_planted(bugs::Bug::BalanceRemovesBrokerEarly);
    is_empty && image.broker_mode(id) == BrokerMode::Drain && image.is_to_be_removed(id)
}

/// The order's partition, if it hasn't changed since the round (BALANCER-1).
fn unchanged(image: &MetadataImage, order: &MoveOrder) -> Option<TopicIdPartition> {
    let id = partition_from(&order.topic_id, order.index).ok()?;
    (image.partition(id)?.partition_epoch.0 == order.partition_epoch).then_some(id)
}

fn start(image: &MetadataImage, order: &MoveOrder, context: &ControlContext<'_>) -> Option<Vec<MetadataRecord>> {
    let id = unchanged(image, order)?;
    let builder = PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)?;
    let (partition, to) = (builder.partition(), broker_ids(&order.replicas));
    let (adding, removing) = (
        difference(&to, &partition.replicas),
        difference(&partition.replicas, &to),
    );
    let is_possible = !partition.is_reassigning()
        && (!image.is_pinned(id) || !is_optional(order.reason()))
        && hindrance(image, id, &to).is_none()
        && adding.iter().all(|broker| image.accepts_replicas(*broker));
    if !is_possible || !still_holds(image, order.reason(), partition, &removing) {
        return None;
    }
    if adding.is_empty() {
        let reordered = builder.replicas(to, adding, removing).election(Election::Preferred);
        return Some(vec![reordered.build()?]);
    }
    let last = image.last_move(id).filter(|moved| moved.is_remembered(context.now));
    let mut left = last.map(|moved| difference(&moved.left, &removing)).unwrap_or_default();
    // A broker that was drained or dead may be filled again as soon as it is back.
    if is_optional(order.reason()) {
        left.extend(&removing);
    }
    let moved = BalancerMove {
        reason: order.reason(),
        started: context.now,
        from: partition.replicas.clone(),
        to: to.clone(),
        left,
        is_resting: is_optional(order.reason()) || last.is_some_and(|moved| moved.is_resting),
        is_running: true,
        bytes_per_second: context.defaults.balance.bytes_per_second,
        replica_bytes: order.replica_bytes,
    };
    let removing = if bugs::is_planted(bugs::Bug::BalanceDropsReplicaEarly) {
        Vec::new()
    } else {
        removing
    };
    let change = builder
        .replicas([to, removing.clone()].concat(), adding, removing)
        .build()?;
    Some(vec![change, moved.to_record(id)])
}

fn still_holds(
    image: &MetadataImage,
    reason: MoveReason,
    partition: &PartitionRegistration,
    removing: &[BrokerId],
) -> bool {
    match reason {
        MoveReason::Drain => removing.iter().any(|id| image.broker_mode(*id) == BrokerMode::Drain),
        MoveReason::DeadBroker => removing.iter().any(|id| !image.is_active(*id)),
        _ => !partition.is_under_replicated(),
    }
}

fn remove(image: &MetadataImage, drained: &DrainedBroker, context: &ControlContext<'_>) -> Option<Vec<MetadataRecord>> {
    let broker_id = drained.broker_id;
    let broker = image.broker(BrokerId(broker_id))?;
    if !broker.fenced || broker.epoch.0 != drained.broker_epoch || !is_drained(image, broker.id) {
        return None;
    }
    Some(
        unregister_broker(image, &UnregisterBrokerRequest { broker_id }, context)
            .ok()?
            .records,
    )
}
