//! Keeps the large objects of a directory out of the page cache. They are rarely read, and would push out the logs.

use std::path::Path;

/// Frees the cached pages of a synced file. A failure only leaves them there. Blocks on the disk.
#[cfg(target_os = "linux")]
pub(super) fn release(path: &Path) {
    if let Ok(file) = std::fs::File::open(path) {
        let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn release(_: &Path) {}
