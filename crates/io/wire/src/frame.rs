//! Reads frames from a connection. A frame is an int32 size, followed by that many bytes.
//!
//! Memory use depends on the received bytes, never on the declared size (WIRE-1). A connection that announces 100 MB
//! and sends nothing costs one small buffer. Reserved memory isn't touched before bytes arrive for it. If several
//! frames arrive together, one read splits them without copies. A large frame takes over the reader's whole buffer, so
//! that the caller can reuse the memory.
//!
//! The reader recognizes HTTP and TLS, because operators often mix up ports. Without this check, it would read the
//! first bytes from a browser, a health check or a TLS client as a frame size of about a gigabyte.

use bytes::{Buf, Bytes, BytesMut};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt};

/// Kafka's default of `socket.request.max.bytes`: 100 MiB.
pub const SOCKET_REQUEST_MAX_BYTES_DEFAULT: usize = 100 * 1024 * 1024;

/// The length of the int32 prefix that holds a frame's size.
const SIZE_BYTES: usize = 4;
/// The buffer space for one read while the size of the next frame is unknown. Most requests fit into it.
const READ_BYTES: usize = 8 * 1024;
/// The buffer grows by at most this many bytes for each received byte of the frame. So a client must send 4 KiB before
/// the reader reserves 1 MiB, which is the usual size of a producer's batch.
const GROWTH: usize = 256;
/// The largest step by which the buffer grows for a large frame.
const GROWTH_BYTES_MAX: usize = 1024 * 1024;

/// Why a frame can't be read. The end of the stream between two frames isn't an error.
#[derive(Debug, Error)]
pub enum FrameError {
    /// The size is 0 or negative.
    #[error("frame size {size} is not positive")]
    NotPositive {
        /// The frame size that the peer declared in the size prefix.
        size: i32,
    },
    /// The size exceeds `socket.request.max.bytes`.
    #[error("a frame of {size} bytes exceeds the limit of {max_bytes} (socket.request.max.bytes on a broker)")]
    TooLarge {
        /// The frame size that the peer declared in the size prefix.
        size: i32,
        /// The largest frame size that the reader accepts.
        max_bytes: usize,
    },
    /// The connection's first bytes belong to another protocol.
    #[error("{0}")]
    NotKafka(NotKafka),
    /// The stream ended inside a frame.
    #[error("connection closed after {received_bytes} bytes of a frame")]
    Cut {
        /// How many bytes of the frame were received, including the size prefix.
        received_bytes: usize,
    },
    /// The socket's error.
    #[error("read failed: {0}")]
    Io(#[from] std::io::Error),
}

/// Another protocol that the peer speaks instead of Kafka's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NotKafka {
    /// The HTTP/2 preface. gRPC clients send it, for example a broker's RPC client.
    #[error("the peer speaks HTTP/2 (gRPC) to a Kafka listener; check the port")]
    Http2,
    /// An HTTP/1 request.
    #[error("the peer speaks HTTP to a Kafka listener; check the port, or the health check that points here")]
    Http1,
    /// A TLS handshake or alert.
    #[error(
        "the peer starts TLS on a PLAINTEXT listener. Set security.protocol=PLAINTEXT on the peer, or connect it to a \
         TLS port"
    )]
    Tls,
}

impl NotKafka {
    /// Recognizes a protocol by the first four bytes that a client or a server sends. None of these byte patterns is a
    /// plausible size for a first frame: even the smallest, 0x15030000, would mean 352 MB.
    fn of(start: [u8; SIZE_BYTES]) -> Option<Self> {
        match &start {
            b"PRI " => Some(Self::Http2),
            b"GET " | b"POST" | b"HEAD" | b"PUT " | b"DELE" | b"OPTI" | b"PATC" | b"CONN" | b"TRAC" | b"HTTP" => {
                Some(Self::Http1)
            }
            [0x15 | 0x16, 0x03, 0x00..=0x04, _] => Some(Self::Tls),
            _ => None,
        }
    }
}

/// What [`FrameReader::next_within`] has reached.
#[derive(Debug)]
pub enum FrameStep {
    /// A frame without its size prefix.
    Whole(Bytes),
    /// The peer has closed the connection between two frames.
    Closed,
    /// The frame goes on only with a higher allowance.
    Needs {
        /// The allowance for the next read. It follows from the bytes that have arrived (WIRE-1).
        bytes: usize,
        /// The size of the whole frame.
        frame_bytes: usize,
    },
}

/// Splits the bytes of a connection into frames.
#[derive(Debug)]
pub struct FrameReader {
    buffer: BytesMut,
    max_bytes: usize,
    started: bool,
}

impl FrameReader {
    /// A reader that refuses frames over `max_bytes` (`socket.request.max.bytes`).
    #[must_use]
    pub fn new(max_bytes: usize) -> Self {
        Self {
            buffer: BytesMut::new(),
            max_bytes,
            started: false,
        }
    }

    /// Changes the limit for the following frames, and returns the previous one.
    pub fn replace_limit(&mut self, max_bytes: usize) -> usize {
        std::mem::replace(&mut self.max_bytes, max_bytes)
    }

    /// Returns a frame that has already arrived, without reading from the connection.
    ///
    /// # Errors
    /// As [`FrameReader::next`]. After an error the connection can't be used any more.
    pub fn buffered(&mut self) -> Result<Option<Bytes>, FrameError> {
        let Some(size) = self.size()? else {
            return Ok(None);
        };
        if self.buffer.len() < SIZE_BYTES + size {
            return Ok(None);
        }
        self.buffer.advance(SIZE_BYTES);
        if size > READ_BYTES && self.buffer.len() == size {
            // Return the whole buffer as the frame. The reader then holds no reference to it, so the caller can reuse
            // the memory.
            return Ok(Some(std::mem::take(&mut self.buffer).freeze()));
        }
        let frame = self.buffer.split_to(size).freeze();
        if size > GROWTH_BYTES_MAX {
            // The rest would keep the frame's memory for as long as the connection lasts.
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        Ok(Some(frame))
    }

    /// The next frame without its size prefix; `None` if the peer has closed the connection between two frames.
    ///
    /// Cancel-safe: received bytes stay in the reader.
    ///
    /// # Errors
    /// See [`FrameError`]. After an error the connection can't be used any more.
    pub async fn next<R: AsyncRead + Unpin>(&mut self, source: &mut R) -> Result<Option<Bytes>, FrameError> {
        Ok(match self.next_within(source, usize::MAX).await? {
            FrameStep::Whole(frame) => Some(frame),
            FrameStep::Closed | FrameStep::Needs { .. } => None,
        })
    }

    /// Like [`FrameReader::next`], but reads at most `allowed` bytes of a large frame.
    ///
    /// # Errors
    /// As [`FrameReader::next`].
    pub async fn next_within<R: AsyncRead + Unpin>(
        &mut self,
        source: &mut R,
        allowed: usize,
    ) -> Result<FrameStep, FrameError> {
        loop {
            if let Some(frame) = self.buffered()? {
                return Ok(FrameStep::Whole(frame));
            }
            let (room, mut most) = (self.room()?, u64::MAX);
            if let Some(frame_bytes) = self.size()?.filter(|size| *size > allowed) {
                let bytes = self.begun().len() + room;
                if bytes > allowed {
                    return Ok(FrameStep::Needs { bytes, frame_bytes });
                }
                most = room as u64;
            }
            self.buffer.reserve(room);
            if source.take(most).read_buf(&mut self.buffer).await? == 0 {
                return match self.buffer.len() {
                    0 => Ok(FrameStep::Closed),
                    received_bytes => Err(FrameError::Cut { received_bytes }),
                };
            }
        }
    }

    /// What has arrived of the next frame, without its size prefix.
    #[must_use]
    pub fn begun(&self) -> &[u8] {
        self.buffer.get(SIZE_BYTES..).unwrap_or_default()
    }

    /// Like [`FrameReader::next`], but reads no byte beyond the frame. Logins use it, because another reader takes over
    /// the connection afterwards.
    ///
    /// # Errors
    /// See [`FrameError`]. The end of the stream is an error, too.
    pub async fn next_exact<R: AsyncRead + Unpin + ?Sized>(&mut self, source: &mut R) -> Result<Bytes, FrameError> {
        loop {
            if let Some(frame) = self.buffered()? {
                return Ok(frame);
            }
            let received_bytes = self.buffer.len();
            let room = (SIZE_BYTES + self.size()?.unwrap_or(0) - received_bytes).min(READ_BYTES);
            self.buffer.reserve(room);
            if source.take(room as u64).read_buf(&mut self.buffer).await? == 0 {
                return Err(FrameError::Cut { received_bytes });
            }
        }
    }

    /// The size of the next frame, if its prefix has arrived.
    fn size(&mut self) -> Result<Option<usize>, FrameError> {
        let Some(prefix) = self.buffer.first_chunk::<SIZE_BYTES>().copied() else {
            return Ok(None);
        };
        if !self.started {
            if let Some(other) = NotKafka::of(prefix) {
                return Err(FrameError::NotKafka(other));
            }
            self.started = true;
        }
        let size = i32::from_be_bytes(prefix);
        match usize::try_from(size) {
            Ok(0) | Err(_) => Err(FrameError::NotPositive { size }),
            Ok(length) if length > self.max_bytes => Err(FrameError::TooLarge {
                size,
                max_bytes: self.max_bytes,
            }),
            Ok(length) => Ok(Some(length)),
        }
    }

    /// How many bytes to reserve for the next read. Small frames, and those of unknown size, get `READ_BYTES`.
    ///
    /// For a large frame, it is [`GROWTH`] times the bytes received so far, clamped between `READ_BYTES` and
    /// `GROWTH_BYTES_MAX`. It never exceeds the bytes that are still missing. The steps are large, because growing the
    /// buffer may copy its content.
    fn room(&mut self) -> Result<usize, FrameError> {
        let arrived = self.buffer.len();
        let Some(size) = self.size()? else {
            return Ok(READ_BYTES);
        };
        if size <= READ_BYTES {
            return Ok(READ_BYTES);
        }
        let missing = (SIZE_BYTES + size).saturating_sub(arrived);
        Ok(missing.min(GROWTH.saturating_mul(arrived).clamp(READ_BYTES, GROWTH_BYTES_MAX)))
    }
}

#[cfg(test)]
#[path = "frame_tests.rs"]
mod tests;
