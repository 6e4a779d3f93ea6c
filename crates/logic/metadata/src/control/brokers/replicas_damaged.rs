//! Handles replicas that lack records which they have acknowledged, so that no such replica is elected before one that
//! has them (promises KEEP and HEAL).
//!
//! A replica without its log leaves the ISR and the ELR, as after an unclean shutdown. A damaged replica leaves them
//! only if another member of the ISR can lead. Otherwise it keeps serving its undamaged records.

use std::collections::BTreeMap;

use types::{BrokerEpoch, BrokerId, TopicIdPartition};

use crate::control::decision::check_broker_epoch;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::control::{BrokerEpochError, ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::{FormerLog, PartitionId, ReplicasDamagedRequest, ReplicasDamagedResponse};

/// The maximum number of replicas that one request changes. The broker reports the remaining ones again.
const REPLICAS_MAX: usize = crate::record::REPORTED_REPLICAS_MAX;

/// Takes a broker's lost and damaged replicas out of the ISR and the ELR.
///
/// # Errors
/// The broker has registered again, with a newer epoch.
pub fn replicas_damaged(
    image: &MetadataImage,
    request: &ReplicasDamagedRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<ReplicasDamagedResponse>, BrokerEpochError> {
    let broker = BrokerId(request.broker_id);
    check_broker_epoch(image, broker, BrokerEpoch(request.broker_epoch))?;
    let named = |ids: &[PartitionId], is_lost: bool| {
        let ids = ids.iter().filter_map(|id| TopicIdPartition::try_from(id).ok());
        ids.map(|id| (id, is_lost)).collect::<BTreeMap<_, _>>()
    };
    let mut reported = named(&request.damaged, false);
    reported.extend(named(&request.lost, true));
    let change = |(id, is_lost): (TopicIdPartition, bool)| {
        let liveness = Liveness::without(image, broker);
        let builder = PartitionChangeBuilder::new(liveness, id, context.defaults)?;
        let partition = builder.partition();
        let can_lead = |member: &BrokerId| {
            let fitness = liveness.fitness(id, *member);
            fitness.is_active() && fitness.is_reachable
        };
        let leaves = partition.relies_on(broker) && (is_lost || partition.isr.iter().any(can_lead));
        leaves.then(|| builder.without_unclean(broker, FormerLog::Unsynced).build())?
    };
    Ok(Decision {
        records: reported.into_iter().filter_map(change).take(REPLICAS_MAX).collect(),
        response: ReplicasDamagedResponse {},
    })
}
