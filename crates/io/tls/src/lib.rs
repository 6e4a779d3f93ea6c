//! TLS with Java's keystores and Java's rules for certificates.
//!
//! [`Server`] and [`Client`] load the `stores`, run the `handshake` with tokio-rustls, and check the peer's
//! certificate (`trust`). The result is a [`Stream`]. Nothing here is initialised before its first use.
//!
//! * TLS-1: a session ticket is valid only until the keystore or truststore is reloaded. Nodes neither get nor use
//!   tickets.
//! * TLS-2: a server computes its handshakes on separate threads, one for clients and one for nodes.
//! * TLS-3: a reload takes effect completely or not at all. Open connections keep their certificates.
//! * TLS-4: a server reads nothing more from a peer whose certificate a reloaded truststore no longer trusts.

mod any_address;
mod authority;
mod certificate;
mod client;
mod der;
mod distinguished_name;
mod error;
mod expiry;
pub mod fuzzing;
mod handshake;
mod p521;
pub mod panics;
pub mod peer_time;
mod peer_trust;
mod principal_mapping;
mod reload;
mod server;
mod setup;
mod stores;
mod stream;
mod suites;
#[cfg(test)]
mod tests;
mod trust;

pub use any_address::connect_to_any;
pub use authority::Authority;
pub use client::Client;
pub use error::{HandshakeError, TlsError};
pub use expiry::Expiry;
pub use handshake::seems_from_node;
pub use reload::WATCH_INTERVAL;
pub use server::{Accepted, Server, TimeSource};
pub use setup::check_trusts_itself;
pub use stores::PemStores;
pub use stream::Stream;
