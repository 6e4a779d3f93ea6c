//! Reads bytes from a quorum member's files, and builds the error for invalid content.

use std::error::Error;
use std::io;

use bytes::Bytes;
use storage::File;

/// Reads `length` bytes at `position`. Returns fewer only at the end of the file.
pub(crate) fn read_bytes(file: &dyn File, position: u64, length: u64) -> io::Result<Bytes> {
    let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
    let read = file.read_at(&mut bytes, position)?;
    bytes.truncate(read);
    Ok(bytes.into())
}

/// The error for content that is damaged or can't be decoded.
pub(crate) fn invalid_data(error: impl Into<Box<dyn Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
