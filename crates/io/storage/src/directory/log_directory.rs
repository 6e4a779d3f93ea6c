//! One entry of `log.dirs`, locked against other processes.

use std::collections::HashSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use types::{TopicPartition, Uuid};

use crate::atomic_file::{create_dir_durably, ignore_not_found, write_beside};
use crate::descriptors::waiting_for_descriptors;
use crate::directory::directory_error::DirectoryContext;
use crate::directory::shared_names::NameHolders;
use crate::directory::{DirectoryError, PartitionDirectory, SetAsideLog, partition_directory};
use crate::directory_health::DirectoryHealth;
use crate::file_names::{LEFT, PARTITION_METADATA};
use crate::file_system::{FileLock, FileSystem};
use crate::guarded_file_system::GuardedFileSystem;
use crate::journal::Journal;
use crate::log::read_topic_id;
use crate::log_error::LogError;

const LOCK_FILE_NAME: &str = ".lock";
const PROBE_FILE_NAME: &str = "klamm.probe";

/// A log directory. It stays locked against other processes until this value is dropped.
#[derive(Debug)]
pub struct LogDirectory {
    file_system: Arc<dyn FileSystem>,
    /// For the directory's own files. The broker can't continue without their changes (FILES-2).
    waiting: Arc<dyn FileSystem>,
    /// For files whose loss is no reason to take the directory offline.
    pub(super) unguarded: Arc<dyn FileSystem>,
    path: PathBuf,
    health: Arc<DirectoryHealth>,
    pub(super) holders: NameHolders,
    _lock: Box<dyn FileLock>,
}

/// A task that removes a partition directory that was renamed for deletion. It may take a long time, so run it on a
/// blocking thread.
#[derive(Debug)]
#[must_use = "the space is freed when it runs"]
pub struct DirectoryRemoval {
    file_system: Arc<dyn FileSystem>,
    path: PathBuf,
}

/// The result of renaming one partition's directory for deletion: a task that removes the renamed directory. `None` if
/// the partition had no directory.
pub type RetiredPartition = Result<Option<DirectoryRemoval>, DirectoryError>;

impl DirectoryRemoval {
    /// Removes the directory. A missing directory isn't an error.
    ///
    /// # Errors
    /// `Storage` if the directory can't be removed.
    pub fn run(self) -> Result<(), DirectoryError> {
        ignore_not_found(self.file_system.remove_dir_all(&self.path)).during("remove", &self.path)
    }
}

impl LogDirectory {
    /// Opens and locks the log directory, and creates it if it is missing.
    ///
    /// # Errors
    /// `Locked` if another process, or another entry of `log.dirs`, uses the directory. `Storage` if the directory or
    /// its lock file can't be created.
    pub fn open(file_system: Arc<dyn FileSystem>, path: &Path) -> Result<Self, DirectoryError> {
        create_dir_durably(&*file_system, path).during("create", path)?;
        let lock_path = path.join(LOCK_FILE_NAME);
        let lock = match file_system.lock(&lock_path) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                return Err(DirectoryError::Locked { path: path.to_owned() });
            }
            other => other.during("lock", &lock_path)?,
        };
        let health = DirectoryHealth::new(Arc::clone(&file_system), path);
        health.hold_reserve();
        let guarded: Arc<dyn FileSystem> =
            Arc::new(GuardedFileSystem::new(Arc::clone(&file_system), Arc::clone(&health)));
        Ok(Self {
            holders: NameHolders::probe(&*file_system, path, LOCK_FILE_NAME)?,
            waiting: waiting_for_descriptors(Arc::clone(&guarded)),
            unguarded: waiting_for_descriptors(file_system),
            file_system: guarded,
            path: path.to_owned(),
            health,
            _lock: lock,
        })
    }

    /// Reads the directory's journal. Call it once, before a log is opened. `salt` is a random number.
    ///
    /// # Errors
    /// `Storage` if a file can't be read.
    pub fn open_journal(&self, salt: u64) -> Result<Arc<Journal>, DirectoryError> {
        let (guarded, unguarded) = (Arc::clone(&self.waiting), Arc::clone(&self.unguarded));
        let journal = Journal::open(self.health(), guarded, unguarded, salt).map_err(|error| match error {
            LogError::Storage { source, .. } => source,
            other => io::Error::other(other),
        });
        journal.map(Arc::new).during("read the journal in", &self.path)
    }

    /// Whether the directory is online, full or offline. All logs in the directory share this state.
    #[must_use]
    pub fn health(&self) -> Arc<DirectoryHealth> {
        Arc::clone(&self.health)
    }

    /// The log directory's path, from `log.dirs`.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The directory's file system. Its calls report disk faults and a full disk to [`LogDirectory::health`].
    #[must_use]
    pub fn shared_file_system(&self) -> Arc<dyn FileSystem> {
        Arc::clone(&self.file_system)
    }

    pub(crate) fn file_system(&self) -> &dyn FileSystem {
        &*self.waiting
    }

    /// The directory of a partition's log.
    #[must_use]
    pub fn partition_path(&self, partition: &TopicPartition) -> PathBuf {
        self.path.join(partition.to_string())
    }

    /// Whether the directory of a partition's log exists.
    ///
    /// # Errors
    /// `Storage` if the check fails.
    pub fn has_partition(&self, partition: &TopicPartition) -> Result<bool, DirectoryError> {
        let path = self.partition_path(partition);
        self.file_system.exists(&path).during("stat", &path)
    }

    /// An unused directory name for the future replica of a partition that moves to this log directory (MOVE-2).
    ///
    /// # Errors
    /// `Storage` if the check for an existing name fails.
    pub fn future_path(&self, partition: &TopicPartition, unique: Uuid) -> Result<PathBuf, DirectoryError> {
        self.free_name(partition, unique, partition_directory::future_name)
    }

    /// Renames a finished future replica (`copy`) to the partition's directory name, and returns its new path.
    /// [`LogDirectory::sync_names`] makes the name durable.
    ///
    /// # Errors
    /// `Storage` if the rename fails. The copy then keeps its old name.
    pub fn adopt(&self, copy: &Path, partition: &TopicPartition) -> Result<PathBuf, DirectoryError> {
        let path = self.partition_path(partition);
        self.file_system.rename(copy, &path).during("rename", copy)?;
        Ok(path)
    }

    /// Syncs the log directory, so that created and renamed partition directories survive a power cut.
    ///
    /// # Errors
    /// `Storage` if the sync fails.
    pub fn sync_names(&self) -> Result<(), DirectoryError> {
        self.waiting.sync_dir(&self.path).during("sync", &self.path)
    }

    /// Whether the partition's directory contains the marker file `klamm.left`, which means that its log has moved to
    /// another log directory (MOVE-3).
    ///
    /// # Errors
    /// `Storage` if the check for the marker file fails.
    pub fn is_left(&self, partition: &TopicPartition) -> Result<bool, DirectoryError> {
        let mark = self.partition_path(partition).join(LEFT);
        self.file_system.exists(&mark).during("stat", &mark)
    }

    /// Removes the marker file `klamm.left`, which says that the partition's log has moved to another log directory
    /// (MOVE-3). Call this only if no other log directory contains a log of the partition.
    ///
    /// # Errors
    /// `Storage` if the marker file can't be removed.
    pub fn take_back(&self, partition: &TopicPartition) -> Result<(), DirectoryError> {
        let mark = self.partition_path(partition).join(LEFT);
        ignore_not_found(self.file_system.remove_file(&mark)).during("remove", &mark)
    }

    /// The partitions in this directory, sorted by the names of their directories.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed, or a partition's `partition.metadata` can't be read.
    pub fn partitions(&self) -> Result<Vec<PartitionDirectory>, DirectoryError> {
        let names = self.names()?;
        names
            .iter()
            .filter_map(|name| self.partition_named(name).transpose())
            .collect()
    }

    /// The names of everything in this directory, sorted.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn names(&self) -> Result<Vec<String>, DirectoryError> {
        self.file_system.read_dir(&self.path).during("list", &self.path)
    }

    /// The partition whose directory has this name. `None` if there is no such directory, or it isn't a partition's.
    ///
    /// # Errors
    /// `Storage` if its `partition.metadata` can't be read.
    pub fn partition_named(&self, name: &str) -> Result<Option<PartitionDirectory>, DirectoryError> {
        let Some(partition) = partition_directory::parse(name) else {
            return Ok(None);
        };
        let path = self.path.join(name);
        let topic_id = match read_topic_id(&*self.file_system, &path) {
            Ok(Some(topic_id)) => Some(topic_id),
            _ if !self.file_system.is_dir(&path).during("stat", &path)? => return Ok(None),
            other => other.during("read", &path.join(PARTITION_METADATA))?,
        };
        Ok(Some(PartitionDirectory {
            partition,
            topic_id,
            path,
        }))
    }

    /// Writes, syncs and removes a small file, so that [`LogDirectory::health`] learns of a failed or full disk.
    ///
    /// # Errors
    /// `Storage` if one of these steps fails.
    pub fn probe(&self) -> Result<(), DirectoryError> {
        let path = self.path.join(PROBE_FILE_NAME);
        let written = write_beside(self.file_system(), &path, b"probe\n").during("write", &path)?;
        self.file_system.remove_file(&written).during("remove", &written)?;
        self.sync_names()
    }

    /// Renames the directories of deleted or stray partitions, durably, so that new partitions can use the names. The
    /// caller must first drop the partitions' `Log` values. The returned tasks remove the directories, in the order of
    /// `partitions`. If one rename fails, the other directories are still renamed.
    ///
    /// # Errors
    /// `Storage` if the log directory can't be synced. The renames may then not be durable.
    pub fn retire_partitions(
        &self,
        partitions: &[(&TopicPartition, Uuid)],
    ) -> Result<Vec<RetiredPartition>, DirectoryError> {
        let retired = partitions.iter().map(|(partition, unique)| {
            self.release_name(partition);
            self.rename_away(&self.partition_path(partition), partition, *unique)
        });
        let retired = retired.collect();
        // Sync before any file is removed. Otherwise a power cut could restore the old name with some files missing.
        self.sync_names()?;
        Ok(retired)
    }

    /// As [`Self::retire_partitions`], for one set-aside log. The caller afterwards calls [`Self::sync_names`].
    ///
    /// # Errors
    /// `Storage` if the directory can't be renamed.
    pub fn retire_set_aside(&self, log: &SetAsideLog) -> RetiredPartition {
        let unique = log.note.topic_id.map_or(Uuid::nil(), |id| id.0);
        self.rename_away(&log.path, &log.note.partition, unique)
    }

    fn rename_away(&self, from: &Path, partition: &TopicPartition, unique: Uuid) -> RetiredPartition {
        let path = self.free_name(partition, unique, partition_directory::retired_name)?;
        match self.file_system.rename(from, &path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            renamed => {
                renamed.during("rename", from)?;
                Ok(Some(DirectoryRemoval {
                    file_system: Arc::clone(&self.file_system),
                    path,
                }))
            }
        }
    }

    /// Finds an unused directory name, which `name_of` builds from the partition and the UUID `unique`. The directory
    /// of an earlier replica that awaits removal may still have that name. In that case `unique` is incremented until
    /// the name is free.
    pub(super) fn free_name(
        &self,
        partition: &TopicPartition,
        unique: Uuid,
        name_of: fn(&TopicPartition, Uuid) -> String,
    ) -> Result<PathBuf, DirectoryError> {
        let mut unique = unique.as_u128();
        loop {
            let name = name_of(partition, Uuid::from_u128(unique));
            let path = self.path.join(name);
            if !self.file_system.exists(&path).during("stat", &path)? {
                return Ok(path);
            }
            unique = unique.wrapping_add(1);
        }
    }

    /// Returns removal tasks for the `-delete` and `-future` directories that an earlier process left behind.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn leftovers(&self) -> Result<Vec<DirectoryRemoval>, DirectoryError> {
        let names = self.file_system.read_dir(&self.path).during("list", &self.path)?;
        let retired = names.into_iter().filter(|name| partition_directory::is_retired(name));
        let removal = |name| DirectoryRemoval {
            file_system: Arc::clone(&self.file_system),
            path: self.path.join(name),
        };
        Ok(retired.map(removal).collect())
    }

    /// Filters `partitions`, keeping those that have no `-delete` or `-future` directory in this log directory. See
    /// [`leftovers`](Self::leftovers). The log of a moved replica that waits for its deletion counts as one, too.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn without_leftovers<'a>(
        &self,
        mut partitions: Vec<&'a TopicPartition>,
    ) -> Result<Vec<&'a TopicPartition>, DirectoryError> {
        let without_id = |name: &str| name.rsplit_once('.').map(|(partition, _)| partition.to_owned());
        let names = self.file_system.read_dir(&self.path).during("list", &self.path)?;
        let retired = names.iter().filter(|name| partition_directory::is_retired(name));
        let retired: HashSet<_> = retired.map(|name| without_id(name)).collect();
        partitions.retain(|partition| {
            !retired.contains(&without_id(&partition_directory::retired_name(partition, Uuid::nil())))
        });
        if !partitions.is_empty() {
            let moved = self
                .set_aside_logs()?
                .into_iter()
                .filter(|log| log.note.moved.is_some() || log.note.kept.is_some_and(|kept| !kept.is_synced));
            let moved: HashSet<_> = moved.map(|log| log.note.partition).collect();
            partitions.retain(|partition| !moved.contains(partition));
        }
        Ok(partitions)
    }

    /// A number that all directories of one volume share.
    ///
    /// # Errors
    /// `Storage` if the directory can't be queried.
    pub fn device(&self) -> Result<u64, DirectoryError> {
        self.file_system.device(&self.path).during("stat", &self.path)
    }

    /// The total size of the volume that holds this directory, in bytes.
    ///
    /// # Errors
    /// `Storage` if the volume can't be queried.
    pub fn total_bytes(&self) -> Result<u64, DirectoryError> {
        self.file_system.total_bytes(&self.path).during("stat", &self.path)
    }

    /// The free space on the volume that holds this directory, in bytes.
    ///
    /// # Errors
    /// `Storage` if the volume can't be queried.
    pub fn free_bytes(&self) -> Result<u64, DirectoryError> {
        self.file_system.free_bytes(&self.path).during("stat", &self.path)
    }
}
