//! Serves a node's internal services on connections that a listener has accepted.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::Stream;
use tls::Stream as Connection;
use tokio::io::AsyncReadExt as _;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::InterceptorLayer;
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};

use super::counted::{Counted, Permission};
use super::receiver::OnlyFor;
use super::replication::ReplicationCalls;
use super::settings::{
    CONCURRENT_STREAMS, CONNECTION_WINDOW_BYTES, FRAME_BYTES, HANDSHAKE_DEADLINE, HEADER_LIST_BYTES,
    KEEP_ALIVE_TIMEOUT, MESSAGE_BYTES, NODE_CONNECTIONS, PENDING_RESETS, PROBE_BYTES, REQUEST_BYTES,
    SERVER_KEEP_ALIVE_INTERVAL, STREAM_WINDOW_BYTES,
};
use crate::connections::ConnectionSlot;
use crate::link::{Link, LinkReceiver};
use crate::proto::controller_server::{Controller, ControllerServer};
use crate::proto::points_server::{Points, PointsServer};
use crate::proto::probes_server::{Probes, ProbesServer};
use crate::proto::raft_server::{Raft, RaftServer};
use crate::proto::schemas_server::{Schemas, SchemasServer};
use crate::proto::shares_server::{Shares, SharesServer};
use crate::proto::transactions_server::{Transactions, TransactionsServer};
use crate::proto::{
    BrokerToController, ChangeVotersCall, ChangeVotersReply, ControlCall, ControlReply, ControllerToBroker, PathProbe,
    PathProbeReply, PointCall, PointReply, QuorumStatusCall, QuorumStatusReply, RaftCall, RaftReply, SchemaCall,
    SchemaReply, ShareCall, ShareReply, TransactionCall, TransactionReply,
};
use crate::services::{
    CallRefused, ControllerService, PointService, ProbeService, RaftService, SchemaService, Services, ShareService,
    TransactionService,
};

/// Maximum number of accepted connections that can be queued for the gRPC server.
const ACCEPTED_DEPTH: usize = 128;

/// A running gRPC server. It has no listener of its own, because it shares a port with Kafka's protocol.
#[derive(Debug, Clone)]
pub struct GrpcServer {
    connections: mpsc::Sender<std::io::Result<Counted>>,
    handshake: Duration,
    node_permits: Arc<Semaphore>,
}

/// The first bytes of every HTTP/2 connection.
const PREFACE: &[u8; 24] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

impl GrpcServer {
    /// Starts the server on the current runtime. It ends after the last handle and the last connection are dropped.
    #[must_use]
    pub fn start(services: Services) -> Self {
        let (connections, incoming) = mpsc::channel(ACCEPTED_DEPTH);
        let raft = services.raft.map(|service| {
            RaftServer::new(RaftShell(service))
                .max_decoding_message_size(MESSAGE_BYTES)
                .max_encoding_message_size(MESSAGE_BYTES)
        });
        let controller = services.controller.map(|service| {
            ControllerServer::new(ControllerShell(service))
                .max_decoding_message_size(REQUEST_BYTES)
                .max_encoding_message_size(MESSAGE_BYTES)
        });
        let replication = services.replication.map(ReplicationCalls);
        let transactions = services
            .transactions
            .map(|service| TransactionsServer::new(TransactionShell(service)).max_decoding_message_size(REQUEST_BYTES));
        let shares = services
            .shares
            .map(|service| SharesServer::new(ShareShell(service)).max_decoding_message_size(REQUEST_BYTES));
        let schemas = services
            .schemas
            .map(|service| SchemasServer::new(SchemaShell(service)).max_decoding_message_size(REQUEST_BYTES));
        let points = services
            .points
            .map(|service| PointsServer::new(PointShell(service)).max_decoding_message_size(REQUEST_BYTES));
        let probes = services
            .probes
            .map(|service| ProbesServer::new(ProbeShell(service)).max_decoding_message_size(PROBE_BYTES));
        tokio::spawn(async move {
            let served = Server::builder()
                .initial_stream_window_size(STREAM_WINDOW_BYTES)
                .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
                .max_frame_size(FRAME_BYTES)
                .max_concurrent_streams(CONCURRENT_STREAMS)
                .http2_max_header_list_size(HEADER_LIST_BYTES)
                .http2_max_pending_accept_reset_streams(Some(PENDING_RESETS))
                .http2_max_local_error_reset_streams(Some(PENDING_RESETS))
                .http2_keepalive_interval(Some(SERVER_KEEP_ALIVE_INTERVAL))
                .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
                .layer(InterceptorLayer::new(OnlyFor(services.node)))
                .add_optional_service(raft)
                .add_optional_service(controller)
                .add_optional_service(replication)
                .add_optional_service(transactions)
                .add_optional_service(shares)
                .add_optional_service(schemas)
                .add_optional_service(points)
                .add_optional_service(probes)
                .serve_with_incoming(ReceiverStream::new(incoming))
                .await;
            if let Err(error) = served {
                tracing::error!(%error, "the server for traffic between nodes has stopped");
            }
        });
        Self {
            connections,
            handshake: HANDSHAKE_DEADLINE,
            node_permits: Arc::new(Semaphore::new(NODE_CONNECTIONS)),
        }
    }

    /// Serves gRPC on a connection that has logged in. `slot` keeps it counted against the connection limits. The
    /// connection is closed if the HTTP/2 preface doesn't arrive in time.
    pub async fn serve(&self, mut stream: Connection, slot: ConnectionSlot, permission: Option<Permission>) {
        // tonic sets TCP_NODELAY only on connections that its own listener accepts, so it must be set here. Without it,
        // a call takes 40 ms longer.
        let _ = stream.tcp().set_nodelay(true);
        // The HTTP/2 preface is read here with a timeout, because tonic would wait for it for ever.
        let mut start = [0; PREFACE.len()];
        let read = timeout(self.handshake, stream.read_exact(&mut start)).await;
        if !matches!(read, Ok(Ok(_))) || start != *PREFACE {
            return;
        }
        let Ok(permit) = Arc::clone(&self.node_permits).try_acquire_owned() else {
            tracing::warn!(
                peer_address = ?stream.tcp().peer_addr().ok(), max_node_connections = NODE_CONNECTIONS,
                "refused a connection from another node: too many connections"
            );
            return;
        };
        let counted = Counted {
            stream,
            unread: PREFACE,
            permission,
            _counted: (slot, permit),
        };
        let _ = self.connections.send(Ok(counted)).await;
    }
}

fn respond<T>(reply: Result<T, CallRefused>) -> Result<Response<T>, Status> {
    reply
        .map(Response::new)
        .map_err(|refusal| Status::failed_precondition(refusal.0))
}

type Outgoing<Out> = Pin<Box<dyn Stream<Item = Result<Out, Status>> + Send>>;

fn outgoing<Out: Send + 'static>() -> (mpsc::Sender<Out>, Outgoing<Out>) {
    let (tx, rx) = mpsc::channel(Link::<Out, ()>::DEPTH);
    (tx, Box::pin(ReceiverStream::new(rx).map(Ok)))
}

struct RaftShell(Arc<dyn RaftService>);

#[tonic::async_trait]
impl Raft for RaftShell {
    async fn call(&self, request: Request<RaftCall>) -> Result<Response<RaftReply>, Status> {
        respond(self.0.call(request.into_inner()).await)
    }
}

struct ProbeShell(Arc<dyn ProbeService>);

#[tonic::async_trait]
impl Probes for ProbeShell {
    async fn call(&self, request: Request<PathProbe>) -> Result<Response<PathProbeReply>, Status> {
        respond(self.0.probe(request.into_inner()))
    }
}

struct ControllerShell(Arc<dyn ControllerService>);

#[tonic::async_trait]
impl Controller for ControllerShell {
    async fn call(&self, request: Request<ControlCall>) -> Result<Response<ControlReply>, Status> {
        respond(self.0.call(request.into_inner()).await)
    }

    async fn quorum_status(&self, request: Request<QuorumStatusCall>) -> Result<Response<QuorumStatusReply>, Status> {
        respond(self.0.quorum_status(request.into_inner()).await)
    }

    async fn change_voters(&self, request: Request<ChangeVotersCall>) -> Result<Response<ChangeVotersReply>, Status> {
        respond(self.0.change_voters(request.into_inner()).await)
    }

    type SessionStream = Outgoing<ControllerToBroker>;

    async fn session(
        &self,
        request: Request<Streaming<BrokerToController>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let rx = LinkReceiver::of_stream(request.into_inner());
        let (tx, stream) = outgoing();
        let service = Arc::clone(&self.0);
        tokio::spawn(async move { service.session(Link { tx, rx }).await });
        Ok(Response::new(stream))
    }
}

/// Defines the shell of a gRPC service that has one stream of calls.
macro_rules! calls_shell {
    ($shell:ident($service:ident): $grpc:ident, $call:ty => $reply:ty) => {
        struct $shell(Arc<dyn $service>);

        #[tonic::async_trait]
        impl $grpc for $shell {
            type CallsStream = Outgoing<$reply>;

            async fn calls(&self, request: Request<Streaming<$call>>) -> Result<Response<Self::CallsStream>, Status> {
                let rx = LinkReceiver::of_stream(request.into_inner());
                let (tx, stream) = outgoing();
                let service = Arc::clone(&self.0);
                tokio::spawn(async move { service.calls(Link { tx, rx }).await });
                Ok(Response::new(stream))
            }
        }
    };
}

calls_shell!(TransactionShell(TransactionService): Transactions, TransactionCall => TransactionReply);
calls_shell!(ShareShell(ShareService): Shares, ShareCall => ShareReply);
calls_shell!(SchemaShell(SchemaService): Schemas, SchemaCall => SchemaReply);
calls_shell!(PointShell(PointService): Points, PointCall => PointReply);

#[cfg(test)]
#[path = "server_tests.rs"]
mod tests;
