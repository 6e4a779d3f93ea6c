//! When the first tombstone or marker of a log's compacted segments expires.
//!
//! Only a later pass removes it, and a quiet log gives no other reason for one. A tombstone still has its key.
//!
//! EXPIRY-1: the file `klamm.expiry` has that time before the log counts as compacted, so that a restart needs no scan. A log
//! without a readable file gets one pass, which writes it.
//!
//! EXPIRY-2: after a rollback, the last release compacts without updating the file. So the file also has the end of its
//! pass, and doesn't count in a log that is compacted further.

use types::{Offset, TimestampMs};

use crate::atomic_file::{read_text_leniently, write_file_atomically};
use crate::file_names::TOMBSTONE_EXPIRY;
use crate::log::{Cleaning, Log, LogWriter};
use crate::log_error::{LogError, StorageContext};
use crate::offset_file::{decode, encode};

/// The expiry of a log without tombstones and markers.
pub(crate) const NEVER: TimestampMs = TimestampMs(i64::MAX);

impl Log {
    /// Whether planning needs [`LogWriter::load_tombstone_expiry`] first.
    #[must_use]
    pub fn lacks_tombstone_expiry(&self) -> bool {
        self.cleaner.expiry.is_none()
            && self.config.compaction_deadline_ms().is_some()
            && self.first_dirty_offset() > self.log_start_offset
    }
}

impl LogWriter<'_> {
    /// Reads the file. Without it, a pass is due from `now` on.
    ///
    /// # Errors
    /// `Storage` if the disk fails.
    pub fn load_tombstone_expiry(&mut self, now: TimestampMs) -> Result<(), LogError> {
        let path = self.directory().join(TOMBSTONE_EXPIRY);
        let text = self.unlocked(|files| read_text_leniently(files.fs(), &path));
        let stored = text.during("read", &path)?.and_then(|text| {
            let (time, end) = text.split_once("\n\n")?;
            decode(end).filter(|end| *end >= self.first_dirty_offset())?;
            decode(&format!("{time}\n"))
        });
        let lag = self.config.compaction_deadline_ms().unwrap_or(0);
        self.cleaner.expiry = Some(stored.map_or(now.plus_ms(-lag), |time| TimestampMs(time.0)));
        Ok(())
    }

    /// Stores what a finished pass has found (EXPIRY-1).
    ///
    /// # Errors
    /// `Storage` if the file can't be written.
    pub fn store_tombstone_expiry(&mut self, cleaning: &Cleaning) -> Result<(), LogError> {
        let (expiry, end) = (cleaning.expiry, cleaning.pass.end);
        // Only a log with a deadline reads the file.
        let is_further = end > self.first_dirty_offset() && self.config.compaction_deadline_ms().is_some();
        if self.is_cleaned_by(cleaning) && (self.cleaner.expiry != Some(expiry) || is_further) {
            let path = self.directory().join(TOMBSTONE_EXPIRY);
            let text = format!("{}\n{}", encode(Offset(expiry.0)), encode(end));
            self.unlocked(|files| write_file_atomically(files.fs(), &path, text.as_bytes()))
                .during("write", &path)?;
            self.cleaner.expiry = Some(expiry);
        }
        Ok(())
    }
}
