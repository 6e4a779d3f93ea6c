//! Tracks how much of a log is durable. This state is shared with the flushes, which run outside the log's lock.
//!
//! ```text
//! offsets:  | synced ............ | written, not synced ... |
//!                  recovery point ^                         ^ log end
//! ```

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};
use types::Offset;

use crate::journal::LogTail;

/// The state that a log shares with its flush tasks.
#[derive(Debug, Default)]
pub(crate) struct FlushState {
    poisoned: AtomicBool,
    /// Set when the log no longer owns its directory, for example after a topic deletion. Flushes and reads must then
    /// not use the directory (FLUSH-4).
    given_up: AtomicBool,
    /// The lock that keeps flushes and truncations from running at the same time (FLUSH-3).
    exclusive: Mutex<FlushProgress>,
    pub(crate) tail: Arc<LogTail>,
}

#[derive(Debug, Default)]
pub(crate) struct FlushProgress {
    truncations: u64,
    /// The newest version of the leader epoch cache that a flush has written to `leader-epoch-checkpoint`.
    pub(crate) epochs_written: u64,
    /// The aborted transactions below this offset are already written to `.txnindex`.
    pub(crate) aborted_written: Offset,
}

impl FlushState {
    pub(crate) fn is_poisoned(&self) -> bool {
        self.poisoned.load(Ordering::Acquire)
    }

    pub(crate) fn poison(&self) {
        self.poisoned.store(true, Ordering::Release);
    }

    /// Whether the log no longer owns its directory, for example after a topic deletion. Check this after opening a
    /// file by path. If it is true, the opened file may belong to a new partition of the same name.
    pub(crate) fn is_given_up(&self) -> bool {
        self.given_up.load(Ordering::Acquire)
    }

    pub(crate) fn give_up(&self) {
        self.given_up.store(true, Ordering::Release);
    }

    pub(crate) fn exclusive(&self) -> MutexGuard<'_, FlushProgress> {
        self.exclusive.lock()
    }

    /// Returns [`FlushProgress::epochs_written`] without blocking, or 0 while a flush holds the lock. A wrong 0 is
    /// harmless, because each flush checks the real value before it writes the leader epochs.
    pub(crate) fn epochs_written(&self) -> u64 {
        self.exclusive.try_lock().map_or(0, |progress| progress.epochs_written)
    }
}

impl FlushProgress {
    /// Whether the log was truncated since `version`.
    pub(crate) fn is_past(&self, version: &LogVersion) -> bool {
        self.truncations != version.truncations
    }
}

/// A version of a log that changes with every truncation and every move to another log directory. Tasks that run
/// outside the log's lock keep a copy. Their result is discarded if the log's version has changed.
#[derive(Debug, Clone)]
pub(crate) struct LogVersion {
    pub(crate) flushes: Arc<FlushState>,
    truncations: u64,
}

impl LogVersion {
    pub(crate) fn truncations(&self) -> u64 {
        self.truncations
    }
}

impl PartialEq for LogVersion {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.flushes, &other.flushes) && self.truncations == other.truncations
    }
}

/// The log's recovery point, and what the next flush has to sync.
#[derive(Debug)]
pub(crate) struct Durability {
    recovery_point: Offset,
    /// The change counter of the log's directory. It counts file creations, renames and removals. `names_synced` is its
    /// value at the last directory sync.
    names_version: u64,
    names_synced: u64,
    /// Whether the parent log directory has been synced, so that the partition's directory survives a power cut.
    directory_synced: bool,
    /// The log end offset of the last clean shutdown, if startup has found the log as it was closed.
    closed_at: Option<Offset>,
    version: LogVersion,
}

impl Durability {
    pub(crate) fn new(recovery_point: Offset, names_synced: bool) -> Self {
        Self {
            recovery_point,
            names_version: u64::from(!names_synced),
            names_synced: 0,
            directory_synced: names_synced,
            closed_at: None,
            version: LogVersion {
                flushes: Arc::default(),
                truncations: 0,
            },
        }
    }

    pub(crate) fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    pub(crate) fn set_recovery_point(&mut self, offset: Offset) {
        self.recovery_point = offset;
    }

    pub(crate) fn version(&self) -> &LogVersion {
        &self.version
    }

    pub(crate) fn truncations(&self) -> u64 {
        self.version.truncations
    }

    pub(crate) fn flushes(&self) -> &Arc<FlushState> {
        &self.version.flushes
    }

    /// Invalidates all planned flushes and reads. The `progress` argument proves that the caller holds
    /// `FlushState::exclusive`, so no flush is running.
    pub(crate) fn begin_truncation(&mut self, progress: &mut FlushProgress) {
        progress.truncations += 1;
        progress.aborted_written = Offset::ZERO;
        self.version.truncations = progress.truncations;
    }

    /// Makes the next flush sync the directory. Call it after creating, renaming or removing files.
    pub(crate) fn on_names_changed(&mut self) {
        self.names_version += 1;
    }

    pub(crate) fn names_version(&self) -> u64 {
        self.names_version
    }

    /// Whether the directory has been synced since its change counter reached `names_version`.
    pub(crate) fn are_names_synced(&self, names_version: u64) -> bool {
        self.names_synced >= names_version
    }

    pub(crate) fn set_closed_at(&mut self, log_end_offset: Offset) {
        self.closed_at = Some(log_end_offset);
    }

    /// Whether the log has the same records and file names as at its last clean shutdown, which has synced them.
    pub(crate) fn is_as_closed(&self, log_end_offset: Offset) -> bool {
        self.closed_at == Some(log_end_offset) && self.names_version == 0 && self.truncations() == 0
    }

    pub(crate) fn is_directory_synced(&self) -> bool {
        self.directory_synced
    }

    pub(crate) fn on_flushed(&mut self, synced_end: Offset, names_version: u64) {
        self.recovery_point = self.recovery_point.max(synced_end);
        self.names_synced = self.names_synced.max(names_version);
        self.directory_synced = true;
    }

    /// Resets the state after the log has moved to another log directory, where its copy is durable up to
    /// `log_end_offset`. The log gets a new `FlushState`, because flushes that were planned earlier still refer to the
    /// old directory.
    pub(crate) fn relocate(&mut self, log_end_offset: Offset) {
        self.recovery_point = log_end_offset;
        self.names_synced = self.names_version;
        self.directory_synced = true;
        let truncations = self.version.truncations;
        self.version.flushes = Arc::new(FlushState {
            exclusive: Mutex::new(FlushProgress {
                truncations,
                ..FlushProgress::default()
            }),
            ..FlushState::default()
        });
    }
}
