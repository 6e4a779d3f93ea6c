//! The receiving direction of a TLS connection.

use std::io;
use std::ops::Range;
use std::pin::pin;
use std::task::{Context, Poll, ready};

use bytes::BufMut as _;
use rustls::{AlertDescription, ContentType, HandshakeType};
use socket2::SockRef;
use tokio::io::{AsyncReadExt as _, ReadBuf};
use tokio::net::TcpStream;

use super::KeySchedule;
use super::buffer::{Buffer, CAPACITY};
use super::record::{Cipher, MAX_RECORD, whole_record};
use crate::HandshakeError;

/// The maximum number of consecutive TLS records without application data. No quota counts such records, so without
/// this limit a peer could keep a thread busy by sending them.
const MAX_RECORDS_WITHOUT_DATA: usize = 64;
/// The largest handshake message, as in rustls. After the handshake, only session tickets are large.
const MAX_MESSAGE_BYTES: usize = 64 << 10;
/// If the caller's buffer has this much room, encrypted bytes are read into it and decrypted there, which saves a copy.
/// The size ensures that the first TLS record fits.
const IN_PLACE_MIN_BYTES: usize = 2 * MAX_RECORD;

/// Why the connection delivers no more data. No TLS record is read after that.
enum End {
    Closed,
    Alert(AlertDescription),
    Violation(&'static str),
}

/// Decrypts the TLS records that a connection receives.
pub(super) struct Reader {
    cipher: Cipher,
    /// The received bytes. The first `plaintext` bytes are decrypted data, and the next `trailer` bytes end that TLS
    /// record. The rest is still encrypted.
    buffer: Buffer,
    plaintext: usize,
    trailer: usize,
    /// The start of a handshake message that continues in the next TLS record.
    message: Vec<u8>,
    records_without_data: usize,
    end: Option<End>,
    /// Whether the peer has asked this side to send a KeyUpdate before its next data.
    pub(super) wants_key_update: bool,
}

impl Reader {
    pub(super) fn new(cipher: Cipher, received: &[u8]) -> Self {
        Self {
            cipher,
            buffer: Buffer::new(received),
            plaintext: 0,
            trailer: 0,
            message: Vec::new(),
            records_without_data: 0,
            end: None,
            wants_key_update: false,
        }
    }

    /// Reads from the socket once, and decrypts the received TLS records into `out`.
    pub(super) fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        tcp: &mut TcpStream,
        keys: &mut KeySchedule,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while out.remaining() >= IN_PLACE_MIN_BYTES && !self.decrypt_buffered(keys) && self.end.is_none() {
            if ready!(self.poll_read_in_place(cx, tcp, keys, out))? > 0 {
                return Poll::Ready(Ok(()));
            }
        }
        let result = self.poll_plaintext(cx, tcp, keys);
        while out.remaining() > 0 && self.decrypt_buffered(keys) {
            let count = self.plaintext.min(out.remaining());
            out.put_slice(&self.buffer.bytes()[..count]);
            self.plaintext -= count;
            self.buffer.consume(if self.plaintext == 0 {
                count + self.trailer
            } else {
                count
            });
        }
        self.buffer.shrink();
        result
    }

    pub(super) fn poll_peek(
        &mut self,
        cx: &mut Context<'_>,
        tcp: &mut TcpStream,
        keys: &mut KeySchedule,
    ) -> Poll<io::Result<Option<u8>>> {
        let result = self.poll_plaintext(cx, tcp, keys);
        self.buffer.shrink();
        result.map_ok(|()| self.buffer.bytes()[..self.plaintext].first().copied())
    }

    /// Fails if the peer has sent a fatal TLS alert or violated the protocol. Either one ends the connection for both
    /// reads and writes.
    pub(super) fn check(&self) -> io::Result<()> {
        match self.end {
            None | Some(End::Closed) => Ok(()),
            Some(End::Alert(alert)) => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                HandshakeError::from_alert(alert),
            )),
            Some(End::Violation(what)) => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("the peer sent {what}"),
            )),
        }
    }

    /// Improves the error of a failed write. If the peer sent a TLS alert before it reset the connection, returns that
    /// alert instead.
    pub(super) fn explain(&mut self, error: io::Error, tcp: &TcpStream, keys: &mut KeySchedule) -> io::Error {
        let is_reset = matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset);
        if is_reset && !self.decrypt_buffered(keys) {
            // Read from the socket directly, because tokio may not yet have noticed that the socket is readable. The
            // peer's TLS alert may be waiting there.
            let mut bytes = [0; 512];
            let count = io::Read::read(&mut &*SockRef::from(tcp), &mut bytes).unwrap_or(0);
            self.buffer.grow().extend_from_slice(&bytes[..count]);
            self.decrypt_buffered(keys);
        }
        self.check().err().unwrap_or(error)
    }

    /// Waits until decrypted data is available, or the connection has ended.
    fn poll_plaintext(
        &mut self,
        cx: &mut Context<'_>,
        tcp: &mut TcpStream,
        keys: &mut KeySchedule,
    ) -> Poll<io::Result<()>> {
        while !self.decrypt_buffered(keys) {
            if self.end.is_some() {
                return Poll::Ready(self.check());
            }
            ready!(tcp.poll_read_ready(cx))?;
            if ready!(pin!(tcp.read_buf(self.buffer.grow())).poll(cx))? == 0 {
                self.end = Some(End::Closed);
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Reads into `out` and decrypts there, which is cheaper than a copy from the reader's buffer. The reader's buffer
    /// must not hold a complete TLS record. Returns the number of decrypted bytes, which may be 0.
    fn poll_read_in_place(
        &mut self,
        cx: &mut Context<'_>,
        tcp: &mut TcpStream,
        keys: &mut KeySchedule,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<usize>> {
        self.buffer.shrink();
        ready!(tcp.poll_read_ready(cx))?;
        let start = out.filled().len();
        out.put_slice(self.buffer.bytes());
        let read = pin!(tcp.read_buf(&mut out.limit(CAPACITY))).poll(cx);
        let mut decrypted = 0;
        match read {
            Poll::Ready(Ok(0)) => self.end = Some(End::Closed),
            Poll::Ready(Ok(_)) => decrypted = self.decrypt_in_place(&mut out.filled_mut()[start..], keys),
            Poll::Ready(Err(_)) | Poll::Pending => {}
        }
        out.set_filled(start + decrypted);
        read.map_ok(|_| decrypted)
    }

    /// Decrypts all complete TLS records in `received`, and moves their application data to the start of `received`.
    /// Returns the length of that data. An incomplete record at the end is kept in the reader's buffer.
    fn decrypt_in_place(&mut self, received: &mut [u8], keys: &mut KeySchedule) -> usize {
        let (mut opened, mut decrypted) = (0, 0);
        while let Some((length, data)) = self.open_first(&mut received[opened..], keys) {
            received.copy_within(opened + data.start..opened + data.end, decrypted);
            opened += length;
            decrypted += data.len();
        }
        self.buffer = Buffer::new(&received[opened..]);
        decrypted
    }

    /// Decrypts buffered TLS records until one has application data. Returns whether there is such data.
    fn decrypt_buffered(&mut self, keys: &mut KeySchedule) -> bool {
        let mut buffer = std::mem::take(&mut self.buffer);
        while self.plaintext == 0
            && let Some((length, data)) = self.open_first(buffer.bytes(), keys)
        {
            (self.plaintext, self.trailer) = (data.len(), length - data.end);
            buffer.consume(if data.is_empty() { length } else { data.start });
        }
        self.buffer = buffer;
        self.plaintext > 0
    }

    /// Decrypts the first TLS record of `bytes`. Returns its length and the position of its application data, which may
    /// be empty. Returns `None` if the record is incomplete, or the connection has ended.
    fn open_first(&mut self, bytes: &mut [u8], keys: &mut KeySchedule) -> Option<(usize, Range<usize>)> {
        if self.end.is_some() {
            return None;
        }
        let opened = match whole_record(bytes) {
            Ok(None) => return None,
            Ok(Some(length)) => self.open_record(&mut bytes[..length], keys).map(|data| (length, data)),
            Err(_) => Err(End::Violation("a malformed TLS record")),
        };
        opened.map_err(|end| self.end = Some(end)).ok()
    }

    fn open_record(&mut self, record: &mut [u8], keys: &mut KeySchedule) -> Result<Range<usize>, End> {
        let (kind, content) = self
            .cipher
            .open(record)
            .ok_or(End::Violation("a TLS record that can't be decrypted"))?;
        match (kind, &record[content.clone()]) {
            (ContentType::Handshake, _) if !self.cipher.is_tls13 => {
                return Err(End::Violation("a request for TLS renegotiation, which isn't supported"));
            }
            (ContentType::Handshake, part @ [_, ..]) => {
                self.message.extend_from_slice(part);
                self.handle_messages(keys)?;
            }
            _ if !self.message.is_empty() => return Err(End::Violation("an incomplete TLS message")),
            (ContentType::ApplicationData, []) => {}
            (ContentType::ApplicationData, _) => {
                self.records_without_data = 0;
                return Ok(content);
            }
            (ContentType::Alert, &[_level, alert]) => match alert.into() {
                AlertDescription::CloseNotify => return Err(End::Closed),
                // This alert isn't an error: Java sends it before each close_notify.
                AlertDescription::UserCanceled => {}
                alert => return Err(End::Alert(alert)),
            },
            _ => return Err(End::Violation("an unexpected TLS record")),
        }
        self.records_without_data += 1;
        if self.records_without_data > MAX_RECORDS_WITHOUT_DATA {
            return Err(End::Violation("too many TLS records without data"));
        }
        Ok(0..0)
    }

    /// Resets the count of received TLS records without application data. Call it whenever this side has written data.
    /// During a long transfer, a peer that only reads may send any number of key updates. Without the reset, that peer
    /// would eventually exceed `MAX_RECORDS_WITHOUT_DATA` and be disconnected.
    pub(super) fn note_write(&mut self) {
        self.records_without_data = 0;
    }

    /// Handles TLS 1.3 post-handshake messages, such as KeyUpdate, once they have arrived completely.
    fn handle_messages(&mut self, keys: &mut KeySchedule) -> Result<(), End> {
        let mut rest = self.message.as_slice();
        while let &[kind, high, middle, low, ref after_header @ ..] = rest {
            let length = u32::from_be_bytes([0, high, middle, low]) as usize;
            if length > MAX_MESSAGE_BYTES {
                return Err(End::Violation("a TLS message that is too large"));
            }
            let Some((body, after)) = after_header.split_at_checked(length) else {
                break;
            };
            match (kind.into(), body) {
                (HandshakeType::NewSessionTicket, _) if matches!(keys, KeySchedule::Client(_)) => {}
                // A KeyUpdate must be the last message in its record, because everything after it uses the new key.
                (HandshakeType::KeyUpdate, &[request @ (0 | 1)]) if after.is_empty() => {
                    self.cipher = keys
                        .next_for_reading()
                        .map_err(|_| End::Violation("a KeyUpdate that failed"))?;
                    self.wants_key_update |= request == 1;
                }
                _ => return Err(End::Violation("an unexpected TLS message")),
            }
            rest = after;
        }
        self.message = rest.to_vec();
        Ok(())
    }
}
