//! Writes the summaries of idle logs, from which the next start takes them without opening their files.

use std::convert::Infallible;
use std::sync::Arc;

use super::ReplicaManager;
use super::removal::name_of;
use crate::logs::on_threads;
use crate::partition::Partition;

/// A directory with fewer logs starts in a fraction of a second, and its start keeps checking all of them.
const LOGS_MIN: usize = 1_000;
/// A round looks at about this many logs. So 100,000 take 35 s.
const PER_ROUND: usize = 16_384;
/// The summaries of this many logs are in memory at once.
const PER_WRITE: usize = 1_000;

impl ReplicaManager {
    /// Whether a directory gets summaries. Like its journal, they begin when the broker has registered.
    pub(super) fn has_summaries(&self, directory: usize) -> bool {
        // The simulation has few logs, and must try this code.
        (self.logs.log_count(directory) >= LOGS_MIN || !self.pool.has_threads())
            && self.logs.journal(directory).is_ok_and(|journal| journal.is_enabled())
            && !self.logs.health(directory).is_full()
    }

    /// Summarises the logs that have their turn in this round. Blocks on the disk.
    pub(super) fn summarise_in_turn(&self, directory: usize, round: usize) {
        if self.has_summaries(directory) {
            let rounds = self.logs.log_count(directory).div_ceil(PER_ROUND).max(1);
            let due = self.partitions_that(|it| {
                let (id, turn) = (it.id(), round % rounds);
                let place = usize::from(id.topic_id.0.as_bytes()[15]) + id.partition.0.unsigned_abs() as usize;
                it.directory() == directory && place % rounds == turn
            });
            self.summarise(directory, &due, 1);
        }
    }

    /// Writes the summaries anew after the logs were closed, which has changed their files. Blocks on the disk.
    pub(super) fn summarise_closed(&self, directory: usize, threads: usize) {
        if let Ok(open) = self.logs.online(directory) {
            open.summaries.lock().entries = None;
            self.summarise(directory, &self.partitions_in(directory), threads);
        }
    }

    /// Adds the summaries that these replicas lack. A file with many outdated entries is begun anew, and the next rounds fill it.
    fn summarise(&self, directory: usize, replicas: &[Arc<Partition>], threads: usize) {
        let Ok(open) = self.logs.online(directory) else { return };
        let (mut file, count) = (open.summaries.lock(), self.logs.log_count(directory));
        if file.entries.is_none_or(|entries| entries > count + count / 2) {
            (file.entries, file.generation) = (open.directory.remove_summaries().then_some(0), file.generation + 1);
        }
        let generation = file.generation;
        for replicas in replicas.chunks(PER_WRITE) {
            let Some(entries) = file.entries else { return };
            let Ok(summaries) = on_threads(threads, replicas, |it| {
                let summary = it.summary(directory, generation);
                Ok::<_, Infallible>(summary.map(|summary| (name_of(it.id(), it.topic().clone()), summary)))
            });
            let summaries = Vec::from_iter(summaries.into_iter().flatten());
            let is_whole = summaries.is_empty() || open.directory.add_summaries(&summaries);
            file.entries = is_whole.then_some(entries + summaries.len());
        }
    }
}
