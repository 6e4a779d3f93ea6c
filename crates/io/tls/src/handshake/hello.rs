//! Reads the ClientHello, which shows whether the peer is another Klamm node or a Kafka client.

use rustls::server::Acceptor;
use tokio::net::TcpStream;

use super::socket::{receive, refuse};
use crate::HandshakeError;

/// The ALPN name with which a node announces itself. Kafka's clients send none.
pub(crate) const NODE_ALPN: &[u8] = b"klamm-node";

/// Whether the first bytes of a connection have a node's list of ALPN names. This is cheap, and proves nothing.
#[must_use]
pub fn seems_from_node(first_bytes: &[u8]) -> bool {
    // The lengths of the list and of its only name. They tell it from a host name.
    const LENGTHS: &[u8] = &[0, 11, 10];
    first_bytes
        .windows(LENGTHS.len() + NODE_ALPN.len())
        .any(|bytes| bytes.strip_prefix(LENGTHS) == Some(NODE_ALPN))
}

/// The ClientHello at the start of a connection.
pub(crate) struct Hello {
    /// All bytes received from the client so far. They contain the whole ClientHello.
    pub(crate) received: Vec<u8>,
    pub(crate) announces_node: bool,
}

impl Hello {
    pub(crate) async fn read(tcp: &mut TcpStream) -> Result<Self, HandshakeError> {
        let mut acceptor = Box::<Acceptor>::default();
        let mut received = Vec::new();
        let mut parsed = 0;
        let mut alert_bytes = Vec::new();
        let error = loop {
            if parsed == received.len()
                && let Err(error) = receive(tcp, &mut received).await
            {
                return Err(if error.is_refusal() {
                    error
                } else {
                    HandshakeError::probe()
                });
            }
            match acceptor
                .read_tls(&mut &received[parsed..])
                .map_err(HandshakeError::interrupted)?
            {
                0 => return Err(HandshakeError::probe()),
                count => parsed += count,
            }
            match acceptor.accept() {
                Ok(None) => {}
                Ok(Some(accepted)) => {
                    let announces_node = accepted
                        .client_hello()
                        .alpn()
                        .into_iter()
                        .flatten()
                        .any(|name| name == NODE_ALPN);
                    return Ok(Self {
                        received,
                        announces_node,
                    });
                }
                Err((error, mut alert)) => {
                    alert.write_all(&mut alert_bytes).map_err(HandshakeError::interrupted)?;
                    break HandshakeError::from_rustls(error);
                }
            }
        };
        refuse(tcp, &alert_bytes).await;
        Err(error)
    }
}
