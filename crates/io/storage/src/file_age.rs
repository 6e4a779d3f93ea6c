//! Keeps a machine's clock that is behind from ageing a segment. After a restart, retention takes the age of records
//! without timestamps from their file's modification time. The kernel sets that time by the machine's clock.

use std::path::Path;

use types::TimestampMs;

use crate::file_system::{FileSystem, OpenMode};

/// Some file systems round their times by this much.
const ROUNDING_MS: i64 = 2_000;

/// Raises the modification time of a file that was just written to `time`. A failure doesn't fail the write.
pub(crate) fn keep_young(file_system: &dyn FileSystem, path: &Path, time: TimestampMs) {
    if changed(file_system, path).is_some_and(|changed| time.since(changed) > ROUNDING_MS)
        && let Ok(file) = file_system.open(path, OpenMode::READ_WRITE)
    {
        let _ = file.set_changed(time);
    }
}

/// The modification time of a file, if it can be read.
pub(crate) fn changed(file_system: &dyn FileSystem, path: &Path) -> Option<TimestampMs> {
    file_system.file_stat(path).ok()?.changed
}
