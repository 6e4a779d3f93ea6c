//! Limits the bytes in flight to what the link carries.
//!
//! Callers ask for hundreds of MiB at a time. On a slow link, each request would get so little that the store closes it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::upload::PART_BYTES;

/// The first and smallest size. With two parts, the link stays busy while one awaits its response.
const LEAST_BYTES: usize = 2 * PART_BYTES;
const MOST_BYTES: usize = 64 * PART_BYTES;
/// Points, manifests and small journals don't wait behind pieces.
const SMALL_BYTES: usize = 1 << 20;
/// A quicker request widens a full window by its own size. One that takes twice as long narrows it.
const QUICK: Duration = Duration::from_secs(5);

/// The large requests of one direction. They begin in the order of their arrival.
#[derive(Debug)]
pub(super) struct Window {
    free: Semaphore,
    size: AtomicUsize,
}

impl Window {
    pub(super) fn new() -> Self {
        Self {
            free: Semaphore::new(LEAST_BYTES),
            size: AtomicUsize::new(LEAST_BYTES),
        }
    }

    /// Runs a request of at most `PART_BYTES` when it has room.
    pub(super) async fn pass<T, E>(&self, bytes: usize, request: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        if !must_wait(bytes) {
            return request.await;
        }
        let room = self.free.acquire_many(bytes as u32).await;
        let began = Instant::now();
        let result = request.await;
        let is_full = self.free.available_permits() == 0;
        if began.elapsed() < QUICK && result.is_ok() && is_full && self.resize(|size| size + bytes) {
            self.free.add_permits(bytes);
        } else if began.elapsed() > 2 * QUICK
            && let Ok(room) = room
            && self.resize(|size| size - bytes)
        {
            room.forget();
        }
        result
    }

    fn resize(&self, change: impl Fn(usize) -> usize) -> bool {
        let allowed = |size| Some(change(size)).filter(|size| (LEAST_BYTES..=MOST_BYTES).contains(size));
        self.size
            .try_update(Ordering::Relaxed, Ordering::Relaxed, allowed)
            .is_ok()
    }
}

/// Whether a request of this size needs room in a window.
pub(super) fn must_wait(bytes: usize) -> bool {
    bytes > SMALL_BYTES
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::sleep;

    use super::*;

    /// The seconds until 32 requests have ended, if each takes `seconds`.
    async fn burst(window: &Window, bytes: usize, seconds: u64) -> u64 {
        let request = || async move {
            sleep(Duration::from_secs(seconds)).await;
            Ok::<(), ()>(())
        };
        let began = Instant::now();
        join_all((0..32).map(|_| window.pass(bytes, request()))).await;
        began.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_link_gets_two_parts_at_a_time_and_a_fast_one_all() {
        let window = Window::new();
        assert_eq!(burst(&window, PART_BYTES, 20).await, 16 * 20);
        assert_eq!(burst(&window, SMALL_BYTES, 20).await, 20);
        assert!(burst(&window, PART_BYTES, 1).await <= 5);
        burst(&window, PART_BYTES, 20).await;
        assert_eq!(burst(&window, PART_BYTES, 20).await, 16 * 20);
    }
}
