//! Syncing a partition's log (fsync). The sync runs without the partition's lock, which is taken afterwards to note the
//! result.

use std::sync::Arc;
use std::time::Duration;

use partition::SyncPromise;
use storage::{Checkpoint, FlushTask, Log, LogSummary, LogTail};
use types::Offset;

use super::LogOffsets;
use super::partition::{Partition, Role, State};
use super::wakes::Wakes;
use crate::repair_turns::RepairTurn;

/// With a journal, every record is committed within this time. Without one, the periodic sync takes up to 40 s.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

/// A log with records that have to become durable.
#[derive(Debug)]
pub(super) struct SyncDue {
    within: Duration,
    tail: Arc<LogTail>,
}

/// How urgently a log with unsynced records needs the periodic sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SyncNeed {
    /// The journal has its new records.
    Journaled,
    /// It has few new bytes, and can wait for its turn.
    InTurn,
    /// Its topic asks for the sync, or its recovery would grow.
    Now,
    /// It couldn't keep its file open. The other logs close theirs only after a sync (FILES-3).
    LacksFile,
}

impl Partition {
    /// Asks the directory's committer to make the log durable.
    pub(super) fn request_flush(&self, due: Option<SyncDue>) {
        self.request_flush_in(None, due);
    }

    /// The same for the records of a repair, whose `turn` then lasts until they are durable.
    pub(super) fn request_flush_in(&self, turn: Option<&Arc<RepairTurn>>, due: Option<SyncDue>) {
        if let Some(SyncDue { within, tail }) = due {
            self.shared.directories[self.directory()]
                .syncs
                .push(self.id, tail, within, turn);
        }
    }

    /// Syncs the log and returns the offset up to which it is synced. Blocks on the disk.
    ///
    /// # Errors
    /// The sync failed. The log then refuses further appends.
    pub fn flush(&self) -> Result<Offset, storage::LogError> {
        self.flush_with(Log::flush_task)
    }

    /// Like [`Self::flush`], with the task that `plan` returns.
    pub(crate) fn flush_with(&self, plan: fn(&Log) -> Option<FlushTask>) -> Result<Offset, storage::LogError> {
        let task = plan(&self.lock().log);
        if let Some(task) = task {
            let synced = task.run();
            let wakes = {
                let mut state = self.lock();
                if state.retired {
                    // Ignores the sync's result, because the replica is out of service (retired). Its files may be
                    // renamed or deleted by now.
                    return Ok(state.log.recovery_point());
                }
                let synced = synced.inspect_err(|error| self.report_fault(error))?;
                state.log.on_flushed(synced);
                state.on_synced()
            };
            self.run(wakes);
        }
        Ok(self.lock().log.recovery_point())
    }

    /// Acknowledges the offset up to which the log is synced. A leader counts this offset toward the high watermark. A
    /// follower sends this offset to the leader.
    pub(crate) fn count_synced_end(&self) {
        let wakes = self.lock().on_synced();
        self.run(wakes);
    }

    /// Stops all file access in the partition's directory, which is about to be renamed. The replica is already out of
    /// service (retired), so no new append can start. Blocks on the disk.
    pub(crate) fn end_flushes(&self) {
        // Waits for a running append, which may still open a file by name. After the directory is renamed, that path
        // could belong to a new topic with the same name.
        let _writer = self.writer();
        let end = self.lock().log.end_flushes();
        end.run();
    }

    /// Whether a power cut could take records from the log.
    #[cfg(test)]
    pub(crate) fn has_unsynced(&self) -> bool {
        let state = self.lock();
        state.log.durable_end() < state.log.log_end_offset()
    }

    /// What the log needs from the periodic sync. `None` if all records are synced, and no snapshot is due.
    pub(crate) fn sync_need(&self) -> Option<SyncNeed> {
        let state = self.lock();
        if state.log.recovery_point() >= state.log.log_end_offset() {
            state.log.wants_snapshot().then_some(SyncNeed::Now)
        } else if state.log.log_tail().is_journaled() && !state.log.flush_shortens_recovery() {
            Some(SyncNeed::Journaled)
        } else if !state.log.has_open_file() && !state.log.log_tail().has_journal() {
            Some(SyncNeed::LacksFile)
        } else if state.sync_due().is_some() || state.log.flush_shortens_recovery() {
            Some(SyncNeed::Now)
        } else {
            Some(SyncNeed::InTurn)
        }
    }

    /// The summary of an idle or closed log in this directory, if this `generation` of the file lacks it. Blocks on the disk.
    pub(crate) fn summary(&self, directory: usize, generation: u64) -> Option<LogSummary> {
        let _writer = self.writer.try_lock()?;
        let task = {
            let state = self.lock();
            (!state.is_busy && self.directory() == directory).then(|| state.log.summary_task(generation))??
        };
        task.run().inspect(|_| self.lock().log.on_summarised(generation))
    }

    /// Continues the promise that the start has found, or makes one. Call it before the replica gets a role.
    pub(crate) fn resume_promise(&self, synced_from: Option<Offset>) {
        self.lock().promise = SyncPromise::found(synced_from);
    }

    /// Notes that a checkpoint file was written with these offsets.
    pub(crate) fn on_checkpointed(&self, checkpoint: Checkpoint, offsets: &LogOffsets) {
        if checkpoint == Checkpoint::LogStartOffset {
            self.on_log_start_checkpointed(offsets.log_start);
        } else if checkpoint == Checkpoint::SyncedFrom {
            if offsets.promise.is_ending() {
                self.lock().promise.on_removed();
                self.count_synced_end();
            }
        } else if let Some(offset) = offsets.get(checkpoint).filter(|_| checkpoint != Checkpoint::Cleaner) {
            self.lock().log.on_checkpointed(checkpoint, offset);
        }
    }

    /// The recovery point: the offset at which log recovery starts after a crash.
    #[must_use]
    pub fn recovery_point(&self) -> Offset {
        self.lock().log.recovery_point()
    }

    /// Takes the replica out of service and closes its log for a clean shutdown.
    ///
    /// Coordinators and other brokers may still send markers and records. These writes must be refused, because the
    /// next startup trusts the indexes of a cleanly closed log. A late abort marker would be missing from the
    /// transaction index, so the aborted records would look committed.
    ///
    /// # Errors
    /// A disk error.
    pub fn close(&self) -> Result<(), storage::LogError> {
        let _writer = self.writer_or_offline()?;
        self.retire();
        self.lock().log_writer().close_clean().map(|_| ())
    }
}

impl State {
    /// Updates the leader or follower state after a sync or a change of `flush.messages`. Both can change the offset
    /// that this replica may acknowledge.
    pub(super) fn on_synced(&mut self) -> Wakes {
        let (log_end, acknowledgeable) = (self.log.log_end_offset(), self.acknowledgeable_end());
        match &mut self.role {
            Role::Leader(leader) => {
                let effects = leader.on_local_append(log_end, acknowledgeable);
                self.settle(effects)
            }
            Role::Follower(follower) => {
                if let (Some(acks), Some(follow)) = (&self.acks, follower.follow) {
                    acks.mark(follow);
                }
                Wakes::default()
            }
        }
    }

    /// When the log's newest records have to be durable. `None` if they are, or if they can wait for the periodic sync.
    pub(super) fn sync_due(&self) -> Option<SyncDue> {
        let tail = self.log.log_tail();
        let unsynced = self.log.log_end_offset().0 - tail.durable_end().0;
        let by_journal = (unsynced > 0 && tail.has_journal()).then_some(COMMIT_INTERVAL);
        let by_topic = self.settings.log.sync_within(unsynced);
        Some(SyncDue {
            within: by_topic.into_iter().chain(by_journal).min()?,
            tail: Arc::clone(tail),
        })
    }
}

#[cfg(test)]
#[path = "flush_tests.rs"]
mod tests;
