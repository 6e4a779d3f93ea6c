//! The work on the logs of kept topics. Each step blocks on the disk.

use metadata::proto::{DamagedOffsets, KeptLog, KeptLogState, OpenTransaction};
use storage::{DirectoryRemoval, FileRoom, Log, Retention, SetAsideLog};
use types::TimestampMs;

use super::{LogManager, LogManagerError};

/// A log with more damaged parts isn't offered for a repair, so that a response stays small.
const DAMAGED_PARTS_MAX: usize = 16;

/// How a kept log is inspected.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Inspection {
    pub(crate) retention: Retention,
    /// Damaged replicas of a compacted topic may be unable to repair each other.
    pub(crate) is_compacted: bool,
    /// About this many bytes of the log are read.
    pub(crate) read_bytes: u64,
    pub(crate) now: TimestampMs,
}

impl LogManager {
    /// Syncs a log, and then its note. The new recovery point also spares an undelete the recovery of the log.
    pub(crate) fn sync_kept(&self, at: usize, log: &mut SetAsideLog, now: TimestampMs) -> Result<(), LogManagerError> {
        let mut opened = self.open_set_aside(at, log, now)?;
        opened.flush_now()?;
        if let Some(offsets) = &mut log.note.offsets {
            offsets.recovery_point = opened.recovery_point();
        }
        log.note.kept.get_or_insert_default().is_synced = true;
        self.open_directory(at)?.write_note(log)?;
        self.note_set_aside(at, vec![log.clone()]);
        Ok(())
    }

    /// Compares a log with its note, and verifies its records.
    pub(crate) fn inspect_kept(
        &self,
        at: usize,
        log: &SetAsideLog,
        inspection: Inspection,
    ) -> Result<KeptLog, LogManagerError> {
        let mut opened = self.open_set_aside(at, log, inspection.now)?;
        let unread_bytes = verify(&mut opened, inspection.read_bytes)?;
        let state = match log.note.kept.and_then(|kept| kept.end) {
            None if log.note.offsets.is_none() => KeptLogState::NoNote,
            None => KeptLogState::EndUnknown,
            Some(end) if opened.log_end_offset() < end => KeptLogState::Shortened,
            Some(_) if opened.was_incomplete() || opened.needs_healing() => KeptLogState::Damaged,
            Some(_) => KeptLogState::Whole,
        };
        let parts = opened.damage().map(|damage| DamagedOffsets {
            start_offset: damage.offsets.start.0,
            end_offset: damage.offsets.end.0,
        });
        let is_known = unread_bytes == 0 && opened.damage().count() <= DAMAGED_PARTS_MAX;
        let may_be_repaired = state == KeptLogState::Damaged && is_known && !inspection.is_compacted;
        Ok(KeptLog {
            damaged: parts.filter(|_| may_be_repaired).collect(),
            unread_bytes,
            partition: log.note.partition.partition.0,
            log_start_offset: opened.log_start_offset().0,
            log_end_offset: opened.log_end_offset().0,
            last_epoch: opened.latest_epoch().map_or(-1, |epoch| epoch.0),
            state: state.into(),
            open_transactions: open_transactions(&opened),
            retained_from: retained_from(&opened, inspection.retention, inspection.now),
        })
    }

    /// `None` if the directory's volume doesn't tell.
    pub(crate) fn file_room(&self, at: usize) -> Option<FileRoom> {
        let directory = self.open_directory(at).ok()?;
        directory.shared_file_system().file_room(directory.path()).ok()
    }

    /// Renames logs for their removal, so that a kill leaves none with only some of its files.
    pub(crate) fn retire_kept(
        &self,
        at: usize,
        logs: &[SetAsideLog],
    ) -> Result<Vec<DirectoryRemoval>, LogManagerError> {
        let (directory, mut removals) = (self.open_directory(at)?, Vec::new());
        for log in logs {
            match directory.retire_set_aside(log) {
                Err(error) if error.is_full() => directory.discard(&log.path)?,
                retired => removals.extend(retired?),
            }
            self.forget_set_aside(&log.path);
        }
        directory.sync_names()?;
        self.journal(at)?.erase();
        Ok(removals)
    }
}

/// Checks about `bytes` of the log, the newest segment first, because the scrub may never have read it. Returns the size of the rest.
fn verify(log: &mut Log, bytes: u64) -> Result<u64, LogManagerError> {
    let (segments, mut read) = (Vec::from_iter(log.segments().map(|it| it.base_offset)), 0);
    for segment in segments.into_iter().rev() {
        let Some(mut check) = log.check_segment(segment) else {
            continue;
        };
        let (stepped, is_done) = check.step(bytes.saturating_sub(read))?;
        read += stepped;
        log.on_checked(check);
        if !is_done {
            return Ok(log.size_bytes().saturating_sub(read));
        }
    }
    Ok(0)
}

/// The transactions without a marker. Their fate is left to the caller.
pub(super) fn open_transactions(log: &Log) -> Vec<OpenTransaction> {
    let open = log.producers().entries().filter_map(|entry| {
        Some(OpenTransaction {
            producer_id: entry.producer_id.0,
            producer_epoch: entry.producer_epoch.0.into(),
            first_offset: entry.current_txn_first_offset?.0,
            ..OpenTransaction::default()
        })
    });
    open.collect()
}

/// The log start offset that `retention` would leave now. `None` if a segment's age can't be read.
pub(super) fn retained_from(log: &Log, retention: Retention, now: TimestampMs) -> Option<i64> {
    if let Some(ages) = log.ages_for(retention, now) {
        ages.run().ok()?;
    }
    Some(log.expired_end(retention, now, log.log_end_offset()).0)
}
