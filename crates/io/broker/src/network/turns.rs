//! Keeps the work on records from filling the runtime's queue of tasks.
//!
//! The runtime serves its ready tasks in order, and looks at sockets and timers only now and then. With hundreds of busy
//! connections, a heartbeat would wait for all of them at each of its steps. So work on records is timed. After each slice of
//! such work, a few tasks yield until the runtime has served all others. Further tasks wait in a line, where they aren't
//! ready. Each one that leaves the line wakes the next.
//!
//! No task holds a place while it works, so a stalled disk doesn't stop the line. Without load, the cost is one yield for
//! each slice. The simulation's clock stands still during work, so no slice ever ends there.
//!
//! A write that waits for the CPU looks like one to a slow disk, and its thread is replaced (WRITER-3). The new threads would
//! take all waiting requests out of the line, only to find the disk's threads taken. So while the node is short of CPU, the
//! front of the line also waits until fewer steps run than there are cores.
//!
//! An ordinary step writes nothing that other threads read. Each thread adds its time to the slice in parts, and the running
//! steps are counted only while the node is short of CPU.

use std::cell::Cell;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::task::Poll;
use std::time::Duration;

use crossbeam_utils::CachePadded;
use rpc::Delays;
use rustix::time::{ClockId, clock_gettime};
use thread_local::ThreadLocal;
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::fair_line::FairLine;
use crate::apis::{Handled, Handling};
use crate::clients::ClientConnection;

/// A slice has this much work for each of the runtime's threads.
const SLICE_NANOS: u64 = 250_000;
/// Only its own thread resumes a task that yields, and that thread may block on a disk. Any thread can fire a timer.
const YIELD_MAX: Duration = Duration::from_millis(100);
/// If no step ends in this time, plus the node's slack, the running ones are taken to wait for a disk.
const STEP_MAX: Duration = Duration::from_millis(200);
/// A thread asks at this interval whether the node is short of CPU, because the question takes a lock.
const SHORTAGE_CHECK: Duration = Duration::from_millis(5);

/// The line for work on records.
#[derive(Debug)]
pub(super) struct Turns {
    /// Its front has one place for each thread.
    line: Arc<FairLine>,
    slice_nanos: u64,
    spent_nanos: CachePadded<AtomicU64>,
    /// Whether `spent_nanos` has reached a slice. Every step reads it, and it changes only twice in a slice.
    is_spent: AtomicBool,
    threads: ThreadLocal<CachePadded<ThreadState>>,
    /// The cost of the last measured step. A new connection starts with it, so that reconnecting brings no advantage.
    usual_nanos: CachePadded<AtomicU64>,
    delays: Delays,
    cores: usize,
    /// The running steps that began while the node was short of CPU.
    running: AtomicUsize,
    step_ended: Notify,
}

#[derive(Debug, Default)]
struct ThreadState {
    /// The thread's work that isn't added to the slice yet.
    spent_nanos: Cell<u64>,
    is_short_of_cpu: Cell<bool>,
    next_check: Cell<Option<Instant>>,
}

/// One step of work, which doesn't await anything. It is counted when it is dropped.
pub(super) struct Turn<'a> {
    turns: &'a Turns,
    client: &'a ClientConnection,
    began: Instant,
    /// The thread's CPU time. Reading it takes a system call, so it is set only while others wait.
    began_cpu: Option<Duration>,
    /// Whether it is one of [`Turns::running`].
    is_running: bool,
}

impl Turns {
    /// The line of the current runtime.
    pub(super) fn new(delays: Delays) -> Arc<Self> {
        let threads = Handle::try_current().map_or(1, |runtime| runtime.metrics().num_workers());
        Arc::new(Self {
            line: FairLine::new(threads),
            slice_nanos: SLICE_NANOS * threads as u64,
            spent_nanos: CachePadded::default(),
            is_spent: AtomicBool::new(false),
            threads: ThreadLocal::new(),
            usual_nanos: CachePadded::default(),
            delays,
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            running: AtomicUsize::new(0),
            step_ended: Notify::new(),
        })
    }

    /// Waits until the client may do one step of work. The caller must keep polling, or it holds up the line.
    pub(super) async fn wait<'a>(&'a self, client: &'a ClientConnection) -> Turn<'a> {
        let is_spent = || self.is_spent.load(Relaxed);
        let has_line = self.has_line();
        if has_line || is_spent() || self.lacks_core() {
            let cost = match client.step_nanos.load(Relaxed) {
                0 => self.usual_nanos.load(Relaxed),
                own => own,
            };
            let _place = self.line.enter(cost).await;
            if is_spent() {
                let _ = timeout(YIELD_MAX, tokio::task::yield_now()).await;
                self.spent_nanos.store(0, Relaxed);
                self.is_spent.store(false, Relaxed);
            }
            while self.lacks_core() {
                let ended = timeout(STEP_MAX + self.delays.own_slack(), self.step_ended.notified());
                if ended.await.is_err() {
                    self.running.store(0, Relaxed);
                }
            }
        }
        let began = Instant::now();
        let is_running = self.is_short_of_cpu(began);
        if is_running {
            self.running.fetch_add(1, Relaxed);
        }
        Turn {
            turns: self,
            client,
            began,
            began_cpu: has_line.then(thread_cpu_time),
            is_running,
        }
    }

    /// Whether a new request would wait behind others.
    pub(super) fn has_line(&self) -> bool {
        self.line.is_full()
    }

    fn lacks_core(&self) -> bool {
        self.running.load(Relaxed) >= self.cores && self.is_short_of_cpu(Instant::now())
    }

    fn is_short_of_cpu(&self, now: Instant) -> bool {
        let thread = self.threads.get_or_default();
        if thread.next_check.get().is_none_or(|due| due <= now) {
            thread.next_check.set(Some(now + SHORTAGE_CHECK));
            thread.is_short_of_cpu.set(!self.delays.control_delay().is_zero());
        }
        thread.is_short_of_cpu.get()
    }

    /// Counts a step's time towards the slice.
    fn spend(&self, nanos: u64) {
        let own = &self.threads.get_or_default().spent_nanos;
        own.set(own.get() + nanos);
        if own.get() >= SLICE_NANOS {
            let part = own.take();
            if self.spent_nanos.fetch_add(part, Relaxed) + part >= self.slice_nanos {
                self.is_spent.store(true, Relaxed);
            }
        }
    }

    /// Gives a handler a turn for each step but its first, for as long as it `needs_turn`.
    pub(super) fn pace(
        self: &Arc<Self>,
        mut work: Handling,
        client: &Arc<ClientConnection>,
        needs_turn: fn(&ClientConnection) -> bool,
    ) -> Handling {
        let (turns, client) = (Arc::clone(self), Arc::clone(client));
        Box::pin(async move {
            let mut turn = None;
            loop {
                if let Some(handled) = step(&mut work, turn).await {
                    return handled;
                }
                if !needs_turn(&client) {
                    return work.await;
                }
                turn = Some(turns.wait(&client).await);
            }
        })
    }
}

/// Polls `work` once, which ends the turn. Returns `None` when the task is woken for the next step.
pub(super) async fn step(work: &mut Handling, mut turn: Option<Turn<'_>>) -> Option<Handled> {
    let mut has_stepped = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_stepped, true) {
            return Poll::Ready(None);
        }
        let _turn = turn.take();
        work.as_mut().poll(context).map(Some)
    })
    .await
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let turns = self.turns;
        turns.spend(self.began.elapsed().as_nanos() as u64);
        if let Some(began) = self.began_cpu {
            let cost = thread_cpu_time().saturating_sub(began).as_nanos() as u64;
            self.client.step_nanos.store(cost, Relaxed);
            turns.usual_nanos.store(cost, Relaxed);
        }
        if self.is_running {
            let _ = turns.running.try_update(Relaxed, Relaxed, |steps| steps.checked_sub(1));
            turns.step_ended.notify_one();
        }
    }
}

fn thread_cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use tokio::task::{JoinSet, yield_now};

    use super::*;

    fn client() -> ClientConnection {
        ClientConnection::new("PLAINTEXT", ([192, 0, 2, 1], 40_000).into(), 0)
    }

    #[tokio::test(start_paused = true)]
    async fn a_starved_node_runs_one_step_on_each_core_unless_they_hang() {
        let (delays, client) = (Delays::default(), client());
        let (turns, mut running) = (Turns::new(delays.clone()), Vec::new());
        tokio::spawn(delays.measure(rpc::Plane::Control));
        for _ in 0..4 {
            yield_now().await;
            tokio::time::advance(Duration::from_millis(400)).await;
        }
        let began = Instant::now();
        for _ in 0..turns.cores {
            running.push(turns.wait(&client).await);
        }
        let mut next = Box::pin(turns.wait(&client));
        assert!(futures::poll!(&mut next).is_pending());
        running.pop();
        running.push(next.await);
        assert!(began.elapsed().is_zero());
        running.push(turns.wait(&client).await);
        assert!(began.elapsed() >= STEP_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn short_steps_of_a_healthy_node_change_the_shared_state_only_when_they_fill_a_slice() {
        let (turns, client) = (Turns::new(Delays::default()), client());
        for _ in 0..5 {
            assert_eq!(turns.spent_nanos.load(Relaxed), 0);
            let mut turn = turns.wait(&client).await;
            assert_eq!(turns.running.load(Relaxed), 0);
            turn.began -= Duration::from_nanos(SLICE_NANOS / 5);
        }
        assert!(turns.is_spent.load(Relaxed));
        drop(turns.wait(&client).await);
        assert!(!turns.is_spent.load(Relaxed));
    }

    #[tokio::test]
    async fn other_tasks_pass_hundreds_of_busy_ones_which_take_turns() {
        let (turns, steps, mut busy) = (
            Turns::new(Delays::default()),
            Arc::new(Mutex::new(Vec::new())),
            JoinSet::new(),
        );
        for task in 0..300 {
            let (turns, steps) = (Arc::clone(&turns), Arc::clone(&steps));
            busy.spawn(async move {
                let client = client();
                for _ in 0..5 {
                    let mut turn = turns.wait(&client).await;
                    steps.lock().push(task);
                    // All steps cost the same, and each ends a slice.
                    turn.began_cpu = None;
                    turn.began -= Duration::from_millis(1);
                }
            });
        }
        let seen = Arc::clone(&steps);
        let other = tokio::spawn(async move {
            for _ in 0..10 {
                yield_now().await;
            }
            seen.lock().len()
        });
        assert!(other.await.unwrap() < 30);
        busy.join_all().await;
        assert!((0..300).all(|task| steps.lock()[..310].contains(&task)));
    }
}
