//! File systems that deal with the process's limit of open files.
//!
//! - FILES-1: a log keeps a file open between two operations only if the file has a place in the budget. See
//!   `log::open_files`.
//! - FILES-2: work that can't be undone or repeated waits for a free descriptor instead of failing.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use types::TimestampMs;

use crate::file_system::{File, FileLock, FileStat, FileSystem, OpenMode};

/// The pause between two attempts to get a descriptor.
const PAUSE: Duration = Duration::from_millis(20);

/// Wraps a file system, so that at most `files` of its files are kept open (FILES-1).
#[must_use]
pub fn with_file_budget(inner: Arc<dyn FileSystem>, files: usize) -> Arc<dyn FileSystem> {
    let budget = Budget {
        files,
        used: AtomicUsize::new(0),
        is_logged: AtomicBool::new(false),
    };
    Arc::new(Limited {
        inner,
        rule: Rule::Budget(Arc::new(budget)),
    })
}

/// Wraps a file system, so that its calls wait while the process or the system has no free descriptor (FILES-2).
#[must_use]
pub fn waiting_for_descriptors(inner: Arc<dyn FileSystem>) -> Arc<dyn FileSystem> {
    let rule = Rule::Wait;
    Arc::new(Limited { inner, rule })
}

/// Whether the system (`ENFILE`) or this process (`EMFILE`) has too many open files.
pub(crate) fn lacks_descriptors(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::ENFILE | libc::EMFILE))
}

#[derive(Debug)]
struct Limited {
    inner: Arc<dyn FileSystem>,
    rule: Rule,
}

#[derive(Debug)]
enum Rule {
    Budget(Arc<Budget>),
    Wait,
}

#[derive(Debug)]
struct Budget {
    files: usize,
    used: AtomicUsize,
    is_logged: AtomicBool,
}

/// One file's place in the budget.
#[derive(Debug)]
struct Place(Arc<Budget>);

#[derive(Debug)]
struct BudgetedFile {
    inner: Arc<dyn File>,
    budget: Arc<Budget>,
    place: OnceLock<Place>,
}

impl Budget {
    fn take(self: &Arc<Self>) -> Option<Place> {
        let one_more = |used| (used < self.files).then_some(used + 1);
        if self
            .used
            .try_update(Ordering::Relaxed, Ordering::Relaxed, one_more)
            .is_ok()
        {
            return Some(Place(Arc::clone(self)));
        }
        if !self.is_logged.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                open_log_files = self.files,
                effect = "the other logs open and close their file for each append, which is slower",
                hint = "raise the limit of open files (ulimit -n)",
                "more logs are busy than may keep a file open"
            );
        }
        None
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.0.used.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Limited {
    /// Runs a call that needs a descriptor.
    fn opening<T>(&self, path: &Path, call: impl Fn() -> io::Result<T>) -> io::Result<T> {
        let mut is_logged = false;
        loop {
            match call() {
                Err(error) if matches!(self.rule, Rule::Wait) && lacks_descriptors(&error) => {
                    if !std::mem::replace(&mut is_logged, true) {
                        let hint = "check ulimit -n";
                        tracing::warn!(path = %path.display(), %error, hint, "waiting for a free file descriptor");
                    }
                    // The operating system doesn't announce a free descriptor.
                    std::thread::park_timeout(PAUSE);
                }
                result => return result,
            }
        }
    }
}

impl FileSystem for Limited {
    fn journal_limits(&self) -> Option<journal::Limits> {
        self.inner.journal_limits()
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let inner = self.opening(path, || self.inner.open(path, mode))?;
        Ok(match &self.rule {
            Rule::Wait => inner,
            Rule::Budget(budget) => Arc::new(BudgetedFile {
                inner,
                budget: Arc::clone(budget),
                place: OnceLock::new(),
            }),
        })
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.inner.create_dir_all(path)
    }

    fn make_private(&self, path: &Path) -> io::Result<()> {
        self.inner.make_private(path)
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<String>> {
        self.opening(path, || self.inner.read_dir(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.inner.remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.opening(path, || self.inner.remove_dir_all(path))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        // Only opening the directory can lack a descriptor. A failed sync has another error (ROOM-1).
        self.opening(path, || self.inner.sync_dir(path))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.inner.exists(path)
    }

    fn is_dir(&self, path: &Path) -> io::Result<bool> {
        self.inner.is_dir(path)
    }

    fn file_stat(&self, path: &Path) -> io::Result<FileStat> {
        self.inner.file_stat(path)
    }

    fn prefetch(&self, path: &Path, position: u64) {
        self.inner.prefetch(path, position);
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.opening(path, || self.inner.lock(path))
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        self.inner.free_bytes(path)
    }

    fn device(&self, path: &Path) -> io::Result<u64> {
        self.inner.device(path)
    }

    fn volume_id(&self, path: &Path) -> Option<String> {
        self.inner.volume_id(path)
    }

    fn syncs_whole_files(&self, path: &Path) -> bool {
        self.inner.syncs_whole_files(path)
    }

    fn mount_id(&self, path: &Path) -> Option<String> {
        self.inner.mount_id(path)
    }

    fn file_room(&self, path: &Path) -> io::Result<crate::FileRoom> {
        self.inner.file_room(path)
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        self.inner.total_bytes(path)
    }
}

impl File for BudgetedFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.inner.read_at(buffer, position)
    }

    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        self.inner.read_cached_at(length, position)
    }

    fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        self.inner.write_all_at(bytes, position)
    }

    fn write_all_vectored_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        self.inner.write_all_vectored_at(slices, position)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.inner.sync_data()
    }

    fn write_out(&self, range: Range<u64>, wait: bool) -> io::Result<()> {
        self.inner.write_out(range, wait)
    }

    fn assume_unwritten(&self, range: Range<u64>) {
        self.inner.assume_unwritten(range);
    }

    fn drop_cached(&self, range: Range<u64>) -> io::Result<()> {
        self.inner.drop_cached(range)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.inner.set_len(length)
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        self.inner.allocate(length)
    }

    fn changed(&self) -> Option<TimestampMs> {
        self.inner.changed()
    }

    fn set_changed(&self, at: TimestampMs) -> io::Result<()> {
        self.inner.set_changed(at)
    }

    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }

    fn may_stay_open(&self) -> bool {
        if self.place.get().is_none()
            && let Some(place) = self.budget.take()
        {
            let _ = self.place.set(place);
        }
        self.place.get().is_some()
    }
}
