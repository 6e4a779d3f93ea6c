//! Which files a log keeps open (FILES-1).
//!
//! A busy log keeps its active segment open, so an append costs one system call. An idle log closes it. If the budget of
//! open files is used up, a log opens, syncs and closes the file for each append.
//!
//! FILES-3: a file with unsynced writes is never closed. Linux may report a failed write-back only to the handles that
//! were open at that time, so a later sync through another handle could succeed although bytes are lost.

use std::sync::Arc;

use crate::descriptors::waiting_for_descriptors;
use crate::file_names::LOG;
use crate::log::Log;
use crate::log_error::{LogError, StorageContext};

/// The most files that a truncation has open at the same time.
const TRUNCATION_FILES: usize = 3;

impl Log {
    /// Whether the active segment's file is open. After an append, it is closed only if the budget is used up.
    #[must_use]
    pub fn has_open_file(&self) -> bool {
        self.segments.active().opened_file().is_some()
    }

    /// Syncs and closes the segment files that have no place in the budget of open files.
    pub(super) fn close_spare_files(&mut self) -> Result<(), LogError> {
        let spare = self.segments.unsynced().filter(|(_, file)| !file.may_stay_open());
        let spare: Vec<_> = spare.map(|(base, file)| (base, Arc::clone(file))).collect();
        for (base_offset, file) in spare {
            self.poisoning(file.sync_data().during("sync", &self.files.path(base_offset, LOG)))?;
            self.segments.release_closed_file(base_offset);
        }
        let active = self.segments.active();
        if let Some(file) = active.opened_file().filter(|file| !file.may_stay_open()) {
            self.poisoning(file.sync_data().during("sync", active.path()))?;
            self.segments.active_mut().release_file();
        }
        Ok(())
    }

    /// Closes the active segment's file if all its records are synced.
    pub(super) fn close_synced_file(&mut self) {
        if self.recovery_point() >= self.log_end_offset {
            self.segments.active_mut().release_file();
        }
    }

    /// Runs a change that can't be undone, and poisons the log if it fails. A lack of descriptors doesn't poison the log:
    /// the change is refused if they are lacking now, and waits for them once it has begun (FILES-2).
    pub(super) fn change_for_good<T>(
        &mut self,
        change: impl FnOnce(&mut Self) -> Result<T, LogError>,
    ) -> Result<T, LogError> {
        let probe = |_| self.files.open_log(self.segments.active().base_offset);
        match (0..TRUNCATION_FILES).map(probe).collect::<Result<Vec<_>, _>>() {
            Err(error) if error.is_passing() => return Err(error),
            probes => drop(probes),
        }
        let waiting = self.files.on(waiting_for_descriptors(self.files.shared_fs()));
        let files = std::mem::replace(&mut self.files, waiting);
        let changed = change(self);
        self.files = files;
        let changed = self.poisoning(changed)?;
        self.close_spare_files()?;
        Ok(changed)
    }
}
