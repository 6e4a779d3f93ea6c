//! Limits how many worker threads of the data plane's tokio runtime are active.
//!
//! tokio wakes another worker as soon as two tasks are ready. With few cores, that costs more time than it saves. With
//! one active worker instead of four, the brokers needed a fifth less CPU time per GB. The latency of a single record
//! was also a fifth lower.
//!
//! But one worker is too few for a large machine. A call to a stalled disk could also block the only worker (promise
//! DISK in docs/reference/promises.md). So the runtime starts the full number of workers, and this module suspends
//! those that aren't needed. A separate thread, the load monitor, measures the load every few milliseconds, and
//! suspends or resumes workers. `klamm.suspend.idle.threads.enable=false` keeps all workers active.
//!
//! * CREW-1: at least one worker is active.
//! * CREW-2: if the active workers are busy or blocked, suspended ones are resumed. That takes at most 0.1 s if the
//!   process is under load, and 0.4 s if it was idle.
//! * CREW-3: the active workers can run every task, including those that were queued on a suspended worker.

use std::io;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use rustix::time::{ClockId, clock_gettime};
use tokio::runtime::{Builder, Handle, RuntimeMetrics};
use tokio::sync::Notify;

/// The time between two load measurements while the process is busy. A measurement takes at most 50 µs.
const INTERVAL: Duration = Duration::from_millis(20);
/// The longest time between two measurements of an idle process.
const INTERVAL_IDLE: Duration = Duration::from_millis(320);
/// The process counts as idle while it uses less CPU than this fraction of one core.
const IDLE_CORES: f64 = 0.02;
/// Workers are resumed only after this many overloaded measurements in a row, so that short peaks have no effect.
const OVERLOADED_SAMPLES: u32 = 3;
/// More workers are needed if the active ones use more than this fraction of a core each.
const HIGH_LOAD: f64 = 0.75;
/// A worker can be suspended if the remaining ones would use less than this fraction of a core each.
const LOW_LOAD: f64 = 0.4;
/// The load must be low for this time before a worker is suspended.
const LOW_LOAD_TIME: Duration = Duration::from_secs(1);
/// The maximum number of attempts to suspend a worker thread, each time the load monitor asks for a suspension.
const ATTEMPTS: u32 = 32;

/// A measurement of the runtime's workers.
#[derive(Debug, Clone, Copy)]
struct Sample {
    /// The time since the previous measurement.
    elapsed: Duration,
    /// The CPU time that the process used since the previous measurement.
    cpu: Duration,
    /// The number of active workers.
    active: usize,
    /// The number of active workers that never waited for tasks since the previous measurement. Each was either blocked
    /// in a call or busy throughout.
    occupied: usize,
}

/// How to change the number of active worker threads after a load measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    None,
    /// Resume this number of workers.
    Resume(usize),
    /// Suspend one worker.
    Suspend,
}

/// Decides when to suspend and resume workers.
#[derive(Debug, Default)]
struct Policy {
    /// The number of measurements in a row with too few active workers.
    overloaded: u32,
    /// How long the load has been low enough for one worker fewer.
    low_load: Duration,
}

impl Policy {
    fn decide(&mut self, sample: Sample) -> Change {
        let cores = sample.cores();
        // A worker that was blocked or busy during the whole measurement isn't available, because it may stay blocked
        // for a long time.
        let available = sample.active.saturating_sub(sample.occupied);
        let is_overloaded = available == 0 || cores > HIGH_LOAD * available as f64;
        self.overloaded = if is_overloaded { self.overloaded + 1 } else { 0 };
        let is_low = available > 1 && cores < LOW_LOAD * (available - 1) as f64;
        self.low_load = if is_low {
            self.low_load + sample.elapsed
        } else {
            Duration::ZERO
        };
        if self.overloaded >= OVERLOADED_SAMPLES {
            self.overloaded = 0;
            return Change::Resume(sample.active);
        }
        if self.low_load >= LOW_LOAD_TIME {
            self.low_load = Duration::ZERO;
            return Change::Suspend;
        }
        Change::None
    }
}

impl Sample {
    fn cores(&self) -> f64 {
        self.cpu.as_secs_f64() / self.elapsed.as_secs_f64().max(1e-9)
    }

    fn is_idle(&self) -> bool {
        self.occupied == 0 && self.cores() < IDLE_CORES
    }
}

/// The state through which the load monitor suspends and resumes the runtime's worker threads.
#[derive(Debug)]
struct Workers {
    count: usize,
    metrics: RuntimeMetrics,
    /// Wakes one `suspend_on_request` task, which then suspends the worker thread that runs it.
    suspend: Notify,
    suspended: Mutex<Suspended>,
    resume: Condvar,
    observer: OnceLock<Thread>,
}

#[derive(Debug, Default)]
struct Suspended {
    count: usize,
    /// The number of suspended workers that are about to resume.
    resuming: usize,
    /// Whether a request to suspend one more worker is pending.
    is_requested: bool,
    /// Whether a worker was suspended since the last measurement.
    is_new: bool,
}

impl Workers {
    /// Waits for a request from the load monitor, and then suspends the worker thread that runs this task. Repeats
    /// forever.
    async fn suspend_on_request(self: Arc<Self>) {
        loop {
            self.suspend.notified().await;
            for _ in 0..ATTEMPTS {
                // tokio may have queued a task that only this worker can run, and suspending the worker would stall
                // that task. `block_in_place` makes the task available to the other workers (CREW-3).
                tokio::task::block_in_place(|| {});
                if is_worker() {
                    self.suspend_current();
                    break;
                }
                // After `block_in_place`, this thread may no longer be a worker. Blocking it would suspend no worker,
                // so try again.
                tokio::task::yield_now().await;
            }
        }
    }

    /// For each worker, how often it has parked or unparked. The count is odd while the worker is parked.
    fn park_counts(&self) -> Vec<u64> {
        (0..self.count)
            .map(|worker| self.metrics.worker_park_unpark_count(worker))
            .collect()
    }

    fn request_suspend(&self) {
        self.suspended.lock().is_requested = true;
        self.suspend.notify_one();
    }

    fn suspend_current(&self) {
        let mut suspended = self.suspended.lock();
        // Don't suspend the last active worker (CREW-1). Also don't suspend if the load monitor has withdrawn its
        // request.
        if suspended.count + 1 >= self.count || !std::mem::take(&mut suspended.is_requested) {
            return;
        }
        suspended.count += 1;
        suspended.is_new = true;
        if let Some(observer) = self.observer.get() {
            observer.unpark();
        }
        while suspended.resuming == 0 {
            self.resume.wait(&mut suspended);
        }
        suspended.resuming -= 1;
        suspended.count -= 1;
    }

    fn resume(&self, workers: usize) {
        let mut suspended = self.suspended.lock();
        suspended.is_requested = false;
        suspended.resuming = (suspended.resuming + workers).min(suspended.count);
        self.resume.notify_all();
    }

    fn active(&self) -> usize {
        let suspended = self.suspended.lock();
        self.count - (suspended.count - suspended.resuming)
    }
}

/// Whether the current thread is a worker of the runtime. Only a worker defers the wake-up of a task that yields.
fn is_worker() -> bool {
    struct IsWoken(AtomicBool);

    impl Wake for IsWoken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    let is_woken = Arc::new(IsWoken(AtomicBool::new(false)));
    let waker = Waker::from(Arc::clone(&is_woken));
    let _ = pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(&waker));
    !is_woken.0.load(Ordering::Relaxed)
}

/// A builder for the data plane's runtime.
pub(crate) fn builder(workers: usize) -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.enable_all().worker_threads(workers).thread_name("data");
    builder
}

/// Starts the thread that suspends and resumes this runtime's workers until the process exits.
///
/// # Errors
/// The thread can't be started.
pub(crate) fn watch(runtime: &Handle) -> io::Result<()> {
    start(runtime).map(drop)
}

fn start(runtime: &Handle) -> io::Result<Arc<Workers>> {
    let metrics = runtime.metrics();
    let workers = Arc::new(Workers {
        count: metrics.num_workers(),
        metrics,
        suspend: Notify::new(),
        suspended: Mutex::default(),
        resume: Condvar::new(),
        observer: OnceLock::new(),
    });
    for _ in 1..workers.count {
        runtime.spawn(Arc::clone(&workers).suspend_on_request());
    }
    let (runtime, observed) = (runtime.clone(), Arc::clone(&workers));
    let thread = thread::Builder::new()
        .name("data-threads".to_owned())
        .spawn(move || observe(&runtime, &observed))?;
    // `set` can't fail, because the load monitor's thread handle is stored only here.
    let _ = workers.observer.set(thread.thread().clone());
    Ok(workers)
}

fn observe(runtime: &Handle, workers: &Workers) {
    let mut policy = Policy::default();
    let (mut measured_at, mut cpu, mut before) = (Instant::now(), cpu_time(), workers.park_counts());
    let mut pause = INTERVAL;
    loop {
        thread::park_timeout(pause);
        if std::mem::take(&mut workers.suspended.lock().is_new) {
            // A worker was just suspended, and tasks may be left in its queue. Spawning an empty task wakes another
            // worker, which steals those tasks (CREW-3).
            runtime.spawn(async {});
            continue;
        }
        let (now, used, counts, active) = (Instant::now(), cpu_time(), workers.park_counts(), workers.active());
        let is_occupied = |(now, before): &(&u64, &u64)| now == before && now.is_multiple_of(2);
        let occupied = counts.iter().zip(&before).filter(is_occupied).count();
        let sample = Sample {
            elapsed: now - measured_at,
            cpu: used.saturating_sub(cpu),
            active,
            // Subtract the suspended workers. They never park, so the count above mistakes them for busy workers.
            occupied: occupied.saturating_sub(workers.count - active),
        };
        (measured_at, cpu, before) = (now, used, counts);
        if sample.occupied > 0 {
            // A blocked or busy worker may be the one that polls sockets and timers. Spawning an empty task wakes
            // another worker, which takes over the polling.
            runtime.spawn(async {});
        }
        let change = policy.decide(sample);
        if change != Change::None {
            tracing::debug!(?sample, ?change, "changing the number of active data threads");
        }
        match change {
            Change::None => {}
            Change::Resume(count) => workers.resume(count),
            Change::Suspend => workers.request_suspend(),
        }
        pause = if sample.is_idle() {
            (pause * 2).min(INTERVAL_IDLE)
        } else {
            INTERVAL
        };
    }
}

/// The CPU time of this process since its start.
pub(crate) fn cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default()
}

#[cfg(test)]
#[path = "data_threads_tests.rs"]
mod tests;
