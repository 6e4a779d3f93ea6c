//! Removes a broker from the cluster (KIP-631).

use types::{BrokerId, ErrorCode};

use crate::control::brokers::fence_broker::leave_in_sync;
use crate::control::brokers::service;
use crate::control::{ApiError, ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::{UnregisterBroker, UnregisterBrokerRequest, UnregisterBrokerResponse};

/// Decides on the removal of a broker. Its partitions stay assigned to it until an operator reassigns them.
///
/// # Errors
/// The broker isn't registered.
pub fn unregister_broker(
    image: &MetadataImage,
    request: &UnregisterBrokerRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<UnregisterBrokerResponse>, ApiError> {
    let id = BrokerId(request.broker_id);
    let Some(broker) = image.broker(id) else {
        let message = format!("broker id {id} is not currently registered");
        return Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, message));
    };
    let mut records = leave_in_sync(image, id, context);
    records.push(
        UnregisterBroker {
            broker_id: id.0,
            broker_epoch: broker.epoch.0,
        }
        .into(),
    );
    records.extend(service::forget(image, id));
    Ok(Decision {
        records,
        response: UnregisterBrokerResponse {},
    })
}
