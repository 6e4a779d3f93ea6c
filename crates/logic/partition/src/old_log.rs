//! Decides whether a follower's log is too old to be completed, although its leader epochs agree with the leader's.
//!
//! Compaction removes tombstones and transaction markers after `delete.retention.ms`. A log's *removal horizon* is the
//! offset after the highest one that it lacks.
//!
//! ```text
//!   leader     | k=1 removed ......... | tombstone of k removed | ........ |
//!   follower   | k=1 ........ |                                 ^ the leader's removal horizon
//! ```
//!
//! - OLD-1: a follower that ends below the leader's removal horizon starts anew. It would never get the removed
//!   tombstones and markers, so it would keep deleted keys and aborted records. While the leader's ISR still has such a
//!   follower, it gets no records.
//! - OLD-2: a follower that copies from the log start takes over the leader's removal horizon. The leader had already
//!   removed the records that those tombstones and markers hid. So the follower can interrupt its copy, and continue
//!   with any leader whose horizon isn't higher.
//! - OLD-3: an empty follower that starts above the leader's log start offset starts anew. No leader epoch shows that
//!   it has deleted the same records as the leader has there. As a leader it would delete them on all replicas.

use types::{LeaderEpoch, Offset};

use crate::follow::FollowRequest;

/// The leader's offsets that decide whether a follower's log is too old.
#[derive(Debug, Clone, Copy)]
pub struct LeaderOffsets {
    /// The log start offset.
    pub log_start: Offset,
    /// The removal horizon.
    pub removal_horizon: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
}

/// Whether a follower must start anew at the leader's log start offset (OLD-1, OLD-3). `horizon` is the
/// follower's removal horizon.
#[must_use]
pub fn is_too_old(request: &FollowRequest, horizon: Offset, leader: LeaderOffsets) -> bool {
    if request.last_epoch == LeaderEpoch::NONE {
        // A follower that has reached the high watermark may be in the ELR, so its log end offset must not go back.
        return leader.log_start < request.offset && request.offset < leader.high_watermark;
    }
    if bugs::is_planted(bugs::Bug::OldLogMissesTombstones) {
        return false;
    }
    horizon.max(request.offset) < leader.removal_horizon
}

/// A follower's removal horizon after a leader has accepted its log, which ends at `log_end` (OLD-2).
#[must_use]
pub fn inherited_horizon(own: Offset, log_end: Offset, leader: Offset) -> Offset {
    if log_end < leader {
        leader
    } else {
        // An earlier leader's horizon doesn't hold for the records that this leader will send.
        own.min(log_end)
    }
}

#[cfg(test)]
mod tests {
    use types::{BrokerEpoch, BrokerId, FollowId};

    use super::*;

    fn too_old(end: i64, last_epoch: i32, own: i64, leader: i64) -> bool {
        let request = FollowRequest {
            replica: BrokerId(2),
            broker_epoch: BrokerEpoch(1),
            follow_id: FollowId(1),
            leader_epoch: LeaderEpoch(4),
            offset: Offset(end),
            acknowledgeable_end: Offset(end),
            last_epoch: LeaderEpoch(last_epoch),
            doubtful_from: None,
        };
        let leader = LeaderOffsets {
            log_start: Offset(10),
            removal_horizon: Offset(leader),
            high_watermark: Offset(200),
        };
        is_too_old(&request, Offset(own), leader)
    }

    #[test]
    fn a_log_that_ends_before_a_removed_tombstone_is_too_old() {
        assert!(too_old(99, 1, 0, 100));
        assert!(!too_old(100, 1, 0, 100));
    }

    #[test]
    fn a_copy_continues_with_leaders_that_have_removed_no_more_than_its_sources() {
        assert!(!too_old(10, -1, 0, 100));
        let own = inherited_horizon(Offset(0), Offset(10), Offset(100));
        assert!(!too_old(50, 1, own.0, 100));
        assert!(too_old(50, 1, own.0, 101));
        // The next leader still has keys that the first one has deleted.
        for second in [0, 70] {
            assert!(!too_old(50, 1, own.0, second));
            let own = inherited_horizon(own, Offset(50), Offset(second));
            assert_eq!(own.0, second.max(50), "the log still lacks tombstones below 50");
            assert!(too_old(80, 1, own.0, 100));
        }
    }

    #[test]
    fn an_empty_log_must_not_skip_the_leaders_records() {
        assert!(too_old(150, -1, 0, 0));
        assert!(!too_old(200, -1, 0, 0));
    }
}
