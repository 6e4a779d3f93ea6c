//! Keeps the producer states of deleted batches, which no replay can restore (PID-9).
//!
//! - A snapshot that has these states is durable before their segments are deleted.
//! - If a start can't use any snapshot, it takes the states below the first segment from a later one.
//! - A log that has started anew, or has lost its snapshots, *lacks* the states until its leader has sent them. While it is
//!   empty it writes no snapshot, so the next start notices the lack, too.

use partition::producer_state::{decode_snapshot, encode_snapshot};
use types::{Offset, ProducerId, TimestampMs};

use crate::atomic_file::read_file;
use crate::file_names::SNAPSHOT;
use crate::file_system::OpenMode;
use crate::log::producers::LogProducers;
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;

pub(super) const FIRST_ID: ProducerId = ProducerId(0);

impl LogProducers {
    /// Loads the states at `start` from the next intact snapshot, and gives them their own. That one may be above the high
    /// watermark or the recovery point, because the batches below `start` are committed and never replaced.
    pub(super) fn load_from_later(
        &mut self,
        files: &LogFiles,
        offsets: &[Offset],
        start: Offset,
        now: TimestampMs,
    ) -> Result<Option<Offset>, LogError> {
        for offset in offsets.iter().filter(|offset| **offset > start) {
            let path = files.path(*offset, SNAPSHOT);
            let content = read_file(files.fs(), &path).during("read", &path)?.unwrap_or_default();
            if let Ok(entries) = decode_snapshot(&content) {
                self.states_mut().add_deleted(&entries, &(start..start), now);
                let written = self.snapshots.write(files, start, &encode_snapshot(self.states()));
                ignore_passing(written.and_then(|_| {
                    if self.has_states() {
                        sync_snapshot(files, start)
                    } else {
                        Ok(())
                    }
                }))?;
                return Ok(Some(start));
            }
        }
        Ok(None)
    }

    fn has_states(&self) -> bool {
        !self.states().is_empty() || !self.stored.is_empty()
    }
}

impl Log {
    /// The first producer id for which this log lacks the states of deleted batches.
    #[must_use]
    pub fn lacks_producers_from(&self) -> Option<ProducerId> {
        self.producers.lacking_from
    }

    /// Whether a snapshot would hide from the next start that states are lacking.
    pub(super) fn awaits_producers(&self) -> bool {
        self.producers.lacking_from.is_some() && self.size_bytes() == 0
    }

    /// Adds the states of the batches below the log start offset. An empty or invalid `snapshot` is ignored, as a damaged
    /// file would be.
    pub fn adopt_producers(&mut self, snapshot: &[u8], now: TimestampMs) {
        let (entries, own) = (decode_snapshot(snapshot), self.log_start_offset..self.log_end_offset);
        let states = self.producers.states_mut();
        states.add_deleted(&entries.unwrap_or_default(), &own, now);
    }
}

impl LogWriter<'_> {
    /// Notes that the log now lacks only the producers from `next` on. After the last one, the states are made durable.
    ///
    /// # Errors
    /// `Storage` if a snapshot can't be written or removed. The log then accepts no more changes.
    pub fn on_producers_adopted(&mut self, next: Option<ProducerId>) -> Result<(), LogError> {
        if self.producers.lacking_from.is_none() {
            return Ok(());
        }
        let saved = if next.is_none() {
            ignore_passing(self.replace_snapshots(true))
        } else {
            Ok(())
        };
        self.producers.lacking_from = next;
        self.poisoning(saved)
    }

    /// Leaves only a durable snapshot at the log end, or none unless the log `has_producers`.
    pub(super) fn replace_snapshots(&mut self, has_producers: bool) -> Result<(), LogError> {
        self.remove_snapshots(|_| true)?;
        if has_producers {
            self.write_snapshot_if_complete()?;
        }
        self.sync_snapshot(self.log_end_offset)
    }

    /// Makes the snapshot at `offset` durable, if it exists and there are any states.
    pub(super) fn sync_snapshot(&mut self, offset: Offset) -> Result<(), LogError> {
        if self.producers.has_states() {
            self.unlocked(|files| sync_snapshot(files, offset))?;
        }
        Ok(())
    }
}

fn sync_snapshot(files: &LogFiles, offset: Offset) -> Result<(), LogError> {
    let path = files.path(offset, SNAPSHOT);
    match files.fs().open(&path, OpenMode::READ_WRITE).during("open", &path) {
        Err(error) if error.is_not_found() => return Ok(()),
        file => file?.sync_data().during("sync", &path)?,
    }
    files.sync_names()
}
