//! Makes appends wait, without a thread, while their log directory can't take them.
//!
//! - GATE-1: the page cache absorbs a burst up to the directory's limit. Beyond it, appends are admitted as fast as the
//!   disk writes. Linux would otherwise block the writing threads, whichever log they serve.
//! - GATE-2: the appenders that wait share the disk evenly, by bytes. So a small producer doesn't wait behind a
//!   backfill, and a large batch still reaches the front.
//! - GATE-3: only a few threads at a time write to a directory, or wait for a log's writer lock. The runtime's threads that
//!   write in place have their own limit (WRITER-3) and aren't counted here, so an ordinary append only reads the gate.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use parking_lot::Mutex;
use quota::FairQueue;
use storage::DirectoryHealth;
use tokio::sync::{Notify, oneshot};
use tokio::time::sleep;

use crate::blocking::{BlockingPool, CORES};
use crate::partition::RunningPrefetches;

/// The interval at which waiting appends are admitted.
const ADMISSION_INTERVAL: Duration = Duration::from_millis(5);
/// The limit of GATE-3.
static THREADS_MAX: LazyLock<usize> = LazyLock::new(|| (*CORES * 2).max(8));

/// Who appends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Appender {
    /// A producer's connection, a mirror or a restore.
    Client,
    /// A follower's stream. It carries the records of many clients, and weighs as much as all that wait here.
    Follower,
}

/// Admits the appends to one log directory.
#[derive(Debug, Default)]
pub(crate) struct WriteGate {
    limit_bytes: AtomicU64,
    queue: Mutex<FairQueue<Waiting>>,
    /// Whether appends wait in `queue`.
    has_queue: AtomicBool,
    has_queued: AtomicBool,
    queued: Notify,
    backlog_is_high: Notify,
    threads: AtomicUsize,
    thread_left: Notify,
    /// The threads that have waited long for a log's writer lock.
    pub(crate) long_waits: AtomicUsize,
    pub(crate) prefetches: RunningPrefetches,
}

#[derive(Debug)]
struct Waiting {
    bytes: u64,
    admitted: oneshot::Sender<()>,
}

impl WriteGate {
    /// Sets the limit of the directory's backlog.
    pub(crate) fn resize(&self, limit_bytes: u64) {
        self.limit_bytes.store(limit_bytes, Ordering::Relaxed);
    }

    fn limit_bytes(&self, health: &DirectoryHealth) -> u64 {
        self.limit_bytes
            .load(Ordering::Relaxed)
            .min(health.backlog().bytes_max())
    }

    /// Whether an append to any log of the directory may begin at once.
    pub(crate) fn is_open(&self, health: &DirectoryHealth) -> bool {
        self.has_room(health) && self.has_thread() && self.long_waits.load(Ordering::Relaxed) == 0
    }

    pub(crate) fn has_room(&self, health: &DirectoryHealth) -> bool {
        !self.has_queue.load(Ordering::Relaxed) && health.backlog().bytes() < self.limit_bytes(health)
    }

    /// Whether the backlog is so large that it doesn't wait for the periodic sync.
    pub(crate) fn is_backlog_high(&self, health: &DirectoryHealth) -> bool {
        health.backlog().bytes() >= self.limit_bytes(health) / 2 && !health.is_offline()
    }

    /// Starts to write the backlog, if it is high.
    pub(crate) fn check_backlog(&self, health: &DirectoryHealth) {
        if self.is_backlog_high(health) {
            self.backlog_is_high.notify_one();
        }
    }

    /// Whether an append has waited for room since the last call.
    pub(crate) fn take_has_queued(&self) -> bool {
        self.has_queued.swap(false, Ordering::Relaxed) || self.has_queue.load(Ordering::Relaxed)
    }

    /// Queues an append. The result resolves when it is admitted. An append that never takes its turn holds up nobody.
    pub(crate) fn enqueue(&self, bytes: u64, appender: Appender) -> oneshot::Receiver<()> {
        let ((admitted, admission), mut queue) = (oneshot::channel(), self.queue.lock());
        let weight = match appender {
            Appender::Client => 1,
            Appender::Follower => queue.len().max(1) as u64,
        };
        // During a stall, clients give up and return.
        queue.sweep(|waiting| waiting.admitted.is_closed());
        queue.push(bytes.div_ceil(weight), Waiting { bytes, admitted });
        self.has_queue.store(true, Ordering::Relaxed);
        self.has_queued.store(true, Ordering::Relaxed);
        self.queued.notify_one();
        self.backlog_is_high.notify_one();
        admission
    }

    /// Admits appends until they fill `room_bytes`. Returns whether any still wait.
    fn admit(&self, mut room_bytes: u64) -> bool {
        let mut queue = self.queue.lock();
        while room_bytes > 0
            && let Some(waiting) = queue.pop()
        {
            if waiting.admitted.send(()).is_ok() {
                room_bytes = room_bytes.saturating_sub(waiting.bytes);
            }
        }
        let has_queue = !queue.is_empty();
        self.has_queue.store(has_queue, Ordering::Relaxed);
        has_queue
    }

    /// Writes a high backlog to the disk, and admits the waiting appends as it shrinks. Never returns.
    pub(crate) async fn run(&self, health: &Arc<DirectoryHealth>, pool: &BlockingPool) {
        // In an offline directory, the append gets its error.
        let room_bytes = || match health.is_offline() {
            true => u64::MAX,
            false => self.limit_bytes(health).saturating_sub(health.backlog().bytes()),
        };
        let admit = async {
            loop {
                self.queued.notified().await;
                while self.admit(room_bytes()) {
                    sleep(ADMISSION_INTERVAL).await;
                }
            }
        };
        let write = async {
            loop {
                self.backlog_is_high.notified().await;
                while self.is_backlog_high(health) {
                    let health = Arc::clone(health);
                    if !matches!(pool.run(move || health.backlog().write_step()).await, Some(Ok(1..))) {
                        // A sync is writing the bytes.
                        sleep(ADMISSION_INTERVAL).await;
                    }
                }
            }
        };
        futures::future::join(admit, write).await;
    }

    pub(crate) fn has_thread(&self) -> bool {
        self.threads.load(Ordering::Acquire) < *THREADS_MAX
    }

    /// Waits until fewer threads than the limit are busy with the directory (GATE-3).
    pub(crate) async fn free_thread(&self) {
        loop {
            let left = self.thread_left.notified();
            if self.has_thread() {
                return;
            }
            left.await;
        }
    }

    /// Runs `work`, and counts this thread meanwhile (GATE-3).
    pub(crate) fn occupy<T>(&self, work: impl FnOnce() -> T) -> T {
        self.threads.fetch_add(1, Ordering::AcqRel);
        let done = work();
        if self.threads.fetch_sub(1, Ordering::AcqRel) == *THREADS_MAX {
            self.thread_left.notify_waiters();
        }
        done
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    /// The bytes that each appender gets, if it queues its next append as soon as one is admitted.
    fn shares<const N: usize>(appenders: [(u64, Appender); N]) -> [u64; N] {
        let (gate, mut shares) = (WriteGate::default(), [0; N]);
        let mut admissions = appenders.map(|(bytes, appender)| gate.enqueue(bytes, appender));
        while shares.iter().sum::<u64>() < 60_000 {
            gate.admit(1);
            for (at, (bytes, appender)) in appenders.into_iter().enumerate() {
                if admissions[at].try_recv().is_ok() {
                    shares[at] += bytes;
                    admissions[at] = gate.enqueue(bytes, appender);
                }
            }
        }
        shares.map(|bytes| (bytes + 2_500) / 5_000)
    }

    #[test]
    fn clients_share_the_disk_by_bytes_and_a_follower_gets_as_much_as_all_of_them() {
        let [small, medium, large] = [10, 100, 1_000].map(|bytes| (bytes, Appender::Client));
        assert_eq!(shares([small, medium, large]), [4, 4, 4]);
        assert_eq!(shares([small, medium, large, (300, Appender::Follower)]), [2, 2, 2, 6]);
    }

    #[test]
    fn an_append_waits_while_all_threads_are_taken() {
        let gate = WriteGate::default();
        gate.threads.store(*THREADS_MAX - 1, Ordering::Release);
        let mut free = Box::pin(gate.free_thread());
        gate.occupy(|| assert!((&mut free).now_or_never().is_none()));
        assert!(free.now_or_never().is_some());
    }
}
