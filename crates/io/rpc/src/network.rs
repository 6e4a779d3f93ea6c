//! The interface for calls to other nodes. The simulator has its own implementation.

use std::fmt::Debug;
use std::time::Duration;

use async_trait::async_trait;
use thiserror::Error;

use crate::address::PeerAddress;
use crate::link::Link;
use crate::proto::{
    BrokerToController, ChangeVotersCall, ChangeVotersReply, ControlCall, ControlReply, ControllerToBroker,
    FollowerToLeader, Lane, LeaderToFollower, PathProbe, PathProbeReply, PointCall, PointReply, QuorumStatusCall,
    QuorumStatusReply, RaftCall, RaftReply, SchemaCall, SchemaReply, ShareCall, ShareReply, TransactionCall,
    TransactionReply,
};

/// Why a call to another node got no response. The peer may still have executed it, unless the variant says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum NetworkError {
    /// The connection couldn't be opened, broke, or led to another node.
    #[error("{to} is unreachable: {reason}")]
    Unreachable {
        /// The peer.
        to: PeerAddress,
        /// The transport's error.
        reason: String,
    },
    /// There was no response in time.
    #[error("{to} did not answer within {after_ms} ms")]
    Timeout {
        /// The peer.
        to: PeerAddress,
        /// The call's timeout, in milliseconds.
        after_ms: u64,
    },
    /// The peer refused the call, and did nothing.
    #[error("{to} refused: {reason}")]
    Refused {
        /// The peer.
        to: PeerAddress,
        /// The peer's reason.
        reason: String,
    },
}

/// The result of a TCP connection attempt, which shows whether the peer's process is running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DialOutcome {
    /// The connection was refused. No process listens on the port.
    Refused,
    /// A process accepted the connection.
    Accepted,
    /// There was no response in time, or the name can't be resolved. The process may be running or not.
    Silent,
}

/// Calls to other nodes. Every call ends by its deadline.
#[async_trait]
pub trait Network: Debug + Send + Sync + 'static {
    /// Sends a Raft message.
    async fn raft(&self, to: &PeerAddress, call: RaftCall, deadline: Duration) -> Result<RaftReply, NetworkError>;

    /// Sends a request to the active controller.
    async fn control(
        &self,
        to: &PeerAddress,
        call: ControlCall,
        deadline: Duration,
    ) -> Result<ControlReply, NetworkError>;

    /// Asks a node for its view of the metadata quorum.
    async fn quorum_status(
        &self,
        to: &PeerAddress,
        call: QuorumStatusCall,
        deadline: Duration,
    ) -> Result<QuorumStatusReply, NetworkError>;

    /// Asks the active controller to add or remove a voter.
    async fn change_voters(
        &self,
        to: &PeerAddress,
        call: ChangeVotersCall,
        deadline: Duration,
    ) -> Result<ChangeVotersReply, NetworkError>;

    /// Opens a broker's session with a controller. `deadline` only limits the time to open it.
    async fn session(
        &self,
        to: &PeerAddress,
        deadline: Duration,
    ) -> Result<Link<BrokerToController, ControllerToBroker>, NetworkError>;

    /// Opens a replication stream to a leader. Each `lane` of each `fetcher` has its own connection. `deadline` only
    /// limits the time to open the stream.
    async fn replication(
        &self,
        to: &PeerAddress,
        lane: Lane,
        fetcher: usize,
        deadline: Duration,
    ) -> Result<Link<FollowerToLeader, LeaderToFollower>, NetworkError>;

    /// Opens a stream for calls between a transaction coordinator and partition leaders. `deadline` only limits the
    /// time to open the stream.
    async fn transactions(
        &self,
        to: &PeerAddress,
        deadline: Duration,
    ) -> Result<Link<TransactionCall, TransactionReply>, NetworkError>;

    /// Opens a stream for calls about share groups. `deadline` only limits the time to open the stream.
    async fn shares(&self, to: &PeerAddress, deadline: Duration) -> Result<Link<ShareCall, ShareReply>, NetworkError>;

    /// Opens a stream for the calls of the schema registry. `deadline` only limits the time to open the stream.
    async fn schemas(
        &self,
        to: &PeerAddress,
        deadline: Duration,
    ) -> Result<Link<SchemaCall, SchemaReply>, NetworkError>;

    /// Opens a stream for the calls of one restore point. `deadline` only limits the time to open the stream.
    async fn points(&self, to: &PeerAddress, deadline: Duration) -> Result<Link<PointCall, PointReply>, NetworkError>;

    /// Sends a probe: to a controller if it has a report, and otherwise to a broker. Probes with and without padding
    /// have their own connections, because one lost packet stops all later ones.
    async fn probe(
        &self,
        to: &PeerAddress,
        call: PathProbe,
        deadline: Duration,
    ) -> Result<PathProbeReply, NetworkError>;

    /// Tries to open a TCP connection to the address, to find out whether a process listens there.
    async fn dial(&self, to: &PeerAddress, deadline: Duration) -> DialOutcome;

    /// As [`Self::dial`], but `None` if the host's name isn't resolved in half the time.
    async fn dial_if_named(&self, to: &PeerAddress, deadline: Duration) -> Option<DialOutcome> {
        Some(self.dial(to, deadline).await)
    }

    /// The bytes that this node's link has carried in both directions, those of clients included. `None` if unknown.
    fn link_bytes(&self) -> Option<u64> {
        None
    }

    /// Makes the next replication streams of a fetcher open new connections. Open streams keep theirs. A network
    /// whose streams share no connections has nothing to do.
    fn forget_connections(&self, _to: &PeerAddress, _fetcher: usize) {}

    /// Makes all further calls to this address resolve its name again, because the answer may have come from the wrong
    /// node (NAME-1). Open streams continue. A refused call needs no such step.
    fn resolve_again(&self, _to: &PeerAddress) {}
}
