//! The Kafka listeners: accept connections, read requests, pass them to `apis`, and write the responses.
//!
//! Start reading at `listener`, which accepts connections. `connection` then serves each client.

mod buffer_share;
mod client_streams;
mod connection;
mod connection_limits;
mod controller_clients;
mod cutoff;
mod dispatcher;
mod fair_line;
mod hung_appends;
mod in_flight;
mod incoming;
mod listener;
mod outgoing;
mod request_log;
mod shared_stream;
mod socket_buffers;
mod turns;

pub use client_streams::ClientStreams;
pub use connection_limits::connection_limits;
pub use controller_clients::ControllerClients;
pub(crate) use listener::{KafkaServer, ListenerSocket};
#[cfg(test)]
pub(crate) use outgoing::{Unwritten, write, write_with_deferred};
pub(crate) use socket_buffers::BufferedStream;
