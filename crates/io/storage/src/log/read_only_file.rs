//! An adapter for files that only serve reads. It refuses all other operations.

use std::fmt::Debug;
use std::io::{self, IoSlice};

use crate::file_system::File;

/// The read operations behind a [`ReadOnlyFile`]. They behave like the methods of [`File`] with the same names.
pub(crate) trait ReadAt: Debug + Send + Sync {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;
    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>>;
    fn len(&self) -> io::Result<u64>;
}

/// A file that serves reads and refuses all other operations.
#[derive(Debug)]
pub(crate) struct ReadOnlyFile<R>(pub(crate) R);

fn refuse() -> io::Result<()> {
    Err(io::ErrorKind::PermissionDenied.into())
}

impl<R: ReadAt> File for ReadOnlyFile<R> {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.0.read_at(buffer, position)
    }

    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        self.0.read_cached_at(length, position)
    }

    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }

    fn write_all_at(&self, _bytes: &[u8], _position: u64) -> io::Result<()> {
        refuse()
    }

    fn write_all_vectored_at(&self, _slices: &[IoSlice<'_>], _position: u64) -> io::Result<()> {
        refuse()
    }

    fn sync_data(&self) -> io::Result<()> {
        refuse()
    }

    fn set_len(&self, _length: u64) -> io::Result<()> {
        refuse()
    }

    fn allocate(&self, _length: u64) -> io::Result<()> {
        refuse()
    }
}
