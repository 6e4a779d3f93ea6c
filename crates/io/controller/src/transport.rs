//! Carries Raft's messages over the network between nodes.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use rpc::proto::RaftCall;
use rpc::{DialOutcome, Network, NetworkError, PeerAddress, PeerIdentity};
use types::BrokerEpoch;

use crate::raft::{RaftTransport, TransportError, VoterAddress};

/// Timeout for connecting to a controller's port. A timeout, unlike a refusal, doesn't prove that the controller is
/// dead.
const DIAL_TIMEOUT: Duration = Duration::from_millis(500);

/// Sends Raft payloads with a header that identifies this node.
#[derive(Debug)]
pub struct RpcRaftTransport {
    network: Arc<dyn Network>,
    identity: PeerIdentity,
}

impl RpcRaftTransport {
    /// Creates a transport that sends over `network`. Each message's header identifies this node as `identity`.
    #[must_use]
    pub fn new(network: Arc<dyn Network>, identity: PeerIdentity) -> Self {
        Self { network, identity }
    }
}

#[async_trait]
impl RaftTransport for RpcRaftTransport {
    async fn call(&self, to: &VoterAddress, request: Bytes, deadline: Duration) -> Result<Bytes, TransportError> {
        let call = RaftCall {
            header: Some(self.identity.header(BrokerEpoch::NONE)),
            payload: request,
        };
        match self
            .network
            .raft(&PeerAddress::new(&to.host, to.port).of(to.node_id), call, deadline)
            .await
        {
            Ok(reply) => Ok(reply.payload),
            Err(NetworkError::Timeout { .. }) => Err(TransportError::Timeout),
            Err(NetworkError::Refused { reason, .. }) => Err(TransportError::Refused(reason)),
            Err(NetworkError::Unreachable { reason, .. }) => Err(TransportError::Unreachable(reason)),
        }
    }

    fn resolve_again(&self, to: &VoterAddress) {
        self.network.resolve_again(&PeerAddress::new(&to.host, to.port));
    }

    async fn dial(&self, to: &VoterAddress) -> DialOutcome {
        self.network
            .dial(&PeerAddress::new(&to.host, to.port), DIAL_TIMEOUT)
            .await
    }
}
