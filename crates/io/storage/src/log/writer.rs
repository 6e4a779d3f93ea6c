//! Changes a log's files without holding the lock that its readers take.
//!
//! The owner of a log has two locks. The *state lock* guards the [`Log`] in memory. The *writer lock* allows one change of
//! the files at a time. A [`LogWriter`] has both, and releases the state lock for each call to the disk.
//!
//! - UNLOCK-1: whenever the state lock is free, the log in memory is whole: it is the one before the change, or the one after it.
//!   A removal changes the memory first, and an addition the files. So the files have all records that a reader can ask for.
//! - UNLOCK-2: only a writer changes the segments, the log end offset and the producers' batches, so its plan stays valid.
//!   Others may finish a flush, begin a leader epoch, raise the log start offset or the high watermark, and close idle files.
//! - UNLOCK-3: a truncation, a swap of segments and a replay of producers leave files that contradict the memory for a while.
//!   The log [is changing](Log::is_changing) then. Flushes write no snapshot and no checksums, and checks have no result.

use std::fmt;
use std::ops::{Deref, DerefMut};

use types::Offset;

use crate::log::Log;
use crate::log_files::LogFiles;
use crate::segment::ActiveSegment;

/// The held state lock of a log.
pub trait LogLock {
    /// The log.
    fn log(&self) -> &Log;

    /// The log, for a change.
    fn log_mut(&mut self) -> &mut Log;

    /// Calls `work` once, without the lock.
    fn run_unlocked(&mut self, work: &mut dyn FnMut());

    /// Decides whether a prepared truncation takes place (TRUNC-4). If so, the log has the new end before the lock is next free.
    fn confirm_truncation(&mut self, _log_end_offset: Offset) -> bool {
        true
    }
}

/// A log that isn't shared has no lock.
impl LogLock for Log {
    fn log(&self) -> &Log {
        self
    }

    fn log_mut(&mut self) -> &mut Log {
        self
    }

    fn run_unlocked(&mut self, work: &mut dyn FnMut()) {
        work();
    }
}

/// A log whose files may be changed. All methods may block on the disk, and release the state lock meanwhile.
pub struct LogWriter<'a> {
    pub(super) lock: &'a mut dyn LogLock,
}

impl<'a> LogWriter<'a> {
    /// The caller holds the writer lock, too.
    pub fn new(lock: &'a mut dyn LogLock) -> Self {
        Self { lock }
    }

    pub(super) fn unlocked<T>(&mut self, work: impl FnOnce(&LogFiles) -> T) -> T {
        let (files, mut work, mut result) = (self.files.clone(), Some(work), None);
        self.lock
            .run_unlocked(&mut || result = work.take().map(|work| work(&files)));
        result.unwrap_or_else(|| unreachable!("a log's lock runs the work once"))
    }

    /// Like [`Self::unlocked`], with a copy of the active segment that then takes its place.
    pub(super) fn with_active<T>(&mut self, work: impl FnOnce(&mut ActiveSegment, &LogFiles) -> T) -> T {
        let mut copy = self.segments.active().clone();
        let result = self.unlocked(|files| work(&mut copy, files));
        // A flush may have ended meanwhile.
        let active = self.segments.active_mut();
        (copy.closed_unsynced, copy.checksummed_bytes) = (active.closed_unsynced.take(), active.checksummed_bytes);
        *active = copy;
        result
    }

    /// Runs steps between which the files contradict the memory (UNLOCK-3).
    pub(super) fn changing<T>(&mut self, steps: impl FnOnce(&mut Self) -> T) -> T {
        let was_changing = std::mem::replace(&mut self.is_changing, true);
        let result = steps(self);
        self.is_changing = was_changing;
        result
    }
}

impl Log {
    /// The writer of a log that isn't shared.
    pub fn writer(&mut self) -> LogWriter<'_> {
        LogWriter::new(self)
    }

    /// Whether a writer is between steps that leave the files and the memory different (UNLOCK-3).
    #[must_use]
    pub fn is_changing(&self) -> bool {
        self.is_changing
    }
}

impl Deref for LogWriter<'_> {
    type Target = Log;

    fn deref(&self) -> &Log {
        self.lock.log()
    }
}

impl DerefMut for LogWriter<'_> {
    fn deref_mut(&mut self) -> &mut Log {
        self.lock.log_mut()
    }
}

impl fmt::Debug for LogWriter<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LogWriter").field(&self.directory()).finish()
    }
}
