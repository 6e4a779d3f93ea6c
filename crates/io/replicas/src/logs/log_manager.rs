//! A broker's data directories: which logs they hold, and whether the last shutdown was clean. Here *unclean* means
//! that records may have been lost.
//!
//! UNCLEAN-1: each directory stores an *incarnation* file with the ids of the boot and the mount, and the broker epoch.
//! The file is written after the controller has committed the registration. If the clean-shutdown marker is missing at the
//! next start, only the same two ids prove that unsynced writes have survived. Otherwise all partitions of the
//! directory count as unclean. A log that ends below its checkpointed high watermark is unclean in any case.
//! So is a log that recovery has cut, or in which it has found damage.
//!
//! UNCLEAN-2: a clean shutdown checkpoints each log's end offset as its recovery point. A log that is shorter or
//! missing at the next start makes the whole broker unclean. Even records above a follower's high watermark may have
//! been acknowledged, because that high watermark lags behind the leader's. The exception is a log that ends below its
//! checkpointed high watermark: only its own partition is unclean (UNCLEAN-1).
//!
//! UNCLEAN-3: after the process was killed, a log that is shorter than its checkpoint doesn't prove data loss. The
//! broker may have truncated the log since the checkpoint. A missing log does prove data loss, because the broker
//! removes a replica from the high watermark checkpoint before it deletes the replica's directory. So a log that has
//! committed records in that checkpoint, but no directory, makes the whole broker unclean.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use parking_lot::Mutex;
use storage::{
    Checkpoint, CheckpointEntry, DirectoryHealth, DirectoryRemoval, FileSystem, Incarnation, Log, LogConfig,
    LogDirectory, MetaProperties, RetiredPartition,
};
use types::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, Offset, TimestampMs, TopicId, TopicIdPartition, TopicName,
    TopicPartition, Uuid,
};

use super::data_directory::{DataDirectory, OpenDirectory, UseError};
use super::log_manager_error::LogManagerError;
use super::set_aside::SetAsideLogs;
use super::unopened::UnopenedLog;

/// Where a partition's log is.
#[derive(Debug, Clone)]
pub(crate) struct Place {
    /// Index of the data directory.
    pub(crate) directory: usize,
    /// The topic's name in the name of the log's directory.
    pub(crate) topic: TopicName,
}

/// An open log that has no replica yet.
#[derive(Debug)]
pub struct FoundLog {
    /// The open log.
    pub log: Box<Log>,
    /// The topic's name.
    pub topic: TopicName,
    /// Checkpointed high watermark.
    pub high_watermark: Offset,
    /// The checkpointed promise to sync records before acknowledging them.
    pub synced_from: Option<Offset>,
    /// Index of the data directory.
    pub directory: usize,
    /// The log is shorter than the recovery point that the checkpoint file still has (TRUNC-2).
    pub is_lowered: bool,
}

/// The logs that were found at startup.
#[derive(Debug, Default)]
pub struct FoundLogs {
    /// The open logs.
    pub logs: HashMap<TopicIdPartition, FoundLog>,
    /// Whether the whole broker counts as unclean: the last shutdown may have lost records of any of its replicas.
    pub unclean: bool,
    /// The partitions whose replica may have lost records in the last shutdown.
    pub unclean_partitions: Vec<TopicIdPartition>,
    /// The replicas that have all records that they acknowledged, even if they are unclean.
    pub synced_partitions: Vec<TopicPartition>,
    /// The last broker epoch, if all directories store the same one.
    pub previous_epoch: Option<BrokerEpoch>,
    /// Otherwise the newest one. `synced_partitions` then has only logs from the directories that store it.
    pub synced_epoch: Option<BrokerEpoch>,
    /// The partitions whose only log is in a directory that stores an older one.
    pub returned_partitions: Vec<TopicIdPartition>,
}

/// The data directories of this broker, addressed by their index in `log.dirs`.
#[derive(Debug)]
pub struct LogManager {
    pub(super) node: BrokerId,
    pub(super) directories: Vec<DataDirectory>,
    /// The index of the data directory with this node's metadata log. The node can't run without that directory.
    pub(super) metadata: Option<usize>,
    pub(super) partitions: Mutex<Vec<usize>>,
    /// This process's boot id and broker epoch, once it is registered.
    pub(super) incarnation: Mutex<Option<Incarnation>>,
    /// Logs that couldn't be opened at startup because their directory was full.
    pub(super) unopened: Mutex<BTreeMap<(TopicIdPartition, usize), UnopenedLog>>,
    pub(super) set_aside: Mutex<SetAsideLogs>,
    /// The ids that the directories which can't be opened had in the last run.
    pub(super) unreadable_neighbours: Mutex<BTreeSet<String>>,
    /// Whether work on many logs may start threads. A simulation has none.
    pub(super) has_threads: AtomicBool,
}

impl LogManager {
    /// Locks the directories and checks their `meta.properties`. An unreadable directory is offline. `metadata` is the
    /// directory of this node's metadata log.
    ///
    /// # Errors
    /// A directory belongs to another node or process, or [`Self::check_usable`] fails.
    pub fn open(
        file_system: &Arc<dyn FileSystem>,
        paths: &[PathBuf],
        metadata: Option<&Path>,
        node: BrokerId,
        new_id: &mut dyn FnMut() -> Uuid,
    ) -> Result<Self, LogManagerError> {
        let mut directories = Vec::new();
        for path in paths {
            directories.push(match DataDirectory::open(file_system, path, node, new_id) {
                Ok(directory) => directory,
                Err(UseError::Foreign(error)) => return Err(error),
                Err(UseError::Broken(error)) => DataDirectory::offline(file_system, path, &error.to_string()),
            });
        }
        let logs = Self {
            node,
            metadata: metadata.and_then(|metadata| paths.iter().position(|path| path == metadata)),
            partitions: Mutex::new(vec![0; directories.len()]),
            incarnation: Mutex::default(),
            unopened: Mutex::default(),
            set_aside: Mutex::default(),
            unreadable_neighbours: Mutex::default(),
            has_threads: AtomicBool::new(false),
            directories,
        };
        logs.check_usable()?;
        logs.check_distinct()?;
        Ok(logs)
    }

    /// Checks whether enough data directories are online for this process to continue (see "promise DISK" in
    /// `docs/reference/promises.md`).
    ///
    /// # Errors
    /// All directories are offline, or the directory with the metadata log is offline.
    pub fn check_usable(&self) -> Result<(), LogManagerError> {
        let metadata = self.metadata.and_then(|at| self.directories.get(at));
        if let Some(directory) = metadata.filter(|directory| directory.health.is_offline()) {
            return Err(directory.unusable("it holds the metadata log"));
        }
        match self.directories.last() {
            Some(last) if self.directories.iter().all(|directory| directory.health.is_offline()) => {
                Err(last.unusable("no other log directory is online"))
            }
            _ => Ok(()),
        }
    }

    /// The ids of the online directories.
    #[must_use]
    pub fn directory_ids(&self) -> Vec<DirectoryId> {
        let online = self.directories.iter().filter_map(DataDirectory::online);
        online.map(|open| open.id).collect()
    }

    /// The health of all directories.
    pub fn healths(&self) -> impl Iterator<Item = &Arc<DirectoryHealth>> {
        self.directories.iter().map(|directory| &directory.health)
    }

    /// The health of one directory.
    #[must_use]
    pub fn health(&self, at: usize) -> &Arc<DirectoryHealth> {
        &self.directories[at].health
    }

    /// The ids of the directories that failed while this process ran.
    #[must_use]
    pub fn offline_directory_ids(&self) -> Vec<DirectoryId> {
        let offline = self
            .directories
            .iter()
            .filter(|directory| directory.health.is_offline());
        offline
            .filter_map(|directory| Some(directory.open.as_ref()?.id))
            .collect()
    }

    /// Whether any data directory is offline.
    #[must_use]
    pub fn any_offline(&self) -> bool {
        self.directories.iter().any(|directory| directory.health.is_offline())
    }

    /// The longest time for which the disk of an online directory has made no progress.
    #[must_use]
    pub fn without_progress(&self) -> Duration {
        let online = self.healths().filter(|health| !health.is_offline());
        online.map(|health| health.without_progress()).max().unwrap_or_default()
    }

    /// Runs `work` in every online directory. A directory that fails goes offline, and the others continue.
    pub(super) fn in_each(
        &self,
        mut work: impl FnMut(usize, &LogDirectory, DirectoryId) -> Result<(), LogManagerError>,
    ) -> Result<(), LogManagerError> {
        for (at, data) in self.directories.iter().enumerate() {
            let Some(open) = data.online() else { continue };
            match work(at, &open.directory, open.id) {
                Err(LogManagerError::Directory(_) | LogManagerError::Log(_)) if data.health.is_offline() => {}
                other => other?,
            }
        }
        self.check_usable()
    }

    /// The cluster id in the directories' `meta.properties`.
    ///
    /// # Errors
    /// A disk error.
    pub fn cluster_id(&self) -> Result<Option<ClusterId>, LogManagerError> {
        let mut found = None;
        self.in_each(|_, directory, _| {
            if found.is_none() {
                found = directory
                    .meta_properties()?
                    .and_then(|properties| properties.cluster_id);
            }
            Ok(())
        })?;
        Ok(found)
    }

    /// Writes the cluster id to the directories without one.
    ///
    /// # Errors
    /// A directory belongs to another cluster.
    pub fn join_cluster(&self, cluster: &ClusterId) -> Result<(), LogManagerError> {
        self.in_each(|_, directory, id| {
            let properties = directory.meta_properties()?.unwrap_or_default();
            match &properties.cluster_id {
                Some(found) if found == cluster => Ok(()),
                Some(found) => Err(LogManagerError::OtherCluster {
                    path: directory.path().to_owned(),
                    found: found.clone(),
                    ours: cluster.clone(),
                }),
                None => {
                    let joined = MetaProperties {
                        cluster_id: Some(cluster.clone()),
                        node_id: Some(self.node),
                        directory_id: Some(id),
                    };
                    Ok(directory.write_meta_properties(&joined)?)
                }
            }
        })
    }

    /// Chooses the online directory with the lowest `rank`, then with the fewest partitions, and increments its
    /// count. A full or stalled directory is chosen only if all online ones are. A `cordoned` one is chosen only if
    /// no other has room, because the replica is already assigned to this broker.
    #[must_use]
    pub fn choose<K: Ord>(&self, cordoned: &[usize], rank: impl Fn(usize) -> K) -> usize {
        let mut counts = self.partitions.lock();
        let online = counts
            .iter()
            .zip(&self.directories)
            .enumerate()
            .filter(|(_, (_, data))| !data.health.is_offline());
        let at = online
            .min_by_key(|(at, (count, data))| {
                (
                    data.health.is_full() || data.health.is_stalled(),
                    cordoned.contains(at),
                    rank(*at),
                    **count,
                )
            })
            .map(|(at, _)| at);
        if let Some(count) = at.and_then(|at| counts.get_mut(at)) {
            *count += 1;
        }
        at.unwrap_or(0)
    }

    /// Opens or creates a partition's log in the directory that [`Self::choose`] returned.
    ///
    /// # Errors
    /// A disk error.
    pub fn create(
        &self,
        chosen: usize,
        partition: &TopicPartition,
        id: TopicIdPartition,
        config: LogConfig,
        now: TimestampMs,
    ) -> Result<Log, LogManagerError> {
        self.create_in(chosen, partition, id, config, now)
            .inspect_err(|_| self.forget(chosen))
    }

    fn create_in(
        &self,
        at: usize,
        partition: &TopicPartition,
        id: TopicIdPartition,
        config: LogConfig,
        now: TimestampMs,
    ) -> Result<Log, LogManagerError> {
        let directory = self.open_directory(at)?;
        self.check_name(at, partition, id.topic_id)?;
        let (input, cleaned) = self.input_of(at, id, now);
        let path = directory.partition_path(partition);
        if !self.is_unopened(at, id) {
            // The removal of an earlier replica may have failed.
            self.journal(at)?.release(&[(id, partition)])?;
            self.clear_place(at, partition, Some(id.topic_id))?;
        }
        let (files, journal) = (directory.shared_file_system(), self.journal(at)?);
        journal.store_fences()?;
        let link = journal.link(id, partition.topic.clone());
        let mut log = Log::open_with(files, &path, id.topic_id, config, input, Some(link))?;
        if let Some(cleaned) = cleaned {
            log.set_first_dirty_offset(cleaned);
        }
        directory.hold_name(partition, id.topic_id);
        self.on_opened(at, id, partition);
        Ok(log)
    }

    /// Increments the partition count of directory `at`. New partitions go to the directory with the lowest count.
    pub fn take_place(&self, at: usize) {
        if let Some(count) = self.partitions.lock().get_mut(at) {
            *count += 1;
        }
    }

    /// The partition count of directory `at`.
    pub(crate) fn log_count(&self, at: usize) -> usize {
        self.partitions.lock().get(at).copied().unwrap_or(0)
    }

    /// Decrements the partition count of directory `at`.
    pub(crate) fn forget(&self, at: usize) {
        if let Some(count) = self.partitions.lock().get_mut(at) {
            *count = count.saturating_sub(1);
        }
    }

    pub(crate) fn open_directory(&self, at: usize) -> Result<&LogDirectory, LogManagerError> {
        Ok(&self.online(at)?.directory)
    }

    pub(crate) fn online(&self, at: usize) -> Result<&OpenDirectory, LogManagerError> {
        let data = &self.directories[at];
        data.online().ok_or_else(|| data.unusable("it holds the partition"))
    }

    /// Renames the directories of deleted partitions. The caller runs the returned tasks to delete the files.
    ///
    /// # Errors
    /// A disk error. The caller must not delete any files then, because the renames may not be durable.
    pub fn retire(
        &self,
        at: usize,
        partitions: &[(TopicPartition, TopicId)],
    ) -> Result<Vec<RetiredPartition>, LogManagerError> {
        let (awaited, mut leaving) = (self.awaits_rewriting(at), Vec::new());
        for (name, topic_id) in partitions {
            self.forget(at);
            let id = TopicIdPartition {
                topic_id: *topic_id,
                partition: name.partition,
            };
            self.unopened.lock().remove(&(id, at));
            leaving.push((id, name));
        }
        self.release_all(at, &leaving)?;
        self.journal(at)?.erase();
        let names: Vec<(&TopicPartition, Uuid)> = partitions.iter().map(|(name, id)| (name, id.0)).collect();
        let retired = self.open_directory(at)?.retire_partitions(&names)?;
        if awaited && retired.iter().all(Result::is_ok) {
            self.catch_up_unless_waiting(at);
        }
        Ok(retired)
    }

    /// Takes the list of deleted partitions' directories that the previous broker process didn't remove.
    #[must_use]
    pub fn take_leftovers(&self, at: usize) -> Vec<DirectoryRemoval> {
        let open = self.directories.get(at).and_then(|data| data.open.as_ref());
        open.map(|open| std::mem::take(&mut *open.leftovers.lock()))
            .unwrap_or_default()
    }

    /// Writes one checkpoint file of one directory.
    ///
    /// # Errors
    /// A disk error.
    pub fn write_checkpoint(
        &self,
        at: usize,
        checkpoint: Checkpoint,
        entries: &[CheckpointEntry],
    ) -> Result<(), LogManagerError> {
        let entries = self.with_unopened(at, checkpoint, entries);
        Ok(self.open_directory(at)?.write_checkpoint(checkpoint, &entries)?)
    }

    /// Checks that a directory's disk still takes writes. See [`LogDirectory::probe`].
    pub(crate) fn probe(&self, at: usize) -> Result<(), LogManagerError> {
        Ok(self.open_directory(at)?.probe()?)
    }

    /// The number of directories.
    #[must_use]
    pub fn directory_count(&self) -> usize {
        self.directories.len()
    }

    /// A directory's path.
    #[must_use]
    pub fn path(&self, at: usize) -> &Path {
        self.directories[at].health.path()
    }

    /// The online directories, grouped by their volume.
    pub(crate) fn directories_by_volume(&self) -> Vec<Vec<usize>> {
        let mut by_device: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
        for (at, data) in self.directories.iter().enumerate() {
            if let Some(open) = data.online() {
                by_device.entry(open.device).or_default().push(at);
            }
        }
        by_device.into_values().collect()
    }

    /// Total and usable bytes of a directory's volume. `None` if they are unknown.
    #[must_use]
    pub fn volume(&self, at: usize) -> Option<(u64, u64)> {
        let directory = self.open_directory(at).ok()?;
        Some((directory.total_bytes().ok()?, directory.free_bytes().ok()?))
    }

    /// Writes the clean-shutdown marker, after all logs of the directory were closed.
    ///
    /// A process that never registered with the controller writes no marker. Otherwise a directory that was unclean at
    /// this startup would look clean at the next one.
    ///
    /// # Errors
    /// A disk error.
    pub fn write_clean_shutdown(&self, at: usize, epoch: BrokerEpoch) -> Result<(), LogManagerError> {
        if self.incarnation.lock().is_none() {
            return Ok(());
        }
        match self.write_neighbours(at, true) {
            Err(error) if error.is_full() => {}
            written => written?,
        }
        Ok(self.open_directory(at)?.write_clean_shutdown(epoch)?)
    }
}

#[cfg(test)]
#[path = "log_manager_tests.rs"]
mod tests;
