//! Notices that a directory with logs was left out of `log.dirs`.
//!
//! The remaining directories look intact, so the missing logs would count as never written, and could restart at offset 0.
//! Each directory therefore lists the others. If one of them is absent, the start is judged like one with an unmounted
//! disk (EMPTY-2). A clean shutdown takes empty directories off the lists, so that their planned removal is no loss.

use std::collections::BTreeSet;

use super::{LogManager, LogManagerError};

impl LogManager {
    /// Reads the lists at the start. Returns whether a directory is left out.
    pub(super) fn lacks_neighbour(&self) -> Result<bool, LogManagerError> {
        let mut absent = BTreeSet::new();
        self.in_each(|_, directory, _| {
            absent.extend(directory.neighbours()?);
            Ok(())
        })?;
        let opened = || self.directories.iter().filter_map(|data| data.open.as_ref());
        absent.retain(|id| opened().all(|open| open.id.to_string() != *id));
        // The id of a directory that can't be opened is unknown. It stays on the lists.
        if absent.len() <= self.directories.len() - opened().count() {
            *self.unreadable_neighbours.lock() = absent;
            return Ok(false);
        }
        tracing::warn!(
            directory_ids = Vec::from_iter(absent).join(", "),
            effect = "partitions whose only copy is there stay offline",
            hint = "check log.dirs, and that all disks are mounted",
            "a log directory of the last run is missing"
        );
        Ok(true)
    }

    /// Lists the other directories in the one at `at`. While the broker runs, an empty one may get logs at any time.
    pub(super) fn write_neighbours(&self, at: usize, is_stopping: bool) -> Result<(), LogManagerError> {
        let mut ids = self.unreadable_neighbours.lock().clone();
        for (other, data) in self.directories.iter().enumerate().filter(|(other, _)| *other != at) {
            let has_unopened = || self.unopened.lock().keys().any(|(_, place)| *place == other);
            let may_hold_logs = !is_stopping || data.health.is_offline() || self.log_count(other) > 0 || has_unopened();
            ids.extend(
                data.open
                    .as_ref()
                    .filter(|_| may_hold_logs)
                    .map(|open| open.id.to_string()),
            );
        }
        Ok(self.open_directory(at)?.write_neighbours(&ids)?)
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::sync::Arc;

    use storage::FileSystem;
    use storage::testing::MemoryFileSystem;
    use types::{BootId, BrokerEpoch, BrokerId, TimestampMs, Uuid};

    use crate::logs::{LogManager, RecoveryThreads};

    /// Runs a broker with a log in each of its first `used` directories. Returns whether its start has recognised them all.
    fn run(disk: &Arc<dyn FileSystem>, paths: &[&str], used: usize) -> bool {
        let (paths, mut ids) = (Vec::from_iter(paths.iter().map(PathBuf::from)), 1_000);
        let mut new_id = || {
            ids += 1;
            Uuid::from_u128(ids)
        };
        let logs = LogManager::open(disk, &paths, None, BrokerId(1), &mut new_id).unwrap();
        let boot = BootId("a".to_owned());
        let found = logs.load(&boot, TimestampMs(1), RecoveryThreads::Caller).unwrap();
        logs.write_incarnation(&boot, BrokerEpoch(1)).unwrap();
        (0..used).for_each(|at| logs.take_place(at));
        (0..paths.len()).for_each(|at| logs.write_clean_shutdown(at, BrokerEpoch(1)).unwrap());
        found.previous_epoch.is_some()
    }

    #[test]
    fn only_an_empty_directory_can_be_left_out_unnoticed() {
        for (used, is_recognised) in [(1, true), (2, false)] {
            let disk: Arc<dyn FileSystem> = Arc::new(MemoryFileSystem::new());
            run(&disk, &["/one", "/two"], used);
            assert!(run(&disk, &["/two", "/one"], 2));
            run(&disk, &["/one", "/two"], used);
            assert_eq!(run(&disk, &["/one"], 1), is_recognised);
            assert!(run(&disk, &["/one"], 1), "the registration has stored the loss");
        }
    }
}
