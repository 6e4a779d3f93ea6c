//! Runs the handshake of rustls over a socket.

mod driver;
mod hello;
mod lane;
mod socket;
mod verifiers;

pub(crate) use driver::Handshake;
pub(crate) use hello::{Hello, NODE_ALPN};
pub(crate) use lane::Lane;
pub(crate) use verifiers::{ClientVerifier, ServerVerifier};
