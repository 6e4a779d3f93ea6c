//! Stores the log start offset of a partition, if a replica hasn't confirmed a DeleteRecords.
//!
//! That replica may be elected later, and would serve the deleted records. So each new leader repeats the stored deletion.

use std::collections::BTreeSet;

use types::{BrokerEpoch, BrokerId, TopicIdPartition};

use crate::control::decision::check_broker_epoch;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::control::{BrokerEpochError, ControlContext, Decision};
use crate::image::{MetadataImage, Mirroring};
use crate::levels::Level;
use crate::proto::{StoreDeletionsRequest, StoreDeletionsResponse, UnconfirmedDeletion};

/// Whether a leader must store a deletion before it answers. `has_confirmed` says which replicas have checkpointed it.
#[must_use]
pub fn must_store_deletion(
    image: &MetadataImage,
    id: TopicIdPartition,
    has_confirmed: &dyn Fn(BrokerId) -> bool,
) -> bool {
    let mut replicas = image.partition(id).into_iter().flat_map(|it| &it.replicas);
    image.level() >= Level::ELECTIONS
        && !bugs::is_planted(bugs::Bug::DeletionNotStored)
        && !replicas.all(|replica| has_confirmed(*replica))
}

/// Stores the deletions of the partitions that the broker still leads.
pub(in crate::control) fn store_deletions(
    image: &MetadataImage,
    request: &StoreDeletionsRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<StoreDeletionsResponse>, BrokerEpochError> {
    let leader = BrokerId(request.broker_id);
    check_broker_epoch(image, leader, BrokerEpoch(request.broker_epoch))?;
    let (mut decision, mut seen) = (Decision::unchanged(StoreDeletionsResponse::default()), BTreeSet::new());
    let mut builder_of = |deletion: &UnconfirmedDeletion| {
        let id = TopicIdPartition::try_from(deletion.partition.as_ref()?).ok()?;
        let builder = PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)?;
        let partition = builder.partition();
        let leads = partition.leader == Some(leader) && partition.leader_epoch.0 == deletion.leader_epoch;
        (leads && partition.mirroring != Mirroring::Mirrored && seen.insert(id)).then_some(builder)
    };
    for deletion in &request.deletions {
        let builder = builder_of(deletion);
        decision.response.stored.push(builder.is_some());
        let record = builder.and_then(|builder| builder.deleted_below(deletion.log_start_offset).build());
        decision.records.extend(record);
    }
    Ok(decision)
}
