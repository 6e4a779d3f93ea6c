//! The pool for work that blocks on the disk. In the simulator the work runs on the calling task.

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
    Threads(Arc<Semaphore>),
    /// Runs the work on the calling task, for tests.
    Inline,
    /// Runs the work on the calling task, once the flag is true. The simulator clears the flag to stall the disk.
    Gated(watch::Receiver<bool>),
}

impl BlockingPool {
    /// A bounded pool of threads.
    #[must_use]
    pub fn threads() -> Self {
        Self::Threads(Arc::new(Semaphore::new(POOL_JOBS)))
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
            Self::Threads(jobs) => POOL_JOBS - jobs.available_permits(),
            Self::Inline | Self::Gated(_) => 0,
        }
    }

    /// Runs `work`. Returns `None` if it panicked or the runtime is shutting down.
    pub async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        match self {
            Self::Inline => Some(work()),
            Self::Gated(gate) => {
                gate.clone().wait_for(|open| *open).await.ok()?;
                Some(work())
            }
            Self::Threads(jobs) => {
                // The thread keeps the permit, because it stays blocked if the caller gives up.
                let permit = Arc::clone(jobs).acquire_owned().await.ok()?;
                let job = move || {
                    let _permit = permit;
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
