//! How a node joins a cluster or creates one (RAFT-6), and how it remains a member.
//!
//! A blank node, which has no metadata yet, asks every voter listed in its configuration for its identity. If any voter
//! belongs to a cluster, the node joins that cluster. The node creates a cluster only if all listed voters answered,
//! all are blank, and it has the lowest id. The new cluster's voters are exactly the (node id, directory id) pairs that
//! answered. If some listed voters don't answer, the node logs their addresses and waits, because one of them might
//! belong to a cluster. It also waits while a listed voter has a mark file, because that voter's disk may be unmounted.
//!
//! A member without contact to a leader also asks the listed voters. It may have been removed without knowing it, or
//! the other members may have an outdated address for it.
//!
//! The node stops (`Node::report_fatal`) when at least half of the listed voters belong to another cluster, or when
//! another live process has its node id. It first waits for outdated names, or for that process to end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use types::ClusterId;

use crate::raft::codec::{member_from, membership_from};
use crate::raft::leadership::MAJORITY_REMEDY;
use crate::raft::members::copied::COPY_REMEDY;
use crate::raft::node::Node;
use crate::raft::proto;
use crate::raft::proto::join_response::Outcome;
use crate::raft::proto::raft_request::Call;
use crate::raft::proto::raft_response::Reply;
use crate::raft::type_config::{Member, Membership, has_voter};
use crate::raft::{TransportError, VoterAddress};

/// First pause between two attempts to join or create a cluster. It doubles each time. It is short because nodes that
/// start together begin to listen within milliseconds of each other.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const ASK_DEADLINE: Duration = Duration::from_secs(2);
/// Timeout of a join request. It is long because the leader has to commit a membership change.
pub(super) const JOIN_DEADLINE: Duration = Duration::from_secs(15);
/// Interval between two log lines while the node waits for a quorum.
const LOG_INTERVAL: Duration = Duration::from_secs(5);
/// Interval between two warnings while the node waits for a quorum.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// After the node has waited this long for a leader or for the other voters, it logs the wait as a warning.
const ELECTION_OVERDUE: Duration = Duration::from_secs(10);
/// The node stops if the leader keeps rejecting its node id as a duplicate for this many `Node::link_timeout`s. If the
/// other process with that id is dead, the rejections end after one such timeout.
const DUPLICATE_LINK_TIMEOUTS: u32 = 4;

const DISK_REMEDY: &str = "An election takes seven syncs in a row. Check the disk of metadata.log.dir.";

/// What the process at a voter's address answered when it was asked for its identity.
pub(crate) enum Answer {
    /// The address is this node's own.
    ThisNode,
    Blank(Member),
    /// A blank node whose mark file shows that it has been in a cluster.
    Marked(Member),
    Cluster(ClusterMember),
    Silent(String),
}

/// A member of an existing cluster.
pub(crate) struct ClusterMember {
    pub(crate) cluster_id: ClusterId,
    recoveries: u64,
    /// The leader that the member is in contact with.
    leader: Option<Member>,
    pub(crate) member: Member,
    membership: Membership,
}

pub(super) type Answers = BTreeMap<VoterAddress, Answer>;

/// The reason why a node isn't a member of a quorum yet, or has no contact to a leader.
pub(super) struct Wait {
    reason: String,
    /// The node stops if such waits last this long: its node id is taken, or its voters belong to another cluster.
    pub(super) fatal_after: Option<Duration>,
    /// Whether the node is a member without contact to a leader. A short wait is then normal, because elections take
    /// time.
    is_member: bool,
}

impl From<String> for Wait {
    fn from(reason: String) -> Self {
        Self {
            reason,
            fatal_after: None,
            is_member: false,
        }
    }
}

/// Logs periodically what the node waits for, and measures how long it has waited.
#[derive(Default)]
struct WaitLog {
    last: Option<(String, Instant)>,
    since: Option<Instant>,
    fatal_since: Option<Instant>,
    /// Whether the last log line was a warning.
    is_warned: bool,
}

/// Joins or creates a cluster, and keeps this node a member of it. Runs until the node stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut wait_log = WaitLog::default();
    let mut soon = FIRST_PAUSE;
    while let Some(settled) = node.unless_stopped(node.settle()).await {
        let pause = match settled {
            Ok(()) => {
                wait_log = WaitLog::default();
                node.waiting.send_replace(None);
                node.link_timeout()
            }
            Err(wait) => {
                wait_log.hear(&node, wait);
                let pause = soon;
                soon = (soon * 2).min(node.config.heartbeat * 2);
                pause
            }
        };
        node.unless_stopped(tokio::time::sleep(pause)).await;
    }
}

impl WaitLog {
    fn hear(&mut self, node: &Node, mut wait: Wait) {
        let is_disk_slow = node.log.times().write_time() >= node.config.election_min;
        if is_disk_slow {
            wait.reason = format!(
                "the disk of {} syncs slowly; {}",
                node.config.directory.display(),
                wait.reason
            );
        }
        let now = Instant::now();
        let since = *self.since.get_or_insert(now);
        if let Some(limit) = wait.fatal_after {
            if now.duration_since(*self.fatal_since.get_or_insert(now)) >= limit {
                node.report_fatal(wait.reason.clone());
            }
        } else {
            self.fatal_since = None;
        }
        let patient = wait.is_member && now.duration_since(since) < node.link_timeout();
        let interval = if self.is_warned { WARNING_INTERVAL } else { LOG_INTERVAL };
        let news = self.last.as_ref().is_none_or(|(last, at)| {
            let age = now.duration_since(*at);
            *last != wait.reason && age > node.config.election_min || age > interval
        });
        if news && !patient {
            self.is_warned = now.duration_since(since) > ELECTION_OVERDUE;
            let (node_id, reason) = (node.node_id(), &wait.reason);
            if self.is_warned {
                let is_copy = node.is_unconfirmed_copy.load(Ordering::Acquire);
                let hint = wait
                    .is_member
                    .then_some(if is_copy { COPY_REMEDY } else { MAJORITY_REMEDY });
                let hint = is_disk_slow.then_some(DISK_REMEDY).or(hint);
                tracing::warn!(%node_id, %reason, hint, "still waiting for the metadata quorum");
            } else {
                tracing::info!(%node_id, %reason, "waiting for the metadata quorum");
            }
            self.last = Some((wait.reason.clone(), now));
        }
        node.waiting.send_replace(Some(wait.reason));
    }
}

impl Node {
    /// Makes one attempt to join or create a cluster. The error says what the node is waiting for.
    async fn settle(&self) -> Result<(), Wait> {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        self.forget_stored_moves(membership);
        let is_voter = has_voter(membership, self.raft_id());
        let stored = membership.get_node(&self.raft_id());
        let is_known = stored.is_some_and(|stored| stored.equals_except_listeners(&self.wire.member));
        let is_member = is_known && (is_voter || !self.wants_vote());
        let leads = metrics.state.is_leader();
        let alone = membership.voter_ids().count() <= 1;
        // A member in contact with a leader normally has nothing to check. But a leader that is the only voter asks the
        // configured voters for their cluster ids. Its configuration may list the voters of another cluster.
        let in_touch = is_member && self.leader_in_touch().is_some();
        if in_touch && stored != Some(&self.wire.member) {
            self.announce_listeners().await;
        }
        let heard_of_recovery = self.heard_of_recovery.swap(false, Ordering::Relaxed);
        if in_touch && !(leads && alone) && !heard_of_recovery {
            return Ok(());
        }
        let listed: BTreeSet<VoterAddress> = self.config.voters.iter().cloned().collect();
        let mut addresses = listed.clone();
        addresses.extend(membership.nodes().map(|(_, member)| self.wire.advertised(member)));
        addresses.extend(
            membership
                .voter_ids()
                .filter_map(|id| self.wire.peers.last_advertised(id)),
        );
        addresses.retain(|address| !self.is_own(address));
        let asked = addresses
            .iter()
            .map(|address| async move { (address.clone(), self.identify_at(address).await) });
        let answers: Answers = futures::future::join_all(asked).await.into_iter().collect();
        self.find_moves(membership, &answers);
        self.refuse_strangers(&listed, &answers, leads && alone)?;
        let voters = membership.nodes().filter(|(id, _)| has_voter(membership, **id));
        let trusted: BTreeSet<VoterAddress> = voters
            .map(|(_, voter)| self.wire.advertised(voter))
            .chain(listed.clone())
            .collect();
        self.end_when_left_behind(&trusted, &answers)?;
        if is_member && leads || in_touch {
            return Ok(());
        }
        // If this leader's address has changed, it commits the new address itself.
        if leads && is_voter {
            let moved = self.admission_step(&self.wire.member, true).await;
            return moved
                .map(drop)
                .map_err(|error| format!("failed to store this voter's new address: {error}").into());
        }
        if let Some(wait) = self.join_found(is_member, &answers).await {
            return Err(wait);
        }
        if !self.is_blank() {
            return Err(Wait {
                reason: format!("no leader of the metadata quorum; {}", describe_missing(&answers)),
                fatal_after: None,
                is_member,
            });
        }
        Ok(self.found(&listed, &answers).await?)
    }

    /// Whether the node asks to become a voter. A removed voter never asks: only an operator can add it again. Without
    /// `controller.quorum.auto.join.enable`, a node asks only if it is a configured voter, or was a voter before it
    /// emptied its directory.
    fn wants_vote(&self) -> bool {
        let listed = || {
            self.config
                .voters
                .iter()
                .any(|voter| voter.node_id == Some(self.node_id()))
        };
        let may_join = self.config.auto_join || listed() || self.wire.identity.replaces_voter();
        self.config.wants_vote && may_join && !self.wire.identity.has_voted()
    }

    pub(super) fn is_own(&self, address: &VoterAddress) -> bool {
        match address.node_id {
            Some(node) => node == self.node_id(),
            None => address.host == self.config.host && address.port == self.config.port,
        }
    }

    /// Asks the process at an address for its identity.
    pub(crate) async fn identify_at(&self, address: &VoterAddress) -> Answer {
        let asked = self
            .wire
            .call(address, 0, Call::Identify(proto::IdentifyRequest {}), ASK_DEADLINE)
            .await;
        match asked {
            Ok(Reply::Identify(response)) => self.understand(address, response).unwrap_or_else(Answer::Silent),
            Ok(_) => Answer::Silent("sent an unexpected response".to_owned()),
            Err(TransportError::Refused(message)) => {
                tracing::warn!(%address, reason = message, "a controller refused to identify itself to this node");
                Answer::Silent(message)
            }
            Err(error) => Answer::Silent(error.to_string()),
        }
    }

    fn understand(&self, address: &VoterAddress, response: proto::IdentifyResponse) -> Result<Answer, String> {
        let member = response.member.ok_or("didn't send its identity")?;
        let member = member_from(member).map_err(|malformed| malformed.to_string())?;
        if member.directory_id == self.wire.member.directory_id {
            return Ok(Answer::ThisNode);
        }
        if address.node_id.is_some_and(|listed| listed != member.node_id) {
            return Err(format!("is node {}, listed as {address}", member.node_id));
        }
        if response.blank && response.marked {
            return Ok(Answer::Marked(member));
        }
        if response.blank {
            return Ok(Answer::Blank(member));
        }
        // The node that answered has only just joined, and hasn't received the cluster id yet. No other node can join
        // through it until it has the id.
        if response.cluster_id.is_empty() {
            return Err("has no cluster id yet".to_owned());
        }
        let membership = membership_from(response.membership.unwrap_or_default()).map_err(|error| error.to_string())?;
        Ok(Answer::Cluster(ClusterMember {
            cluster_id: ClusterId(response.cluster_id),
            recoveries: response.recoveries,
            leader: response.leader.and_then(|leader| member_from(leader).ok()),
            member,
            membership,
        }))
    }

    /// Stops this node if an operator has force-recovered the quorum without it (RAFT-7). Only voters and configured
    /// addresses are trusted to report a recovery, because any node can join as a learner.
    fn end_when_left_behind(&self, trusted: &BTreeSet<VoterAddress>, answers: &Answers) -> Result<(), String> {
        for (_, answer) in answers.iter().filter(|(address, _)| trusted.contains(*address)) {
            let Answer::Cluster(found) = answer else { continue };
            if Some(&found.cluster_id) == self.wire.identity.cluster_id().as_ref()
                && let Some(outdated) = self.wire.identity.outdated(found.recoveries, !self.is_blank())
            {
                self.report_fatal(outdated.clone());
                return Err(outdated);
            }
        }
        Ok(())
    }

    /// Asks to join the cluster of a node that answered. Returns `None` if no node that answered belongs to a cluster,
    /// or if this node is already a member.
    async fn join_found(&self, is_member: bool, answers: &Answers) -> Option<Wait> {
        for answer in answers.values() {
            let Answer::Cluster(found) = answer else { continue };
            let outdated = self.wire.identity.outdated(found.recoveries, !self.is_blank());
            if outdated.is_some() {
                continue;
            }
            // A member rejoins only if it was removed from the quorum. That is assumed if another node, which is in
            // contact with a leader, doesn't list this node in its membership.
            let is_removed = found.leader.is_some() && found.membership.get_node(&self.raft_id()).is_none();
            if is_member && !is_removed {
                continue;
            }
            if let Err(error) = self.wire.identity.adopt(&found.cluster_id, found.recoveries) {
                self.report_fatal(format!("metadata log: {error}"));
                return Some(error.to_string().into());
            }
            return Some(self.join(found).await);
        }
        None
    }

    async fn join(&self, found: &ClusterMember) -> Wait {
        let to = found.leader.as_ref().unwrap_or(&found.member);
        let wants_vote = self.wants_vote();
        let request = Call::Join(proto::JoinRequest { wants_vote });
        let joined = self
            .wire
            .call(&self.wire.address_of(to), to.raft_id(), request, JOIN_DEADLINE)
            .await;
        let reason = match joined {
            Ok(Reply::Join(response)) => match response.outcome() {
                Outcome::Refused => response.message,
                Outcome::Duplicate => {
                    return Wait {
                        reason: response.message,
                        fatal_after: Some(self.link_timeout() * DUPLICATE_LINK_TIMEOUTS),
                        is_member: false,
                    };
                }
                // Keep waiting even after `Admitted`. The join is complete only when this node's own log contains a
                // membership that includes it.
                Outcome::Admitted | Outcome::InProgress | Outcome::NotLeader | Outcome::Unknown => {
                    let votes = wants_vote || has_voter(&found.membership, self.raft_id());
                    let role = if votes { "" } else { " as an observer" };
                    format!(
                        "joining the metadata quorum of cluster {}{role} through {to}",
                        found.cluster_id
                    )
                }
            },
            Ok(_) => format!("{to} sent an unexpected response"),
            Err(error) => format!("joining the metadata quorum through {to}: {error}"),
        };
        reason.into()
    }

    /// Creates the cluster if no configured voter has metadata and this node has the lowest id.
    async fn found(&self, listed: &BTreeSet<VoterAddress>, answers: &Answers) -> Result<(), String> {
        let mut founders = BTreeMap::from([(self.raft_id(), self.wire.member.clone())]);
        let (mut missing, mut marked) = (Vec::new(), Vec::new());
        let mut listed_myself = listed.is_empty();
        for address in listed {
            match answers.get(address) {
                None | Some(Answer::ThisNode) => listed_myself = true,
                Some(Answer::Blank(member)) => {
                    founders.insert(member.raft_id(), member.clone());
                }
                Some(Answer::Marked(_)) => marked.push(address.to_string()),
                Some(Answer::Silent(why)) => missing.push(format!("{address} ({why})")),
                Some(Answer::Cluster(_)) => missing.push(address.to_string()),
            }
        }
        let is_alone = listed_myself && founders.len() == 1 && missing.is_empty() && marked.is_empty();
        // If the log directories hold data, deleting the mark isn't enough. The refusal below has the remedy for that.
        if let (Some(refusal), None) = (&self.config.mark_refusal, &self.config.registered_in) {
            if is_alone {
                self.report_fatal(refusal.clone());
            }
            if missing.is_empty() {
                return Err(refusal.clone());
            }
            return Err(format!("waiting for {}; {refusal}", missing.join(", ")));
        }
        if !missing.is_empty() {
            return Err(format!(
                "no cluster yet: a new one needs a response from every listed controller. Waiting for {}",
                missing.join(", ")
            ));
        }
        if !listed_myself || !self.config.wants_vote {
            return Err(format!(
                "no cluster yet: node {} isn't a listed voter and waits for the voters",
                self.node_id()
            ));
        }
        if let Some(cluster) = &self.config.registered_in {
            let reason = format!(
                "the log directories of node {} hold data of cluster {cluster}, but no listed controller has \
                 metadata. Restore the metadata log directories. If they are lost for good, start the nodes once with \
                 klamm.accept.metadata.loss=true, and run `klamm log rescue --all`",
                self.node_id()
            );
            // With several voters, the operator may still start one with its metadata.
            if is_alone {
                self.report_fatal(reason.clone());
            }
            return Err(reason);
        }
        if !marked.is_empty() {
            return Err(format!(
                "no cluster yet: the metadata of an earlier cluster is missing on {}. Mount the disks there, or see \
                 the logs there for how to accept the loss (klamm.cluster.mark.file)",
                marked.join(", ")
            ));
        }
        let nodes: BTreeSet<_> = founders.values().map(|member| member.node_id).collect();
        if nodes.len() != founders.len() {
            let names: Vec<String> = founders.values().map(ToString::to_string).collect();
            return Err(format!(
                "two of the listed controllers have the same node.id: {}",
                names.join(", ")
            ));
        }
        if let Some((lowest, member)) = founders.first_key_value()
            && *lowest != self.raft_id()
        {
            return Err(format!(
                "no cluster yet: waiting until {member}, the voter with the lowest id, creates it"
            ));
        }
        let (cluster_id, recoveries) = self.first_identity().await?;
        if let Err(error) = self.wire.identity.adopt(&cluster_id, recoveries) {
            self.report_fatal(format!("metadata log: {error}"));
            return Err(error.to_string());
        }
        tracing::info!(
            cluster_id = %cluster_id,
            voter_count = founders.len(),
            reason = "no configured controller belongs to a cluster yet",
            "creating a new cluster"
        );
        // This fails if another node created the cluster first, and its vote request has arrived. The next attempt
        // joins that cluster.
        let created = self.raft.initialize(founders).await;
        created.map_err(|error| format!("failed to create the cluster: {error}"))
    }
}

/// Describes, for a log line, which configured voters and known members gave no usable answer. If all answered, the
/// text says that an election is under way.
fn describe_missing(answers: &Answers) -> String {
    let silent: Vec<String> = answers
        .iter()
        .filter_map(|(address, answer)| match answer {
            Answer::Silent(why) => Some(format!("{address} ({why})")),
            Answer::Blank(_) | Answer::Marked(_) => Some(format!("{address} (has no metadata)")),
            Answer::ThisNode | Answer::Cluster(_) => None,
        })
        .collect();
    if silent.is_empty() {
        "an election is under way".to_owned()
    } else {
        format!("waiting for {}", silent.join(", "))
    }
}
