//! TLS and SASL for librdkafka, which is built without OpenSSL.
//!
//! ```text
//! librdkafka ── socket pair ── relay ── TLS, SASL ── broker
//! ```
//!
//! RELAY-1: the relay listens on no port and no socket path, so no other process can use its authenticated connection.
//!
//! `client` creates a client, `callback` takes over its sockets, `route` connects them, and `forward` copies the bytes.

mod callback;
mod client;
mod forward;
mod route;

pub use client::{CreateClient, LibrdkafkaClient};
pub use route::finish;
