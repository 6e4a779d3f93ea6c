//! A file system in memory. Tests can simulate a killed process, a power cut, failing calls and a full disk.
//!
//! It is stricter than any real file system, so that a power cut reveals every missing sync. Syncing a file doesn't
//! make its name durable, and syncing a directory doesn't make its files' content durable. Changes to one directory's
//! entries become durable in order, as in a journaling file system.

use std::collections::BTreeSet;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use parking_lot::{Condvar, Mutex, MutexGuard};
use types::TimestampMs;

use super::conditions::{CachedReads, DeviceWrite};
use super::inodes::{COPIED_LATER_NS, DirectoryNode, FileNode, Node, SeededRandom};
use super::memory_file::MemoryFile;
use super::operations::{Operation, Step};
use crate::file_system::{File, FileLock, FileStat, FileSystem, OpenMode};

#[derive(Debug)]
struct Fault {
    operation: Operation,
    path_part: String,
    kind: io::ErrorKind,
}

#[derive(Debug, Default)]
pub(super) struct State {
    root: DirectoryNode,
    /// Counts how often the simulated process has ended. Calls on the file handles of an earlier process fail.
    pub(super) life: u64,
    /// Counts down the calls that change the disk. At 0 the simulated process ends. `None` means no limit.
    pub(super) calls_left: Option<u64>,
    calls_made: u64,
    pub(super) bytes_read: u64,
    files_made: u64,
    mounts: u64,
    volume: u64,
    /// The file system call at which the simulated process ends, if a test has set one with `stop_at`.
    step: Option<Step>,
    faults: Vec<Fault>,
    capacity_bytes: Option<u64>,
    locks: BTreeSet<PathBuf>,
    pub(super) clock: Option<TimestampMs>,
    pub(super) cached_reads: CachedReads,
    /// If set, opening or reading a path that contains this text hangs.
    pub(super) stalled: Option<String>,
    pub(super) stalled_calls: usize,
    /// `None` until a test asks for them.
    pub(super) device_writes: Option<Vec<DeviceWrite>>,
    pub(super) prefetches: Option<Vec<PathBuf>>,
}

/// A simulated disk in memory. Clones share the same disk.
#[derive(Debug, Clone, Default)]
pub struct MemoryFileSystem {
    pub(super) state: Arc<Mutex<State>>,
    pub(super) resumed: Arc<Condvar>,
}

impl MemoryFileSystem {
    /// An empty disk.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Simulates `kill -9`. Open handles fail from now on, locks are released, and injected faults are cleared. All
    /// written bytes stay.
    pub fn kill(&self) {
        let mut state = self.state.lock();
        state.life += 1;
        state.locks.clear();
        state.calls_left = None;
        state.step = None;
        state.faults.clear();
    }

    /// Simulates a power cut, or a volume that drops out and is mounted again. It is like [`MemoryFileSystem::kill`], but
    /// only some of the unsynced changes survive. `seed` selects them.
    pub fn power_cut(&self, seed: u64) {
        self.kill();
        let mut state = self.state.lock();
        state.root.power_cut(&mut SeededRandom(seed));
        state.mounts += 1;
    }

    /// Another disk with the same content, like a restored backup.
    #[must_use]
    pub fn copy(&self) -> Self {
        self.duplicate(COPIED_LATER_NS, 0)
    }

    /// A new volume from a snapshot of this one. Its files keep their creation times.
    #[must_use]
    pub fn snapshot(&self) -> Self {
        self.duplicate(0, 1)
    }

    fn duplicate(&self, later_ns: u64, new_volumes: u64) -> Self {
        let copy = Self::new();
        {
            let (mut copied, state) = (copy.state.lock(), self.state.lock());
            copied.root = state.root.copy(later_ns);
            copied.files_made = state.files_made;
            copied.mounts = state.mounts + new_volumes;
            copied.volume = state.volume + new_volumes;
        }
        copy
    }

    /// Ends the simulated process after a number of calls that change the disk. The `calls`-th such call from now
    /// fails, and so do all later calls. If that call is a write, half of its bytes are written. Calls work again after
    /// [`MemoryFileSystem::kill`] or [`MemoryFileSystem::power_cut`].
    pub fn stop_after(&self, calls: u64) {
        self.state.lock().calls_left = Some(calls);
    }

    /// Ends the simulated process at the file system call that `step` describes, so that all later calls fail. Calls
    /// work again after a kill or power cut, as with [`MemoryFileSystem::stop_after`]. This replaces any `Step` that
    /// was set earlier.
    pub fn stop_at(&self, step: Option<Step>) {
        self.state.lock().step = step;
    }

    /// Whether the process has reached the limit of [`MemoryFileSystem::stop_after`] or the step of
    /// [`MemoryFileSystem::stop_at`].
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.state.lock().calls_left == Some(0)
    }

    /// The number of calls that have changed the disk so far. Tests use it to choose a limit for
    /// [`MemoryFileSystem::stop_after`].
    #[must_use]
    pub fn calls_made(&self) -> u64 {
        self.state.lock().calls_made
    }

    /// Makes `operation` fail on paths that contain `path_part`.
    pub fn fail(&self, operation: Operation, path_part: &str, kind: io::ErrorKind) {
        self.state.lock().faults.push(Fault {
            operation,
            path_part: path_part.to_owned(),
            kind,
        });
    }

    /// Clears all faults that were injected with [`MemoryFileSystem::fail`].
    pub fn heal(&self) {
        self.state.lock().faults.clear();
    }

    /// Limits the total size of all files. Writes beyond the limit fail with `StorageFull`.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.state.lock().capacity_bytes = bytes;
    }

    /// The total size of all files.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.state.lock().root.size_bytes()
    }

    fn begin(&self, operation: Operation, path: &Path) -> io::Result<MutexGuard<'_, State>> {
        let mut state = self.state.lock();
        state.check(operation, path)?;
        Ok(state)
    }
}

fn not_found(path: &Path) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("{} does not exist", path.display()))
}

fn stopped() -> io::Error {
    io::Error::other("the process was stopped")
}

fn name_of(path: &Path) -> io::Result<&str> {
    path.file_name()
        .and_then(|name| name.to_str())
        .ok_or_else(|| io::ErrorKind::InvalidInput.into())
}

impl State {
    pub(super) fn check(&mut self, operation: Operation, path: &Path) -> io::Result<()> {
        if self.calls_left == Some(0) {
            return Err(stopped());
        }
        if operation.changes() {
            self.calls_made += 1;
            self.calls_left = self.calls_left.map(|left| left - 1);
            if self.calls_left == Some(0) {
                return Err(stopped());
            }
        }
        let text = path.to_string_lossy();
        if let Some(step) = &mut self.step
            && step.operation == operation
            && text.contains(step.path_part)
        {
            if step.skip == 0 {
                let after = step.after;
                self.step = None;
                self.calls_left = Some(0);
                return if after { Ok(()) } else { Err(stopped()) };
            }
            step.skip -= 1;
        }
        let hit = self
            .faults
            .iter()
            .find(|fault| fault.operation == operation && text.contains(&fault.path_part));
        hit.map_or(Ok(()), |fault| Err(fault.kind.into()))
    }

    /// Runs `f` on a directory.
    fn with_directory<T>(&mut self, path: &Path, f: impl FnOnce(&mut DirectoryNode) -> io::Result<T>) -> io::Result<T> {
        let mut at: Option<Arc<Mutex<DirectoryNode>>> = None;
        for component in path.components() {
            let Component::Normal(name) = component else { continue };
            let name = name.to_str().ok_or(io::ErrorKind::InvalidInput)?;
            let next = match &at {
                None => self.root.current.get(name).cloned(),
                Some(directory) => directory.lock().current.get(name).cloned(),
            };
            match next {
                Some(Node::Directory(directory)) => at = Some(directory),
                Some(Node::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
                None => return Err(not_found(path)),
            }
        }
        match at {
            None => f(&mut self.root),
            Some(directory) => f(&mut directory.lock()),
        }
    }

    fn with_parent<T>(
        &mut self,
        path: &Path,
        f: impl FnOnce(&mut DirectoryNode, &str) -> io::Result<T>,
    ) -> io::Result<T> {
        let name = name_of(path)?;
        self.with_directory(path.parent().unwrap_or(Path::new("/")), |directory| f(directory, name))
    }

    fn node(&mut self, path: &Path) -> io::Result<Node> {
        self.with_parent(path, |parent, name| {
            parent.current.get(name).cloned().ok_or_else(|| not_found(path))
        })
    }

    /// If the files grew by `more` bytes, returns how many of those bytes wouldn't fit on the disk.
    pub(super) fn lacking_room(&self, more: u64) -> u64 {
        match self.capacity_bytes {
            Some(capacity) if more > 0 => (self.root.size_bytes() + more).saturating_sub(capacity).min(more),
            _ => 0,
        }
    }
}

#[derive(Debug)]
struct MemoryLock {
    disk: MemoryFileSystem,
    path: PathBuf,
    life: u64,
}

impl FileLock for MemoryLock {}

impl Drop for MemoryLock {
    fn drop(&mut self) {
        let mut state = self.disk.state.lock();
        if state.life == self.life {
            state.locks.remove(&self.path);
        }
    }
}

impl FileSystem for MemoryFileSystem {
    /// Small, so that short tests bypass the journal, fill it and reuse its files.
    fn journal_limits(&self) -> Option<journal::Limits> {
        Some(journal::Limits {
            file_bytes: 64 << 10,
            files: 16,
            bypass_bytes: 1 << 10,
        })
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        if !mode.create {
            self.wait_for_disk(path);
        }
        let mut state = self.begin(Operation::Open, path)?;
        let life = state.life;
        let node = match state.node(path) {
            Ok(Node::File(node)) => node,
            Ok(Node::Directory(_)) => return Err(io::ErrorKind::IsADirectory.into()),
            Err(error) if error.kind() == io::ErrorKind::NotFound && mode.create && mode.write => {
                // Creating a file counts as a write, so injected write faults apply to it.
                state.check(Operation::Write, path)?;
                state.files_made += 1;
                let node = Arc::new(Mutex::new(FileNode::made(state.files_made)));
                let linked = Node::File(Arc::clone(&node));
                state.with_parent(path, |parent, name| {
                    parent.link(name, linked);
                    Ok(())
                })?;
                node
            }
            Err(error) => return Err(error),
        };
        Ok(Arc::new(MemoryFile {
            disk: self.clone(),
            path: path.to_owned(),
            node,
            mode,
            life,
        }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin(Operation::CreateDir, path)?;
        let mut at = PathBuf::from("/");
        for component in path.components() {
            let Component::Normal(name) = component else { continue };
            let name = name.to_str().ok_or(io::ErrorKind::InvalidInput)?;
            state.with_directory(&at, |directory| {
                if !directory.current.contains_key(name) {
                    directory.link(name, Node::Directory(Arc::default()));
                }
                Ok(())
            })?;
            at.push(name);
        }
        Ok(())
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<String>> {
        let mut state = self.begin(Operation::ReadDir, path)?;
        state.with_directory(path, |directory| Ok(directory.current.keys().cloned().collect()))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.begin(Operation::Rename, from)?;
        let node = state.node(from)?;
        if matches!(state.node(to), Ok(Node::Directory(_))) {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        let target = name_of(to)?;
        if from.parent() == to.parent() {
            return state.with_parent(from, |parent, name| {
                parent.rename(name, target);
                Ok(())
            });
        }
        state.with_parent(to, |parent, name| {
            parent.link(name, node);
            Ok(())
        })?;
        state.with_parent(from, |parent, name| {
            parent.unlink(name);
            Ok(())
        })
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin(Operation::Remove, path)?;
        state.with_parent(path, |parent, name| match parent.current.get(name) {
            Some(Node::File(_)) => {
                parent.unlink(name);
                Ok(())
            }
            Some(Node::Directory(_)) => Err(io::ErrorKind::IsADirectory.into()),
            None => Err(not_found(path)),
        })
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin(Operation::Remove, path)?;
        state.with_parent(path, |parent, name| match parent.current.get(name) {
            Some(Node::Directory(_)) => {
                parent.unlink(name);
                Ok(())
            }
            Some(Node::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            None => Err(not_found(path)),
        })
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin(Operation::SyncDir, path)?;
        state.with_directory(path, |directory| {
            directory.sync();
            Ok(())
        })
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        let mut state = self.begin(Operation::ReadDir, path)?;
        if path.file_name().is_none() {
            return Ok(true);
        }
        match state.node(path) {
            Ok(_) => Ok(true),
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn is_dir(&self, path: &Path) -> io::Result<bool> {
        if !self.exists(path)? {
            return Ok(false);
        }
        let mut state = self.state.lock();
        Ok(path.file_name().is_none() || matches!(state.node(path), Ok(Node::Directory(_))))
    }

    fn file_stat(&self, path: &Path) -> io::Result<FileStat> {
        self.wait_for_disk(path);
        let mut state = self.begin(Operation::ReadDir, path)?;
        let Node::File(file) = state.node(path)? else {
            return Err(io::ErrorKind::IsADirectory.into());
        };
        let file = file.lock();
        Ok(FileStat {
            size_bytes: file.len(),
            changed: file.changed,
            created_ns: Some(file.created_ns),
            version: file.writes,
        })
    }

    fn prefetch(&self, path: &Path, _position: u64) {
        self.note_prefetch(path);
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.open(path, OpenMode::CREATE)?;
        let mut state = self.state.lock();
        if !state.locks.insert(path.to_owned()) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(Box::new(MemoryLock {
            disk: self.clone(),
            path: path.to_owned(),
            life: state.life,
        }))
    }

    fn free_bytes(&self, _path: &Path) -> io::Result<u64> {
        let state = self.state.lock();
        Ok(state.capacity_bytes.map_or(u64::MAX / 2, |capacity| {
            capacity.saturating_sub(state.root.size_bytes())
        }))
    }

    fn device(&self, _path: &Path) -> io::Result<u64> {
        Ok(0)
    }

    fn volume_id(&self, _path: &Path) -> Option<String> {
        Some(self.state.lock().volume.to_string())
    }

    fn mount_id(&self, _path: &Path) -> Option<String> {
        Some(self.state.lock().mounts.to_string())
    }

    fn total_bytes(&self, _path: &Path) -> io::Result<u64> {
        Ok(self.state.lock().capacity_bytes.unwrap_or(u64::MAX / 2))
    }
}
