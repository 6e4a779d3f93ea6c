//! Which files a log keeps open (FILES-1).
//!
//! A busy log keeps its active segment open, so an append costs one system call. An idle log closes it. If the budget of
//! open files is used up, a log opens and closes the file for each append.
//!
//! FILES-3: a file with unsynced writes is closed only if the journal has them, or at a start. Its next sync then also checks their CRCs.
//! Linux may report a failed write-back only to the handles that were open at that time, so a sync through another handle
//! could succeed although bytes are lost. In that case the pages have left the cache, and the check reads the disk.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use types::Offset;

use crate::descriptors::waiting_for_descriptors;
use crate::file_names::LOG;
use crate::file_system::{File, OpenMode};
use crate::journal::LogTail;
use crate::log::durability::FlushProgress;
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::scan::SegmentScan;

/// The most files that a truncation has open at the same time.
const TRUNCATION_FILES: usize = 3;

/// Syncs a segment whose batches at `bytes` were written through a handle that is closed by now (FILES-3).
pub(super) fn sync_reopened(
    files: &LogFiles,
    tail: &LogTail,
    base_offset: Offset,
    bytes: Range<u64>,
) -> Result<(), LogError> {
    let path = files.path(base_offset, LOG);
    let file = match files.fs().open(&path, OpenMode::READ_WRITE) {
        // Retention has deleted the segment. The roll before that has synced it.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        file => file.during("open", &path)?,
    };
    file.sync_data().during("sync", &path)?;
    let mut scan = SegmentScan::new(file, path.clone(), bytes.start, bytes.end, base_offset).sequential();
    loop {
        match scan.next_checked() {
            Ok(Some(_)) => {}
            Ok(None) => return Ok(()),
            Err(error) if error.is_damage() => {
                let reason = format!("written data is lost: {error}");
                tail.fail(&reason);
                return Err(io::Error::other(reason)).during("sync", &path);
            }
            Err(error) => return Err(error),
        }
    }
}

impl Log {
    /// Whether the active segment's file is open. After an append, it is closed only if the budget is used up.
    #[must_use]
    pub fn has_open_file(&self) -> bool {
        self.segments.active().opened_file().is_some()
    }

    /// Closes the active segment's file if all its records are synced.
    pub(super) fn close_synced_file(&mut self) {
        if self.recovery_point() >= self.log_end_offset {
            self.segments.active_mut().release_file();
        }
    }

    /// Closes a recovered segment that has no place in the budget, and leaves its sync to the next flush. After a kill, a start would
    /// otherwise wait for a sync of each log that only the journal has durably.
    pub(super) fn close_recovered_file(&mut self) {
        let (is_intact, from) = (!self.needs_healing(), self.damage.checked_from);
        let active = self.segments.active_mut();
        if is_intact && active.opened_file().is_some_and(|file| !file.may_stay_open()) {
            active.closed_unsynced = Some(from..active.size_bytes);
            active.release_file();
        }
    }
}

impl LogWriter<'_> {
    /// Syncs what was written through closed handles, before the active segment is rolled or truncated.
    pub(super) fn sync_closed_unsynced(&mut self) -> Result<(), LogError> {
        let active = self.segments.active();
        if let Some(bytes) = active.closed_unsynced.clone() {
            let (tail, base_offset) = (Arc::clone(self.log_tail()), active.base_offset);
            self.unlocked(|files| sync_reopened(files, &tail, base_offset, bytes))?;
            self.segments.active_mut().closed_unsynced = None;
        }
        Ok(())
    }

    /// Syncs and closes the segment files that have no place in the budget of open files.
    pub(super) fn close_spare_files(&mut self) -> Result<(), LogError> {
        let spare = self.segments.unsynced().filter(|(_, file)| !file.may_stay_open());
        let spare: Vec<_> = spare.map(|(base, file)| (base, Arc::clone(file))).collect();
        for (base_offset, file) in spare {
            self.sync_segment(base_offset, &*file)?;
            self.segments.release_closed_file(base_offset);
        }
        let active = self.segments.active();
        if let Some(file) = active.opened_file().filter(|file| !file.may_stay_open()).cloned() {
            self.sync_segment(active.base_offset, &*file)?;
            self.segments.active_mut().release_file();
        }
        Ok(())
    }

    /// Runs a truncation, which can't be undone, and poisons the log if it fails. A lack of descriptors doesn't poison the log:
    /// the change is refused if they are lacking now, and waits for them once it has begun (FILES-2).
    pub(super) fn change_for_good<T>(
        &mut self,
        change: impl FnOnce(&mut Self, &mut FlushProgress) -> Result<T, LogError>,
    ) -> Result<T, LogError> {
        let (base_offset, flushes) = (
            self.segments.active().base_offset,
            Arc::clone(self.durability.flushes()),
        );
        let probe = |files: &LogFiles| {
            let probes = (0..TRUNCATION_FILES).map(|_| files.open_log(base_offset));
            probes.collect::<Result<Vec<_>, _>>().map(drop)
        };
        if let Err(error) = self.unlocked(probe)
            && error.is_passing()
        {
            return Err(error);
        }
        let fenced = self.sync_closed_unsynced();
        match fenced.and_then(|()| self.unlocked(|files| flushes.tail.fence(files.directory()))) {
            Err(error) if error.is_passing() => return Err(error),
            fenced => self.poisoning(fenced)?,
        }
        let waiting = self.files.on(waiting_for_descriptors(self.files.shared_fs()));
        let files = std::mem::replace(&mut self.files, waiting);
        let changed = self.changing(|log| {
            let mut progress = log.unlocked(|_| flushes.exclusive());
            let changed = change(log, &mut progress);
            // No waiting flush may run on the files of a change that has failed.
            log.poisoning(changed)
        });
        self.files = files;
        let changed = changed?;
        self.close_spare_files()?;
        Ok(changed)
    }

    fn sync_segment(&mut self, base_offset: Offset, file: &dyn File) -> Result<(), LogError> {
        let synced = self.unlocked(|files| file.sync_data().during("sync", &files.path(base_offset, LOG)));
        self.poisoning(synced)
    }
}
