//! Publishes the quorum's leader, and whether this node may act as the active controller.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{Instant, ServerState};
use types::BrokerId;

use super::node::Node;
use super::type_config::{Metrics, has_voter};
use super::{MemberListener, VoterAddress};

/// The quorum's leader, as known by this node.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Leadership {
    /// The leader and the address at which this node reaches it. `None` while there is no leader.
    pub leader: Option<(BrokerId, VoterAddress)>,
    /// The leader's controller listeners. Empty if it has only one.
    pub listeners: Vec<MemberListener>,
    /// The current term, which is the controller epoch.
    pub term: u64,
    /// Whether this node is the active controller: it leads, a majority answered it recently, and it has applied the
    /// first entry of its term. An active controller's metadata image contains all committed records.
    pub active: bool,
}

/// What an operator can do when the majority is lost.
pub(super) const MAJORITY_REMEDY: &str = "Start the unresponsive voters. If their disks are permanently lost, \
    `klamm quorum recover` makes one remaining controller the only voter.";

/// How often a follower rereads openraft's metrics even if they haven't changed.
const FOLLOWER_LOOK: Duration = Duration::from_secs(1);

/// Watches openraft's metrics until the node stops. It publishes the leadership, detects a stopped Raft core, and
/// purges the log.
pub(super) async fn follow_metrics(node: Arc<Node>) {
    let mut metrics = node.raft.metrics();
    let mut purged_up_to = 0;
    let mut silent = BTreeSet::new();
    loop {
        let current = metrics.borrow_watched().clone();
        if let Err(error) = &current.running_state {
            node.leadership
                .send_if_modified(|leadership| std::mem::replace(&mut leadership.active, false));
            if !*node.stopping.borrow() {
                node.report_fatal(format!("raft core: {error}"));
            }
            return;
        }
        node.remember_vote(&current);
        let leads = current.state == ServerState::Leader;
        let leadership = node.judge(&current);
        if leadership.active {
            node.end_unfinished_change();
        }
        node.leadership.send_if_modified(|published| {
            let changed = *published != leadership;
            if changed {
                published.clone_from(&leadership);
            }
            changed
        });
        node.note_caught_up(&current);
        node.log_silent_voters(&current, &mut silent);
        node.keep_log_short(&mut purged_up_to).await;
        tokio::select! {
            biased;
            () = node.stopped() => return,
            changed = metrics.changed() => if changed.is_err() {
                if !*node.stopping.borrow() {
                    node.report_fatal("raft core is gone".to_owned());
                }
                return;
            },
            // A leader must notice when a majority has stopped acknowledging. That doesn't change openraft's metrics,
            // so this timer triggers the check. On a follower, the timer fires less often.
            () = tokio::time::sleep(if leads { node.config.patience() } else { FOLLOWER_LOOK }) => {}
        }
    }
}

impl Node {
    fn judge(&self, metrics: &Metrics) -> Leadership {
        let term = metrics.current_term;
        let membership = metrics.membership_config.membership();
        let leader = metrics.current_leader.and_then(|leader| membership.get_node(&leader));
        let leads = metrics.state == ServerState::Leader && metrics.current_leader == Some(self.raft_id());
        // A leader without recent responses from a majority can't commit, and may already have been replaced.
        let patience = self.link_timeout().max(self.config.fetch_timeout) + self.quorum_slack(metrics);
        let answered =
            membership.voter_ids().count() == 1 || metrics.last_quorum_acked.is_some_and(|at| at.elapsed() < patience);
        let own_term_applied = metrics
            .last_applied
            .is_some_and(|applied| applied.leader_id.term == term);
        Leadership {
            leader: leader.map(|member| (member.node_id, self.wire.address_of(member))),
            listeners: leader.map(|member| member.listeners.clone()).unwrap_or_default(),
            term,
            active: leads && answered && own_term_applied && !self.is_handing_over.load(Ordering::Acquire),
        }
    }

    /// The remaining time during which no other controller can become active. After a voter has answered this leader,
    /// that voter refuses to elect another leader for `election_max` (the leader's lease). The lease counts from when
    /// this leader sent the last request that a majority answered. The fast election (see `election`) ignores the
    /// lease, but it happens only after the leader's process has ended.
    pub(super) fn undisputed_for(&self) -> Duration {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        let leads = metrics.state == ServerState::Leader && metrics.current_leader == Some(self.raft_id());
        if !leads || self.is_handing_over.load(Ordering::Acquire) {
            return Duration::ZERO;
        }
        let lease = self.config.election_max;
        if membership.voter_ids().count() == 1 {
            return lease;
        }
        let answered = metrics.last_quorum_acked.map(|at| at.elapsed());
        answered.map_or(Duration::ZERO, |answered| lease.saturating_sub(answered))
    }

    fn note_caught_up(&self, metrics: &Metrics) {
        for (member, matched) in metrics.replication.iter().flatten() {
            if matched.is_some_and(|matched| Some(matched.index) >= metrics.last_log_index) {
                self.wire.peers.mark_caught_up(*member);
            }
        }
    }

    /// Persists the fact that this node is a voter. If an operator removes the node later, this flag stops it from
    /// rejoining as a voter automatically.
    fn remember_vote(&self, metrics: &Metrics) {
        let membership = &metrics.membership_config;
        let is_voter = has_voter(membership.membership(), self.raft_id());
        let is_committed = *membership.log_id() <= metrics.last_applied;
        if is_voter
            && is_committed
            && let Err(error) = self.wire.identity.remember_vote()
        {
            self.report_fatal(format!("metadata log: {error}"));
        }
    }

    /// Logs one line when a voter stops answering, and one when it answers again. Also logs the loss of the majority,
    /// because then an operator must act.
    fn log_silent_voters(&self, metrics: &Metrics, silent: &mut BTreeSet<u64>) {
        // The followers of a new leader answer only when they have written their votes.
        let vote = self.log.times().last_vote();
        if !metrics.state.is_leader() || vote.is_some_and(|it| it.ended.elapsed() < it.expected_of_others() * 2) {
            silent.clear();
            return;
        }
        let membership = metrics.membership_config.membership();
        let known = silent.len();
        for voter in membership.voter_ids().filter(|voter| *voter != self.raft_id()) {
            let Some(member) = membership.get_node(&voter) else {
                continue;
            };
            let silence = self.wire.peers.silence(voter);
            if silence.is_some_and(|silence| silence < self.link_timeout() + self.wire.slack(voter)) {
                if silent.remove(&voter) {
                    tracing::info!(voter = %member, "a voter of the metadata quorum answers again");
                }
            } else if silence.is_some() && silent.insert(voter) {
                tracing::warn!(voter = %member, "a voter of the metadata quorum doesn't answer");
            }
        }
        silent.retain(|voter| membership.get_node(voter).is_some());
        let voters = membership.voter_ids().count();
        if silent.len() > known && voters.saturating_sub(silent.len()) <= voters / 2 {
            let missing = silent.iter().filter_map(|voter| membership.get_node(voter));
            let missing: Vec<String> = missing.map(ToString::to_string).collect();
            tracing::warn!(
                unresponsive_voters = missing.join(", "),
                hint = MAJORITY_REMEDY,
                "the metadata quorum has lost its majority"
            );
        }
    }

    async fn keep_log_short(&self, purged_up_to: &mut u64) {
        let bytes = self.applied.bytes_since_snapshot.load(Ordering::Relaxed);
        if bytes >= self.config.snapshot_bytes {
            self.applied.bytes_since_snapshot.store(0, Ordering::Relaxed);
            let _ = self.raft.trigger().snapshot().await;
        }
        if let Some(index) = self.snapshots.purgeable().filter(|index| *index > *purged_up_to) {
            *purged_up_to = index;
            let _ = self.raft.trigger().purge_log(index).await;
        }
    }
}
