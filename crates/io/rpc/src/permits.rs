//! A semaphore whose size can change while its permits are in use.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A semaphore that knows its size. Clones share it.
#[derive(Debug, Clone)]
pub struct Permits {
    semaphore: Arc<Semaphore>,
    total: Arc<AtomicUsize>,
}

impl Deref for Permits {
    type Target = Arc<Semaphore>;

    fn deref(&self) -> &Self::Target {
        &self.semaphore
    }
}

impl Permits {
    /// So many unused permits.
    #[must_use]
    pub fn new(total: usize) -> Self {
        let total = total.min(Semaphore::MAX_PERMITS);
        Self {
            semaphore: Arc::new(Semaphore::new(total)),
            total: Arc::new(total.into()),
        }
    }

    /// The number of permits, used or not.
    #[must_use]
    pub fn total(&self) -> usize {
        self.total.load(Relaxed)
    }

    /// Changes the number of permits. Those that are in use are withdrawn when they return, by a task that stands in the
    /// semaphore's queue. So an earlier waiter still gets its permits, even more than the new total.
    pub fn resize(&self, total: usize) {
        let total = total.min(Semaphore::MAX_PERMITS);
        let before = self.total.swap(total, Relaxed);
        self.semaphore.add_permits(total.saturating_sub(before));
        let surplus = before.saturating_sub(total);
        let in_use = surplus - self.semaphore.forget_permits(surplus);
        if in_use > 0 {
            let returned = Arc::clone(&self.semaphore).acquire_many_owned(u32::try_from(in_use).unwrap_or(u32::MAX));
            tokio::spawn(async move { returned.await.map(OwnedSemaphorePermit::forget) });
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::task::yield_now;

    use super::*;

    #[tokio::test]
    async fn permits_in_use_are_withdrawn_when_they_return() {
        let permits = Permits::new(10);
        let held = permits.try_acquire_many(8).unwrap();
        permits.resize(3);
        yield_now().await;
        permits.resize(4);
        assert_eq!(permits.available_permits(), 0);
        drop(held);
        assert_eq!((permits.available_permits(), permits.total()), (4, 4));
    }
}
