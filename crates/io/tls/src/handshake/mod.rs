//! Runs the handshake of tokio-rustls over a socket.

mod hello;
mod lane;
mod sides;
mod socket;
mod verifiers;

pub use hello::seems_from_node;
pub(crate) use hello::{Hello, NODE_ALPN};
pub(crate) use lane::Lane;
pub(crate) use sides::{accept, connect};
pub(crate) use socket::check_size;
pub(crate) use verifiers::{ClientVerifier, ServerVerifier};
