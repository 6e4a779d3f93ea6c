//! The journals of the data directories, as the logs come and go.

use std::sync::Arc;

use storage::{Journal, Log, LogConfig};
use types::{TopicIdPartition, TopicPartition};

use super::{LogManager, LogManagerError};

impl LogManager {
    /// The journal of an online directory.
    pub(crate) fn journal(&self, at: usize) -> Result<&Arc<Journal>, LogManagerError> {
        Ok(&self.online(at)?.journal)
    }

    /// Lets the journals take appends. Until the broker has registered, the cluster's level may be too old for them.
    pub(crate) fn enable_journals(&self) {
        let online = self.directories.iter().filter_map(|data| data.online());
        online.for_each(|open| open.journal.enable());
    }

    /// Gives an unopened log the records that only the journal has, before it leaves its place (UNOPENED-3).
    pub(super) fn replay_unopened(
        &self,
        at: usize,
        id: TopicIdPartition,
        name: &TopicPartition,
    ) -> Result<(), LogManagerError> {
        let (directory, journal) = (self.open_directory(at)?, self.journal(at)?);
        let input = self.unopened.lock().get(&(id, at)).map(|log| log.input);
        if let Some(input) = input.filter(|_| journal.awaits_replay(id)) {
            let (files, path) = (directory.shared_file_system(), directory.partition_path(name));
            let (config, link) = (LogConfig::without_retention(), journal.link(id, name.topic.clone()));
            Log::open_with(files, &path, id.topic_id, config, input, Some(link))?;
        }
        Ok(())
    }

    /// Recreates the missing directories of the logs that the journal has from offset 0 on. Returns the logs that had no room.
    ///
    /// A directory that was removed may have had more records. The replay then marks the log as incomplete.
    pub(super) fn recreate_new_logs(
        &self,
        at: usize,
    ) -> Result<Vec<(TopicIdPartition, TopicPartition)>, LogManagerError> {
        let (directory, mut unmade) = (self.open_directory(at)?, Vec::new());
        for (id, name) in self.journal(at)?.new_logs() {
            let (files, path) = (directory.shared_file_system(), directory.partition_path(&name));
            match Log::recreate(&*files, &path, id.topic_id) {
                Err(error) if error.is_passing() => unmade.push((id, name)),
                made => made?,
            }
        }
        Ok(unmade)
    }
}
