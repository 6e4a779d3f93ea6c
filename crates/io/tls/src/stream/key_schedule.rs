//! The rustls state that a connection keeps after the handshake, to derive new keys.

use std::io;

use rustls::ProtocolVersion;
use rustls::client::ClientConnectionData;
use rustls::kernel::KernelConnection;
use rustls::server::ServerConnectionData;

use super::record::Cipher;

/// Derives the keys that follow a KeyUpdate of TLS 1.3.
pub(crate) enum KeySchedule {
    Client(KernelConnection<ClientConnectionData>),
    Server(KernelConnection<ServerConnectionData>),
}

impl KeySchedule {
    pub(super) fn version(&self) -> ProtocolVersion {
        match self {
            Self::Client(keys) => keys.protocol_version(),
            Self::Server(keys) => keys.protocol_version(),
        }
    }

    pub(super) fn next_for_reading(&mut self) -> io::Result<Cipher> {
        let secrets = match self {
            Self::Client(keys) => keys.update_rx_secret(),
            Self::Server(keys) => keys.update_rx_secret(),
        };
        Cipher::new(self.version(), secrets.map_err(io::Error::other)?)
    }

    pub(super) fn next_for_writing(&mut self) -> io::Result<Cipher> {
        let secrets = match self {
            Self::Client(keys) => keys.update_tx_secret(),
            Self::Server(keys) => keys.update_tx_secret(),
        };
        Cipher::new(self.version(), secrets.map_err(io::Error::other)?)
    }
}
