//! Moves the states of idle producers to disk, and recalls them for their next batch (PID-4).
//!
//! The files are read and written under the writer lock, but without the partition's lock (WRITER-1).

use std::sync::atomic::Ordering::Relaxed;

use storage::LogError;
use types::{ProducerId, TimestampMs};

use super::gauges::StateGuard;
use super::partition::{Partition, Role, State};
use super::producer_memory::MANY_PRODUCERS;
use super::writer::handed_over;
use crate::client_memory::Pressure;

/// A producer that writes more often stays in memory, unless new ones have to wait.
const IDLE_MS: i64 = 60_000;
/// The same while new producers wait.
const IDLE_WHEN_FULL_MS: i64 = 5_000;
/// A file is worth its syncs if it takes one in this many of the replica's producers.
const WORTHWHILE_PART: usize = 4;

impl Partition {
    /// Gives the leader's state of a producer what only the disk has. The caller holds the writer lock, and checks the
    /// role afterwards.
    pub(super) fn recall_producer(&self, state: &mut StateGuard<'_>, id: ProducerId) -> Result<(), LogError> {
        let is_leader = matches!(state.role, Role::Leader(_)) && !state.retired;
        let Some(task) = state.log.recall_task(id).filter(|_| is_leader) else {
            return Ok(());
        };
        let expired_until = self.producers_expired_until();
        let entry = match state.unlocked(|| self.on_disk(|| task.run(expired_until))) {
            Err(error) if error.needs_producer_replay() => {
                self.replay_producers(state, &error)?;
                // The replay may have stored the producer again.
                let again = state.log.recall_task(id);
                again.map_or(Ok(None), |task| {
                    state.unlocked(|| self.on_disk(|| task.run(expired_until)))
                })?
            }
            entry => entry?,
        };
        state
            .log
            .producers_mut()
            .on_recalled(id, entry, self.shared.clock.now());
        Ok(())
    }

    /// Stores producers of any age before an append, if they arrive faster than the background task stores them. The
    /// caller holds the writer lock, and checks the role afterwards.
    pub(super) fn make_room_for_producers(&self, state: &mut StateGuard<'_>) {
        if state.producer_memory.must_store {
            state.producer_memory.must_store = false;
            let half = state.log.producers().len().div_ceil(2);
            self.store_producers(state, half, 0);
        }
    }

    /// Stores the idle producers if memory is short, or if the replica has very many. Blocks on the disk.
    pub(crate) fn store_idle_producers(&self, pressure: Pressure) {
        let idle_ms = if pressure >= Pressure::Full {
            IDLE_WHEN_FULL_MS
        } else {
            IDLE_MS
        };
        let is_wanted = |state: &State| {
            let (producers, now) = (state.log.producers(), self.shared.clock.now());
            let has_many = pressure >= Pressure::HalfFull && producers.len() > self.guaranteed_producers() / 2;
            let worthwhile = producers.len() / WORTHWHILE_PART;
            (has_many || producers.len() > MANY_PRODUCERS) && producers.idle_for(now, idle_ms).nth(worthwhile).is_some()
        };
        while self.may_store_producers() && is_wanted(&self.lock()) {
            let Some(_writer) = self.writer() else { return };
            if !self.store_producers(&mut self.lock(), usize::MAX, idle_ms) {
                return;
            }
        }
    }

    /// Removes expired files, and merges the others. Blocks on the disk, but appends go on.
    pub(crate) fn merge_stored_producers(&self) {
        while self.lock().log.has_stored_producers() {
            match self.merge_once() {
                Ok(true) => {}
                Ok(false) => return,
                Err(error) if error.needs_producer_replay() => {
                    let Some(_writer) = self.writer() else { return };
                    if let Err(error) = self.replay_producers(&mut self.lock(), &error) {
                        self.report_fault(&error);
                    }
                    return;
                }
                Err(error) => return self.report_fault(&error),
            }
        }
    }

    /// Returns whether there was anything to merge.
    fn merge_once(&self) -> Result<bool, LogError> {
        let expired_until = self.producers_expired_until();
        let merge = {
            let _writer = self.writer_or_offline()?;
            let mut state = self.lock();
            if state.retired {
                return Ok(false);
            }
            state.log_writer().expire_stored_producers(expired_until)?;
            let Some(plan) = state.log.plan_producers_merge() else {
                return Ok(false);
            };
            drop(state);
            plan.open()?
        };
        let merged = merge.run(expired_until);
        let installed = self.with_log(|log| log.install_merged_producers(merged))?;
        Ok(installed.is_some())
    }

    /// Returns whether any producer has left memory. The caller holds the writer lock.
    fn store_producers(&self, state: &mut StateGuard<'_>, count: usize, idle_ms: i64) -> bool {
        if state.retired || state.health.is_full() {
            return false;
        }
        state.log.allow_stored_producers();
        let Some(task) = state.log.store_task(count, self.shared.clock.now(), idle_ms) else {
            return false;
        };
        let stored = state.unlocked(|| self.on_disk(|| task.run())).and_then(|stored| {
            state.log.on_producers_stored(stored);
            // Without a new snapshot, the replay after a crash would bring all these producers back.
            self.on_disk(|| state.log_writer().write_producer_snapshot())
        });
        stored.inspect_err(|error| self.report_fault(error)).is_ok()
    }

    /// The caller holds the writer lock.
    pub(super) fn replay_producers(&self, state: &mut StateGuard<'_>, error: &LogError) -> Result<(), LogError> {
        if state.retired {
            return Ok(());
        }
        tracing::warn!(%error, "replaying the producer states, because a file of them is damaged");
        let replayed = self.on_disk(|| state.log_writer().replay_all_producers(self.shared.clock.now()));
        // A follower's next request asks for the states of deleted batches (PID-9).
        state.end_follow();
        replayed
    }

    /// Runs work that may block, but not in place of the runtime's tasks (WRITER-3, WRITER-4).
    pub(super) fn on_disk<T>(&self, work: impl FnOnce() -> T) -> T {
        self.gate().occupy(|| handed_over(work))
    }

    /// A stored producer has expired if its last write was at this time or earlier.
    pub(super) fn producers_expired_until(&self) -> TimestampMs {
        let expiration_ms = self.shared.producer_id_expiration_ms.load(Relaxed);
        TimestampMs(self.shared.clock.time().agreed.0.saturating_sub(expiration_ms))
    }
}
