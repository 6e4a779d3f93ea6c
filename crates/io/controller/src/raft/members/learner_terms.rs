//! Lets a learner (a member that doesn't vote) catch up although its term is higher than the leader's (RAFT-9).
//!
//! A voter without contact to the others may vote in a term that never gets a leader. If that voter is removed from the
//! quorum meanwhile, it returns as a learner. It then refuses the leader's appends, because their term is lower than
//! its own.
//!
//! The learner must not forget its vote. An operator may make it a voter again, and it could then vote twice in one
//! term. Instead the leader adopts the learner's term and stands for election in the next term. The other voters vote
//! for the leader at once, as in a leadership transfer.
//!
//! A learner's response isn't trusted (ANSWER-1). So learners cause at most one election per [`ELECTION_INTERVAL`], and
//! each election raises the term by little more than [`MAX_TERMS_AHEAD`]. These limits keep a faulty learner from
//! driving the term to its maximum value.
//!
//! The leader first checks that a majority still accepts it as the leader, so a deposed leader can't disrupt the
//! quorum. If the leader crashes during these steps, an ordinary election follows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ReadPolicy;
use openraft::raft::VoteRequest;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::raft::node::Node;
use crate::raft::type_config::{Vote, log_id};

/// Minimum time between two elections that the leader starts to raise its term above a learner's.
pub(crate) const ELECTION_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of terms by which a learner may be ahead of the leader. An isolated voter gets ahead by only a few
/// terms, because pre-votes don't raise the term.
pub(crate) const MAX_TERMS_AHEAD: u64 = 1000;

/// The terms that learners have reported to this leader. Each is higher than the leader's own term.
#[derive(Debug, Default)]
pub(crate) struct LearnerTerms {
    reported: Mutex<BTreeMap<u64, u64>>,
    changed: Notify,
}

impl LearnerTerms {
    /// Remembers that a learner refused an append or a snapshot because the learner's term is higher.
    pub(crate) fn report(&self, learner: u64, term: u64) {
        self.reported.lock().insert(learner, term);
        self.changed.notify_one();
    }

    fn take(&self) -> BTreeMap<u64, u64> {
        std::mem::take(&mut *self.reported.lock())
    }
}

/// Whether the learner's term is at most `MAX_TERMS_AHEAD` above the leader's. Only then does the leader start an
/// election to get a higher term than the learner.
fn is_in_reach(own: u64, learner: u64) -> bool {
    learner.saturating_sub(own) <= MAX_TERMS_AHEAD && learner < u64::MAX
}

/// Runs until the node stops. Raises the leader's term above the terms that learners report.
pub(crate) async fn pass_learner_terms(node: Arc<Node>) {
    let mut out_of_reach = BTreeSet::new();
    let reported = &node.wire.learner_terms.changed;
    while node.unless_stopped(reported.notified()).await.is_some() {
        let pause = if node.pass_reported_terms(&mut out_of_reach).await {
            ELECTION_INTERVAL
        } else {
            node.link_timeout()
        };
        node.unless_stopped(tokio::time::sleep(pause)).await;
    }
}

impl Node {
    /// Handles the higher terms that learners have reported. Returns true if this node stood for election.
    async fn pass_reported_terms(&self, out_of_reach: &mut BTreeSet<u64>) -> bool {
        let metrics = self.metrics();
        let own = metrics.current_term;
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        out_of_reach.retain(|learner| membership.get_node(learner).is_some());
        let mut highest = None;
        for (learner, term) in self.wire.learner_terms.take() {
            let Some(member) = membership.get_node(&learner).filter(|_| !voters.contains(&learner)) else {
                continue;
            };
            if is_in_reach(own, term) {
                highest = highest.max(Some((term, learner)));
            } else if out_of_reach.insert(learner) {
                tracing::warn!(
                    observer = %member,
                    observer_term = term,
                    leader_term = own,
                    effect = "the observer can't replicate the metadata log",
                    hint = "empty the observer's metadata log directory",
                    "an observer's Raft term is too far above the leader's"
                );
            }
        }
        match highest {
            Some((term, learner)) if term > own && voters.contains(&self.raft_id()) => {
                self.stand_above(term, learner).await
            }
            _ => false,
        }
    }

    async fn stand_above(&self, term: u64, learner: u64) -> bool {
        // Don't interrupt a membership change that is being committed. The election would make it fail.
        let Ok(_one) = self.admissions.try_lock() else {
            return false;
        };
        let confirmed = self.raft.ensure_linearizable(ReadPolicy::ReadIndex);
        if !matches!(tokio::time::timeout(self.link_timeout(), confirmed).await, Ok(Ok(_))) {
            return false;
        }
        tracing::info!(
            observer_term = term,
            reason = "an observer with a higher term rejects this leader's records",
            "starting an election to raise the Raft term"
        );
        // Adopt the learner's term by granting a fake vote request from the learner. The learner never receives this
        // vote, and this node casts no other vote in that term. The request's log id is made up. It only has to be
        // higher than this node's last log id, so that the vote is granted.
        let vote = Vote::new(term, learner);
        let request = VoteRequest {
            vote,
            last_log_id: Some(log_id(term, 0)),
            leadership_transfer_from: Some(self.metrics().vote),
        };
        if !matches!(self.raft.vote(request).await, Ok(response) if response.vote_granted) {
            return false;
        }
        self.stand(vote, None).await;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_terms_shortly_ahead_are_in_reach() {
        assert!(is_in_reach(5, 6));
        assert!(is_in_reach(5, 5 + MAX_TERMS_AHEAD));
        assert!(!is_in_reach(5, 6 + MAX_TERMS_AHEAD));
        assert!(!is_in_reach(5, u64::MAX));
        assert!(is_in_reach(u64::MAX - 2, u64::MAX - 1));
        assert!(!is_in_reach(u64::MAX - 1, u64::MAX), "no term would be left");
    }
}
