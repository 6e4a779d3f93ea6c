//! A file that is read only from the page cache. A read that would have to wait for the disk fails with `WouldBlock`.

use std::io;
use std::sync::Arc;

use crate::file_system::File;
use crate::log::read_only_file::ReadAt;

/// A file whose reads fail with `WouldBlock` unless the bytes are in the page cache.
#[derive(Debug)]
pub(crate) struct CachedFile(pub(crate) Arc<dyn File>);

impl ReadAt for CachedFile {
    /// Callers only ask for bytes within the file. So a short read means that the rest isn't in the page cache, and
    /// never that the file has ended.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let read = self.0.read_cached_at(buffer, position)?;
        if read < buffer.len() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(read)
    }

    fn read_cached_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.0.read_cached_at(buffer, position)
    }

    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }
}
