//! Appends batches with one vectored write. Then updates the indexes, leader epochs and producer states.
//!
//! - APPEND-1: an append to one segment is visible as a whole or not at all.
//! - APPEND-2: after a failed write the log accepts no more changes. The next startup recovers the log end from the
//!   file.
//! - APPEND-3: on a full disk, or with too many open files, the partial write is truncated, and the log stays usable.
//! - APPEND-4: between `begin_append` and `finish_append` or `abandon_append` the caller must not
//!   change the log in any other way. Reads, syncs and leader epoch updates may continue, because they don't depend on
//!   the unfinished append.
//!
//! An append syncs nothing, unless it bypasses the journal and its file can't stay open (see `open_files`). It creates a segment only to roll the
//! log, or to replace an empty active segment.

use std::io::{self, IoSlice};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use partition::erasure::position_of;
use records::BatchHeader;
use types::{Offset, TimestampMs};

use crate::file_age::{set_age, set_age_of};
use crate::file_names::CHECKSUMS;
use crate::file_system::{File, FileSystem, OpenMode};
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::segment::{ActiveSegment, RollLimits};

/// An append whose bytes aren't written yet. They are written outside the log's lock, so that only this append waits
/// for the disk (APPEND-4).
#[derive(Debug)]
#[must_use = "nothing is appended before it is finished"]
pub struct PendingAppend {
    file_system: Arc<dyn FileSystem>,
    /// The segment's file. If it isn't open yet, [`PendingAppend::write`] opens it, because opening may block as well.
    file: OnceLock<Arc<dyn File>>,
    /// Set once the file is written and can't stay open.
    closed: OnceLock<()>,
    /// Whether the journal takes the batches, so that the file may be closed without a sync.
    is_journaled: bool,
    path: PathBuf,
    position: u64,
    headers: Vec<BatchHeader>,
    batches: Vec<Bytes>,
    now: TimestampMs,
}

impl PendingAppend {
    /// The number of batches, which is less than the caller's if the others need another segment.
    #[must_use]
    pub fn batch_count(&self) -> usize {
        self.batches.len()
    }

    /// Writes the bytes. May block on the disk.
    ///
    /// # Errors
    /// `Storage` if the segment can't be opened or written. Pass the error to [`LogWriter::finish_append`].
    pub fn write(&self) -> Result<(), LogError> {
        let file = match self.file.get() {
            Some(file) => file,
            None => {
                let opened = self.file_system.open(&self.path, OpenMode::READ_WRITE);
                let opened = opened.during("open", &self.path)?;
                self.file.get_or_init(|| opened)
            }
        };
        write_batches(&**file, self.position, &self.batches).during("write", &self.path)?;
        if needs_file_age(&self.headers, self.now) {
            set_age_of(&**file, self.now);
        }
        if !file.may_stay_open() {
            if !self.is_journaled {
                file.sync_data().during("sync", &self.path)?;
            }
            let _ = self.closed.set(());
        }
        Ok(())
    }
}

/// Whether a batch has no timestamp or an old one, so that only the file's time keeps it after a restart (RET-4).
fn needs_file_age(headers: &[BatchHeader], now: TimestampMs) -> bool {
    const LATE_MS: i64 = 60_000;
    let recent = now.0.saturating_sub(LATE_MS).max(0);
    headers.iter().any(|header| header.largest_timestamp().0 < recent)
}

impl Log {
    /// Appends whole batches to a log that isn't shared. See [`LogWriter::begin_append`].
    ///
    /// # Errors
    /// Those of the append's steps.
    pub fn append(&mut self, mut batches: &[Bytes], now: TimestampMs) -> Result<(), LogError> {
        let mut log = self.writer();
        while let Some(pending) = log.begin_append(batches, now)? {
            batches = batches.get(pending.batch_count()..).unwrap_or_default();
            let written = pending.write();
            log.finish_append(pending, written)?;
            log.index_gaps()?;
            if batches.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// The offset from which appended batches must not be acknowledged until [`LogWriter::index_gaps`] has run.
    #[must_use]
    pub fn unindexed_from(&self) -> Option<Offset> {
        self.unindexed_from
    }

    /// The number of batches, from the start of `headers`, that fit into one segment. The first batch is always
    /// included, even if it is larger than a segment.
    fn group_len(&self, headers: &[BatchHeader]) -> usize {
        let Some(first) = headers.first() else { return 0 };
        let mut bytes = 0_u64;
        let fits = headers.iter().take_while(|header| {
            bytes += header.size_bytes() as u64;
            let spans = header.last_offset().0.saturating_sub(first.base_offset.0);
            bytes <= u64::from(self.config.segment_bytes) && spans <= i64::from(i32::MAX)
        });
        fits.count().max(1)
    }

    /// Makes a written batch visible to reads, and updates the indexes, epochs and producer states.
    fn note_batch(&mut self, header: &BatchHeader, bytes: &Bytes, now: TimestampMs) {
        if header.base_offset > self.log_end_offset {
            self.unindexed_from.get_or_insert(self.log_end_offset);
        }
        let active = self.segments.active_mut();
        active.index_batch(&self.config, header);
        active.last_append = now;
        // A new leader epoch starts at the old log end offset, so that it includes any offset gap before the batch
        // (EPOCH-2).
        self.epochs.assign(header.leader_epoch, self.log_end_offset);
        let completed = self.producers.on_append(header, bytes, now);
        if let Some(aborted) = completed.and_then(|ended| self.producers.index_entry(&ended)) {
            if active.aborted.is_empty() {
                // This is the segment's first aborted transaction, so the next flush creates its `.txnindex` file. That
                // flush must also sync the directory, so that the file is durable before the recovery point passes this
                // abort marker.
                self.durability.on_names_changed();
            }
            self.aborted.push(aborted);
            active.push_aborted(aborted);
        }
        self.tail.push(header.base_offset, header.next_offset(), bytes);
        self.log_end_offset = header.next_offset();
        self.journal_batch(header, bytes);
    }
}

impl LogWriter<'_> {
    /// Begins to append as many of `batches` as fit into one segment, which is almost always all. Rolls the log if
    /// necessary. Returns `None` without batches.
    ///
    /// Each batch has its base offset and leader epoch, and the caller has checked its CRC. Offsets must ascend from the
    /// log end. Gaps are allowed, because a follower of a compacted log receives batches with gaps.
    ///
    /// # Errors
    /// `InvalidBatch`, `BatchSize` or `OutOfOrder` if any batch is refused. `Storage` if a roll fails. `Poisoned` if an
    /// earlier write or sync failed.
    pub fn begin_append(&mut self, batches: &[Bytes], now: TimestampMs) -> Result<Option<PendingAppend>, LogError> {
        self.check_not_poisoned()?;
        let mut headers = self.check_batches(batches)?;
        headers.truncate(self.group_len(&headers));
        let Some(first) = headers.first() else { return Ok(None) };
        match self.prepare_segment(first.base_offset, &roll_limits(&headers, now)) {
            Err(error) if error.is_passing() => return Err(error),
            prepared => self.poisoning(prepared)?,
        }
        let log = &**self;
        let active = log.segments.active();
        Ok(Some(PendingAppend {
            file_system: log.files.shared_fs(),
            file: active.opened_file().cloned().map_or_else(OnceLock::new, OnceLock::from),
            closed: OnceLock::new(),
            is_journaled: active.opened_file().is_none() && log.journal_takes(&headers),
            path: active.path().to_owned(),
            position: active.size_bytes,
            batches: batches.get(..headers.len()).unwrap_or(batches).to_vec(),
            headers,
            now,
        }))
    }

    /// Finishes a pending append. `written` is the result of `PendingAppend::write`. The batches become visible in the
    /// last step, so the lock isn't released after that. Call [`Self::index_gaps`] next.
    ///
    /// # Errors
    /// The error in `written`. After a temporary error, such as a full disk, the log is as it was before the append
    /// (APPEND-3). After any other error, the log accepts no more changes.
    pub fn finish_append(&mut self, pending: PendingAppend, written: Result<(), LogError>) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        match written {
            Err(error) if error.is_passing() => return self.abandon_append(pending).and(Err(error)),
            written => self.poisoning(written)?,
        }
        let log = &mut **self;
        for (header, bytes) in pending.headers.iter().zip(&pending.batches) {
            log.note_batch(header, bytes, pending.now);
        }
        let active = log.segments.active_mut();
        if pending.closed.get().is_none() {
            active.keep_file(pending.file.get());
        } else if pending.is_journaled {
            let earlier = active.closed_unsynced.as_ref();
            active.closed_unsynced = Some(earlier.map_or(pending.position, |it| it.start)..active.size_bytes);
        }
        Ok(())
    }

    /// Abandons a pending append and truncates any bytes that it wrote. Call it when the partition's leader has changed.
    /// It needs no disk space and opens no file, so it also works on a full disk or without free file handles.
    ///
    /// # Errors
    /// `Storage` if the written bytes can't be truncated. The log then accepts no more changes.
    pub fn abandon_append(&mut self, pending: PendingAppend) -> Result<(), LogError> {
        let PendingAppend {
            file, path, position, ..
        } = pending;
        let Some(file) = file.into_inner() else { return Ok(()) };
        let undone = self.unlocked(|_| {
            let is_torn = file.len().during("stat", &path)? > position;
            if is_torn {
                file.set_len(position).during("truncate", &path)?;
            }
            Ok(is_torn)
        });
        self.segments.active().keep_file(Some(&file));
        if self.poisoning(undone)? {
            // Until a sync, a power cut could bring the batches back in place of the next ones.
            self.bypass_next();
        }
        self.close_spare_files()
    }

    /// Writes the index entries of appended batches that follow a gap, because recovery needs them (CHECK-5).
    ///
    /// # Errors
    /// `Storage` if the disk fails. The log then accepts no more changes.
    pub fn index_gaps(&mut self) -> Result<(), LogError> {
        if self.unindexed_from.is_some() {
            let written = ignore_passing(self.write_active_checksums());
            self.unindexed_from = None;
            self.poisoning(written)?;
        }
        Ok(())
    }

    fn check_batches(&mut self, batches: &[Bytes]) -> Result<Vec<BatchHeader>, LogError> {
        let mut headers = Vec::with_capacity(batches.len());
        let mut expected = self.log_end_offset;
        for bytes in batches {
            let header = BatchHeader::parse(bytes)?;
            if header.size_bytes() != bytes.len() {
                return Err(LogError::BatchSize {
                    expected: header.size_bytes(),
                    actual: bytes.len(),
                });
            }
            if header.base_offset < expected {
                return Err(LogError::OutOfOrder {
                    base_offset: header.base_offset,
                    log_end_offset: expected,
                });
            }
            if header.base_offset > expected {
                self.note_gap()?;
            }
            self.doubt_erasure_from(position_of(&header))?;
            expected = header.next_offset();
            headers.push(header);
        }
        Ok(headers)
    }

    /// Makes the active segment ready for batches from `base_offset` on.
    fn prepare_segment(&mut self, base_offset: Offset, limits: &RollLimits) -> Result<(), LogError> {
        let log = &**self;
        let (active, end) = (log.segments.active(), log.log_end_offset);
        // A new segment starts at the log end offset, even if an offset gap precedes the batch. A gap between
        // two segments would look like lost data to recovery (REC-2). The exception is a gap so large that the
        // batch's offsets don't fit into 32-bit relative offsets.
        let joined = limits.last_offset.0.saturating_sub(end.0) <= i64::from(i32::MAX);
        let start = if joined { end } else { base_offset };
        if active.should_roll(&log.config, limits) {
            self.roll_at(start, limits.now)
        } else if active.size_bytes == 0 && (!active.reaches(limits.last_offset) || base_offset < active.base_offset) {
            // An abandoned append after such a gap leaves an empty segment above the log end.
            self.replace_empty_active(start, limits.now)
        } else if active.offset_index.is_due() || active.time_index.is_due() {
            let (mut offsets, mut times) = (active.offset_index.clone(), active.time_index.clone());
            self.unlocked(|files| {
                offsets
                    .write_if_due(files.fs())
                    .and_then(|()| times.write_if_due(files.fs()))
            })?;
            let active = self.segments.active_mut();
            (active.offset_index, active.time_index) = (offsets, times);
            Ok(())
        } else {
            Ok(())
        }
    }

    /// Closes the active segment and creates the next one at the log end. An empty segment stays active.
    ///
    /// # Errors
    /// `Storage` if the indexes, the producer snapshot or the new segment can't be written. `Poisoned` if an earlier
    /// write or sync failed.
    pub fn roll(&mut self, now: TimestampMs) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        if self.segments.active().size_bytes == 0 {
            return Ok(());
        }
        match self.roll_at(self.log_end_offset, now) {
            // A temporary error has changed nothing, so the log stays writable.
            Err(error) if error.is_passing() => Err(error),
            rolled => self.poisoning(rolled),
        }
    }

    fn roll_at(&mut self, base_offset: Offset, now: TimestampMs) -> Result<(), LogError> {
        self.sync_closed_unsynced()?;
        self.bypass_next();
        self.with_active(|active, files| {
            // A time from a clock that was ahead would hold up retention.
            active.last_append = active.last_append.min(now);
            set_age(files.fs(), active.path(), active.last_append);
            active.write_indexes(files.fs())?;
            let path = files.path(active.base_offset, CHECKSUMS);
            active
                .checksums()
                .map_or(Ok(()), |checksums| checksums.write(files.fs(), &path))
        })?;
        self.write_producer_snapshot()?;
        let next = self.unlocked(|files| ActiveSegment::create(files, base_offset, now))?;
        self.segments.roll(next);
        self.durability.on_names_changed();
        // The evidence names the new segment, so startup notices if its file is missing.
        ignore_passing(self.write_active_checksums())?;
        // A flush may have synced the directory before it had these files.
        self.durability.on_names_changed();
        self.close_spare_files()
    }

    /// Replaces the empty active segment with one at `base_offset`. This is needed when the next batch is too far from
    /// the old base offset for a 32-bit relative offset.
    fn replace_empty_active(&mut self, base_offset: Offset, now: TimestampMs) -> Result<(), LogError> {
        let old = self.segments.active().path().to_owned();
        let next = self.unlocked(|files| ActiveSegment::create(files, base_offset, now))?;
        self.segments.replace_active(next);
        self.unlocked(|files| files.remove(&old))?;
        self.durability.on_names_changed();
        self.close_spare_files()
    }
}

fn write_batches(file: &dyn File, position: u64, batches: &[Bytes]) -> io::Result<()> {
    if let [only] = batches {
        return file.write_all_at(only, position);
    }
    let slices: Vec<IoSlice<'_>> = batches.iter().map(|batch| IoSlice::new(batch)).collect();
    file.write_all_vectored_at(&slices, position)
}

fn roll_limits(headers: &[BatchHeader], now: TimestampMs) -> RollLimits {
    RollLimits {
        bytes: headers.iter().map(|header| header.size_bytes() as u64).sum(),
        last_offset: headers.last().map_or(Offset::ZERO, BatchHeader::last_offset),
        max_timestamp: headers.iter().map(BatchHeader::largest_timestamp).max().unwrap_or(now),
        now,
    }
}
