//! Chooses a follower for a consumer to read from, when the leader is in another rack (KIP-392).

use std::collections::VecDeque;

use types::{BrokerId, Offset, TimestampMs};

use crate::leader::LeaderState;
use crate::visibility::ReadView;

/// Fetch offsets of consumers that the leader recently redirected to a follower.
///
/// If a consumer comes back with the same offset, the follower has refused the fetch, for example because retention
/// deleted that offset. The leader then serves the consumer itself. Otherwise the consumer would alternate between the
/// two brokers forever.
#[derive(Debug, Default)]
pub struct Redirects(VecDeque<(Offset, TimestampMs)>);

impl Redirects {
    const KEPT: usize = 32;
    const KEPT_MS: i64 = 30_000;

    /// Picks the follower to redirect a consumer to, or returns `None` if the consumer should read from the leader.
    ///
    /// The candidates are the in-sync followers that have replicated up to `fetch_offset` and for which `is_near`
    /// returns true. The candidate with the highest end offset is chosen. `is_near` says whether a broker is reachable
    /// for consumers and in the consumer's rack.
    pub fn nearest_replica(
        &mut self,
        leader: &LeaderState,
        view: &ReadView,
        fetch_offset: Offset,
        is_near: &dyn Fn(BrokerId) -> bool,
        now: TimestampMs,
    ) -> Option<BrokerId> {
        // Don't redirect a consumer whose offset is outside the log. The leader itself reports it as out of range.
        if !view.contains(fetch_offset) {
            return None;
        }
        let candidates = leader.remotes().filter(|(id, progress)| {
            progress.end.is_some_and(|end| end >= fetch_offset) && leader.isr().committed().contains(id) && is_near(*id)
        });
        let (nearest, _) = candidates.max_by_key(|(_, progress)| progress.end)?;
        self.may_redirect(fetch_offset, now).then_some(nearest)
    }

    /// Whether a consumer at this offset may be redirected. If so, the offset is stored, so that the leader itself
    /// serves the next fetch at the same offset.
    fn may_redirect(&mut self, fetch_offset: Offset, now: TimestampMs) -> bool {
        self.0.retain(|(_, at)| now.since(*at) < Self::KEPT_MS);
        let before = self.0.len();
        self.0.retain(|(offset, _)| *offset != fetch_offset);
        if self.0.len() < before {
            return false;
        }
        if self.0.len() == Self::KEPT {
            self.0.pop_front();
        }
        self.0.push_back((fetch_offset, now));
        true
    }
}

#[cfg(test)]
mod tests {
    use types::{BrokerEpoch, FollowId, LeaderEpoch, PartitionEpoch};

    use super::*;
    use crate::follow::tests::Epochs;
    use crate::{FollowAnswer, FollowRequest, LeadershipStart};

    const NOW: TimestampMs = TimestampMs(1_000);

    fn log() -> Epochs {
        Epochs {
            start: 3,
            end: 10,
            starts: vec![(1, 3)],
        }
    }

    /// Creates the state of broker 1 as the leader. The logs of followers 2, 3 and 4 end at offsets 6, 8 and 10.
    /// Follower 4 isn't in the ISR.
    fn leader() -> LeaderState {
        let start = LeadershipStart {
            local: BrokerId(1),
            local_epoch: BrokerEpoch(1),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(1),
            replicas: (1..=4).map(BrokerId).collect(),
            isr: (1..=3).map(BrokerId).collect(),
            log_end_offset: Offset(10),
            acknowledgeable_end: Offset(10),
            high_watermark: Offset(3),
            min_insync_replicas: crate::MinIsr::Set(1),
            lag_time_max_ms: 1_000,
        };
        let (mut leader, _) = LeaderState::new(start, NOW);
        for (replica, end) in [(2, 6), (3, 8), (4, 10)] {
            let request = FollowRequest {
                replica: BrokerId(replica),
                broker_epoch: BrokerEpoch(1),
                follow_id: FollowId(1),
                leader_epoch: LeaderEpoch(1),
                offset: Offset(end),
                acknowledgeable_end: Offset(end),
                last_epoch: LeaderEpoch(1),
                doubtful_from: None,
            };
            let (answer, _) = leader.on_follow(&request, &log(), &|_| None, NOW).unwrap();
            assert_eq!(answer, FollowAnswer::Append(Offset(end)));
        }
        leader
    }

    fn nearest(offset: i64, near: &[i32]) -> Option<i32> {
        let leader = leader();
        let view = ReadView::of_leader(&leader, &log());
        let is_near = |id: BrokerId| near.contains(&id.0);
        let nearest = Redirects::default().nearest_replica(&leader, &view, Offset(offset), &is_near, NOW);
        nearest.map(|id| id.0)
    }

    #[test]
    fn the_most_advanced_near_member_of_the_isr_is_preferred() {
        assert_eq!(nearest(5, &[2, 3, 4]), Some(3));
        assert_eq!(nearest(5, &[2, 4]), Some(2));
        assert_eq!(nearest(5, &[4]), None);
        assert_eq!(nearest(5, &[]), None);
    }

    #[test]
    fn a_follower_without_the_offset_is_not_preferred() {
        assert_eq!(nearest(6, &[2]), Some(2));
        assert_eq!(nearest(7, &[2]), None);
        assert_eq!(nearest(8, &[2, 3]), Some(3));
        assert_eq!(nearest(9, &[2, 3]), None);
    }

    #[test]
    fn the_leader_itself_refuses_an_offset_out_of_range() {
        assert_eq!(nearest(3, &[2]), Some(2));
        for outside in [0, 2, 11, i64::MAX] {
            assert_eq!(nearest(outside, &[2, 3]), None);
        }
    }

    #[test]
    fn a_consumer_that_returns_with_the_same_offset_is_served_by_the_leader_once() {
        let mut redirects = Redirects::default();
        assert!(redirects.may_redirect(Offset(5), NOW));
        assert!(!redirects.may_redirect(Offset(5), NOW));
        assert!(redirects.may_redirect(Offset(5), NOW));
        assert!(redirects.may_redirect(Offset(6), NOW));
        assert!(redirects.may_redirect(Offset(6), TimestampMs(32_000)));
        for offset in 0..100 {
            assert!(redirects.may_redirect(Offset(100 + offset), NOW));
        }
        assert!(redirects.0.len() <= Redirects::KEPT);
    }
}
