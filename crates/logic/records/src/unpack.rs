//! Decompresses a producer's payload piece by piece, so that the memory doesn't depend on the decompressed size.
//!
//! The decoders accept only what Kafka's Java consumer reads. Some valid payloads are unreadable for other consumers:
//! librdkafka stops after the first of two gzip members. The decoders report these as *unusual*, and the leader
//! compresses them again. [`crate::decompress`] is more lenient, because it reads batches that are stored already.
//!
//! A decoder holds one piece, and zstd also its window. A piece has 64 KiB, or is one block of LZ4 or of snappy. Neither may
//! exceed half of the reserved memory. A window takes memory only as far as it is filled, so a small batch may declare a large one.

use std::io::{self, Read};

use flate2::bufread::GzDecoder;
use zstd::stream::raw::{InBuffer, Operation, OutBuffer};

use crate::compression::ZSTD_MAX_WINDOW_LOG;
use crate::cursor::Pieces;
use crate::{BatchError, Compression, lz4, snappy};

/// The largest piece of gzip and zstd. It stays in the processor's cache until its records are checked.
const PIECE_BYTES: usize = 64 << 10;

/// Why a decoder has no next piece.
#[derive(Debug)]
pub(crate) enum Stop {
    /// The payload isn't valid for its codec.
    Invalid(String),
    /// The next piece is larger than the room that is left.
    NoRoom,
}

impl Stop {
    pub(crate) fn invalid(reason: impl ToString) -> Self {
        Self::Invalid(reason.to_string())
    }
}

/// The decoder of one codec.
pub(crate) trait Decoder {
    /// Replaces `piece` by the next decompressed bytes, which may be none. Returns false at the end of the payload.
    /// A decoder that knows the size in advance allocates no more than `room`.
    fn next(&mut self, piece: &mut Vec<u8>, room: usize) -> Result<bool, Stop>;

    /// Whether some consumers couldn't read the payload so far.
    fn is_unusual(&self) -> bool;

    /// The most decompressed bytes that the decoder keeps beside its piece.
    fn window_bytes(&self) -> usize {
        0
    }
}

/// The decompressed bytes of a payload, up to a limit.
pub(crate) struct Unpacker<'a> {
    compression: Compression,
    decoder: Box<dyn Decoder + 'a>,
    piece: Vec<u8>,
    unpacked_bytes: usize,
    max_bytes: usize,
    reserved_bytes: usize,
}

impl<'a> Unpacker<'a> {
    /// Returns `None` for an uncompressed payload.
    pub(crate) fn new(
        compression: Compression,
        payload: &'a [u8],
        max_bytes: usize,
        reserved_bytes: usize,
    ) -> Result<Option<Self>, BatchError> {
        let piece_bytes = payload.len().saturating_mul(8).clamp(1024, PIECE_BYTES);
        let refused = |stop| refusal(stop, compression, max_bytes);
        let decoder: Box<dyn Decoder> = match compression {
            Compression::None => return Ok(None),
            Compression::Gzip => Box::new(Gzip {
                member: GzDecoder::new(payload),
                piece_bytes,
                has_several_members: false,
            }),
            Compression::Snappy => Box::new(snappy::Blocks::new(payload).map_err(refused)?),
            Compression::Lz4 => Box::new(lz4::Frame::new(payload).map_err(refused)?),
            Compression::Zstd => Box::new(
                Zstd::new(payload, piece_bytes)
                    .map_err(Stop::invalid)
                    .map_err(refused)?,
            ),
        };
        Ok(Some(Self {
            compression,
            decoder,
            piece: Vec::new(),
            unpacked_bytes: 0,
            max_bytes,
            reserved_bytes,
        }))
    }

    /// Whether some consumers couldn't read the payload so far.
    pub(crate) fn is_unusual(&self) -> bool {
        self.decoder.is_unusual()
    }
}

impl Pieces for Unpacker<'_> {
    #[inline]
    fn piece(&self) -> &[u8] {
        &self.piece
    }

    fn advance(&mut self) -> Result<bool, BatchError> {
        let (left, held_max) = (self.max_bytes - self.unpacked_bytes, self.reserved_bytes / 2);
        let advanced = self.decoder.next(&mut self.piece, left.min(held_max));
        let room = match self.decoder.window_bytes() > held_max {
            true => left.min(held_max.saturating_sub(self.unpacked_bytes)),
            false => left.min(held_max),
        };
        let stop = match advanced {
            Ok(true) if self.piece.len() <= room => {
                self.unpacked_bytes += self.piece.len();
                return Ok(true);
            }
            Ok(true) => Some(Stop::NoRoom),
            Ok(false) => None,
            Err(stop) => Some(stop),
        };
        self.piece.clear();
        match stop {
            None => Ok(false),
            Some(Stop::NoRoom) if room < left => Err(BatchError::NeedsMemory {
                bytes: self.reserved_bytes,
            }),
            Some(stop) => Err(refusal(stop, self.compression, self.max_bytes)),
        }
    }
}

fn refusal(stop: Stop, compression: Compression, max_bytes: usize) -> BatchError {
    match stop {
        Stop::Invalid(reason) => BatchError::Decompression { compression, reason },
        Stop::NoRoom => BatchError::DecompressedTooLarge { max_bytes },
    }
}

struct Gzip<'a> {
    member: GzDecoder<&'a [u8]>,
    piece_bytes: usize,
    has_several_members: bool,
}

impl Decoder for Gzip<'_> {
    fn next(&mut self, piece: &mut Vec<u8>, _room: usize) -> Result<bool, Stop> {
        piece.resize(self.piece_bytes, 0);
        loop {
            let length = self.member.read(piece).map_err(Stop::invalid)?;
            if length > 0 {
                piece.truncate(length);
                return Ok(true);
            }
            let rest = *self.member.get_ref();
            if rest.is_empty() {
                return Ok(false);
            }
            self.member = GzDecoder::new(rest);
            self.has_several_members = true;
        }
    }

    fn is_unusual(&self) -> bool {
        self.has_several_members
    }
}

struct Zstd<'a> {
    context: zstd::stream::raw::Decoder<'static>,
    rest: &'a [u8],
    piece_bytes: usize,
    frames: usize,
    is_in_frame: bool,
    /// The largest window of the frames so far.
    window_bytes: usize,
}

impl<'a> Zstd<'a> {
    fn new(payload: &'a [u8], piece_bytes: usize) -> io::Result<Self> {
        let mut context = zstd::stream::raw::Decoder::new()?;
        context.set_parameter(zstd::stream::raw::DParameter::WindowLogMax(ZSTD_MAX_WINDOW_LOG))?;
        Ok(Self {
            context,
            rest: payload,
            piece_bytes,
            frames: 0,
            is_in_frame: false,
            window_bytes: 0,
        })
    }
}

impl Decoder for Zstd<'_> {
    fn next(&mut self, piece: &mut Vec<u8>, _room: usize) -> Result<bool, Stop> {
        let offered = if self.is_in_frame {
            self.rest
        } else {
            // Given a whole small frame, libzstd ignores the frame's window, which the Java consumer doesn't.
            let Some(first_byte) = self.rest.get(..1) else {
                return Ok(false);
            };
            self.frames += 1;
            self.window_bytes = self.window_bytes.max(declared_window_bytes(self.rest));
            first_byte
        };
        piece.clear();
        piece.reserve_exact(self.piece_bytes);
        let mut input = InBuffer::around(offered);
        let expected = self.context.run(&mut input, &mut OutBuffer::around(piece));
        self.is_in_frame = expected.map_err(Stop::invalid)? > 0;
        if self.is_in_frame && input.pos() == 0 && piece.is_empty() {
            return Err(Stop::invalid("the frame is incomplete"));
        }
        self.rest = self.rest.get(input.pos()..).unwrap_or_default();
        Ok(true)
    }

    fn is_unusual(&self) -> bool {
        self.frames > 1
    }

    fn window_bytes(&self) -> usize {
        self.window_bytes
    }
}

/// The window in the header of a zstd frame (RFC 8878, 3.1.1.1). A frame of a single segment keeps all its content.
fn declared_window_bytes(frame: &[u8]) -> usize {
    const SINGLE_SEGMENT: u8 = 0x20;
    match frame.first_chunk() {
        Some(&[0x28, 0xb5, 0x2f, 0xfd, flags, window]) if flags & SINGLE_SEGMENT == 0 => {
            (8 + usize::from(window & 7)).saturating_mul(1 << (7 + (window >> 3).min(20)))
        }
        _ => usize::MAX,
    }
}
