//! A log's producer states. They are saved in Kafka's `<offset>.snapshot` files, and restored by replaying the batches
//! after a snapshot.
//!
//! A snapshot is written when a segment is rolled, and at a clean shutdown. A flush also writes a snapshot once
//! `SNAPSHOT_INTERVAL_BYTES` have been appended since the previous snapshot. The periodic flush does so earlier.
//!
//! `snapshots` decides which files are kept. Snapshots above the high watermark may be unusable, because they don't show
//! which transaction markers are uncommitted (LSO-2). If a snapshot is damaged, it is removed and the previous snapshot is
//! loaded instead.
//!
//! A snapshot has only the producers in memory. `stored_producers` has the others. `deleted_producers` keeps the states
//! that no replay can restore.
//!
//! A replay that meets damaged batches leaves incomplete states. They get no snapshot, and are replayed after the repair.

use std::ops::{Range, RangeInclusive};

use bytes::Bytes;
use partition::producer_state::{CompletedTransaction, ProducerStates, decode_snapshot, encode_snapshot};
use partition::{UnreplicatedTransactions, is_snapshot_usable};
use records::{Batch, BatchHeader};
use types::{Offset, ProducerId, TimestampMs};

use crate::atomic_file::read_file;
use crate::file_names::SNAPSHOT;
use crate::log::deleted_producers::FIRST_ID;
use crate::log::read::FileRead;
use crate::log::read_outcome::ReadRequest;
use crate::log::snapshots::{Snapshots, snapshot_offsets};
use crate::log::stored_producers::{StoreTask, StoredFiles};
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;
use crate::segment::AbortedTransaction;
use crate::segment::checked_scan::Piece;

/// A flush writes a snapshot once this many bytes were appended since the last snapshot. This bounds the replay after
/// `kill -9`.
const SNAPSHOT_INTERVAL_BYTES: u64 = 16 << 20;

/// The interval for the periodic flush, for which no producer waits. It grows with the size of the snapshot.
const PERIODIC_INTERVAL_BYTES: u64 = 2 << 20;
const PERIODIC_BYTES_PER_PRODUCER: u64 = 1 << 10;

/// A replay adds at most this many producers to those of its snapshot, and stores or sheds the oldest ones beyond that
/// (PID-4). The batches of one snapshot interval have fewer.
const REPLAYED_PRODUCERS_MAX: usize = if cfg!(test) { 1_000 } else { 250_000 };

/// The producer states of one log, and the bookkeeping for their snapshots.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogProducers {
    states: ProducerStates,
    unreplicated: UnreplicatedTransactions,
    /// The partition's high watermark, as last reported to the log. It may lag.
    high_watermark: Offset,
    pub(super) snapshots: Snapshots,
    pub(super) stored: StoredFiles,
    /// The bytes of all batches that were appended or replayed.
    pub(super) applied_bytes: u64,
    /// The value of `applied_bytes` at the newest snapshot.
    snapshot_bytes: u64,
    /// Whether the scan at startup has met a transaction marker.
    pub(super) has_recovered_markers: bool,
    /// The first damaged offset that the last replay has met.
    incomplete_from: Option<Offset>,
    /// The first offset of the transactions that were open at damage. Their markers may be among the damaged batches.
    undecided_from: Option<Offset>,
    /// The producers from this id on lack their deleted batches (`deleted_producers`).
    pub(super) lacking_from: Option<ProducerId>,
}

impl LogProducers {
    /// Whether the states lack what damaged batches did.
    pub(crate) fn are_incomplete(&self) -> bool {
        self.incomplete_from.is_some()
    }

    /// Whether the states are complete, and all transactions are decided and replicated, in a log with this end.
    pub(super) fn are_settled(&self, log_end_offset: Offset) -> bool {
        !self.are_incomplete()
            && self.states.first_undecided_offset().is_none()
            && self.high_watermark >= log_end_offset
    }

    pub(super) fn bytes_since_snapshot(&self) -> u64 {
        self.applied_bytes - self.snapshot_bytes
    }

    fn on_damage(&mut self, offset: Offset) {
        self.incomplete_from.get_or_insert(offset);
        self.undecided_from = self.undecided_from.or(self.states.first_undecided_offset());
    }

    /// Goes on like a replica that has started at the log start offset. A repair replaces damage below that offset with an
    /// empty batch, and the damage may have ended transactions or continued sequences.
    fn forget_all(&mut self, files: &LogFiles) -> Result<(), LogError> {
        self.states.forget_all();
        self.lacking_from = Some(FIRST_ID);
        self.forget_stored(files)
    }

    fn forget_stored(&mut self, files: &LogFiles) -> Result<(), LogError> {
        if self.stored.is_empty() {
            return Ok(());
        }
        self.clear_files(files)
    }

    /// Removes the snapshots, and then the stored producers that they rely on (STORED-1).
    pub(super) fn clear_files(&mut self, files: &LogFiles) -> Result<(), LogError> {
        self.snapshots.set(snapshot_offsets(&files.names()?));
        self.snapshots.remove(files, |_| true)?;
        self.stored.clear(files)
    }

    pub(crate) fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    fn on_high_watermark(&mut self, high_watermark: Offset) {
        self.high_watermark = high_watermark;
        self.unreplicated.on_high_watermark(high_watermark);
    }

    pub(crate) fn states(&self) -> &ProducerStates {
        &self.states
    }

    pub(crate) fn states_mut(&mut self) -> &mut ProducerStates {
        &mut self.states
    }

    /// Updates the states after an append. If the batch is a transaction marker, returns the transaction that it ended.
    pub(crate) fn on_append(
        &mut self,
        header: &BatchHeader,
        bytes: &Bytes,
        now: TimestampMs,
    ) -> Option<CompletedTransaction> {
        self.applied_bytes += bytes.len() as u64;
        self.on_batch(header, bytes, now)
    }

    /// Updates the states for one batch. `bytes` is read only if the batch is a transaction marker.
    fn on_batch(&mut self, header: &BatchHeader, bytes: &Bytes, now: TimestampMs) -> Option<CompletedTransaction> {
        if !header.has_producer_id() {
            return None;
        }
        if !header.is_control() {
            self.states.on_append(header, now);
            return None;
        }
        let marker = Batch {
            header: *header,
            bytes: bytes.clone(),
        }
        .end_transaction_marker()
        .ok()
        .flatten()?;
        let ended = self.states.on_marker(header, &marker, now)?;
        self.unreplicated.on_marker(&ended);
        Some(ended)
    }

    /// The `.txnindex` entry for a transaction that has just ended. `None` when it was committed.
    pub(crate) fn index_entry(&self, ended: &CompletedTransaction) -> Option<AbortedTransaction> {
        ended.aborted.then(|| AbortedTransaction {
            producer_id: ended.producer_id,
            first_offset: ended.first_offset,
            last_offset: ended.last_offset,
            last_stable_offset: self
                .states
                .first_undecided_offset()
                .unwrap_or_else(|| ended.last_offset.next()),
        })
    }

    /// Whether the next flush has to write a snapshot.
    pub(crate) fn is_snapshot_due(&self) -> bool {
        self.lacks_snapshot_for(SNAPSHOT_INTERVAL_BYTES)
    }

    fn lacks_snapshot_for(&self, bytes: u64) -> bool {
        self.applied_bytes - self.snapshot_bytes >= bytes && self.incomplete_from.is_none()
    }

    /// Notes a written snapshot, which was encoded at this value of `applied_bytes`.
    pub(crate) fn on_snapshot(&mut self, applied_bytes: u64) {
        self.snapshot_bytes = self.snapshot_bytes.max(applied_bytes);
    }

    /// Removes all states, for a log that continues at `start`. [`Self::clear_files`] must follow.
    pub(crate) fn clear(&mut self, start: Offset) {
        self.states.clear();
        self.lacking_from = (start > Offset::ZERO).then_some(FIRST_ID);
        self.snapshot_bytes = self.applied_bytes;
        self.unreplicated = UnreplicatedTransactions::default();
        (self.incomplete_from, self.undecided_from) = (None, None);
        self.high_watermark = Offset::ZERO;
    }

    /// Loads the newest usable snapshot at or below `at_most` and returns its offset. Removes damaged snapshots. Also
    /// removes those above `at_most`: a power cut may have brought them back after their batches were replaced.
    fn load(
        &mut self,
        files: &LogFiles,
        (first_base_offset, at_most): (Offset, Offset),
        now: TimestampMs,
    ) -> Result<Option<Offset>, LogError> {
        self.states.clear();
        self.unreplicated = UnreplicatedTransactions::default();
        (self.incomplete_from, self.undecided_from) = (None, None);
        self.snapshot_bytes = self.applied_bytes;
        // All offsets below the first segment are committed, because a segment is deleted only if all its records are
        // committed.
        let (committed, at_most) = (
            self.high_watermark.max(first_base_offset),
            at_most.max(first_base_offset),
        );
        let names = files.names()?;
        let offsets = snapshot_offsets(&names);
        self.snapshots.set(offsets.clone());
        if !self.stored.list(files, &names)? {
            self.clear_files(files)?;
            self.lacking_from = (first_base_offset > Offset::ZERO).then_some(FIRST_ID);
            return Ok(None);
        }
        let usable = first_base_offset..=at_most;
        let mut loaded = self.load_newest(files, &offsets, usable, committed, now)?;
        if loaded.is_none() && first_base_offset > Offset::ZERO {
            loaded = self.load_from_later(files, &offsets, first_base_offset, now)?;
        }
        if offsets.last().is_some_and(|newest| *newest > at_most) {
            self.snapshots.remove(files, |offset| offset > at_most)?;
            // Other batches may take these offsets, so no later start may find the snapshots again.
            ignore_passing(files.sync_names())?;
        }
        self.stored.truncate(files, at_most)?;
        if self.lacking_from.is_some() || (loaded.is_none() && first_base_offset > Offset::ZERO) {
            self.lacking_from = Some(FIRST_ID);
        }
        if loaded.is_none() {
            // The stored states are outdated if a producer's later batches were in deleted segments.
            self.forget_stored(files)?;
        }
        Ok(loaded)
    }

    /// `within` starts at the first segment. The deleted ones may have ended an older snapshot's transactions, and
    /// continued its sequences.
    fn load_newest(
        &mut self,
        files: &LogFiles,
        offsets: &[Offset],
        within: RangeInclusive<Offset>,
        committed: Offset,
        now: TimestampMs,
    ) -> Result<Option<Offset>, LogError> {
        for offset in offsets.iter().copied().rev().filter(|offset| within.contains(offset)) {
            let path = files.path(offset, SNAPSHOT);
            let content = read_file(files.fs(), &path).during("read", &path)?.unwrap_or_default();
            match decode_snapshot(&content) {
                Ok(entries) if !is_snapshot_usable(&entries, offset, committed) => {}
                Ok(entries) => {
                    self.states.load(entries, now);
                    return Ok(Some(offset));
                }
                Err(error) => {
                    tracing::warn!(path = %path.display(), %error, "removing a damaged producer snapshot");
                    self.snapshots.remove(files, |other| other == offset)?;
                }
            }
        }
        Ok(None)
    }
}

impl Log {
    /// Records that any producer with an id below `next` may have written to this partition, even if the log has no
    /// state for that producer. See [`ProducerStates::may_have_forgotten_below`].
    pub fn may_have_forgotten_producers_below(&mut self, next: ProducerId) {
        self.producers.states.may_have_forgotten_below(next);
    }

    /// Whether a transaction may only seem open, because its marker is damaged.
    #[must_use]
    pub fn may_hide_markers(&self) -> bool {
        self.producers.undecided_from.is_some()
    }

    /// The last stable offset at this high watermark. `read_committed` consumers read only below it.
    #[must_use]
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        let unreplicated = &self.producers.unreplicated;
        let stable = unreplicated.last_stable_offset(&self.producers.states, self.log_start_offset, high_watermark);
        let undecided = self
            .producers
            .undecided_from
            .map(|offset| offset.max(self.log_start_offset));
        self.known_stable_offset(undecided.map_or(stable, |undecided| undecided.min(stable)))
    }

    /// Passes the partition's high watermark to the log, which needs it for the last stable offset and producer
    /// snapshots.
    pub fn on_high_watermark(&mut self, high_watermark: Offset) {
        self.producers.on_high_watermark(high_watermark);
    }

    /// Replaces the states with a changed copy, and keeps what the log has learned since the copy was made (UNLOCK-2).
    pub(super) fn install_producers(&mut self, mut copy: LogProducers) {
        copy.on_high_watermark(self.producers.high_watermark.min(self.log_end_offset));
        copy.states
            .may_have_forgotten_below(self.producers.states.forgotten_below());
        copy.stored.are_allowed |= self.producers.stored.are_allowed;
        self.producers = copy;
    }

    /// Whether [`Log::periodic_flush_task`] would write a snapshot of the producer states.
    #[must_use]
    pub fn wants_snapshot(&self) -> bool {
        let interval = self.producers.states.len() as u64 * PERIODIC_BYTES_PER_PRODUCER;
        self.producers
            .lacks_snapshot_for(interval.clamp(PERIODIC_INTERVAL_BYTES, SNAPSHOT_INTERVAL_BYTES))
    }
}

impl LogWriter<'_> {
    /// Writes a snapshot of the producer states at the log end offset.
    ///
    /// # Errors
    /// `Storage` if the file can't be written.
    pub fn write_producer_snapshot(&mut self) -> Result<(), LogError> {
        if self.awaits_producers() {
            Ok(())
        } else {
            self.write_snapshot_if_complete()
        }
    }

    pub(super) fn write_snapshot_if_complete(&mut self) -> Result<(), LogError> {
        if self.producers.are_incomplete() {
            return Ok(());
        }
        let (current, end) = (self.restart_offsets(self.recovery_point()), self.log_end_offset);
        let (content, snapshots) = (
            encode_snapshot(&self.producers.states),
            self.producers.snapshots.clone(),
        );
        self.unlocked(|files| snapshots.write(files, end, &content))?;
        self.producers.snapshot_bytes = self.producers.applied_bytes;
        self.unlocked(|files| snapshots.prune(files, current, current))
    }

    /// Removes the snapshots whose offsets are unwanted.
    pub(super) fn remove_snapshots(&mut self, is_unwanted: impl Fn(Offset) -> bool) -> Result<(), LogError> {
        let snapshots = self.producers.snapshots.clone();
        self.unlocked(|files| snapshots.remove(files, is_unwanted))
    }

    /// Replays the producer states again if damage has left them incomplete.
    pub(super) fn complete_producers(&mut self, now: TimestampMs) -> Result<(), LogError> {
        match self.producers.incomplete_from {
            Some(damaged) => self.reload_producers(damaged, now).map(drop),
            None => Ok(()),
        }
    }

    /// Rebuilds the producer states up to the log end. It loads the newest snapshot at or below `at_most`, and replays
    /// the batches after it. Returns whether these batches may include an abort marker.
    pub(super) fn reload_producers(&mut self, at_most: Offset, now: TimestampMs) -> Result<bool, LogError> {
        let (mut producers, end) = (self.producers.clone(), self.log_end_offset);
        let may_abort = self.changing(|log| log.replay_producers(&mut producers, at_most, end, now))?;
        self.install_producers(producers);
        Ok(may_abort)
    }

    /// Like [`Self::reload_producers`], for a copy of the log's states and up to `end`. The log must be changing (UNLOCK-3).
    pub(super) fn replay_producers(
        &mut self,
        producers: &mut LogProducers,
        at_most: Offset,
        end: Offset,
        now: TimestampMs,
    ) -> Result<bool, LogError> {
        let first = self.segments.first_base_offset();
        producers.on_high_watermark(producers.high_watermark.min(end));
        let loaded = self.unlocked(|files| producers.load(files, (first, at_most), now))?;
        let mut replay = Replay {
            offsets: loaded.unwrap_or(Offset::ZERO).max(first)..end,
            log_start_offset: self.log_start_offset,
            most_producers: producers.states.len() + REPLAYED_PRODUCERS_MAX,
            now,
            may_abort: false,
            damaged_segments: Vec::new(),
        };
        while !replay.offsets.is_empty() {
            let read = self.file_read(ReadRequest::at_least_one(replay.offsets.clone(), 0));
            self.unlocked(|files| producers.replay_segment(files, &read, &mut replay))?;
            replay.offsets.start = read.next_segment().unwrap_or(end);
        }
        for segment in replay.damaged_segments {
            self.suspect(segment);
        }
        Ok(replay.may_abort)
    }
}

/// A running replay of batches.
struct Replay {
    /// The offsets that are left.
    offsets: Range<Offset>,
    log_start_offset: Offset,
    most_producers: usize,
    now: TimestampMs,
    /// Whether the replay has met a marker, or a damaged batch that may hide one.
    may_abort: bool,
    damaged_segments: Vec<Offset>,
}

impl LogProducers {
    /// Applies the batches that are left in the segment of `read`.
    fn replay_segment(&mut self, files: &LogFiles, read: &FileRead, replay: &mut Replay) -> Result<(), LogError> {
        let Range { start: from, end } = replay.offsets;
        let mut scan = read.checked_scan()?.sequential();
        let mut reached = from;
        while reached < end
            && let Some(piece) = scan.next_piece()?
        {
            let located = match piece {
                Piece::Batch(located) => located,
                Piece::Damage(damage) => {
                    reached = damage.offsets.end;
                    replay.damaged_segments.push(damage.segment);
                    if damage.offsets.end > from {
                        replay.may_abort = true;
                        self.on_damage(damage.offsets.start);
                    }
                    continue;
                }
            };
            let header = &located.header;
            reached = header.next_offset();
            self.applied_bytes += header.size_bytes() as u64;
            let is_filler = header.record_count == 0 && !header.has_producer_id();
            if is_filler && (from..replay.log_start_offset).contains(&header.base_offset) {
                self.forget_all(files)?;
            }
            if header.base_offset < from || !header.has_producer_id() {
                continue;
            }
            let bytes = if header.is_control() {
                scan.batch_bytes(&located)?
            } else {
                Bytes::new()
            };
            replay.may_abort |= header.is_control();
            if self.on_batch(header, &bytes, replay.now).is_some() {
                self.on_high_watermark(self.high_watermark);
            }
            if self.states.len() > replay.most_producers {
                self.store_or_shed(files, replay)?;
            }
        }
        Ok(())
    }

    /// Sheds only if the format level or a full disk rules out a file.
    fn store_or_shed(&mut self, files: &LogFiles, replay: &Replay) -> Result<(), LogError> {
        match self.store_task(files, usize::MAX, replay.now, 0).map(StoreTask::run) {
            Some(Ok(stored)) => self.on_stored(stored),
            Some(Err(error)) if !error.is_passing() => return Err(error),
            Some(Err(_)) | None => self.states.shed(replay.most_producers / 8 * 7),
        }
        Ok(())
    }
}
