//! Runs the checks of produced batches that take too long for the async worker.
//!
//! Requests take turns on a bounded number of threads, in the order of their arrival. Long checks have threads of
//! their own, so that an ordinary request never waits for one.

use std::collections::VecDeque;
use std::sync::Arc;
use std::thread::available_parallelism;

use config::MemoryConfig;
use records::{BatchError, Decoders};
use replicas::BlockingPool;
use rpc::Permits;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Semaphore, oneshot};

use super::produce_checks::{BatchCheck, Budget, Checked, Place, Progress};

const LIGHT_THREADS_MAX: usize = 32;
const SCHEMA_THREADS_MAX: usize = 8;
/// Writing a batch of this size takes some milliseconds.
const LARGE_APPEND_BYTES: usize = 4 << 20;

/// The unfinished checks of one request, in its order.
#[derive(Debug)]
pub(super) struct CheckQueue {
    pub(super) waiting: VecDeque<BatchCheck>,
    /// The results of the checks that have left `waiting`.
    pub(super) done: Vec<Result<Checked, BatchError>>,
    pub(super) budget: Budget,
    pub(super) decoders: Decoders,
}

impl CheckQueue {
    fn take_turn(mut self, place: Place) -> Self {
        self.budget.begin_turn(place);
        while let Some(check) = self.waiting.pop_front() {
            match check.advance(&mut self.budget, &self.decoders) {
                Progress::Done(result) => self.done.push(result),
                Progress::Unfinished(check) => {
                    self.waiting.push_front(*check);
                    break;
                }
            }
            if place == Place::Heavy {
                break;
            }
        }
        self
    }
}

/// A broker's threads for checks.
#[derive(Debug)]
pub(crate) struct CheckThreads {
    light: Permits,
    /// These threads use at most half of the cores.
    pub(super) heavy: Permits,
    /// The threads that read records by their schemas. Topics without that check never wait for them.
    schemas: Permits,
}

impl CheckThreads {
    pub(crate) fn new(memory: &MemoryConfig) -> Self {
        let threads = Self {
            light: Permits::new(0),
            heavy: Permits::new(0),
            schemas: Permits::new(0),
        };
        threads.resize(memory);
        threads
    }

    pub(crate) fn resize(&self, memory: &MemoryConfig) {
        let (cores, decoders) = (available_parallelism().map_or(1, usize::from), memory.decoders());
        self.light.resize(cores.clamp(2, LIGHT_THREADS_MAX).min(decoders));
        self.heavy.resize((cores / 2).clamp(1, decoders));
        self.schemas
            .resize((cores / 2).clamp(1, SCHEMA_THREADS_MAX).min(decoders));
    }

    /// Finishes at least the first check of `queue`. Without threads in `pool`, as in the simulation, the checks run on
    /// the calling task. Returns `None` if a check panicked or the runtime is shutting down.
    pub(super) async fn advance(&self, pool: &BlockingPool, queue: CheckQueue) -> Option<CheckQueue> {
        let queue = turn(pool, &self.light, move || queue.take_turn(Place::Light)).await?;
        if queue.done.is_empty() {
            return turn(pool, &self.heavy, move || queue.take_turn(Place::Heavy)).await;
        }
        Some(queue)
    }

    /// Runs one turn of a check against schemas. Returns `None` like [`Self::advance`].
    pub(super) async fn inspect<T: Send + 'static>(
        &self,
        pool: &BlockingPool,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        turn(pool, &self.schemas, work).await
    }
}

async fn turn<T: Send + 'static>(
    pool: &BlockingPool,
    threads: &Arc<Semaphore>,
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    if !matches!(pool, BlockingPool::Threads(_)) {
        tokio::task::yield_now().await;
        return Some(work());
    }
    let (mut reply, replied) = oneshot::channel();
    let run = move |reply: oneshot::Sender<T>, permit| {
        tokio::task::spawn_blocking(move || {
            let _ = reply.send(work());
            drop(permit);
        })
    };
    match Arc::clone(threads).try_acquire_owned() {
        Ok(permit) => drop(run(reply, permit)),
        // A task of its own waits for the thread. A request that waits for its turn on the CPU isn't polled, and
        // would otherwise keep the thread's permit unused.
        Err(_) => {
            let free = Arc::clone(threads).acquire_owned();
            tokio::spawn(async move {
                let permit = tokio::select! {
                    permit = free => permit.ok(),
                    () = reply.closed() => None,
                };
                if let Some(permit) = permit {
                    drop(run(reply, permit));
                }
            });
        }
    }
    replied.await.ok()
}

/// Runs the append of a batch of `size_bytes`. For a large batch, another thread first takes over the async worker's
/// other tasks.
pub(super) fn making_way<T>(size_bytes: usize, append: impl FnOnce() -> T) -> T {
    if size_bytes >= LARGE_APPEND_BYTES && Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        return tokio::task::block_in_place(append);
    }
    append()
}

#[cfg(test)]
#[path = "check_threads_tests.rs"]
mod tests;
