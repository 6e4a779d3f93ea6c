//! Keeps the committed records that a follower has and its leader lacks (FOL-5). This happens after an unclean
//! election, and when the leader has lost records unnoticed.
//!
//! KEPT-1: the follower refuses to truncate until a copy of the segments with these records is durably set aside. The
//! rest of its log stays in place, so the replica may stay in the ISR, and needn't copy the whole log again.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use partition::committed_without_proof;
use storage::{CheckpointedOffsets, FileSystem, LogContent, LogCopy, LogError};
use types::{LeaderEpoch, Offset};

use super::follower_side::PushError;
use super::partition::{Partition, State};

/// A copy of the end of a log, which isn't filled yet.
#[derive(Debug)]
pub(crate) struct EndCopy {
    pub(crate) copy: LogCopy,
    /// The segments to copy.
    pub(crate) content: LogContent,
    /// The offsets of the complete copy.
    pub(crate) offsets: CheckpointedOffsets,
}

impl Partition {
    /// Checks that the log may be truncated to `target` (KEPT-1). The leader has deleted its records below
    /// `deleted_below` on purpose.
    pub(super) fn check_kept(
        &self,
        state: &mut State,
        target: Offset,
        deleted_below: Offset,
        unclean_election: bool,
    ) -> Result<(), PushError> {
        let last_epoch = state.log.latest_epoch().unwrap_or(LeaderEpoch::NONE);
        let is_unclean = unclean_election || state.follows_unclean_election(last_epoch);
        // After an unclean election, the bucket may have other records at the offsets that the leader has dropped.
        let doubtful = state.remote().filter(|_| is_unclean);
        let deleted_below = doubtful.map_or(deleted_below, |mark| deleted_below.min(Offset(mark.start_offset)));
        let committed = state.log.log_start_offset()..state.high_watermark();
        let Some(lost) = committed_without_proof(committed, target, deleted_below) else {
            return Ok(());
        };
        if state.progress.kept_from.is_some_and(|kept| kept <= lost.start) {
            return Ok(());
        }
        if !std::mem::replace(&mut state.progress.has_reported_loss, true) {
            self.log_loss(&lost, is_unclean, state.ends_with_mirrored());
        }
        Err(PushError::LeaderLacks(lost))
    }

    fn log_loss(&self, lost: &Range<Offset>, unclean_election: bool, is_mirrored: bool) {
        let (partition, first_offset, last_offset) = (self.name(), lost.start.0, lost.end.0 - 1);
        let effect = "this replica sets the records aside, and then follows the leader";
        if unclean_election {
            tracing::warn!(
                partition,
                first_offset,
                last_offset,
                effect,
                "the leader lacks committed records after an unclean election"
            );
        } else if is_mirrored {
            tracing::warn!(
                partition,
                first_offset,
                last_offset,
                effect,
                "the leader of a mirrored partition has dropped committed records"
            );
        } else {
            tracing::error!(
                partition,
                first_offset,
                last_offset,
                effect,
                hint = "check the leader's disk",
                "the leader lacks committed records"
            );
        }
    }

    /// Claims the work of keeping lost records. Returns false if it is under way already.
    pub(crate) fn begin_keeping(&self) -> bool {
        !std::mem::replace(&mut self.lock().is_keeping, true)
    }

    /// Begins a copy at `path` of the segments that hold the records from `from` on. Blocks on the disk.
    ///
    /// # Errors
    /// A disk error, or the replica is out of service.
    pub(crate) fn begin_end_copy(
        &self,
        from: Offset,
        file_system: Arc<dyn FileSystem>,
        path: PathBuf,
    ) -> Result<EndCopy, LogError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        if state.retired {
            return Err(LogError::Poisoned { path });
        }
        state.log_writer().write_derived()?;
        let (content, first) = state.log.content().starting_with(from);
        Ok(EndCopy {
            copy: state.log_writer().begin_copy(file_system, path)?,
            content,
            offsets: CheckpointedOffsets {
                recovery_point: state.log.log_end_offset(),
                log_start_offset: state.log.log_start_offset().max(first),
                high_watermark: state.high_watermark(),
            },
        })
    }

    /// Whether the replica is in service, and its log was neither changed nor extended since the copy began.
    pub(crate) fn is_copied_by(&self, copy: &EndCopy) -> bool {
        let state = self.lock();
        let has_same_end = state.log.log_end_offset() == copy.offsets.recovery_point;
        !state.retired && has_same_end && state.log.content().is_same_log(&copy.content)
    }

    /// Ends the work of keeping lost records. `kept` is the copy that was set aside, if any.
    pub(crate) fn end_keeping(&self, kept: Option<CheckpointedOffsets>) {
        let mut state = self.lock();
        state.is_keeping = false;
        if let Some(kept) = kept.filter(|kept| kept.recovery_point == state.log.log_end_offset()) {
            state.progress.kept_from = Some(kept.log_start_offset);
        }
    }
}
