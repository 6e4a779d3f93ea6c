//! The writer lock of a partition's log, and the write of an append's bytes.
//!
//! WRITER-1: every change of the log's files happens under the writer lock, which is taken before the partition's lock.
//! The calls to the disk run under the writer lock alone (`LogWriter` of `storage`). So a hanging disk blocks the
//! partition's other writers, but not reads, acknowledgements, metadata updates or heartbeats.
//!
//! WRITER-2: a wait for the writer lock ends when the log directory goes offline, or when the broker drops the replica
//! after a disk failure.
//!
//! WRITER-3: at most [`REACTOR_WRITES`] threads of the async runtime write at a time. Any further thread first hands
//! its tasks to another thread (`block_in_place`), and so does every thread while the disk is slow. Otherwise reads and
//! heartbeats would wait for the disk.
//!
//! WRITER-4: appends first wait for [`Partition::disk_ready`], which takes no thread. So a slow disk, a writer lock that
//! is held for long, or a lack of CPU doesn't turn each connection into a thread.
//!
//! WRITER-5: a task that a writer has woken doesn't wait for the writer's disk.

use std::sync::LazyLock;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::MutexGuard;
use storage::LogError;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::time::{sleep, timeout};
use types::TimestampMs;

use super::gauges::StateGuard;
use super::partition::{Partition, State};
use crate::blocking::CORES;
use crate::write_gate::{Appender, WriteGate};

/// A thread waits this long for the writer lock before it hands its tasks to another thread. The holder has usually only lost its
/// core, and another thread would make that worse.
const WAIT_IN_PLACE: Duration = Duration::from_millis(5);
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
    /// A truncation isn't checkpointed yet (TRUNC-2). The log is unchanged.
    AwaitsCheckpoint,
    /// The disk failed, or the batches don't start at the log end offset.
    Failed(LogError),
}

/// Outcome of an append's write.
pub(super) enum Written<T> {
    /// The batches are in the log.
    Done(T),
    /// The replica's role (leader or follower) ended during the write, so the append was abandoned. Its
    /// first batches may be in the log, if it has a gap or needs several segments.
    Deposed,
}

/// Runs work that may block, after moving this thread's other async tasks to another thread.
pub(crate) fn handed_over<T>(work: impl FnOnce() -> T) -> T {
    if threaded_runtime().is_some() {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

/// Lets other threads run the task that this one has woken last (WRITER-5). tokio keeps that task in a slot that only
/// this thread reads. An empty task takes the slot, and so moves it to the queue. Nothing shows that a disk stalls before
/// the first call hangs.
pub(super) fn share_woken_task() {
    if let Some(runtime) = threaded_runtime() {
        runtime.spawn(async {});
    }
}

fn threaded_runtime() -> Option<Handle> {
    Handle::try_current()
        .ok()
        .filter(|handle| handle.runtime_flavor() == RuntimeFlavor::MultiThread)
}

impl Partition {
    pub(super) fn gate(&self) -> &WriteGate {
        &self.shared.directories[self.directory()].gate
    }

    /// Waits until the log's directory has room for an append of this size (GATE-1), and a thread for it (WRITER-4).
    pub(crate) async fn disk_ready(&self, bytes: usize, appender: Appender) {
        let gate = self.gate();
        if bytes > 0 && !gate.has_room(&self.health.load()) {
            self.shared.metrics.delayed_appends.inc();
            let _ = gate.enqueue(bytes as u64, appender).await;
        }
        loop {
            let is_held_up = self.long_waits.load(Ordering::Relaxed) > 0;
            if (!is_held_up && gate.has_thread()) || self.is_lost() {
                return;
            } else if is_held_up {
                sleep(PATIENCE).await;
            } else {
                let _ = timeout(PATIENCE, gate.free_thread()).await;
            }
        }
    }

    /// Waits until the leader's disk takes an append of this size. Returns false if the leadership moves first.
    pub async fn leader_disk_ready(&self, bytes: usize) -> bool {
        if self.is_disk_ready() {
            return true;
        }
        let mut ready = Box::pin(self.disk_ready(bytes, Appender::Client));
        while self.is_named_leader() {
            if timeout(PATIENCE, &mut ready).await.is_ok() {
                return true;
            }
        }
        false
    }

    /// Whether [`Self::disk_ready`] is certain to return at once.
    pub(crate) fn is_disk_ready(&self) -> bool {
        self.gate().is_open(&self.health.load())
    }

    /// Whether the metadata names this broker as the leader. It takes no lock.
    #[must_use]
    pub fn is_named_leader(&self) -> bool {
        let image = self.shared.image.load();
        image
            .partition(self.id)
            .is_some_and(|it| it.leader == Some(self.shared.local))
    }

    pub(super) fn is_lost(&self) -> bool {
        self.health.load().is_offline() || self.given_up.load(Ordering::Acquire)
    }

    /// Acquires the writer lock. Returns `None` if the wait ends because the log directory is offline, or because the
    /// broker has dropped the replica after a disk failure (WRITER-2).
    pub(super) fn writer(&self) -> Option<MutexGuard<'_, ()>> {
        self.writer_while(|| true)
    }

    /// Like [`Self::writer`], but waits only while `is_wanted`.
    pub(super) fn writer_while(&self, is_wanted: impl Fn() -> bool) -> Option<MutexGuard<'_, ()>> {
        let mut place = self.writer.try_lock();
        if place.is_some() || !is_wanted() {
            return place;
        }
        let gate = self.gate();
        place = gate.occupy(|| {
            let place = self.writer.try_lock_for(WAIT_IN_PLACE);
            place.or_else(|| handed_over(|| self.writer.try_lock_for(PATIENCE)))
        });
        if place.is_none() {
            // From here on, this thread holds back only the appends to this log.
            let counts = [&self.long_waits, &gate.long_waits];
            for count in counts {
                count.fetch_add(1, Ordering::Relaxed);
            }
            handed_over(|| {
                while place.is_none() && !self.is_lost() && is_wanted() {
                    place = self.writer.try_lock_for(PATIENCE);
                }
            });
            for count in counts {
                count.fetch_sub(1, Ordering::Relaxed);
            }
        }
        place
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
        state: StateGuard<'a>,
        has_role: impl Fn(&State) -> bool,
    ) -> Result<Written<StateGuard<'a>>, NotWritten> {
        let (gate, health) = (self.gate(), self.health.load());
        let write = || {
            let began = Instant::now();
            let written = self.write_blocking(batches, now, state, has_role);
            health.note_slow(began.elapsed() > SLOW);
            written
        };
        // A few writers block their runtime thread, because `block_in_place` costs more than an ordinary write (WRITER-3).
        let written = if !health.is_slow()
            && let Some(_slot) = self.shared.write_slots.try_take()
        {
            write()
        } else {
            gate.occupy(|| handed_over(write))
        };
        gate.check_backlog(&health);
        written
    }

    fn write_blocking<'a>(
        &self,
        mut batches: &[Bytes],
        now: TimestampMs,
        mut state: StateGuard<'a>,
        has_role: impl Fn(&State) -> bool,
    ) -> Result<Written<StateGuard<'a>>, NotWritten> {
        // A full directory accepts no records, so that its remaining space is left for checkpoint files.
        if state.health.is_full() {
            return Err(NotWritten::Full);
        }
        if state.lowerings.pending().is_some() {
            // Whoever has truncated the log normally writes the checkpoint, but may have been cancelled.
            self.shared.checkpoint_soon(self.directory());
            return Err(NotWritten::AwaitsCheckpoint);
        }
        while let Some(pending) = (state.log_writer().begin_append(batches, now)).map_err(|it| self.not_written(it))? {
            batches = batches.get(pending.batch_count()..).unwrap_or_default();
            let written = state.unlocked(|| pending.write());
            if !has_role(&state) {
                let abandoned = state.log_writer().abandon_append(pending);
                return abandoned.map(|()| Written::Deposed).map_err(NotWritten::Failed);
            }
            let finished = state.log_writer().finish_append(pending, written);
            finished.map_err(|error| self.not_written(error))?;
            if batches.is_empty() && state.log.unindexed_from().is_none() {
                break;
            }
            // Others see these batches before the caller does, so a leader must know of them.
            let grown = state.on_log_grown().unwrap_or_default();
            state.unlocked(|| self.run(grown));
            state.log_writer().index_gaps().map_err(NotWritten::Failed)?;
            self.request_flush(state.sync_due());
            let acknowledged = state.on_synced();
            state.unlocked(|| self.run(acknowledged));
            if !has_role(&state) {
                return Ok(Written::Deposed);
            }
        }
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
