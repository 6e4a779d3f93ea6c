//! Tells a connection that its user was disconnected after the connection had begun.

use std::future::pending;
use std::sync::Arc;

use replicas::BrokerShared;

use crate::clients::ClientConnection;

/// The reason in the log.
pub(super) const DISCONNECTED: &str = "an operator has disconnected the user";

/// Watches the metadata for one connection.
pub(super) struct Cutoff {
    shared: Arc<BrokerShared>,
    user: String,
    /// The user's last disconnection before the connection began.
    earlier_ms: Option<i64>,
}

impl Cutoff {
    pub(super) fn new(shared: &Arc<BrokerShared>, client: &ClientConnection) -> Arc<Self> {
        Arc::new(Self {
            shared: Arc::clone(shared),
            user: client.principal.name.clone(),
            earlier_ms: client.disconnected_at_ms,
        })
    }

    pub(super) fn is_due(&self) -> bool {
        self.shared.image.load().disconnected_at_ms(&self.user) > self.earlier_ms
    }
}

/// Waits until the user is disconnected.
pub(super) async fn disconnected(cutoff: Option<Arc<Cutoff>>) {
    let Some(cutoff) = cutoff else {
        return pending().await;
    };
    let mut changes = cutoff.shared.disconnections.subscribe();
    while !cutoff.is_due() {
        // This can't fail, because `shared` keeps the sender.
        let _ = changes.changed().await;
    }
}
