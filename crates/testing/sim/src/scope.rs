//! The tokio runtime of one simulated process. It is single-threaded and seeded, and its timer ignores real time.
//!
//! Each process has its own runtime, because a kill must cancel all of the process's tasks at once. Dropping the
//! runtime does that, also for the tasks that the node starts with `tokio::spawn`. The runtimes take turns on one
//! thread, each for a slice of virtual time. A message takes at least one slice, so none arrives before its send time
//! on the receiver's clock (conservative lookahead).

use std::io;

use tokio::runtime::{Builder, Handle, RngSeed, Runtime};

use crate::clock::SimClock;

/// A process's tokio runtime and its simulated clock.
#[derive(Debug)]
pub(crate) struct Scope {
    runtime: Runtime,
    clock: SimClock,
}

impl Scope {
    /// Starts a runtime at `now_ms`. Its wall clock is wrong by `skew_ms`.
    pub(crate) fn start(seed: u64, now_ms: u64, skew_ms: i64) -> io::Result<Self> {
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()))
            .build()?;
        let clock = {
            let _inside = runtime.enter();
            SimClock::new(now_ms, skew_ms)
        };
        Ok(Self { runtime, clock })
    }

    pub(crate) fn handle(&self) -> Handle {
        self.runtime.handle().clone()
    }

    pub(crate) fn clock(&self) -> &SimClock {
        &self.clock
    }

    /// Runs the tasks until `at_ms`.
    pub(crate) fn run_until(&self, at_ms: u64) {
        let clock = self.clock.clone();
        self.runtime.block_on(async move { clock.sleep_until(at_ms).await });
    }

    /// Advances the clock to `at_ms` in one jump, as for a process that resumes after SIGSTOP. All timers that were due
    /// in between fire late. Returns the skipped time in milliseconds.
    pub(crate) fn jump_to(&self, at_ms: u64) -> u64 {
        let clock = self.clock.clone();
        self.runtime.block_on(async move {
            let behind = at_ms.saturating_sub(clock.now_ms());
            tokio::time::advance(std::time::Duration::from_millis(behind)).await;
            behind
        })
    }

    /// Runs `look` inside this runtime, so that it reads this runtime's clock.
    pub(crate) fn inside<T>(&self, look: impl FnOnce() -> T) -> T {
        let _inside = self.runtime.enter();
        look()
    }
}
