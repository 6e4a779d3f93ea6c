//! A TCP connection with or without TLS.

use std::fmt;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use rustls::ExtractedSecrets;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::KeySchedule;
use super::reader::Reader;
use super::record::Cipher;
use super::writer::Writer;

/// A TCP connection with or without TLS.
///
/// With TLS, **flush after the last write**: if the socket is full, a write leaves encrypted data in a buffer.
///
/// If the peer closes the connection without a TLS `close_notify`, that is treated as a normal end of the stream. This
/// is safe, because Kafka's frames and HTTP/2 carry their own lengths, so a truncated message is still detected.
pub struct Stream {
    tcp: TcpStream,
    pub(super) tls: Option<Box<Tls>>,
}

pub(super) struct Tls {
    keys: KeySchedule,
    reader: Reader,
    pub(super) writer: Writer,
}

impl Stream {
    /// A connection without TLS. All calls go straight to the socket.
    #[must_use]
    pub fn plain(tcp: TcpStream) -> Self {
        Self { tcp, tls: None }
    }

    /// Wraps a connection after its TLS handshake. `received` has the bytes that were read beyond the handshake.
    pub(crate) fn encrypted(
        tcp: TcpStream,
        secrets: ExtractedSecrets,
        keys: KeySchedule,
        received: &[u8],
    ) -> io::Result<Self> {
        let reader = Reader::new(Cipher::new(keys.version(), secrets.rx)?, received);
        let writer = Writer::new(Cipher::new(keys.version(), secrets.tx)?);
        Ok(Self {
            tcp,
            tls: Some(Box::new(Tls { keys, reader, writer })),
        })
    }

    /// The socket, for its addresses and options. With TLS, received data may be waiting in this stream's buffer while
    /// the socket is empty.
    #[must_use]
    pub fn tcp(&self) -> &TcpStream {
        &self.tcp
    }

    /// Waits for the next byte without consuming it. `None` if the peer has closed. It is cancel-safe.
    pub async fn peek_byte(&mut self) -> io::Result<Option<u8>> {
        if let Some(tls) = &mut self.tls {
            return poll_fn(|cx| tls.reader.poll_peek(cx, &mut self.tcp, &mut tls.keys)).await;
        }
        let mut byte = [0];
        let count = self.tcp.peek(&mut byte).await?;
        Ok((count > 0).then_some(byte[0]))
    }
}

impl Tls {
    fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        tcp: &mut TcpStream,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.reader.check()?;
        if std::mem::take(&mut self.reader.wants_key_update) {
            self.writer.bytes_left_for_key = 0;
        }
        let result = ready!(self.writer.poll_write(cx, tcp, &mut self.keys, slices));
        self.reader.note_write();
        Poll::Ready(result.map_err(|error| self.reader.explain(error, tcp, &mut self.keys)))
    }
}

impl AsyncRead for Stream {
    #[inline]
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { tcp, tls } = self.get_mut();
        match tls {
            None => Pin::new(tcp).poll_read(cx, out),
            Some(tls) => tls.reader.poll_read(cx, tcp, &mut tls.keys, out),
        }
    }
}

impl AsyncWrite for Stream {
    #[inline]
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let Self { tcp, tls } = self.get_mut();
        match tls {
            None => Pin::new(tcp).poll_write(cx, bytes),
            Some(tls) => tls.poll_write(cx, tcp, &[IoSlice::new(bytes)]),
        }
    }

    #[inline]
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let Self { tcp, tls } = self.get_mut();
        match tls {
            None => Pin::new(tcp).poll_write_vectored(cx, slices),
            Some(tls) => tls.poll_write(cx, tcp, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    #[inline]
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { tcp, tls } = self.get_mut();
        match tls {
            None => Poll::Ready(Ok(())),
            Some(tls) => tls.writer.poll_flush(cx, tcp),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { tcp, tls } = self.get_mut();
        if let Some(tls) = tls {
            ready!(tls.writer.poll_close(cx, tcp))?;
        }
        Pin::new(tcp).poll_shutdown(cx)
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        if let Some(tls) = &mut self.tls
            && tls.reader.check().is_ok()
        {
            tls.writer.try_close(&self.tcp);
        }
    }
}

impl fmt::Debug for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stream")
            .field("tcp", &self.tcp)
            .field("tls", &self.tls.as_ref().map(|tls| tls.keys.version()))
            .finish()
    }
}
