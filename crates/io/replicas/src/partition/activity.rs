//! Which replicas need periodic work, and which checkpoint files are outdated.
//!
//! Both follow from a replica's state. The lock guard compares it after every change (GAUGE-1), so no operation has to
//! announce its changes.
//!
//! - IDLE-1: a replica is *busy* while it has unsynced or cached records, a follower that may leave or join the ISR, or
//!   replication that waits. Only the periodic sync makes it idle again, under its lock.
//! - IDLE-2: a change of a checkpointed offset marks that file as outdated before the replica's lock is released. The
//!   writer clears the mark before it reads the offsets.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use partition::SyncPromise;
use storage::{Checkpoint, Log};
use tokio::sync::Notify;
use types::{Offset, TopicIdPartition};

use super::partition::{Partition, Role, State};

/// The periodic work that a broker's replicas are waiting for.
#[derive(Debug)]
pub(crate) struct Activity {
    /// The number of busy replicas of each partition. A removed replica may outlive the creation of its successor.
    busy: Mutex<BTreeMap<TopicIdPartition, u32>>,
    /// Notified when a replica becomes busy.
    became_busy: Notify,
    /// For each data directory and each kind of checkpoint: whether the file is outdated.
    outdated: Vec<[AtomicBool; Checkpoint::ALL.len()]>,
}

impl Activity {
    /// All checkpoints start as outdated.
    pub(crate) fn new(directories: usize) -> Self {
        let all = |_| Checkpoint::ALL.map(|_| AtomicBool::new(true));
        Self {
            busy: Mutex::default(),
            became_busy: Notify::new(),
            outdated: (0..directories).map(all).collect(),
        }
    }

    /// The partitions with a busy replica.
    pub(crate) fn busy(&self) -> Vec<TopicIdPartition> {
        self.busy.lock().keys().copied().collect()
    }

    /// Waits until a replica is busy. Only one task may wait.
    pub(crate) async fn any_busy(&self) {
        while self.busy.lock().is_empty() {
            self.became_busy.notified().await;
        }
    }

    fn set_busy(&self, id: TopicIdPartition, is_busy: bool) {
        let mut busy = self.busy.lock();
        let count = busy.entry(id).or_default();
        *count = if is_busy { *count + 1 } else { count.saturating_sub(1) };
        if *count == 0 {
            busy.remove(&id);
        } else {
            self.became_busy.notify_one();
        }
    }

    fn mark(&self, directory: usize, checkpoint: Checkpoint) -> Option<&AtomicBool> {
        self.outdated.get(directory)?.get(checkpoint as usize)
    }

    /// Marks checkpoint files of a directory as outdated.
    pub(crate) fn outdate(&self, directory: usize, which: &[Checkpoint]) {
        for mark in which.iter().filter_map(|checkpoint| self.mark(directory, *checkpoint)) {
            // Every acknowledgement comes here. A store would take the cache line from the other cores.
            if !mark.load(Ordering::SeqCst) {
                mark.store(true, Ordering::SeqCst);
            }
        }
    }

    /// Returns whether a checkpoint file is outdated, and clears its mark.
    pub(crate) fn take_outdated(&self, directory: usize, checkpoint: Checkpoint) -> bool {
        self.mark(directory, checkpoint)
            .is_none_or(|mark| mark.swap(false, Ordering::SeqCst))
    }
}

/// A log's offsets for the checkpoint files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LogOffsets {
    pub(crate) recovery_point: Offset,
    high_watermark: Offset,
    pub(crate) log_start: Offset,
    cleaned: Option<Offset>,
    pub(crate) promise: SyncPromise,
}

impl LogOffsets {
    pub(crate) fn of(log: &Log, high_watermark: Offset, promise: SyncPromise) -> Self {
        Self {
            recovery_point: log.recovery_point(),
            high_watermark,
            log_start: log.log_start_offset(),
            cleaned: log.cleaned_up_to(),
            promise,
        }
    }

    /// The offset for one file. `None` if that file doesn't list the log.
    pub(crate) fn get(&self, checkpoint: Checkpoint) -> Option<Offset> {
        match checkpoint {
            Checkpoint::RecoveryPoint => Some(self.recovery_point),
            Checkpoint::HighWatermark => Some(self.high_watermark),
            Checkpoint::LogStartOffset => Some(self.log_start).filter(|start| *start > Offset::ZERO),
            Checkpoint::Cleaner => self.cleaned,
            Checkpoint::SyncedFrom => self.promise.synced_from(),
        }
    }
}

impl State {
    /// Whether the periodic sync or the check for lag has work here (IDLE-1).
    fn has_work(&self) -> bool {
        let end = self.log.log_end_offset();
        let is_replicated = match &self.role {
            Role::Leader(leader) => leader.is_idle(),
            Role::Follower(_) => !self.progress.is_waiting(end),
        };
        !is_replicated || self.log.recovery_point() < end || self.end_at_round != end || self.log.has_upkeep()
    }
}

impl Partition {
    /// Runs after every change of `state`, before its lock is released.
    pub(super) fn note_activity(&self, state: &mut State) {
        let is_synced = state.settings.log.acknowledges_synced_end();
        state.promise.update(is_synced, state.log.log_end_offset());
        let offsets = if state.is_truncating {
            state.offsets
        } else {
            LogOffsets::of(&state.log, state.high_watermark(), state.promise)
        };
        let before = std::mem::replace(&mut state.offsets, offsets);
        if before != offsets {
            for checkpoint in Checkpoint::ALL {
                if before.get(checkpoint) != offsets.get(checkpoint) {
                    self.shared.activity.outdate(self.directory(), &[checkpoint]);
                }
            }
            if before.promise.synced_from() != offsets.promise.synced_from() {
                self.shared.checkpoint_soon(self.directory());
            }
        }
        let is_busy = !state.retired && (state.is_busy || state.has_work());
        self.set_busy(state, is_busy);
    }

    /// Makes an idle replica busy if a read has left a file open, or has met a wrong index. Reads do this without the lock.
    pub(super) fn note_file_read(&self) {
        self.note_activity(&mut self.lock());
    }

    fn set_busy(&self, state: &mut State, is_busy: bool) {
        if std::mem::replace(&mut state.is_busy, is_busy) == is_busy {
            return;
        }
        self.shared.activity.set_busy(self.id, is_busy);
        if is_busy && let Role::Leader(leader) = &mut state.role {
            leader.on_idle_until(self.shared.steady.now());
        }
    }

    /// Frees the cached batches that were appended before the previous call. Consumers that keep up have read them by
    /// now. A log without new records frees all of its buffers, and its replica may become idle.
    pub fn release_old(&self) {
        let mut state = self.lock();
        let end = state.log.log_end_offset();
        let before = std::mem::replace(&mut state.end_at_round, end);
        if before == end {
            state.log.release_idle();
            state.waiters.release_idle();
            if !state.has_work() {
                self.set_busy(&mut state, false);
            }
        } else {
            state.log.release_tail_below(before);
            state.log.release_unread();
        }
    }

    /// The offsets for the checkpoint files, all from the same moment.
    pub(crate) fn log_offsets(&self) -> LogOffsets {
        self.lock().offsets
    }
}

#[cfg(test)]
#[path = "activity_tests.rs"]
mod tests;
