//! The shared state of one running quorum member.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;
use types::BrokerId;

use super::files::snapshots::Snapshots;
use super::log_store::LogStore;
use super::network::Wire;
use super::server::Receiving;
use super::state_machine::Applied;
use super::type_config::{Member, Metrics, Raft};
use super::{FatalError, Leadership, QuorumConfig};

/// A running quorum member. Its tasks keep a reference to it until [`Node::stopping`] is set.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) config: QuorumConfig,
    pub(super) wire: Arc<Wire>,
    pub(super) raft: Raft,
    pub(super) log: LogStore,
    pub(super) snapshots: Arc<Snapshots>,
    pub(super) applied: Arc<Applied>,
    pub(super) leadership: watch::Sender<Leadership>,
    pub(super) fatal: watch::Sender<Option<FatalError>>,
    pub(super) stopping: watch::Sender<bool>,
    /// The reason why this node isn't yet part of a quorum with a leader. `None` once it is.
    pub(super) waiting: watch::Sender<Option<String>>,
    pub(super) receiving: tokio::sync::Mutex<Option<Receiving>>,
    /// Locked while a change of the members is being committed.
    pub(super) admissions: tokio::sync::Mutex<()>,
    /// Limits the number of join requests handled concurrently, see `JOINS_MAX`.
    pub(super) joins: tokio::sync::Semaphore,
    /// Locked while an operator adds a voter, which may take minutes.
    pub(super) operator: tokio::sync::Mutex<()>,
    /// Set when another member claims that the quorum was recovered by force without this node. `bootstrap` then checks
    /// the claim with the voters and the configured addresses.
    pub(super) heard_of_recovery: AtomicBool,
    /// Set while the directory is a copy, and not all other voters have answered (RAFT-11).
    pub(super) is_unconfirmed_copy: AtomicBool,
    /// Set from the start as a copy until the cluster is known to have a generation of its own in the bucket.
    pub(super) may_be_clone: AtomicBool,
    /// Set while this leader waits for its successor. It is then silent, and not active.
    pub(super) is_handing_over: AtomicBool,
    /// See [`super::MetadataQuorum::committed_elsewhere`].
    pub(super) committed_elsewhere: AtomicU64,
}

impl Node {
    pub(super) fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow_watched().clone()
    }

    pub(super) fn raft_id(&self) -> u64 {
        self.wire.raft_id
    }

    /// The leader, if this node is the leader or has received a message from the leader recently. Raft's metrics alone
    /// aren't enough, because they may show a dead leader from an old vote.
    pub(super) fn leader_in_touch(&self) -> Option<(u64, Member)> {
        let leads = self.metrics().state.is_leader();
        self.leader().filter(|(leader, _)| {
            let own = *leader == self.raft_id();
            let patience = self.link_timeout().max(self.config.fetch_timeout) + self.wire.slack(*leader);
            let is_heard = self
                .wire
                .peers
                .silence(*leader)
                .is_some_and(|silence| silence < patience);
            if own { leads } else { is_heard }
        })
    }

    /// The leader according to Raft's metrics on this node.
    pub(super) fn leader(&self) -> Option<(u64, Member)> {
        let metrics = self.metrics();
        let leader = metrics.current_leader?;
        Some((leader, metrics.membership_config.get_node(&leader)?.clone()))
    }

    /// The time without a message from a member after which that member counts as unreachable.
    pub(super) fn link_timeout(&self) -> Duration {
        self.config.election_max * 2
    }

    pub(super) fn has_live_link(&self, raft_id: u64) -> bool {
        self.wire
            .peers
            .silence(raft_id)
            .is_some_and(|silence| silence < self.link_timeout())
    }

    /// Whether this node has neither a vote, nor an entry, nor a snapshot.
    pub(super) fn is_blank(&self) -> bool {
        self.log.is_blank() && self.snapshots.newest().is_none()
    }

    /// Waits until the node stops.
    pub(super) async fn stopped(&self) {
        let _ = self.stopping.subscribe().wait_for(|stopping| *stopping).await;
    }

    /// Runs `work` until it ends or the node stops. `None` if the node has stopped.
    pub(super) async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.stopped() => None,
            done = work => Some(done),
        }
    }

    pub(super) fn report_fatal(&self, reason: String) {
        report_fatal(&self.fatal, reason);
    }

    pub(super) fn node_id(&self) -> BrokerId {
        self.config.node_id
    }
}

/// Reports a fatal error. Only the first one is kept.
pub(super) fn report_fatal(fatal: &watch::Sender<Option<FatalError>>, reason: String) {
    fatal.send_if_modified(|fatal| {
        let first = fatal.is_none();
        fatal.get_or_insert(FatalError(reason));
        first
    });
}
