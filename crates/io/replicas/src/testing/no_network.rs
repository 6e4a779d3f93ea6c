//! A network for a broker that runs alone.

use std::fmt::Debug;
use std::time::Duration;

use async_trait::async_trait;
use rpc::proto::{
    BrokerToController, ChangeVotersCall, ChangeVotersReply, ControlCall, ControlReply, ControllerToBroker,
    FollowerToLeader, Lane, LeaderToFollower, PathProbe, PathProbeReply, PointCall, PointReply, QuorumStatusCall,
    QuorumStatusReply, RaftCall, RaftReply, SchemaCall, SchemaReply, ShareCall, ShareReply, TransactionCall,
    TransactionReply,
};
use rpc::{DialOutcome, Link, Network, NetworkError, PeerAddress};

/// Answers requests in place of the active controller.
#[async_trait]
pub trait FakeController: Debug + Send + Sync {
    /// Decides on one request.
    async fn control(&self, call: ControlCall) -> ControlReply;
}

/// A fake network that reaches no node. If it has a [`FakeController`], that one answers the controller requests.
#[derive(Debug, Default)]
pub struct NoNetwork(pub Option<Box<dyn FakeController>>);

fn nobody<T>(to: &PeerAddress) -> Result<T, NetworkError> {
    Err(NetworkError::Unreachable {
        to: to.clone(),
        reason: "a lone broker".to_owned(),
    })
}

#[async_trait]
impl Network for NoNetwork {
    async fn raft(&self, to: &PeerAddress, _: RaftCall, _: Duration) -> Result<RaftReply, NetworkError> {
        nobody(to)
    }
    async fn control(&self, to: &PeerAddress, call: ControlCall, _: Duration) -> Result<ControlReply, NetworkError> {
        match &self.0 {
            Some(controller) => Ok(controller.control(call).await),
            None => nobody(to),
        }
    }
    async fn quorum_status(
        &self,
        to: &PeerAddress,
        _: QuorumStatusCall,
        _: Duration,
    ) -> Result<QuorumStatusReply, NetworkError> {
        nobody(to)
    }
    async fn change_voters(
        &self,
        to: &PeerAddress,
        _: ChangeVotersCall,
        _: Duration,
    ) -> Result<ChangeVotersReply, NetworkError> {
        nobody(to)
    }
    async fn session(
        &self,
        to: &PeerAddress,
        _: Duration,
    ) -> Result<Link<BrokerToController, ControllerToBroker>, NetworkError> {
        nobody(to)
    }
    async fn replication(
        &self,
        to: &PeerAddress,
        _: Lane,
        _: usize,
        _: Duration,
    ) -> Result<Link<FollowerToLeader, LeaderToFollower>, NetworkError> {
        nobody(to)
    }
    async fn transactions(
        &self,
        to: &PeerAddress,
        _: Duration,
    ) -> Result<Link<TransactionCall, TransactionReply>, NetworkError> {
        nobody(to)
    }
    async fn shares(&self, to: &PeerAddress, _: Duration) -> Result<Link<ShareCall, ShareReply>, NetworkError> {
        nobody(to)
    }
    async fn schemas(&self, to: &PeerAddress, _: Duration) -> Result<Link<SchemaCall, SchemaReply>, NetworkError> {
        nobody(to)
    }
    async fn points(&self, to: &PeerAddress, _: Duration) -> Result<Link<PointCall, PointReply>, NetworkError> {
        nobody(to)
    }
    async fn probe(&self, to: &PeerAddress, _: PathProbe, _: Duration) -> Result<PathProbeReply, NetworkError> {
        nobody(to)
    }

    async fn dial(&self, _: &PeerAddress, _: Duration) -> DialOutcome {
        DialOutcome::Silent
    }
}
