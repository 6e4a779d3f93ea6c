//! The sending direction of a TLS connection.

use std::cell::RefCell;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use rustls::{AlertDescription, ContentType, HandshakeType};
use tokio::io::AsyncWrite as _;
use tokio::net::TcpStream;

use super::KeySchedule;
use super::buffer::{Buffer, CAPACITY};
use super::record::{Cipher, MAX_PLAINTEXT, MAX_RECORD};

/// One key encrypts at most 2^24 full TLS records, the limit of rustls for AES-GCM (RFC 8446, section 5.5).
const MAX_BYTES_PER_KEY: u64 = (MAX_PLAINTEXT as u64) << 24;
/// The overhead of each TLS record that counts against `MAX_BYTES_PER_KEY`: the authentication tag and a partial block.
const KEY_BYTES_PER_RECORD: u64 = 32;
const WARNING_LEVEL: u8 = 1;

thread_local! {
    /// A scratch buffer that joins several input slices for one TLS record.
    static JOINED: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Encrypts the TLS records that a connection sends.
pub(super) struct Writer {
    cipher: Cipher,
    /// Encrypted TLS records that aren't written to the socket yet.
    buffer: Buffer,
    /// How many more bytes the current key may encrypt. At 0, the next data needs a new key.
    pub(super) bytes_left_for_key: u64,
    is_closed: bool,
}

impl Writer {
    pub(super) fn new(cipher: Cipher) -> Self {
        Self {
            cipher,
            buffer: Buffer::default(),
            bytes_left_for_key: MAX_BYTES_PER_KEY,
            is_closed: false,
        }
    }

    pub(super) fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        tcp: &mut TcpStream,
        keys: &mut KeySchedule,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.is_closed {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        ready!(self.poll_flush(cx, tcp))?;
        ready!(tcp.poll_write_ready(cx))?;
        let taken = JOINED
            .with_borrow_mut(|joined| self.encrypt(keys, slices, joined))
            .inspect_err(|_| {
                self.is_closed = true;
                self.buffer = Buffer::default();
            })?;
        // If the socket is full, the remaining TLS records stay buffered until the next write or flush.
        let _ = self.poll_flush(cx, tcp)?;
        Poll::Ready(Ok(taken))
    }

    pub(super) fn poll_flush(&mut self, cx: &mut Context<'_>, tcp: &mut TcpStream) -> Poll<io::Result<()>> {
        while !self.buffer.bytes().is_empty() {
            match ready!(Pin::new(&mut *tcp).poll_write(cx, self.buffer.bytes()))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => self.buffer.consume(count),
            }
        }
        self.buffer.shrink();
        Poll::Ready(Ok(()))
    }

    /// Sends the TLS alert close_notify, which tells the peer that no more data follows.
    pub(super) fn poll_close(&mut self, cx: &mut Context<'_>, tcp: &mut TcpStream) -> Poll<io::Result<()>> {
        ready!(self.poll_flush(cx, tcp))?;
        self.queue_close()?;
        self.poll_flush(cx, tcp)
    }

    /// Sends the TLS alert close_notify if that is possible without blocking. Without this alert, OpenSSL clients
    /// report the close as an error.
    pub(super) fn try_close(&mut self, tcp: &TcpStream) {
        if !self.is_closed && self.buffer.bytes().is_empty() && self.queue_close().is_ok() {
            let _ = tcp.try_write(self.buffer.bytes());
        }
    }

    fn queue_close(&mut self) -> io::Result<()> {
        if !std::mem::replace(&mut self.is_closed, true) {
            let mut record = Vec::new();
            self.cipher.seal(
                ContentType::Alert,
                &[WARNING_LEVEL, AlertDescription::CloseNotify.into()],
                &mut record,
            )?;
            self.buffer = Buffer::new(&record);
        }
        Ok(())
    }

    /// Encrypts `slices` into TLS records in the send buffer, and returns how many bytes of `slices` they hold.
    fn encrypt(&mut self, keys: &mut KeySchedule, slices: &[IoSlice<'_>], joined: &mut Vec<u8>) -> io::Result<usize> {
        if self.bytes_left_for_key == 0 {
            self.update_key(keys)?;
        }
        let out = self.buffer.grow();
        let mut input = Input {
            current: &[],
            later: slices,
        };
        let mut taken = 0;
        while out.len() + MAX_RECORD <= CAPACITY
            && let plaintext @ [_, ..] = input.next_record(joined)
        {
            self.cipher.seal(ContentType::ApplicationData, plaintext, out)?;
            self.bytes_left_for_key = self
                .bytes_left_for_key
                .saturating_sub(plaintext.len() as u64 + KEY_BYTES_PER_RECORD);
            taken += plaintext.len();
        }
        Ok(taken)
    }

    fn update_key(&mut self, keys: &mut KeySchedule) -> io::Result<()> {
        if !self.cipher.is_tls13 {
            return Err(io::Error::other(
                "the connection has sent 256 GiB, and TLS 1.2 can't update its key",
            ));
        }
        // A KeyUpdate message: its type, the length 1 in three bytes, and 0 for "the peer needn't update its own key".
        let message = [HandshakeType::KeyUpdate.into(), 0, 0, 1, 0];
        self.cipher.seal(ContentType::Handshake, &message, self.buffer.grow())?;
        self.cipher = keys.next_for_writing()?;
        self.bytes_left_for_key = MAX_BYTES_PER_KEY;
        Ok(())
    }
}

/// Cuts the slices of a write into full TLS records. Data is copied only for a record that spans several slices.
struct Input<'a> {
    current: &'a [u8],
    later: &'a [IoSlice<'a>],
}

impl Input<'_> {
    fn next_record<'r>(&'r mut self, joined: &'r mut Vec<u8>) -> &'r [u8] {
        joined.clear();
        loop {
            let (part, rest) = self
                .current
                .split_at(self.current.len().min(MAX_PLAINTEXT - joined.len()));
            self.current = rest;
            let is_last = joined.len() + part.len() == MAX_PLAINTEXT || self.later.is_empty();
            if is_last && joined.is_empty() {
                return part;
            }
            joined.extend_from_slice(part);
            if is_last {
                return joined;
            }
            (self.current, self.later) = (&self.later[0], &self.later[1..]);
        }
    }
}
