//! Handles unmounted disks. At startup, an unmounted disk looks like an empty data directory. The broker replicates the
//! missing partitions again, into any of its directories. When the disk is mounted again, two directories may hold the
//! same partition.

use types::TopicIdPartition;

use super::{FoundLog, LogManager};

impl LogManager {
    /// Paths of the online directories without any partition.
    pub(crate) fn empty_directories(&self) -> Vec<String> {
        let counts = self.partitions.lock().clone();
        let directories = self.directories.iter().zip(counts).enumerate();
        directories
            .filter(|(at, (directory, count))| *count == 0 && !directory.health.is_offline() && !self.has_unopened(*at))
            .map(|(_, (directory, _))| directory.health.path().display().to_string())
            .collect()
    }

    /// Takes a directory offline that was deleted or unmounted while the broker ran. Returns whether it is still there. Blocks
    /// on the disk.
    pub(crate) fn check_present(&self, at: usize) -> bool {
        let directory = self.open_directory(at);
        if directory.is_ok_and(|it| matches!(it.meta_properties(), Ok(None))) {
            self.health(at).fail("its meta.properties is gone");
        }
        !self.health(at).is_offline()
    }

    /// Whether an open log's directory was deleted, so that nothing is left to set aside. Blocks on the disk.
    pub(crate) fn has_vanished(&self, at: usize, id: TopicIdPartition, name: &types::TopicPartition) -> bool {
        let directory = self.open_directory(at);
        !self.is_unopened(at, id) && directory.is_ok_and(|it| matches!(it.has_partition(name), Ok(false)))
    }

    /// Chooses between two logs of the same partition. The log with the higher leader epoch wins, or with equal epochs
    /// the higher end offset. The losing log is set aside, because it may hold the only copy of some records.
    pub(super) fn farther(&self, id: TopicIdPartition, one: FoundLog, other: FoundLog) -> FoundLog {
        let end = |found: &FoundLog| (found.log.latest_epoch(), found.log.log_end_offset());
        let (kept, left) = if end(&one) > end(&other) {
            (one, other)
        } else {
            (other, one)
        };
        self.forget(left.directory);
        if let Ok(directory) = self.open_directory(left.directory) {
            let (topic, partition) = (left.topic.clone(), id.partition);
            directory.release_name(&types::TopicPartition { topic, partition });
        }
        tracing::warn!(
            ignored_path = %left.log.directory().display(),
            ignored_leader_epoch = left.log.latest_epoch().map(|epoch| epoch.0),
            ignored_log_end_offset = %left.log.log_end_offset(),
            served_path = %kept.log.directory().display(),
            served_leader_epoch = kept.log.latest_epoch().map(|epoch| epoch.0),
            served_log_end_offset = %kept.log.log_end_offset(),
            effect = "the broker serves the log with the later leader epoch or end offset",
            "two directories hold a log of the same partition"
        );
        let (at, path) = (left.directory, left.log.directory().to_owned());
        let note = left.into_note(id, "another log directory has a newer log of the partition");
        let released = self
            .journal(at)
            .and_then(|it| Ok(it.release(&[(id, &note.partition)])?));
        if let Err(error) = released.and_then(|()| self.set_paths_aside(at, &[(path, note)])) {
            tracing::warn!(%error, effect = "the log stays where it is", "failed to set a log aside");
        }
        kept
    }
}
