//! Stores in the metadata whether the other nodes reach a broker's inter-broker address.

use types::{BrokerEpoch, BrokerId};

use crate::control::brokers::unfence_broker::take_over;
use crate::control::decision::check_broker_epoch;
use crate::control::partitions::partition_change::Liveness;
use crate::control::{BrokerEpochError, ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::{BrokerChange, BrokerReachabilityRequest, BrokerReachabilityResponse};

/// Marks a broker as unreachable, or as reachable again. An unreachable broker is the last choice in leader elections
/// (META-10).
///
/// A repeated request repeats the elections. An earlier controller may have committed only some of them.
///
/// # Errors
/// The broker has registered again, with a newer epoch.
pub fn broker_reachability(
    image: &MetadataImage,
    request: &BrokerReachabilityRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<BrokerReachabilityResponse>, BrokerEpochError> {
    let id = BrokerId(request.broker_id);
    check_broker_epoch(image, id, BrokerEpoch(request.broker_epoch))?;
    let response = BrokerReachabilityResponse {};
    let changes = image.is_reachable(id) == request.unreachable;
    let change = BrokerChange {
        broker_id: id.0,
        broker_epoch: request.broker_epoch,
        unreachable: Some(request.unreachable),
        ..BrokerChange::default()
    };
    let liveness = Liveness::with_reachable(image, id, !request.unreachable);
    let mut records = Vec::from_iter(changes.then(|| change.into()));
    records.extend(take_over(image, id, liveness, context));
    Ok(Decision { records, response })
}
