//! How a leader that keeps running gives way to another voter.
//!
//! openraft's own transfer can't be taken back: if the successor fails, the leader never writes again. So the leader
//! only falls silent. It leads on if no other voter is elected meanwhile.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::Instant as _;
use tokio::time::timeout;
use types::BrokerId;

use super::codec::{log_id_to, vote_to};
use super::election_timer::silence_timeout;
use super::node::Node;
use super::proto;
use super::proto::raft_request::Call;

/// A leader falls silent after this many heartbeats without a lease. They may arrive too late to count, and still
/// keep the other voters from an election.
const UNANSWERED_BEATS: u32 = 10;

impl Node {
    /// Asks `successor` to stand for election. Returns whether this node's term has ended.
    pub(super) async fn hand_over(&self, successor: BrokerId) -> bool {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        let mut voters = membership
            .voter_ids()
            .filter_map(|id| Some((id, membership.get_node(&id)?)));
        let found = voters.find(|(id, voter)| voter.node_id == successor && self.has_live_link(*id));
        let Some((to, voter)) = found.filter(|_| metrics.state.is_leader()) else {
            return false;
        };
        // The successor doesn't wait for the lease, so this node stops acting first.
        self.is_handing_over.store(true, Ordering::Release);
        self.leadership.send_modify(|leadership| leadership.active = false);
        let call = Call::TransferLeader(proto::TransferLeaderRequest {
            from_leader: Some(vote_to(&metrics.vote)),
            last_log_id: self.log.last_log_id().as_ref().map(log_id_to),
            to,
            by_leader: true,
        });
        let address = self.wire.address_of(voter);
        let _ = self.wire.call(&address, to, call, self.config.election_max).await;
        // A node with a closed port learns of the new term only from the reply to its own call.
        let mut leadership = self.leadership.subscribe();
        let mut has_ended = false;
        for wait in [
            self.config.heartbeat,
            self.config.election_max * 3,
            self.config.election_min,
        ] {
            let ended = leadership.wait_for(|now| now.term != metrics.current_term);
            has_ended = timeout(wait, ended).await.is_ok();
            let _ = self.raft.trigger().heartbeat().await;
        }
        self.is_handing_over.store(false, Ordering::Release);
        has_ended
    }

    /// Whether a leader without a lease is silent now. It alternates between heartbeats and a silence that outlasts
    /// the other voters' timeout.
    fn leaves_room(&self) -> bool {
        let metrics = self.metrics();
        let unanswered = match (metrics.last_quorum_acked, self.log.times().last_vote()) {
            (Some(at), _) => self
                .config
                .delays
                .awake(at.elapsed())
                .saturating_sub(self.config.election_max),
            // The followers of a new leader answer only when they have written their votes.
            (None, Some(vote)) => vote.ended.elapsed().saturating_sub(vote.expected_of_others() * 2),
            (None, None) => return false,
        };
        let slack = self.quorum_slack(&metrics);
        let beating = self.config.heartbeat * UNANSWERED_BEATS + slack;
        let silent = silence_timeout(&self.config, 1.0) + self.config.election_min + slack;
        unanswered.as_millis() % (beating + silent).as_millis() >= beating.as_millis()
    }

    /// Sends the leader's heartbeat, unless it is silent on purpose. Returns the pause until the next one.
    pub(super) async fn beat(&self) -> Duration {
        let has_lease = !self.undisputed_for().is_zero();
        if (has_lease || !self.leaves_room()) && !self.is_handing_over.load(Ordering::Acquire) {
            // An error means that Raft has stopped. The module `leadership` reports that.
            let _ = self.raft.trigger().heartbeat().await;
        }
        // A heartbeat waits for the reply to the last one, and its lease counts from this moment. With long round trips,
        // the waiting heartbeat is therefore replaced often.
        let answered = self.metrics().last_quorum_acked;
        if has_lease && answered.is_some_and(|at| at.elapsed() > self.config.patience()) {
            self.config.heartbeat / 5
        } else {
            self.config.heartbeat
        }
    }
}
