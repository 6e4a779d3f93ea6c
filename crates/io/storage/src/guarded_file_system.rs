//! The file system of a log directory. Every call checks and updates the directory's state ([`DirectoryHealth`]).
//!
//! - GUARD-1: nothing is read or written in an offline directory.
//! - GUARD-2: any call that hits a disk fault takes the directory offline.
//! - GUARD-3: on a full disk, writes to `.log` files are refused. Any other write that fails on a full disk frees the
//!   reserved disk space. It is then retried once, with the same bytes at the same position. The retry is safe, because
//!   the first attempt was never reported as successful.
//! - GUARD-4: calls that change the disk are tracked while they run, so that a hanging call can be detected. Removals
//!   aren't tracked, because they can take a long time even on a healthy disk.
//! - GUARD-5: a debug build asserts that the caller holds no partition's lock. A read from the page cache may, because it
//!   never waits for the disk.

use std::io::{self, ErrorKind, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use types::TimestampMs;

use crate::backlog::RecordFile;
use crate::descriptors::lacks_descriptors;
use crate::directory_health::DirectoryHealth;
use crate::file_names::{CLEANED, LOG};
use crate::file_system::{File, FileLock, FileStat, FileSystem, OpenMode};
use crate::no_disk_calls::NoDiskCalls;
use crate::room::is_full;

/// A file system that refuses calls in an offline directory, and reports disk faults and a full disk.
#[derive(Debug)]
pub(crate) struct GuardedFileSystem {
    inner: Arc<dyn FileSystem>,
    health: Arc<DirectoryHealth>,
}

#[derive(Debug)]
struct GuardedFile {
    inner: Arc<dyn File>,
    health: Arc<DirectoryHealth>,
    /// Set if records can be written to the file. They must not use the disk space reserved for small writes.
    records: Option<Arc<RecordFile>>,
}

impl GuardedFileSystem {
    pub(crate) fn new(inner: Arc<dyn FileSystem>, health: Arc<DirectoryHealth>) -> Self {
        Self { inner, health }
    }
}

impl DirectoryHealth {
    fn check(&self) -> io::Result<()> {
        NoDiskCalls::check();
        self.check_online()
    }

    fn check_online(&self) -> io::Result<()> {
        if self.is_offline() {
            return Err(io::Error::other(format!(
                "the data directory is offline: {}",
                self.reason()
            )));
        }
        Ok(())
    }

    fn observe<T>(
        &self,
        what: &str,
        path: Option<&Path>,
        result: io::Result<T>,
        fail: fn(&Self, &str),
    ) -> io::Result<T> {
        result.inspect_err(|error| {
            if is_full(error) {
                self.note_full();
            } else if is_disk_fault(error) {
                let path = path.unwrap_or(self.path()).display();
                fail(self, &format!("{what} {path}: {error}"));
            }
        })
    }

    fn read<T>(&self, what: &str, path: Option<&Path>, call: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        self.check()?;
        self.observe(what, path, call(), Self::fail)
    }

    /// Runs a call that changes the disk. On a full disk it fails, without using the reserved space.
    pub(crate) fn change<T>(
        &self,
        what: &str,
        path: Option<&Path>,
        call: impl FnOnce() -> io::Result<T>,
    ) -> io::Result<T> {
        self.check()?;
        let _pending = self.begin();
        self.observe(what, path, call(), Self::fail_change)
    }

    /// Runs a small write, such as a checkpoint's. On a full disk it frees the reserved space and retries once
    /// (GUARD-3).
    fn small_change<T>(&self, what: &str, path: Option<&Path>, call: impl Fn() -> io::Result<T>) -> io::Result<T> {
        self.check()?;
        let _pending = self.begin();
        match call() {
            Err(error) if is_full(&error) && self.release_reserve() => {
                self.observe(what, path, call(), Self::fail_change)
            }
            other => self.observe(what, path, other, Self::fail_change),
        }
    }
}

/// Whether the file is a segment's `.log`, or that of an unfinished compacted segment.
fn holds_records(path: &Path) -> bool {
    let cleaned = path.extension().is_some_and(|extension| extension == CLEANED);
    let name = if cleaned {
        path.with_extension("")
    } else {
        path.to_owned()
    };
    name.extension().is_some_and(|extension| extension == LOG)
}

/// Whether the error means that the disk has failed. Other errors come from an invalid call or from the process's
/// resource limits.
fn is_disk_fault(error: &io::Error) -> bool {
    let caller = matches!(
        error.kind(),
        ErrorKind::NotFound
            | ErrorKind::WouldBlock
            | ErrorKind::AlreadyExists
            | ErrorKind::InvalidInput
            | ErrorKind::InvalidData
            | ErrorKind::IsADirectory
            | ErrorKind::NotADirectory
            | ErrorKind::DirectoryNotEmpty
            | ErrorKind::InvalidFilename
            | ErrorKind::Interrupted
            | ErrorKind::Unsupported
    );
    !caller && !is_process_limit(error)
}

/// Whether the process or the system has run out of file handles or memory. That isn't a fault of the disk.
pub(crate) fn is_process_limit(error: &io::Error) -> bool {
    error.kind() == ErrorKind::OutOfMemory || lacks_descriptors(error)
}

impl GuardedFile {
    fn write(&self, position: u64, length: usize, call: impl Fn() -> io::Result<()>) -> io::Result<()> {
        let Some(records) = &self.records else {
            return self.health.small_change("write in", None, call);
        };
        self.health.change("write in", None, call)?;
        records.on_written(position..position + length as u64);
        Ok(())
    }
}

impl File for GuardedFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.health
            .read("read in", None, || self.inner.read_at(buffer, position))
    }

    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        self.health.check_online()?;
        let read = self.inner.read_cached_at(length, position);
        self.health.observe("read in", None, read, DirectoryHealth::fail)
    }

    fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        self.write(position, bytes.len(), || self.inner.write_all_at(bytes, position))
    }

    fn write_all_vectored_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        let length = slices.iter().map(|slice| slice.len()).sum();
        self.write(position, length, || self.inner.write_all_vectored_at(slices, position))
    }

    fn sync_data(&self) -> io::Result<()> {
        NoDiskCalls::check();
        match &self.records {
            Some(records) => records.sync(),
            None => self.health.change("sync in", None, || self.inner.sync_data()),
        }
    }

    fn write_out(&self, range: Range<u64>, wait: bool) -> io::Result<()> {
        NoDiskCalls::check();
        self.records
            .as_ref()
            .map_or(Ok(()), |records| records.send(range, wait))
    }

    fn assume_unwritten(&self, range: Range<u64>) {
        if let Some(records) = &self.records {
            records.on_written(range);
        }
    }

    fn drop_cached(&self, range: Range<u64>) -> io::Result<()> {
        self.health.read("read in", None, || self.inner.drop_cached(range))
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.health
            .small_change("truncate in", None, || self.inner.set_len(length))
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        self.health.change("allocate in", None, || self.inner.allocate(length))
    }

    fn changed(&self) -> Option<TimestampMs> {
        NoDiskCalls::check();
        self.inner.changed()
    }

    fn set_changed(&self, at: TimestampMs) -> io::Result<()> {
        // Only a file's owner may set its time, so a refusal says nothing about the disk.
        let set = || match self.inner.set_changed(at) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                Err(io::Error::new(io::ErrorKind::Unsupported, error))
            }
            set => set,
        };
        self.health.change("set the time in", None, set)
    }

    fn len(&self) -> io::Result<u64> {
        self.health.read("stat in", None, || self.inner.len())
    }

    fn may_stay_open(&self) -> bool {
        self.inner.may_stay_open()
    }
}

impl FileSystem for GuardedFileSystem {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let open = || self.inner.open(path, mode);
        let inner = if mode.create {
            self.health.small_change("create", Some(path), open)?
        } else {
            self.health.read("open", Some(path), open)?
        };
        let takes_records = mode.write && holds_records(path);
        let records = takes_records.then(|| RecordFile::new(Arc::clone(&inner), Arc::clone(&self.health)));
        Ok(Arc::new(GuardedFile {
            inner,
            health: Arc::clone(&self.health),
            records,
        }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.health
            .small_change("create", Some(path), || self.inner.create_dir_all(path))
    }

    fn make_private(&self, path: &Path) -> io::Result<()> {
        NoDiskCalls::check();
        self.inner.make_private(path)
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<String>> {
        self.health.read("list", Some(path), || self.inner.read_dir(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.health
            .small_change("rename", Some(from), || self.inner.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.health.read("remove", Some(path), || self.inner.remove_file(path))
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.health
            .read("remove", Some(path), || self.inner.remove_dir_all(path))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.health.change("sync", Some(path), || self.inner.sync_dir(path))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.health.read("stat", Some(path), || self.inner.exists(path))
    }

    fn is_dir(&self, path: &Path) -> io::Result<bool> {
        self.health.read("stat", Some(path), || self.inner.is_dir(path))
    }

    fn file_stat(&self, path: &Path) -> io::Result<FileStat> {
        self.health.read("stat", Some(path), || self.inner.file_stat(path))
    }

    fn prefetch(&self, path: &Path, position: u64) {
        NoDiskCalls::check();
        if !self.health.is_offline() {
            // On a stalled disk, this call hangs in place of the write that follows it (GUARD-4).
            let _pending = self.health.begin();
            self.inner.prefetch(path, position);
        }
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.health.read("lock", Some(path), || self.inner.lock(path))
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        self.health.read("stat", Some(path), || self.inner.free_bytes(path))
    }

    fn volume_id(&self, path: &Path) -> Option<String> {
        NoDiskCalls::check();
        self.inner.volume_id(path)
    }

    fn device(&self, path: &Path) -> io::Result<u64> {
        self.health.read("stat", Some(path), || self.inner.device(path))
    }

    fn file_room(&self, path: &Path) -> io::Result<crate::FileRoom> {
        self.health.read("stat", Some(path), || self.inner.file_room(path))
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        self.health.read("stat", Some(path), || self.inner.total_bytes(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory_health::{DATA_RESERVE_BYTES, DirectoryStatus};
    use crate::testing::{MemoryFileSystem, Operation};

    fn guarded() -> (MemoryFileSystem, GuardedFileSystem) {
        let disk = MemoryFileSystem::new();
        disk.create_dir_all(Path::new("/data")).unwrap();
        let inner: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let health = DirectoryHealth::new(Arc::clone(&inner), Path::new("/data"));
        (disk, GuardedFileSystem::new(inner, health))
    }

    fn write(files: &GuardedFileSystem, name: &str, bytes: usize) -> io::Result<()> {
        let path = Path::new("/data").join(name);
        files.open(&path, OpenMode::CREATE)?.write_all_at(&vec![7; bytes], 0)
    }

    #[test]
    fn records_do_not_use_the_reserve() {
        let (disk, files) = guarded();
        disk.set_capacity(Some(DATA_RESERVE_BYTES + 100));
        files.health.hold_reserve();
        assert!(is_full(&write(&files, "1.log", 200).unwrap_err()));
        assert!(is_full(&write(&files, "1.log.cleaned", 200).unwrap_err()));
        assert!(files.health.is_full());
        write(&files, "checkpoint", 200).unwrap();
        assert!(files.health.is_full(), "a full disk is no fault");
    }

    #[test]
    fn a_fault_takes_the_directory_offline() {
        for operation in [Operation::Write, Operation::SyncData, Operation::Read] {
            let (disk, files) = guarded();
            write(&files, "1.log", 10).unwrap();
            let file = files.open(Path::new("/data/1.log"), OpenMode::READ_WRITE).unwrap();
            disk.fail(operation, "1.log", ErrorKind::Other);
            let _ = file.write_all_at(b"x", 0);
            let _ = file.sync_data();
            let _ = file.read_at(&mut [0], 0);
            assert!(files.health.is_offline(), "{operation:?}");
            disk.heal();
            assert!(file.sync_data().is_err(), "a failed sync is never retried");
            assert!(file.read_at(&mut [0], 0).is_err());
        }
    }

    #[test]
    fn a_wrong_call_is_no_fault_of_the_disk() {
        let (_, files) = guarded();
        assert!(files.open(Path::new("/data/none"), OpenMode::READ).is_err());
        assert!(files.remove_file(Path::new("/data/none")).is_err());
        assert_eq!(files.health.status(), DirectoryStatus::Online);
    }
}
