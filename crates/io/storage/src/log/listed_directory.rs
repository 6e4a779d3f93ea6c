//! A file system that lists a log's directory once, while the log is opened.
//!
//! Opening a log looks for a dozen files that most logs don't have. The list answers for them without a system call.
//! It is dropped as soon as a file is created, renamed or removed.

use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::file_system::{File, FileLock, FileStat, FileSystem, OpenMode};

#[derive(Debug)]
pub(super) struct ListedDirectory {
    inner: Arc<dyn FileSystem>,
    directory: PathBuf,
    /// Sorted.
    names: Vec<String>,
    is_current: AtomicBool,
}

impl ListedDirectory {
    /// Lists `directory`. Nothing else may change it while the result is in use.
    pub(super) fn read(inner: Arc<dyn FileSystem>, directory: &Path) -> io::Result<Self> {
        Ok(Self {
            names: inner.read_dir(directory)?,
            inner,
            directory: directory.to_owned(),
            is_current: AtomicBool::new(true),
        })
    }

    /// Whether a file may have been created, renamed or removed.
    pub(super) fn has_changed(&self) -> bool {
        !self.is_current.load(Ordering::Relaxed)
    }

    /// Whether the list proves that there is no such file.
    fn lacks(&self, path: &Path) -> bool {
        self.lists(path) == Some(false)
    }

    /// Whether there is such a file. `None` if the list can't tell.
    fn lists(&self, path: &Path) -> Option<bool> {
        let rest = path
            .as_os_str()
            .as_bytes()
            .strip_prefix(self.directory.as_os_str().as_bytes());
        let Some([b'/', name @ ..]) = rest else { return None };
        let can_tell = self.is_current.load(Ordering::Relaxed) && !name.contains(&b'/');
        can_tell.then(|| {
            self.names
                .binary_search_by(|listed| listed.as_bytes().cmp(name))
                .is_ok()
        })
    }

    /// The file system for a call that may change the names.
    fn changing(&self) -> &dyn FileSystem {
        self.is_current.store(false, Ordering::Relaxed);
        &*self.inner
    }
}

impl FileSystem for ListedDirectory {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        if mode.create && self.lists(path) != Some(true) {
            self.changing().open(path, mode)
        } else if self.lacks(path) {
            Err(ErrorKind::NotFound.into())
        } else {
            self.inner.open(path, mode)
        }
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<String>> {
        if self.is_current.load(Ordering::Relaxed) && path == self.directory {
            return Ok(self.names.clone());
        }
        self.inner.read_dir(path)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.lists(path).map_or_else(|| self.inner.exists(path), Ok)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        if self.lacks(path) {
            return Err(ErrorKind::NotFound.into());
        }
        self.changing().remove_file(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.changing().rename(from, to)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.changing().create_dir_all(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.changing().remove_dir_all(path)
    }

    fn prefetch(&self, path: &Path, position: u64) {
        self.inner.prefetch(path, position);
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.changing().lock(path)
    }

    fn make_private(&self, path: &Path) -> io::Result<()> {
        self.inner.make_private(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.inner.sync_dir(path)
    }

    fn is_dir(&self, path: &Path) -> io::Result<bool> {
        self.inner.is_dir(path)
    }

    fn file_stat(&self, path: &Path) -> io::Result<FileStat> {
        self.inner.file_stat(path)
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        self.inner.free_bytes(path)
    }

    fn device(&self, path: &Path) -> io::Result<u64> {
        self.inner.device(path)
    }

    fn file_room(&self, path: &Path) -> io::Result<crate::FileRoom> {
        self.inner.file_room(path)
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        self.inner.total_bytes(path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::MemoryFileSystem;

    #[test]
    fn the_list_answers_for_missing_files_until_the_directory_changes() {
        let [directory, old, new] = ["/a-1", "/a-1/old", "/a-1/new"].map(Path::new);
        for renames in [false, true] {
            let disk = MemoryFileSystem::new();
            disk.create_dir_all(directory).unwrap();
            disk.create_dir_all(Path::new("/a-10")).unwrap();
            disk.open(old, OpenMode::CREATE).unwrap();
            let listed = ListedDirectory::read(Arc::new(disk), directory).unwrap();
            listed.open(old, OpenMode::CREATE).unwrap();
            assert!(listed.lacks(new));
            assert!(listed.exists(old).unwrap() && listed.exists(Path::new("/a-10")).unwrap());
            if renames {
                listed.rename(old, new).unwrap();
            } else {
                listed.open(new, OpenMode::CREATE).unwrap();
            }
            assert!(listed.open(new, OpenMode::READ).is_ok());
            assert_eq!(listed.read_dir(directory).unwrap()[0], "new");
        }
    }
}
