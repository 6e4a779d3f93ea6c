//! Stores in the metadata whether the controller can connect to a broker's inter-broker address.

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
/// Only a fenced broker is marked as unreachable, because it leads no partitions. An unfenced broker keeps its
/// leaderships, because clients may reach it over networks that the controller isn't in.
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
    let changes = image
        .broker(id)
        .is_some_and(|broker| broker.unreachable != request.unreachable && (broker.fenced || !request.unreachable));
    if !changes {
        return Ok(Decision::unchanged(response));
    }
    let change = BrokerChange {
        broker_id: id.0,
        broker_epoch: request.broker_epoch,
        unreachable: Some(request.unreachable),
        ..BrokerChange::default()
    };
    let mut records = vec![change.into()];
    if !request.unreachable {
        records.extend(take_over(image, id, Liveness::with_reachable(image, id), context));
    }
    Ok(Decision { records, response })
}
