//! A stream of tokio-rustls, with Klamm's rules for errors and for the end of a connection.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll};

use rustls::{ConnectionCommon, Error};
use tokio::io::{AsyncBufRead as _, AsyncRead as _, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsStream;

use super::socket::{Immediate, READ_AHEAD_BYTES, Socket};
use crate::HandshakeError;
use crate::peer_trust::PeerTrust;

/// The most bytes that rustls encrypts for one system call: 16 TLS records, which fit into a CPU core's cache.
const WRITE_BYTES: usize = 256 << 10;

/// Calls a function with the socket and the rustls connection of a client's or a server's stream.
macro_rules! with_parts {
    ($tls:expr, $function:ident) => {
        match $tls {
            TlsStream::Client(stream) => {
                let (socket, connection) = stream.get_mut();
                $function(socket, connection)
            }
            TlsStream::Server(stream) => {
                let (socket, connection) = stream.get_mut();
                $function(socket, connection)
            }
        }
    };
}

/// A TLS connection after its handshake.
pub(super) struct Encrypted {
    tls: TlsStream<Socket>,
    /// The peer's fatal alert, or its violation of the protocol. Each ends reads and writes.
    failure: Option<Error>,
    pub(super) trust: Option<PeerTrust>,
}

impl Encrypted {
    pub(super) fn new(mut tls: TlsStream<Socket>) -> Self {
        with_parts!(&mut tls, end_handshake);
        Self {
            tls,
            failure: None,
            trust: None,
        }
    }

    pub(super) fn tcp(&self) -> &TcpStream {
        &self.tls.get_ref().0.tcp
    }

    pub(super) fn limit_read_buffer(&mut self, bytes: usize) {
        self.tls.get_mut().0.ahead_bytes_max = bytes.clamp(1, READ_AHEAD_BYTES);
    }

    pub(super) fn limit_write_buffer(&mut self, bytes: usize) {
        let limit = Some(bytes.min(WRITE_BYTES));
        match &mut self.tls {
            TlsStream::Client(stream) => stream.get_mut().1.set_buffer_limit(limit),
            TlsStream::Server(stream) => stream.get_mut().1.set_buffer_limit(limit),
        }
    }

    pub(super) fn poll_read(&mut self, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.reading(|tls| tls.poll_read(cx, out))
    }

    pub(super) fn poll_peek(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Option<u8>>> {
        self.reading(|tls| tls.poll_fill_buf(cx).map_ok(|bytes| bytes.first().copied()))
    }

    /// Runs a read. At the end of the stream, the result is `T`'s default.
    fn reading<T: Default>(
        &mut self,
        read: impl FnOnce(Pin<&mut TlsStream<Socket>>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        self.check()?;
        if let Some(trust) = &mut self.trust {
            trust.check().map_err(|alert| failed(&alert))?;
        }
        match read(Pin::new(&mut self.tls)) {
            Poll::Pending => {
                // tokio-rustls would keep a warning until the next write. A peer that has asked for a renegotiation
                // waits for the warning no_renegotiation, and sends no request that would cause a write.
                with_parts!(&mut self.tls, send_queued);
                Poll::Pending
            }
            Poll::Ready(Err(error)) if error.kind() == ErrorKind::UnexpectedEof => Poll::Ready(Ok(T::default())),
            Poll::Ready(result) => Poll::Ready(result.map_err(|error| self.explain(error))),
        }
    }

    /// Runs a write, a flush or a shutdown. If the peer sent an alert before it reset the connection, the error is that
    /// alert.
    pub(super) fn writing<T>(
        &mut self,
        write: impl FnOnce(Pin<&mut TlsStream<Socket>>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        self.check()?;
        write(Pin::new(&mut self.tls)).map_err(|error| {
            if matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset) {
                self.failure = with_parts!(&mut self.tls, unread_failure);
            }
            self.explain(error)
        })
    }

    fn explain(&mut self, error: io::Error) -> io::Error {
        if let Some(failure) = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
            self.failure = Some(failure.clone());
        }
        self.check().err().unwrap_or(error)
    }

    fn check(&self) -> io::Result<()> {
        match &self.failure {
            None => Ok(()),
            Some(Error::AlertReceived(alert)) => Err(io::Error::new(
                ErrorKind::InvalidData,
                HandshakeError::from_alert(*alert),
            )),
            Some(other) => Err(failed(other)),
        }
    }
}

impl Drop for Encrypted {
    /// Sends the last alert if that is possible without waiting. Without close_notify, OpenSSL clients report the close
    /// as an error.
    fn drop(&mut self) {
        // rustls may be the code that has panicked. A second panic would abort the process.
        if std::thread::panicking() {
            return;
        }
        if self.failure.is_none() {
            self.tls.get_mut().1.send_close_notify();
        }
        with_parts!(&mut self.tls, send_queued);
    }
}

fn failed(error: &Error) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("TLS failed: {error}"))
}

fn end_handshake<Side>(socket: &mut Socket, connection: &mut ConnectionCommon<Side>) {
    socket.handshake_bytes = None;
    connection.set_buffer_limit(Some(WRITE_BYTES));
}

fn send_queued<Side>(socket: &mut Socket, connection: &mut ConnectionCommon<Side>) {
    while connection.wants_write() && matches!(connection.write_tls(&mut Immediate(socket)), Ok(1..)) {}
}

fn unread_failure<Side>(socket: &mut Socket, connection: &mut ConnectionCommon<Side>) -> Option<Error> {
    connection.read_tls(&mut Immediate(socket)).ok()?;
    connection.process_new_packets().err()
}
