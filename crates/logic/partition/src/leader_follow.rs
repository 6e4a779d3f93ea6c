//! The leader's answers to follow requests.
//!
//! Usually a leader epoch has one writer, so equal epochs prove equal batches. A mirror's batches keep the source's epochs, and
//! two leaders can store different ones at the same offsets: the source may be compacted between their fetches. So a follower
//! that this leader hasn't accepted yet keeps nothing beyond the start of the leadership. Those records came from an earlier
//! leader, and weren't committed. A follower that asks right after the election loses them in the same way.

use types::{BrokerEpoch, BrokerId, EpochEnd, FollowId, LeaderEpoch, TimestampMs};

use super::{LeaderEffects, LeaderState};
use crate::epoch_check::check_epoch;
use crate::follow::{EpochLookup, FollowAnswer, FollowRefusal, FollowRequest, reconcile};

impl LeaderState {
    /// Notes that this leader copies its batches from another cluster. Call it before the first follow request.
    pub fn lead_mirror(&mut self) {
        self.is_mirror = true;
    }

    /// Handles a follower's request to start replicating from this leader.
    ///
    /// # Errors
    /// The request has a different leader epoch, is older than one that was already answered, or doesn't come from a
    /// replica.
    pub fn on_follow(
        &mut self,
        request: &FollowRequest,
        log: &dyn EpochLookup,
        eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>,
        now: TimestampMs,
    ) -> Result<(FollowAnswer, LeaderEffects), FollowRefusal> {
        check_epoch(self.leader_epoch, Some(request.leader_epoch))?;
        let log_end = self.log_end;
        let Some(remote) = self.remotes.get_mut(&request.replica) else {
            return Err(FollowRefusal::NotReplica(request.replica));
        };
        if request.broker_epoch < remote.broker_epoch
            || (request.broker_epoch == remote.broker_epoch && remote.newest_follow > Some(request.follow_id))
        {
            return Err(FollowRefusal::Superseded(request.replica));
        }
        remote.broker_epoch = request.broker_epoch;
        remote.newest_follow = Some(request.follow_id);
        let mut answer = reconcile(log, request);
        let has_foreign_end = self.is_mirror
            && !remote.has_matched
            && request.last_epoch != LeaderEpoch::NONE
            && request.offset > self.epoch_start;
        if has_foreign_end && matches!(answer, FollowAnswer::Append(_)) {
            answer = FollowAnswer::Truncate(EpochEnd {
                epoch: request.last_epoch,
                end_offset: self.epoch_start,
            });
        }
        let FollowAnswer::Append(_) = answer else {
            // Ignore this follower's acknowledgements until its log is known to match the leader's (FOL-1).
            remote.follow = None;
            remote.end = None;
            return Ok((answer, LeaderEffects::default()));
        };
        remote.has_matched = self.is_mirror;
        remote.follow = Some(request.follow_id);
        remote.end = Some(request.acknowledgeable_end.min(request.offset));
        remote.note_progress(log_end, now);
        let mut effects = self.advance();
        effects.isr_proposal = self.propose_join(request.replica, eligible);
        Ok((answer, effects))
    }

    /// Ends a follower's replication session. Its later acknowledgements are ignored, and earlier ones stay valid.
    pub fn on_unfollow(&mut self, replica: BrokerId, follow_id: FollowId) {
        if let Some(remote) = self.remotes.get_mut(&replica)
            && remote.follow == Some(follow_id)
        {
            remote.follow = None;
        }
    }
}
