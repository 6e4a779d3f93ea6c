//! Keeps the time of a segment's last append in its file. After a restart, retention takes that time from the file's
//! modification time. The kernel sets it by the machine's clock, which may be wrong, and also for a copy.

use std::path::Path;

use types::TimestampMs;

use crate::file_system::{File, FileSystem, OpenMode};

/// Some file systems round their times by this much.
const ROUNDING_MS: u64 = 2_000;

/// Sets the modification time of a file that was just written to `time`. A failure doesn't fail the write.
pub(crate) fn set_age(file_system: &dyn FileSystem, path: &Path, time: TimestampMs) {
    if differs(changed(file_system, path), time)
        && let Ok(file) = file_system.open(path, OpenMode::READ_WRITE)
    {
        let _ = file.set_changed(time);
    }
}

/// As [`set_age`], for an open file. It needs no look-up of the path.
pub(crate) fn set_age_of(file: &dyn File, time: TimestampMs) {
    if differs(file.changed(), time) {
        let _ = file.set_changed(time);
    }
}

fn differs(changed: Option<TimestampMs>, time: TimestampMs) -> bool {
    changed.is_some_and(|changed| time.0.abs_diff(changed.0) > ROUNDING_MS)
}

/// The modification time of a file, if it can be read.
pub(crate) fn changed(file_system: &dyn FileSystem, path: &Path) -> Option<TimestampMs> {
    file_system.file_stat(path).ok()?.changed
}
