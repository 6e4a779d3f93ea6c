//! Memory that clients reserve before the broker allocates it for them. Every reservation succeeds in the end:
//!
//! - POOL-1: the first [`MemoryPool::FREE_BYTES`] of a reservation count as part of its connection. So small requests and
//!   responses never wait. Larger ones wait in the order of their arrival.
//! - POOL-2: one reservation at a time may exceed the pool: the overdraft. It serves what is too large for the pool. It
//!   also ends the deadlock of reservations that fill the pool, and all need more.
//! - POOL-3: while others wait, a client that hardly moves its bytes loses its connection. That doesn't happen while the
//!   pool as a whole moves, because a full link slows all clients alike.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use rpc::Permits;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// Offers use at most this much of a pool. The rest of a larger one is for first batches.
const OFFERED_BYTES_MAX: usize = 512 << 20;
/// The time over which the pace of a transfer is measured.
const PERIOD: Duration = Duration::from_secs(2);
/// A transfer that needs more periods is too slow. By default, clients give up a request after 30 s.
const PERIODS_MAX: usize = 16;

/// A number of bytes that clients share.
#[derive(Debug)]
pub struct MemoryPool {
    unused: Permits,
    overdraft: Arc<Semaphore>,
    waiting: AtomicUsize,
    shortages: AtomicU64,
    /// The bytes that paced transfers have moved. It wraps around.
    moved_bytes: AtomicUsize,
}

impl MemoryPool {
    /// See POOL-1.
    pub const FREE_BYTES: usize = 32 << 10;

    /// How long a fetch waits for memory. Its own `max_wait_ms` doesn't apply, because it would lose its place in the queue
    /// each time. By default, clients give up a request after 30 s.
    pub const FETCH_WAIT: Duration = Duration::from_secs(20);

    /// An unused pool of less than 4 GiB.
    #[must_use]
    pub fn new(size_bytes: usize) -> Arc<Self> {
        Self::of(Permits::new(size_bytes))
    }

    /// A pool that has a byte for each permit, also after a resize.
    #[must_use]
    pub fn of(unused: Permits) -> Arc<Self> {
        Arc::new(Self {
            unused,
            overdraft: Arc::new(Semaphore::new(1)),
            waiting: AtomicUsize::new(0),
            shortages: AtomicU64::new(0),
            moved_bytes: AtomicUsize::new(0),
        })
    }

    /// A reservation of only the free bytes.
    #[must_use]
    pub fn reservation(self: &Arc<Self>) -> Reservation {
        Reservation {
            pool: Arc::clone(self),
            bytes: Self::FREE_BYTES,
            share: None,
            overdraft: None,
        }
    }

    /// Reserves as much of `wanted` as the pool can spare, without waiting. An unused pool offers an eighth of itself.
    /// Offers shrink with the cube of the unused part, so hundreds of them leave room for more.
    #[must_use]
    pub fn offer(self: &Arc<Self>, wanted: usize) -> Reservation {
        let whole = self.size_bytes().min(OFFERED_BYTES_MAX);
        let unused = whole.saturating_sub(self.used_bytes());
        let spare = unused * unused / whole * unused / whole / 8;
        let mut reservation = self.reservation();
        reservation.try_grow(wanted.min(spare.max(self.size_bytes() / 2048)));
        reservation
    }

    /// The size without the overdraft.
    pub fn size_bytes(&self) -> usize {
        self.unused.total()
    }

    /// The reserved bytes without the overdraft.
    pub fn used_bytes(&self) -> usize {
        self.size_bytes().saturating_sub(self.unused.available_permits())
    }

    /// The number of reservations that wait.
    pub fn waiting(&self) -> usize {
        self.waiting.load(Relaxed)
    }

    /// How often a client has waited, or has got fewer records from a pool that is more than half used.
    pub fn shortages(&self) -> u64 {
        self.shortages.load(Relaxed)
    }

    /// Notes that a client has got fewer records than it could take. That is a shortage once offers have shrunk to an eighth.
    /// They shrink so quickly that even a thousand consumers leave a third of the pool unused.
    pub fn note_cut(&self) {
        if self.used_bytes() > self.size_bytes().min(OFFERED_BYTES_MAX) / 2 {
            self.shortages.fetch_add(1, Relaxed);
        }
    }

    /// Notes the progress of a transfer that has a [`Pace`].
    pub fn note_moved(&self, bytes: usize) {
        self.moved_bytes.fetch_add(bytes, Relaxed);
    }
}

/// Bytes of a pool. Dropping it returns them.
#[derive(Debug)]
pub struct Reservation {
    pool: Arc<MemoryPool>,
    bytes: usize,
    share: Option<OwnedSemaphorePermit>,
    overdraft: Option<OwnedSemaphorePermit>,
}

impl Reservation {
    /// The bytes that the holder may allocate.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The pool of the bytes.
    #[must_use]
    pub fn pool(&self) -> &MemoryPool {
        &self.pool
    }

    /// Whether it takes nothing from the pool.
    #[must_use]
    pub fn is_free(&self) -> bool {
        self.bytes == MemoryPool::FREE_BYTES
    }

    /// Grows to at least `bytes`, if that needs no wait.
    pub fn try_grow(&mut self, bytes: usize) -> bool {
        if bytes > self.bytes && self.overdraft.is_none() {
            let take = |missing| Arc::clone(&self.pool.unused).try_acquire_many_owned(missing).ok();
            let Some(more) = self.missing(bytes).and_then(take) else {
                return false;
            };
            self.add(more);
        }
        self.bytes = self.bytes.max(bytes);
        true
    }

    /// Grows to at least `bytes`.
    pub async fn grow(&mut self, bytes: usize) {
        if self.try_grow(bytes) {
            return;
        }
        let (pool, missing) = (Arc::clone(&self.pool), self.missing(bytes));
        let _waiting = Waiting::new(&pool);
        tokio::select! {
            biased;
            Ok(more) = Arc::clone(&pool.unused).acquire_many_owned(missing.unwrap_or(0)), if missing.is_some() => self.add(more),
            overdraft = Arc::clone(&pool.overdraft).acquire_owned(), if missing.is_none() || !self.is_free() => {
                (self.share, self.overdraft) = (None, overdraft.ok());
            }
        }
        self.bytes = bytes;
    }

    /// Like [`Self::grow`], for a holder that has allocated nothing yet. It holds nothing while it waits.
    pub async fn exchange(&mut self, bytes: usize) {
        if !self.try_grow(bytes) {
            self.shrink(0);
            self.grow(bytes).await;
        }
    }

    /// Returns what exceeds `bytes`.
    pub fn shrink(&mut self, bytes: usize) {
        let surplus = self.bytes.saturating_sub(bytes.max(MemoryPool::FREE_BYTES));
        self.bytes -= surplus;
        if self.is_free() {
            (self.share, self.overdraft) = (None, None);
        } else if let Some(share) = &mut self.share {
            drop(share.split(surplus));
        }
    }

    /// `None` if only the overdraft can serve this size.
    fn missing(&self, bytes: usize) -> Option<u32> {
        u32::try_from(bytes - self.bytes)
            .ok()
            .filter(|_| bytes <= self.pool.size_bytes() / 2)
    }

    fn add(&mut self, more: OwnedSemaphorePermit) {
        match &mut self.share {
            Some(share) => share.merge(more),
            None => self.share = Some(more),
        }
    }
}

/// Counts a reservation while it waits.
struct Waiting<'a>(&'a MemoryPool);

impl<'a> Waiting<'a> {
    fn new(pool: &'a MemoryPool) -> Self {
        pool.waiting.fetch_add(1, Relaxed);
        pool.shortages.fetch_add(1, Relaxed);
        Self(pool)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Relaxed);
    }
}

/// One period of a transfer from or to a client (POOL-3).
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// The end of the period.
    pub due: Instant,
    /// The position that the transfer should pass by then.
    goal: usize,
    moved_by_all: usize,
}

impl Pace {
    /// Begins a period for a transfer that has moved `position` of its `size_bytes`.
    #[must_use]
    pub fn begin(pool: &MemoryPool, position: usize, size_bytes: usize) -> Self {
        Self {
            due: Instant::now() + PERIOD,
            goal: position + size_bytes / PERIODS_MAX,
            moved_by_all: pool.moved_bytes.load(Relaxed),
        }
    }

    /// Whether a transfer that ends the period at `position` is too slow.
    #[must_use]
    pub fn is_slow(&self, position: usize) -> bool {
        position <= self.goal
    }

    /// Whether a slow transfer must give up its reservation.
    #[must_use]
    pub fn must_yield(&self, room: &Reservation) -> bool {
        let pool = room.pool();
        let moved = pool.moved_bytes.load(Relaxed).wrapping_sub(self.moved_by_all);
        !room.is_free() && pool.waiting() > 0 && (room.overdraft.is_some() || moved < pool.size_bytes() / PERIODS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cut_responses_are_a_shortage_when_dozens_of_consumers_share_the_pool() {
        for size_bytes in [64 << 20, 2 << 30] {
            for (consumers, shortages) in [(3, 0), (30, 1)] {
                let pool = MemoryPool::new(size_bytes);
                let _held = Vec::from_iter((0..consumers).map(|_| pool.offer(50 << 20)));
                pool.note_cut();
                assert_eq!(pool.shortages(), shortages, "{consumers} in {size_bytes} bytes");
            }
        }
    }
}
