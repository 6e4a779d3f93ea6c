//! What a replica knows of the bucket, and what its leader has to upload. The rules are in `tier::replica`.
//!
//! The log's own start offset is the *local* start. Clients and followers get [`State::log_start`].

use std::ops::Range;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use metadata::proto::{Rewrites, TierMark};
use partition::FollowRequest;
use partition::producer_state::encode_snapshot;
use storage::{Log, LogError, Retention};
use tier::proto::Aborted;
use tier::replica::{continues, must_restart, restart_offset};
use types::{LeaderEpoch, Offset, TimestampMs};

use super::partition::{Partition, Role, State};
use super::{MirrorCut, PointHold};

/// The copy ends a piece inside the active segment at this size, or at its age. Until then only journals have the records,
/// and a restore must download them.
const PIECE_BYTES: u64 = 128 << 20;

/// A replica's part in the bucket.
#[derive(Debug, Default)]
pub(super) struct TierState {
    pub(super) mark: Option<Arc<TierMark>>,
    /// The start of the mark that has ended the tier. The local log may not have followed yet.
    pub(super) deleted_below: Offset,
    /// The start that the leader of this epoch has to give the mark.
    pub(super) wanted_start: Option<(LeaderEpoch, Offset)>,
    /// This replica is elected in this epoch, but can't lead with its log.
    pub(super) awaited: Option<LeaderEpoch>,
    /// A recovery has changed the log, and the change may not survive a power cut yet.
    pub(super) is_unsettled: bool,
    pub(super) lag_bytes: u64,
    /// The hold of the running round, if there is one.
    pub(super) hold: Weak<PointHold>,
    /// When the leader first saw stable records above the mark's end.
    waiting_since: Option<TimestampMs>,
}

/// Records that a client may read, and that only the bucket has.
#[derive(Debug, Clone)]
pub struct RemoteRead {
    /// The partition's mark.
    pub mark: Arc<TierMark>,
    /// From the fetch offset to the tiered end, or to the last offset that the client may see.
    pub offsets: Range<Offset>,
}

/// A replica's log beside its mark, at one moment.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct TierStatus {
    /// The newest mark that the replica has applied.
    pub mark: Option<Arc<TierMark>>,
    /// The leader epoch, if this replica leads.
    pub leader_epoch: Option<LeaderEpoch>,
    /// Whether replicas may lack records that the bucket has.
    pub has_remote: bool,
    /// Whether the log start offset rises through the mark (TIER-3).
    pub is_tiered: bool,
    /// Whether replicas may drop the records of new pieces.
    pub tiers_uploads: bool,
    /// Whether the mark has a manifest, and this log goes on where that ends.
    pub continues_mark: bool,
    /// The first offset anywhere.
    pub log_start: Offset,
    /// The first offset of the local log.
    pub local_start: Offset,
    /// The offsets between the tiered end and the local log, if there are any.
    pub gap: Option<Range<Offset>>,
    /// Last stable offset.
    pub last_stable_offset: Offset,
    /// High watermark.
    pub high_watermark: Offset,
    /// Compaction has removed tombstones and markers only below this offset.
    pub removal_horizon: Offset,
    /// What the log has removed from its segments.
    pub rewrites: Rewrites,
    /// The size of the local log.
    pub local_bytes: u64,
    /// An estimate of the local bytes that no piece has.
    pub pending_bytes: u64,
}

impl TierStatus {
    /// Whether the mark's pieces may have records that the log has removed.
    #[must_use]
    pub fn is_copy_outdated(&self) -> bool {
        self.mark
            .as_ref()
            .is_some_and(|mark| mark.is_outdated_by(self.rewrites))
    }
}

impl Partition {
    /// The log beside its mark.
    #[must_use]
    pub fn tier_status(&self) -> TierStatus {
        let state = self.lock();
        let view = state.view();
        TierStatus {
            mark: state.tier.mark.clone(),
            leader_epoch: matches!(state.role, Role::Leader(_)).then_some(view.leader_epoch),
            has_remote: state.remote().is_some(),
            is_tiered: state.is_tiered(),
            tiers_uploads: state.tiers_uploads(),
            continues_mark: state.uploaded_end().is_some(),
            log_start: view.log_start_offset,
            local_start: state.log.log_start_offset(),
            gap: state.gap(),
            last_stable_offset: view.last_stable_offset,
            high_watermark: view.high_watermark,
            removal_horizon: state.log.removal_horizon(),
            rewrites: self.rewrites(&state),
            local_bytes: state.log.size_bytes(),
            pending_bytes: state.log.bytes_from(state.first_pending()),
        }
    }

    /// Whether the log continues uploaded records that end at `end`, with a batch of `epoch`.
    #[must_use]
    pub fn continues(&self, end: Offset, epoch: LeaderEpoch) -> bool {
        self.lock().continues(end, epoch)
    }

    /// The leader epoch of the record before `end`, if that is a local record or the last tiered one.
    #[must_use]
    pub fn epoch_before(&self, end: Offset) -> Option<LeaderEpoch> {
        let state = self.lock();
        if end > state.log.log_start_offset() {
            return state.log.epoch_at(end.plus(-1));
        }
        let mark = state.remote().filter(|mark| mark.tiered_end == end.0);
        mark.map(|mark| LeaderEpoch(mark.tiered_epoch))
    }

    /// On the leader: the first offset that every replica has on its disk. `None` while one of them doesn't follow.
    #[must_use]
    pub fn shared_local_start(&self) -> Option<Offset> {
        let (image, state) = (self.shared.image.load(), self.lock());
        let mut others = image
            .partition(self.id)?
            .replicas
            .iter()
            .filter(|id| **id != self.shared.local);
        others.try_fold(state.log.log_start_offset(), |start, id| {
            Some(start.max(state.log_start_of(*id)?))
        })
    }

    /// The end offsets of the closed segments.
    #[must_use]
    pub fn segment_ends(&self) -> Vec<Offset> {
        self.lock().segment_ends().collect()
    }

    /// The offset up to which the leader has to upload now, if anything is due. Blocks on the disk.
    ///
    /// # Errors
    /// A disk error.
    pub fn due_upload(&self) -> Result<Option<Offset>, LogError> {
        let (now, settings) = (self.shared.steady.now(), self.settings().tier);
        let lag = Retention {
            ms: settings.copy_lag_ms,
            grace_ms: None,
            bytes: settings.copy_lag_bytes,
        };
        let has_lag = !self.shared.copies && lag != Retention::default() && lag.ms != Some(0) && lag.bytes != Some(0);
        let old_enough = if has_lag {
            self.expired_end(lag)?
        } else {
            Offset(i64::MAX)
        };
        let mut state = self.lock();
        let (from, stable) = (state.first_pending(), state.view().last_stable_offset);
        let mut end = state
            .segment_ends()
            .take_while(|end| *end <= stable.min(old_enough))
            .last();
        if self.shared.copies && from < stable {
            let since = *state.tier.waiting_since.get_or_insert(now);
            let open = end.map_or(from, |end| end.max(from))..stable;
            // No journal can pass a gap, so the points may be incomplete until a piece has.
            let is_at_gap = state.gap().is_some_and(|gap| gap.contains(&from));
            // A follower may have rolled later than this log, and compacts only what the pieces have.
            let longest_ms = i64::try_from(tier::PIECE_AGE.as_millis()).unwrap_or(i64::MAX);
            let age_ms = state
                .settings
                .log
                .compaction_deadline_ms()
                .map_or(longest_ms, |lag| lag.min(longest_ms));
            if is_at_gap || now.since(since) >= age_ms || state.bytes_in(open) >= PIECE_BYTES {
                end = Some(stable);
            }
        }
        let end = end.filter(|end| *end > from && (self.shared.copies || state.tiers_uploads()));
        state.tier.lag_bytes = end.map_or(0, |end| state.bytes_in(from..end));
        Ok(end)
    }

    /// The aborted transactions that overlap a piece, and the producer states at its end. `None` if the log no longer
    /// knows them.
    #[must_use]
    pub fn piece_facts(&self, epoch: LeaderEpoch, offsets: Range<Offset>) -> Option<(Vec<Aborted>, Bytes)> {
        let state = self.lock();
        let view = state.view();
        view.check_leader(Some(epoch)).ok()?;
        let is_known = offsets.end <= view.last_stable_offset
            && state.log.log_start_offset() <= offsets.start.max(view.log_start_offset);
        let aborted = state.log.aborted_transactions(offsets.start, offsets.end);
        let aborted = aborted.iter().map(|aborted| Aborted {
            producer_id: aborted.producer_id.0,
            first_offset: aborted.first_offset.0,
            last_offset: aborted.last_offset.0,
        });
        let producers = is_known.then(|| state.log.producers().clone())?;
        let aborted = aborted.collect();
        drop(state);
        Some((aborted, encode_snapshot(&producers.before(offsets.end)).into()))
    }

    /// Compaction stays below this offset, so that the copy misses no tombstone. It waits altogether while there are
    /// tiered records, because it couldn't remove those. A leader also waits until the copy has followed its last pass, because
    /// each pass would make that upload begin again.
    pub(super) fn cleanable_end(&self, state: &State) -> Offset {
        if state.remote().is_some() {
            Offset::ZERO
        } else if self.shared.copies && self.shared.image.load().bucket().is_some() {
            let is_leader = matches!(state.role, Role::Leader(_));
            let mark = state.tier.mark.as_ref();
            mark.filter(|mark| !(is_leader && mark.is_outdated_by(self.rewrites(state))))
                .map_or(Offset::ZERO, |mark| Offset(mark.end_offset))
        } else {
            Offset(i64::MAX)
        }
    }
}

impl State {
    /// The mark, if replicas may lack records that the bucket has.
    pub(super) fn remote(&self) -> Option<&Arc<TierMark>> {
        self.tier.mark.as_ref().filter(|mark| mark.has_remote())
    }

    /// The offsets between the tiered end and the local log. A leader has lost them. A follower may only have an old mark.
    pub(super) fn gap(&self) -> Option<Range<Offset>> {
        Some(Offset(self.remote()?.tiered_end)..self.log.log_start_offset()).filter(|gap| !gap.is_empty())
    }

    /// Whether records are missing below the local log, or among the tiered pieces.
    pub(super) fn has_any_gap(&self) -> bool {
        self.gap().is_some() || self.remote().is_some_and(|mark| mark.gap_end > mark.start_offset)
    }

    /// The first offset anywhere (TIER-3).
    pub(super) fn log_start(&self) -> Offset {
        if bugs::is_planted(bugs::Bug::TierStartsLocally) {
            return self.log.log_start_offset();
        }
        match self.remote() {
            Some(mark) => Offset(mark.start_offset),
            None => self.log.log_start_offset().max(self.tier.deleted_below),
        }
    }

    /// Whether the log start offset rises through the mark, and not by each replica's retention.
    pub(super) fn is_tiered(&self) -> bool {
        self.remote().is_some() || (self.settings.tier.enabled && !self.is_mirrored())
    }

    /// A mirror may have to truncate committed records, so they stay local until its stop.
    pub(super) fn tiers_uploads(&self) -> bool {
        let settings = &self.settings;
        settings.tier.enabled && !settings.tier.copy_disabled && !settings.compacted && !self.is_mirrored()
    }

    /// Takes a mark, unless a newer one was applied.
    pub(super) fn apply_mark(&mut self, mark: Option<&Arc<TierMark>>) {
        let old = self.tier.mark.as_ref();
        let Some(new) = mark.filter(|new| old.is_none_or(|old| new.version > old.version)) else {
            return;
        };
        if old.is_none_or(|old| old.end_offset != new.end_offset) {
            self.tier.waiting_since = None;
        }
        if self.remote().is_some() {
            self.tier.deleted_below = Offset(new.start_offset).min(self.high_watermark());
        }
        self.tier.mark = Some(Arc::clone(new));
    }

    /// The offset at which this leader's followers start anew.
    pub(super) fn restart_offset(&self) -> Offset {
        let local_start = self.log.log_start_offset();
        self.remote()
            .map_or(local_start, |mark| restart_offset(mark, local_start))
    }

    /// Whether the follower must start anew because of the tier.
    pub(super) fn restarts_follower(&self, request: &FollowRequest) -> bool {
        self.remote()
            .is_some_and(|mark| must_restart(mark, self.log.log_start_offset(), request.offset, request.last_epoch))
    }

    /// Whether a mirror may cut the log now. A restart first deletes the tiered records. A truncation can't reach them.
    pub(super) fn tier_allows(&mut self, epoch: LeaderEpoch, cut: MirrorCut) -> bool {
        let Some(end) = self.remote().map(|mark| Offset(mark.tiered_end)) else {
            return true;
        };
        match cut {
            MirrorCut::Truncate(offset) => offset >= end,
            MirrorCut::Restart(_) => {
                self.tier.wanted_start = Some((epoch, end));
                false
            }
        }
    }

    pub(super) fn segment_ends(&self) -> impl Iterator<Item = Offset> {
        self.log.segments().skip(1).map(|next| next.base_offset)
    }

    pub(super) fn local_offsets(&self) -> Range<Offset> {
        self.log.log_start_offset()..self.log.log_end_offset()
    }

    /// The epoch before `end`, or the first one of a log that starts later.
    pub(super) fn epoch_beside(&self, end: Offset) -> Option<LeaderEpoch> {
        self.log.epoch_at(end.plus(-1).max(self.log.log_start_offset()))
    }

    fn continues(&self, end: Offset, epoch: LeaderEpoch) -> bool {
        continues(&self.local_offsets(), self.epoch_beside(end), end, epoch)
    }

    /// The mark's end, if its pieces and this log together have every record, tombstone and marker.
    fn uploaded_end(&self) -> Option<Offset> {
        let mark = self.tier.mark.as_ref().filter(|mark| !mark.manifest.is_empty())?;
        let end = Offset(mark.end_offset);
        let is_equal = self.continues(end, LeaderEpoch(mark.last_epoch));
        let is_whole = if mark.has_remote() {
            is_equal || mark.tiered_end == mark.end_offset
        } else {
            is_equal && end > self.log_start() && self.log.removal_horizon().0 <= end.0.max(mark.removal_horizon)
        };
        is_whole.then_some(end)
    }

    /// The first offset that has to be uploaded.
    fn first_pending(&self) -> Offset {
        self.uploaded_end().unwrap_or_else(|| self.restart_offset())
    }

    fn bytes_in(&self, offsets: Range<Offset>) -> u64 {
        self.log
            .bytes_from(offsets.start)
            .saturating_sub(self.log.bytes_from(offsets.end))
    }
}

/// The producer states for a log that starts at `offset`, as in a `.snapshot` file.
pub(super) fn producers_before(log: &Log, offset: Offset) -> Bytes {
    encode_snapshot(&log.producers().before(offset)).into()
}

#[cfg(test)]
#[path = "tiered_tests.rs"]
mod tests;
