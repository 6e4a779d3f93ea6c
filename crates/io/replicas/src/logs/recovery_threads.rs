//! The threads that open logs at startup and close them at shutdown (`num.recovery.threads.per.data.dir`).

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use parking_lot::Mutex;

const MANY_LOGS: usize = 1_000;
const THREADS_FOR_MANY: usize = 16;

/// How many threads work on the logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecoveryThreads {
    /// Only the calling thread, which handles one log at a time. The simulator needs this to be deterministic.
    Caller,
    /// This number of threads for each data directory.
    PerDirectory(usize),
}

impl RecoveryThreads {
    /// How many directories are processed at a time.
    pub(crate) fn directories(self, directories: usize) -> usize {
        match self {
            Self::Caller => 1,
            Self::PerDirectory(_) => directories,
        }
    }

    /// How many of a directory's `logs` a start opens at a time. Many small logs mostly wait for the disk, so they get more threads,
    /// unless the setting asks for one.
    pub(crate) fn at_start(self, logs: usize) -> usize {
        match self.logs() {
            threads @ 2.. if logs >= MANY_LOGS => threads.max(THREADS_FOR_MANY),
            threads => threads,
        }
    }

    /// How many logs of one directory are processed at a time.
    pub(crate) fn logs(self) -> usize {
        match self {
            Self::Caller => 1,
            Self::PerDirectory(count) => count,
        }
    }
}

/// Runs `work` on every item, on up to `threads` threads including the calling one. Returns the results in the order of
/// the items. After an error, no further item is started.
///
/// # Errors
/// The error of the first failed item in `items`.
pub(crate) fn on_threads<I: Sync, T: Send, E: Send>(
    threads: usize,
    items: &[I],
    work: impl Fn(&I) -> Result<T, E> + Sync,
) -> Result<Vec<T>, E> {
    let (next, failed) = (AtomicUsize::new(0), AtomicBool::new(false));
    let done = Mutex::new(Vec::with_capacity(items.len()));
    let run = || {
        while !failed.load(Ordering::Relaxed) {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let Some(item) = items.get(at) else { return };
            let result = work(item);
            if result.is_err() {
                failed.store(true, Ordering::Relaxed);
            }
            done.lock().push((at, result));
        }
    };
    thread::scope(|scope| {
        for _ in 1..threads.min(items.len()) {
            // If a thread can't be spawned, the other threads process its items.
            let _ = thread::Builder::new()
                .name("recovery".to_owned())
                .spawn_scoped(scope, run);
        }
        run();
    });
    let mut done = done.into_inner();
    done.sort_unstable_by_key(|(at, _)| *at);
    done.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_the_order_and_an_error_ends_the_work() {
        let items: Vec<u32> = (0..100).collect();
        for threads in [0, 1, 3, 200] {
            let doubled = on_threads(threads, &items, |item| Ok::<_, u32>(item * 2));
            assert_eq!(doubled.unwrap(), items.iter().map(|item| item * 2).collect::<Vec<_>>());
            let begun = AtomicUsize::new(0);
            let refused = on_threads(threads, &items, |item| {
                begun.fetch_add(1, Ordering::Relaxed);
                if *item == 0 { Err(*item) } else { Ok(()) }
            });
            assert_eq!(refused, Err(0));
            assert!(threads > 1 || begun.into_inner() == 1);
        }
    }
}
