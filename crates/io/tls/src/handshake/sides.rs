//! The server's and the client's handshake. tokio-rustls runs them, on a `Lane`.

use std::io;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, Error, ServerConfig};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::Lane;
use super::socket::{interruption, refuse};
use crate::HandshakeError;
use crate::stream::Socket;

/// Runs the server's handshake. `received` has the bytes that were already read from `tcp`.
pub(crate) async fn accept(
    tcp: TcpStream,
    lane: Lane,
    received: Vec<u8>,
    config: impl FnOnce() -> Result<ServerConfig, Error> + Send + 'static,
) -> Result<TlsStream<Socket>, HandshakeError> {
    let socket = socket(tcp, received)?;
    let handshake = async move {
        let acceptor = TlsAcceptor::from(Arc::new(config()?));
        Ok(acceptor.accept(socket).into_fallible().await.map(TlsStream::from))
    };
    finish(lane, handshake).await
}

/// Runs the client's handshake with the server `name`.
pub(crate) async fn connect(
    tcp: TcpStream,
    lane: Lane,
    name: ServerName<'static>,
    config: impl FnOnce() -> Result<ClientConfig, Error> + Send + 'static,
) -> Result<TlsStream<Socket>, HandshakeError> {
    let socket = socket(tcp, Vec::new())?;
    let handshake = async move {
        let connector = TlsConnector::from(Arc::new(config()?));
        Ok(connector
            .connect(name, socket)
            .into_fallible()
            .await
            .map(TlsStream::from))
    };
    finish(lane, handshake).await
}

/// How tokio-rustls ends a handshake.
type Outcome = Result<TlsStream<Socket>, (io::Error, Socket)>;

fn socket(tcp: TcpStream, received: Vec<u8>) -> Result<Socket, HandshakeError> {
    // Set TCP_NODELAY. Otherwise Nagle's algorithm would delay the first request until the peer has acknowledged the
    // last message of the handshake.
    tcp.set_nodelay(true).map_err(HandshakeError::interrupted)?;
    Ok(Socket::new(tcp, received))
}

async fn finish(
    lane: Lane,
    handshake: impl Future<Output = Result<Outcome, Error>> + Send + 'static,
) -> Result<TlsStream<Socket>, HandshakeError> {
    let (error, mut socket) = match lane.drive(handshake).await?.map_err(HandshakeError::from_rustls)? {
        Ok(tls) => return Ok(tls),
        Err(failed) => failed,
    };
    if let Some(refusal) = HandshakeError::inside(&error) {
        return Err(refusal.clone());
    }
    match error.downcast::<Error>() {
        Ok(Error::AlertReceived(alert)) => Err(HandshakeError::from_alert(alert)),
        Ok(error) => {
            refuse(&mut socket.tcp, &[]).await;
            Err(HandshakeError::from_rustls(error))
        }
        Err(error) => Err(interruption(&error, socket.handshake_bytes.unwrap_or(0))),
    }
}
