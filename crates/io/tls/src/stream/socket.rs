//! The socket below rustls. It reads ahead, and limits the size of a handshake.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use crate::handshake::check_size;

/// The most bytes that one system call reads. rustls alone would read 4 KiB at a time.
pub(super) const READ_AHEAD_BYTES: usize = 64 << 10;

/// A TCP connection that carries TLS records. An idle one holds no buffer.
pub(crate) struct Socket {
    pub(crate) tcp: TcpStream,
    /// The received bytes that rustls hasn't taken yet.
    ahead: Bytes,
    pub(super) ahead_bytes_max: usize,
    /// How many bytes rustls has taken for the handshake. `None` after the handshake.
    pub(crate) handshake_bytes: Option<usize>,
}

impl Socket {
    /// Wraps a connection before its handshake. `received` has the bytes that were already read from it.
    pub(crate) fn new(tcp: TcpStream, received: Vec<u8>) -> Self {
        Self {
            tcp,
            ahead: received.into(),
            ahead_bytes_max: READ_AHEAD_BYTES,
            handshake_bytes: Some(0),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        check_size(this.handshake_bytes.unwrap_or(0)).map_err(io::Error::other)?;
        if this.ahead.is_empty() {
            ready!(this.tcp.poll_read_ready(cx))?;
            let mut received = Vec::with_capacity(this.ahead_bytes_max);
            ready!(pin!(this.tcp.read_buf(&mut received)).poll(cx))?;
            this.ahead = received.into();
        }
        let count = this.ahead.len().min(out.remaining());
        out.put_slice(&this.ahead[..count]);
        this.ahead.advance(count);
        if this.ahead.is_empty() {
            this.ahead = Bytes::new();
        }
        this.handshake_bytes = this.handshake_bytes.map(|taken| taken + count);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}

/// Reads and writes what is possible without waiting. It registers no waker, so it can't replace the waker of a task
/// that waits for the other direction.
pub(super) struct Immediate<'a>(pub(super) &'a mut Socket);

impl io::Read for Immediate<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.0.ahead.is_empty() {
            // The kernel is asked directly, because tokio may not yet have noticed that the socket is readable.
            return io::Read::read(&mut &*SockRef::from(&self.0.tcp), out);
        }
        io::Read::read(&mut (&mut self.0.ahead).reader(), out)
    }
}

impl io::Write for Immediate<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.tcp.try_write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
