//! The Kafka listeners: accept connections, read requests, pass them to `apis`, and write the responses.
//!
//! Start reading at `listener`, which accepts connections. `connection` then serves each client.

mod client_streams;
mod connection;
mod connection_limits;
mod dispatcher;
mod in_flight;
mod limits;
mod listener;
mod misdirected;

pub use client_streams::ClientStreams;
pub use connection_limits::connection_limits;
pub(crate) use listener::{KafkaServer, ListenerSocket};
#[cfg(test)]
pub(crate) use misdirected::{is_stuck, watch};
pub(crate) use misdirected::{note_if_led_elsewhere, note_misdirected};
