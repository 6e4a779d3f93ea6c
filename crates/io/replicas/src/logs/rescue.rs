//! The steps of a rescue on disk. Each of them blocks on the disk.
//!
//! RESCUE-2: a set-aside log is first claimed for a new topic id, durably. It keeps its place until the metadata has
//! that topic. So a rescue can be interrupted at any point. The broker then either finishes it, or keeps the log aside.

use std::collections::BTreeSet;
use std::path::Path;

use metadata::proto::{EpochStart, LogSummary};
use metadata::record::uuid_bytes;
use storage::{Log, LogConfig, OpenInput, Retention, SetAsideLog};
use types::{TimestampMs, TopicId, TopicIdPartition, TopicPartition, Uuid};

use super::kept::{open_transactions, retained_from};
use super::unopened::UnopenedLog;
use super::{LogManager, LogManagerError};

impl LogManager {
    /// The set-aside log at `path`, with the index of its data directory.
    pub(crate) fn set_aside_at(&self, path: impl AsRef<Path>) -> Option<(usize, SetAsideLog)> {
        self.set_aside.lock().logs.get(path.as_ref()).cloned()
    }

    /// The set-aside logs that a rescue has claimed, each with the replica that it becomes.
    pub(crate) fn claimed_logs(&self) -> Vec<(TopicIdPartition, usize, SetAsideLog)> {
        let all = self.set_aside.lock();
        let claimed = all.unsettled().filter_map(|(at, log)| {
            let (topic_id, partition) = (log.note.rescue_id?, log.note.partition.partition);
            Some((TopicIdPartition { topic_id, partition }, *at, log.clone()))
        });
        claimed.collect()
    }

    /// The replicas whose logs are claimed, and not yet in their places.
    pub(crate) fn claimed_replicas(&self) -> BTreeSet<TopicIdPartition> {
        self.claimed_logs().into_iter().map(|(id, ..)| id).collect()
    }

    fn input_for(&self, at: usize, log: &SetAsideLog, now: TimestampMs) -> Result<OpenInput, LogManagerError> {
        let offsets = self.open_directory(at)?.offsets_of(log)?;
        Ok(OpenInput {
            recovery_point: offsets.recovery_point,
            log_start_offset: offsets.log_start_offset,
            high_watermark: offsets.high_watermark,
            // The log was recovered before it was set aside, so damage in it is no reason to truncate.
            kept_writes: true,
            now,
            ..OpenInput::default()
        })
    }

    /// Opens a set-aside log as a start would.
    pub(crate) fn open_set_aside(
        &self,
        at: usize,
        log: &SetAsideLog,
        now: TimestampMs,
    ) -> Result<Log, LogManagerError> {
        let (directory, input) = (self.open_directory(at)?, self.input_for(at, log, now)?);
        let topic_id = directory
            .topic_id_in(&log.path)?
            .or(log.note.topic_id)
            .unwrap_or(TopicId(Uuid::max()));
        let keep = LogConfig::without_retention();
        Ok(Log::open(
            directory.shared_file_system(),
            &log.path,
            topic_id,
            keep,
            input,
        )?)
    }

    /// Describes a set-aside log.
    pub(crate) fn inspect(
        &self,
        at: usize,
        log: &SetAsideLog,
        retention: Retention,
        now: TimestampMs,
    ) -> Result<LogSummary, LogManagerError> {
        let opened = self.open_set_aside(at, log, now)?;
        let epochs = opened.epochs().iter().map(|entry| EpochStart {
            epoch: entry.epoch.0,
            start_offset: entry.start_offset.0,
        });
        let producers = opened.producer_ids();
        Ok(LogSummary {
            log_start_offset: opened.log_start_offset().0,
            log_end_offset: opened.log_end_offset().0,
            epochs: epochs.collect(),
            has_damaged_bytes: self.open_directory(at)?.has_damaged_bytes(&log.path)?,
            highest_producer_id: producers.filter(|id| !id.is_random()).max().map(|id| id.0),
            retained_from: retained_from(&opened, retention, now),
            open_transactions: open_transactions(&opened),
            topic_id: log.note.topic_id.map(|id| uuid_bytes(id.0)).unwrap_or_default(),
        })
    }

    /// Reserves a set-aside log for the topic with this id (RESCUE-2).
    pub(crate) fn claim(&self, at: usize, mut log: SetAsideLog, topic_id: TopicId) -> Result<(), LogManagerError> {
        log.note.rescue_id = Some(topic_id);
        if log.note.moved.take().is_some() {
            "its replica has moved, and a rescue has claimed it".clone_into(&mut log.note.reason);
        }
        if log.note.kept.is_some() {
            "its topic was deleted, and an undelete has claimed it, but hasn't finished"
                .clone_into(&mut log.note.reason);
        }
        self.open_directory(at)?.relabel(&log, topic_id)?;
        self.note_set_aside(at, vec![log]);
        Ok(())
    }

    /// Deletes a set-aside log.
    pub(crate) fn discard(&self, at: usize, log: &SetAsideLog) -> Result<(), LogManagerError> {
        self.open_directory(at)?.discard(&log.path)?;
        self.forget_set_aside(&log.path);
        self.journal(at)?.erase();
        tracing::info!(path = %log.path.display(), size_bytes = log.size_bytes, "discarded a log that was set aside");
        Ok(())
    }

    /// Deletes a set-aside log if `retention` has expired all its records. Otherwise returns the time of its last append.
    pub(crate) fn discard_if_expired(
        &self,
        at: usize,
        log: &SetAsideLog,
        retention: Retention,
        now: TimestampMs,
    ) -> Result<Option<TimestampMs>, LogManagerError> {
        if !self.is_present(at, log) {
            return Ok(None);
        }
        // The age of damaged bytes is unknown.
        if log.size_bytes == 0 || self.open_directory(at)?.has_damaged_bytes(&log.path)? {
            return Ok(Some(now));
        }
        let opened = self.open_set_aside(at, log, now)?;
        let end = opened.log_end_offset();
        if retained_from(&opened, retention, now) != Some(end.0) {
            return Ok(Some(opened.last_append_at(end.plus(-1))));
        }
        drop(opened);
        self.discard(at, log).map(|()| None)
    }

    /// Lists a claimed log among the unopened ones, so that the checkpoint files get its offsets.
    pub(crate) fn expect_rescued(
        &self,
        at: usize,
        log: &SetAsideLog,
        (id, partition): (TopicIdPartition, &TopicPartition),
        now: TimestampMs,
    ) -> Result<(), LogManagerError> {
        // The removal of an unopened log renames the directory of its name, so that name must be its own.
        self.check_name(at, partition, id.topic_id)?;
        self.clear_place(at, partition, None)?;
        // An undelete may have gone on without a broker that was killed in the middle of its claim.
        if self.open_directory(at)?.topic_id_in(&log.path)? != Some(id.topic_id) {
            self.open_directory(at)?.relabel(log, id.topic_id)?;
        }
        let unopened = UnopenedLog {
            partition: partition.clone(),
            input: self.input_for(at, log, now)?,
            cleaned: None,
            is_open: false,
        };
        self.open_directory(at)?.hold_name(partition, id.topic_id);
        self.unopened.lock().insert((id, at), unopened);
        Ok(())
    }

    /// Gives claimed logs their partitions' directory names. The checkpoint files must have their offsets.
    pub(crate) fn restore(&self, at: usize, logs: &[(&Path, &TopicPartition)]) -> Result<(), LogManagerError> {
        self.open_directory(at)?.restore(logs)?;
        logs.iter().for_each(|(log, _)| self.forget_set_aside(log));
        Ok(())
    }
}
