//! Admits nodes to the quorum, first as a learner and then as a voter, one change at a time.
//!
//! The new node repeats its request (see `bootstrap`). Each request advances the admission by one step, and each step
//! has a timeout, so a dead learner blocks no other change. A voter may return with a new directory id, for example
//! after a disk loss. Then a single change replaces the old voter with the new one, so the number of voters stays the
//! same. That happens only if no process with the old directory id has been in contact recently (RAFT-2).
//!
//! The rules for an operator's changes also apply to admissions (VOTER-1, VOTER-2). The new node must answer with its
//! identity, and a majority of the resulting voters must be reachable.
//!
//! ADMIT-1: the lock `admissions` is held while a change is being committed, but not while nodes are asked for their
//! identity. Otherwise an address that doesn't answer would block all changes. Another change may happen during those
//! requests. So a change is committed only if the membership that it was checked against is still current.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};

use crate::raft::MembershipError;
use crate::raft::codec::member_to;
use crate::raft::node::Node;
use crate::raft::proto;
use crate::raft::type_config::{Member, Metrics, TypeConfig, has_voter};

/// Timeout of a membership change. If a change takes longer, the leader has lost its majority.
const CHANGE_DEADLINE: Duration = Duration::from_secs(10);
/// A learner that lacks at most this many entries is considered caught up, because the missing entries are already in
/// flight.
const PROMOTION_LAG: u64 = 16;
/// Maximum number of learners. The leader sends the whole log to each, and any node may ask to become one.
const MAX_LEARNERS: usize = 32;

/// Maximum number of join requests handled at once. Each may contact several addresses, and any node may send one.
pub(crate) const JOINS_MAX: usize = 8;

type Outcome = proto::join_response::Outcome;

impl Node {
    /// Handles a node's request to join the metadata quorum. The leader first adds the node as a learner. With
    /// `wants_vote`, a repeated request makes the node a voter once it has caught up.
    pub(crate) async fn admit(&self, member: Member, wants_vote: bool) -> proto::JoinResponse {
        let step = async {
            let _place = self.joins.try_acquire().map_err(|_| MembershipError::InProgress)?;
            self.admission_step(&member, wants_vote).await
        };
        let (outcome, message) = match step.await {
            Ok(true) => (Outcome::Admitted, String::new()),
            Ok(false) | Err(MembershipError::InProgress | MembershipError::NotCaughtUp(_)) => {
                (Outcome::InProgress, String::new())
            }
            Err(MembershipError::NotLeader) => (Outcome::NotLeader, MembershipError::NotLeader.to_string()),
            Err(error @ MembershipError::StillAlive { .. }) => (Outcome::Duplicate, error.to_string()),
            Err(error) => {
                tracing::warn!(node = %member, %error, "refused to admit a node to the metadata quorum");
                (Outcome::Refused, error.to_string())
            }
        };
        let leader = self.leader().map(|(_, leader)| member_to(&leader));
        proto::JoinResponse {
            outcome: outcome.into(),
            message,
            leader,
        }
    }

    /// Advances the admission of `member` by one step. Returns true when the admission is complete.
    pub(crate) async fn admission_step(&self, member: &Member, wants_vote: bool) -> Result<bool, MembershipError> {
        let metrics = self.metrics();
        if !metrics.state.is_leader() {
            return Err(MembershipError::NotLeader);
        }
        let id = member.raft_id();
        let membership = metrics.membership_config.membership();
        let former: Vec<(u64, Member)> = membership
            .nodes()
            .filter(|(other, known)| known.node_id == member.node_id && **other != id)
            .map(|(other, known)| (*other, known.clone()))
            .collect();
        let former = if bugs::is_planted(bugs::Bug::TwoVotersOfOneId) {
            Vec::new()
        } else {
            former
        };
        if let Some((_, live)) = former
            .iter()
            .find(|(other, _)| self.has_live_link(*other) || *other == self.raft_id())
        {
            return Err(MembershipError::StillAlive {
                node: member.node_id,
                live: live.directory_id,
                new: member.directory_id,
            });
        }
        let is_voter = has_voter(membership, id);
        match membership.get_node(&id) {
            None => {
                let learners = membership.nodes().count() - membership.voter_ids().count();
                if learners >= MAX_LEARNERS {
                    return Err(MembershipError::Rejected(format!(
                        "there are already {learners} observers, the maximum: remove one with `klamm quorum remove`"
                    )));
                }
                self.check_answers(member).await?;
                let added = ChangeMembers::AddNodes(BTreeMap::from([(id, member.clone())]));
                self.change_on(&metrics, added).await?;
                tracing::info!(node = %member, "added an observer to the metadata quorum");
                return Ok(!wants_vote);
            }
            Some(known) if known.directory_id != member.directory_id => {
                return Err(MembershipError::Rejected(format!(
                    "the Raft ids of {known} and {member} collide: empty the new node's metadata log directory"
                )));
            }
            Some(known) if known != member => {
                // A voter with a new address is accepted only if no other process answers at the old address.
                if is_voter && self.another_answers(known, member).await {
                    return Err(MembershipError::StillAlive {
                        node: known.node_id,
                        live: known.directory_id,
                        new: member.directory_id,
                    });
                }
                self.check_answers(member).await?;
                let moved = ChangeMembers::SetNodes(BTreeMap::from([(id, member.clone())]));
                self.change_on(&metrics, moved).await?;
                tracing::info!(new_address = %member, old_address = %known,
                    "a member of the metadata quorum has a new address");
                // If the node also wants to be a voter, it must ask again. That request is checked against the new
                // membership.
                return Ok(!wants_vote || is_voter);
            }
            Some(_) => {}
        }
        if !wants_vote || is_voter {
            return Ok(true);
        }
        if !is_caught_up(&metrics, id) {
            return Err(MembershipError::NotCaughtUp(member.node_id));
        }
        let former: BTreeSet<u64> = former.into_iter().map(|(other, _)| other).collect();
        let mut changes = vec![ChangeMembers::AddVoterIds(BTreeSet::from([id]))];
        let voters: BTreeSet<u64> = membership.voter_ids().filter(|voter| former.contains(voter)).collect();
        let learners: BTreeSet<u64> = former.difference(&voters).copied().collect();
        if !voters.is_empty() {
            changes.push(ChangeMembers::RemoveVoters(voters));
        }
        let mut after: BTreeSet<u64> = membership.voter_ids().filter(|voter| !former.contains(voter)).collect();
        after.insert(id);
        if !learners.is_empty() {
            changes.push(ChangeMembers::RemoveNodes(learners));
        }
        self.check_majority(&after, None).await?;
        self.change_on(&metrics, ChangeMembers::Batch(changes)).await?;
        tracing::info!(node = %member, "admitted to the metadata quorum as a voter");
        Ok(true)
    }

    /// Completes a change of the voters that an earlier leader left unfinished (a joint configuration). Until the
    /// change is complete, a commit needs a majority of both the old and the new voters. That is a risk, because an old
    /// voter may have lost its disk. No join request would complete the change, because the new node already considers
    /// itself a voter.
    pub(crate) fn end_unfinished_change(self: &Arc<Self>) {
        let is_joint = |node: &Self| {
            let metrics = node.metrics();
            metrics.membership_config.membership().get_joint_config().len() > 1
        };
        if !is_joint(self) {
            return;
        }
        let node = Arc::clone(self);
        tokio::spawn(async move {
            // If the lock is taken, this leader is committing a change of its own.
            let Ok(_one) = node.admissions.try_lock() else { return };
            if !is_joint(&node) {
                return;
            }
            match node.change(ChangeMembers::AddVoterIds(BTreeSet::new())).await {
                Ok(()) => tracing::info!("completed a voter set change that the previous leader left unfinished"),
                Err(error) => {
                    tracing::debug!(%error, "failed to complete an earlier leader's change of the voters");
                    // The attempt has changed Raft's metrics, which would start the next one at once.
                    tokio::time::sleep(node.config.heartbeat).await;
                }
            }
        });
    }

    /// Commits a membership change. Fails if the current membership differs from the one in `seen`, on which the change
    /// was based (ADMIT-1).
    pub(crate) async fn change_on(
        &self,
        seen: &Metrics,
        change: ChangeMembers<u64, Member>,
    ) -> Result<(), MembershipError> {
        let _one = self.admissions.try_lock().map_err(|_| MembershipError::InProgress)?;
        if self.metrics().membership_config.log_id() != seen.membership_config.log_id() {
            return Err(MembershipError::InProgress);
        }
        self.change(change).await
    }

    pub(crate) async fn change(&self, change: ChangeMembers<u64, Member>) -> Result<(), MembershipError> {
        let changed = tokio::time::timeout(CHANGE_DEADLINE, self.raft.change_membership(change, false)).await;
        match changed {
            Err(_) => Err(MembershipError::Rejected(
                "the change wasn't committed in time, a majority may be unreachable".to_owned(),
            )),
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(refusal(&error)),
        }
    }
}

/// Whether the member lacks at most [`PROMOTION_LAG`] entries, according to the leader's `metrics`.
pub(super) fn is_caught_up(metrics: &Metrics, raft_id: u64) -> bool {
    let last = metrics.last_log_index.unwrap_or(0);
    let matched = metrics.replication.as_ref().and_then(|all| *all.get(&raft_id)?);
    matched.is_some_and(|matched| last.saturating_sub(matched.index) <= PROMOTION_LAG)
}

fn refusal(error: &RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> MembershipError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_)) => {
            MembershipError::NotLeader
        }
        RaftError::APIError(ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(_))) => {
            MembershipError::InProgress
        }
        other => MembershipError::Rejected(other.to_string()),
    }
}
