//! Elects preferred replicas that are in sync again, and retries elections for partitions without a leader.
//!
//! The controller calls this regularly, and after a broker has returned. The number of leader changes per call is
//! limited, so that a returning broker doesn't get thousands of leaderships at once.

use types::TopicIdPartition;

use crate::control::partitions::partition_change::{Election, Liveness, PartitionChangeBuilder};
use crate::control::{ControlContext, Decision, after};
use crate::image::{MetadataImage, PartitionRegistration};
use crate::proto::{MetadataRecord, RebalanceLeadersRequest, RebalanceLeadersResponse};

/// Changes at most `max_moves` leaders. If the response reports fewer changes than that, no election is left to do.
pub fn rebalance_leaders(
    image: &MetadataImage,
    request: &RebalanceLeadersRequest,
    context: &ControlContext<'_>,
) -> Decision<RebalanceLeadersResponse> {
    let max_moves = usize::try_from(request.max_moves).unwrap_or(usize::MAX);
    let leaderless = image.leaderless_partitions().filter_map(|id| {
        let builder = PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)?;
        builder.build()
    });
    // One pass over the topics is much faster than a lookup for each replica of each broker.
    let partitions = image.topics_by_id().flat_map(|topic| topic.partitions_with_ids());
    let misplaced = partitions
        .filter(|(_, partition)| !partition.has_preferred_leader())
        .filter_map(|(id, partition)| elect_preferred(image, id, partition, context));
    let records: Vec<_> = leaderless.chain(misplaced).take(max_moves).collect();
    let moved = u32::try_from(records.len()).unwrap_or(u32::MAX);
    Decision {
        records,
        response: RebalanceLeadersResponse { moved },
    }
}

fn elect_preferred(
    image: &MetadataImage,
    id: TopicIdPartition,
    partition: &PartitionRegistration,
    context: &ControlContext<'_>,
) -> Option<MetadataRecord> {
    let preferred = partition.preferred_leader().filter(|id| partition.isr.contains(id))?;
    let fitness = Liveness::of(image).fitness(id, preferred);
    // A preferred replica with a full log directory isn't elected, so another ISR member leads (META-11).
    let misplaced = partition.leader.is_some() && fitness.is_active() && fitness.has_room;
    if !misplaced {
        return None;
    }
    let builder = PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)?;
    let record = builder.election(Election::Preferred).build()?;
    after(partition, Some(&record)).has_preferred_leader().then_some(record)
}
