//! Memory that clients reserve before the broker allocates it for them. Every reservation succeeds in the end:
//!
//! - POOL-1: up to [`MemoryPool::FREE_BYTES`] count as part of the connection, and never wait. An eighth of a pool is its
//!   lane, which large requests and responses can't fill. So small ones wait only when they have filled it themselves. The
//!   rest is given out in the order of arrival.
//! - POOL-2: nothing that waits holds memory that another waiter needs. A response waits with nothing. A request keeps what
//!   it has received, so it may reserve in steps only while the largest request would still fit.
//! - POOL-3: while others wait, a client that hardly moves its bytes loses its connection. That doesn't happen while the
//!   pool as a whole moves, because a full link slows all clients alike.
//! - POOL-4: listings, the responses that describe the cluster, take at most half of a pool. They wait for that half before
//!   they join the queue, so fetches don't wait behind them.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use rpc::Permits;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// Offers use at most this much of a pool. The rest of a larger one is for first batches.
const OFFERED_BYTES_MAX: usize = 512 << 20;
/// The time over which the pace of a transfer is measured.
const PERIOD: Duration = Duration::from_secs(2);
/// A transfer that needs more periods is too slow. By default, clients give up a request after 30 s.
const PERIODS_MAX: usize = 16;

/// A reservation of up to this size prefers the lane. Larger ones may use only half of it.
const SMALL_BYTES: usize = 32 << 10;
/// The listings' half of a pool is counted in this many parts.
const LISTING_PARTS: usize = 1 << 20;

/// A listing keeps its place in the queue for this long, in which stalled readers lose their memory. After that it goes to
/// the end again and again. So a new client doesn't wait behind hundreds that may never read.
const FIRST_PATIENCE: Duration = Duration::from_secs(6);
const LATER_PATIENCE: Duration = Duration::from_millis(500);

/// A number of bytes that clients share.
#[derive(Debug)]
pub struct MemoryPool {
    size_bytes: AtomicUsize,
    unused: Permits,
    lane_used_bytes: AtomicUsize,
    listings: Arc<Semaphore>,
    waiting: AtomicUsize,
    has_waiter: Notify,
    shortages: AtomicU64,
    /// The bytes that paced transfers have moved. It wraps around.
    moved_bytes: AtomicUsize,
}

impl MemoryPool {
    /// See POOL-1.
    pub const FREE_BYTES: usize = 8 << 10;

    /// How long a fetch waits for memory. Its own `max_wait_ms` doesn't apply, because it would lose its place in the queue
    /// each time. By default, clients give up a request after 30 s.
    pub const FETCH_WAIT: Duration = Duration::from_secs(20);

    /// An unused pool of less than 4 GiB.
    #[must_use]
    pub fn new(size_bytes: usize) -> Arc<Self> {
        Arc::new(Self {
            size_bytes: size_bytes.into(),
            unused: Permits::new(Self::without_lane(size_bytes)),
            lane_used_bytes: AtomicUsize::new(0),
            listings: Arc::new(Semaphore::new(LISTING_PARTS)),
            waiting: AtomicUsize::new(0),
            has_waiter: Notify::new(),
            shortages: AtomicU64::new(0),
            moved_bytes: AtomicUsize::new(0),
        })
    }

    /// Changes the size. Reservations keep what they have.
    pub(super) fn resize(&self, size_bytes: usize) {
        self.size_bytes.store(size_bytes, Relaxed);
        self.unused.resize(Self::without_lane(size_bytes));
    }

    /// The part of a pool of this size that isn't its lane.
    fn without_lane(size_bytes: usize) -> usize {
        size_bytes - size_bytes / 8
    }

    /// A reservation of only the free bytes.
    #[must_use]
    pub fn reservation(self: &Arc<Self>) -> Reservation {
        Reservation {
            pool: Arc::clone(self),
            bytes: Self::FREE_BYTES,
            share: None,
            lane_bytes: 0,
            listing: None,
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
        if !reservation.try_grow(wanted.min(spare.max(self.size_bytes() / 2048).max(SMALL_BYTES))) {
            reservation.try_grow(wanted.min(SMALL_BYTES));
        }
        reservation
    }

    /// The size with the lane.
    pub fn size_bytes(&self) -> usize {
        self.size_bytes.load(Relaxed)
    }

    /// The reserved bytes.
    pub fn used_bytes(&self) -> usize {
        Self::without_lane(self.size_bytes()).saturating_sub(self.unused_bytes()) + self.lane_used_bytes.load(Relaxed)
    }

    /// The bytes that a large reservation can get now.
    pub fn unused_bytes(&self) -> usize {
        self.unused.available_permits()
    }

    /// The size of the largest request (POOL-2).
    pub fn request_bytes_max(&self) -> usize {
        self.size_bytes() / 4 * 3
    }

    /// The memory of the largest listing (POOL-4).
    pub fn listing_bytes_max(&self) -> usize {
        self.size_bytes() / 2
    }

    /// The number of reservations that wait.
    pub fn waiting(&self) -> usize {
        self.waiting.load(Relaxed)
    }

    /// Returns once a reservation waits.
    pub async fn until_short(&self) {
        let notified = self.has_waiter.notified();
        if self.waiting() == 0 {
            notified.await;
        }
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
    lane_bytes: usize,
    listing: Option<OwnedSemaphorePermit>,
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
        bytes <= self.bytes || (bytes <= SMALL_BYTES && self.try_lane(bytes)) || self.try_share(bytes)
    }

    /// Like [`Self::try_grow`], for a response that exists already and therefore can't wait.
    pub fn try_keep(&mut self, bytes: usize) -> bool {
        self.try_grow(bytes) || self.try_lane(bytes)
    }

    /// Like [`Self::try_grow`], for a listing (POOL-4).
    pub fn try_list(&mut self, bytes: usize) -> bool {
        if bytes <= self.bytes || (bytes <= SMALL_BYTES && self.try_lane(bytes)) {
            return true;
        }
        let missing = self.listing_parts(bytes).saturating_sub(permits(self.listing.as_ref()));
        match Arc::clone(&self.pool.listings).try_acquire_many_owned(count(missing)) {
            Ok(parts) if self.try_share(bytes) => {
                merge(&mut self.listing, parts);
                true
            }
            _ => bytes <= self.pool.size_bytes() / 64 && self.try_lane(bytes),
        }
    }

    /// Grows to at least `bytes`. More than the pool has takes all of it, so that a stored batch of any size can be read.
    pub async fn grow(&mut self, bytes: usize) {
        if self.try_grow(bytes) {
            return;
        }
        let pool = Arc::clone(&self.pool);
        let _waiting = Waiting::new(&pool);
        if let Ok(more) = Arc::clone(&pool.unused).acquire_many_owned(self.missing(bytes)).await {
            self.add(more, bytes);
        }
    }

    /// Like [`Self::grow`], for a holder that has allocated nothing yet. It holds nothing while it waits.
    pub async fn exchange(&mut self, bytes: usize) {
        if !self.try_grow(bytes) {
            self.shrink(0);
            self.grow(bytes).await;
        }
    }

    /// Like [`Self::exchange`], for a listing (POOL-4).
    pub async fn list(&mut self, bytes: usize) {
        if self.try_list(bytes) {
            return;
        }
        self.shrink(0);
        let (pool, parts) = (Arc::clone(&self.pool), count(self.listing_parts(bytes)));
        let waiting = Waiting::new(&pool);
        let mut patience = FIRST_PATIENCE;
        self.listing = loop {
            match tokio::time::timeout(patience, Arc::clone(&pool.listings).acquire_many_owned(parts)).await {
                Ok(acquired) => break acquired.ok(),
                Err(_) => patience = LATER_PATIENCE,
            }
        };
        drop(waiting);
        self.grow(bytes).await;
    }

    /// Returns what exceeds `bytes`.
    pub fn shrink(&mut self, bytes: usize) {
        self.bytes = self.bytes.min(bytes).max(MemoryPool::FREE_BYTES);
        let kept = if self.is_free() { 0 } else { self.bytes };
        keep(&mut self.share, kept);
        self.keep_lane(kept - permits(self.share.as_ref()));
        if self.listing.is_some() {
            let parts = self.listing_parts(kept);
            keep(&mut self.listing, parts);
        }
    }

    fn try_lane(&mut self, bytes: usize) -> bool {
        let missing = bytes.saturating_sub(self.lane_bytes + permits(self.share.as_ref()));
        let most = self.pool.size_bytes() / if bytes <= SMALL_BYTES { 8 } else { 16 };
        let add = |used: usize| used.checked_add(missing).filter(|used| *used <= most);
        let fits = self.pool.lane_used_bytes.try_update(Relaxed, Relaxed, add).is_ok();
        if fits {
            (self.bytes, self.lane_bytes) = (bytes, self.lane_bytes + missing);
        }
        fits
    }

    fn try_share(&mut self, bytes: usize) -> bool {
        let Ok(more) = Arc::clone(&self.pool.unused).try_acquire_many_owned(self.missing(bytes)) else {
            return false;
        };
        self.add(more, bytes);
        true
    }

    /// Takes the [`Self::missing`] permits, and leaves the lane.
    fn add(&mut self, more: OwnedSemaphorePermit, bytes: usize) {
        merge(&mut self.share, more);
        self.bytes = bytes;
        self.keep_lane(0);
    }

    fn keep_lane(&mut self, most: usize) {
        if self.lane_bytes > most {
            self.pool.lane_used_bytes.fetch_sub(self.lane_bytes - most, Relaxed);
            self.lane_bytes = most;
        }
    }

    fn missing(&self, bytes: usize) -> u32 {
        let most = MemoryPool::without_lane(self.pool.size_bytes());
        count(bytes.min(most).saturating_sub(permits(self.share.as_ref())))
    }

    fn listing_parts(&self, bytes: usize) -> usize {
        let most = self.pool.listing_bytes_max().max(1);
        (bytes.min(most) * LISTING_PARTS).div_ceil(most)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.keep_lane(0);
    }
}

fn count(permits: usize) -> u32 {
    u32::try_from(permits).unwrap_or(u32::MAX)
}

fn permits(held: Option<&OwnedSemaphorePermit>) -> usize {
    held.map_or(0, OwnedSemaphorePermit::num_permits)
}

fn merge(held: &mut Option<OwnedSemaphorePermit>, more: OwnedSemaphorePermit) {
    match held {
        Some(held) => held.merge(more),
        None => *held = Some(more),
    }
}

/// Returns the permits above `most`.
fn keep(held: &mut Option<OwnedSemaphorePermit>, most: usize) {
    match held {
        Some(held) if most > 0 => drop(held.split(held.num_permits().saturating_sub(most))),
        _ => *held = None,
    }
}

/// Counts a reservation while it waits.
struct Waiting<'a>(&'a MemoryPool);

impl<'a> Waiting<'a> {
    fn new(pool: &'a MemoryPool) -> Self {
        pool.waiting.fetch_add(1, Relaxed);
        pool.has_waiter.notify_waiters();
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
        // The moving bytes of others don't help those who wait for such a reservation.
        let is_in_the_way = room.listing.is_some() || room.bytes > pool.size_bytes() / 2;
        !room.is_free() && pool.waiting() > 0 && (is_in_the_way || moved < pool.size_bytes() / PERIODS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn listings_leave_room_for_fetches_and_for_small_responses() {
        let pool = MemoryPool::new(32 << 20);
        let listing = |bytes| {
            let mut room = pool.reservation();
            room.try_list(bytes).then_some(room)
        };
        let held = Vec::from_iter(std::iter::from_fn(|| listing(4 << 20)));
        assert_eq!(held.len(), 4);
        let mut next = pool.reservation();
        let mut waiting = Box::pin(next.list(4 << 20));
        assert!(futures::poll!(&mut waiting).is_pending());
        assert!(pool.reservation().try_grow(8 << 20));
        assert!(listing(20_000).is_some() && listing(200_000).is_some());
        drop(held);
        waiting.await;
        next.shrink(100_000);
        assert_eq!(pool.used_bytes(), 100_000);
    }

    #[test]
    fn small_reservations_count_in_full() {
        let pool = MemoryPool::new(4 << 20);
        let small = || {
            let mut room = pool.reservation();
            room.try_grow(16 << 10).then_some(room)
        };
        assert_eq!(Vec::from_iter(std::iter::from_fn(small).take(1000)).len(), 256);
        assert_eq!(pool.used_bytes(), 0);
    }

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
