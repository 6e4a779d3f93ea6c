//! Copies of a replica's offsets and role, which metrics read without the partition's lock.
//!
//! GAUGE-1: if the partition's state was borrowed mutably, the lock guard updates the copies before it unlocks. So the
//! copies miss no change.
//!
//! Restore points, mirrors and the stall watch decide by the role and the offsets, so those copies aren't `Relaxed`.

use std::ops::{Deref, DerefMut};
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, AtomicU64};
use std::time::Duration;

use parking_lot::MutexGuard;
use storage::{Log, LogLock, LogWriter, NoDiskCalls};
use types::{Offset, TimestampMs};

use super::partition::{Partition, Role, State};
use super::writer::share_woken_task;

/// A replica's offsets and role, for metrics. The values are read one by one, so an append may happen between two of
/// them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaGauges {
    /// Whether this replica is the leader.
    pub is_leader: bool,
    /// Whether this replica is the leader and its ISR is smaller than the minimum ISR size.
    pub under_min_isr: bool,
    /// Whether this replica is the leader and its ISR has exactly the minimum ISR size.
    pub at_min_isr: bool,
    /// Log start offset.
    pub log_start_offset: Offset,
    /// Offset after the last committed record, as far as this replica knows.
    pub high_watermark: Offset,
    /// The high watermark minus the last stable offset.
    pub last_stable_offset_lag: i64,
    /// First offset of the earliest open transaction, and the time of its last batch.
    pub oldest_transaction: Option<(Offset, TimestampMs)>,
    /// The offset that ListOffsets returns as the latest. `None` on a follower, and on a new leader whose high
    /// watermark hasn't caught up yet (KIP-207).
    pub latest_offset: Option<Offset>,
    /// Offset of the next record.
    pub log_end_offset: Offset,
    /// Bytes on disk.
    pub size_bytes: u64,
    /// Bytes of the partition in the bucket.
    pub remote_bytes: u64,
    /// On the leader: bytes whose upload is due.
    pub upload_lag_bytes: u64,
    /// The number of requests that wait for the high watermark to advance.
    pub waiting: u32,
}

/// An open transaction counts as hanging when its last write is older than `transaction.max.timeout.ms` plus this
/// margin, as in Kafka. The margin gives the coordinator time to abort the transaction.
const LATE_AFTER: Duration = Duration::from_secs(5 * 60);

impl ReplicaGauges {
    /// On the leader, returns the first offset of the oldest open transaction if that transaction is hanging (see
    /// `LATE_AFTER`).
    pub fn late_transaction(&self, now: TimestampMs, max_timeout: Duration) -> Option<Offset> {
        let (start, written) = self.oldest_transaction.filter(|_| self.is_leader)?;
        let idle = Duration::from_millis(now.since(written).unsigned_abs());
        (idle > max_timeout + LATE_AFTER).then_some(start)
    }
}

/// The values of [`ReplicaGauges`] as atomics, so that metrics can read them without the partition's lock.
#[derive(Debug, Default)]
pub(super) struct SharedGauges {
    is_leader: AtomicBool,
    under_min_isr: AtomicBool,
    at_min_isr: AtomicBool,
    /// Whether a mirror's leader waits for a member of the ISR before it appends (FOL-6).
    pub(super) awaits_followers: AtomicBool,
    log_start_offset: AtomicI64,
    high_watermark: AtomicI64,
    /// The latest offset that ListOffsets returns, or -1 if there is none.
    latest_offset: AtomicI64,
    last_stable_offset_lag: AtomicI64,
    /// The first offset of the earliest open transaction, or -1 if there is none.
    transaction_start: AtomicI64,
    transaction_written: AtomicI64,
    log_end_offset: AtomicI64,
    size_bytes: AtomicU64,
    remote_bytes: AtomicU64,
    upload_lag_bytes: AtomicU64,
    waiting: AtomicU32,
}

impl SharedGauges {
    pub(super) fn of(state: &State) -> Self {
        let gauges = Self::default();
        gauges.store(state);
        gauges
    }

    fn store(&self, state: &State) {
        let leader = match &state.role {
            Role::Leader(leader) if !state.retired => Some(&**leader),
            Role::Leader(_) | Role::Follower(_) => None,
        };
        let isr = leader.map(|leader| leader.isr().committed().len().cmp(&leader.effective_min_isr()));
        let view = state.view();
        let latest = leader.and_then(|_| view.latest_offset().ok());
        let oldest = state.log.producers().oldest_transaction();
        if let Some((_, written)) = oldest {
            self.transaction_written.store(written.0, Relaxed);
        }
        self.transaction_start
            .store(oldest.map_or(-1, |(start, _)| start.0), Release);
        self.last_stable_offset_lag
            .store(view.high_watermark.0 - view.last_stable_offset.0, Relaxed);
        self.is_leader.store(leader.is_some(), Release);
        self.under_min_isr.store(isr.is_some_and(|isr| isr.is_lt()), Release);
        self.at_min_isr.store(isr.is_some_and(|isr| isr.is_eq()), Relaxed);
        self.awaits_followers
            .store(leader.is_some_and(|leader| leader.unmatched_members() > 0), Release);
        self.log_start_offset.store(view.log_start_offset.0, Release);
        self.high_watermark.store(state.high_watermark().0, Release);
        self.log_end_offset.store(state.log.log_end_offset().0, Release);
        self.size_bytes.store(state.log.size_bytes(), Relaxed);
        self.remote_bytes
            .store(state.tier.mark.as_ref().map_or(0, |mark| mark.size_bytes), Relaxed);
        self.upload_lag_bytes
            .store(leader.map_or(0, |_| state.tier.lag_bytes), Relaxed);
        self.waiting
            .store(u32::try_from(state.waiters.len()).unwrap_or(u32::MAX), Relaxed);
        self.latest_offset.store(latest.map_or(-1, |offset| offset.0), Release);
    }

    pub(super) fn is_under_min_isr(&self) -> bool {
        self.under_min_isr.load(Acquire)
    }

    pub(super) fn load(&self) -> ReplicaGauges {
        let latest = self.latest_offset.load(Acquire);
        let start = self.transaction_start.load(Acquire);
        ReplicaGauges {
            is_leader: self.is_leader.load(Acquire),
            under_min_isr: self.under_min_isr.load(Acquire),
            at_min_isr: self.at_min_isr.load(Relaxed),
            log_start_offset: Offset(self.log_start_offset.load(Acquire)),
            high_watermark: Offset(self.high_watermark.load(Acquire)),
            latest_offset: (latest >= 0).then_some(Offset(latest)),
            last_stable_offset_lag: self.last_stable_offset_lag.load(Relaxed),
            oldest_transaction: (start >= 0)
                .then(|| (Offset(start), TimestampMs(self.transaction_written.load(Relaxed)))),
            log_end_offset: Offset(self.log_end_offset.load(Acquire)),
            size_bytes: self.size_bytes.load(Relaxed),
            remote_bytes: self.remote_bytes.load(Relaxed),
            upload_lag_bytes: self.upload_lag_bytes.load(Relaxed),
            waiting: self.waiting.load(Relaxed),
        }
    }
}

/// Holds a partition's lock. Before it unlocks, it updates the copies of the offsets that metrics read (GAUGE-1).
pub(super) struct StateGuard<'a> {
    state: MutexGuard<'a, State>,
    partition: &'a Partition,
    changed: bool,
    /// `None` while the lock is released.
    no_disk_calls: Option<NoDiskCalls>,
}

impl<'a> StateGuard<'a> {
    pub(super) fn new(state: MutexGuard<'a, State>, partition: &'a Partition) -> Self {
        Self {
            state,
            partition,
            changed: false,
            no_disk_calls: Some(NoDiskCalls::begin()),
        }
    }

    /// Releases the lock while `work` runs, which may block on the disk.
    pub(super) fn unlocked<T>(&mut self, work: impl FnOnce() -> T) -> T {
        self.publish();
        self.no_disk_calls = None;
        let result = MutexGuard::unlocked(&mut self.state, || {
            share_woken_task();
            work()
        });
        self.no_disk_calls = Some(NoDiskCalls::begin());
        result
    }

    /// Changes the log's files. The caller holds the writer lock. Each call releases this lock while it waits for the
    /// disk, so the replica may have another role afterwards, or be retired (WRITER-1).
    pub(super) fn log_writer(&mut self) -> LogWriter<'_> {
        LogWriter::new(self)
    }

    fn publish(&mut self) {
        if std::mem::take(&mut self.changed) {
            self.state.note_log_start();
            self.partition.count_producers(&mut self.state);
            self.partition.gauges.store(&self.state);
            self.partition.note_activity(&mut self.state);
        }
    }
}

impl LogLock for StateGuard<'_> {
    fn log(&self) -> &Log {
        &self.log
    }

    fn log_mut(&mut self) -> &mut Log {
        &mut self.log
    }

    fn run_unlocked(&mut self, work: &mut dyn FnMut()) {
        self.unlocked(work);
    }
}

impl Deref for StateGuard<'_> {
    type Target = State;

    fn deref(&self) -> &State {
        &self.state
    }
}

impl DerefMut for StateGuard<'_> {
    fn deref_mut(&mut self) -> &mut State {
        self.changed = true;
        &mut self.state
    }
}

impl Drop for StateGuard<'_> {
    fn drop(&mut self) {
        self.publish();
    }
}
