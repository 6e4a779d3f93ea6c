//! The envelope of every message in the bucket.
//!
//! ```text
//! crc u32, big-endian: CRC-32C of the rest | version u8 = 1 | the message in protobuf
//! ```
//! In version 2, the message is compressed with zstd.

use bytes::{Buf, Bytes};
use prost::Message;
use records::{Compression, MAX_DECOMPRESSED_BYTES, compress, decompress};
use thiserror::Error;

const VERSION: u8 = 1;
const COMPRESSED: u8 = 2;

/// Why an object can't be used.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ObjectError {
    /// The object is cut or changed.
    #[error("its checksum is wrong")]
    Crc,
    /// A later release has written the object.
    #[error("its format {0} needs a newer release")]
    Version(u8),
    /// The object is of another kind.
    #[error("it has unexpected content")]
    Malformed,
}

/// Encodes a message with its envelope.
#[must_use]
pub fn encode(message: &impl Message) -> Bytes {
    enveloped(VERSION, &message.encode_to_vec())
}

/// As [`encode`], but compresses a message of at least `from_bytes`. The entries of many partitions are much alike.
#[must_use]
pub fn encode_compressed(message: &impl Message, from_bytes: usize) -> Bytes {
    let plain = message.encode_to_vec();
    if !(from_bytes..=MAX_DECOMPRESSED_BYTES).contains(&plain.len()) {
        return enveloped(VERSION, &plain);
    }
    compress(Compression::Zstd, plain).map_or_else(|_| encode(message), |content| enveloped(COMPRESSED, &content))
}

fn enveloped(version: u8, content: &[u8]) -> Bytes {
    let mut bytes = vec![0, 0, 0, 0, version];
    bytes.extend_from_slice(content);
    let (crc, rest) = bytes.split_at_mut(4);
    crc.copy_from_slice(&types::crc32c(rest).to_be_bytes());
    bytes.into()
}

/// Checks the envelope, and decodes the message.
///
/// # Errors
/// See [`ObjectError`].
pub fn decode<M: Message + Default>(mut bytes: Bytes) -> Result<M, ObjectError> {
    if bytes.try_get_u32().ok() != Some(types::crc32c(&bytes)) {
        return Err(ObjectError::Crc);
    }
    let plain = match bytes.try_get_u8().map_err(|_| ObjectError::Crc)? {
        VERSION => bytes,
        COMPRESSED => {
            decompress(Compression::Zstd, &bytes, MAX_DECOMPRESSED_BYTES).map_err(|_| ObjectError::Malformed)?
        }
        other => return Err(ObjectError::Version(other)),
    };
    M::decode(plain).map_err(|_| ObjectError::Malformed)
}
