//! The file system interface that this crate uses. The real disk and the simulated disk both implement it.
//!
//! Every implementation follows these rules, and the conformance suite in `testing` checks them:
//! - FS-1: written bytes are visible to all readers at once. They survive the end of the process, but not a power cut.
//! - FS-2: the bytes of a file survive a power cut once `sync_data` has returned `Ok`. After an `Err` they may be lost.
//!   Reads may still return those bytes, and later syncs may succeed without writing them to disk.
//!   That holds even if they are written again, unless `drop_cached` comes first.
//! - FS-3: the creation, renaming or removal of a file or directory survives a power cut once `sync_dir` of its parent
//!   directory has returned `Ok`.
//! - FS-4: a rename replaces its target atomically.

use std::fmt::Debug;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use types::TimestampMs;

/// How to open a file. Every mode allows reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenMode {
    /// Whether to create the file if it is missing. `write` must be set too.
    pub create: bool,
    /// Whether writes are allowed. Opening never truncates the file.
    pub write: bool,
}

impl OpenMode {
    /// Opens an existing file for reading.
    pub const READ: Self = Self {
        create: false,
        write: false,
    };
    /// Opens an existing file for reading and writing.
    pub const READ_WRITE: Self = Self {
        create: false,
        write: true,
    };
    /// Opens a file for reading and writing, and creates it if it is missing.
    pub const CREATE: Self = Self {
        create: true,
        write: true,
    };
}

/// A file's size and timestamps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileStat {
    /// The file's size in bytes.
    pub size_bytes: u64,
    /// When the file's content was last modified. `None` when the file system doesn't record it.
    pub changed: Option<TimestampMs>,
    /// When the file was created, in nanoseconds. `None` if the file system doesn't record it. A copy of the file has a
    /// different creation time.
    pub created_ns: Option<u64>,
    /// A number that each write changes, as far as the file system's clock can tell two writes apart.
    pub version: u64,
}

/// An open file with positional reads and writes. It is closed when the last handle is dropped.
pub trait File: Debug + Send + Sync {
    /// Reads `buffer.len()` bytes at `position`. Returns a smaller count only at the end of the file.
    ///
    /// # Errors
    /// The disk's error.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;

    /// Reads up to `length` bytes at `position` into a new buffer, without waiting for the disk. A short read doesn't
    /// mean the end of the file: Linux 5.9 and 5.10 return 0 for bytes that aren't in memory (readv(2), BUGS).
    ///
    /// # Errors
    /// `WouldBlock` if some bytes aren't in memory, or if the system doesn't support non-blocking reads. Otherwise the
    /// disk's error.
    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>>;

    /// Writes all of `bytes` at `position`, extending the file where needed.
    ///
    /// # Errors
    /// The disk's error. Any prefix may have been written then.
    fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()>;

    /// Writes all slices, one after the other, from `position` on, with as few system calls as possible.
    ///
    /// # Errors
    /// The disk's error. Any prefix may have been written then.
    fn write_all_vectored_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()>;

    /// Makes the file's content and length durable (FS-2).
    ///
    /// # Errors
    /// The disk's error, but never `StorageFull` (ROOM-1). After an error the bytes may be lost, even if a later sync
    /// succeeds.
    fn sync_data(&self) -> io::Result<()>;

    /// Sends the written bytes in `range` to the disk, and waits for them if `wait` is set. This shortens the next sync,
    /// but makes nothing durable.
    ///
    /// # Errors
    /// As [`File::sync_data`], and with the same consequence.
    fn write_out(&self, _range: Range<u64>, _wait: bool) -> io::Result<()> {
        Ok(())
    }

    /// Notes that the bytes in `range` may be only in the page cache, where an earlier process has left them.
    fn assume_unwritten(&self, _range: Range<u64>) {}

    /// Drops the cached bytes in `range` that wait for no sync, so that the next read asks the disk (FS-2). The system keeps
    /// a cached block that reaches beyond the range.
    ///
    /// # Errors
    /// The disk's error.
    fn drop_cached(&self, _range: Range<u64>) -> io::Result<()> {
        Ok(())
    }

    /// Truncates the file to `length` bytes, or extends it with zeroes.
    ///
    /// # Errors
    /// The disk's error.
    fn set_len(&self, length: u64) -> io::Result<()>;

    /// Extends the file to `length` bytes, and reserves disk space for them.
    ///
    /// # Errors
    /// The disk's error. Part of the space may have been reserved.
    fn allocate(&self, length: u64) -> io::Result<()>;

    /// Sets the file's modification time ([`FileStat::changed`]). Compaction uses it, so that a rewritten segment keeps
    /// its age.
    ///
    /// # Errors
    /// The disk's error.
    fn set_changed(&self, _at: TimestampMs) -> io::Result<()> {
        Ok(())
    }

    /// The file's modification time. `None` if it isn't recorded or can't be read.
    fn changed(&self) -> Option<TimestampMs> {
        None
    }

    /// The file's length in bytes.
    ///
    /// # Errors
    /// The disk's error.
    fn len(&self) -> io::Result<u64>;

    /// Whether the caller may keep the file open after its current operation. If so, the file counts against the budget
    /// of open files until it is closed. This makes no system call.
    fn may_stay_open(&self) -> bool {
        true
    }

    /// Whether the file has no bytes.
    ///
    /// # Errors
    /// The disk's error.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
}

/// An exclusive lock on a file. It is released when it is dropped, and when the process ends.
pub trait FileLock: Debug + Send + Sync {}

/// A tree of directories and files.
pub trait FileSystem: Debug + Send + Sync {
    /// Opens a file.
    ///
    /// # Errors
    /// `NotFound` when it is missing and `mode.create` isn't set, else the disk's error.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>>;

    /// Creates a directory and its missing ancestors, if it doesn't exist.
    ///
    /// # Errors
    /// The disk's error.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;

    /// Denies the machine's other users access to a directory and all files in it. The default implementation does
    /// nothing, because a simulated disk has no users.
    ///
    /// # Errors
    /// Fails if the directory belongs to another user, or with the disk's error.
    fn make_private(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    /// The names in a directory, sorted, without those that aren't UTF-8.
    ///
    /// # Errors
    /// `NotFound` when it is missing, else the disk's error.
    fn read_dir(&self, path: &Path) -> io::Result<Vec<String>>;

    /// Renames a file or directory. A file at `to` is replaced (FS-4).
    ///
    /// # Errors
    /// `NotFound` when `from` is missing, else the disk's error.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file. Open handles stay usable.
    ///
    /// # Errors
    /// `NotFound` when it is missing, else the disk's error.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Removes a directory with everything in it.
    ///
    /// # Errors
    /// `NotFound` when it is missing, else the disk's error.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;

    /// Syncs a directory, so that creations, renames and removals in it are durable (FS-3).
    ///
    /// # Errors
    /// The disk's error.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;

    /// Whether `path` is a file or directory.
    ///
    /// # Errors
    /// The disk's error.
    fn exists(&self, path: &Path) -> io::Result<bool>;

    /// Whether `path` is a directory.
    ///
    /// # Errors
    /// The disk's error.
    fn is_dir(&self, path: &Path) -> io::Result<bool>;

    /// A file's length in bytes.
    ///
    /// # Errors
    /// `NotFound` when it is missing, else the disk's error.
    fn file_len(&self, path: &Path) -> io::Result<u64> {
        Ok(self.file_stat(path)?.size_bytes)
    }

    /// A file's length and times.
    ///
    /// # Errors
    /// As [`FileSystem::file_len`].
    fn file_stat(&self, path: &Path) -> io::Result<FileStat>;

    /// Starts to read a file's page at `position` into the page cache. It is a hint, so it can't fail.
    fn prefetch(&self, _path: &Path, _position: u64) {}

    /// Locks a file against other processes and other callers. Creates the file if it is missing.
    ///
    /// # Errors
    /// `WouldBlock` when the file is locked, else the disk's error.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>>;

    /// The free bytes of the volume of `path`.
    ///
    /// # Errors
    /// The disk's error.
    fn free_bytes(&self, path: &Path) -> io::Result<u64>;

    /// A number that all paths of one volume share.
    ///
    /// # Errors
    /// The disk's error.
    fn device(&self, path: &Path) -> io::Result<u64>;

    /// A text that stays the same only while the volume of `path` stays mounted, and so keeps its page cache. It is unique
    /// within one boot. `None` if the system can't tell.
    fn mount_id(&self, _path: &Path) -> Option<String> {
        None
    }

    /// Whether [`File::write_out`] writes the whole file on the volume of `path`.
    fn syncs_whole_files(&self, _path: &Path) -> bool {
        false
    }

    /// A text that the volume of `path` keeps for life, and that a new volume from its snapshot doesn't have. `None` if the
    /// system can't tell.
    fn volume_id(&self, _path: &Path) -> Option<String> {
        None
    }

    /// The size of the volume of `path`.
    ///
    /// # Errors
    /// The disk's error.
    fn total_bytes(&self, path: &Path) -> io::Result<u64>;

    /// What limits the number of files on the volume of `path`.
    ///
    /// # Errors
    /// The disk's error.
    fn file_room(&self, _path: &Path) -> io::Result<FileRoom> {
        Ok(FileRoom::default())
    }

    /// The size of a log directory's journal. `None` if syncs do nothing, so that a journal would only cost time.
    fn journal_limits(&self) -> Option<journal::Limits> {
        Some(journal::Limits::DISK)
    }
}

/// What files cost on a volume, beyond their bytes. The counts are 0 if it has no fixed number of inodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FileRoom {
    /// The unit in which a file gets space.
    pub block_bytes: u64,
    /// The number of all inodes.
    pub inodes: u64,
    /// The number of those that this process can still use.
    pub free_inodes: u64,
}
