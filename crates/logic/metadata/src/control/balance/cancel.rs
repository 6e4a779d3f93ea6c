//! When and how the balancer cancels a move of its own.

use types::{BrokerId, TopicIdPartition};

use super::Situation;
use super::step::is_optional;
use crate::balance::settings::BrokerMode;
use crate::control::ControlDefaults;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder, difference};
use crate::image::{BalancerMove, MetadataImage, PartitionRegistration};
use crate::proto::{MetadataRecord, MoveReason};

/// How long a move waits for a fenced target. A restart takes less, and keeps what was copied.
pub(super) const FENCED_TARGET_MS: i64 = 300_000;

impl Situation<'_> {
    /// Whether a running move can't end, or isn't wanted any more.
    pub(super) fn is_to_cancel(&self, id: TopicIdPartition, moved: &BalancerMove) -> bool {
        let image = self.image;
        let fails = |broker: BrokerId| {
            // A move may have to wait for any of its replicas. So a dead one that must leave needs a new plan.
            let is_gone = self.is_dead_for(broker, 0) && self.is_leaving(broker);
            let takes_nothing = image.broker(broker).is_none()
                || self.is_dead_for(broker, FENCED_TARGET_MS)
                || image.broker_mode(broker) == BrokerMode::Drain
                || moved.to.iter().all(|target| !image.is_reachable(*target))
                || image.is_replica_offline(id, broker)
                || image.is_too_full_to_join(id, broker);
            is_gone || (takes_nothing && !moved.from.contains(&broker))
        };
        is_drain_over(image, moved) || moved.to.iter().copied().any(fails)
    }
}

/// Whether the move serves a drain that the operator has ended.
pub(super) fn is_drain_over(image: &MetadataImage, moved: &BalancerMove) -> bool {
    let drains = |id: &BrokerId| !moved.to.contains(id) && image.broker_mode(*id) == BrokerMode::Drain;
    // Unregistering a broker clears its mode, but its replicas are lost for good.
    let is_gone = |id: &BrokerId| image.broker(*id).is_none();
    moved.reason == MoveReason::Drain && !moved.from.iter().any(|id| drains(id) || is_gone(id))
}

/// The records that cancel a running move. `None` while the partition needs the move's new replicas (BALANCER-2).
pub(super) fn cancel(
    image: &MetadataImage,
    id: TopicIdPartition,
    defaults: &ControlDefaults,
) -> Option<[MetadataRecord; 2]> {
    let moved = image.running_move(id)?;
    let builder = PartitionChangeBuilder::new(Liveness::of(image), id, defaults)?;
    let partition = builder.partition();
    let min_isr = image.min_insync_replicas(&image.topic_by_id(id.topic_id)?.name);
    let is_safe = |replicas: &Vec<BrokerId>| {
        let in_sync = replicas
            .iter()
            .filter(|replica| partition.isr.contains(replica) && image.is_active(**replica));
        let mut electable = partition
            .isr
            .iter()
            .chain(&partition.elr)
            .chain(&partition.last_known_elr);
        in_sync.count() >= min_isr.effective(replicas.len()) || electable.all(|replica| replicas.contains(replica))
    };
    // If the min ISR needs a new replica that has arrived, that one replaces a dead one.
    let lagging = difference(&partition.removing, &partition.isr);
    let lagging_or_dead = lagging.iter().copied().chain(image.dead_brokers()).collect();
    let choices: [Vec<BrokerId>; 2] = [lagging, lagging_or_dead];
    let replicas = choices
        .iter()
        .map(|given_up| remaining(partition, &moved.from, given_up))
        .find(is_safe)?;
    let ended = BalancerMove {
        left: difference(&moved.left, &replicas),
        is_resting: moved.is_resting && !is_optional(moved.reason),
        is_running: false,
        ..moved.clone()
    };
    let change = builder.replicas(replicas, Vec::new(), Vec::new()).build()?;
    Some([change, ended.to_record(id)])
}

/// The replicas from before the move. A new replica that is in sync takes the place of one that is given up.
fn remaining(partition: &PartitionRegistration, from: &[BrokerId], given_up: &[BrokerId]) -> Vec<BrokerId> {
    let mut arrived = partition.adding.iter().filter(|new| partition.isr.contains(new));
    let kept = from.iter().map(|old| {
        if given_up.contains(old) {
            arrived.next().unwrap_or(old)
        } else {
            old
        }
    });
    kept.copied().collect()
}
