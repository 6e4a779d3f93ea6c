//! A TCP connection with or without TLS.

use std::fmt;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsStream;

use super::Socket;
use super::encrypted::Encrypted;
use crate::peer_trust::PeerTrust;

/// A TCP connection with or without TLS.
///
/// With TLS, **flush after the last write**: if the socket is full, a write leaves encrypted data in a buffer.
///
/// If the peer closes the connection without a TLS `close_notify`, that is treated as a normal end of the stream. This
/// is safe, because Kafka's frames and HTTP/2 carry their own lengths, so a truncated message is still detected.
pub struct Stream(Transport);

enum Transport {
    Plain(TcpStream),
    Tls(Box<Encrypted>),
}

impl Stream {
    /// A connection without TLS. All calls go straight to the socket.
    #[must_use]
    pub fn plain(tcp: TcpStream) -> Self {
        Self(Transport::Plain(tcp))
    }

    /// Wraps a connection after its TLS handshake.
    pub(crate) fn encrypted(tls: TlsStream<Socket>) -> Self {
        Self(Transport::Tls(Box::new(Encrypted::new(tls))))
    }

    /// Makes reads fail once the peer is no longer trusted. Writes go on, because the request that has changed the truststore
    /// may still need its response.
    pub(crate) fn read_while_trusted(&mut self, trust: PeerTrust) {
        if let Transport::Tls(tls) = &mut self.0 {
            tls.trust = Some(trust);
        }
    }

    /// The socket, for its addresses and options. With TLS, received data may be waiting in this stream's buffer while
    /// the socket is empty.
    #[must_use]
    pub fn tcp(&self) -> &TcpStream {
        match &self.0 {
            Transport::Plain(tcp) => tcp,
            Transport::Tls(tls) => tls.tcp(),
        }
    }

    /// Lowers the limit of the encrypted bytes that are read ahead.
    pub fn limit_read_buffer(&mut self, bytes: usize) {
        if let Transport::Tls(tls) = &mut self.0 {
            tls.limit_read_buffer(bytes);
        }
    }

    /// Lowers the limit of the encrypted bytes that wait while the socket is full.
    pub fn limit_write_buffer(&mut self, bytes: usize) {
        if let Transport::Tls(tls) = &mut self.0 {
            tls.limit_write_buffer(bytes);
        }
    }

    /// Waits for the next byte without consuming it. `None` if the peer has closed. It is cancel-safe.
    pub async fn peek_byte(&mut self) -> io::Result<Option<u8>> {
        match &mut self.0 {
            Transport::Plain(tcp) => {
                let mut byte = [0];
                let count = tcp.peek(&mut byte).await?;
                Ok((count > 0).then_some(byte[0]))
            }
            Transport::Tls(tls) => poll_fn(|cx| tls.poll_peek(cx)).await,
        }
    }
}

impl AsyncRead for Stream {
    #[inline]
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match &mut self.get_mut().0 {
            Transport::Plain(tcp) => Pin::new(tcp).poll_read(cx, out),
            Transport::Tls(tls) => tls.poll_read(cx, out),
        }
    }
}

impl AsyncWrite for Stream {
    #[inline]
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match &mut self.get_mut().0 {
            Transport::Plain(tcp) => Pin::new(tcp).poll_write(cx, bytes),
            Transport::Tls(tls) => tls.writing(|tls| tls.poll_write(cx, bytes)),
        }
    }

    #[inline]
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match &mut self.get_mut().0 {
            Transport::Plain(tcp) => Pin::new(tcp).poll_write_vectored(cx, slices),
            Transport::Tls(tls) => tls.writing(|tls| tls.poll_write_vectored(cx, slices)),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    #[inline]
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.get_mut().0 {
            Transport::Plain(_) => Poll::Ready(Ok(())),
            Transport::Tls(tls) => tls.writing(|tls| tls.poll_flush(cx)),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.get_mut().0 {
            Transport::Plain(tcp) => Pin::new(tcp).poll_shutdown(cx),
            Transport::Tls(tls) => tls.writing(|tls| tls.poll_shutdown(cx)),
        }
    }
}

impl fmt::Debug for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stream")
            .field("tcp", self.tcp())
            .field("is_encrypted", &matches!(self.0, Transport::Tls(_)))
            .finish()
    }
}
