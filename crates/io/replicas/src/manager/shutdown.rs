//! The clean shutdown of the data directories.
//!
//! Startup takes all records of a cleanly closed log as synced, and cuts those whose leader epoch isn't stored.
//!
//! - CLOSE-1: a directory gets the clean-shutdown marker only if all logs in its checkpoints were closed. So there is no
//!   marker if a log from startup has no replica yet, and no replica is created once the closing has begun.
//! - CLOSE-2: the checkpoints omit a log that the broker has given up, for example after a failed move. Startup recovers
//!   such a log despite the marker.

use std::sync::Arc;

use futures::future::join_all;

use super::ReplicaManager;
use super::table::Replica;
use crate::logs::{LogManagerError, RecoveryThreads, on_threads};
use crate::partition::handed_over;

impl ReplicaManager {
    /// Stops replication, closes every log, and writes the clean-shutdown markers. No metadata is applied afterwards.
    /// Call it only once.
    ///
    /// A failed, stalled or full directory gets no marker, so its logs are recovered at the next startup.
    pub async fn close(self: &Arc<Self>, threads: RecoveryThreads) {
        // The lock stays held until the process ends (CLOSE-1).
        std::mem::forget(self.applying.lock().await);
        self.fetchers.stop();
        handed_over(|| self.stop_moves());
        join_all((0..self.logs.directory_count()).map(|directory| self.close_or_leave(directory, threads.logs())))
            .await;
    }

    async fn close_or_leave(self: &Arc<Self>, directory: usize, threads: usize) {
        let (replicas, pool) = (Arc::clone(self), self.pool().another());
        let closing = pool.run(move || replicas.close_directory(directory, threads));
        let error = match self.unless_stalled(directory, closing).await {
            Some(Ok(())) => return,
            Some(Err(error)) => error.to_string(),
            None => "its disk has stalled or failed".to_owned(),
        };
        tracing::warn!(path = %self.logs.path(directory).display(), %error, "failed to close the log directory cleanly");
    }

    fn close_directory(&self, directory: usize, threads: usize) -> Result<(), LogManagerError> {
        let is_here = |replica: &Replica| replica.place().is_some_and(|it| it.directory == directory);
        let has_unused = self.table.lock().unserved().any(|(_, replica)| is_here(replica));
        on_threads(threads, &self.partitions_in(directory), |partition| partition.close())?;
        self.write_checkpoints(directory)?;
        let has_summaries = self.has_summaries(directory);
        self.logs.journal(directory)?.close()?;
        let seen = *self.seen.borrow();
        if let Some(seen) = seen {
            self.logs.write_seen_metadata(directory, seen);
        }
        if has_unused || self.logs.has_unopened(directory) {
            tracing::info!(
                path = %self.logs.path(directory).display(),
                effect = "the next startup recovers the logs",
                "the broker stops before all logs of the directory were in use"
            );
            return Ok(());
        }
        self.logs.write_clean_shutdown(directory, self.shared.broker_epoch())?;
        if has_summaries {
            self.summarise_closed(directory, threads);
        }
        Ok(())
    }
}

#[cfg(test)]
#[path = "shutdown_tests.rs"]
mod tests;
