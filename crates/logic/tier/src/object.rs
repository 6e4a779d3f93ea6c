//! The envelope of every message in the bucket.
//!
//! ```text
//! crc u32, big-endian: CRC-32C of the rest | version u8 = 1 | the message in protobuf
//! ```

use bytes::{Buf, Bytes};
use prost::Message;
use thiserror::Error;

const VERSION: u8 = 1;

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
    let mut bytes = vec![0, 0, 0, 0, VERSION];
    bytes.extend(message.encode_to_vec());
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
    match bytes.try_get_u8().map_err(|_| ObjectError::Crc)? {
        VERSION => M::decode(bytes).map_err(|_| ObjectError::Malformed),
        other => Err(ObjectError::Version(other)),
    }
}
