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
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext};
use crate::offset_file::{decode, encode};

/// The removal horizon in memory and on disk.
#[derive(Debug)]
pub(crate) struct RemovalHorizon {
    offset: Offset,
    /// The offset in the file. `None` if the file is damaged, or a write has begun.
    written: Option<Offset>,
    has_file: bool,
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

    /// Makes the next [`LogWriter::set_removal_horizon`] write the file if there is none (HORIZON-2).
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

impl LogWriter<'_> {
    /// Sets the removal horizon, and makes it durable.
    ///
    /// # Errors
    /// `Storage` if the file can't be written.
    pub fn set_removal_horizon(&mut self, offset: Offset) -> Result<(), LogError> {
        let horizon = &mut self.cleaner.horizon;
        horizon.offset = offset;
        if horizon.written != Some(offset) {
            horizon.written = None;
            let path = self.directory().join(REMOVAL_HORIZON);
            self.unlocked(|files| write_file_atomically(files.fs(), &path, encode(offset).as_bytes()))
                .during("write", &path)?;
            let horizon = &mut self.cleaner.horizon;
            (horizon.written, horizon.has_file) = (Some(offset), true);
        }
        Ok(())
    }
}
