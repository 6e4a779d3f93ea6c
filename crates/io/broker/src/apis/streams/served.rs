//! Whether this cluster serves streams groups.

use metadata::features::serves_streams_groups;
use types::ErrorCode;

use crate::context::BrokerContext;

/// Fails with UNSUPPORTED_VERSION while `streams.version` is 0, or the broker's settings exclude the protocol.
pub(super) fn check_served(broker: &BrokerContext) -> Result<(), ErrorCode> {
    let is_served = serves_streams_groups(&broker.shared.image.load(), &broker.config.streams);
    is_served.then_some(()).ok_or(ErrorCode::UnsupportedVersion)
}
