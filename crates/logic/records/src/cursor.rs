//! Reads bytes that arrive in pieces, without copying them.

use std::io::{self, Read};

use crate::BatchError;

/// A sequence of byte slices, of which one is available at a time.
pub(crate) trait Pieces {
    /// The current piece. It may be empty.
    fn piece(&self) -> &[u8];

    /// Moves to the next piece. At the end it returns false. The piece is empty then, and after an error.
    fn advance(&mut self) -> Result<bool, BatchError>;
}

impl Pieces for &[u8] {
    #[inline]
    fn piece(&self) -> &[u8] {
        self
    }

    fn advance(&mut self) -> Result<bool, BatchError> {
        *self = &[];
        Ok(false)
    }
}

/// A position in [`Pieces`]. A failed read returns only `None`. If the pieces have failed, `failure` has the reason.
pub(crate) struct Cursor<P> {
    pub(crate) pieces: P,
    pub(crate) failure: Option<BatchError>,
    /// The position in the current piece.
    at: usize,
    /// The size of all earlier pieces.
    before: usize,
    has_ended: bool,
}

impl<P: Pieces> Cursor<P> {
    pub(crate) fn new(pieces: P) -> Self {
        Self {
            pieces,
            failure: None,
            at: 0,
            before: 0,
            has_ended: false,
        }
    }

    /// The number of bytes read or skipped.
    #[inline]
    pub(crate) fn position(&self) -> usize {
        self.before + self.at
    }

    /// The size of all pieces so far, read or not.
    pub(crate) fn received_bytes(&self) -> usize {
        self.before + self.pieces.piece().len()
    }

    #[inline]
    pub(crate) fn byte(&mut self) -> Option<u8> {
        loop {
            if let Some(&byte) = self.pieces.piece().get(self.at) {
                self.at += 1;
                return Some(byte);
            }
            self.advance()?;
        }
    }

    #[inline]
    pub(crate) fn skip(&mut self, mut length: usize) -> Option<()> {
        loop {
            let left = self.pieces.piece().len() - self.at;
            if length <= left {
                self.at += length;
                return Some(());
            }
            length -= left;
            self.advance()?;
        }
    }

    /// The next `length` bytes. They are copied to `joined` only if they are in several pieces.
    #[inline]
    pub(crate) fn slice<'a>(&'a mut self, length: usize, joined: &'a mut Vec<u8>) -> Option<&'a [u8]> {
        if length <= self.pieces.piece().len() - self.at {
            self.at += length;
            return self.pieces.piece().get(self.at - length..self.at);
        }
        joined.clear();
        loop {
            let rest = self.pieces.piece().get(self.at..)?;
            let part = rest.get(..length - joined.len()).unwrap_or(rest);
            joined.extend_from_slice(part);
            self.at += part.len();
            if joined.len() == length {
                return Some(joined.as_slice());
            }
            self.advance()?;
        }
    }

    /// Reads a 32-bit varint. Bits above the 32nd are refused, because Java drops them and librdkafka doesn't.
    #[inline]
    pub(crate) fn varint(&mut self) -> Option<i32> {
        let raw = self.unsigned(32)? as u32;
        Some((raw >> 1) as i32 ^ -((raw & 1) as i32))
    }

    /// Reads a 64-bit varint.
    #[inline]
    pub(crate) fn varlong(&mut self) -> Option<i64> {
        let raw = self.unsigned(64)?;
        Some((raw >> 1) as i64 ^ -((raw & 1) as i64))
    }

    #[inline]
    fn unsigned(&mut self, bits: u32) -> Option<u64> {
        let (mut value, mut shift) = (0_u64, 0);
        while shift + 7 < bits {
            let byte = self.byte()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
            shift += 7;
        }
        let last = self.byte()?;
        (last >> (bits - shift) == 0).then(|| value | u64::from(last) << shift)
    }

    #[cold]
    fn advance(&mut self) -> Option<()> {
        if !self.has_ended {
            self.before += self.pieces.piece().len();
            self.at = 0;
            let advanced = self.pieces.advance();
            self.has_ended = !matches!(advanced, Ok(true));
            self.failure = advanced.err();
        }
        (!self.has_ended).then_some(())
    }
}

impl<P: Pieces> Read for Cursor<P> {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        while self.at == self.pieces.piece().len() && self.advance().is_some() {}
        if let Some(failure) = &self.failure {
            return Err(io::Error::other(failure.clone()));
        }
        let length = self.pieces.piece().get(self.at..).unwrap_or_default().read(target)?;
        self.at += length;
        Ok(length)
    }
}
