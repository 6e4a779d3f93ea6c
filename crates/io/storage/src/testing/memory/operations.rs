//! The file system calls at which a test can cause a fault.

/// Kinds of calls that can fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Operation {
    /// Opening a file.
    Open,
    /// Reading bytes.
    Read,
    /// Writing bytes.
    Write,
    /// Truncating or extending a file.
    SetLen,
    /// `sync_data`.
    SyncData,
    /// Creating directories.
    CreateDir,
    /// Listing a directory.
    ReadDir,
    /// Renaming.
    Rename,
    /// Removing a file or directory.
    Remove,
    /// `sync_dir`.
    SyncDir,
}

impl Operation {
    pub(super) fn changes(self) -> bool {
        !matches!(self, Self::Open | Self::Read | Self::ReadDir)
    }
}

/// A file system call at which the simulated process ends. See [`super::MemoryFileSystem::stop_at`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// The kind of call.
    pub operation: Operation,
    /// The text that the call's path must contain.
    pub path_part: &'static str,
    /// The number of matching calls that succeed before the call at which the process ends.
    pub skip: u32,
    /// Whether the call completes before the process ends. If false, the call has no effect, except that a write stores
    /// half of its bytes.
    pub after: bool,
}
