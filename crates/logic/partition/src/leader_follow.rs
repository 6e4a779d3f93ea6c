//! The leader's answers to follow requests.
//!
//! Usually a leader epoch has one writer, so equal epochs prove equal batches. A mirror's batches keep the source's epochs, and
//! two leaders can store different ones at the same offsets: the source may be compacted between their fetches. Three rules
//! keep the replicas of a mirror equal:
//!
//! - A follower that this leader hasn't accepted yet keeps nothing beyond the start of the leadership. Those records came from
//!   an earlier leader, and weren't committed.
//! - FOL-6: the leader appends nothing until it has accepted every member of the ISR. It appends nothing below the min ISR
//!   either, which is when an ELR exists. So of two replicas that can be elected, one log always continues the other.
//! - FOL-7: any other follower may have missed a leadership, and keeps nothing beyond its own high watermark. No clean election
//!   relies on its records, and it joins the ISR only after it has fetched them again.
//!
//! An election outside the ISR and the ELR can still choose a replica that has missed a leadership. Its uncommitted batches may
//! then be less compacted than those that the followers have committed at the same offsets.

use types::{BrokerEpoch, BrokerId, EpochEnd, FollowId, LeaderEpoch, Offset, TimestampMs};

use super::{LeaderEffects, LeaderState};
use crate::AdmissionRefusal;
use crate::epoch_check::check_epoch;
use crate::follow::{EpochLookup, FollowAnswer, FollowRefusal, FollowRequest, reconcile};

impl LeaderState {
    /// Notes that the partition is or was mirrored. Call it before the first follow request.
    pub fn lead_mirror(&mut self) {
        self.is_mirror = true;
    }

    /// The number of ISR members whose log this leader of a mirror hasn't accepted yet.
    #[must_use]
    pub fn unmatched_members(&self) -> usize {
        if !self.is_mirror {
            return 0;
        }
        let members = self.remotes().filter(|(id, _)| self.isr.counts(*id));
        members.filter(|(_, remote)| !remote.has_matched).count()
    }

    /// Checks that a mirror may append the source's batches (FOL-6).
    ///
    /// # Errors
    /// The ISR is too small, or one of its members hasn't compared its log with the leader's.
    pub fn admit_mirrored(&self) -> Result<(), AdmissionRefusal> {
        let members = self.isr.committed().len();
        let isr = members.saturating_sub(self.unmatched_members());
        let min = members.max(self.effective_min_isr());
        if isr < min {
            return Err(AdmissionRefusal::NotEnoughReplicas { isr, min });
        }
        Ok(())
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
        // The follower may have another disk now.
        remote.log_start = Offset::ZERO;
        let mut answer = reconcile(log, request);
        let shared_end = request.doubtful_from.unwrap_or(request.offset).min(self.epoch_start);
        let has_foreign_end = self.is_mirror
            && !remote.has_matched
            && request.last_epoch != LeaderEpoch::NONE
            && request.offset > shared_end;
        if has_foreign_end && matches!(answer, FollowAnswer::Append(_)) {
            answer = FollowAnswer::Truncate(EpochEnd {
                epoch: request.last_epoch,
                end_offset: shared_end,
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

#[cfg(test)]
#[path = "leader_follow_tests.rs"]
mod tests;
