//! The clean shutdown of the data directories.
//!
//! Startup takes all records of a cleanly closed log as synced, and cuts those whose leader epoch isn't stored.
//!
//! - CLOSE-1: a directory gets the clean-shutdown marker only if all logs in its checkpoints were closed. So there is no
//!   marker if a log from startup has no replica yet, and no replica is created once the closing has begun.
//! - CLOSE-2: the checkpoints omit a log that the broker has given up, for example after a failed move. Startup recovers
//!   such a log despite the marker.

use std::convert::Infallible;
use std::sync::Arc;

use super::ReplicaManager;
use crate::logs::{LogManagerError, RecoveryThreads, on_threads};

impl ReplicaManager {
    /// Stops replication, closes every log, and writes the clean-shutdown markers. No metadata is applied afterwards.
    /// Call it only once.
    ///
    /// A failed, stalled or full directory gets no marker, so its logs are recovered at the next startup.
    pub async fn close(self: &Arc<Self>, threads: RecoveryThreads) {
        // The lock stays held until the process ends (CLOSE-1).
        std::mem::forget(self.applying.lock().await);
        let replicas = Arc::clone(self);
        self.pool().run(move || replicas.close_directories(threads)).await;
    }

    fn close_directories(&self, threads: RecoveryThreads) {
        self.fetchers.stop();
        self.stop_moves();
        let directories: Vec<usize> = (0..self.logs.directory_count()).collect();
        let Ok(_) = on_threads(threads.directories(directories.len()), &directories, |directory| {
            if let Err(error) = self.close_directory(*directory, threads.logs()) {
                logging::warn!(path = %self.logs.path(*directory).display(), %error, "failed to close the log directory cleanly");
            }
            Ok::<_, Infallible>(())
        });
    }

    fn close_directory(&self, directory: usize, threads: usize) -> Result<(), LogManagerError> {
        if self.logs.health(directory).is_stalled() {
            let (path, effect) = (
                self.logs.path(directory).display(),
                "the next startup recovers the logs",
            );
            logging::warn!(%path, effect, "the broker stops without closing a stalled log directory");
            return Ok(());
        }
        on_threads(threads, &self.partitions_in(directory), |partition| partition.close())?;
        self.write_checkpoints(directory)?;
        let seen = *self.seen.borrow();
        if let Some(seen) = seen {
            self.logs.write_seen_metadata(directory, seen);
        }
        let has_unused = self.found.lock().values().any(|log| log.directory == directory);
        if has_unused || self.logs.has_unopened(directory) || self.postponed.is_running() {
            logging::info!(
                path = %self.logs.path(directory).display(),
                effect = "the next startup recovers the logs",
                "the broker stops before all logs of the directory were in use"
            );
            return Ok(());
        }
        self.logs.write_clean_shutdown(directory, self.shared.broker_epoch())
    }
}

#[cfg(test)]
#[path = "shutdown_tests.rs"]
mod tests;
