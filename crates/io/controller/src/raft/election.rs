//! Fast election: replaces a dead leader without waiting for the election timeout or the leader's lease. The lease is
//! the time after a heartbeat in which a follower refuses to vote for another candidate.
//!
//! A follower connects to the leader's port when a heartbeat is missing or the leader's connections have closed. If the
//! connection is refused, the leader's process is dead. If the port accepts, the follower asks the process whether it
//! is still the leader, because it may have restarted.
//!
//! If the leader is gone, the follower asks the remaining voters to stand for election. It asks them in the order of
//! their ids, and includes itself. A voter refuses if its log is behind the follower's, or if it considers the leader
//! alive. The first voter that agrees uses openraft's leadership transfer, which ignores the old leader's lease.
//!
//! If the leader doesn't seem dead yet, the follower keeps probing the port briefly, because a killed process closes
//! its connections before its listener. After that the ordinary election timeout applies. The fast election only starts
//! an election, so Raft's safety rules still hold.

use std::sync::Arc;
use std::time::Duration;

use openraft::raft::TransferLeaderRequest;
use rpc::DialOutcome;
use tokio::time::Instant;
use types::Backoff;

use super::codec::{log_id_to, vote_to};
use super::node::Node;
use super::proto;
use super::proto::raft_request::Call;
use super::proto::raft_response::Reply;
use super::type_config::{LogId, Member, Vote, has_voter};

/// Resolution of the async runtime's timers.
const TIMER_STEP: Duration = Duration::from_millis(1);
/// Pause before the second attempt to connect to a silent leader. It doubles after each attempt.
const REDIAL: Duration = Duration::from_millis(2);
/// How long a follower keeps trying to connect to a silent leader.
const REDIAL_FOR: Duration = Duration::from_millis(100);

/// Watches the leader until the node stops. If this node is the leader, this task sends the heartbeats.
pub(super) async fn watch_leader(node: Arc<Node>) {
    let mut leadership = node.leadership.subscribe();
    let started = Instant::now();
    let patience = node.config.patience();
    let mut pause = patience;
    let mut hears_leader = false;
    loop {
        tokio::select! {
            biased;
            () = node.stopped() => return,
            changed = leadership.changed() => if changed.is_err() {
                return;
            },
            // Each contact with the leader restarts the wait, so the timer doesn't fire while heartbeats arrive.
            () = node.wire.peers.next_contact(), if hears_leader => {}
            () = tokio::time::sleep(pause) => {}
        }
        hears_leader = false;
        let Some((leader, member)) = node.leader() else {
            pause = patience;
            continue;
        };
        if leader == node.raft_id() {
            pause = node.beat().await;
            continue;
        }
        let silence = node.wire.peers.silence(leader).unwrap_or_else(|| started.elapsed());
        if let Some(left) = patience.checked_sub(silence) {
            hears_leader = true;
            pause = left + TIMER_STEP;
            continue;
        }
        if node.is_voter() {
            node.suspect(leader, &member).await;
        }
        // Wait before checking again, so that the election has time to finish.
        pause = patience;
    }
}

impl Node {
    pub(super) fn is_voter(&self) -> bool {
        has_voter(self.metrics().membership_config.membership(), self.raft_id())
    }

    /// Checks at once whether the leader's port refuses connections. It is called when the leader's connections have
    /// closed.
    pub(super) async fn suspect_leader(&self) {
        if let Some((leader, member)) = self.leader().filter(|(leader, _)| *leader != self.raft_id())
            && self.is_voter()
        {
            self.suspect(leader, &member).await;
        }
    }

    async fn suspect(&self, leader: u64, member: &Member) {
        let vote = self.metrics().vote;
        // The metrics show the old leader until the new vote is written.
        if vote.leader_id.voted_for != leader || !vote.committed || self.log.times().is_writing_vote() {
            return;
        }
        let Some(why) = self.why_dead(leader, member, vote).await else {
            return;
        };
        tracing::info!(controller = %member, reason = why, "lost the active controller, starting an election");
        self.elect_survivor(leader, vote).await;
    }

    /// Probes the port of the leader elected in `vote`, for up to `REDIAL_FOR`. Returns the reason why the leader is
    /// considered dead. Returns `None` if the leader may be alive, or if this node's vote has changed meanwhile.
    async fn why_dead(&self, leader: u64, member: &Member, vote: Vote) -> Option<&'static str> {
        let address = self.wire.address_of(member);
        // The leader has announced another address, so a refused connection at the old port proves nothing (RAFT-10).
        if self.wire.peers.has_left(leader, &address) {
            return None;
        }
        let (until, mut backoff) = (Instant::now() + REDIAL_FOR, Backoff::new(REDIAL, REDIAL_FOR));
        loop {
            let gone = match self.wire.transport.dial(&address).await {
                DialOutcome::Refused => Some("its port refuses connections"),
                DialOutcome::Accepted if self.was_restarted(leader, member).await => {
                    Some("the process at its address no longer leads")
                }
                DialOutcome::Accepted | DialOutcome::Silent => None,
            };
            if self.metrics().vote != vote {
                return None;
            }
            let pause = backoff.next_pause();
            if gone.is_some() || Instant::now() + pause > until {
                return gone;
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Whether the leader was restarted: the process at its address says it doesn't lead, or has another directory id.
    async fn was_restarted(&self, leader: u64, member: &Member) -> bool {
        let address = self.wire.address_of(member);
        let question = Call::Identify(proto::IdentifyRequest {});
        match self.wire.call(&address, 0, question, self.config.election_min).await {
            Ok(Reply::Identify(answer)) => {
                let itself = |of: &Option<proto::Member>| of.as_ref().is_some_and(|of| of.raft_id == leader);
                !itself(&answer.member) || !itself(&answer.leader)
            }
            Ok(_) | Err(_) => false,
        }
    }

    /// Asks the voters, in the order of their ids, to stand for election, until one agrees. If this node comes first,
    /// it stands itself.
    async fn elect_survivor(&self, leader: u64, vote: Vote) {
        let metrics = self.metrics();
        let last_log_id = self.log.last_log_id();
        let voters: std::collections::BTreeSet<u64> = metrics.membership_config.voter_ids().collect();
        for voter in voters.into_iter().filter(|voter| *voter != leader) {
            if voter == self.raft_id() {
                self.stand(vote, last_log_id).await;
                return;
            }
            let Some(member) = metrics.membership_config.membership().get_node(&voter) else {
                continue;
            };
            let request = proto::TransferLeaderRequest {
                from_leader: Some(vote_to(&vote)),
                last_log_id: last_log_id.as_ref().map(log_id_to),
                to: voter,
                by_leader: false,
            };
            let deadline = self.config.election_min.max(Duration::from_millis(100)) + self.wire.slack(voter);
            let (address, call) = (self.wire.address_of(member), Call::TransferLeader(request));
            let asked = self.wire.call(&address, voter, call, deadline).await;
            if let Ok(Reply::TransferLeader(response)) = asked
                && response.accepted
            {
                return;
            }
        }
    }

    /// Handles another voter's request that this node stand for election. Refuses if this node considers the leader
    /// alive, or if this node's log is behind the requester's.
    pub(super) async fn stand_for(&self, vote: Vote, last_log_id: Option<LogId>, from: &Member) -> bool {
        let metrics = self.metrics();
        if metrics.vote.leader_id.term > vote.leader_id.term {
            // This node is already in a later term, so an election is under way or won. Agree, so that the requester
            // doesn't ask another voter.
            return true;
        }
        let leader = vote.leader_id.voted_for;
        let heard = self
            .wire
            .peers
            .silence(leader)
            .is_some_and(|silence| silence < self.config.heartbeat);
        if metrics.vote != vote || !self.is_voter() {
            return false;
        }
        let leader_may_live = match metrics.membership_config.get_node(&leader) {
            Some(member) if heard => self.why_dead(leader, member, vote).await.is_none(),
            _ => heard,
        };
        if leader_may_live {
            return self.metrics().vote.leader_id.term > vote.leader_id.term;
        }
        let own = self.log.last_log_id();
        if own < last_log_id {
            return false;
        }
        tracing::info!(requested_by = %from, "starting an election at another voter's request");
        self.stand(vote, own).await;
        true
    }

    /// Starts an election without waiting for the old leader's lease to expire. Does nothing if this node lost data
    /// when its disk was restored from a backup (RAFT-8).
    pub(super) async fn stand(&self, vote: Vote, last_log_id: Option<LogId>) {
        if !self.may_stand() {
            return;
        }
        let transfer = TransferLeaderRequest::new(vote, self.raft_id(), last_log_id);
        match self.raft.handle_transfer_leader(transfer).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::debug!(%error, "did not stand for election"),
            Err(error) => tracing::debug!(%error, "raft stopped"),
        }
    }
}
