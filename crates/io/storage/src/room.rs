//! A full disk: how to recognise it, and how to reserve disk space for small writes that must not fail.
//!
//! A full disk isn't a disk fault, because nothing is lost, and writes may succeed later.
//!
//! ROOM-1: a sync that runs out of disk space reports a disk fault, never a full disk, because written bytes are lost.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::file_system::{FileSystem, OpenMode};
use crate::guarded_file_system::is_process_limit;

/// Whether the disk, or a quota on it, has no room for the bytes.
#[must_use]
pub fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Turns an error of a sync into a disk fault if it reports a lack of disk space, memory or file handles (ROOM-1). Such
/// an error isn't temporary in a sync, because the written bytes may be lost.
pub(crate) fn lost_by_sync(error: io::Error) -> io::Error {
    if is_full(&error) || is_process_limit(&error) {
        return io::Error::other(format!("sync failed, written data may be lost: {error}"));
    }
    error
}

/// A file that reserves disk space. It is emptied when a small write, such as a checkpoint, finds the disk full.
#[derive(Debug)]
pub struct Reserve {
    file_system: Arc<dyn FileSystem>,
    path: PathBuf,
    bytes: u64,
    held: Mutex<bool>,
}

impl Reserve {
    /// The name of the reserve file. The tools of both Kafka and Klamm ignore this file.
    pub const FILE_NAME: &'static str = "klamm.reserve";

    /// Creates a reserve of `bytes` for a directory, without allocating the space yet.
    #[must_use]
    pub fn new(file_system: Arc<dyn FileSystem>, directory: &Path, bytes: u64) -> Self {
        Self {
            file_system,
            path: directory.join(Self::FILE_NAME),
            bytes,
            held: Mutex::new(false),
        }
    }

    /// Allocates the reserved disk space, unless it is already allocated.
    ///
    /// # Errors
    /// The disk's error, usually because the disk is full. No space is then reserved.
    pub fn hold(&self) -> io::Result<()> {
        let mut held = self.held.lock();
        if *held {
            return Ok(());
        }
        let file = self.file_system.open(&self.path, OpenMode::CREATE)?;
        if let Err(error) = file.allocate(self.bytes) {
            // Free the partly allocated space, because other writes need it.
            let _ = file.set_len(0);
            return Err(error);
        }
        *held = true;
        Ok(())
    }

    /// Frees the reserved disk space. Returns false when none was reserved.
    pub fn release(&self) -> bool {
        let mut held = self.held.lock();
        let released = *held
            && self
                .file_system
                .open(&self.path, OpenMode::READ_WRITE)
                .and_then(|file| file.set_len(0))
                .is_ok();
        *held = false;
        released
    }

    /// Checks that the disk has room for the reserve file plus `more` bytes. Afterwards only the reserve stays
    /// allocated. The check allocates the bytes, because the free space that the file system reports ignores quotas.
    ///
    /// # Errors
    /// The disk's error. The reserve may then be unallocated.
    pub fn probe(&self, more: u64) -> io::Result<()> {
        let mut held = self.held.lock();
        *held = false;
        let file = self.file_system.open(&self.path, OpenMode::CREATE)?;
        if let Err(error) = file.allocate(self.bytes + more) {
            let _ = file.set_len(0);
            return Err(error);
        }
        file.set_len(self.bytes)?;
        *held = true;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::MemoryFileSystem;

    fn disk(capacity: u64) -> MemoryFileSystem {
        let disk = MemoryFileSystem::new();
        disk.create_dir_all(Path::new("/data")).unwrap();
        disk.set_capacity(Some(capacity));
        disk
    }

    fn write(disk: &MemoryFileSystem, bytes: usize) -> io::Result<()> {
        let file = disk.open(Path::new("/data/file"), OpenMode::CREATE)?;
        file.write_all_at(&vec![1; bytes], 0)
    }

    #[test]
    fn room_is_reserved_until_it_is_released() {
        let disk = disk(1000);
        let reserve = Reserve::new(Arc::new(disk.clone()), Path::new("/data"), 400);
        reserve.hold().unwrap();
        reserve.hold().unwrap();
        assert!(is_full(&write(&disk, 601).unwrap_err()));
        assert!(reserve.release());
        write(&disk, 601).unwrap();
        assert!(!reserve.release(), "nothing is reserved");
        assert!(is_full(&reserve.hold().unwrap_err()));
        write(&disk, 1000).unwrap();
    }

    #[test]
    fn a_probe_asks_for_more_than_it_keeps() {
        let disk = disk(1000);
        let reserve = Reserve::new(Arc::new(disk.clone()), Path::new("/data"), 400);
        assert!(is_full(&reserve.probe(601).unwrap_err()));
        write(&disk, 100).unwrap();
        reserve.probe(500).unwrap();
        assert_eq!(disk.free_bytes(Path::new("/data")).unwrap(), 500);
    }

    #[test]
    fn a_sync_without_room_is_a_fault() {
        assert!(!is_full(&lost_by_sync(io::ErrorKind::StorageFull.into())));
        assert!(!is_process_limit(&lost_by_sync(io::ErrorKind::OutOfMemory.into())));
        assert_eq!(
            lost_by_sync(io::ErrorKind::NotFound.into()).kind(),
            io::ErrorKind::NotFound
        );
    }
}
