//! What a partition's mark means for its replicas.
//!
//! ```text
//!   bucket   |.. tiered .................|.. a copy ..|
//!            start                       tiered end   end
//!   replica              |.. local ..............................|
//! ```
//!
//! - TIER-1: a replica drops local records only below the tiered end.
//! - TIER-2: the tiered records are a prefix of every leader's log. An elected replica that lacks them, or has others,
//!   restarts its log at the tiered end before it leads.
//! - TIER-3: while a partition has tiered records, its log start offset is the mark's start. Only the leader raises it,
//!   through the controller.

use std::ops::Range;

use metadata::proto::TierMark;
use types::{LeaderEpoch, Offset};

/// The offset below which a replica drops its records, if local retention has expired those below `expired` (TIER-1).
/// `segment_ends` ascend.
#[must_use]
pub fn droppable_end(mark: &TierMark, expired: Offset, segment_ends: impl Iterator<Item = Offset>) -> Option<Offset> {
    if bugs::is_planted(bugs::Bug::TierDropsAboveMark) {
        return segment_ends.take_while(|end| *end <= expired).last();
    }
    let limit = expired.min(Offset(mark.tiered_end));
    segment_ends.take_while(|end| mark.has_remote() && *end <= limit).last()
}

/// The highest local start that a replica may reach by local retention. `own` is its epoch before the tiered end.
///
/// A log of another history keeps that record. Without it, [`may_lead`] would take the log for a continuation (TIER-2).
#[must_use]
pub fn drop_limit(mark: &TierMark, own: Option<LeaderEpoch>, high_watermark: Offset) -> Offset {
    if own.is_some_and(|own| own.0 != mark.tiered_epoch) {
        high_watermark.min(Offset(mark.tiered_end - 1))
    } else {
        high_watermark
    }
}

/// Whether a log continues uploaded records that end at `end`, with a batch of `epoch`. `own` is the log's epoch before
/// `end`, or its first one if it starts later. Two logs with the same epoch at one offset are equal up to there.
#[must_use]
pub fn continues(log: &Range<Offset>, own: Option<LeaderEpoch>, end: Offset, epoch: LeaderEpoch) -> bool {
    if log.start >= end {
        own.is_none_or(|first| first >= epoch)
    } else {
        log.end >= end && own.unwrap_or(LeaderEpoch::NONE) == epoch
    }
}

/// Whether an elected replica may lead with its log (TIER-2). `own` is as in [`continues`].
#[must_use]
pub fn may_lead(mark: &TierMark, log: &Range<Offset>, own: Option<LeaderEpoch>) -> bool {
    if bugs::is_planted(bugs::Bug::TierLeadsWithoutPrefix) {
        return !mark.is_restoring;
    }
    let (end, epoch) = (Offset(mark.tiered_end), LeaderEpoch(mark.tiered_epoch));
    !mark.is_restoring && (!mark.has_remote() || continues(log, own, end, epoch))
}

/// The offset at which a follower starts anew, if the leader's local log starts at `local_start`.
#[must_use]
pub fn restart_offset(mark: &TierMark, local_start: Offset) -> Offset {
    if mark.has_remote() {
        local_start.max(Offset(mark.tiered_end))
    } else {
        local_start
    }
}

/// Whether a follower that ends at `end`, with a batch of `last_epoch`, must start anew at [`restart_offset`].
///
/// An empty follower skips what the bucket has. Another one must share a record with the leader's log or with the mark.
/// Otherwise it could keep records below the leader's local start that were never committed.
#[must_use]
pub fn must_restart(mark: &TierMark, local_start: Offset, end: Offset, last_epoch: LeaderEpoch) -> bool {
    if !mark.has_remote() {
        false
    } else if last_epoch == LeaderEpoch::NONE {
        end < restart_offset(mark, local_start)
    } else {
        end <= local_start && (end.0, last_epoch.0) != (mark.tiered_end, mark.tiered_epoch)
    }
}

/// The mark after the records below `start` are deleted (TIER-3).
#[must_use]
pub fn starting_at(mark: &TierMark, start: Offset) -> TierMark {
    let mut new = mark.clone();
    new.start_offset = start.0.max(mark.start_offset);
    if new.start_offset >= new.end_offset {
        (new.manifest, new.end_offset, new.size_bytes) = (String::new(), new.start_offset, 0);
    }
    new
}

/// The first offset of `committed` at which a log has another leader epoch than the bucket. Both lists hold the start
/// offsets of epochs, ascending. The bucket has the offsets of `committed`, or has deleted the first of them.
#[must_use]
pub fn divergence(
    own: &[(Offset, LeaderEpoch)],
    uploaded: &[(Offset, LeaderEpoch)],
    committed: &Range<Offset>,
) -> Option<Offset> {
    let at = |epochs: &[(Offset, LeaderEpoch)], offset: Offset| {
        epochs
            .iter()
            .rfind(|(start, _)| *start <= offset)
            .map(|(_, epoch)| *epoch)
    };
    let changes = own.iter().chain(uploaded).map(|(start, _)| committed.start.max(*start));
    let differs = |offset: &Offset| at(uploaded, *offset).is_some_and(|epoch| at(own, *offset) != Some(epoch));
    changes.filter(|offset| *offset < committed.end).filter(differs).min()
}
