//! Finds a producer in the files, before the leader checks its batch (STORED-2).

use partition::producer_state::{BATCHES_RETAINED, ProducerEntry, StoredProducer, encode_snapshot};
use types::{ProducerId, TimestampMs};

use super::file::{Reader, StoredFile};
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, ignore_passing};
use crate::log_files::LogFiles;

/// Reads one producer's state, outside the log's lock. Nothing may change the log meanwhile.
#[derive(Debug)]
#[must_use]
pub struct RecallTask {
    files: LogFiles,
    id: ProducerId,
    candidates: Vec<StoredFile>,
}

impl RecallTask {
    /// The state for `ProducerStates::on_recalled`, if the producer has written after `expired_until`. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if a file can't be read, and `Corrupt` if it is damaged. See [`LogError::needs_producer_replay`].
    pub fn run(self, expired_until: TimestampMs) -> Result<Option<ProducerEntry>, LogError> {
        let mut rows = Vec::new();
        for file in self.candidates {
            let mut reader = Reader::open(&self.files, file, BATCHES_RETAINED as u64 + 1)?;
            reader.seek(self.id)?;
            reader.take(self.id, expired_until, &mut rows)?;
        }
        Ok(StoredProducer::combine(rows).map(|stored| stored.entry))
    }
}

impl Log {
    /// `None` if the files can add nothing to the producer's state in memory.
    pub fn recall_task(&self, id: ProducerId) -> Option<RecallTask> {
        let stored = &self.producers.stored;
        (stored.may_have(id) && self.producers().needs_recall(id)).then(|| RecallTask {
            files: self.files.clone(),
            id,
            candidates: stored.all.iter().copied().filter(|it| it.header.may_have(id)).collect(),
        })
    }
}

impl LogWriter<'_> {
    /// Replays all producer states from the first segment, after damage to a file (STORED-5). Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails. The log then accepts no more changes.
    pub fn replay_all_producers(&mut self, now: TimestampMs) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        // No replay restores the deleted batches (PID-9).
        let deleted = encode_snapshot(&self.producers().before(self.log_start_offset));
        let (mut producers, end) = (self.producers.clone(), self.log_end_offset);
        producers.states_mut().forget_all();
        let replayed = self.changing(|log| {
            log.unlocked(|files| producers.clear_files(files))?;
            log.replay_producers(&mut producers, end, end, now)
        });
        self.poisoning(replayed)?;
        self.install_producers(producers);
        self.adopt_producers(&deleted, now);
        ignore_passing(self.write_producer_snapshot())
    }
}
