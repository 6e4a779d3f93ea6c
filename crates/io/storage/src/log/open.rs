//! Opens a log: reads the files of its directory, repairs them where a crash has interrupted a change, and builds a
//! [`Log`].
//!
//! After a clean shutdown, only the end of the last segment is read. After an unclean shutdown, everything past the
//! recovery point is checked (see `recovery`), and the journal adds what a power cut has taken. Indexes, epochs and producer states are loaded from their files if those
//! are proven right. Otherwise they are rebuilt from the batches (see `derived`).

use std::path::Path;
use std::sync::Arc;

use types::{Offset, TimestampMs, TopicId};

use crate::Checkpoint;
use crate::file_names::{CLEANED, DELETED, DERIVED, LOG, PARTITION_METADATA, parse_segment_file};
use crate::file_system::FileSystem;
use crate::journal::JournalLink;
use crate::log::aborted_transactions::AbortedIndex;
use crate::log::compaction::cleaned_group::finish_swaps;
use crate::log::compaction::cleaner_progress::CleanerProgress;
use crate::log::compaction::erasure::ErasureProgress;
use crate::log::damage::KnownDamage;
use crate::log::derived::Proofs;
use crate::log::durability::Durability;
use crate::log::epoch_cache::EpochCache;
use crate::log::listed_directory::ListedDirectory;
use crate::log::producers::LogProducers;
use crate::log::read_cache::ReadCache;
use crate::log::segments::Segments;
use crate::log::tail_cache::TailCache;
use crate::log::{Log, TailBudget, partition_metadata};
use crate::log_config::LogConfig;
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::ActiveSegment;

/// The log directory's checkpoints for one partition, and how the directory was closed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OpenInput {
    /// The offset from `recovery-point-offset-checkpoint`, below which all records were synced. Zero when it is
    /// unknown.
    pub recovery_point: Offset,
    /// Whether the log directory had its clean-shutdown marker at startup.
    pub clean_shutdown: bool,
    /// Whether to rewrite everything past the recovery point. This is needed after a failed sync. The page cache may
    /// then hold bytes that never reached the disk, and a later sync would skip them.
    pub distrusts_cache: bool,
    /// Whether the last process has lost no write: it was shut down cleanly, or the volume has stayed mounted. Damage is
    /// then no trace of a power cut, so recovery keeps the batches behind it.
    pub kept_writes: bool,
    /// The log start offset from `log-start-offset-checkpoint`. Zero when it is unknown.
    pub log_start_offset: Offset,
    /// The high watermark from `replication-offset-checkpoint`. Zero when it is unknown.
    pub high_watermark: Offset,
    /// The current time.
    pub now: TimestampMs,
}

impl Log {
    /// Opens the log in `directory`, or creates it. Blocks on the disk, so run it on a blocking thread.
    ///
    /// After a power cut, recovery truncates the log at the first damaged batch past the recovery point. If the log may
    /// lack acknowledged records, [`Log::was_incomplete`] says so.
    ///
    /// After an interrupted truncation, the log may end below its checkpointed recovery point. [`Log::recovery_point`]
    /// is then below `input.recovery_point`, and the caller must checkpoint the lower value before the first append.
    /// Otherwise the old checkpoint would claim that new, unsynced records are durable.
    ///
    /// # Errors
    /// `InconsistentTopicId` if the directory belongs to another topic of the same name. `Storage` if a file can't be
    /// read, created or repaired.
    pub fn open(
        file_system: Arc<dyn FileSystem>,
        directory: &Path,
        topic_id: TopicId,
        config: LogConfig,
        input: OpenInput,
    ) -> Result<Self, LogError> {
        Self::open_with(file_system, directory, topic_id, config, input, None)
    }

    /// As [`Log::open`]. With a `journal`, the log gets back what a power cut has taken, and the journal gets its appends.
    ///
    /// # Errors
    /// As [`Log::open`].
    pub fn open_with(
        file_system: Arc<dyn FileSystem>,
        directory: &Path,
        topic_id: TopicId,
        config: LogConfig,
        input: OpenInput,
        journal: Option<JournalLink>,
    ) -> Result<Self, LogError> {
        if file_system.exists(directory).during("stat", directory)? {
            check_topic_id(&*file_system, directory, topic_id)?;
            return Self::open_existing(file_system, directory, topic_id, config, input, journal);
        }
        file_system.create_dir_all(directory).during("create", directory)?;
        let files = LogFiles::new(file_system, directory);
        Self::load(files, false, topic_id, config, input, journal.as_ref())?.with_journal(journal)
    }

    pub(super) fn with_journal(mut self, journal: Option<JournalLink>) -> Result<Self, LogError> {
        self.restart_tail(Offset::ZERO);
        if let Some(link) = journal {
            link.journal.on_opened(link.id, self.directory(), self.log_end_offset)?;
            self.join_journal(link);
        }
        Ok(self)
    }

    /// As [`Log::open_with`], for a caller that has just read `topic_id` from this directory.
    ///
    /// # Errors
    /// `Storage` if a file can't be read, created or repaired.
    pub fn open_existing(
        file_system: Arc<dyn FileSystem>,
        directory: &Path,
        topic_id: TopicId,
        config: LogConfig,
        input: OpenInput,
        journal: Option<JournalLink>,
    ) -> Result<Self, LogError> {
        let listed = ListedDirectory::read(Arc::clone(&file_system), directory).during("list", directory)?;
        let listed = Arc::new(listed);
        let mut log = Self::load(
            LogFiles::new(Arc::<ListedDirectory>::clone(&listed), directory),
            true,
            topic_id,
            config,
            input,
            journal.as_ref(),
        )?;
        log.files = log.files.on(file_system);
        if listed.has_changed() {
            log.durability.on_names_changed();
        } else if input.clean_shutdown && !input.distrusts_cache {
            log.durability.set_closed_at(log.log_end_offset);
        }
        log.with_journal(journal)
    }

    /// An empty log with this segment.
    pub(super) fn around(files: LogFiles, topic_id: TopicId, config: LogConfig, segment: ActiveSegment) -> Self {
        let start = segment.base_offset;
        Self {
            topic_id,
            log_start_offset: start,
            log_end_offset: start,
            segments: Segments::new(segment),
            epochs: EpochCache::default(),
            producers: LogProducers::default(),
            aborted: AbortedIndex::default(),
            durability: Durability::new(Offset::ZERO, false),
            tail: TailCache::new(config.tail_cache_bytes, TailBudget::default(), start),
            reads: ReadCache::default(),
            cleaner: CleanerProgress::new(start),
            erasure: ErasureProgress::default(),
            damage: KnownDamage::default(),
            summarised: None,
            is_changing: false,
            unindexed_from: None,
            config: Arc::new(config),
            files,
        }
    }

    /// Builds the log from its directory. Unless it was `found`, the directory is new and empty.
    fn load(
        files: LogFiles,
        found: bool,
        topic_id: TopicId,
        config: LogConfig,
        input: OpenInput,
        journal: Option<&JournalLink>,
    ) -> Result<Self, LogError> {
        let (fs, directory) = (files.fs(), files.directory());
        let (bases, epochs, mut proofs) = if found {
            if input.distrusts_cache {
                partition_metadata::write_again(fs, directory, topic_id)?;
            }
            let bases = clean_up(&files)?;
            let mut proofs = Proofs::gather(&files, &config, &bases, &input)?;
            let epochs = proofs.read_epochs(&files, input.log_start_offset)?;
            (bases, epochs, proofs)
        } else {
            // Don't list a new directory, because it is empty. With thousands of new partitions, listing would take as
            // long as creating them.
            partition_metadata::write(fs, directory, topic_id)?;
            (Vec::new(), None, Proofs::default())
        };
        let log_start = input.log_start_offset.max(Offset::ZERO);
        let first = match bases.first() {
            Some(first) => ActiveSegment::bare(&files, *first, input.now),
            None if found => ActiveSegment::create(&files, log_start, input.now)?,
            None => ActiveSegment::create_in_new_directory(&files, log_start, input.now)?,
        };
        let mut log = Self::around(files, topic_id, config, first);
        log.epochs = epochs.clone().unwrap_or_default();
        log.durability = Durability::new(input.recovery_point, found && input.clean_shutdown);
        if found {
            log.damage = KnownDamage::read(&log.files)?;
            log.load_erased()?;
        }
        if !found
            && input
                == (OpenInput {
                    now: input.now,
                    ..OpenInput::default()
                })
        {
            // A new log without checkpointed offsets has nothing to restore.
            log.close_synced_file();
            return Ok(log);
        }
        let interrupted = found && log.truncation_is_pending()?;
        if found && !interrupted {
            log.check_last_segment(bases.last().copied())?;
        }
        let intact = bases.is_empty() || log.load_segments(&bases, &input, epochs.is_none())?;
        if interrupted || !intact {
            log.make_cut_durable()?;
        }
        if !input.clean_shutdown {
            let journaled = journal.map_or_else(Vec::new, |link| link.journal.epochs_of(link.id));
            log.check_scanned_epochs(input.recovery_point, epochs.as_ref(), journaled);
        }
        if let Some(link) = journal {
            let found_end = log.log_end_offset;
            log.replay(link, &input)?;
            if found_end < log.log_end_offset.min(input.recovery_point) {
                proofs.doubt_aborts(log.segments.active().base_offset, found_end);
            }
        }
        let stored = epochs.filter(|_| !input.distrusts_cache && !proofs.epochs_need_repair());
        log.restore_offsets(proofs, &input)?;
        if stored.is_some_and(|stored| stored.entries() == log.epochs()) {
            // Recovery has only added the epochs again that it had removed. Writing them would cost three syncs.
            log.durability.flushes().exclusive().epochs_written = log.epochs.version();
        }
        if found {
            log.load_removal_horizon(input.high_watermark)?;
            log.load_lost_below()?;
        }
        Ok(log)
    }

    /// Restores the recovery point, the log start offset, the leader epochs and the producer states, so that they match
    /// the segments on disk.
    fn restore_offsets(&mut self, proofs: Proofs, input: &OpenInput) -> Result<(), LogError> {
        let trusted = if input.clean_shutdown {
            self.log_end_offset
        } else {
            input.recovery_point
        };
        // The recovery point may be below the first segment's base offset, and must not be raised to it. Until the
        // directory is synced, a power cut can restore deleted segments, whose records may never have been synced.
        let recovery_point = trusted.min(self.log_end_offset);
        self.durability.set_recovery_point(recovery_point);
        self.check_first_segment(input)?;
        self.log_start_offset = self.segments.first_base_offset().max(input.log_start_offset);
        if self.log_start_offset > self.log_end_offset {
            tracing::warn!(
                directory = %self.directory().display(),
                log_start_offset = %self.log_start_offset,
                log_end_offset = %self.log_end_offset,
                reason = "the log end offset is below the log start offset",
                "truncating the whole log"
            );
            let start = self.log_start_offset;
            let outcome = self.writer().truncate_fully_and_start_at(start, input.now)?;
            return outcome.deletion.map_or(Ok(()), crate::DeletionTask::run);
        }
        self.tail.clear(self.log_end_offset);
        self.epochs.truncate_from_end(self.log_end_offset);
        self.epochs.truncate_from_start(self.log_start_offset);
        let active = self.segments.active_mut();
        if active
            .aborted
            .last()
            .is_some_and(|last| last.last_offset >= self.log_end_offset)
        {
            // Drop the `.txnindex` entries beyond the log end. Their abort markers were lost to corruption or to an
            // interrupted truncation.
            active.reopen_aborted(self.files.fs(), Some(self.log_end_offset))?;
        }
        self.on_high_watermark(input.high_watermark);
        self.on_checkpointed(Checkpoint::RecoveryPoint, input.recovery_point.min(recovery_point));
        self.on_checkpointed(Checkpoint::HighWatermark, input.high_watermark);
        self.restore_derived(proofs, input)?;
        self.find_missing_segments(input)?;
        self.close_synced_file();
        self.close_recovered_file();
        self.reads.clear();
        self.writer().close_spare_files()
    }
}

fn check_topic_id(fs: &dyn FileSystem, directory: &Path, topic_id: TopicId) -> Result<(), LogError> {
    match partition_metadata::read_topic_id(fs, directory).during("read", &directory.join(PARTITION_METADATA))? {
        Some(found) if found == topic_id => Ok(()),
        Some(found) => Err(LogError::InconsistentTopicId {
            path: directory.to_owned(),
            expected: topic_id,
            found,
        }),
        None => partition_metadata::write(fs, directory, topic_id),
    }
}

/// Finishes interrupted segment swaps, and removes temporary files and orphaned indexes. Returns the base offsets of
/// the segments, ascending.
fn clean_up(files: &LogFiles) -> Result<Vec<Offset>, LogError> {
    let names = finish_swaps(files)?;
    let mut bases: Vec<Offset> = names.iter().filter_map(|name| parse_segment_file(name, LOG)).collect();
    bases.sort_unstable();
    for name in &names {
        let interrupted = [DELETED, "tmp", CLEANED, "swap"]
            .iter()
            .any(|suffix| name.strip_suffix(suffix).is_some_and(|rest| rest.ends_with('.')));
        let orphan = DERIVED
            .iter()
            .find_map(|suffix| parse_segment_file(name, suffix))
            .is_some_and(|base_offset| bases.binary_search(&base_offset).is_err());
        if interrupted || orphan {
            files.remove(&files.directory().join(name))?;
        }
    }
    Ok(bases)
}
