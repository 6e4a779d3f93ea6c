//! The memory that a process gives to its HTTP clients. Work reserves a [`Room`] before it allocates.
//!
//! Waiting can't deadlock, because a holder of a room waits only for a later [`Purpose`]. All purposes but the last have
//! half of the memory together, so work of up to the other half fits once the work before it has ended. Work that learns
//! its size on the way grows without waiting. If that fails, it drops what it has, waits, and starts again. Each wait
//! also ends after a few seconds, which frees the few holders that wait for their own purpose.
//!
//! - HTTP-2: a room of up to [`FREE_BYTES`] is never refused, so health checks and small requests don't wait.
//! - HTTP-3: while others lack memory, a client that hardly moves the bytes of its room loses its connection.

use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::body::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// See HTTP-2.
pub(crate) const FREE_BYTES: usize = 32 << 10;
/// The time over which the pace of a transfer is measured. A transfer that needs more such periods is too slow.
const PERIOD: Duration = Duration::from_secs(2);
const PERIODS_MAX: usize = 16;

/// What a room is for, in the order in which one task may take rooms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// What outlives its request: samples and caches.
    Kept,
    /// The body of a request, or a page while it is gathered.
    Request,
    /// The rows of a list or a file, until all are read.
    Rows,
    /// Batches between their fetch and their scan.
    Fetched,
    /// Decompressing, parsing and encoding, and responses until they are written.
    Work,
}

const PURPOSES: usize = Purpose::Work as usize + 1;

impl Purpose {
    /// The most that all rooms of this purpose may have of `size_bytes`.
    fn part_of(self, size_bytes: usize) -> usize {
        let thirty_seconds = match self {
            Self::Kept | Self::Request => 4,
            Self::Rows => 3,
            Self::Fetched => 5,
            Self::Work => 32,
        };
        size_bytes / 32 * thirty_seconds
    }

    /// Rows are held for a whole search, which takes up to 10 s.
    fn wait(self) -> Duration {
        Duration::from_secs(if self == Self::Rows { 15 } else { 5 })
    }
}

/// Why there is no room. Its text names the limit to raise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shortage {
    bytes: usize,
    bytes_max: usize,
    advice: &'static str,
}

impl Shortage {
    /// Whether the room is too large in itself, so that a retry can't help.
    #[must_use]
    pub fn is_lasting(&self) -> bool {
        self.bytes > self.bytes_max
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (bytes, advice) = (self.bytes, self.advice);
        if self.is_lasting() {
            write!(
                f,
                "This needs {bytes} bytes of memory, and may have {}: {advice}.",
                self.bytes_max
            )
        } else {
            write!(
                f,
                "Other requests are using the memory for this one. Retry later, or {advice}."
            )
        }
    }
}

/// The memory of all HTTP listeners of a process. Clones share it.
#[derive(Clone)]
pub struct HttpMemory(Arc<Pool>);

struct Pool {
    size_bytes: Box<dyn Fn() -> usize + Send + Sync>,
    advice: &'static str,
    used_bytes: Mutex<[usize; PURPOSES]>,
    freed: Notify,
    /// The first waiter of a purpose holds its lock, so the others wait in the order of their arrival.
    queues: [tokio::sync::Mutex<()>; PURPOSES],
    refusals: AtomicU64,
    /// The rooms of [`Room::attach`], by the address of their bytes.
    attached: Mutex<HashMap<usize, WeakRoom>>,
}

impl fmt::Debug for HttpMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HttpMemory({:?})", self.0.used_bytes)
    }
}

impl HttpMemory {
    /// A node's memory. `size_bytes` is asked at each use, so the size may change.
    pub fn of_node(size_bytes: impl Fn() -> usize + Send + Sync + 'static) -> Self {
        Self::new(
            Box::new(size_bytes),
            "raise the node's memory limit (klamm.memory.limit.bytes)",
        )
    }

    /// The memory of a command.
    #[must_use]
    pub fn fixed(size_bytes: usize) -> Self {
        Self::new(Box::new(move || size_bytes), "give this process more memory")
    }

    fn new(size_bytes: Box<dyn Fn() -> usize + Send + Sync>, advice: &'static str) -> Self {
        Self(Arc::new(Pool {
            size_bytes,
            advice,
            used_bytes: Mutex::default(),
            freed: Notify::new(),
            queues: Default::default(),
            refusals: AtomicU64::new(0),
            attached: Mutex::default(),
        }))
    }

    /// The size of the whole.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        (self.0.size_bytes)()
    }

    /// The most that all rooms of this purpose may have.
    #[must_use]
    pub fn bytes_max(&self, purpose: Purpose) -> usize {
        purpose.part_of(self.size_bytes())
    }

    /// What all rooms of this purpose have.
    #[must_use]
    pub fn used_bytes(&self, purpose: Purpose) -> usize {
        self.0.used_bytes.lock()[purpose as usize]
    }

    /// How the operator makes it larger, as the end of a sentence.
    #[must_use]
    pub fn advice(&self) -> &'static str {
        self.0.advice
    }

    /// The refusal of a room of this size.
    #[must_use]
    pub fn shortage(&self, purpose: Purpose, bytes: usize) -> Shortage {
        Shortage {
            bytes,
            bytes_max: self.bytes_max(purpose),
            advice: self.0.advice,
        }
    }

    /// An empty room.
    #[must_use]
    pub fn room(&self, purpose: Purpose) -> Room {
        Room(Arc::new(Held {
            memory: self.clone(),
            purpose,
            bytes: AtomicUsize::new(0),
            refused_bytes: AtomicUsize::new(0),
        }))
    }

    /// Waits for a room, for a few seconds at most.
    pub async fn reserve(&self, purpose: Purpose, bytes: usize) -> Result<Room, Shortage> {
        let room = self.room(purpose);
        room.wait_for(bytes).await?;
        Ok(room)
    }

    /// Gives a finished response a room, unless it has one. It doesn't wait, because the bytes exist already.
    pub fn hold(&self, bytes: Bytes) -> Result<Bytes, Shortage> {
        if self.room_of(&bytes).is_some() {
            return Ok(bytes);
        }
        self.room(Purpose::Work).fit(bytes)
    }

    pub(crate) fn room_of(&self, bytes: &Bytes) -> Option<WeakRoom> {
        self.0.attached.lock().get(&bytes.as_ptr().addr()).cloned()
    }

    /// Returns when a transfer must give up its room (HTTP-3).
    pub(crate) async fn until_too_slow(&self, held_bytes: impl Fn() -> usize, moved_bytes: &AtomicUsize) {
        loop {
            let (held, moved, refusals) = (held_bytes(), moved_bytes.load(Relaxed), self.0.refusals.load(Relaxed));
            sleep(PERIOD).await;
            let is_slow = moved_bytes.load(Relaxed).wrapping_sub(moved) < held / PERIODS_MAX;
            if is_slow && held.min(held_bytes()) > FREE_BYTES && self.0.refusals.load(Relaxed) != refusals {
                return;
            }
        }
    }
}

/// Reserved bytes. Clones share them, and the last one returns them.
#[derive(Debug, Clone)]
pub struct Room(Arc<Held>);

#[derive(Debug)]
struct Held {
    memory: HttpMemory,
    purpose: Purpose,
    /// It changes only under the lock of the used bytes.
    bytes: AtomicUsize,
    refused_bytes: AtomicUsize,
}

impl Held {
    fn change(&self, new_size: impl FnOnce(usize) -> usize, may_refuse: bool) -> bool {
        let (pool, size_bytes, own) = (&self.memory.0, self.memory.size_bytes(), self.purpose as usize);
        let mut used = pool.used_bytes.lock();
        let before = self.bytes.load(Relaxed);
        let bytes = new_size(before);
        let more = bytes.saturating_sub(before);
        let free = size_bytes.saturating_sub(used.iter().sum());
        let free = free.min(self.purpose.part_of(size_bytes).saturating_sub(used[own]));
        if may_refuse && bytes > FREE_BYTES && more > free {
            self.refused_bytes.store(bytes, Relaxed);
            pool.refusals.fetch_add(1, Relaxed);
            return false;
        }
        used[own] = used[own] - before + bytes;
        self.bytes.store(bytes, Relaxed);
        drop(used);
        if bytes < before {
            pool.freed.notify_waiters();
        }
        true
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.change(|_| 0, false);
    }
}

impl Room {
    /// The memory that it is a part of.
    #[must_use]
    pub fn memory(&self) -> &HttpMemory {
        &self.0.memory
    }

    /// The bytes that the holder may allocate.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.0.bytes.load(Relaxed)
    }

    /// The last size that was refused, or 0.
    #[must_use]
    pub fn refused_bytes(&self) -> usize {
        self.0.refused_bytes.load(Relaxed)
    }

    /// Grows to at least `bytes`, if that needs no wait.
    #[must_use]
    pub fn try_grow(&self, bytes: usize) -> bool {
        bytes <= self.bytes() || self.0.change(|before| before.max(bytes), true)
    }

    /// Grows by `bytes`, if that needs no wait.
    #[must_use]
    pub fn try_add(&self, bytes: usize) -> bool {
        self.0.change(|before| before + bytes, true)
    }

    /// Returns `bytes`.
    pub fn release(&self, bytes: usize) {
        self.0.change(|before| before.saturating_sub(bytes), false);
    }

    /// Counts what is allocated now. If that is more than is free, other rooms have to wait.
    pub fn set(&self, bytes: usize) {
        self.0.change(|_| bytes, false);
    }

    /// After a refusal, returns its bytes and waits for more than were refused. The work must have dropped its memory.
    pub async fn wait_for_refused(&self) -> Result<(), Shortage> {
        let (refused, most) = (self.refused_bytes(), self.memory().bytes_max(self.0.purpose));
        let reachable = if refused <= most / 2 { most / 2 } else { most };
        self.set(0);
        self.wait_for(refused + reachable.saturating_sub(refused) / 8).await
    }

    async fn wait_for(&self, bytes: usize) -> Result<(), Shortage> {
        let (pool, purpose) = (&self.0.memory.0, self.0.purpose);
        let shortage = self.memory().shortage(purpose, bytes);
        let wait = async {
            let _first = pool.queues[purpose as usize].lock().await;
            loop {
                let freed = pool.freed.notified();
                if self.try_grow(bytes) {
                    return;
                }
                // Each new refusal tells slow transfers that somebody still waits.
                let _ = timeout(PERIOD / 2, freed).await;
            }
        };
        if bytes <= FREE_BYTES {
            self.set(bytes);
        } else if shortage.is_lasting() || timeout(purpose.wait(), wait).await.is_err() {
            return Err(shortage);
        }
        self.0.refused_bytes.store(0, Relaxed);
        Ok(())
    }

    /// Takes the size of `bytes`, if that needs no wait, and stays with them.
    pub fn fit(self, bytes: Bytes) -> Result<Bytes, Shortage> {
        if !self.0.change(|_| bytes.len(), true) {
            return Err(self.memory().shortage(self.0.purpose, bytes.len()));
        }
        Ok(self.attach(bytes))
    }

    /// Stays with `bytes` until their last copy is dropped. As a response, they then need no other room.
    #[must_use]
    pub fn attach(self, bytes: Bytes) -> Bytes {
        if self.bytes() <= FREE_BYTES {
            return bytes;
        }
        let address = bytes.as_ptr().addr();
        self.memory().0.attached.lock().insert(address, self.downgrade());
        Bytes::from_owner(Attached { bytes, room: self })
    }

    pub(crate) fn downgrade(&self) -> WeakRoom {
        WeakRoom(Arc::downgrade(&self.0))
    }
}

/// Shows the size of a room without keeping it.
#[derive(Debug, Clone, Default)]
pub(crate) struct WeakRoom(Weak<Held>);

impl WeakRoom {
    pub(crate) fn bytes(&self) -> usize {
        self.0.upgrade().map_or(0, |held| held.bytes.load(Relaxed))
    }
}

struct Attached {
    bytes: Bytes,
    room: Room,
}

impl AsRef<[u8]> for Attached {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Attached {
    fn drop(&mut self) {
        self.room.memory().0.attached.lock().remove(&self.bytes.as_ptr().addr());
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    const MIB: usize = 1 << 20;

    #[tokio::test(start_paused = true)]
    async fn half_is_left_for_work_whatever_the_other_purposes_hold() {
        let memory = HttpMemory::fixed(32 * MIB);
        let mut held = Vec::new();
        for purpose in [Purpose::Kept, Purpose::Request, Purpose::Rows, Purpose::Fetched] {
            held.push(memory.reserve(purpose, memory.bytes_max(purpose)).await.unwrap());
            assert!(!memory.room(purpose).try_grow(MIB));
        }
        let _work = memory.reserve(Purpose::Work, 16 * MIB).await.unwrap();
        assert!(!memory.reserve(Purpose::Work, MIB).await.unwrap_err().is_lasting());
        memory.reserve(Purpose::Work, FREE_BYTES).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn what_never_fits_is_refused_at_once_until_the_limit_is_raised() {
        static SIZE: AtomicUsize = AtomicUsize::new(MIB);
        let (memory, start) = (HttpMemory::of_node(|| SIZE.load(Relaxed)), Instant::now());
        let shortage = memory.reserve(Purpose::Work, 2 * MIB).await.unwrap_err();
        assert!(shortage.is_lasting() && start.elapsed().is_zero());
        assert!(shortage.to_string().contains("klamm.memory.limit.bytes"));
        SIZE.store(2 * MIB, Relaxed);
        memory.reserve(Purpose::Work, 2 * MIB).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn two_that_both_need_more_finish_in_turn() {
        let memory = HttpMemory::fixed(4 * MIB);
        let work = async || {
            let room = memory.reserve(Purpose::Work, 2 * MIB).await.unwrap();
            sleep(PERIOD).await;
            while !room.try_grow(3 * MIB) {
                room.wait_for_refused().await.unwrap();
            }
        };
        tokio::join!(work(), work());
        assert_eq!(memory.used_bytes(Purpose::Work), 0);
    }

    #[test]
    fn a_response_is_counted_once_until_its_last_copy_is_dropped() {
        let memory = HttpMemory::fixed(MIB);
        let held = memory.hold(vec![0; MIB].into()).unwrap();
        let copy = memory.hold(held).unwrap();
        assert_eq!(memory.used_bytes(Purpose::Work), MIB);
        drop(copy);
        assert_eq!(memory.used_bytes(Purpose::Work), 0);
        assert!(memory.0.attached.lock().is_empty());
    }
}
