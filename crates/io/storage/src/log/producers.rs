//! A log's producer states. They are saved in Kafka's `<offset>.snapshot` files, and restored by replaying the batches
//! after a snapshot.
//!
//! A snapshot is written when a segment is rolled, and at a clean shutdown. A flush also writes a snapshot once
//! `SNAPSHOT_INTERVAL_BYTES` have been appended since the previous snapshot.
//!
//! The newest three snapshots are kept, and so is the newest snapshot at or below the high watermark. Snapshots above
//! the high watermark may be unusable, because they don't show which transaction markers are uncommitted (LSO-2). If a
//! snapshot is damaged, it is removed and the previous snapshot is loaded instead.
//!
//! A replay that meets damaged batches leaves incomplete states. They get no snapshot, and are replayed after the repair.

use std::ops::RangeBounds;

use bytes::Bytes;
use partition::producer_state::{CompletedTransaction, ProducerStates, decode_snapshot, encode_snapshot};
use partition::{UnreplicatedTransactions, is_snapshot_usable};
use records::{Batch, BatchHeader};
use types::{Offset, ProducerId, TimestampMs};

use crate::atomic_file::{read_file, write_in_place};
use crate::file_names::{SNAPSHOT, parse_segment_file};
use crate::log::Log;
use crate::log::read_outcome::ReadRequest;
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;
use crate::segment::AbortedTransaction;
use crate::segment::checked_scan::Piece;

/// The number of newest producer snapshots that are kept. After a truncation below the oldest snapshot, the whole log
/// must be replayed, so one snapshot isn't enough. A snapshot needs 46 bytes for each of a producer's recent batches.
const SNAPSHOTS_KEPT: usize = 3;

/// A flush writes a snapshot once this many bytes were appended since the last snapshot. This bounds the replay after
/// `kill -9`.
const SNAPSHOT_INTERVAL_BYTES: u64 = 16 << 20;

/// A replay adds at most this many producers to those of its snapshot, and sheds the oldest ones beyond that (PID-4). The
/// batches of one snapshot interval have fewer.
const REPLAYED_PRODUCERS_MAX: usize = 250_000;

/// The producer states of one log, and the bookkeeping for their snapshots.
#[derive(Debug, Default)]
pub(crate) struct LogProducers {
    states: ProducerStates,
    unreplicated: UnreplicatedTransactions,
    /// The partition's high watermark, as last reported to the log. It may lag.
    high_watermark: Offset,
    bytes_since_snapshot: u64,
    /// The first damaged offset that the last replay has met.
    incomplete_from: Option<Offset>,
    /// The first offset of the transactions that were open at damage. Their markers may be among the damaged batches.
    undecided_from: Option<Offset>,
}

impl LogProducers {
    /// Whether the states lack what damaged batches did.
    pub(crate) fn are_incomplete(&self) -> bool {
        self.incomplete_from.is_some()
    }

    fn on_damage(&mut self, offset: Offset) {
        self.incomplete_from.get_or_insert(offset);
        self.undecided_from = self.undecided_from.or(self.states.first_undecided_offset());
    }

    /// Goes on like a replica that has started at the log start offset. A repair replaces damage below that offset with an
    /// empty batch, and the damage may have ended transactions or continued sequences.
    fn forget_all(&mut self) {
        self.states.forget_all();
    }

    pub(crate) fn high_watermark(&self) -> Offset {
        self.high_watermark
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
        self.bytes_since_snapshot += bytes.len() as u64;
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

    /// Encodes a snapshot for the next flush to write. Returns `None` if no snapshot is due.
    pub(crate) fn snapshot_for_flush(&self) -> Option<Vec<u8>> {
        let is_due = self.bytes_since_snapshot >= SNAPSHOT_INTERVAL_BYTES && self.incomplete_from.is_none();
        is_due.then(|| encode_snapshot(&self.states))
    }

    /// Resets `bytes_since_snapshot` after a flush has written a snapshot, unless another snapshot has already reset
    /// it. Bytes that were appended during the flush don't count towards the next snapshot.
    pub(crate) fn on_snapshot_flushed(&mut self) {
        if self.bytes_since_snapshot >= SNAPSHOT_INTERVAL_BYTES {
            self.bytes_since_snapshot = 0;
        }
    }

    fn write(&mut self, files: &LogFiles, log_end_offset: Offset) -> Result<(), LogError> {
        if self.incomplete_from.is_some() {
            return Ok(());
        }
        write_snapshot(files, log_end_offset, &encode_snapshot(&self.states))?;
        self.bytes_since_snapshot = 0;
        prune_snapshots(files, self.high_watermark)
    }

    /// Removes all states and snapshots.
    pub(crate) fn clear(&mut self, files: &LogFiles) -> Result<(), LogError> {
        self.states.clear();
        self.unreplicated = UnreplicatedTransactions::default();
        (self.incomplete_from, self.undecided_from) = (None, None);
        self.high_watermark = Offset::ZERO;
        remove_snapshots(files, ..)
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
        self.bytes_since_snapshot = 0;
        // All offsets below the first segment are committed, because a segment is deleted only if all its records are
        // committed.
        let committed = self.high_watermark.max(first_base_offset);
        for offset in snapshot_offsets(&files.names()?).into_iter().rev() {
            let path = files.path(offset, SNAPSHOT);
            if offset <= at_most {
                let content = read_file(files.fs(), &path).during("read", &path)?.unwrap_or_default();
                match decode_snapshot(&content) {
                    Ok(entries) if !is_snapshot_usable(&entries, offset, committed) => continue,
                    // The deleted segments may have ended this snapshot's transactions, and continued its sequences.
                    Ok(_) if offset < first_base_offset => return Ok(None),
                    Ok(entries) => {
                        self.states.load(entries, now);
                        return Ok(Some(offset));
                    }
                    Err(error) => {
                        tracing::warn!(path = %path.display(), %error, "removing a damaged producer snapshot");
                    }
                }
            }
            files.remove(&path)?;
        }
        Ok(None)
    }
}

/// Offsets of the snapshot files among `names`, ascending.
pub(super) fn snapshot_offsets(names: &[String]) -> Vec<Offset> {
    let mut offsets: Vec<Offset> = names
        .iter()
        .filter_map(|name| parse_segment_file(name, SNAPSHOT))
        .collect();
    offsets.sort_unstable();
    offsets
}

/// Removes old producer snapshots. Keeps the newest few, and also the newest one at or below the high watermark.
pub(crate) fn prune_snapshots(files: &LogFiles, high_watermark: Offset) -> Result<(), LogError> {
    let offsets = snapshot_offsets(&files.names()?);
    let committed = offsets.iter().rfind(|offset| **offset <= high_watermark);
    for offset in offsets.iter().take(offsets.len().saturating_sub(SNAPSHOTS_KEPT)) {
        if Some(offset) != committed {
            files.remove(&files.path(*offset, SNAPSHOT))?;
        }
    }
    Ok(())
}

/// Removes the snapshots at these offsets.
pub(crate) fn remove_snapshots(files: &LogFiles, range: impl RangeBounds<Offset>) -> Result<(), LogError> {
    let offsets = snapshot_offsets(&files.names()?);
    offsets
        .into_iter()
        .filter(|offset| range.contains(offset))
        .try_for_each(|offset| files.remove(&files.path(offset, SNAPSHOT)))
}

/// Writes a snapshot. It needs no sync, because its CRC reveals an incomplete file when it is loaded.
pub(crate) fn write_snapshot(files: &LogFiles, offset: Offset, content: &[u8]) -> Result<(), LogError> {
    let path = files.path(offset, SNAPSHOT);
    write_in_place(files.fs(), &path, content)
        .during("write", &path)
        .map(drop)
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
        self.producers.high_watermark = high_watermark;
        self.producers.unreplicated.on_high_watermark(high_watermark);
    }

    /// Gives an empty log the producer states of the records before its start. An empty or invalid `snapshot` is ignored,
    /// as a damaged file would be.
    ///
    /// # Errors
    /// `Storage` if the snapshot's file can't be written.
    pub fn adopt_producers(&mut self, snapshot: &[u8], now: TimestampMs) -> Result<(), LogError> {
        let Ok(entries) = decode_snapshot(snapshot) else {
            return Ok(());
        };
        self.producers.states.load(entries, now);
        ignore_passing(self.write_producer_snapshot())
    }

    /// Writes a snapshot of the producer states at the log end offset.
    ///
    /// # Errors
    /// `Storage` if the file can't be written.
    pub fn write_producer_snapshot(&mut self) -> Result<(), LogError> {
        self.producers.write(&self.files, self.log_end_offset)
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
        self.on_high_watermark(self.producers.high_watermark.min(self.log_end_offset));
        let loaded = self
            .producers
            .load(&self.files, (self.segments.first_base_offset(), at_most), now)?;
        let mut from = loaded.unwrap_or(Offset::ZERO).max(self.segments.first_base_offset());
        let mut may_abort = false;
        let most = self.producers.states.len() + REPLAYED_PRODUCERS_MAX;
        while from < self.log_end_offset {
            from = self.replay_segment(from, most, &mut may_abort, now)?;
        }
        Ok(may_abort)
    }

    /// Applies one segment's batches to the producer states, starting at offset `from`. Returns the next segment's base
    /// offset. Sets `may_abort` at a marker, and at a damaged batch that may hide one.
    fn replay_segment(
        &mut self,
        from: Offset,
        most_producers: usize,
        may_abort: &mut bool,
        now: TimestampMs,
    ) -> Result<Offset, LogError> {
        let request = ReadRequest {
            from,
            max_bytes: 0,
            up_to: self.log_end_offset,
            min_one_batch: false,
        };
        let read = self.file_read(request);
        let next = read.next_segment().unwrap_or(self.log_end_offset);
        let mut scan = read.checked_scan()?.sequential();
        while let Some(piece) = scan.next_piece()? {
            let located = match piece {
                Piece::Batch(located) => located,
                Piece::Damage(damage) => {
                    self.suspect(damage.segment);
                    if damage.offsets.end > from {
                        *may_abort = true;
                        self.producers.on_damage(damage.offsets.start);
                    }
                    continue;
                }
            };
            let header = &located.header;
            self.producers.bytes_since_snapshot += header.size_bytes() as u64;
            let is_filler = header.record_count == 0 && !header.has_producer_id();
            if is_filler && (from..self.log_start_offset).contains(&header.base_offset) {
                self.producers.forget_all();
            }
            if header.base_offset < from || !header.has_producer_id() {
                continue;
            }
            let bytes = if header.is_control() {
                scan.batch_bytes(&located)?
            } else {
                Bytes::new()
            };
            *may_abort |= header.is_control();
            if self.producers.on_batch(header, &bytes, now).is_some() {
                self.on_high_watermark(self.producers.high_watermark);
            }
            self.producers.states.shed(most_producers);
        }
        Ok(next)
    }
}
