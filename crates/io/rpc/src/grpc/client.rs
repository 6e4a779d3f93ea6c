//! Calls to other nodes over gRPC.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

use super::dialer::{Dialer, NodeLogin};
use super::name_lookups::NameLookups;
use super::receiver::{Addressed, WRONG_NODE};
use super::replication::open_stream;
use super::settings::{
    CONNECTION_WINDOW_BYTES, FRAME_BYTES, KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT, MESSAGE_BYTES, STREAM_WINDOW_BYTES,
};
use crate::address::PeerAddress;
use crate::link::{Link, LinkReceiver};
use crate::network::{DialOutcome, Network, NetworkError};
use crate::proto::controller_client::ControllerClient;
use crate::proto::points_client::PointsClient;
use crate::proto::probes_client::ProbesClient;
use crate::proto::raft_client::RaftClient;
use crate::proto::schemas_client::SchemasClient;
use crate::proto::shares_client::SharesClient;
use crate::proto::transactions_client::TransactionsClient;
use crate::proto::{
    BrokerToController, ChangeVotersCall, ChangeVotersReply, ControlCall, ControlReply, ControllerToBroker,
    FollowerToLeader, Lane, LeaderToFollower, PathProbe, PathProbeReply, PointCall, PointReply, QuorumStatusCall,
    QuorumStatusReply, RaftCall, RaftReply, SchemaCall, SchemaReply, ShareCall, ShareReply, TransactionCall,
    TransactionReply,
};

/// The purpose of a connection. There is one connection to each peer for each purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Purpose {
    Raft,
    Control,
    /// A broker's heartbeats and metadata. A connection runs on the runtime that opens it, so one that is shared with
    /// other calls could make heartbeats wait for the threads that serve clients.
    Session,
    /// One lane of one fetcher.
    Replication(Lane, usize),
    /// The calls of transactions and of share groups.
    Calls,
    /// The calls of the schema registry. Their long replies must not delay a transaction.
    Schemas,
    Probe {
        of_controller: bool,
        is_padded: bool,
    },
}

/// Maximum number of cached connections. It allows five connections to each of a thousand peers.
const MAX_CHANNELS: usize = 5_120;

/// The connections to peers. They are opened at the first call, and again after a failure.
#[derive(Debug, Clone, Default)]
pub struct GrpcNetwork {
    channels: Arc<Mutex<HashMap<(PeerAddress, Purpose), Channel>>>,
    to_controllers: Option<Arc<dyn NodeLogin>>,
    to_brokers: Option<Arc<dyn NodeLogin>>,
    names: NameLookups,
}

impl GrpcNetwork {
    /// Creates a network with one login for connections to controllers, and another for connections to brokers. If a
    /// login is `None`, those connections start gRPC without logging in.
    #[must_use]
    pub fn with_logins(to_controllers: Option<Arc<dyn NodeLogin>>, to_brokers: Option<Arc<dyn NodeLogin>>) -> Self {
        Self {
            channels: Arc::default(),
            to_controllers,
            to_brokers,
            names: NameLookups::default(),
        }
    }

    fn channel(&self, to: &PeerAddress, purpose: Purpose) -> Result<Addressed, NetworkError> {
        let key = (to.clone().of(None), purpose);
        let mut channels = self.channels.lock();
        if let Some(channel) = channels.get(&key) {
            return Ok(Addressed(channel.clone(), to.node));
        }
        let endpoint = Endpoint::from_shared(format!("http://{to}"))
            .map_err(|error| unreachable_peer(to, &error.to_string()))?
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            // Followers receive the leader's records over these connections. Large frames save system calls on both
            // ends.
            .max_frame_size(FRAME_BYTES)
            .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
            .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
            .keep_alive_while_idle(true);
        let login = match purpose {
            Purpose::Raft
            | Purpose::Control
            | Purpose::Session
            | Purpose::Probe {
                of_controller: true, ..
            } => self.to_controllers.clone(),
            Purpose::Replication(..) | Purpose::Calls | Purpose::Schemas | Purpose::Probe { .. } => {
                self.to_brokers.clone()
            }
        };
        let channel = endpoint.connect_with_connector_lazy(Dialer {
            to: to.clone(),
            login,
            names: self.names.clone(),
        });
        // Peers can advertise any number of addresses, so the cache needs a limit. Clearing the cache doesn't close
        // connections that are in use.
        if channels.len() >= MAX_CHANNELS {
            channels.clear();
        }
        channels.insert(key, channel.clone());
        Ok(Addressed(channel, to.node))
    }

    /// Drops a failed connection from the cache, so that the next call resolves the peer's host name again.
    fn forget(&self, to: &PeerAddress, purpose: Purpose) {
        self.channels.lock().remove(&(to.clone().of(None), purpose));
    }

    async fn within<T>(
        &self,
        to: &PeerAddress,
        purpose: Purpose,
        deadline: Duration,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, NetworkError> {
        // The deadline also covers the time to open the connection, which tonic's own timeout doesn't cover.
        match tokio::time::timeout(deadline, call).await {
            Err(_) => Err(NetworkError::Timeout {
                to: to.clone(),
                after_ms: u64::try_from(deadline.as_millis()).unwrap_or(0),
            }),
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(status)) => {
                // A refusal may come from a node of another cluster, or from one without this service (NAME-1).
                self.forget(to, purpose);
                Err(match status.code() {
                    Code::FailedPrecondition | Code::Unimplemented | Code::PermissionDenied => NetworkError::Refused {
                        to: to.clone(),
                        reason: status.message().to_owned(),
                    },
                    WRONG_NODE => unreachable_peer(to, status.message()),
                    _ => unreachable_peer(to, &describe(&status)),
                })
            }
        }
    }
}

/// Describes an error by its innermost cause, such as "connection refused". The outer causes only say "transport
/// error".
fn describe(status: &Status) -> String {
    let mut cause: &dyn std::error::Error = status;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    cause.to_string()
}

fn unreachable_peer(to: &PeerAddress, reason: &str) -> NetworkError {
    NetworkError::Unreachable {
        to: to.clone(),
        reason: reason.to_owned(),
    }
}

macro_rules! sized {
    ($client:expr) => {
        $client
            .max_decoding_message_size(MESSAGE_BYTES)
            .max_encoding_message_size(MESSAGE_BYTES)
    };
}

#[async_trait]
impl Network for GrpcNetwork {
    async fn raft(&self, to: &PeerAddress, call: RaftCall, deadline: Duration) -> Result<RaftReply, NetworkError> {
        let mut client = sized!(RaftClient::new(self.channel(to, Purpose::Raft)?));
        let reply = self.within(to, Purpose::Raft, deadline, client.call(call));
        Ok(reply.await?.into_inner())
    }

    async fn control(
        &self,
        to: &PeerAddress,
        call: ControlCall,
        deadline: Duration,
    ) -> Result<ControlReply, NetworkError> {
        let mut client = sized!(ControllerClient::new(self.channel(to, Purpose::Control)?));
        let reply = self.within(to, Purpose::Control, deadline, client.call(call));
        Ok(reply.await?.into_inner())
    }

    async fn quorum_status(
        &self,
        to: &PeerAddress,
        call: QuorumStatusCall,
        deadline: Duration,
    ) -> Result<QuorumStatusReply, NetworkError> {
        let mut client = sized!(ControllerClient::new(self.channel(to, Purpose::Control)?));
        let reply = self.within(to, Purpose::Control, deadline, client.quorum_status(call));
        Ok(reply.await?.into_inner())
    }

    async fn change_voters(
        &self,
        to: &PeerAddress,
        call: ChangeVotersCall,
        deadline: Duration,
    ) -> Result<ChangeVotersReply, NetworkError> {
        let mut client = sized!(ControllerClient::new(self.channel(to, Purpose::Control)?));
        let reply = self.within(to, Purpose::Control, deadline, client.change_voters(call));
        Ok(reply.await?.into_inner())
    }

    async fn session(
        &self,
        to: &PeerAddress,
        deadline: Duration,
    ) -> Result<Link<BrokerToController, ControllerToBroker>, NetworkError> {
        let mut client = sized!(ControllerClient::new(self.channel(to, Purpose::Session)?));
        let (tx, rx) = mpsc::channel(Link::<BrokerToController, ()>::DEPTH);
        let call = client.session(ReceiverStream::new(rx));
        let stream = self.within(to, Purpose::Session, deadline, call).await?.into_inner();
        let rx = LinkReceiver::of_stream(stream);
        Ok(Link { tx, rx })
    }

    async fn replication(
        &self,
        to: &PeerAddress,
        lane: Lane,
        fetcher: usize,
        deadline: Duration,
    ) -> Result<Link<FollowerToLeader, LeaderToFollower>, NetworkError> {
        let purpose = Purpose::Replication(lane, fetcher);
        let channel = self.channel(to, purpose)?;
        self.within(to, purpose, deadline, open_stream(channel)).await
    }

    async fn transactions(
        &self,
        to: &PeerAddress,
        deadline: Duration,
    ) -> Result<Link<TransactionCall, TransactionReply>, NetworkError> {
        let mut client = sized!(TransactionsClient::new(self.channel(to, Purpose::Calls)?));
        let (tx, rx) = mpsc::channel(Link::<TransactionCall, ()>::DEPTH);
        let call = client.calls(ReceiverStream::new(rx));
        let stream = self.within(to, Purpose::Calls, deadline, call).await?;
        let rx = LinkReceiver::of_stream(stream.into_inner());
        Ok(Link { tx, rx })
    }

    async fn shares(&self, to: &PeerAddress, deadline: Duration) -> Result<Link<ShareCall, ShareReply>, NetworkError> {
        let mut client = sized!(SharesClient::new(self.channel(to, Purpose::Calls)?));
        let (tx, rx) = mpsc::channel(Link::<ShareCall, ()>::DEPTH);
        let call = client.calls(ReceiverStream::new(rx));
        let stream = self.within(to, Purpose::Calls, deadline, call).await?;
        let rx = LinkReceiver::of_stream(stream.into_inner());
        Ok(Link { tx, rx })
    }

    async fn schemas(
        &self,
        to: &PeerAddress,
        deadline: Duration,
    ) -> Result<Link<SchemaCall, SchemaReply>, NetworkError> {
        let mut client = sized!(SchemasClient::new(self.channel(to, Purpose::Schemas)?));
        let (tx, rx) = mpsc::channel(Link::<SchemaCall, ()>::DEPTH);
        let call = client.calls(ReceiverStream::new(rx));
        let stream = self.within(to, Purpose::Schemas, deadline, call).await?;
        let rx = LinkReceiver::of_stream(stream.into_inner());
        Ok(Link { tx, rx })
    }

    async fn points(&self, to: &PeerAddress, deadline: Duration) -> Result<Link<PointCall, PointReply>, NetworkError> {
        let mut client = sized!(PointsClient::new(self.channel(to, Purpose::Calls)?));
        let (tx, rx) = mpsc::channel(Link::<PointCall, ()>::DEPTH);
        let call = client.calls(ReceiverStream::new(rx));
        let stream = self.within(to, Purpose::Calls, deadline, call).await?;
        let rx = LinkReceiver::of_stream(stream.into_inner());
        Ok(Link { tx, rx })
    }

    async fn probe(
        &self,
        to: &PeerAddress,
        call: PathProbe,
        deadline: Duration,
    ) -> Result<PathProbeReply, NetworkError> {
        let purpose = Purpose::Probe {
            of_controller: call.report.is_some(),
            is_padded: !call.padding.is_empty(),
        };
        let mut client = ProbesClient::new(self.channel(to, purpose)?);
        Ok(self
            .within(to, purpose, deadline, client.call(call))
            .await?
            .into_inner())
    }

    fn link_bytes(&self) -> Option<u64> {
        platform::link_bytes()
    }

    fn resolve_again(&self, to: &PeerAddress) {
        self.channels.lock().retain(|(address, _), _| !address.is_at(to));
    }

    fn forget_connections(&self, to: &PeerAddress, fetcher: usize) {
        self.forget(to, Purpose::Replication(Lane::Tail, fetcher));
        self.forget(to, Purpose::Replication(Lane::CatchUp, fetcher));
    }

    async fn dial(&self, to: &PeerAddress, deadline: Duration) -> DialOutcome {
        let connect = async {
            let addresses = self.names.resolve(&to.host, to.port).await?;
            TcpStream::connect(addresses.as_slice()).await
        };
        outcome_of(connect, deadline).await
    }

    async fn dial_if_named(&self, to: &PeerAddress, deadline: Duration) -> Option<DialOutcome> {
        let began = tokio::time::Instant::now();
        let named = tokio::time::timeout(deadline / 2, self.names.resolve(&to.host, to.port));
        let addresses = named.await.ok()?.ok()?;
        // All addresses of the host are tried at once, so that a silent one doesn't use up the time.
        let connect = tls::connect_to_any(&addresses, Duration::ZERO);
        Some(outcome_of(connect, deadline.saturating_sub(began.elapsed())).await)
    }
}

async fn outcome_of(connect: impl Future<Output = io::Result<TcpStream>>, deadline: Duration) -> DialOutcome {
    match tokio::time::timeout(deadline, connect).await {
        Ok(Ok(_)) => DialOutcome::Accepted,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => DialOutcome::Refused,
        Ok(Err(_)) | Err(_) => DialOutcome::Silent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn both_lanes_of_one_fetcher_are_forgotten() {
        let (network, to) = (GrpcNetwork::default(), PeerAddress::new("127.0.0.1", 1));
        for (lane, fetcher) in [(Lane::Tail, 0), (Lane::CatchUp, 0), (Lane::Tail, 1)] {
            network.channel(&to, Purpose::Replication(lane, fetcher)).unwrap();
        }
        network.forget_connections(&to, 0);
        let kept: Vec<Purpose> = network.channels.lock().keys().map(|(_, purpose)| *purpose).collect();
        assert_eq!(kept, [Purpose::Replication(Lane::Tail, 1)]);
    }
}
