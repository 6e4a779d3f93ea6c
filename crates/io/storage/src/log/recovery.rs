//! Recovers the log end offset from the segment files at startup.
//!
//! ```text
//! | loaded as it is | scanned: CRC, order, epochs | removed             |
//!    recovery point ^                     log end ^ first damaged batch
//! ```
//! - REC-1: everything below the recovery point is loaded without checks. Everything above it is scanned, and the log
//!   is truncated at the first batch that is damaged or out of order. The log end offset is derived from the batches
//!   alone.
//! - REC-2: past the recovery point, each segment must start where the previous one ends. An offset gap between two
//!   segments means that a power cut lost records, so all segments after the gap are removed. Compaction leaves gaps
//!   too, so only segments below the recovery point may be compacted.
//! - REC-3: recovery time depends on the bytes past the recovery point, not on the size of the log.
//! - REC-4: after a failed sync, some bytes may exist only in the page cache, and later syncs don't write them to disk.
//!   Recovery writes those bytes again, so that the next flush syncs them like a new append.

use std::sync::Arc;

use types::Offset;

use crate::file_names::LOG;
use crate::log::Log;
use crate::log::epoch_cache::EpochCache;
use crate::log::open::OpenInput;
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::segment::scan::{SEQUENTIAL_CHUNK_BYTES, SegmentScan};
use crate::segment::{ActiveSegment, ClosedSegment};

/// What a scan checks of each batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Check {
    /// Only the batch header. That is enough after a clean shutdown.
    Headers,
    /// The batch header and the CRC.
    Everything,
}

impl Log {
    /// Loads the segments with the base offsets `bases`, which must not be empty. Set `derive_epochs` if there is no
    /// valid `leader-epoch-checkpoint`. Returns false when damaged batches were removed.
    pub(super) fn load_segments(
        &mut self,
        bases: &[Offset],
        input: &OpenInput,
        derive_epochs: bool,
    ) -> Result<bool, LogError> {
        let last = bases.len() - 1;
        if input.clean_shutdown {
            if self.load_from(bases, last, Offset(i64::MAX), derive_epochs, Check::Headers, input)? {
                return Ok(true);
            }
            tracing::warn!(
                directory = %self.directory().display(),
                effect = "the segment is recovered batch by batch",
                "the last segment is damaged despite a clean shutdown"
            );
        }
        let trusted = if input.clean_shutdown {
            *bases.last().unwrap_or(&Offset::ZERO)
        } else {
            input.recovery_point
        };
        let first = bases.partition_point(|base| *base <= trusted).saturating_sub(1);
        self.epochs.truncate_from_end(trusted);
        self.load_from(bases, first, trusted, derive_epochs, Check::Everything, input)
    }

    /// Loads the segments below index `first` as closed, and scans the others. Returns false if the log is damaged.
    /// With `Check::Everything`, the log is also truncated before the damage.
    fn load_from(
        &mut self,
        bases: &[Offset],
        first: usize,
        trusted_below: Offset,
        derive_epochs: bool,
        check: Check,
        input: &OpenInput,
    ) -> Result<bool, LogError> {
        let now = input.now;
        let mut closed = Vec::with_capacity(bases.len());
        for base_offset in bases.iter().take(first) {
            let path = self.files.path(*base_offset, LOG);
            let found = self.files.fs().file_stat(&path).during("stat", &path)?;
            closed.push(ClosedSegment::found(*base_offset, found.size_bytes, found.changed, now));
        }
        self.segments.set_closed(closed);
        if derive_epochs {
            self.epochs.clear();
            self.derive_closed_epochs()?;
        }
        for (at, base_offset) in bases.iter().enumerate().skip(first) {
            if at > first {
                if *base_offset != self.log_end_offset {
                    self.remove_segments(bases.get(at..).unwrap_or_default())?;
                    return Ok(false);
                }
                self.close_scanned()?;
            }
            let trusted = if at == first { trusted_below } else { *base_offset };
            let path = self.files.path(*base_offset, LOG);
            let changed = self.files.fs().file_stat(&path).during("stat", &path)?.changed;
            let mut active = ActiveSegment::reopen(&self.files, *base_offset, trusted, now)?;
            active.reopen_aborted(self.files.fs(), (!input.clean_shutdown).then_some(trusted))?;
            active.last_append = changed.unwrap_or(now);
            self.segments.replace_active(active);
            if derive_epochs && at == first {
                self.derive_head_epochs()?;
            }
            let from = self.segments.active().size_bytes;
            let intact = self.scan_active(check)?;
            if input.distrusts_cache && check == Check::Everything {
                self.write_again(from)?;
            }
            if !intact {
                if check == Check::Everything {
                    self.remove_segments(bases.get(at + 1..).unwrap_or_default())?;
                }
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Closes the scanned segment, because another one follows.
    fn close_scanned(&mut self) -> Result<(), LogError> {
        let active = self.segments.active_mut();
        // Ignore temporary errors such as a full disk, so that startup succeeds. Reads still work without index
        // entries, because they can scan the segment.
        ignore_passing(active.write_indexes(self.files.fs()))?;
        // The placeholder is never used: the caller replaces it by the next segment at once.
        let placeholder = ActiveSegment::bare(&self.files, active.base_offset, active.created);
        self.segments.roll(placeholder);
        self.close_spare_files()
    }

    /// Scans the active segment from the last valid index entry on. Returns false if it finds a damaged batch. With
    /// `Check::Everything`, the file is also truncated at that batch.
    fn scan_active(&mut self, check: Check) -> Result<bool, LogError> {
        let active = self.segments.active_mut();
        let file = active.file(self.files.fs())?;
        let path = active.path().to_owned();
        let length = file.len().during("stat", &path)?;
        let base_offset = active.base_offset;
        self.log_end_offset = base_offset;
        let mut scan = SegmentScan::new(Arc::clone(&file), path.clone(), active.size_bytes, length, base_offset);
        if check == Check::Everything {
            scan = scan.sequential();
        }
        let (mut first, mut joins) = (true, active.size_bytes == 0);
        loop {
            let next = if check == Check::Everything {
                scan.next_checked()
            } else {
                scan.next_header()
            };
            match next {
                Ok(None) => return Ok(true),
                Ok(Some(located)) if active.reaches(located.header.last_offset()) => {
                    active.note_batch(self.files.fs(), &self.config, &located.header)?;
                    if std::mem::take(&mut first) {
                        // The scan rebuilds the leader epochs from this batch on. So drop the epochs from
                        // `leader-epoch-checkpoint` that start at this batch or later.
                        self.epochs.truncate_from_end(located.header.base_offset);
                    }
                    let start = if std::mem::replace(&mut joins, true) {
                        self.log_end_offset
                    } else {
                        located.header.base_offset
                    };
                    self.epochs.assign(located.header.leader_epoch, start);
                    self.log_end_offset = located.header.next_offset();
                    continue;
                }
                Ok(Some(_)) => {}
                Err(LogError::Corrupt { position, reason, .. }) => {
                    let effect = (check == Check::Everything).then_some("the log is truncated at this batch");
                    tracing::warn!(
                        path = %path.display(), byte_position = position, file_size_bytes = length, reason, effect,
                        "found a damaged batch during log recovery"
                    );
                }
                Err(error) => return Err(error),
            }
            if check == Check::Everything {
                file.set_len(active.size_bytes).during("truncate", &path)?;
            }
            return Ok(false);
        }
    }

    /// Writes the active segment's bytes again from position `from` on, because a failed sync may have lost them
    /// (REC-4).
    fn write_again(&self, from: u64) -> Result<(), LogError> {
        let active = self.segments.active();
        let (file, path) = (active.file(self.files.fs())?, active.path());
        let mut chunk = vec![0; SEQUENTIAL_CHUNK_BYTES];
        let mut at = from;
        while at < active.size_bytes {
            let left = usize::try_from(active.size_bytes - at).unwrap_or(usize::MAX);
            let wanted = chunk.get_mut(..left.min(SEQUENTIAL_CHUNK_BYTES)).unwrap_or_default();
            let read = file.read_at(wanted, at).during("read", path)?;
            if read == 0 {
                break;
            }
            file.write_all_at(wanted.get(..read).unwrap_or_default(), at)
                .during("write", path)?;
            at += read as u64;
        }
        Ok(())
    }

    fn remove_segments(&mut self, bases: &[Offset]) -> Result<(), LogError> {
        // Remove the newest segment first, so that a crash partway through this loop leaves no gap in the offsets.
        for base_offset in bases.iter().rev() {
            tracing::warn!(
                directory = %self.directory().display(), segment_base_offset = %base_offset,
                log_end_offset = %self.log_end_offset,
                effect = "this replica loses the segment's records",
                "deleting a segment that follows a damaged part of the log"
            );
            self.files.remove_segment(*base_offset)?;
        }
        Ok(())
    }

    /// Rebuilds the leader epochs from the batch headers of the closed segments. The recovery scan then adds the epochs
    /// of the remaining segments.
    fn derive_closed_epochs(&mut self) -> Result<(), LogError> {
        for segment in self.segments.closed() {
            let scan = SegmentScan::open(&self.files, segment.base_offset, segment.size_bytes)?;
            assign_epochs(scan, segment.base_offset, &mut self.epochs)?;
        }
        Ok(())
    }

    /// Rebuilds the leader epochs of the active segment's first part. The recovery scan skips that part, because it
    /// starts at the last valid index entry.
    fn derive_head_epochs(&mut self) -> Result<(), LogError> {
        let active = self.segments.active();
        let (file, path) = (active.file(self.files.fs())?, active.path().to_owned());
        let scan = SegmentScan::new(file, path, 0, active.size_bytes, active.base_offset);
        assign_epochs(scan, active.base_offset, &mut self.epochs)
    }
}

/// Adds each batch's leader epoch to `epochs`. A new epoch starts at the end offset of the previous batch (EPOCH-2).
fn assign_epochs(mut scan: SegmentScan, base_offset: Offset, epochs: &mut EpochCache) -> Result<(), LogError> {
    let mut end = base_offset;
    while let Some(located) = skip_corrupt(scan.next_header())? {
        epochs.assign(located.header.leader_epoch, end);
        end = located.header.next_offset();
    }
    Ok(())
}

/// Turns a `Corrupt` error into a warning and ends the scan of that segment. A damaged batch below the recovery point
/// (bit rot) must not keep the partition from opening. Consumers that read the batch still get the error.
pub(super) fn skip_corrupt<T>(result: Result<Option<T>, LogError>) -> Result<Option<T>, LogError> {
    match result {
        Err(LogError::Corrupt { path, position, reason }) => {
            tracing::warn!(
                path = %path.display(), byte_position = position, reason,
                effect = "the batch stays in the log, and fetches of it fail",
                "found a damaged batch below the recovery point"
            );
            Ok(None)
        }
        other => other,
    }
}
