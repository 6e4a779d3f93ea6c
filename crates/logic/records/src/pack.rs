//! Compresses records piece by piece, in the formats of Kafka's Java producer.

use std::io::{self, Read, Write};

use zstd::stream::raw::CParameter;

use crate::{Compression, lz4, snappy};

/// Up to this size, zstd's own tables are small at every level.
const ZSTD_SMALL_BYTES: usize = 256 << 10;

/// `compression.gzip.level`, `compression.lz4.level` and `compression.zstd.level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompressionLevels {
    /// From 1 to 9, or -1 for the codec's default.
    pub gzip: i32,
    /// From 1 to 17. As in Kafka, the default of 9 stands for the fast compressor.
    pub lz4: i32,
    /// From -131072 to 22.
    pub zstd: i32,
}

impl Default for CompressionLevels {
    fn default() -> Self {
        Self {
            gzip: -1,
            lz4: lz4::FAST_LEVEL,
            zstd: zstd::DEFAULT_COMPRESSION_LEVEL,
        }
    }
}

impl CompressionLevels {
    /// Roughly how many times longer it takes to compress a byte than to decompress one.
    #[must_use]
    pub fn effort(self, compression: Compression) -> usize {
        match compression {
            Compression::None => 1,
            Compression::Snappy => 3,
            Compression::Lz4 if self.lz4 == lz4::FAST_LEVEL => 3,
            Compression::Zstd if self.zstd <= 4 => 4,
            Compression::Gzip if self.gzip <= 6 => 12,
            Compression::Zstd if self.zstd <= 9 => 16,
            Compression::Gzip | Compression::Lz4 => 64,
            Compression::Zstd => 512,
        }
    }
}

/// Compresses `source`, which has `plain_bytes` bytes, into `sink`.
pub(crate) fn pack(
    compression: Compression,
    levels: CompressionLevels,
    plain_bytes: usize,
    mut source: impl Read,
    sink: &mut impl Write,
) -> io::Result<()> {
    match compression {
        Compression::None => io::copy(&mut source, sink).map(drop),
        Compression::Gzip => {
            let level = u32::try_from(levels.gzip).map(|level| flate2::Compression::new(level.min(9)));
            let mut encoder = flate2::write::GzEncoder::new(sink, level.unwrap_or_default());
            io::copy(&mut source, &mut encoder)?;
            encoder.finish().map(drop)
        }
        Compression::Snappy => snappy::compress(source, sink),
        Compression::Lz4 => lz4::compress(source, levels.lz4, sink),
        Compression::Zstd => {
            let mut encoder = zstd::stream::write::Encoder::new(sink, levels.zstd)?;
            // With the size, zstd chooses small tables for a small batch, and consumers allocate their buffer once.
            encoder.set_pledged_src_size(u64::try_from(plain_bytes).ok())?;
            if levels.zstd > zstd::DEFAULT_COMPRESSION_LEVEL && plain_bytes > ZSTD_SMALL_BYTES {
                // These parameters keep the encoder below 8 MiB. The highest level would take up to 700 MiB.
                for parameter in [
                    CParameter::WindowLog(21),
                    CParameter::HashLog(19),
                    CParameter::ChainLog(19),
                ] {
                    encoder.set_parameter(parameter)?;
                }
            }
            io::copy(&mut source, &mut encoder)?;
            encoder.finish().map(drop)
        }
    }
}

/// Calls `each` with the bytes of `source` in blocks of `block_bytes`. Only the last block may be shorter.
pub(crate) fn in_blocks(
    mut source: impl Read,
    block_bytes: u64,
    mut each: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let mut block = Vec::new();
    while source.by_ref().take(block_bytes).read_to_end(&mut block)? > 0 {
        each(&block)?;
        block.clear();
    }
    Ok(())
}

/// A buffer whose writes fail above a size, which ends the compression early.
pub(crate) struct Bounded {
    bytes: Option<Vec<u8>>,
    max_bytes: usize,
}

impl Bounded {
    pub(crate) fn new(start: Vec<u8>, max_bytes: usize) -> Self {
        Self {
            bytes: Some(start),
            max_bytes,
        }
    }

    /// `None` if a write didn't fit.
    pub(crate) fn into_bytes(self) -> Option<Vec<u8>> {
        self.bytes
    }
}

impl Write for Bounded {
    fn write(&mut self, more: &[u8]) -> io::Result<usize> {
        self.bytes.take_if(|bytes| bytes.len() + more.len() > self.max_bytes);
        self.bytes.as_mut().ok_or(io::ErrorKind::FileTooLarge)?.write(more)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
