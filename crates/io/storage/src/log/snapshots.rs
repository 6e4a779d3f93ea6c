//! A log's `<offset>.snapshot` files with producer states, and which of them are kept.
//!
//! After a power cut, startup needs a snapshot at or below the checkpointed recovery point. With transactions, it must
//! also be at or below the checkpointed high watermark (LSO-2). Without one, the whole log is replayed.
//!
//! - SNAP-1: the newest snapshot at or below each checkpointed offset is kept. The same holds for the current offsets,
//!   which the next checkpoints will have. All snapshots among the unsynced records are kept, because a running flush
//!   may end at any of them.
//!   The snapshot at the start of a recovery point's segment is kept, too. A rebuild of its `.txnindex` begins there.
//! - SNAP-2: a flush syncs the snapshot that it writes, and that of the last roll.
//!
//! The offsets are kept in memory, because listing the directory takes longer with every segment.

use std::sync::Arc;

use parking_lot::Mutex;
use types::Offset;

use crate::Checkpoint;
use crate::atomic_file::write_in_place;
use crate::file_names::{SNAPSHOT, parse_segment_file};
use crate::file_system::File;
use crate::log::Log;
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;

/// This many of the newest snapshots are always kept, for a truncation and in case one is damaged.
const NEWEST_KEPT: usize = 3;

/// The offsets that decide which snapshot a startup can use.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RestartOffsets {
    recovery_point: Offset,
    /// The base offset of the segment with the recovery point.
    segment: Offset,
    high_watermark: Offset,
}

/// The snapshot files of one log. Its flushes have clones. The lock is never held during a call to the disk.
#[derive(Debug, Clone, Default)]
pub(super) struct Snapshots(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    /// Ascending.
    offsets: Vec<Offset>,
    checkpointed: RestartOffsets,
}

impl Snapshots {
    /// Takes the ascending offsets from the directory's names, or from a summary.
    pub(super) fn set(&self, offsets: Vec<Offset>) {
        self.0.lock().offsets = offsets;
    }

    /// Writes a snapshot without a sync. Its CRC reveals an incomplete file when it is loaded.
    pub(super) fn write(&self, files: &LogFiles, offset: Offset, content: &[u8]) -> Result<Arc<dyn File>, LogError> {
        let path = files.path(offset, SNAPSHOT);
        let written = write_in_place(files.fs(), &path, content).during("write", &path);
        let mut known = self.0.lock();
        match known.offsets.binary_search(&offset) {
            Ok(_) => {}
            Err(at) if written.is_ok() => known.offsets.insert(at, offset),
            Err(_) => {
                drop(known);
                // An incomplete file must not take the place of a usable one. The caller gets the write's error.
                let _ = files.remove(&path);
            }
        }
        written
    }

    /// Removes the snapshots whose offsets are unwanted.
    pub(super) fn remove(&self, files: &LogFiles, is_unwanted: impl Fn(Offset) -> bool) -> Result<(), LogError> {
        let offsets = self.0.lock().offsets.clone();
        for offset in offsets.into_iter().rev().filter(|offset| is_unwanted(*offset)) {
            files.remove(&files.path(offset, SNAPSHOT))?;
            let mut known = self.0.lock();
            if let Ok(at) = known.offsets.binary_search(&offset) {
                known.offsets.remove(at);
            }
        }
        Ok(())
    }

    /// Removes the snapshots that no startup needs (SNAP-1). During a flush, `coming` has the offsets after it.
    pub(super) fn prune(
        &self,
        files: &LogFiles,
        current: RestartOffsets,
        coming: RestartOffsets,
    ) -> Result<(), LogError> {
        let known = self.0.lock();
        let Some(recent) = known.offsets.iter().nth_back(NEWEST_KEPT - 1).copied() else {
            return Ok(());
        };
        let bounds = [known.checkpointed, current, coming].map(|it| [it.recovery_point, it.segment, it.high_watermark]);
        let newest_at = |bound: &Offset| known.offsets.iter().copied().rfind(|offset| offset <= bound);
        let needed: Vec<Offset> = bounds.iter().flatten().filter_map(newest_at).collect();
        drop(known);
        self.remove(files, |offset| {
            offset < recent.min(coming.recovery_point) && !needed.contains(&offset)
        })
    }
}

/// Offsets of the snapshot files among `names`, ascending.
pub(super) fn snapshot_offsets(names: &[String]) -> Vec<Offset> {
    let mut offsets: Vec<Offset> = names
        .iter()
        .filter_map(|name| parse_segment_file(name, SNAPSHOT))
        .collect();
    offsets.sort_unstable();
    offsets
}

impl Log {
    /// Notes that a checkpoint file now has `offset` for this log (SNAP-1).
    pub fn on_checkpointed(&self, checkpoint: Checkpoint, offset: Offset) {
        let mut known = self.producers.snapshots.0.lock();
        match checkpoint {
            Checkpoint::RecoveryPoint => {
                known.checkpointed.recovery_point = offset;
                known.checkpointed.segment = self.restart_offsets(offset).segment;
            }
            Checkpoint::HighWatermark => known.checkpointed.high_watermark = offset,
            Checkpoint::LogStartOffset | Checkpoint::Cleaner | Checkpoint::SyncedFrom => {}
        }
    }

    pub(super) fn restart_offsets(&self, recovery_point: Offset) -> RestartOffsets {
        let closed = self.segments.closed().get(self.segments.closed_below(recovery_point));
        RestartOffsets {
            recovery_point,
            segment: closed.map_or(self.segments.active().base_offset, |closed| closed.base_offset),
            high_watermark: self.producers.high_watermark(),
        }
    }
}
