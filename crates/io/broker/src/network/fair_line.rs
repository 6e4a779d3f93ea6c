//! A semaphore whose waiters share the CPU evenly, whatever the size of their requests. A waiter's cost is the CPU time
//! of its last step.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use quota::FairQueue;
use tokio::sync::oneshot;

#[derive(Debug)]
pub(super) struct FairLine {
    /// The free places at the front. It changes only under the lock of `queue`.
    free: AtomicUsize,
    queue: Mutex<FairQueue<oneshot::Sender<Place>>>,
}

/// A place at the front. When it is dropped, the next waiter gets it.
#[derive(Debug)]
pub(super) struct Place(Option<Arc<FairLine>>);

impl FairLine {
    pub(super) fn new(places: usize) -> Arc<Self> {
        Arc::new(Self {
            free: AtomicUsize::new(places),
            queue: Mutex::default(),
        })
    }

    pub(super) fn is_full(&self) -> bool {
        self.free.load(Relaxed) == 0
    }

    /// Waits for a place at the front. Cancel-safe.
    pub(super) async fn enter(self: &Arc<Self>, cost_nanos: u64) -> Place {
        let place = {
            let mut queue = self.queue.lock();
            if !self.is_full() {
                self.free.fetch_sub(1, Relaxed);
                return Place(Some(Arc::clone(self)));
            }
            let (admit, place) = oneshot::channel();
            queue.push(cost_nanos.max(1), admit);
            place
        };
        place.await.unwrap_or(Place(None))
    }

    /// The waiter that gets a place which has become free.
    fn next(&self) -> Option<oneshot::Sender<Place>> {
        let mut queue = self.queue.lock();
        let admit = queue.pop();
        if admit.is_none() {
            self.free.fetch_add(1, Relaxed);
        }
        admit
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        // A loop, and no recursion, because thousands of waiters may have gone.
        while let Some(line) = self.0.take()
            && let Some(admit) = line.next()
            && let Err(mut unwanted) = admit.send(Self(Some(line)))
        {
            self.0 = unwanted.0.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn waiters_get_the_same_time_and_those_that_have_gone_keep_no_place() {
        let line = FairLine::new(1);
        let mut front = line.enter(0).now_or_never().unwrap();
        let queued = |cost| {
            let mut entering = Box::pin(line.enter(cost));
            assert!((&mut entering).now_or_never().is_none());
            entering
        };
        (0..50_000).for_each(|_| drop(queued(0)));
        let (costs, mut shares) = ([10, 100, 1_000], [0; 3]);
        let mut waiters = costs.map(queued);
        while shares.iter().sum::<u64>() < 30_000 {
            drop(front);
            let admitted = |at: usize| Some((at, (&mut waiters[at]).now_or_never()?));
            let (at, place) = (0..3).find_map(admitted).unwrap();
            (front, waiters[at]) = (place, queued(costs[at]));
            shares[at] += costs[at];
        }
        assert_eq!(shares, [10_000; 3]);
        drop((front, waiters));
        assert!(!line.is_full());
    }
}
