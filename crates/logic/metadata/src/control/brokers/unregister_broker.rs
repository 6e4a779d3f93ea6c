//! Removes a broker from the cluster (KIP-631).

use thiserror::Error;
use types::BrokerId;

use crate::control::brokers::fence_broker::leave_in_sync;
use crate::control::{ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::{UnregisterBroker, UnregisterBrokerRequest, UnregisterBrokerResponse};

/// Why a broker can't be unregistered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum UnregisterBrokerError {
    /// The broker isn't registered.
    #[error("broker id {0} is not currently registered")]
    NotRegistered(BrokerId),
}

/// Decides on the removal of a broker. Its partitions stay assigned to it until an operator reassigns them.
///
/// # Errors
/// The broker isn't registered.
pub fn unregister_broker(
    image: &MetadataImage,
    request: &UnregisterBrokerRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<UnregisterBrokerResponse>, UnregisterBrokerError> {
    let id = BrokerId(request.broker_id);
    let epoch = image.broker(id).ok_or(UnregisterBrokerError::NotRegistered(id))?.epoch;
    let mut records = leave_in_sync(image, id, context);
    records.push(
        UnregisterBroker {
            broker_id: id.0,
            broker_epoch: epoch.0,
        }
        .into(),
    );
    Ok(Decision {
        records,
        response: UnregisterBrokerResponse {},
    })
}
