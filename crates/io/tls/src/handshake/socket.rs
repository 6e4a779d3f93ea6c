//! Socket I/O during a handshake: reads the peer's bytes, and sends an alert to refuse the peer.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, sink};
use tokio::net::TcpStream;

use crate::HandshakeError;

/// The most bytes that a peer may send in a handshake: twice the largest message that rustls accepts.
const MAX_HANDSHAKE_BYTES: usize = 128 << 10;
const READ_BYTES: usize = 4 << 10;
/// How long this side waits for a refused peer to read the TLS alert and close the connection.
const LINGER: Duration = Duration::from_secs(1);

/// Reads more bytes from the peer, and appends them to `received`.
pub(super) async fn receive(tcp: &mut TcpStream, received: &mut Vec<u8>) -> Result<(), HandshakeError> {
    if received.len() >= MAX_HANDSHAKE_BYTES {
        return Err(HandshakeError::refusal(format!(
            "the peer's TLS handshake exceeds {MAX_HANDSHAKE_BYTES} bytes"
        )));
    }
    received.reserve(READ_BYTES);
    let cause = match tcp.read_buf(received).await {
        Ok(0) => "the peer closed the connection".to_owned(),
        Ok(_) => return Ok(()),
        Err(error) => error.to_string(),
    };
    let hint = if received.is_empty() {
        "; check that its listener uses SSL or SASL_SSL"
    } else {
        ""
    };
    Err(HandshakeError::interrupted(cause + hint))
}

/// Sends an alert and waits for the peer to close. Closing with unread data would reset the connection, and the peer
/// would report the reset instead of the alert.
pub(super) async fn refuse(tcp: &mut TcpStream, alert: &[u8]) {
    if alert.is_empty() {
        return;
    }
    let linger = async {
        tcp.write_all(alert).await?;
        tcp.shutdown().await?;
        copy(&mut tcp.take(MAX_HANDSHAKE_BYTES as u64), &mut sink()).await
    };
    let _ = tokio::time::timeout(LINGER, linger).await;
}
