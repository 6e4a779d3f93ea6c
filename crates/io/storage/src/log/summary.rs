//! Starts an idle log from a *summary* of its state in memory, without opening any of its files.
//!
//! A start that reads a few small files of each log takes a minute with 100,000 logs. The summary gives the log the state that it had
//! in the last process. Its files are then opened when they are needed, as if that process had gone on. So damage that doesn't change
//! a file's size or time is found as it is in a running broker: by a read, or by the scrub.
//!
//! - SUMMARY-1: a summary counts only while the log's directory has the same files, with the same sizes and times. An append changes a
//!   size, and a truncation replaces `leader-epoch-checkpoint`. So no change of a log has to update its summary.
//! - SUMMARY-2: only a synced log without damage, erasures, stored producers, and open or aborted transactions gets a summary.
//! - SUMMARY-3: a start that may have lost writes drops all summaries, because a file may have its size but not its bytes. After a clean
//!   shutdown, that can only concern derived files, which their readers check.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes};
use partition::producer_state::{decode_snapshot, encode_snapshot};
use types::{Offset, TopicId, Uuid};

use crate::Checkpoint;
use crate::file_names::{
    CLEANED, DELETED, GAPS, LEFT, LOG, LOST_BELOW, PARTITION_METADATA, REMOVAL_HORIZON, parse_segment_file,
};
use crate::file_system::FileSystem;
use crate::journal::JournalLink;
use crate::log::durability::{Durability, LogVersion};
use crate::log::epoch_cache::EpochCache;
use crate::log::snapshots::snapshot_offsets;
use crate::log::{Log, OpenInput, SegmentInfo};
use crate::log_config::LogConfig;
use crate::log_error::LogError;
use crate::log_files::LogFiles;
use crate::segment::summary::{get_sized, put_sized};
use crate::segment::{ActiveSegment, ClosedSegment};

/// A log with more producers or segments is opened as usual. Few logs are that large, and they would fill the file.
const PRODUCERS_MAX: usize = 32;
const SEGMENTS_MAX: usize = 64;
/// The endings of the files that an unfinished change leaves, and that a start has to see.
const UNFINISHED: [&str; 6] = [DELETED, CLEANED, "tmp", "swap", "pending", LEFT];

/// What changes whenever a log needs a new summary.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Summarised {
    /// How often this process has written the file of summaries anew.
    generation: u64,
    version: LogVersion,
    names_version: u64,
    log_end_offset: Offset,
}

/// The summary of one log.
#[derive(Debug, Clone)]
pub struct LogSummary(pub(crate) Bytes);

/// A summary that lacks the state of the log's files. Nothing may change the log until [`Self::run`] has ended.
#[derive(Debug)]
#[must_use]
pub struct SummaryTask {
    files: LogFiles,
    topic_id: TopicId,
    state: Vec<u8>,
    /// What the directory must have. A summary would hide from a start that something was removed while the broker ran.
    segments: Vec<SegmentInfo>,
    needed: Vec<&'static str>,
}

/// The files of a directory.
struct Fingerprint {
    /// Covers the names, sizes and times.
    hash: u64,
    names: Vec<String>,
    sizes: Vec<u64>,
}

/// `None` if the file system records no creation times.
fn fingerprint(file_system: &dyn FileSystem, directory: &Path) -> io::Result<Option<Fingerprint>> {
    // Another version of Rust may hash differently, which costs one slow start.
    let (names, mut sizes, mut hasher) = (file_system.read_dir(directory)?, Vec::new(), DefaultHasher::new());
    for name in &names {
        let stat = file_system.file_stat(&directory.join(name))?;
        let Some(created_ns) = stat.created_ns else {
            return Ok(None);
        };
        (name, stat.size_bytes, stat.version, created_ns).hash(&mut hasher);
        sizes.push(stat.size_bytes);
    }
    let hash = hasher.finish();
    Ok(Some(Fingerprint { hash, names, sizes }))
}

impl SummaryTask {
    /// `None` if the directory has an unfinished change, lacks something, or can't be read. Blocks on the disk.
    #[must_use]
    pub fn run(self) -> Option<LogSummary> {
        let Fingerprint { hash, names, sizes } = fingerprint(self.files.fs(), self.files.directory()).ok()??;
        let files = || names.iter().zip(sizes.iter().copied());
        let segments = files().filter_map(|(name, size_bytes)| Some((parse_segment_file(name, LOG)?, size_bytes)));
        let is_whole = segments.eq(self.segments.iter().map(|it| (it.base_offset, it.size_bytes)))
            && self.needed.iter().all(|needed| names.iter().any(|name| name == needed))
            && !names
                .iter()
                .any(|name| UNFINISHED.iter().any(|end| name.ends_with(end)));
        if !is_whole {
            return None;
        }
        let mut out = Vec::with_capacity(self.state.len() + 64);
        out.put_u64(hash);
        out.put_u128(self.topic_id.0.as_u128());
        let snapshots = snapshot_offsets(&names).into_iter();
        put_sized(&mut out, &Vec::from_iter(snapshots.flat_map(|it| it.0.to_be_bytes())));
        out.extend(self.state);
        Some(LogSummary(out.into()))
    }
}

impl LogSummary {
    /// The log's topic id, if the summary still describes `directory` (SUMMARY-1). Blocks on the disk.
    #[must_use]
    pub(crate) fn topic_id_if_current(&self, file_system: &dyn FileSystem, directory: &Path) -> Option<TopicId> {
        let (mut bytes, hash) = (&self.0[..], fingerprint(file_system, directory).ok()??.hash);
        bytes.try_get_u64().ok().filter(|stored| *stored == hash)?;
        Some(TopicId(Uuid::from_u128(bytes.try_get_u128().ok()?)))
    }
}

impl Log {
    fn summarised(&self, generation: u64) -> Summarised {
        Summarised {
            generation,
            version: self.durability.version().clone(),
            names_version: self.durability.names_version(),
            log_end_offset: self.log_end_offset,
        }
    }

    /// Plans the log's summary. `None` if it can't have one (SUMMARY-2), or has a current one in this `generation` of the file.
    pub fn summary_task(&self, generation: u64) -> Option<SummaryTask> {
        let (end, closed) = (self.log_end_offset, self.segments.closed());
        let is_plain = self.recovery_point() >= end
            && !self.is_poisoned()
            && !self.durability.flushes().is_given_up()
            && !self.needs_healing()
            && self.applied_erasure().is_none()
            && !self.files.suspects().any()
            && self.aborted.is_empty()
            && self.producers.are_settled(end)
            && !self.awaits_producers()
            && !self.has_stored_producers()
            && self.producers().len() <= PRODUCERS_MAX
            && closed.len() < SEGMENTS_MAX;
        if !is_plain || self.summarised == Some(self.summarised(generation)) {
            return None;
        }
        let mut state = Vec::with_capacity(256);
        self.segments.active().summarise(&mut state)?;
        state.put_u8(closed.len() as u8);
        closed.iter().try_for_each(|it| it.summarise(&mut state))?;
        [end, self.log_start_offset, self.damage.lost_below]
            .iter()
            .for_each(|it| state.put_i64(it.0));
        state.put_u8(self.damage.has_gaps.into());
        self.cleaner.horizon.summarise(&mut state)?;
        put_sized(&mut state, self.epochs.encode().as_bytes());
        put_sized(&mut state, &encode_snapshot(self.producers()));
        state.put_u64(self.producers.bytes_since_snapshot());
        let (files, topic_id) = (self.files.clone(), self.topic_id);
        let needed = [
            (PARTITION_METADATA, true),
            (GAPS, self.damage.has_gaps),
            (REMOVAL_HORIZON, self.removal_horizon() > Offset::ZERO),
            (LOST_BELOW, self.lost_below() > Offset::ZERO),
        ];
        Some(SummaryTask {
            files,
            topic_id,
            state,
            segments: self.segments().collect(),
            needed: needed
                .into_iter()
                .filter_map(|(name, is_needed)| is_needed.then_some(name))
                .collect(),
        })
    }

    /// Notes that this generation of the file has the log's present state.
    pub fn on_summarised(&mut self, generation: u64) {
        self.summarised = Some(self.summarised(generation));
    }

    /// Starts the log in `directory` from its current summary. `None` if it has to be opened with [`Log::open_existing`] instead.
    ///
    /// # Errors
    /// `Storage` if the journal's head can't be written.
    pub fn from_summary(
        file_system: Arc<dyn FileSystem>,
        directory: &Path,
        summary: &LogSummary,
        input: OpenInput,
        journal: Option<JournalLink>,
    ) -> Result<Option<Self>, LogError> {
        let log = Self::decode(LogFiles::new(file_system, directory), &summary.0, &input);
        let fits = |log: &Self| {
            let (end, start) = (
                log.log_end_offset,
                log.segments.first_base_offset().max(input.log_start_offset),
            );
            // With a lower checkpointed high watermark, a committed transaction would have to count as unreplicated again.
            input.high_watermark == end
                && input.recovery_point <= end
                && (log.log_start_offset..=end).contains(&start)
                && journal
                    .as_ref()
                    .is_none_or(|link| !link.journal.holds_beyond(link.id, end))
        };
        let log = log.filter(|log| input.kept_writes && !input.distrusts_cache && fits(log));
        log.map(|log| log.with_journal(journal)).transpose()
    }

    fn decode(files: LogFiles, mut bytes: &[u8], input: &OpenInput) -> Option<Self> {
        let bytes = &mut bytes;
        bytes.try_get_u64().ok()?;
        let topic_id = TopicId(Uuid::from_u128(bytes.try_get_u128().ok()?));
        let snapshots = get_sized(bytes)?.as_chunks().0.iter();
        let active = ActiveSegment::from_summary(&files, bytes, input.now)?;
        let mut log = Self::around(files, topic_id, LogConfig::without_retention(), active);
        let closed = (0..bytes.try_get_u8().ok()?).map(|_| ClosedSegment::from_summary(bytes, input.now));
        log.segments.set_closed(closed.collect::<Option<_>>()?);
        log.cleaner.set_first_dirty(log.segments.first_base_offset());
        let mut offset = || bytes.try_get_i64().ok().map(Offset);
        (log.log_end_offset, log.log_start_offset) = (offset()?, offset()?.max(input.log_start_offset));
        (log.damage.lost_below, log.damage.has_gaps) = (offset()?, bytes.try_get_u8().ok()? != 0);
        log.cleaner.horizon.load_summary(bytes)?;
        log.epochs = EpochCache::decode(str::from_utf8(get_sized(bytes)?).ok()?)?;
        log.epochs.truncate_from_end(log.log_end_offset);
        log.epochs.truncate_from_start(log.log_start_offset);
        log.epochs.mark_unstored();
        let producers = decode_snapshot(get_sized(bytes)?).ok()?;
        log.producers.states_mut().load(producers, input.now);
        log.producers.applied_bytes = bytes.try_get_u64().ok()?;
        log.producers
            .snapshots
            .set(snapshots.map(|it| Offset(i64::from_be_bytes(*it))).collect());
        log.tail.clear(log.log_end_offset);
        log.durability = Durability::new(log.log_end_offset, input.clean_shutdown);
        if input.clean_shutdown {
            log.durability.set_closed_at(log.log_end_offset);
        }
        log.on_high_watermark(input.high_watermark);
        log.on_checkpointed(Checkpoint::RecoveryPoint, input.recovery_point);
        log.on_checkpointed(Checkpoint::HighWatermark, input.high_watermark);
        log.on_summarised(0);
        Some(log)
    }
}
