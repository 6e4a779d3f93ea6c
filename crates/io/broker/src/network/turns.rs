//! Keeps the work on records from filling the runtime's queue of tasks.
//!
//! The runtime serves its ready tasks in order, and looks at sockets and timers only now and then. With hundreds of busy
//! connections, a heartbeat would wait for all of them at each of its steps. So work on records is timed. After each slice of
//! such work, a few tasks yield until the runtime has served all others. Further tasks wait in a line, where they aren't
//! ready. Each one that leaves the line wakes the next.
//!
//! No task holds a place while it works, so a stalled disk doesn't stop the line. Without load, the cost is one yield for
//! each slice. The simulation's clock stands still during work, so no slice ever ends there.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::apis::{Handled, Handling};

/// A slice has this much work for each of the runtime's threads.
const SLICE_NANOS: u64 = 250_000;
/// Only its own thread resumes a task that yields, and that thread may block on a disk. Any thread can fire a timer.
const YIELD_MAX: Duration = Duration::from_millis(100);

/// The line for work on records.
#[derive(Debug)]
pub(super) struct Turns {
    /// One place for each thread.
    front: Semaphore,
    slice_nanos: u64,
    spent_nanos: AtomicU64,
}

impl Turns {
    /// The line of the current runtime.
    pub(super) fn new() -> Arc<Self> {
        let threads = Handle::try_current().map_or(1, |runtime| runtime.metrics().num_workers());
        Arc::new(Self {
            front: Semaphore::new(threads),
            slice_nanos: SLICE_NANOS * threads as u64,
            spent_nanos: AtomicU64::new(0),
        })
    }

    /// Waits until the caller may do one step of work. The caller must keep polling, or it holds up the line.
    pub(super) async fn wait(&self) {
        let is_spent = || self.spent_nanos.load(Relaxed) >= self.slice_nanos;
        if is_spent() || self.front.available_permits() == 0 {
            let _place = self.front.acquire().await;
            if is_spent() {
                let _ = timeout(YIELD_MAX, tokio::task::yield_now()).await;
                self.spent_nanos.store(0, Relaxed);
            }
        }
    }

    /// Counts a step of work.
    pub(super) fn spend(&self, time: Duration) {
        self.spent_nanos.fetch_add(time.as_nanos() as u64, Relaxed);
    }

    /// Gives a handler a turn for each step but its first, for as long as it `needs_turn`.
    pub(super) fn pace(
        self: &Arc<Self>,
        work: Handling,
        needs_turn: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Handling {
        Box::pin(Arc::clone(self).run(work, needs_turn))
    }

    async fn run(self: Arc<Self>, mut work: Handling, needs_turn: impl Fn() -> bool) -> Handled {
        let mut began: Option<Instant> = None;
        loop {
            let mut has_stepped = false;
            let step = poll_fn(|context| {
                if std::mem::replace(&mut has_stepped, true) {
                    return Poll::Ready(None);
                }
                let polled = work.as_mut().poll(context);
                if let Some(began) = began {
                    self.spend(began.elapsed());
                }
                polled.map(Some)
            });
            if let Some(handled) = step.await {
                return handled;
            }
            if !needs_turn() {
                return work.await;
            }
            self.wait().await;
            began = Some(Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use tokio::task::{JoinSet, yield_now};

    use super::*;

    #[tokio::test]
    async fn other_tasks_pass_hundreds_of_busy_ones_which_take_turns() {
        let (turns, steps, mut busy) = (Turns::new(), Arc::new(Mutex::new(Vec::new())), JoinSet::new());
        for task in 0..300 {
            let (turns, steps) = (Arc::clone(&turns), Arc::clone(&steps));
            busy.spawn(async move {
                for _ in 0..5 {
                    turns.wait().await;
                    steps.lock().push(task);
                    turns.spend(Duration::from_millis(1));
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
