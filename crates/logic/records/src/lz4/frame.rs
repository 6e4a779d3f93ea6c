//! Reads and writes an LZ4 frame.
//!
//! ```text
//! magic u32 | flags | block size | [content size u64] | header checksum
//!   | ( length u32 | block | [checksum u32] )* | 0 u32 | [content checksum u32]             all little-endian
//! ```

use std::hash::Hasher;
use std::io::{self, Read, Write};

use twox_hash::XxHash32;

use super::block::{compress_thoroughly, decompress};
use crate::pack::in_blocks;
use crate::unpack::{Decoder, Stop};

/// The default of `compression.lz4.level`. Kafka uses the fast compressor for it, and the thorough one for all others.
pub(crate) const FAST_LEVEL: i32 = 9;

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];
/// Version 1 and independent blocks.
const REQUIRED_FLAGS: u8 = 0x60;
const BLOCK_CHECKSUMS: u8 = 0x10;
const CONTENT_SIZE: u8 = 0x08;
const CONTENT_CHECKSUM: u8 = 0x04;
/// The bit of a block's length which says that the block isn't compressed.
const STORED: u32 = 1 << 31;
/// The block size of Kafka's producer, and its code in the header.
const BLOCK_BYTES: u64 = 64 << 10;
const BLOCK_BYTES_CODE: u8 = 0x40;

/// The decoder of a payload that is exactly one frame.
pub(crate) struct Frame<'a> {
    rest: &'a [u8],
    max_block_bytes: usize,
    has_block_checksums: bool,
    /// The content size in the header. 0 means that it is unknown.
    declared_bytes: u64,
    content_bytes: u64,
    content_checksum: Option<XxHash32>,
    is_unusual: bool,
}

impl<'a> Frame<'a> {
    pub(crate) fn new(payload: &'a [u8]) -> Result<Self, Stop> {
        let descriptor = payload
            .strip_prefix(&MAGIC)
            .ok_or_else(|| Stop::invalid("no LZ4 frame"))?;
        let mut rest = descriptor;
        let [flags, size_code] = take(&mut rest)?;
        if flags & !(BLOCK_CHECKSUMS | CONTENT_SIZE | CONTENT_CHECKSUM) != REQUIRED_FLAGS {
            return Err(Stop::invalid(
                "Kafka's consumers read only frames of version 1 with independent blocks and without a dictionary",
            ));
        }
        if !matches!(size_code, 0x40 | 0x50 | 0x60 | 0x70) {
            return Err(Stop::invalid("unknown block size"));
        }
        let declared_bytes = match flags & CONTENT_SIZE {
            0 => 0,
            _ => u64::from_le_bytes(take(&mut rest)?),
        };
        let checksum = header_checksum(descriptor.get(..descriptor.len() - rest.len()).unwrap_or_default());
        if take(&mut rest)? != [checksum] {
            return Err(Stop::invalid("wrong header checksum"));
        }
        Ok(Self {
            rest,
            max_block_bytes: 1 << (2 * (size_code >> 4) + 8),
            has_block_checksums: flags & BLOCK_CHECKSUMS != 0,
            declared_bytes,
            content_bytes: 0,
            content_checksum: (flags & CONTENT_CHECKSUM != 0).then(|| XxHash32::with_seed(0)),
            is_unusual: false,
        })
    }

    fn check_end(&mut self) -> Result<(), Stop> {
        if let Some(content) = &self.content_checksum
            && u32::from_le_bytes(take(&mut self.rest)?) != content.finish_32()
        {
            return Err(Stop::invalid("wrong content checksum"));
        }
        if self.declared_bytes != 0 && self.declared_bytes != self.content_bytes {
            return Err(Stop::invalid("wrong content size"));
        }
        if !self.rest.is_empty() {
            return Err(Stop::invalid(
                "bytes follow the frame, and Kafka's consumers read only one",
            ));
        }
        Ok(())
    }
}

impl Decoder for Frame<'_> {
    fn next(&mut self, piece: &mut Vec<u8>, room: usize) -> Result<bool, Stop> {
        let word = u32::from_le_bytes(take(&mut self.rest)?);
        if word == 0 {
            return self.check_end().map(|()| false);
        }
        let length = (word & !STORED) as usize;
        // The Java consumer takes an empty stored block for the end of the frame.
        if !(1..=self.max_block_bytes).contains(&length) {
            return Err(Stop::invalid("a block is empty or larger than the frame allows"));
        }
        let block = self.rest.split_off(..length).ok_or_else(incomplete)?;
        if self.has_block_checksums && u32::from_le_bytes(take(&mut self.rest)?) != XxHash32::oneshot(0, block) {
            return Err(Stop::invalid("wrong block checksum"));
        }
        if word & STORED != 0 {
            block.clone_into(piece);
        } else {
            self.is_unusual |= !decompress(block, piece, self.max_block_bytes, room)?;
        }
        self.content_bytes += piece.len() as u64;
        if let Some(content) = &mut self.content_checksum {
            content.write(piece);
        }
        Ok(true)
    }

    fn is_unusual(&self) -> bool {
        self.is_unusual
    }
}

/// Writes `source` as one frame.
pub(crate) fn compress(source: impl Read, level: i32, sink: &mut impl Write) -> io::Result<()> {
    let descriptor = [REQUIRED_FLAGS, BLOCK_BYTES_CODE];
    sink.write_all(&MAGIC)?;
    sink.write_all(&descriptor)?;
    sink.write_all(&[header_checksum(&descriptor)])?;
    in_blocks(source, BLOCK_BYTES, |plain| {
        let compressed = match level {
            FAST_LEVEL => lz4_flex::block::compress(plain),
            _ => compress_thoroughly(plain, level),
        };
        let (block, flag) = if compressed.len() < plain.len() {
            (compressed.as_slice(), 0)
        } else {
            (plain, STORED)
        };
        sink.write_all(&(block.len() as u32 | flag).to_le_bytes())?;
        sink.write_all(block)
    })?;
    sink.write_all(&[0; 4])
}

fn header_checksum(descriptor: &[u8]) -> u8 {
    (XxHash32::oneshot(0, descriptor) >> 8) as u8
}

fn take<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], Stop> {
    let (taken, after) = rest.split_first_chunk().ok_or_else(incomplete)?;
    *rest = after;
    Ok(*taken)
}

fn incomplete() -> Stop {
    Stop::invalid("the frame is incomplete")
}
