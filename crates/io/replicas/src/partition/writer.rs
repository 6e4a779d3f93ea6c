//! The writer lock of a partition's log, and the write of an append's bytes.
//!
//! WRITER-1: every change of the log's files happens under the writer lock, which is taken before the partition's lock.
//! An append writes its bytes under the writer lock alone. So a hanging disk blocks the partition's other writers, but
//! not reads, acknowledgements, metadata updates or heartbeats.
//!
//! WRITER-2: a wait for the writer lock ends when the log directory goes offline, or when the broker drops the replica
//! after a disk failure.
//!
//! WRITER-3: at most [`REACTOR_WRITES`] threads of the async runtime write at a time. Any further thread first hands
//! its tasks to another thread (`block_in_place`), and so does every thread while the disk is slow. Otherwise reads and
//! heartbeats would wait for the disk.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::MutexGuard;
use storage::{BegunAppend, DirectoryHealth, LogError, PendingAppend};
use tokio::runtime::{Handle, RuntimeFlavor};
use types::TimestampMs;

use super::gauges::StateGuard;
use super::partition::{Partition, State};
use crate::blocking::CORES;

/// How often a wait for the writer lock checks whether the directory is offline.
const PATIENCE: Duration = Duration::from_millis(100);
/// Maximum number of async runtime threads that may be blocked in log writes at once. The runtime must have more
/// threads than that. It grows with the cores, because writes take a large share of a busy broker's time.
pub static REACTOR_WRITES: LazyLock<usize> = LazyLock::new(|| (*CORES / 2).max(2));
/// A write that takes longer than this marks the disk as slow. Even a large batch reaches the page cache in a tenth of
/// this time.
const SLOW: Duration = Duration::from_millis(5);

/// Why an append's bytes weren't written.
#[derive(Debug)]
pub(super) enum NotWritten {
    /// The directory is full. The log is unchanged.
    Full,
    /// The disk failed, or the batches don't start at the log end offset.
    Failed(LogError),
}

/// Outcome of an append's write.
pub(super) enum Written<T> {
    /// The batches are in the log.
    Done(T),
    /// The replica's role (leader or follower) ended during the write, so the append was abandoned.
    Deposed,
}

/// Runs work that may block, after moving this thread's other async tasks to another thread.
pub(super) fn handed_over<T>(work: impl FnOnce() -> T) -> T {
    let threads = Handle::try_current().is_ok_and(|handle| handle.runtime_flavor() == RuntimeFlavor::MultiThread);
    if threads {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

/// Writes an append's bytes (WRITER-3). Up to `REACTOR_WRITES` concurrent writers block their runtime thread, because
/// `block_in_place` costs more than an ordinary write.
fn write(pending: &PendingAppend, writing: &AtomicUsize, health: &DirectoryHealth) -> Result<(), LogError> {
    let few = writing.fetch_add(1, Ordering::AcqRel) < *REACTOR_WRITES;
    let began = Instant::now();
    let written = if few && !health.is_slow() {
        pending.write()
    } else {
        handed_over(|| pending.write())
    };
    health.note_slow(began.elapsed() > SLOW);
    writing.fetch_sub(1, Ordering::AcqRel);
    written
}

impl Partition {
    /// Acquires the writer lock. Returns `None` if the wait ends because the log directory is offline, or because the
    /// broker has dropped the replica after a disk failure (WRITER-2).
    pub(super) fn writer(&self) -> Option<MutexGuard<'_, ()>> {
        if let Some(place) = self.writer.try_lock() {
            return Some(place);
        }
        handed_over(|| {
            loop {
                if let Some(place) = self.writer.try_lock_for(PATIENCE) {
                    return Some(place);
                }
                if self.health.load().is_offline() || self.given_up.load(Ordering::Acquire) {
                    return None;
                }
            }
        })
    }

    /// Like [`Self::writer`], but returns `LogError::Poisoned` instead of `None`.
    pub(super) fn writer_or_offline(&self) -> Result<MutexGuard<'_, ()>, LogError> {
        self.writer().ok_or_else(|| LogError::Poisoned {
            path: self.health.load().path().to_owned(),
        })
    }

    /// Writes batches to the log. The lock in `state` is released during the write and returned with [`Written::Done`].
    ///
    /// The caller holds the writer lock. `has_role` checks whether the replica has kept its role during the write.
    pub(super) fn write_batches<'a>(
        &self,
        batches: &[Bytes],
        now: TimestampMs,
        mut state: StateGuard<'a>,
        has_role: impl FnOnce(&State) -> bool,
    ) -> Result<Written<StateGuard<'a>>, NotWritten> {
        // A full directory accepts no records, so that its remaining space is left for checkpoint files.
        if state.health.is_full() {
            return Err(NotWritten::Full);
        }
        let pending = match state.log.begin_append(batches, now) {
            Ok(BegunAppend::Done) => return Ok(Written::Done(state)),
            Ok(BegunAppend::Pending(pending)) => pending,
            Err(error) => return Err(self.not_written(error)),
        };
        let written = state.unlocked(|| write(&pending, &self.shared.writing, &self.health.load()));
        if !has_role(&state) {
            let abandoned = state.log.abandon_append(pending);
            return abandoned.map(|()| Written::Deposed).map_err(NotWritten::Failed);
        }
        let finished = state.log.finish_append(pending, written);
        finished.map_err(|error| self.not_written(error))?;
        Ok(Written::Done(state))
    }

    fn not_written(&self, error: LogError) -> NotWritten {
        if error.is_full() {
            self.health.load().note_full();
            return NotWritten::Full;
        }
        NotWritten::Failed(error)
    }
}
