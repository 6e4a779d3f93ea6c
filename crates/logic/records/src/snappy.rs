//! Snappy in the two formats of Kafka's clients: xerial's framing (snappy-java and most others), or one raw block (old
//! C clients).
//!
//! ```text
//! 0x82 "SNAPPY" 0x00 | version i32 | compatible i32 | ( length i32 | raw block )*        all big-endian
//! ```
//! The 16-byte header can occur again, if two streams were joined.

use std::io::{self, Read, Write};

use crate::pack::in_blocks;
use crate::unpack::{Decoder, Stop};
use crate::{BatchError, Compression};

const MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
const HEADER_BYTES: usize = 16;
/// The block size of snappy-java.
const BLOCK_BYTES: u64 = 32 * 1024;
/// An upper bound for snappy's compression ratio: 3 compressed bytes produce at most 64. A block that declares a higher
/// ratio is rejected, so that a false length can't cause a large allocation.
const MAX_RATIO: usize = 22;

fn corrupt(reason: impl ToString) -> BatchError {
    BatchError::Decompression {
        compression: Compression::Snappy,
        reason: reason.to_string(),
    }
}

/// See [`crate::decompress`].
pub(crate) fn decompress(source: &[u8], max_bytes: usize) -> Result<Vec<u8>, BatchError> {
    let mut records = Vec::new();
    if !source.starts_with(&MAGIC) {
        block(source, &mut records, max_bytes)?;
        return Ok(records);
    }
    let mut left = source;
    while !left.is_empty() {
        if left.starts_with(&MAGIC) {
            left = left.get(HEADER_BYTES..).ok_or_else(|| corrupt("short header"))?;
            continue;
        }
        let (length, rest) = left
            .split_first_chunk::<4>()
            .ok_or_else(|| corrupt("short block length"))?;
        let length = usize::try_from(i32::from_be_bytes(*length)).map_err(|_| corrupt("negative block length"))?;
        let (raw, rest) = rest.split_at_checked(length).ok_or_else(|| corrupt("short block"))?;
        block(raw, &mut records, max_bytes)?;
        left = rest;
    }
    Ok(records)
}

fn block(raw: &[u8], records: &mut Vec<u8>, max_bytes: usize) -> Result<(), BatchError> {
    let length = snap::raw::decompress_len(raw).map_err(corrupt)?;
    if length > raw.len().saturating_mul(MAX_RATIO) {
        return Err(corrupt("the declared length is too large for the block"));
    }
    let start = records.len();
    if length > max_bytes.saturating_sub(start) {
        return Err(BatchError::DecompressedTooLarge { max_bytes });
    }
    records.resize(start + length, 0);
    let written = snap::raw::Decoder::new()
        .decompress(raw, &mut records[start..])
        .map_err(corrupt)?;
    records.truncate(start + written);
    Ok(())
}

/// The decoder of a producer's payload, one block at a time.
pub(crate) struct Blocks<'a> {
    rest: &'a [u8],
    is_framed: bool,
    is_unusual: bool,
}

impl<'a> Blocks<'a> {
    pub(crate) fn new(payload: &'a [u8]) -> Result<Self, Stop> {
        let mut blocks = Self {
            rest: payload,
            is_framed: payload.starts_with(&MAGIC),
            is_unusual: false,
        };
        if blocks.is_framed {
            blocks.skip_header()?;
        }
        Ok(blocks)
    }

    fn skip_header(&mut self) -> Result<(), Stop> {
        let header = self.rest.split_off(..HEADER_BYTES);
        let version = header.and_then(|header| header.get(MAGIC.len()..)?.first_chunk());
        // snappy-java refuses versions below 1.
        match version.map(|version| i32::from_be_bytes(*version)) {
            Some(1..) => Ok(()),
            _ => Err(Stop::invalid("the header is short or has an unknown version")),
        }
    }

    fn framed_block(&mut self) -> Option<&'a [u8]> {
        let length = i32::from_be_bytes(*self.rest.split_off(..4)?.first_chunk()?);
        self.rest.split_off(..usize::try_from(length).ok()?)
    }
}

impl Decoder for Blocks<'_> {
    fn next(&mut self, piece: &mut Vec<u8>, room: usize) -> Result<bool, Stop> {
        while self.is_framed && self.rest.starts_with(&MAGIC) {
            // librdkafka takes a second header for the length of a block.
            self.is_unusual = true;
            self.skip_header()?;
        }
        if self.rest.is_empty() {
            return Ok(false);
        }
        let raw = if self.is_framed {
            self.framed_block()
                .ok_or_else(|| Stop::invalid("a block is incomplete"))?
        } else {
            std::mem::take(&mut self.rest)
        };
        let length = snap::raw::decompress_len(raw).map_err(Stop::invalid)?;
        if length > raw.len().saturating_mul(MAX_RATIO) {
            return Err(Stop::invalid("the declared length is too large for the block"));
        }
        if length > room {
            return Err(Stop::NoRoom);
        }
        self.is_unusual |= length == 0;
        piece.resize(length, 0);
        snap::raw::Decoder::new()
            .decompress(raw, piece)
            .map_err(Stop::invalid)?;
        Ok(true)
    }

    fn is_unusual(&self) -> bool {
        self.is_unusual
    }
}

/// Compresses `source` with snappy, in version 1 of the framing of snappy-java (xerial).
pub(crate) fn compress(source: impl Read, sink: &mut impl Write) -> io::Result<()> {
    sink.write_all(&MAGIC)?;
    sink.write_all(&[0, 0, 0, 1, 0, 0, 0, 1])?;
    let mut encoder = snap::raw::Encoder::new();
    in_blocks(source, BLOCK_BYTES, |plain| {
        let raw = encoder.compress_vec(plain).map_err(io::Error::other)?;
        sink.write_all(&i32::try_from(raw.len()).map_err(io::Error::other)?.to_be_bytes())?;
        sink.write_all(&raw)
    })
}
