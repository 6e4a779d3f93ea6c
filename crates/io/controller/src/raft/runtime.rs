//! The async runtime for openraft: tokio, with random numbers that the simulator can seed.
//!
//! openraft uses random numbers only for election timeouts. It gets them from a static function, so the seed is
//! thread-local. That is enough because the simulator has a single thread.

use std::cell::Cell;
use std::convert::Infallible;
use std::time::Duration;

use openraft::{AsyncRuntime, OptionalSend};
use openraft_rt_tokio::TokioRuntime;
use rand::TryRng;
use tokio::runtime::{Builder, Handle, Runtime, RuntimeFlavor};

use super::RaftThreads;

/// Number of worker threads of Raft's runtime. With more than one, each message would cause wake-ups between threads.
/// Blocking work runs on other threads.
const THREADS: usize = 1;
/// Number of threads for blocking or long work, such as snapshots.
const BLOCKING_THREADS: usize = 8;

/// The runtime of Raft, sessions and probes. It is shut down in the background, because it may be dropped in an async
/// task: with the last clone of the quorum, or with a start that a stop signal has cancelled.
#[derive(Debug)]
pub struct ControlRuntime {
    own: Option<Runtime>,
    handle: Handle,
}

impl ControlRuntime {
    /// Starts a runtime whose threads have this name, or takes the current one.
    ///
    /// # Errors
    /// The thread can't be started.
    pub fn start(threads: RaftThreads, name: &str) -> std::io::Result<Self> {
        let own = match threads {
            RaftThreads::Current => None,
            RaftThreads::Own => Some(
                Builder::new_multi_thread()
                    .worker_threads(THREADS)
                    .max_blocking_threads(BLOCKING_THREADS)
                    .thread_name(name)
                    .enable_all()
                    .build()?,
            ),
        };
        let handle = own.as_ref().map_or_else(Handle::current, |own| own.handle().clone());
        Ok(Self { own, handle })
    }

    /// Spawns tasks on the runtime.
    #[must_use]
    pub fn handle(&self) -> &Handle {
        &self.handle
    }
}

impl Drop for ControlRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.own.take() {
            runtime.shutdown_background();
        }
    }
}

thread_local! {
    static SEED: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Seeds the election timeouts of all quorum members on this thread. `None` switches back to the operating system's
/// randomness. The simulator calls it once for each run.
pub fn seed_randomness(seed: Option<u64>) {
    SEED.set(seed);
}

/// Random numbers from this thread's seed, or from the operating system.
#[derive(Debug)]
pub(super) struct RaftRandom;

impl RaftRandom {
    /// A number from 0 to 1.
    pub(super) fn fraction() -> f64 {
        f64::from((Self::next() >> 32) as u32) / f64::from(u32::MAX)
    }

    fn next() -> u64 {
        match SEED.get() {
            Some(seed) => {
                // SplitMix64, because its state is a single number and any seed works.
                let state = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
                SEED.set(Some(state));
                let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
                let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
                mixed ^ (mixed >> 31)
            }
            None => rand::Rng::next_u64(&mut rand::rng()),
        }
    }
}

impl TryRng for RaftRandom {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((Self::next() >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(Self::next())
    }

    fn try_fill_bytes(&mut self, destination: &mut [u8]) -> Result<(), Infallible> {
        for chunk in destination.chunks_mut(8) {
            let bytes = Self::next().to_le_bytes();
            chunk.iter_mut().zip(bytes).for_each(|(to, from)| *to = from);
        }
        Ok(())
    }
}

/// Runs blocking or long work. Other tasks of this thread, especially heartbeats, move to another thread meanwhile.
pub(crate) fn run_blocking<T>(work: impl FnOnce() -> T) -> T {
    let threads = Handle::try_current().is_ok_and(|handle| handle.runtime_flavor() == RuntimeFlavor::MultiThread);
    if threads {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

/// Work on this many metadata records takes about a millisecond. Less isn't worth a change of threads.
const MANY_RECORDS: usize = 1_000;

/// Runs work whose time grows with `records`. Long work runs as in [`run_blocking`].
pub(crate) fn run_for_records<T>(records: usize, work: impl FnOnce() -> T) -> T {
    if records < MANY_RECORDS {
        work()
    } else {
        run_blocking(work)
    }
}

/// openraft's tokio runtime, but with random numbers from [`RaftRandom`].
#[derive(Debug)]
pub(super) struct RaftRuntime(TokioRuntime);

impl AsyncRuntime for RaftRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = RaftRandom;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        TokioRuntime::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Self::Instant, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        RaftRandom
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        self.0.block_on(future)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_seed_gives_one_sequence() {
        let draw = || (0..4).map(|_| RaftRandom::next()).collect::<Vec<_>>();
        seed_randomness(Some(7));
        let first = draw();
        seed_randomness(Some(7));
        assert_eq!(draw(), first);
        seed_randomness(None);
        assert_ne!(draw(), first);
    }
}
