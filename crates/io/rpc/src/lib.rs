//! The internal transport between nodes.
//!
//! `Network` defines the calls to other nodes, and `Services` holds the handlers for these calls. The module `grpc`
//! implements `Network` for production. The simulator's implementation carries the same typed messages, without gRPC
//! and sockets.
//!
//! Every call has a [`proto::PeerHeader`]. [`PeerIdentity::check`] compares the cluster id and release in that header
//! with this node's. That check isn't authentication: the crate `login` has already authenticated the connection.
//!
//! NAME-1: a host name may lead to the wrong node for a while, and a connection stays with that node. So a call names
//! its receiver, and any other node refuses it. After a refusal, or an answer from another cluster, the caller drops
//! the connection. Its next call resolves the name again.

mod address;
mod connections;
mod controller_listeners;
mod delays;
mod grpc;
mod host_addresses;
mod image_check;
mod image_digest;
mod link;
mod network;
mod old_level;
mod peer;
mod permits;
mod releases;
mod services;
mod socket_budget;

/// The generated messages of `proto/nodes.proto`, `replication.proto` and `peer.proto`.
#[allow(missing_docs, clippy::all, reason = "generated; the .proto files document it")]
pub mod proto {
    tonic::include_proto!("klamm.internal");
}

pub use address::{PeerAddress, name_lag};
pub use connections::{ConnectionLimits, ConnectionSlot, Limits};
pub use delays::{Delays, Plane};
pub use grpc::{GrpcNetwork, GrpcServer, NodeLogin, PUSHES_BYTES, Permission};
pub use image_check::ImageCheck;
pub use link::{Link, LinkReceiver};
pub use network::{DialOutcome, Network, NetworkError};
pub use old_level::LevelWait;
pub use peer::{Certificates, PeerIdentity, PeerRefusal};
pub use permits::Permits;
pub use releases::controller_releases;
pub use services::{
    CallRefused, ControllerService, PointService, ProbeService, RaftService, ReplicationService, SchemaService,
    Services, ShareService, TransactionService,
};
pub use socket_budget::{SocketBudget, SocketPlace};
