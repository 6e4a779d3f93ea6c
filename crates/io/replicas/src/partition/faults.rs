//! Decides who handles an error of a replica's log: the healer, or the directory's health.

use std::sync::atomic::Ordering;

use super::partition::Partition;

impl Partition {
    /// Takes the data directory offline after a storage fault (see "promise DISK" in `docs/reference/promises.md`). A
    /// full disk doesn't count as a fault. Damaged records and deleted files don't either: they are reported to the healer.
    pub(crate) fn report_fault(&self, error: &storage::LogError) {
        if let Some(segment) = error.damaged_segment() {
            return self.shared.damage.suspect(self.id, Some(segment));
        }
        let health = self.health.load();
        // An error in another data directory is ignored. It comes from a read that was prepared before the log moved to
        // its current directory.
        let is_elsewhere = error.path().is_some_and(|path| !path.starts_with(health.path()));
        let is_renamed = error.is_not_found() && self.is_removed();
        if is_elsewhere || is_renamed {
            return;
        }
        // The error that has poisoned a log may be reported later. If it is a fault of the disk, it fails the directory itself.
        if error.is_not_found() || matches!(error, storage::LogError::Poisoned { .. }) {
            self.lacks_files.store(true, Ordering::Release);
            self.shared.damage.suspect(self.id, None);
        } else if error.is_storage_fault() {
            health.fail(&error.to_string());
        } else if error.is_passing() && !error.is_full() {
            self.shared.warn_of_limit(error);
        }
    }

    /// Whether a file of the log was deleted under a write.
    pub(crate) fn lacks_files(&self) -> bool {
        self.lacks_files.load(Ordering::Acquire)
    }
}
