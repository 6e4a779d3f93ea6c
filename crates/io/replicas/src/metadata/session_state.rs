//! What the rest of the broker sees of its session with the controller.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::Instant;
use types::{BrokerEpoch, ErrorCode, MetadataOffset};

/// The state of this broker's session with the active controller.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SessionState {
    /// The broker epoch, once the broker is registered.
    pub broker_epoch: Option<BrokerEpoch>,
    /// A stream to the active controller is open.
    pub open: bool,
    /// The controller has unfenced this broker.
    pub unfenced: bool,
    /// The controlled shutdown is complete.
    pub may_stop: bool,
    /// Leaderships that the controlled shutdown hasn't moved yet.
    pub remaining_leaderships: u32,
    /// The registration has had to wait for the raise of an old format level, which may need the operator.
    pub has_met_old_level: bool,
    /// The error code, if the controller has rejected this process and it must exit. For example, another process uses
    /// its broker id, or the controllers belong to another cluster.
    pub rejected: Option<ErrorCode>,
    /// The controller's message for `rejected`.
    pub rejection: Option<Arc<str>>,
    /// The controller's metadata offset in the last heartbeat reply.
    pub metadata_offset: MetadataOffset,
    /// When the last heartbeat reply arrived.
    pub answered: Option<Instant>,
}

/// Calls `on_closed` each time the session with the controller closes, because the active controller may have died.
/// Returns when the session's task ends.
pub async fn whenever_closed<F: Future<Output = ()>>(
    mut session: watch::Receiver<SessionState>,
    mut on_closed: impl FnMut() -> F,
) {
    for open in [true, false].into_iter().cycle() {
        if session.wait_for(|state| state.open == open).await.is_err() {
            return;
        }
        if !open {
            on_closed().await;
        }
    }
}
