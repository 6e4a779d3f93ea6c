//! Appends batches with one vectored write. Then updates the indexes, leader epochs and producer states.
//!
//! - APPEND-1: an append to one segment is visible as a whole or not at all.
//! - APPEND-2: after a failed write the log accepts no more changes. The next startup recovers the log end from the
//!   file.
//! - APPEND-3: on a full disk, or with too many open files, the partial write is truncated, and the log stays usable.
//! - APPEND-4: between [`Log::begin_append`] and [`Log::finish_append`] or [`Log::abandon_append`] the caller must not
//!   change the log in any other way. Reads, syncs and leader epoch updates may continue, because they don't depend on
//!   the unfinished append.
//!
//! An append syncs nothing, unless it bypasses the journal and its file can't stay open (see `open_files`). It creates a segment only to roll the
//! log, or to replace an empty active segment.

use std::io::{self, IoSlice};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use records::BatchHeader;
use types::{Offset, TimestampMs};

use crate::file_age::{set_age, set_age_of};
use crate::file_names::CHECKSUMS;
use crate::file_system::{File, FileSystem, OpenMode};
use crate::log::Log;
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
    /// Writes the bytes. May block on the disk.
    ///
    /// # Errors
    /// `Storage` if the segment can't be opened or written. Pass the error to [`Log::finish_append`].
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

/// The result of [`Log::begin_append`].
#[derive(Debug)]
pub enum BegunAppend {
    /// The append is already finished, because it rolled a segment or had no batches.
    Done,
    /// The caller still has to write the bytes, outside the log's lock.
    Pending(PendingAppend),
}

impl Log {
    /// Begins an append like [`Log::append`], but leaves the disk write to [`PendingAppend::write`], which runs outside
    /// the log's lock. An append that rolls a segment is completed here instead.
    ///
    /// # Errors
    /// As [`Log::append`].
    pub fn begin_append(&mut self, batches: &[Bytes], now: TimestampMs) -> Result<BegunAppend, LogError> {
        self.check_not_poisoned()?;
        let headers = self.check_batches(batches)?;
        let limits = roll_limits(&headers, now);
        let active = self.segments.active();
        let fits = !headers.is_empty()
            && self.group_len(&headers) == headers.len()
            && !active.should_roll(&self.config, &limits)
            && active.reaches(limits.last_offset);
        if !fits {
            self.append_checked(&headers, batches, now)?;
            return Ok(BegunAppend::Done);
        }
        Ok(BegunAppend::Pending(PendingAppend {
            file_system: self.files.shared_fs(),
            file: active.opened_file().cloned().map_or_else(OnceLock::new, OnceLock::from),
            closed: OnceLock::new(),
            is_journaled: active.opened_file().is_none() && self.journal_takes(&headers),
            path: active.path().to_owned(),
            position: active.size_bytes,
            headers,
            batches: batches.to_vec(),
            now,
        }))
    }

    /// Finishes a pending append. `written` is the result of `PendingAppend::write`.
    ///
    /// # Errors
    /// The error in `written`. After a temporary error, such as a full disk, the log is as it was before the append
    /// (APPEND-3). After any other error, the log accepts no more changes.
    pub fn finish_append(&mut self, pending: PendingAppend, written: Result<(), LogError>) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        if pending.closed.get().is_none() {
            self.segments.active().keep_file(pending.file.get());
        }
        self.undo_or_poison(written)?;
        let noted = self.note_batches(&pending.headers, &pending.batches, pending.now);
        if pending.is_journaled && pending.closed.get().is_some() {
            let active = self.segments.active_mut();
            let earlier = active.closed_unsynced.as_ref();
            active.closed_unsynced = Some(earlier.map_or(pending.position, |it| it.start)..active.size_bytes);
        }
        self.poisoning(noted)
    }

    /// Abandons a pending append and truncates any bytes that it wrote. Call it when the partition's leader has
    /// changed.
    ///
    /// # Errors
    /// `Storage` if the written bytes can't be truncated. The log then accepts no more changes.
    pub fn abandon_append(&mut self, pending: PendingAppend) -> Result<(), LogError> {
        self.segments.active().keep_file(pending.file.get());
        drop(pending);
        self.poisoning(self.undo_torn_write())?;
        self.close_spare_files()
    }

    /// Appends whole batches, each with its base offset and leader epoch. The caller has checked their CRC. Offsets
    /// must ascend from the log end. Gaps are allowed, because a follower of a compacted log receives batches with
    /// gaps.
    ///
    /// # Errors
    /// `InvalidBatch`, `BatchSize` or `OutOfOrder` if a batch is refused, in which case nothing is written. `Storage`
    /// if the write fails. `Poisoned` if an earlier write or sync failed.
    pub fn append(&mut self, batches: &[Bytes], now: TimestampMs) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        let headers = self.check_batches(batches)?;
        self.append_checked(&headers, batches, now)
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
            expected = header.next_offset();
            headers.push(header);
        }
        Ok(headers)
    }

    fn append_checked(&mut self, headers: &[BatchHeader], batches: &[Bytes], now: TimestampMs) -> Result<(), LogError> {
        let appended = self.append_groups(headers, batches, now);
        self.undo_or_poison(appended)?;
        self.close_spare_files()
    }

    /// Splits the batches into groups that fit into one segment, and writes each group. Almost every append is a single
    /// group, and so a single write.
    fn append_groups(&mut self, headers: &[BatchHeader], batches: &[Bytes], now: TimestampMs) -> Result<(), LogError> {
        let mut start = 0;
        while let (Some(headers), Some(batches)) = (headers.get(start..), batches.get(start..)) {
            let Some(first) = headers.first() else { break };
            let count = self.group_len(headers);
            let (headers, batches) = (
                headers.get(..count).unwrap_or(headers),
                batches.get(..count).unwrap_or(batches),
            );
            let limits = roll_limits(headers, now);
            let active = self.segments.active();
            if active.should_roll(&self.config, &limits) {
                // The new segment starts at the log end offset, even if an offset gap precedes the batch. A gap between
                // two segments would look like lost data to recovery (REC-2). The exception is a gap so large that the
                // batch's offsets don't fit into 32-bit relative offsets.
                let joined = limits.last_offset.0.saturating_sub(self.log_end_offset.0) <= i64::from(i32::MAX);
                self.roll_at(if joined { self.log_end_offset } else { first.base_offset }, now)?;
            } else if active.size_bytes == 0 && !active.reaches(limits.last_offset) {
                self.replace_empty_active(first.base_offset, now)?;
            }
            self.write_group(batches)?;
            if let Some(file) = self
                .segments
                .active()
                .opened_file()
                .filter(|_| needs_file_age(headers, now))
            {
                set_age_of(&**file, now);
            }
            self.note_batches(headers, batches, now)?;
            start += count;
        }
        Ok(())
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

    fn write_group(&mut self, batches: &[Bytes]) -> Result<(), LogError> {
        let active = self.segments.active();
        let file = active.file(self.files.fs())?;
        write_batches(&*file, active.size_bytes, batches).during("write", active.path())
    }

    /// Undoes a write that failed with a temporary error, such as a full disk (APPEND-3). Any other failure poisons the
    /// log, so that it accepts no more changes (APPEND-2).
    fn undo_or_poison(&mut self, written: Result<(), LogError>) -> Result<(), LogError> {
        match written {
            Err(error) if error.is_passing() => {
                self.poisoning(self.undo_torn_write())?;
                self.close_spare_files()?;
                Err(error)
            }
            written => self.poisoning(written),
        }
    }

    /// Truncates the active segment's file after its last whole batch. This needs no disk space and opens no file, so
    /// it also works on a full disk or without free file handles. If the truncation fails, the file's content is
    /// unknown.
    fn undo_torn_write(&self) -> Result<(), LogError> {
        let active = self.segments.active();
        let Some(file) = active.opened_file() else {
            return Ok(());
        };
        if file.len().during("stat", active.path())? > active.size_bytes {
            file.set_len(active.size_bytes).during("truncate", active.path())?;
            // Until a sync, a power cut could bring the batches back in place of the next ones.
            self.bypass_next();
        }
        Ok(())
    }

    /// Makes written batches visible to reads, and updates the indexes, epochs and producer states.
    fn note_batches(&mut self, headers: &[BatchHeader], batches: &[Bytes], now: TimestampMs) -> Result<(), LogError> {
        let mut has_gap = false;
        for (header, bytes) in headers.iter().zip(batches) {
            has_gap |= header.base_offset > self.log_end_offset;
            self.note_batch(header, bytes, now)?;
        }
        if has_gap {
            // Recovery needs the index entry of a batch after a gap (CHECK-5).
            ignore_passing(self.write_active_checksums())?;
        }
        Ok(())
    }

    fn note_batch(&mut self, header: &BatchHeader, bytes: &Bytes, now: TimestampMs) -> Result<(), LogError> {
        let active = self.segments.active_mut();
        active.note_batch(self.files.fs(), &self.config, header)?;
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
        Ok(())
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
            rolled => self.poisoning(rolled).and_then(|()| self.close_spare_files()),
        }
    }

    fn roll_at(&mut self, base_offset: Offset, now: TimestampMs) -> Result<(), LogError> {
        self.sync_closed_unsynced()?;
        self.bypass_next();
        let active = self.segments.active_mut();
        // A time from a clock that was ahead would hold up retention.
        active.last_append = active.last_append.min(now);
        set_age(self.files.fs(), active.path(), active.last_append);
        active.write_indexes(self.files.fs())?;
        if let Some(checksums) = active.checksums() {
            checksums.write(self.files.fs(), &self.files.path(active.base_offset, CHECKSUMS))?;
        }
        self.write_producer_snapshot()?;
        let next = ActiveSegment::create(&self.files, base_offset, now)?;
        self.segments.roll(next);
        // The evidence names the new segment, so startup notices if its file is missing.
        ignore_passing(self.write_active_checksums())?;
        self.durability.on_names_changed();
        Ok(())
    }

    /// Replaces the empty active segment with one at `base_offset`. This is needed when the next batch is too far from
    /// the old base offset for a 32-bit relative offset.
    fn replace_empty_active(&mut self, base_offset: Offset, now: TimestampMs) -> Result<(), LogError> {
        let old = self.segments.active().path().to_owned();
        let next = ActiveSegment::create(&self.files, base_offset, now)?;
        self.segments.replace_active(next);
        self.files.remove(&old)?;
        self.durability.on_names_changed();
        Ok(())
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
