//! Socket I/O during a handshake: reads the peer's bytes, and sends an alert to refuse the peer.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, sink};
use tokio::net::TcpStream;

use crate::HandshakeError;

/// The most bytes that a peer may send in a handshake: twice the largest message that rustls accepts.
const MAX_HANDSHAKE_BYTES: usize = 128 << 10;
const READ_BYTES: usize = 4 << 10;
/// How long this side waits for a refused peer to read the TLS alert and close the connection.
const LINGER: Duration = Duration::from_secs(1);

/// Refuses a peer that needs more than the `received` bytes for its handshake, if these have reached the limit.
pub(crate) fn check_size(received: usize) -> Result<(), HandshakeError> {
    if received >= MAX_HANDSHAKE_BYTES {
        return Err(HandshakeError::refusal(format!(
            "the peer's TLS handshake exceeds {MAX_HANDSHAKE_BYTES} bytes"
        )));
    }
    Ok(())
}

/// Reads more bytes from the peer, and appends them to `received`.
pub(super) async fn receive(tcp: &mut TcpStream, received: &mut Vec<u8>) -> Result<(), HandshakeError> {
    check_size(received.len())?;
    received.reserve(READ_BYTES);
    match tcp.read_buf(received).await {
        Ok(0) => Err(interruption(&io::ErrorKind::UnexpectedEof.into(), received.len())),
        Ok(_) => Ok(()),
        Err(error) => Err(interruption(&error, received.len())),
    }
}

/// The error for a connection that has ended after `received` bytes of the peer's handshake.
pub(super) fn interruption(error: &io::Error, received: usize) -> HandshakeError {
    let cause = match error.kind() {
        io::ErrorKind::UnexpectedEof => "the peer closed the connection".to_owned(),
        _ => error.to_string(),
    };
    let hint = if received == 0 {
        "; check that its listener uses SSL or SASL_SSL"
    } else {
        ""
    };
    HandshakeError::interrupted(cause + hint)
}

/// Sends `alert`, which is empty if rustls has sent it already, and waits for the peer to close. Closing with unread
/// data would reset the connection, and the peer would report the reset instead of the alert.
pub(super) async fn refuse(tcp: &mut TcpStream, alert: &[u8]) {
    let linger = async {
        tcp.write_all(alert).await?;
        tcp.shutdown().await?;
        copy(&mut tcp.take(MAX_HANDSHAKE_BYTES as u64), &mut sink()).await
    };
    let _ = tokio::time::timeout(LINGER, linger).await;
}
