//! The interface of the network between quorum members. It carries encoded messages, so an implementation needs no
//! knowledge of Raft.
//!
//! Each call is a request with one response. Calls may be reordered. An implementation must replace a broken
//! connection, so that a restarted member receives messages again.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use rpc::DialOutcome;

use super::VoterAddress;

/// Why a call has no response.
#[derive(Debug, Clone, thiserror::Error)]
pub enum TransportError {
    /// No process listens at the address, or the connection broke. In the second case the member may have handled the
    /// request.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// No response arrived before the deadline. The member may have handled the request.
    #[error("no response before the deadline")]
    Timeout,
    /// The member refused the request because of its identity, cluster id or protocol version.
    #[error("refused by the peer: {0}")]
    Refused(String),
}

/// The network between quorum members.
#[async_trait]
pub trait RaftTransport: std::fmt::Debug + Send + Sync + 'static {
    /// Sends a request, and waits for its response for at most `deadline`.
    async fn call(&self, to: &VoterAddress, request: Bytes, deadline: Duration) -> Result<Bytes, TransportError>;

    /// Makes the next call use a new connection, because the wrong node has answered (NAME-1).
    fn resolve_again(&self, _to: &VoterAddress) {}

    /// Connects to the address without sending anything. Must return within a few hundred milliseconds.
    async fn dial(&self, to: &VoterAddress) -> DialOutcome;
}
