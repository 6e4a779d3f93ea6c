//! The receiving direction of a TLS connection.

use std::io;
use std::pin::pin;
use std::task::{Context, Poll, ready};

use rustls::{AlertDescription, ContentType, HandshakeType};
use socket2::SockRef;
use tokio::io::{AsyncReadExt as _, ReadBuf};
use tokio::net::TcpStream;

use super::KeySchedule;
use super::buffer::Buffer;
use super::record::{Cipher, whole_record};
use crate::HandshakeError;

/// The limit for TLS records without application data. A peer could otherwise keep a thread busy with such records,
/// because no quota counts them.
const MAX_RECORDS_WITHOUT_DATA: usize = 64;
/// The largest handshake message, as in rustls. After the handshake, only session tickets are large.
const MAX_MESSAGE_BYTES: usize = 64 << 10;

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
    /// The start of a handshake message that continues in the next record.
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

    /// Fails if an error has ended the connection for both directions.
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

    /// Replaces the error of a write by the alert that the peer sent before it reset the connection.
    pub(super) fn explain(&mut self, error: io::Error, tcp: &TcpStream, keys: &mut KeySchedule) -> io::Error {
        let is_reset = matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset);
        if is_reset && !self.decrypt_buffered(keys) {
            // This read bypasses tokio, which may not have noticed the alert yet.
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

    /// Decrypts buffered TLS records until one has application data. Returns whether there is such data.
    fn decrypt_buffered(&mut self, keys: &mut KeySchedule) -> bool {
        while self.plaintext == 0 && self.end.is_none() {
            self.end = match whole_record(self.buffer.bytes()) {
                Ok(None) => break,
                Ok(Some(length)) => self.open_record(length, keys).err(),
                Err(_) => Some(End::Violation("a malformed TLS record")),
            };
        }
        self.plaintext > 0
    }

    fn open_record(&mut self, length: usize, keys: &mut KeySchedule) -> Result<(), End> {
        let record = &mut self.buffer.bytes()[..length];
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
                (self.plaintext, self.trailer) = (content.len(), length - content.end);
                self.records_without_data = 0;
                self.buffer.consume(content.start);
                return Ok(());
            }
            (ContentType::Alert, &[_level, alert]) => match alert.into() {
                AlertDescription::CloseNotify => return Err(End::Closed),
                // This alert isn't an error: Java sends it before each close_notify.
                AlertDescription::UserCanceled => {}
                alert => return Err(End::Alert(alert)),
            },
            _ => return Err(End::Violation("an unexpected TLS record")),
        }
        self.buffer.consume(length);
        self.records_without_data += 1;
        if self.records_without_data > MAX_RECORDS_WITHOUT_DATA {
            return Err(End::Violation("too many TLS records without data"));
        }
        Ok(())
    }

    /// Resets the count of received TLS records without data, after this side has written. A peer that only receives
    /// data may send any number of key updates during a long transfer.
    pub(super) fn note_write(&mut self) {
        self.records_without_data = 0;
    }

    /// Handles the complete messages of TLS 1.3 that follow the handshake.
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
