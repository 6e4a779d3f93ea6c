//! Fences a broker that has lost its session. Its leaderships move, and it leaves the ISRs (KIP-631, KIP-966).

use types::{BrokerEpoch, BrokerId};

use crate::control::decision::check_broker_epoch;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::control::{BrokerEpochError, ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::{BrokerChange, FenceBrokerRequest, FenceBrokerResponse, MetadataRecord};

/// Builds the records that fence a broker. The work grows with the number of the broker's own partitions, not with the
/// size of the cluster.
///
/// The record that fences the broker comes after the partition changes. If only some of the records are committed, the
/// broker is still unfenced. The next active controller then finds no session for the broker, and fences it again.
///
/// # Errors
/// The broker has registered again, with a newer epoch. The new incarnation must not be fenced.
pub fn fence_broker(
    image: &MetadataImage,
    request: &FenceBrokerRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<FenceBrokerResponse>, BrokerEpochError> {
    let id = BrokerId(request.broker_id);
    check_broker_epoch(image, id, BrokerEpoch(request.broker_epoch))?;
    let mut records = leave_in_sync(image, id, context);
    if image.broker(id).is_some_and(|broker| !broker.fenced) {
        // Fencing doesn't clear `in_controlled_shutdown`. The flag is cleared when the broker is unfenced or a new
        // process registers.
        let change = BrokerChange {
            broker_id: id.0,
            broker_epoch: request.broker_epoch,
            fenced: Some(true),
            ..BrokerChange::default()
        };
        records.push(change.into());
    }
    Ok(Decision {
        records,
        response: FenceBrokerResponse {},
    })
}

/// Moves all leaderships away from the broker, and removes it from every ISR in which it isn't the last member.
///
/// The elections come first, because nobody serves these partitions, and the records may need several Raft entries.
pub(crate) fn leave_in_sync(image: &MetadataImage, id: BrokerId, context: &ControlContext<'_>) -> Vec<MetadataRecord> {
    let liveness = Liveness::without(image, id);
    let (led, followed): (Vec<_>, Vec<_>) = image
        .partitions_of(id)
        .partition(|partition| image.partition(*partition).is_some_and(|it| it.leader == Some(id)));
    led.into_iter()
        .chain(followed)
        .filter_map(|partition| {
            PartitionChangeBuilder::new(liveness, partition, context.defaults)?
                .without_in_sync(id)
                .build()
        })
        .collect()
}
