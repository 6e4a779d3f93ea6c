//! A file that is read only from the page cache. A read that would have to wait for the disk fails with `WouldBlock`.

use std::io;
use std::sync::Arc;

use crate::file_system::File;
use crate::log::read_only_file::ReadAt;

/// A file whose reads fail with `WouldBlock` unless the bytes are in the page cache.
#[derive(Debug)]
pub(crate) struct CachedFile(pub(crate) Arc<dyn File>);

impl ReadAt for CachedFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        buffer.copy_from_slice(&self.read_cached_at(buffer.len(), position)?);
        Ok(buffer.len())
    }

    /// A short read fails with `WouldBlock`. It usually means that the remaining bytes aren't in the page cache. A
    /// truncation may also have shortened the file, which only a blocking read can tell.
    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        let bytes = self.0.read_cached_at(length, position)?;
        if bytes.len() != length {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(bytes)
    }

    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }
}
