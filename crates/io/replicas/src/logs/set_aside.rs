//! The logs that this broker has set aside (promise KEEP in `docs/reference/promises.md`). They belong to no replica,
//! so neither retention nor a full disk deletes them. Only an operator does. The exceptions are in
//! `manager::moved_logs` and `manager::kept_logs`.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use storage::{CheckpointedOffsets, DirectoryRemoval, SetAsideLog, SetAsideNote};
use types::{TopicId, TopicIdPartition, TopicName, TopicPartition};

use super::{FoundLog, LogManager, LogManagerError, on_threads};

/// The notes of at most this many logs are synced. With thousands of logs, the syncs would delay the start by minutes.
const SYNCED_NOTES_MAX: usize = 100;
/// The logs of a deleted topic that are synced at the same time. Their syncs share the disk's commits.
const SYNCS_AT_ONCE: usize = 64;

/// The logs that are set aside, by path, each with the index of its data directory.
#[derive(Debug, Default)]
pub(crate) struct SetAsideLogs {
    pub(super) logs: BTreeMap<PathBuf, (usize, SetAsideLog)>,
    /// The paths of `logs` without those that are only kept, of which a broker may have 100,000. Each change of metadata
    /// looks at these.
    unsettled: BTreeSet<PathBuf>,
    /// Whether `logs` has changed since the findings were updated.
    pub(super) changed: bool,
    /// Whether a log was added or replaced since [`LogManager::take_set_aside_news`].
    has_news: bool,
}

impl SetAsideLogs {
    pub(super) fn unsettled(&self) -> impl Iterator<Item = &(usize, SetAsideLog)> {
        self.unsettled.iter().filter_map(|path| self.logs.get(path))
    }
}

impl FoundLog {
    /// Closes the log, and returns the note for setting it aside.
    pub(crate) fn into_note(self, id: TopicIdPartition, reason: &str) -> SetAsideNote {
        let (topic, partition) = (self.topic, id.partition);
        let note = SetAsideNote::new(TopicPartition { topic, partition }, Some(id.topic_id), reason);
        note.with_offsets(CheckpointedOffsets {
            recovery_point: self.log.recovery_point(),
            log_start_offset: self.log.log_start_offset(),
            high_watermark: self.high_watermark,
        })
    }
}

impl LogManager {
    /// Sets the logs of these partitions in directory `at` aside, durably. The caller first stops using the logs.
    /// Blocks on the disk.
    ///
    /// # Errors
    /// A disk error. Some of the logs may be set aside. An unopened log stays while its disk has no room for the records
    /// that only the journal has, unless its topic was deleted or its replica has moved.
    pub fn set_aside(&self, at: usize, mut notes: Vec<SetAsideNote>) -> Result<(), LogManagerError> {
        let id_of = |note: &SetAsideNote| {
            let partition = note.partition.partition;
            note.topic_id.map(|topic_id| TopicIdPartition { topic_id, partition })
        };
        let (awaited, mut leaving, mut failure) = (self.awaits_rewriting(at), Vec::new(), None);
        notes.retain(|note| {
            self.forget(at);
            match id_of(note).map_or(Ok(()), |id| self.replay_unopened(at, id, &note.partition)) {
                // Deleting these logs may be the only way to get room. Their notes claim no end offset.
                Err(error) if error.is_passing() && (note.kept.is_some() || note.moved.is_some()) => {
                    let effect = "the log lacks its last records from before a power cut";
                    tracing::warn!(partition = %note.partition, %error, effect, "no room to replay a removed log");
                    true
                }
                replayed => replayed.map_err(|error| failure = Some(error)).is_ok(),
            }
        });
        for note in &notes {
            if let Some(id) = id_of(note) {
                self.unopened.lock().remove(&(id, at));
                leaving.push((id, &note.partition));
            }
        }
        self.release_all(at, &leaving)?;
        let (directory, journal) = (self.open_directory(at)?, self.journal(at)?);
        // A note's end offset includes records that the journal doesn't have yet.
        let unsynced = Vec::from_iter(notes.iter().filter(|note| is_promised(note)).filter_map(|note| {
            let from = note.offsets?.recovery_point;
            (note.kept?.end? > from).then(|| (directory.partition_path(&note.partition), from))
        }));
        on_threads(self.sync_threads(unsynced.len()), &unsynced, |(path, from)| {
            match journal.sync_log(path, *from) {
                // A full disk must not prevent a deletion.
                Err(error) if error.is_passing() => Ok(()),
                synced => synced,
            }
        })?;
        notes.iter().for_each(|note| directory.release_name(&note.partition));
        let with_path = |note: SetAsideNote| (directory.partition_path(&note.partition), note);
        self.set_paths_aside(at, &Vec::from_iter(notes.into_iter().map(with_path)))?;
        if awaited {
            self.catch_up_unless_waiting(at);
        }
        failure.map_or(Ok(()), Err)
    }

    /// Releases logs from the journal of directory `at`, which may sync each of them. Blocks on the disk.
    pub(super) fn release_all(
        &self,
        at: usize,
        logs: &[(TopicIdPartition, &TopicPartition)],
    ) -> Result<(), LogManagerError> {
        let (journal, threads) = (self.journal(at)?, self.sync_threads(logs.len()));
        let parts = Vec::from_iter(logs.chunks(logs.len().div_ceil(threads).max(1)));
        on_threads(threads, &parts, |part| journal.release(part))?;
        Ok(())
    }

    /// The number of threads for the syncs of this many logs. A few logs aren't worth one.
    fn sync_threads(&self, logs: usize) -> usize {
        if self.has_threads.load(Ordering::Relaxed) {
            (logs / 4).clamp(1, SYNCS_AT_ONCE)
        } else {
            1
        }
    }

    /// Sets directories aside that the partition count of directory `at` doesn't include.
    pub(crate) fn set_paths_aside(&self, at: usize, logs: &[(PathBuf, SetAsideNote)]) -> Result<(), LogManagerError> {
        if logs.is_empty() {
            return Ok(());
        }
        let directory = self.open_directory(at)?;
        let sync = logs.len() <= SYNCED_NOTES_MAX;
        let threads = self.sync_threads(logs.iter().filter(|(_, note)| is_promised(note)).count());
        let Ok(results) = on_threads(threads, logs, |(path, note)| {
            // A reassignment or a deletion waits for syncs only if its topic relies on them. A moved log that loses its note
            // is left to the operator.
            let sync = is_promised(note) || (sync && note.moved.is_none() && note.kept.is_none());
            Ok::<_, Infallible>(directory.set_aside(path, note.clone(), sync))
        });
        let (mut done, mut failure) = (Vec::new(), None);
        for result in results {
            match result {
                Ok(log) => done.push(log),
                Err(error) => failure = Some(error),
            }
        }
        warn_of(&done);
        self.note_set_aside(at, done);
        directory.sync_names()?;
        failure.map_or(Ok(()), |error| Err(error.into()))
    }

    /// Whether the partition's log may have files with damaged bytes. Blocks on the disk.
    pub(crate) fn may_have_damaged_bytes(&self, at: usize, partition: &TopicPartition) -> bool {
        let Ok(directory) = self.open_directory(at) else {
            return true;
        };
        directory
            .has_damaged_bytes(&directory.partition_path(partition))
            .unwrap_or(true)
    }

    /// Leaves the log of a moved replica or a deleted topic to the operator. Blocks on the disk.
    pub(crate) fn leave_to_operator(
        &self,
        at: usize,
        mut log: SetAsideLog,
        topic_id: TopicId,
        reason: &str,
    ) -> Result<(), LogManagerError> {
        (log.note.moved, log.note.kept, log.note.reason) = (None, None, reason.to_owned());
        self.open_directory(at)?.relabel(&log, topic_id)?;
        warn_of(std::slice::from_ref(&log));
        self.note_set_aside(at, vec![log]);
        Ok(())
    }

    /// Gives up the records of a moved replica. Its files with damaged bytes stay aside. Blocks on the disk.
    pub(crate) fn retire_moved(
        &self,
        at: usize,
        mut log: SetAsideLog,
        topic_id: TopicId,
    ) -> Result<Option<DirectoryRemoval>, LogManagerError> {
        let directory = self.open_directory(at)?;
        if directory.has_damaged_bytes(&log.path)? {
            directory.keep_only_damaged_bytes(&log.path)?;
            (log.size_bytes, log.note.offsets) = (0, None);
            let reason = "its replica has moved, and only its .damaged files are left";
            return self.leave_to_operator(at, log, topic_id, reason).map(|()| None);
        }
        let removal = directory.retire_set_aside(&log)?;
        directory.sync_names()?;
        self.forget_set_aside(&log.path);
        Ok(removal)
    }

    /// Finds the logs that earlier processes have set aside.
    pub(super) fn find_set_aside(&self) -> Result<(), LogManagerError> {
        self.in_each(|at, directory, _| {
            let logs = directory.set_aside_logs()?;
            warn_of(&logs);
            self.note_set_aside(at, logs);
            Ok(())
        })
    }

    pub(crate) fn note_set_aside(&self, at: usize, logs: Vec<SetAsideLog>) {
        let mut all = self.set_aside.lock();
        all.changed |= !logs.is_empty();
        all.has_news |= !logs.is_empty();
        for log in logs {
            if log.note.is_only_kept() && log.note.moved.is_none() {
                all.unsettled.remove(&log.path);
            } else {
                all.unsettled.insert(log.path.clone());
            }
            all.logs.insert(log.path.clone(), (at, log));
        }
    }

    /// Forgets the set-aside logs of directory `at` that an operator has removed. Kept logs are too many to check.
    /// Blocks on the disk.
    pub(crate) fn forget_vanished(&self, at: usize) {
        for (_, log) in self.unsettled_that(|place, note| place == at && !note.is_only_kept()) {
            if !self.is_present(at, &log) {
                self.forget_set_aside(&log.path);
            }
        }
    }

    /// False if an operator has removed the log's directory. Opening the log would create it again. Blocks on the disk.
    pub(crate) fn is_present(&self, at: usize, log: &SetAsideLog) -> bool {
        let Ok(directory) = self.open_directory(at) else {
            return true;
        };
        directory.shared_file_system().exists(&log.path).unwrap_or(true)
    }

    pub(crate) fn forget_set_aside(&self, path: &Path) {
        let mut all = self.set_aside.lock();
        all.unsettled.remove(path);
        all.changed |= all.logs.remove(path).is_some();
    }

    /// The logs that are set aside, each with the index of its data directory.
    #[must_use]
    pub fn set_aside_logs(&self) -> Vec<(usize, SetAsideLog)> {
        self.set_aside_that(|_, _| true)
    }

    pub(crate) fn set_aside_that(&self, is_wanted: impl Fn(usize, &SetAsideNote) -> bool) -> Vec<(usize, SetAsideLog)> {
        let all = self.set_aside.lock();
        all.logs
            .values()
            .filter(|(at, log)| is_wanted(*at, &log.note))
            .cloned()
            .collect()
    }

    /// Like [`Self::set_aside_that`], but it skips the logs that are only kept.
    pub(crate) fn unsettled_that(&self, is_wanted: impl Fn(usize, &SetAsideNote) -> bool) -> Vec<(usize, SetAsideLog)> {
        let all = self.set_aside.lock();
        all.unsettled()
            .filter(|(at, log)| is_wanted(*at, &log.note))
            .cloned()
            .collect()
    }

    pub(crate) fn take_set_aside_news(&self) -> bool {
        std::mem::take(&mut self.set_aside.lock().has_news)
    }

    /// Calls `report` with the unsettled logs, if any set-aside log has changed since the last call.
    pub(crate) fn report_set_aside(&self, report: impl FnOnce(Vec<&SetAsideLog>)) {
        let mut all = self.set_aside.lock();
        if std::mem::take(&mut all.changed) {
            report(all.unsettled().map(|(_, log)| log).collect());
        }
    }
}

fn is_promised(note: &SetAsideNote) -> bool {
    note.kept.is_some_and(|kept| kept.is_promised)
}

/// Logs one warning for each topic and reason.
fn warn_of(logs: &[SetAsideLog]) {
    let mut groups: BTreeMap<(&TopicName, &str), Vec<&SetAsideLog>> = BTreeMap::new();
    for log in logs
        .iter()
        .filter(|log| log.note.moved.is_none() && !log.note.is_only_kept())
    {
        let key = (&log.note.partition.topic, log.note.reason.as_str());
        groups.entry(key).or_default().push(log);
    }
    for ((topic, reason), logs) in groups {
        tracing::warn!(
            %topic,
            partition_count = logs.len(),
            first_path = logs.first().map(|log| log.path.display().to_string()),
            reason,
            effect = "the logs are kept, but not served",
            hint = "run `klamm log list`",
            "logs are set aside"
        );
    }
}
