//! A connection after its handshake. tokio-rustls reads and writes the TLS records.

mod connection;
mod encrypted;
mod socket;
#[cfg(test)]
mod tests;

pub use connection::Stream;
pub(crate) use socket::Socket;
