//! The codecs of record batches, with a limit on the decompressed size.
//!
//! Each decoder writes to a buffer that grows with its output, up to the caller's limit. So a small batch that declares
//! or contains gigabytes uses no more memory than the limit (RECORD-1).

use std::io::{Read, Write};

use bytes::Bytes;

use crate::{BatchError, Compression, snappy};

/// The default limit for a decompressed batch. Kafka needs no limit, because it decompresses piece by piece. The
/// largest common `max.message.bytes` is 10 MiB and text compresses about tenfold, so ordinary batches stay below the
/// limit.
pub const MAX_DECOMPRESSED_BYTES: usize = 128 << 20;

/// The decompression buffer starts at this multiple of the compressed size, which is the usual compression ratio of
/// text. The uncompressed size that a payload declares isn't trusted.
const EXPECTED_RATIO: usize = 4;

/// The base 2 logarithm of the largest accepted zstd window: 128 MiB, which compression level 22 uses. This limit
/// bounds the decoder's own memory.
const ZSTD_MAX_WINDOW_LOG: u32 = 27;

/// Decompresses the payload of a batch. An uncompressed payload is returned without a copy.
///
/// # Errors
/// [`BatchError::Decompression`] for an invalid payload, and [`BatchError::DecompressedTooLarge`] above `max_bytes`. An
/// uncompressed payload is never too large, because it is already in memory.
pub fn decompress(compression: Compression, payload: &Bytes, max_bytes: usize) -> Result<Bytes, BatchError> {
    let source = payload.as_ref();
    let failed = |error: std::io::Error| BatchError::Decompression {
        compression,
        reason: error.to_string(),
    };
    if compression != Compression::None && source.is_empty() {
        return Ok(Bytes::new());
    }
    let records = match compression {
        Compression::None => return Ok(payload.clone()),
        Compression::Gzip => read_bounded(
            compression,
            flate2::bufread::MultiGzDecoder::new(source),
            source,
            max_bytes,
        )?,
        Compression::Snappy => snappy::decompress(source, max_bytes)?,
        Compression::Lz4 => read_bounded(
            compression,
            lz4_flex::frame::FrameDecoder::new(source),
            source,
            max_bytes,
        )?,
        Compression::Zstd => {
            let mut decoder = zstd::stream::read::Decoder::with_buffer(source).map_err(failed)?;
            decoder.window_log_max(ZSTD_MAX_WINDOW_LOG).map_err(failed)?;
            read_bounded(compression, decoder, source, max_bytes)?
        }
    };
    Ok(records.into())
}

fn read_bounded(
    compression: Compression,
    decoder: impl Read,
    source: &[u8],
    max_bytes: usize,
) -> Result<Vec<u8>, BatchError> {
    let mut records = Vec::with_capacity(source.len().saturating_mul(EXPECTED_RATIO).min(max_bytes));
    let bound = u64::try_from(max_bytes).unwrap_or(u64::MAX).saturating_add(1);
    let read = decoder.take(bound).read_to_end(&mut records);
    if records.len() > max_bytes {
        return Err(BatchError::DecompressedTooLarge { max_bytes });
    }
    read.map_err(|error| BatchError::Decompression {
        compression,
        reason: error.to_string(),
    })?;
    Ok(records)
}

/// Compresses records like Kafka's Java producer: snappy in xerial's framing, LZ4 in frames of independent blocks.
///
/// # Errors
/// [`BatchError::Unbuildable`] if the codec fails. This isn't expected, because the codec only writes to memory.
pub fn compress(compression: Compression, records: Vec<u8>) -> Result<Vec<u8>, BatchError> {
    let compressed = match compression {
        Compression::None => Ok(records),
        Compression::Gzip => {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
            encoder.write_all(&records).and_then(|()| encoder.finish())
        }
        Compression::Snappy => snappy::compress(&records),
        Compression::Lz4 => {
            let info = lz4_flex::frame::FrameInfo::new()
                .block_size(lz4_flex::frame::BlockSize::Max64KB)
                .block_mode(lz4_flex::frame::BlockMode::Independent);
            let mut encoder = lz4_flex::frame::FrameEncoder::with_frame_info(info, Vec::new());
            encoder
                .write_all(&records)
                .and_then(|()| encoder.finish().map_err(std::io::Error::other))
        }
        Compression::Zstd => zstd::stream::encode_all(records.as_slice(), zstd::DEFAULT_COMPRESSION_LEVEL),
    };
    compressed.map_err(|error| BatchError::Unbuildable(format!("{compression}: {error}")))
}
