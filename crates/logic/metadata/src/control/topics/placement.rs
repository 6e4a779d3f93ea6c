//! Chooses the brokers for the replicas of new partitions.
//!
//! [`Placer`] ranks the brokers:
//! - The replicas of a partition are in as many racks as possible, and avoid nearly full disks.
//! - The topic's leaders and replicas are spread evenly. The rest goes to the brokers with the fewest of all topics.
//! - Brokers that are fenced, shutting down, in maintenance or out of disk space get replicas only if there are too few
//!   others. Cordoned and drained brokers get none (KIP-1066).
//! - An unreachable broker becomes the leader only if all active brokers are unreachable.

use thiserror::Error;
use types::BrokerId;

use crate::balance::{BrokerSlot, Disk, Placer, Spread};
use crate::control::topics::topic_rules::Budget;
use crate::control::{ControlContext, ControlDefaults};
use crate::image::MetadataImage;

const FULL_DISK: Disk = Disk { total: 1, free: 0 };

/// Why partitions can't be placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum PlacementError {
    /// A replication factor below one.
    #[error("replication factor must be larger than 0")]
    NotPositive,
    /// The replication factor is higher than the number of registered brokers.
    #[error("unable to replicate the partition {wanted} time(s): the cluster has {registered} broker(s)")]
    TooFewBrokers {
        /// The replication factor.
        wanted: usize,
        /// The number of registered brokers.
        registered: usize,
    },
    /// Too few brokers are left without the cordoned and the drained ones.
    #[error(
        "unable to replicate the partition {wanted} time(s): {cordoned} of the cluster's {registered} broker(s) are cordoned or drained"
    )]
    Cordoned {
        /// The replication factor.
        wanted: usize,
        /// The number of brokers that get no replicas.
        cordoned: usize,
        /// The number of registered brokers.
        registered: usize,
    },
    /// No broker is active, so none could lead.
    #[error("all brokers are currently fenced, cordoned or shutting down")]
    NoActiveBroker,
}

/// Chooses the replicas of `partitions` new partitions of `topic`. Each replica list starts with the leader. The caller
/// takes them from the `budget`, which checks the brokers' limits.
pub(crate) fn place(
    image: &MetadataImage,
    mut topic: Spread,
    partitions: usize,
    replication_factor: usize,
    budget: &Budget,
    context: &mut ControlContext<'_>,
) -> Result<Vec<Vec<BrokerId>>, PlacementError> {
    let slots: Vec<_> = candidates(image, context.defaults)
        .map(|id| (id, slot(image, id, context)))
        .collect();
    let (wanted, registered) = (replication_factor, image.brokers().count());
    if wanted == 0 {
        return Err(PlacementError::NotPositive);
    }
    if wanted > registered {
        return Err(PlacementError::TooFewBrokers { wanted, registered });
    }
    if wanted > slots.len() {
        return Err(PlacementError::Cordoned {
            wanted,
            cordoned: registered - slots.len(),
            registered,
        });
    }
    if !slots.iter().any(|(_, slot)| slot.is_alive) {
        return Err(PlacementError::NoActiveBroker);
    }
    let mut placer = Placer::new(slots, |id| budget.count_on(image, id));
    Ok(placer.place(&mut topic, partitions, wanted, context.random))
}

/// The brokers that take new replicas.
pub(super) fn candidates<'a>(
    image: &'a MetadataImage,
    defaults: &'a ControlDefaults,
) -> impl Iterator<Item = BrokerId> + 'a {
    let stays = |id: &BrokerId| image.broker_slot(*id, &defaults.balance).leaving.is_none() && !image.is_cordoned(*id);
    image.brokers().map(|broker| broker.id).filter(stays)
}

fn slot(image: &MetadataImage, id: BrokerId, context: &ControlContext<'_>) -> BrokerSlot {
    let reported = context.disks.get(&id).copied();
    BrokerSlot {
        disk: image.is_broker_full(id).then_some(FULL_DISK).or(reported),
        ..image
            .broker_slot(id, &context.defaults.balance)
            .within_memory(context.replica_limits.get(&id))
    }
}
