//! The codecs of record batches, with a limit on the decompressed size.
//!
//! Each decoder writes to a buffer that grows with its output, up to the caller's limit. So a small batch that declares
//! or contains gigabytes uses no more memory than the limit (RECORD-1).

use std::io::Read;

use bytes::Bytes;

use crate::pack::pack;
use crate::{BatchError, Compression, CompressionLevels, snappy};

/// The size to which every batch may decompress. Kafka has no limit. By default, producers send batches of at most
/// 1 MiB, and librdkafka's consumers decompress at most 100 MB of zstd.
pub const MAX_DECOMPRESSED_BYTES: usize = 128 << 20;
/// A batch above 1 MiB may decompress to this multiple of its size. Text compresses about tenfold.
const LARGE_BATCH_RATIO: usize = 128;
/// No batch may decompress to more than this.
pub const DECOMPRESSED_BYTES_CEILING: usize = 1 << 30;

/// The decompression buffer starts at this multiple of the compressed size, which is the usual compression ratio of
/// text. The uncompressed size that a payload declares isn't trusted.
const EXPECTED_RATIO: usize = 4;

/// The base 2 logarithm of the largest accepted zstd window: 128 MiB, which compression level 22 uses. This limit
/// bounds the decoder's own memory, and the Java consumer has the same one.
pub(crate) const ZSTD_MAX_WINDOW_LOG: u32 = 27;

/// The most bytes to which a batch of this size may decompress.
#[must_use]
pub fn decompression_limit(batch_bytes: usize) -> usize {
    batch_bytes
        .saturating_mul(LARGE_BATCH_RATIO)
        .clamp(MAX_DECOMPRESSED_BYTES, DECOMPRESSED_BYTES_CEILING)
}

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
    if compression == Compression::None {
        return Ok(records);
    }
    let (levels, mut compressed) = (CompressionLevels::default(), Vec::new());
    pack(compression, levels, records.len(), records.as_slice(), &mut compressed)
        .map_err(|error| BatchError::Unbuildable(format!("{compression}: {error}")))?;
    Ok(compressed)
}
