//! The pool for work that blocks on the disk. In the simulator the work runs on the calling task.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};

use tokio::sync::{Semaphore, watch};

use crate::logs::RecoveryThreads;

/// Maximum blocking jobs that a pool runs at the same time. More concurrent jobs wouldn't make a disk faster.
const POOL_JOBS: usize = 16;
/// Copying and checking this many bytes takes about as long as a small request.
const TURN_BYTES: usize = 256 << 10;

/// The cores that this process may use.
pub(crate) static CORES: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));

/// Runs work that blocks on the disk, so that it doesn't stall the async runtime.
#[derive(Debug, Clone)]
pub enum BlockingPool {
    /// Runs the work on threads of the runtime's blocking pool.
    Threads(Threads),
    /// Runs the work on the calling task, for tests.
    Inline,
    /// Runs the work on the calling task, once the flag is true. The simulator clears the flag to stall the disk.
    Gated(watch::Receiver<bool>),
}

/// A handle to a bounded pool of threads.
#[derive(Debug, Clone)]
pub struct Threads {
    permits: Arc<Semaphore>,
    /// The jobs of this handle and its clones that run or wait for a permit.
    unfinished: Arc<AtomicUsize>,
}

/// Counts a job while it lives.
struct Unfinished(Arc<AtomicUsize>);

impl Unfinished {
    fn new(count: &Arc<AtomicUsize>) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(count))
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl BlockingPool {
    /// A bounded pool of threads.
    #[must_use]
    pub fn threads() -> Self {
        Self::Threads(Threads {
            permits: Arc::new(Semaphore::new(POOL_JOBS)),
            unfinished: Arc::default(),
        })
    }

    /// A handle to this same pool, with its own count of unfinished jobs.
    pub(crate) fn counted_apart(&self) -> Self {
        let mut handle = self.clone();
        if let Self::Threads(threads) = &mut handle {
            threads.unfinished = Arc::default();
        }
        handle
    }

    /// Creates a separate pool of the same kind. Its jobs don't count against this pool's limit.
    #[must_use]
    pub fn another(&self) -> Self {
        match self {
            Self::Threads(_) => Self::threads(),
            Self::Inline | Self::Gated(_) => self.clone(),
        }
    }

    /// How many threads open and close logs: `per_directory` for each data directory. A pool without threads uses only
    /// the calling thread.
    pub fn recovery_threads(&self, per_directory: usize) -> RecoveryThreads {
        match self {
            Self::Threads(_) => RecoveryThreads::PerDirectory(per_directory),
            Self::Inline | Self::Gated(_) => RecoveryThreads::Caller,
        }
    }

    /// The cores that the broker can use. A pool without threads has one, so a simulation is the same on every machine.
    pub(crate) fn cores(&self) -> usize {
        match self {
            Self::Threads(_) => *CORES,
            Self::Inline | Self::Gated(_) => 1,
        }
    }

    pub(crate) fn has_threads(&self) -> bool {
        matches!(self, Self::Threads(_))
    }

    /// The number of jobs that run on threads now.
    pub(crate) fn running(&self) -> usize {
        match self {
            Self::Threads(threads) => POOL_JOBS - threads.permits.available_permits(),
            Self::Inline | Self::Gated(_) => 0,
        }
    }

    /// Whether a job of this handle runs on a thread, or waits for one.
    pub(crate) fn has_unfinished_jobs(&self) -> bool {
        matches!(self, Self::Threads(threads) if threads.unfinished.load(Ordering::Relaxed) > 0)
    }

    /// Runs `work`. Returns `None` if it panicked or the runtime is shutting down.
    pub async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        match self {
            Self::Inline => Some(work()),
            Self::Gated(gate) => {
                gate.clone().wait_for(|open| *open).await.ok()?;
                Some(work())
            }
            Self::Threads(threads) => {
                let unfinished = Unfinished::new(&threads.unfinished);
                // The thread keeps the permit, because it stays blocked if the caller gives up.
                let permit = Arc::clone(&threads.permits).acquire_owned().await.ok()?;
                let job = move || {
                    let _held = (permit, unfinished);
                    work()
                };
                tokio::task::spawn_blocking(job).await.ok()
            }
        }
    }
}

/// Lets other tasks run if the caller has just copied many bytes on its thread. The runtime often has one active thread,
/// and doesn't count this work. A reader of old records would otherwise hold it for megabytes.
pub(crate) async fn yield_after(bytes: usize) {
    if bytes >= TURN_BYTES {
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_blocked_job_counts_although_its_caller_has_given_up() {
        let (pool, (_end, ended)) = (BlockingPool::threads(), std::sync::mpsc::channel::<()>());
        assert!(pool.run(move || ended.recv()).now_or_never().is_none());
        assert_eq!(pool.running(), 1);
    }
}
