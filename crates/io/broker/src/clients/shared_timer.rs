//! One timer for the deadlines of all requests of a connection.
//!
//! The runtime keeps its timers under one lock, and a timeout takes that lock when it begins and when it ends. Most waits end
//! long before their deadline, and each deadline is later than the one before. So this timer stays set after a wait, and is
//! changed only if it has fired or would be too late. When it fires, each waiter checks its own deadline.
//!
//! A connection with few requests uses ordinary timeouts. This timer would fire for each of them, and wake an idle thread.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, Sleep, sleep_until, timeout_at};

/// A wait uses the shared timer if its deadline is less than this after that of the wait before.
const FREQUENT: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub(crate) struct SharedTimer {
    sleep: Mutex<Option<Pin<Box<Sleep>>>>,
    waiters: Arc<Waiters>,
    last_deadline: Mutex<Option<Instant>>,
}

#[derive(Debug, Default)]
struct Waiters(Notify);

impl Wake for Waiters {
    fn wake(self: Arc<Self>) {
        self.0.notify_waiters();
    }
}

impl SharedTimer {
    /// The result of `work`, or `None` if it isn't ready at the deadline.
    pub(crate) async fn timeout_at<T>(&self, deadline: Instant, work: impl Future<Output = T>) -> Option<T> {
        let last = self.last_deadline.lock().replace(deadline);
        if last.is_none_or(|last| deadline >= last + FREQUENT) {
            return timeout_at(deadline, work).await.ok();
        }
        tokio::select! {
            biased;
            done = work => Some(done),
            () = self.sleep_until(deadline) => None,
        }
    }

    async fn sleep_until(&self, deadline: Instant) {
        loop {
            let fired = self.waiters.0.notified();
            if Instant::now() >= deadline {
                return;
            }
            if self.set(deadline) {
                fired.await;
            }
        }
    }

    /// Makes the timer fire by `deadline`. Returns false if it has just fired.
    fn set(&self, deadline: Instant) -> bool {
        let mut sleep = self.sleep.lock();
        let sleep = sleep.get_or_insert_with(|| Box::pin(sleep_until(deadline)));
        if sleep.is_elapsed() || sleep.deadline() > deadline {
            sleep.as_mut().reset(deadline);
        }
        // A task without a budget wouldn't register the timer.
        let waker = Waker::from(Arc::clone(&self.waiters));
        let polled = unconstrained(sleep.as_mut()).poll_unpin(&mut Context::from_waker(&waker));
        polled.is_pending()
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_wait_ends_at_its_own_deadline_in_any_order_and_task() {
        let (timer, began) = (Arc::new(SharedTimer::default()), Instant::now());
        let waits = [900, 700, 300, 305, 100, 100, 0, 200].map(|millis| {
            let (timer, wait) = (Arc::clone(&timer), Duration::from_millis(millis));
            tokio::spawn(async move {
                assert_eq!(timer.timeout_at(began + wait, pending::<()>()).await, None);
                assert_eq!(began.elapsed(), wait);
            })
        });
        for wait in waits {
            wait.await.unwrap();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn waits_that_end_early_leave_the_timer_as_it_is() {
        let (timer, began, patience) = (SharedTimer::default(), Instant::now(), Duration::from_millis(300));
        for _ in 0..100 {
            let work = sleep(Duration::from_millis(1));
            assert_eq!(timer.timeout_at(Instant::now() + patience, work).await, Some(()));
        }
        let set_for = timer.sleep.lock().as_ref().unwrap().deadline();
        assert_eq!(set_for, began + Duration::from_millis(1) + patience);
        let deadline = Instant::now() + patience;
        assert_eq!(timer.timeout_at(deadline, pending::<()>()).await, None);
        assert_eq!(Instant::now(), deadline);
        assert_eq!(timer.timeout_at(began, async { 7 }).await, Some(7));
    }
}
