//! Adds and removes voters at an operator's request, one at a time. A change is refused if it would leave the quorum
//! without a reachable majority.
//!
//! VOTER-1: a new node must answer with its identity first. Then it replicates the log as a learner, and becomes a
//! voter when it has caught up. If it dies meanwhile, the request times out and the voters are unchanged.
//!
//! VOTER-2: a majority of the voters that result from a change must be reachable. The leader contacts each of them
//! before the change. The time of the last contact isn't enough, because it makes a voter that has just died seem
//! alive. Without a reachable majority, the change could be neither committed nor reverted. So the change is refused,
//! and the error lists the unresponsive voters.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::ChangeMembers;
use tokio::time::{Instant, sleep};
use types::{BrokerId, DirectoryId};

use crate::raft::members::bootstrap::Answer;
use crate::raft::node::Node;
use crate::raft::type_config::Member;
use crate::raft::{MembershipError, VoterAddress};

impl Node {
    /// See [`crate::raft::MetadataQuorum::add_voter`].
    pub(crate) async fn add_voter(
        &self,
        node: BrokerId,
        directory: DirectoryId,
        address: Option<VoterAddress>,
        deadline: Duration,
    ) -> Result<(), MembershipError> {
        let until = Instant::now() + deadline;
        let _one = self.operator.try_lock().map_err(|_| MembershipError::InProgress)?;
        let metrics = self.metrics();
        if !metrics.state.is_leader() {
            return Err(MembershipError::NotLeader);
        }
        let membership = metrics.membership_config.membership();
        let known = membership
            .nodes()
            .find(|(_, member)| member.node_id == node && member.directory_id == directory)
            .map(|(_, member)| member.clone());
        let was_known = known.is_some();
        let member = match (known, address) {
            (Some(member), _) => member,
            (None, Some(address)) => Member {
                node_id: node,
                directory_id: directory,
                host: address.host,
                port: address.port,
                listeners: Vec::new(),
            },
            (None, None) => return Err(MembershipError::Unknown(node)),
        };
        let id = member.raft_id();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        if voters.contains(&id) {
            return Err(MembershipError::AlreadyVoter(node));
        }
        let answered = self.check_answers(&member).await?;
        // Prefer the node's own list of listeners, because the operator gave the address of only one listener.
        let member = if answered.listeners.is_empty() {
            member
        } else {
            answered
        };
        // An unresponsive voter may have the new voter's node id, but another directory id. The change that adds the
        // new voter then also removes the old one.
        let replaced = |voter: &u64| {
            membership
                .get_node(voter)
                .is_some_and(|other| other.node_id == node && !self.has_live_link(*voter))
        };
        let mut after: BTreeSet<u64> = voters.iter().copied().filter(|voter| !replaced(voter)).collect();
        after.insert(id);
        self.check_majority(&after, Some(id)).await?;
        loop {
            match self.admission_step(&member, true).await {
                Ok(true) => return Ok(()),
                Ok(false) | Err(MembershipError::InProgress | MembershipError::NotCaughtUp(_)) => {}
                Err(error) => return Err(error),
            }
            if Instant::now() >= until {
                break;
            }
            sleep(self.config.heartbeat).await;
        }
        if !was_known {
            // The node didn't catch up in time. Remove the learner that this request added. If that fails, the node
            // stays a learner, which is harmless.
            let _ = self.change(ChangeMembers::RemoveNodes(BTreeSet::from([id]))).await;
        }
        Err(MembershipError::TooSlow {
            node,
            seconds: deadline.as_secs(),
        })
    }

    /// Removes a voter or a learner.
    pub(crate) async fn remove(&self, node: BrokerId, directory: DirectoryId) -> Result<(), MembershipError> {
        let metrics = self.metrics();
        if !metrics.state.is_leader() {
            return Err(MembershipError::NotLeader);
        }
        let membership = metrics.membership_config.membership();
        let id = membership
            .nodes()
            .find(|(_, member)| member.node_id == node && member.directory_id == directory)
            .map(|(id, _)| *id)
            .ok_or(MembershipError::Unknown(node))?;
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        if !voters.contains(&id) {
            let removed = ChangeMembers::RemoveNodes(BTreeSet::from([id]));
            return self.change_on(&metrics, removed).await;
        }
        let after: BTreeSet<u64> = voters.into_iter().filter(|voter| *voter != id).collect();
        if after.is_empty() {
            return Err(MembershipError::LastVoter(node));
        }
        self.check_majority(&after, None).await?;
        tracing::info!(node_id = %node, directory_id = %directory, "removing a voter from the metadata quorum");
        self.change_on(&metrics, ChangeMembers::RemoveVoters(BTreeSet::from([id])))
            .await
    }

    /// Checks that the process at the member's address is this member. Returns the member as it describes itself.
    pub(crate) async fn check_answers(&self, member: &Member) -> Result<Member, MembershipError> {
        let unreachable = |why: String| MembershipError::Unreachable {
            node: member.node_id,
            why,
        };
        let address = self.wire.address_of(member);
        let answered = match self.identify_at(&address).await {
            Answer::Cluster(found) => {
                if let Some(mismatch) = self.wire.identity.mismatch(&found.cluster_id, true) {
                    return Err(unreachable(mismatch));
                }
                found.member
            }
            Answer::Blank(found) | Answer::Marked(found) => found,
            Answer::ThisNode if member.raft_id() == self.raft_id() => return Ok(self.wire.member.clone()),
            Answer::ThisNode => return Err(unreachable(format!("{member} is the address of the active controller"))),
            Answer::Silent(why) => return Err(unreachable(format!("{address} doesn't answer: {why}"))),
        };
        if answered.raft_id() == member.raft_id() {
            Ok(answered)
        } else {
            Err(unreachable(format!(
                "the address {address} belongs to node {} with directory id {}",
                answered.node_id, answered.directory_id
            )))
        }
    }

    /// Whether another process answers at a voter's old address. If only the voter's host name has changed, the voter
    /// itself may answer there, with its new name.
    pub(crate) async fn another_answers(&self, known: &Member, renamed: &Member) -> bool {
        let answered = match self.identify_at(&self.wire.advertised(known)).await {
            Answer::Cluster(found) => found.member,
            Answer::Blank(found) | Answer::Marked(found) => found,
            Answer::ThisNode | Answer::Silent(_) => return false,
        };
        answered.raft_id() == known.raft_id() && answered != *renamed
    }

    /// Checks that a majority of the voters in `after` answers (VOTER-2).
    pub(crate) async fn check_majority(
        &self,
        after: &BTreeSet<u64>,
        newcomer: Option<u64>,
    ) -> Result<(), MembershipError> {
        let membership = self.metrics().membership_config;
        let others = after
            .iter()
            .filter(|voter| **voter != self.raft_id() && Some(**voter) != newcomer)
            .filter_map(|voter| membership.membership().get_node(voter));
        let asked = others.map(|member| async move { (member, self.check_answers(member).await.is_ok()) });
        let silent: Vec<String> = futures::future::join_all(asked)
            .await
            .into_iter()
            .filter(|(_, answers)| !answers)
            .map(|(member, _)| format!("node {}", member.node_id))
            .collect();
        let needed = after.len() / 2 + 1;
        let alive = after.len() - silent.len();
        if alive >= needed {
            return Ok(());
        }
        Err(MembershipError::WouldLoseMajority {
            voters: after.len(),
            needed,
            alive,
            silent: silent.join(", "),
        })
    }
}
