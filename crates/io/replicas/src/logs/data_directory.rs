//! One entry of `log.dirs`: locks it, checks `meta.properties`, and opens its logs.

use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use partition::{LastShutdown, RecoveredLog};
use storage::{
    Checkpoint, CheckpointEntry, DirectoryError, DirectoryHealth, DirectoryRemoval, FileSystem, Journal, Log,
    LogConfig, LogDirectory, LogError, LogSummary, PartitionDirectory,
};
use types::{BootId, BrokerEpoch, BrokerId, DirectoryId, Offset, TimestampMs, TopicIdPartition, TopicPartition, Uuid};

use super::last_run::{Checkpoints, LastEnd, by_partition};
use super::listing::Listing;
use super::unopened::UnopenedLog;
use super::{FoundLog, LogManagerError, RecoveryThreads, on_threads};

/// The topic name of the metadata log. As in Kafka, its directory sits next to the partition directories.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// One data directory, online or offline.
#[derive(Debug)]
pub(crate) struct DataDirectory {
    /// Whether the directory is online, full or offline.
    pub(crate) health: Arc<DirectoryHealth>,
    /// The opened directory, or `None` if it was offline at startup.
    pub(crate) open: Option<OpenDirectory>,
}

/// An online directory.
#[derive(Debug)]
pub(crate) struct OpenDirectory {
    /// Access to the directory's files.
    pub(crate) directory: LogDirectory,
    pub(crate) journal: Arc<Journal>,
    pub(crate) summaries: Mutex<SummaryFile>,
    /// The directory id from `meta.properties`.
    pub(crate) id: DirectoryId,
    /// Tells the volumes apart.
    pub(crate) device: u64,
    /// Directories of deleted partitions that the previous process didn't remove.
    pub(crate) leftovers: Mutex<Vec<DirectoryRemoval>>,
}

/// The state of the file with the summaries of idle logs.
#[derive(Debug, Default)]
pub(crate) struct SummaryFile {
    /// The number of entries, with the outdated ones. `None` if the file has to be written anew.
    pub(crate) entries: Option<usize>,
    /// How often this process has done that.
    pub(crate) generation: u64,
}

/// Why a directory can't be opened.
#[derive(Debug)]
pub(crate) enum UseError {
    /// The directory belongs to another node or process. Startup fails, because only the operator can correct this.
    Foreign(LogManagerError),
    /// The directory is unreadable or invalid. The broker starts with the other directories.
    Broken(DirectoryError),
}

impl From<DirectoryError> for UseError {
    fn from(error: DirectoryError) -> Self {
        match error {
            DirectoryError::Locked { .. } => Self::Foreign(error.into()),
            DirectoryError::Storage { .. } | DirectoryError::Invalid { .. } => Self::Broken(error),
        }
    }
}

impl DataDirectory {
    pub(crate) fn open(
        file_system: &Arc<dyn FileSystem>,
        path: &Path,
        node: BrokerId,
        new_id: &mut dyn FnMut() -> Uuid,
    ) -> Result<Self, UseError> {
        let directory = LogDirectory::open(Arc::clone(file_system), path)?;
        let mut properties = directory.meta_properties()?.unwrap_or_default();
        if let Some(found) = properties.node_id.filter(|found| *found != node) {
            return Err(UseError::Foreign(LogManagerError::OtherNode {
                path: path.to_owned(),
                found,
                ours: node,
            }));
        }
        let id = properties.directory_id.unwrap_or_else(|| DirectoryId(new_id()));
        if properties.directory_id.is_none() || properties.node_id.is_none() {
            properties.directory_id = Some(id);
            properties.node_id = Some(node);
            directory.write_meta_properties(&properties)?;
        }
        let leftovers = Mutex::new(directory.leftovers()?);
        Ok(Self {
            health: directory.health(),
            open: Some(OpenDirectory {
                device: directory.device()?,
                journal: directory.open_journal(new_id().as_u64_pair().1)?,
                summaries: Mutex::default(),
                directory,
                id,
                leftovers,
            }),
        })
    }

    pub(crate) fn offline(file_system: &Arc<dyn FileSystem>, path: &Path, reason: &str) -> Self {
        Self {
            health: DirectoryHealth::failed(Arc::clone(file_system), path, reason),
            open: None,
        }
    }

    /// The opened directory, or `None` if the directory is offline.
    pub(crate) fn online(&self) -> Option<&OpenDirectory> {
        self.open.as_ref().filter(|_| !self.health.is_offline())
    }

    /// The error for this offline directory. `why` says why the broker needs the directory.
    pub(crate) fn unusable(&self, why: &'static str) -> LogManagerError {
        LogManagerError::Unusable {
            path: self.health.path().to_owned(),
            reason: self.health.reason().to_owned(),
            why,
        }
    }
}

/// The logs that were found in one data directory at startup.
#[derive(Debug, Default)]
pub(crate) struct LoadedDirectory {
    pub(crate) logs: HashMap<TopicIdPartition, FoundLog>,
    /// Whether any log may lack records: the last shutdown may have lost unsynced writes, or a log is missing or
    /// shorter (UNCLEAN-2, UNCLEAN-3).
    pub(crate) synced_only: bool,
    pub(crate) unclean_partitions: Vec<TopicIdPartition>,
    /// The replicas that have all records that they acknowledged, even if they are unclean.
    pub(crate) synced_logs: Vec<TopicPartition>,
    /// The same for replicas that have never had a record, and whose files are gone.
    pub(crate) synced_without_log: Vec<TopicPartition>,
    /// Logs that couldn't be opened because the directory is full.
    pub(crate) unopened: Vec<(TopicIdPartition, UnopenedLog)>,
    pub(crate) previous_epoch: Option<BrokerEpoch>,
}

/// Opens a directory's logs on `threads` threads, and finds out whether the last shutdown was clean (UNCLEAN-1). This
/// also works on a full disk.
///
/// # Errors
/// A disk error.
pub(super) fn load(
    open: &OpenDirectory,
    listing: &Listing,
    boot: &BootId,
    now: TimestampMs,
    threads: RecoveryThreads,
) -> Result<LoadedDirectory, LogManagerError> {
    let directory = &open.directory;
    let incarnation = directory.read_incarnation()?;
    let mut last_end = LastEnd {
        kept_writes: false,
        clean: directory.clean_shutdown()?.is_some(),
        unmarked: incarnation.is_none(),
    };
    // A directory that was copied from a running broker may lack records, even if the boot id is unchanged. A copy made
    // after a clean shutdown is complete.
    let is_copy = !last_end.clean && directory.is_copy()?;
    if is_copy {
        tracing::warn!(
            path = %directory.path().display(),
            effect = "the broker assumes an unclean shutdown",
            "the log directory was copied while a broker was running"
        );
    }
    let shutdown = match &incarnation {
        // The incarnation file (boot id and broker epoch) is written when the broker registers. Without that file, the
        // clean-shutdown marker isn't trusted. A wiped directory may have the marker too, if the broker stopped before
        // registering.
        None => LastShutdown::Unknown,
        Some(_) if is_copy => LastShutdown::Unknown,
        Some(_) if last_end.clean => LastShutdown::Clean,
        Some(last) if directory.has_page_cache_of(last, boot) => LastShutdown::Killed,
        Some(_) => LastShutdown::CacheLost,
    };
    if open.journal.is_damaged() && !last_end.clean {
        // The next start finds a sound journal. If it comes before the registration, it must not call these logs complete.
        directory.remove_incarnation()?;
    }
    open.journal.set_headless_aside()?;
    last_end.kept_writes = shutdown.kept_writes();
    let mut loaded = LoadedDirectory {
        synced_only: !shutdown.kept_writes(),
        previous_epoch: incarnation.map(|last| last.broker_epoch),
        ..LoadedDirectory::default()
    };
    if loaded.synced_only {
        // SUMMARY-3
        open.summaries.lock().entries = directory.remove_summaries().then_some(0);
    }
    let read = |checkpoint| {
        let entries = directory.read_checkpoint(checkpoint);
        entries.map(|entries| listing.respell(directory, by_partition(entries)))
    };
    let checkpoints = Checkpoints {
        recovery: read(Checkpoint::RecoveryPoint)?,
        high_watermarks: read(Checkpoint::HighWatermark)?,
        log_starts: read(Checkpoint::LogStartOffset)?,
        cleaned: read(Checkpoint::Cleaner)?,
        synced_from: read(Checkpoint::SyncedFrom)?,
    };
    let irregular = listing.irregular(directory)?;
    let mut places: Vec<_> = listing.regular.iter().collect();
    for place in &irregular {
        if directory.is_left(&place.partition)? {
            // The log was moving to another data directory, which may hold the newer copy (MOVE-3 of `storage`).
            tracing::warn!(path = %place.path.display(), "ignoring a log that has moved to another log directory");
        } else {
            places.push(place);
        }
    }
    places.retain(|place| place.partition.topic.as_str() != METADATA_TOPIC);
    let logs = on_threads(threads.at_start(places.len()), &places, |place| {
        open_place(
            open,
            place,
            listing.summaries.get(&place.partition),
            &checkpoints,
            last_end,
            now,
        )
    })?;
    // A partition directory without a topic id is treated as missing, because its files may have been deleted.
    let with_id = listing
        .regular
        .iter()
        .chain(&irregular)
        .filter(|place| place.topic_id.is_some());
    let present: HashSet<_> = with_id.map(|place| &place.partition).collect();
    let mut recovered = Vec::new();
    for (place, found) in places.into_iter().zip(logs) {
        let Some(OpenedPlace {
            id,
            mut remembered,
            log,
        }) = found
        else {
            continue;
        };
        directory.hold_name(&place.partition, id.topic_id);
        let Some(log) = log else {
            recovered.extend(remembered.entry(Checkpoint::RecoveryPoint));
            // Until the log is replayed, every start must assume a power cut (UNOPENED-2).
            remembered.input.distrusts_cache |= loaded.synced_only && open.journal.holds_beyond(id, Offset::ZERO);
            // Nothing shows yet whether the log is complete.
            loaded.unclean_partitions.push(id);
            loaded.unopened.push((id, remembered));
            continue;
        };
        let high_watermark = remembered.input.high_watermark;
        recovered.push(CheckpointEntry {
            partition: place.partition.clone(),
            offset: log.recovery_point(),
        });
        let evidence = RecoveredLog {
            log_end_offset: log.log_end_offset(),
            was_incomplete: log.was_incomplete(),
            is_damaged: log.has_damage() || open.journal.is_damaged(),
            ..checkpoints.of_empty_log(&place.partition)
        };
        if evidence.is_unclean(shutdown) {
            loaded.unclean_partitions.push(id);
        }
        if evidence.has_acknowledged_records(shutdown) {
            loaded.synced_logs.push(place.partition.clone());
        }
        let found = FoundLog {
            log,
            topic: place.partition.topic.clone(),
            high_watermark,
            synced_from: evidence.synced_from,
            directory: 0,
            is_lowered: false,
        };
        loaded.logs.insert(id, found);
    }
    for (id, partition) in &listing.unmade {
        let mut remembered = checkpoints.remembered(partition, last_end, now);
        remembered.input.distrusts_cache = true;
        if !loaded.logs.contains_key(id) && !loaded.unopened.iter().any(|(other, _)| other == id) {
            loaded.unclean_partitions.push(*id);
            loaded.unopened.push((*id, remembered));
        }
    }
    // A power cut can take the files of a log that has never had a record.
    if !open.journal.is_damaged() && listing.unmade.is_empty() {
        let absent = checkpoints.synced_from.keys().filter(|it| !present.contains(it));
        let empty = absent.filter(|it| checkpoints.of_empty_log(it).has_acknowledged_records(shutdown));
        loaded.synced_without_log.extend(empty.cloned());
    }
    let lost = if last_end.clean && last_end.kept_writes {
        checkpoints.lost_since_clean_shutdown(&recovered)
    } else {
        directory.without_leftovers(checkpoints.missing_since_crash(&present, last_end))?
    };
    let unopened: HashSet<_> = loaded.unopened.iter().map(|(id, _)| *id).collect();
    open.journal.keep_entries_of(&lost.iter().copied().collect());
    open.journal.fence_unclaimed(|id| unopened.contains(&id))?;
    if !last_end.unmarked && unmark_after_loss(directory, &lost)? {
        (loaded.synced_only, loaded.previous_epoch) = (true, None);
    }
    // Recovery may have lowered a recovery point, and the new value must be durable before the next append. The
    // clean-shutdown marker is removed, so that a crash from here on isn't mistaken for a clean shutdown.
    match directory.write_checkpoint(Checkpoint::RecoveryPoint, &recovered) {
        // A full directory accepts no appends until the checkpoint is written (HEALTH-3).
        Err(error) if error.is_full() => directory.health().note_full(),
        written => written?,
    }
    directory.remove_clean_shutdown()?;
    Ok(loaded)
}

/// Removes the incarnation file (boot id and broker epoch) if `lost` isn't empty. Returns whether it removed the file.
///
/// Call this before the checkpoints are replaced, because they are the only evidence that the logs in `lost` have lost
/// records. Without the incarnation file, every startup assumes an unclean shutdown until the broker has registered.
fn unmark_after_loss(directory: &LogDirectory, lost: &[&TopicPartition]) -> Result<bool, DirectoryError> {
    let Some(first) = lost.iter().min() else {
        return Ok(false);
    };
    tracing::warn!(
        path = %directory.path().display(),
        log_count = lost.len(),
        first_partition = %first,
        effect = "the broker assumes an unclean shutdown",
        "logs are missing or shorter than when the broker stopped"
    );
    directory.remove_incarnation()?;
    Ok(true)
}

/// A partition's directory with its log.
struct OpenedPlace {
    id: TopicIdPartition,
    remembered: UnopenedLog,
    /// `None` if the disk was too full to open the log.
    log: Option<Box<Log>>,
}

/// Opens one partition's log. Returns `None` if the log has no topic id.
fn open_place(
    open: &OpenDirectory,
    place: &PartitionDirectory,
    summary: Option<&LogSummary>,
    checkpoints: &Checkpoints,
    last_end: LastEnd,
    now: TimestampMs,
) -> Result<Option<OpenedPlace>, LogManagerError> {
    let Some(topic_id) = place.topic_id else {
        tracing::warn!(path = %place.path.display(), "ignoring a partition directory without a topic id");
        return Ok(None);
    };
    let remembered = checkpoints.remembered(&place.partition, last_end, now);
    let id = TopicIdPartition {
        topic_id,
        partition: place.partition.partition,
    };
    let log = match open_log(open, place, summary, id, &remembered) {
        Err(error) if error.is_passing() => {
            tracing::warn!(
                path = %place.path.display(),
                %error,
                effect = "the broker retries",
                "the broker lacks the disk space or the file descriptors to open a log"
            );
            None
        }
        log => Some(Box::new(log?)),
    };
    Ok(Some(OpenedPlace { id, remembered, log }))
}

fn open_log(
    open: &OpenDirectory,
    place: &PartitionDirectory,
    summary: Option<&LogSummary>,
    id: TopicIdPartition,
    remembered: &UnopenedLog,
) -> Result<Log, LogError> {
    let (files, input) = (|| open.directory.shared_file_system(), remembered.input);
    let link = || Some(open.journal.link(id, place.partition.topic.clone()));
    let summarised = summary.map(|summary| Log::from_summary(files(), &place.path, summary, input, link()));
    let mut log = match summarised.transpose()?.flatten() {
        Some(log) => log,
        None => Log::open_existing(
            files(),
            &place.path,
            id.topic_id,
            LogConfig::without_retention(),
            input,
            link(),
        )?,
    };
    if let Some(cleaned) = remembered.cleaned {
        log.set_first_dirty_offset(cleaned);
    }
    Ok(log)
}
