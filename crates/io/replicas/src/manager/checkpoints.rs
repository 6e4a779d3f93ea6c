//! Writes the checkpoint files of a data directory.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use metadata::levels::Level;
use partition::SyncPromise;
use storage::{Checkpoint, CheckpointEntry};
use types::TopicPartition;

use super::ReplicaManager;
use super::log_dir::LogDir;
use super::removal::{name_of, offsets_of};
use super::table::Replica;
use crate::logs::LogManagerError;
use crate::partition::{LogOffsets, Partition};

/// Tracks whether a directory's checkpoint files still list removed replicas. If so, they must be rewritten before a
/// log is created. Otherwise a new log of the same name would get the old offsets.
#[derive(Debug, Default)]
pub(super) struct Removals {
    /// The number of removals from this directory since startup.
    count: AtomicU64,
    /// The checkpoint files are up to date while `count` is below this value. Both start at 0, so the files start as
    /// outdated, because the previous process may have removed replicas too.
    checkpointed: AtomicU64,
}

/// The entries of the checkpoint files that rarely change, as they were written last. Equal ones aren't written again.
#[derive(Debug, Default)]
pub(super) struct LastWritten {
    cleaned: Option<Vec<CheckpointEntry>>,
    synced_from: Option<Vec<CheckpointEntry>>,
}

impl LastWritten {
    fn of(&mut self, checkpoint: Checkpoint) -> Option<&mut Option<Vec<CheckpointEntry>>> {
        match checkpoint {
            Checkpoint::Cleaner => Some(&mut self.cleaned),
            Checkpoint::SyncedFrom => Some(&mut self.synced_from),
            Checkpoint::RecoveryPoint | Checkpoint::HighWatermark | Checkpoint::LogStartOffset => None,
        }
    }
}

/// A log in the checkpoint files.
struct Listed {
    name: TopicPartition,
    offsets: LogOffsets,
    /// `None` if no replica uses the log yet.
    replica: Option<Arc<Partition>>,
    /// The truncation that waits for this checkpoint. It is read before `offsets`.
    lowering: Option<u64>,
}

impl Listed {
    fn entry(&self, checkpoint: Checkpoint) -> Option<CheckpointEntry> {
        let offset = self.offsets.get(checkpoint)?;
        let partition = self.name.clone();
        Some(CheckpointEntry { partition, offset })
    }
}

impl ReplicaManager {
    /// Writes all checkpoints of a directory. Blocks on the disk.
    ///
    /// # Errors
    /// A checkpoint file can't be written.
    pub fn write_checkpoints(&self, directory: usize) -> Result<(), LogManagerError> {
        self.write_checkpoints_with(directory, None, &Checkpoint::ALL)
    }

    /// Writes the checkpoints that these replicas need before their next append (TRUNC-2). If that fails, the directory goes
    /// offline, or refuses records until the checkpoints are written.
    pub async fn checkpoint_truncations(self: &Arc<Self>, partitions: &[Arc<Partition>]) {
        let waiting = partitions
            .iter()
            .filter(|partition| partition.pending_lowering(partition.directory()).is_some());
        for directory in BTreeSet::from_iter(waiting.map(|partition| partition.directory())) {
            let job = Arc::clone(self);
            let write = self
                .pool_of(directory)
                .run(move || drop(job.write_checkpoints(directory)));
            self.unless_offline(directory, write).await;
        }
    }

    /// Rewrites a directory's checkpoint files if they may still list replicas that this broker has removed. Blocks on
    /// the disk.
    ///
    /// # Errors
    /// A checkpoint file can't be written. The next call tries again.
    pub(super) fn forget_removed(&self, directory: usize) -> Result<(), LogManagerError> {
        let LogDir {
            removals, checkpoints, ..
        } = &self.directories[directory];
        let count = removals.count.load(Ordering::Acquire);
        if removals.checkpointed.load(Ordering::Acquire) <= count {
            // Force a write of the cleaner checkpoint. The remembered entries don't include those of unopened logs.
            checkpoints.lock().cleaned = None;
            self.write_checkpoints(directory)?;
            removals.checkpointed.fetch_max(count + 1, Ordering::AcqRel);
        }
        Ok(())
    }

    /// Notes that the directory's checkpoints list a replica that the broker no longer has.
    pub(super) fn note_removal(&self, directory: usize) {
        self.shared.activity.outdate(directory, &Checkpoint::ALL);
        let removals = &self.directories[directory].removals;
        removals.count.fetch_add(1, Ordering::AcqRel);
    }

    /// Writes the checkpoint files in `which`, or all if a truncation waits for them (TRUNC-2). They also get entries for
    /// `coming`, a future replica (KIP-113) that is synced to disk and about to replace the current log.
    ///
    /// # Errors
    /// A checkpoint file can't be written.
    pub(super) fn write_checkpoints_with(
        &self,
        directory: usize,
        coming: Option<&Partition>,
        which: &[Checkpoint],
    ) -> Result<(), LogManagerError> {
        let mut last_written = self.directories[directory].checkpoints.lock();
        let mut logs = self.listed_logs(directory);
        let is_lowered = logs.iter().any(|log| log.lowering.is_some());
        let which = if is_lowered { &Checkpoint::ALL } else { which };
        if let Some(partition) = coming {
            let mut offsets = partition.log_offsets();
            offsets.recovery_point = partition.status().log_end_offset;
            // The replica renews its promise here after the move.
            offsets.promise = SyncPromise::default();
            logs.push(Listed {
                name: name_of(partition.id(), partition.topic().clone()),
                offsets,
                replica: None,
                lowering: None,
            });
            // If the move fails, the next periodic checkpoint drops these entries.
            self.shared.activity.outdate(directory, which);
        }
        for checkpoint in Checkpoint::ALL.into_iter().filter(|kind| which.contains(kind)) {
            let mut entries: Vec<_> = logs.iter().filter_map(|log| log.entry(checkpoint)).collect();
            // Release 0.5 wouldn't remove a promise. Until the metadata has arrived, the entries are those of the start.
            let has_replicas = || logs.iter().any(|log| log.replica.is_some());
            if checkpoint == Checkpoint::SyncedFrom
                && self.shared.image.load().level() < Level::ELECTIONS
                && has_replicas()
            {
                entries.clear();
            }
            let mut last = last_written.of(checkpoint);
            // After a failed write, the file may have either content.
            if last.as_deref_mut().and_then(Option::take).as_ref() != Some(&entries) {
                self.logs
                    .write_checkpoint(directory, checkpoint, &entries)
                    .inspect_err(|_| self.shared.activity.outdate(directory, which))?;
            }
            if let Some(last) = last {
                *last = Some(entries);
            }
            for log in &logs {
                if let Some(replica) = &log.replica {
                    replica.on_checkpointed(checkpoint, &log.offsets);
                }
            }
        }
        for log in logs {
            if let (Some(replica), Some(lowering)) = (log.replica, log.lowering) {
                replica.on_lowering_checkpointed(lowering);
            }
        }
        Ok(())
    }

    /// Writes those of the `due` checkpoints that are outdated (IDLE-2). If none is, it probes the disk instead, so that an
    /// idle broker still notices a failed or hanging one. Blocks on the disk.
    ///
    /// # Errors
    /// A file can't be written. The checkpoints stay outdated.
    pub(super) fn write_outdated(&self, directory: usize, mut due: Vec<Checkpoint>) -> Result<(), LogManagerError> {
        due.retain(|checkpoint| self.shared.activity.take_outdated(directory, *checkpoint));
        if due.is_empty() {
            return self.logs.probe(directory);
        }
        self.write_checkpoints_with(directory, None, &due)
    }

    /// The logs of a directory, also those that no replica uses. `LogManager` adds the unopened ones.
    fn listed_logs(&self, directory: usize) -> Vec<Listed> {
        let table = self.table.lock();
        let unused = table.unserved().filter_map(|(id, replica)| {
            let offsets = match replica {
                Replica::Open(found) => offsets_of(found),
                Replica::Removing { offsets, .. } => (*offsets)?,
                _ => return None,
            };
            let place = replica.place().filter(|place| place.directory == directory)?;
            Some(Listed {
                name: name_of(id, place.topic),
                offsets,
                replica: None,
                lowering: None,
            })
        });
        let (mut logs, partitions) = (Vec::from_iter(unused), self.partitions_in(directory));
        drop(table);
        logs.extend(partitions.into_iter().map(|partition| Listed {
            name: name_of(partition.id(), partition.topic().clone()),
            lowering: partition.pending_lowering(directory),
            offsets: partition.log_offsets(),
            replica: Some(partition),
        }));
        logs
    }
}
