//! Selects the address at which this node reaches a controller that has several listeners. A node connects on the first
//! listener in its own `controller.listener.names`.

use types::BrokerId;

use crate::PeerAddress;
use crate::proto::{ChangeVotersCall, ControllerListener, NotActive, QuorumReplica};

impl NotActive {
    /// The active controller's address on `listener`. `None` if no controller is active.
    #[must_use]
    pub fn address(&self, listener: &str) -> Option<PeerAddress> {
        Some(select(&self.listeners, listener, (&self.host, self.port))?.of(BrokerId(self.leader_id)))
    }
}

impl QuorumReplica {
    /// The address of a quorum member on `listener`. `None` if the member is a broker.
    #[must_use]
    pub fn address(&self, listener: &str) -> Option<PeerAddress> {
        Some(select(&self.listeners, listener, (&self.host, self.port))?.of(BrokerId(self.node_id)))
    }
}

impl ChangeVotersCall {
    /// The new voter's address on `listener`, if the call has one.
    #[must_use]
    pub fn address(&self, listener: &str) -> Option<PeerAddress> {
        select(&self.listeners, listener, (&self.host, self.port))
    }
}

fn select(listeners: &[ControllerListener], name: &str, otherwise: (&str, u32)) -> Option<PeerAddress> {
    let named = listeners
        .iter()
        .find(|listener| listener.name.eq_ignore_ascii_case(name));
    let (host, port) = named.map_or(otherwise, |listener| (&listener.host, listener.port));
    let port = u16::try_from(port).ok()?;
    (port > 0 && !host.is_empty()).then(|| PeerAddress::new(host, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_callers_listener_counts_before_the_senders() {
        let hint = NotActive {
            leader_id: 1,
            host: "old".to_owned(),
            port: 9093,
            listeners: vec![ControllerListener {
                name: "NEW".to_owned(),
                host: "new".to_owned(),
                port: 9095,
            }],
        };
        assert_eq!(hint.address("NEW"), Some(PeerAddress::new("new", 9095).of(BrokerId(1))));
        assert_eq!(
            hint.address("OTHER"),
            Some(PeerAddress::new("old", 9093).of(BrokerId(1)))
        );
        assert_eq!(NotActive::default().address("NEW"), None);
    }
}
