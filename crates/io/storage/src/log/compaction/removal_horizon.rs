//! A log's removal horizon: the offset after the highest tombstone or transaction marker that compaction has removed,
//! here or on the replica from which this log was copied. `partition::old_log` has the rules that use it.
//!
//! HORIZON-1: the file `klamm.horizon` is durable before the log lacks the tombstone or marker. Apache Kafka and
//! earlier releases ignore it.
//!
//! HORIZON-2: a log has the file before its cleaner checkpoint advances. So a checkpoint without the file means that the
//! file was deleted, or that an earlier release has compacted the log. The horizon is then the checkpoint.

use bytes::{Buf, BufMut};
use types::Offset;

use crate::atomic_file::{read_text_leniently, write_file_atomically};
use crate::file_names::REMOVAL_HORIZON;
use crate::log::Log;
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::offset_file::{decode, encode};

/// The removal horizon in memory and on disk.
#[derive(Debug)]
pub(crate) struct RemovalHorizon {
    offset: Offset,
    /// The offset in the file. `None` if the file is damaged, or a write has begun.
    written: Option<Offset>,
    has_file: bool,
}

/// A task that writes the removal horizon. Run it outside the log's lock, but while nothing else changes the log's
/// files. Pass the result to [`Log::on_horizon_written`].
#[derive(Debug)]
#[must_use = "the horizon is durable when it has run"]
pub struct HorizonWrite {
    files: LogFiles,
    offset: Offset,
}

impl HorizonWrite {
    /// Writes and syncs the file. Returns the offset in it. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the file can't be written.
    pub fn run(self) -> Result<Offset, LogError> {
        let path = self.files.directory().join(REMOVAL_HORIZON);
        write_file_atomically(self.files.fs(), &path, encode(self.offset).as_bytes()).during("write", &path)?;
        Ok(self.offset)
    }
}

impl RemovalHorizon {
    /// The horizon of a log without the file.
    pub(crate) fn none() -> Self {
        Self {
            offset: Offset::ZERO,
            written: Some(Offset::ZERO),
            has_file: false,
        }
    }

    /// Adds the horizon to a log's summary. `None` unless it is durable.
    pub(in crate::log) fn summarise(&self, out: &mut Vec<u8>) -> Option<()> {
        out.put_i64(self.written.filter(|written| *written == self.offset)?.0);
        out.put_u8(self.has_file.into());
        Some(())
    }

    pub(in crate::log) fn load_summary(&mut self, bytes: &mut &[u8]) -> Option<()> {
        (self.offset, self.has_file) = (Offset(bytes.try_get_i64().ok()?), bytes.try_get_u8().ok()? != 0);
        self.written = Some(self.offset);
        Some(())
    }
}

impl Log {
    /// The removal horizon. It is above the log end offset while the log is being copied from a compacted one.
    #[must_use]
    pub fn removal_horizon(&self) -> Offset {
        self.cleaner.horizon.offset
    }

    /// The log has no record that a tombstone below this offset hides.
    #[must_use]
    pub fn compacted_below(&self) -> Offset {
        self.cleaner.first_dirty()
    }

    /// Sets the removal horizon. Returns the task that makes it durable, or `None` if it is durable already.
    pub fn set_removal_horizon(&mut self, offset: Offset) -> Option<HorizonWrite> {
        let horizon = &mut self.cleaner.horizon;
        horizon.offset = offset;
        if horizon.written == Some(offset) {
            return None;
        }
        horizon.written = None;
        let files = self.files.clone();
        Some(HorizonWrite { files, offset })
    }

    /// Makes the next [`Self::set_removal_horizon`] write the file if there is none (HORIZON-2).
    pub fn require_horizon_file(&mut self) {
        let horizon = &mut self.cleaner.horizon;
        horizon.written = horizon.written.filter(|_| horizon.has_file);
    }

    /// Assumes the worst if the log is compacted below `cleaned`, but has no file (HORIZON-2).
    pub(super) fn replace_missing_horizon(&mut self, cleaned: Offset) {
        if !self.cleaner.horizon.has_file && cleaned > self.log_start_offset {
            self.cleaner.horizon.offset = cleaned;
            self.cleaner.horizon.written = None;
        }
    }

    /// Notes the result of [`HorizonWrite::run`].
    pub fn on_horizon_written(&mut self, offset: Offset) {
        self.cleaner.horizon.written = Some(offset);
        self.cleaner.horizon.has_file = true;
    }

    /// Lowers the removal horizon to the log end offset, because the next records won't come from the log that the
    /// horizon was taken from.
    pub fn cap_removal_horizon(&mut self) {
        let horizon = &mut self.cleaner.horizon;
        horizon.offset = horizon.offset.min(self.log_end_offset);
    }

    /// Reads the file at startup. If it is damaged, tombstones may be missing in all closed and committed segments.
    pub(crate) fn load_removal_horizon(&mut self, high_watermark: Offset) -> Result<(), LogError> {
        let path = self.directory().join(REMOVAL_HORIZON);
        let Some(text) = read_text_leniently(self.files.fs(), &path).during("read", &path)? else {
            return Ok(());
        };
        let written = decode(&text);
        let offset = written.unwrap_or_else(|| self.segments.active().base_offset.min(high_watermark));
        if written.is_none() {
            tracing::warn!(path = %path.display(), assumed_offset = %offset,
                effect = "a replica that ends below this offset copies the whole log",
                "the file with the removal horizon is damaged");
        }
        self.cleaner.horizon = RemovalHorizon {
            offset,
            written,
            has_file: true,
        };
        Ok(())
    }
}
