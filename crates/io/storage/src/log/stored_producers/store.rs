//! Moves idle producers from memory to a new file.

use partition::producer_state::StoredProducer;
use types::{ProducerId, TimestampMs};

use super::file::{StoredFile, Writer, install, temporary_path};
use crate::log::Log;
use crate::log::producers::LogProducers;
use crate::log_error::LogError;
use crate::log_files::LogFiles;

/// The most producers in one task. It copies their states, and appends wait for it.
const PRODUCERS_MAX: usize = 50_000;

/// Writes producer states to a file, outside the log's lock. Nothing may change the log until [`Log::on_producers_stored`].
#[derive(Debug)]
#[must_use]
pub struct StoreTask {
    files: LogFiles,
    number: u64,
    producers: Vec<StoredProducer>,
}

/// The result of a [`StoreTask`].
#[derive(Debug)]
#[must_use = "pass it to Log::on_producers_stored"]
pub struct StoredProducers {
    file: StoredFile,
    ids: Vec<ProducerId>,
}

impl StoreTask {
    /// Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the file can't be written. The producers then stay in memory.
    pub fn run(self) -> Result<StoredProducers, LogError> {
        let file = self.write().inspect_err(|_| {
            // The caller gets the write's error, and a start removes the file, too.
            let _ = self.files.remove(&temporary_path(&self.files, self.number));
        })?;
        let ids = self.producers.iter().map(|it| it.entry.producer_id).collect();
        Ok(StoredProducers { file, ids })
    }

    fn write(&self) -> Result<StoredFile, LogError> {
        let mut writer = Writer::create(&self.files, self.number)?;
        self.producers.iter().try_for_each(|producer| writer.push(producer))?;
        let file = writer.finish()?;
        install(&self.files, file.name)?;
        Ok(file)
    }
}

impl Log {
    /// Notes that the cluster's format level allows `.producers` files.
    pub fn allow_stored_producers(&mut self) {
        self.producers.stored.are_allowed = true;
    }

    /// Whether the log has `.producers` files.
    #[must_use]
    pub fn has_stored_producers(&self) -> bool {
        !self.producers.stored.is_empty()
    }

    /// The ids of the producers in memory, and the highest one of each file.
    pub fn producer_ids(&self) -> impl Iterator<Item = ProducerId> {
        let files = self.producers.stored.all.iter().filter(|file| file.header.rows > 0);
        let in_memory = self.producers().entries().map(|entry| entry.producer_id);
        in_memory.chain(files.map(|file| file.header.highest_id))
    }

    /// Plans to store at most `count` producers that have been idle for `idle_ms`. `None` if there are none, or if the
    /// files aren't allowed.
    pub fn store_task(&mut self, count: usize, now: TimestampMs, idle_ms: i64) -> Option<StoreTask> {
        self.check_not_poisoned().ok()?;
        self.producers.store_task(&self.files, count, now, idle_ms)
    }

    /// Removes the stored producers from memory.
    pub fn on_producers_stored(&mut self, stored: StoredProducers) {
        self.producers.on_stored(stored);
    }
}

impl LogProducers {
    pub(crate) fn store_task(
        &mut self,
        files: &LogFiles,
        count: usize,
        now: TimestampMs,
        idle_ms: i64,
    ) -> Option<StoreTask> {
        if !self.stored.are_allowed {
            return None;
        }
        let producers = self.states().to_store(count.min(PRODUCERS_MAX), now, idle_ms);
        (!producers.is_empty()).then(|| StoreTask {
            files: files.clone(),
            number: self.stored.next_number(),
            producers,
        })
    }

    pub(crate) fn on_stored(&mut self, stored: StoredProducers) {
        self.stored.all.push(stored.file);
        self.states_mut().on_stored(&stored.ids);
    }
}
