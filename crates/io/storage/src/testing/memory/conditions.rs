//! Conditions of the disk that tests set: its clock, its page cache, and calls that hang.

use std::path::{Path, PathBuf};

use types::TimestampMs;

use super::memory_file_system::{MemoryFileSystem, State};

/// What the simulated disk returns for a non-blocking read from the page cache.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CachedReads {
    /// All bytes are in the page cache.
    #[default]
    Whole,
    /// Reads return half of the bytes, without an error.
    Half,
    /// Reads return no bytes, without an error, as Linux 5.9 and 5.10 do.
    Nothing,
}

/// A call for which a real disk would need time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeviceWrite {
    /// The bytes that the call has moved from the page cache to the disk.
    pub bytes: u64,
    /// Whether the call was a sync, and not only a step before one.
    pub is_sync: bool,
}

impl MemoryFileSystem {
    /// The syncs and their steps since the last call of this method. The first call starts the recording.
    pub fn take_device_writes(&self) -> Vec<DeviceWrite> {
        self.state.lock().device_writes.replace(Vec::new()).unwrap_or_default()
    }

    /// The files that were prefetched since the last call of this method. The first call starts the recording.
    pub fn take_prefetches(&self) -> Vec<PathBuf> {
        self.state.lock().prefetches.replace(Vec::new()).unwrap_or_default()
    }

    pub(super) fn note_prefetch(&self, path: &Path) {
        if let Some(prefetches) = &mut self.state.lock().prefetches {
            prefetches.push(path.to_owned());
        }
    }

    /// The number of bytes that were read from all files.
    #[must_use]
    pub fn bytes_read(&self) -> u64 {
        self.state.lock().bytes_read
    }

    /// Sets the modification time that later writes give to files. Until this is called, files have no modification
    /// time.
    pub fn set_clock(&self, now: TimestampMs) {
        self.state.lock().clock = Some(now);
    }

    /// Makes opens and reads hang for files whose path contains `path_part`, until [`MemoryFileSystem::resume`].
    pub fn stall(&self, path_part: &str) {
        self.state.lock().stalled = Some(path_part.to_owned());
    }

    /// The number of calls that are hanging now.
    #[must_use]
    pub fn stalled_calls(&self) -> usize {
        self.state.lock().stalled_calls
    }

    /// Resumes the calls that [`MemoryFileSystem::stall`] has blocked.
    pub fn resume(&self) {
        self.state.lock().stalled = None;
        self.resumed.notify_all();
    }

    /// Blocks while a test simulates a hanging disk for this path.
    pub(super) fn wait_for_disk(&self, path: &Path) {
        let mut state = self.state.lock();
        while state.is_stalled(path) {
            state.stalled_calls += 1;
            self.resumed.wait(&mut state);
            state.stalled_calls -= 1;
        }
    }

    /// Sets the result of [`crate::File::read_cached_at`].
    pub fn set_cached_reads(&self, cached: CachedReads) {
        self.state.lock().cached_reads = cached;
    }
}

impl State {
    pub(super) fn is_stalled(&self, path: &Path) -> bool {
        let part = self.stalled.as_ref();
        part.is_some_and(|part| path.to_string_lossy().contains(part))
    }
}
