//! Unfences a broker once it has replayed the metadata log up to its own registration.

use types::{BrokerEpoch, BrokerId, TopicIdPartition};

use crate::control::decision::check_broker_epoch;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::control::{BrokerEpochError, ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::{BrokerChange, MetadataRecord, UnfenceBrokerRequest, UnfenceBrokerResponse};

/// Runs a leader election for each of the broker's partitions whose leader is missing, unreachable (META-10), in
/// maintenance or out of disk space (META-11).
pub(crate) fn take_over(
    image: &MetadataImage,
    id: BrokerId,
    liveness: Liveness<'_>,
    context: &ControlContext<'_>,
) -> Vec<MetadataRecord> {
    let waits = |partition: &TopicIdPartition| {
        image.partition(*partition).is_some_and(|found| {
            found
                .leader
                .is_none_or(|leader| !liveness.fitness(*partition, leader).is_faultless())
        })
    };
    image
        .partitions_of(id)
        .filter(waits)
        .filter_map(|partition| PartitionChangeBuilder::new(liveness, partition, context.defaults)?.build())
        .collect()
}

/// Unfences a broker. The broker also becomes leader of partitions that had no other eligible replica.
///
/// The broker stays fenced until it has applied the record of its registration. By then it has also applied the records
/// that removed its leaderships from before the restart. It also stays fenced during a restore (RESTORE-1).
///
/// # Errors
/// The broker has registered again, with a newer epoch.
pub fn unfence_broker(
    image: &MetadataImage,
    request: &UnfenceBrokerRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<UnfenceBrokerResponse>, BrokerEpochError> {
    let id = BrokerId(request.broker_id);
    check_broker_epoch(image, id, BrokerEpoch(request.broker_epoch))?;
    if image.broker(id).is_some_and(|broker| !broker.fenced) {
        return Ok(Decision::unchanged(UnfenceBrokerResponse { unfenced: true }));
    }
    // The broker epoch is the offset of the registration's record. A broker that has applied this record reports a
    // higher metadata offset.
    if request.metadata_offset <= request.broker_epoch || image.is_restore_unfinished() {
        return Ok(Decision::unchanged(UnfenceBrokerResponse { unfenced: false }));
    }
    let change = BrokerChange {
        broker_id: id.0,
        broker_epoch: request.broker_epoch,
        fenced: Some(false),
        in_controlled_shutdown: Some(false),
        ..BrokerChange::default()
    };
    let mut records = vec![change.into()];
    records.extend(take_over(image, id, Liveness::with(image, id), context));
    Ok(Decision {
        records,
        response: UnfenceBrokerResponse { unfenced: true },
    })
}
