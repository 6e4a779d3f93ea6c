//! Serves HTTP/1.1 for the metrics port, the console and the schema registry. Strangers can reach them.
//!
//! [`HttpListener`] accepts a connection and runs the TLS handshake. `connection` passes its requests to the routes.
//!
//! HTTP-1: the number of connections and the size of each request are limited, and so is each wait for a client.
//! Bodies, responses and the work for them come out of one [`HttpMemory`].

mod body;
mod connection;
mod host;
mod listener;
mod memory;
mod write_deadline;

pub use body::{Refusal, read_body};
pub use connection::{CertifiedUser, Peer, Reuse};
pub use host::is_fixed_host;
pub use listener::HttpListener;
pub use memory::{HttpMemory, Purpose, Room, Shortage};
pub use rpc::SocketBudget;
