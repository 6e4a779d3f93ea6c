//! The real network: gRPC with tonic.

mod client;
mod counted;
mod dialer;
mod name_lookups;
mod push_body;
mod push_stream;
mod receiver;
mod replication;
mod server;
mod settings;

pub use client::GrpcNetwork;
pub use counted::Permission;
pub use dialer::NodeLogin;
pub use server::GrpcServer;
pub use settings::PUSHES_BYTES;
