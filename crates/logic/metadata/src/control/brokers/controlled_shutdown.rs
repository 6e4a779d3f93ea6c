//! Moves the leaderships of a broker in controlled shutdown, while the broker still serves clients (KIP-631).
//!
//! Unlike in Kafka, a partition without another eligible replica keeps its leader until the broker stops, so the
//! partition is available for longer. If a follower catches up meanwhile, the AlterPartition that adds it to the ISR
//! also makes it the leader.

use types::{BrokerEpoch, BrokerId, TopicIdPartition};

use crate::control::decision::check_broker_epoch;
use crate::control::partitions::partition_change::{Election, Liveness, PartitionChangeBuilder};
use crate::control::{BrokerEpochError, ControlContext, Decision};
use crate::image::{MetadataImage, PartitionRegistration};
use crate::proto::metadata_record::Record;
use crate::proto::{BrokerChange, ControlledShutdownRequest, ControlledShutdownResponse, MetadataRecord};

/// Marks a broker as shutting down, and moves its leaderships. The broker repeats the request until the response has
/// `ready_to_stop`, or until its own timeout expires.
///
/// # Errors
/// The broker has registered again, with a newer epoch.
pub fn controlled_shutdown(
    image: &MetadataImage,
    request: &ControlledShutdownRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<ControlledShutdownResponse>, BrokerEpochError> {
    let id = BrokerId(request.broker_id);
    check_broker_epoch(image, id, BrokerEpoch(request.broker_epoch))?;
    let mut records = Vec::new();
    if image.broker(id).is_some_and(|broker| !broker.in_controlled_shutdown) {
        let change = BrokerChange {
            broker_id: id.0,
            broker_epoch: request.broker_epoch,
            in_controlled_shutdown: Some(true),
            ..BrokerChange::default()
        };
        records.push(change.into());
    }

    let mut response = ControlledShutdownResponse {
        ready_to_stop: true,
        ..ControlledShutdownResponse::default()
    };
    for partition_id in image.partitions_of(id) {
        let Some(partition) = image.partition(partition_id) else {
            continue;
        };
        let leads = partition.leader == Some(id);
        match leave(image, partition_id, id, context) {
            Some(record) if !leads => records.push(record),
            Some(record) if hands_over(image, &record, id) => {
                response.moved_leaderships += 1;
                records.push(record);
            }
            _ if leads => {
                response.remaining_leaderships += 1;
                response.ready_to_stop &= !a_successor_may_catch_up(image, partition_id, partition, id);
            }
            _ => {}
        }
    }
    Ok(Decision { records, response })
}

fn leave(
    image: &MetadataImage,
    partition: TopicIdPartition,
    id: BrokerId,
    context: &ControlContext<'_>,
) -> Option<MetadataRecord> {
    let liveness = Liveness::without(image, id);
    PartitionChangeBuilder::new(liveness, partition, context.defaults)?
        .election(Election::Online)
        .without_in_sync(id)
        .build()
}

fn hands_over(image: &MetadataImage, record: &MetadataRecord, leaving: BrokerId) -> bool {
    let Some(Record::PartitionChange(change)) = &record.record else {
        return false;
    };
    change
        .leader
        .is_some_and(|leader| leader >= 0 && serves_as_well(image, BrokerId(leader), leaving))
}

/// Whether `successor` can serve clients as well as `leaving`, the broker that shuts down. Returns false if `successor`
/// is unreachable while `leaving` is reachable. The old leader then keeps the leadership until it stops (META-10).
fn serves_as_well(image: &MetadataImage, successor: BrokerId, leaving: BrokerId) -> bool {
    image.is_reachable(successor) || !image.is_reachable(leaving)
}

fn a_successor_may_catch_up(
    image: &MetadataImage,
    id: TopicIdPartition,
    partition: &PartitionRegistration,
    leaving: BrokerId,
) -> bool {
    partition.replicas.iter().any(|replica| {
        let fitness = Liveness::without(image, leaving).fitness(id, *replica);
        fitness.is_active() && fitness.has_room && serves_as_well(image, *replica, leaving)
    })
}
