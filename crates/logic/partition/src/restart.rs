//! What a start can prove about a replica's log. The broker and the model checker both decide with these rules.

use types::{LeaderEpoch, Offset};

use crate::EpochLookup;

/// How the last process left a log directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LastShutdown {
    /// All logs were synced and closed.
    Clean,
    /// The process ended, and its writes are proven to be still in the page cache.
    Killed,
    /// The page cache may be gone, as after a power cut.
    CacheLost,
    /// The directory is new or a copy, or its disk has failed a write. Even synced records may be missing.
    Unknown,
}

/// A log as a start has found it, beside its checkpoints. A log that wasn't found is an empty one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecoveredLog {
    /// The log end offset after the journal's replay.
    pub log_end_offset: Offset,
    /// The checkpointed high watermark.
    pub high_watermark: Offset,
    /// The checkpointed recovery point.
    pub recovery_point: Offset,
    /// If the replica has promised to sync before it acknowledges, the offset from which it has done so.
    pub synced_from: Option<Offset>,
    /// Whether recovery has cut or completed the log. After a lost page cache that is usual.
    pub was_incomplete: bool,
    /// Whether the log or its journal has damaged records.
    pub is_damaged: bool,
}

impl LastShutdown {
    /// Whether every write of the last process has survived.
    #[must_use]
    pub fn kept_writes(self) -> bool {
        matches!(self, Self::Clean | Self::Killed)
    }
}

impl RecoveredLog {
    /// Whether the replica must leave the ISR and the ELR, because it may lack records that it had.
    #[must_use]
    pub fn is_unclean(&self, shutdown: LastShutdown) -> bool {
        !shutdown.kept_writes() || self.was_incomplete || self.log_end_offset < self.high_watermark
    }

    /// Whether the log has all records that the replica has acknowledged, because it had synced them.
    #[must_use]
    pub fn has_acknowledged_records(&self, shutdown: LastShutdown) -> bool {
        let is_intact = match shutdown {
            LastShutdown::Clean | LastShutdown::Killed => !self.was_incomplete,
            LastShutdown::CacheLost => true,
            LastShutdown::Unknown => false,
        };
        let has = |from: Offset| self.log_end_offset >= from.max(self.high_watermark).max(self.recovery_point);
        is_intact && !self.is_damaged && self.synced_from.is_some_and(has)
    }
}

/// The log start offset of a new leader, if the records below `below` were deleted in `leader_epoch`.
///
/// An unclean election may have shortened the log since. The records that later leaders wrote in their place stay.
#[must_use]
pub fn start_after_deletion(log: &dyn EpochLookup, below: Offset, leader_epoch: LeaderEpoch) -> Offset {
    let end = log.end_offset_for_epoch(leader_epoch);
    let deletable = end.map_or(log.log_end_offset(), |end| end.end_offset);
    below.min(deletable).max(log.log_start_offset())
}
