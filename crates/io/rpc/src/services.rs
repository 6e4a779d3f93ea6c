//! The internal services of a node. The node's roles (broker, controller) decide which services it runs.

use std::fmt::Debug;
use std::sync::Arc;

use async_trait::async_trait;
use thiserror::Error;
use types::BrokerId;

use crate::link::Link;
use crate::peer::{PeerIdentity, PeerRefusal};
use crate::proto::{
    BrokerToController, ChangeVotersCall, ChangeVotersReply, ControlCall, ControlReply, ControllerToBroker,
    FollowerToLeader, LeaderToFollower, PathProbe, PathProbeReply, PointCall, PointReply, QuorumStatusCall,
    QuorumStatusReply, RaftCall, RaftReply, SchemaCall, SchemaReply, ShareCall, ShareReply, TransactionCall,
    TransactionReply,
};

/// Why a call was refused. Nothing was done.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct CallRefused(pub String);

impl From<PeerRefusal> for CallRefused {
    fn from(refusal: PeerRefusal) -> Self {
        Self(refusal.to_string())
    }
}

/// Handles the Raft messages of the metadata quorum.
#[async_trait]
pub trait RaftService: Debug + Send + Sync + 'static {
    /// Handles a message.
    ///
    /// # Errors
    /// The peer isn't allowed to call.
    async fn call(&self, call: RaftCall) -> Result<RaftReply, CallRefused>;
}

/// Handles requests to the controller, and broker sessions.
#[async_trait]
pub trait ControllerService: Debug + Send + Sync + 'static {
    /// Handles a request. A standby controller only replies with the identity of the active controller.
    ///
    /// # Errors
    /// The peer isn't allowed to call.
    async fn call(&self, call: ControlCall) -> Result<ControlReply, CallRefused>;

    /// Returns the state of the quorum.
    ///
    /// # Errors
    /// The peer isn't allowed to call.
    async fn quorum_status(&self, call: QuorumStatusCall) -> Result<QuorumStatusReply, CallRefused>;

    /// Changes the quorum's voters. A standby controller only replies with the identity of the active controller.
    ///
    /// # Errors
    /// The peer isn't allowed to call.
    async fn change_voters(&self, call: ChangeVotersCall) -> Result<ChangeVotersReply, CallRefused>;

    /// Serves a broker's session with this controller, and returns when the session ends.
    async fn session(&self, link: Link<ControllerToBroker, BrokerToController>);
}

/// The leader's side of replication.
#[async_trait]
pub trait ReplicationService: Debug + Send + Sync + 'static {
    /// Serves a follower's replication stream, and returns when the stream ends.
    async fn stream(&self, link: Link<LeaderToFollower, FollowerToLeader>);
}

/// Handles the calls between transaction coordinators and the leaders of partitions.
#[async_trait]
pub trait TransactionService: Debug + Send + Sync + 'static {
    /// Serves another broker's stream of transaction calls, and returns when the stream ends.
    async fn calls(&self, link: Link<TransactionReply, TransactionCall>);
}

/// Handles the calls between brokers about share groups: stored states, windows and dead letters.
#[async_trait]
pub trait ShareService: Debug + Send + Sync + 'static {
    /// Serves another broker's stream of calls, and returns when the stream ends.
    async fn calls(&self, link: Link<ShareReply, ShareCall>);
}

/// Handles the calls between brokers for the schema registry.
#[async_trait]
pub trait SchemaService: Debug + Send + Sync + 'static {
    /// Serves another broker's stream of calls, and returns when the stream ends.
    async fn calls(&self, link: Link<SchemaReply, SchemaCall>);
}

/// A broker's part in the restore points.
#[async_trait]
pub trait PointService: Debug + Send + Sync + 'static {
    /// Serves the calls for one point, and returns when the stream ends.
    async fn calls(&self, link: Link<PointReply, PointCall>);
}

/// Answers the probes with which other nodes try their path to this port.
pub trait ProbeService: Debug + Send + Sync + 'static {
    /// Answers at once, with the padding of the call.
    ///
    /// # Errors
    /// The peer isn't allowed to call.
    fn probe(&self, call: PathProbe) -> Result<PathProbeReply, CallRefused>;
}

impl ProbeService for PeerIdentity {
    fn probe(&self, call: PathProbe) -> Result<PathProbeReply, CallRefused> {
        self.delays().hear(self.check(call.header.as_ref())?);
        Ok(PathProbeReply {
            padding: call.padding,
            ..PathProbeReply::default()
        })
    }
}

/// The services on one port of a node.
#[derive(Debug, Clone, Default)]
pub struct Services {
    /// This node's id. Calls that are meant for another node reach no service (NAME-1).
    pub node: Option<BrokerId>,
    /// The Raft service. Only controllers have it.
    pub raft: Option<Arc<dyn RaftService>>,
    /// The service for controller requests and broker sessions. Only controllers have it.
    pub controller: Option<Arc<dyn ControllerService>>,
    /// The service that followers replicate from. Only brokers have it.
    pub replication: Option<Arc<dyn ReplicationService>>,
    /// The service for calls about transactions. Only brokers have it.
    pub transactions: Option<Arc<dyn TransactionService>>,
    /// The service for calls about share groups. Only brokers have it.
    pub shares: Option<Arc<dyn ShareService>>,
    /// The service for the calls of the schema registry. Only brokers have it.
    pub schemas: Option<Arc<dyn SchemaService>>,
    /// The service for calls about restore points. Only brokers have it.
    pub points: Option<Arc<dyn PointService>>,
    /// The service for probes. Brokers and controllers have it.
    pub probes: Option<Arc<dyn ProbeService>>,
}
