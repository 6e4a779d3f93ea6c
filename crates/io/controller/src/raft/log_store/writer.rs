//! Queues the disk operations in order. They run on a thread of their own, or on the calling task in the simulator.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout, timeout_at};

use super::disk::{Disk, Operation, sync_count};
use super::times::DiskTimes;
use crate::raft::{LogIo, QuorumConfig};

/// Interval between two attempts to write to a full disk.
const ROOM_PAUSE: Duration = Duration::from_millis(250);

/// Passes operations to the disk in order.
#[derive(Debug)]
pub(super) enum LogWriter {
    Inline(Arc<Mutex<Disk>>),
    Thread(Arc<Queue>),
}

#[derive(Debug, Default)]
pub(super) struct Queue {
    state: Mutex<QueueState>,
    changed: Condvar,
    /// As `changed`, for the task that stands in for the thread.
    changed_for_task: Notify,
}

#[derive(Default)]
struct QueueState {
    operations: VecDeque<Operation>,
    closed: bool,
}

impl std::fmt::Debug for QueueState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QueueState")
            .field("waiting", &self.operations.len())
            .field("closed", &self.closed)
            .finish()
    }
}

impl LogWriter {
    pub(super) fn start(config: &QuorumConfig, mut disk: Disk, times: Arc<DiskTimes>) -> io::Result<Self> {
        match (config.log_io, config.sync_time.clone()) {
            (LogIo::Inline, None) => Ok(Self::Inline(Arc::new(Mutex::new(disk)))),
            (LogIo::Inline, Some(sync_time)) => {
                let queue = Arc::new(Queue::default());
                tokio::spawn(run_slowly(Arc::clone(&queue), disk, times, sync_time));
                Ok(Self::Thread(queue))
            }
            (LogIo::Thread, _) => {
                let queue = Arc::new(Queue::default());
                let taken = Arc::clone(&queue);
                std::thread::Builder::new().name("raft-log".to_owned()).spawn(move || {
                    // All operations that were queued during the previous fsync form the next batch.
                    let mut has_room = true;
                    while let Some(batch) = taken.next_batch(has_room) {
                        if sync_count(&batch) > 0 {
                            times.batches.lock().start();
                        }
                        has_room = disk.run(batch);
                        times.batches.lock().stop();
                    }
                })?;
                Ok(Self::Thread(queue))
            }
        }
    }

    /// Queues operations in one step, so that no other operation comes between them.
    pub(super) fn submit(&self, operations: Vec<Operation>) {
        match self {
            Self::Inline(disk) => {
                if !disk.lock().run(operations) {
                    tokio::spawn(run_until_there_is_room(Arc::downgrade(disk)));
                }
            }
            Self::Thread(queue) => {
                queue.state.lock().operations.extend(operations);
                queue.wake();
            }
        }
    }
}

/// Retries the operations that wait for disk space, as the writer thread would. Several of these tasks may run for one
/// disk. After one succeeds, the others find nothing to do.
async fn run_until_there_is_room(disk: Weak<Mutex<Disk>>) {
    loop {
        tokio::time::sleep(ROOM_PAUSE).await;
        let Some(disk) = disk.upgrade() else { return };
        if disk.lock().run(Vec::new()) {
            return;
        }
    }
}

/// Stands in for the writer thread in virtual time. A change of `sync_time` also applies to the sync under way.
async fn run_slowly(
    queue: Arc<Queue>,
    mut disk: Disk,
    times: Arc<DiskTimes>,
    mut sync_time: watch::Receiver<Duration>,
) {
    while !queue.state.lock().closed {
        let batch = Vec::from_iter(queue.state.lock().operations.drain(..));
        for _ in 0..sync_count(&batch) {
            times.batches.lock().start();
            let began = Instant::now();
            loop {
                let ends = began + *sync_time.borrow_and_update();
                if ends <= Instant::now() || !matches!(timeout_at(ends, sync_time.changed()).await, Ok(Ok(()))) {
                    break;
                }
            }
            times.batches.lock().stop();
        }
        let pause = if disk.run(batch) { Duration::MAX } else { ROOM_PAUSE };
        let _ = timeout(pause, queue.changed_for_task.notified()).await;
    }
}

impl Queue {
    fn wake(&self) {
        self.changed.notify_one();
        self.changed_for_task.notify_one();
    }

    /// Waits for queued operations. On a full disk it may return an empty batch, so that the caller retries the write.
    fn next_batch(&self, has_room: bool) -> Option<Vec<Operation>> {
        let mut state = self.state.lock();
        while state.operations.is_empty() {
            if state.closed {
                return None;
            }
            if has_room {
                self.changed.wait(&mut state);
            } else if self.changed.wait_for(&mut state, ROOM_PAUSE).timed_out() {
                break;
            }
        }
        Some(state.operations.drain(..).collect())
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        if let Self::Thread(queue) = self {
            queue.state.lock().closed = true;
            queue.wake();
        }
    }
}
