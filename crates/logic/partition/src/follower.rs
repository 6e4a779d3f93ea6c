//! The follower's state, and the pushes that it accepts. A push carries new batches and the high watermark from the
//! leader. A replication session starts with the follower's request to replicate, and lasts at most one leader epoch.
//!
//! - FOL-3: a push must carry the id of the current replication session. So the follower never writes a batch from an
//!   earlier leader epoch or an earlier session.
//! - FOL-4: a push must start at the follower's log end offset.

use thiserror::Error;
use types::{BrokerId, FollowId, LeaderEpoch, Offset};

/// The state of a replica that isn't the leader.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FollowerState {
    /// The leader epoch from the partition's latest metadata.
    pub leader_epoch: LeaderEpoch,
    /// The leader; `None` while the partition has none.
    pub leader: Option<BrokerId>,
    /// The id of the current replication session with the leader. `None` between sessions.
    pub follow: Option<FollowId>,
    /// The leader's high watermark, capped at this replica's log end offset.
    pub high_watermark: Offset,
}

/// Why a follower refuses batches that the leader has pushed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum PushRefusal {
    /// The batches belong to a replication session other than the current one.
    #[error("the batches from the leader don't belong to this follower's current replication session")]
    OtherFollow,
    /// A batch doesn't start at the log end offset. The follower must ask the leader for a new replication session.
    #[error("a batch from the leader starts at offset {at}, but this follower's log ends at offset {log_end}")]
    Gap {
        /// Base offset of the batch.
        at: Offset,
        /// The log end offset before that batch.
        log_end: Offset,
    },
}

impl FollowerState {
    /// A follower that hasn't started to replicate yet.
    #[must_use]
    pub fn new(leader_epoch: LeaderEpoch, leader: Option<BrokerId>, high_watermark: Offset) -> Self {
        Self {
            leader_epoch,
            leader,
            follow: None,
            high_watermark,
        }
    }

    /// Checks that batches from the leader belong to the current replication session (FOL-3) and start at the log end
    /// offset (FOL-4).
    ///
    /// # Errors
    /// See [`PushRefusal`].
    pub fn check_push(&self, follow: FollowId, base_offset: Offset, log_end: Offset) -> Result<(), PushRefusal> {
        self.check_follow(follow)?;
        if base_offset == log_end {
            Ok(())
        } else {
            Err(PushRefusal::Gap {
                at: base_offset,
                log_end,
            })
        }
    }

    /// Checks that a message from the leader belongs to the current replication session (FOL-3).
    ///
    /// # Errors
    /// The message carries the id of a different session.
    pub fn check_follow(&self, follow: FollowId) -> Result<(), PushRefusal> {
        if self.follow == Some(follow) {
            Ok(())
        } else {
            Err(PushRefusal::OtherFollow)
        }
    }

    /// Applies the leader's high watermark, capped at the log end offset. Returns whether this follower's high
    /// watermark advanced.
    pub fn on_high_watermark(&mut self, leader: Offset, log_end: Offset) -> bool {
        let reached = leader.min(log_end);
        let rises = reached > self.high_watermark;
        if rises {
            self.high_watermark = reached;
        }
        rises
    }

    /// Caps the high watermark at the new log end offset after a truncation.
    pub fn on_truncated(&mut self, log_end: Offset) {
        self.high_watermark = self.high_watermark.min(log_end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_current_follow_at_the_log_end_counts() {
        let mut follower = FollowerState::new(LeaderEpoch(3), Some(BrokerId(1)), Offset(4));
        assert_eq!(
            follower.check_push(FollowId(7), Offset(5), Offset(5)),
            Err(PushRefusal::OtherFollow)
        );
        follower.follow = Some(FollowId(7));
        assert_eq!(follower.check_push(FollowId(7), Offset(5), Offset(5)), Ok(()));
        assert!(matches!(
            follower.check_push(FollowId(7), Offset(6), Offset(5)),
            Err(PushRefusal::Gap { .. })
        ));
        assert!(!follower.on_high_watermark(Offset(2), Offset(5)));
        assert!(follower.on_high_watermark(Offset(9), Offset(5)));
        assert_eq!(follower.high_watermark, Offset(5));
    }
}
