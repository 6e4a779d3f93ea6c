//! Replaces a partition's log with its future replica, in another data directory of this broker (KIP-113).
//!
//! The replica keeps its role, its waiting requests and its followers.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use storage::{DirectoryHealth, FileSystem, FlushesEnd, Journal, LogContent, LogCopy, LogError};
use thiserror::Error;

use super::partition::Partition;
use crate::logs::LogManagerError;

/// Maximum bytes that may be left to copy in the last step of a move between directories. Writes to the partition wait
/// during that step.
const REST_BYTES: u64 = 4 << 20;

/// The data directory of the future replica.
#[derive(Debug)]
pub(crate) struct NewDirectory {
    /// Index of the data directory in `log.dirs`.
    pub(crate) directory: usize,
    /// Whether the future replica's data directory is healthy, full or offline.
    pub(crate) health: Arc<DirectoryHealth>,
    pub(crate) journal: Arc<Journal>,
}

/// The steps that turn a finished future replica (the copy) into the partition's log. They are called in the order
/// below.
pub(crate) trait Adoption {
    /// Whether the move is still wanted. This is called after writes to the log have been paused.
    fn is_wanted(&self) -> bool;
    /// Adds the log to the checkpoints of the new directory.
    ///
    /// # Errors
    /// A disk error.
    fn announce(&self) -> Result<(), LogManagerError>;
    /// Renames the copy's directory to the partition's regular directory name. Returns the new path.
    ///
    /// # Errors
    /// A disk error. The copy's directory then keeps its old name.
    fn rename(&self, copy: &LogCopy) -> Result<PathBuf, LogManagerError>;
    /// Makes the rename of the copied partition directory durable.
    ///
    /// # Errors
    /// A disk error. After a power cut, the directory could then have either name.
    fn sync(&self) -> Result<(), LogManagerError>;
}

/// Why the future replica didn't replace the current log.
#[derive(Debug, Error)]
pub(crate) enum RelocationError {
    /// The move was cancelled, or the replica was retired.
    #[error("the replica's move to another log directory was cancelled")]
    NotWanted,
    /// More than [`REST_BYTES`] are left to copy.
    #[error("the future replica is too far behind the current log")]
    Behind,
    /// Copying failed. The log stays in its directory.
    #[error(transparent)]
    Copy(#[from] LogError),
    /// The target data directory failed. The log stays in its old data directory.
    #[error(transparent)]
    Place(LogManagerError),
    /// The move failed, and either directory may hold the current log. So the replica is taken out of service
    /// (retired).
    #[error("the replica's move failed, and it is unknown which log directory holds the current log: {0}")]
    Unknown(String),
}

impl Partition {
    /// The log's current segments, which a move to another data directory must copy.
    pub(crate) fn content(&self) -> LogContent {
        self.lock().log.content()
    }

    /// Begins a copy of the log at `path`.
    ///
    /// # Errors
    /// A disk error.
    pub(crate) fn begin_copy(&self, file_system: Arc<dyn FileSystem>, path: PathBuf) -> Result<LogCopy, LogError> {
        self.lock().log_writer().begin_copy(file_system, path)
    }

    /// Copies the rest of the log, and switches the partition to the copy. Blocks on both disks, and writes to the
    /// partition wait meanwhile.
    ///
    /// The caller must run the returned task, which stops the log's fsyncs in the old directory. That task may block.
    ///
    /// # Errors
    /// The move failed, and the log stays in its old directory. After `Unknown`, the replica is retired instead.
    pub(crate) fn relocate(
        &self,
        copy: &mut LogCopy,
        place: NewDirectory,
        adoption: &dyn Adoption,
    ) -> Result<FlushesEnd, RelocationError> {
        let _writer = self.writer_or_offline()?;
        let content = {
            let mut state = self.lock();
            if state.retired || !adoption.is_wanted() {
                return Err(RelocationError::NotWanted);
            }
            match state.log_writer().write_derived() {
                // A full disk doesn't stop the move, because the next startup rebuilds the indexes and the producer
                // snapshot.
                Err(error) if error.is_full() => {}
                written => written?,
            }
            state.log.content()
        };
        if !copy.is_near(&content, REST_BYTES) {
            return Err(RelocationError::Behind);
        }
        copy.finish(&content)?;
        adoption.announce().map_err(RelocationError::Place)?;
        if !adoption.is_wanted() {
            return Err(RelocationError::NotWanted);
        }
        self.leave_journal()?;
        let path = self.take_place(copy, adoption)?;
        let flushes = {
            let mut state = self.lock();
            let flushes = state.log.end_flushes();
            state.log.continue_in(copy.file_system(), path);
            state.log.join_journal(place.journal.link(self.id, self.topic.clone()));
            state.health = Arc::clone(&place.health);
            self.health.store(place.health);
            self.directory.store(place.directory, Ordering::Release);
            self.shared.activity.outdate(place.directory, &storage::Checkpoint::ALL);
            self.shared.checkpoint_soon(place.directory);
            flushes
        };
        // The copy is fully synced, so requests that waited for a sync can complete now.
        self.count_synced_end();
        Ok(flushes)
    }

    /// Voids the log's entries in its present directory. A full disk doesn't stop the move, and stores the fence later.
    fn leave_journal(&self) -> Result<(), LogError> {
        let (tail, directory) = {
            let state = self.lock();
            (Arc::clone(state.log.log_tail()), state.log.directory().to_owned())
        };
        let fenced = tail.fence(&directory);
        // The log may still stay, and then has to sync what waited for a commit.
        let due = self.lock().sync_due();
        self.request_flush(due);
        fenced.or_else(|error| if error.is_full() { Ok(()) } else { Err(error) })
    }

    /// Marks the old log as moved away, then renames the copy to the partition's name (MOVE-3 of `storage`).
    fn take_place(&self, copy: &LogCopy, adoption: &dyn Adoption) -> Result<PathBuf, RelocationError> {
        let stay = |error| match copy.stay() {
            Ok(()) => Err(error),
            Err(second) => {
                self.retire();
                Err(RelocationError::Unknown(second.to_string()))
            }
        };
        if let Err(error) = copy.leave() {
            return stay(error.into());
        }
        let path = match adoption.rename(copy) {
            Ok(path) => path,
            Err(error) => return stay(RelocationError::Place(error)),
        };
        adoption.sync().map_err(|error| {
            self.retire();
            RelocationError::Unknown(error.to_string())
        })?;
        Ok(path)
    }
}
