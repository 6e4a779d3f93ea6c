//! The interface of the metadata quorum for the rest of the controller.
//!
//! All calls run on Raft's own runtime, so busy callers can't delay heartbeats and cause an election.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use metadata::proto::MetadataRecord;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::impls::ProgressResponder;
use openraft::{LinearizerOption, ReadPolicy};
use storage::FileSystem;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::timeout;
use types::{BrokerId, ClusterId, DirectoryId, MetadataOffset};

use super::applied::{AppliedBatch, AppliedImage, encode_records};
use super::errors::{FatalError, MembershipError, QuorumError, ReadError, WriteError};
use super::node::Node;
use super::runtime::{ControlRuntime, run_for_records};
use super::status::QuorumStatus;
use super::type_config::{Outcome, Proposal};
use super::{Leadership, QuorumConfig, RaftTransport, VoterAddress, start};

/// How long a controller that lost leadership waits to learn whether its write was committed. If the controller only
/// stalled briefly, it learns the outcome within milliseconds. An isolated controller may never learn the outcome.
const OUTCOME_DEADLINE: Duration = Duration::from_secs(5);

/// The outcome of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteOutcome {
    /// The records are committed and applied. Contains the offset after them.
    Written(MetadataOffset),
    /// The records will never be applied.
    Discarded,
}

/// A member of the metadata quorum. It can be cloned and called from any runtime.
#[derive(Debug, Clone)]
pub struct MetadataQuorum {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    node: Arc<Node>,
    handle: Handle,
    _runtime: ControlRuntime,
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.node.stopping.send_replace(true);
    }
}

impl MetadataQuorum {
    /// Opens the metadata log and starts Raft. Returns without waiting for a cluster. The node joins or creates a
    /// cluster in the background. That works only if the caller passes the other members' requests to
    /// [`handle`](Self::handle).
    ///
    /// # Errors
    /// The directory is damaged or belongs to another node or cluster, or the configuration is invalid. Nothing was
    /// changed.
    pub fn start(
        config: QuorumConfig,
        file_system: Arc<dyn FileSystem>,
        transport: Arc<dyn RaftTransport>,
    ) -> BoxFuture<'static, Result<Self, QuorumError>> {
        // A future is compiled in the crate that polls it. Without the box, each caller would compile openraft again.
        Box::pin(Self::start_on_its_runtime(config, file_system, transport))
    }

    async fn start_on_its_runtime(
        config: QuorumConfig,
        file_system: Arc<dyn FileSystem>,
        transport: Arc<dyn RaftTransport>,
    ) -> Result<Self, QuorumError> {
        let runtime = ControlRuntime::start(config.threads, "raft")?;
        let handle = runtime.handle().clone();
        let started = handle.spawn(start::start(config, file_system, transport)).await;
        let node = started.unwrap_or_else(|_| Err(QuorumError::Raft("Raft panicked during its start".to_owned())))?;
        Ok(Self {
            inner: Arc::new(Inner {
                node,
                handle,
                _runtime: runtime,
            }),
        })
    }

    /// A receiver of the newest applied metadata image.
    #[must_use]
    pub fn images(&self) -> watch::Receiver<Arc<AppliedImage>> {
        self.inner.node.applied.images.subscribe()
    }

    /// Whether all voters may have started from copied disks, and the cluster may still share its original's generation.
    pub(crate) fn may_be_clone(&self) -> bool {
        self.inner.node.may_be_clone.load(Ordering::Acquire)
    }

    /// Notes that the cluster shares no generation. The other members learn that from this one.
    pub(crate) fn on_own_generation(&self) {
        self.inner.node.may_be_clone.store(false, Ordering::Release);
    }

    /// The applied batches after `offset`, for the metadata stream. `None` if they aren't in memory any more, or if no
    /// batch starts at `offset`. In that case the broker needs a snapshot of the whole metadata image.
    #[must_use]
    pub fn batches_since(&self, offset: MetadataOffset) -> Option<Vec<Arc<AppliedBatch>>> {
        self.inner.node.applied.recent.since(offset)
    }

    /// Converts a metadata offset to the index of the Raft entry that ends there. DescribeQuorum uses it for the log
    /// end offset of a broker.
    #[must_use]
    pub fn index_at(&self, offset: MetadataOffset) -> u64 {
        let applied = Arc::clone(&self.images().borrow());
        if offset >= applied.offset {
            applied.index
        } else {
            self.inner.node.applied.recent.index_at(offset)
        }
    }

    /// The quorum's leader, and whether this node is the active controller.
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.node.leadership.subscribe()
    }

    /// Commits records as one entry, as the leader of `term`. `decided_on` is the offset of the image from which they
    /// were computed. Returns the offset after the records, once a majority has stored them and this node has applied
    /// them.
    ///
    /// Callers must wait for each write before starting the next. Otherwise the second write would be based on an
    /// outdated offset.
    ///
    /// # Errors
    /// See [`WriteError`]. After [`WriteError::Unknown`] the records may still be committed.
    pub async fn write(
        &self,
        term: u64,
        decided_on: MetadataOffset,
        records: &[MetadataRecord],
    ) -> Result<MetadataOffset, WriteError> {
        let node = &self.inner.node;
        let (encoded, tried) = run_for_records(records.len(), || {
            (encode_records(records), try_on_image(node, decided_on, records))
        });
        let limit = node.config.max_entry_bytes;
        if encoded.len() > limit {
            return Err(WriteError::TooLarge {
                size: encoded.len(),
                limit,
            });
        }
        tried?;
        let proposal = Proposal {
            decided_on,
            records: encoded,
        };
        self.on_raft(|node| async move { propose(&node, term, proposal).await })
            .await
            .unwrap_or_else(|| Err(WriteError::Fatal("raft's runtime is gone".to_owned())))
    }

    /// The outcome of a [`write`](Self::write) in `term` that ended with [`WriteError::Unknown`]. `None` if the outcome
    /// isn't final yet, or if this node can't determine it.
    ///
    /// FATE-1: the outcome is final once this node has applied an entry of a later term, because terms never decrease
    /// in a log. It is also final once the metadata image's offset is above `decided_on`, because records based on that
    /// older offset are refused (RAFT-3).
    pub async fn write_outcome(
        &self,
        term: u64,
        decided_on: MetadataOffset,
        records: &[MetadataRecord],
    ) -> Option<WriteOutcome> {
        let mut images = self.images();
        let decided = images.wait_for(|applied| applied.term > term || applied.offset > decided_on);
        let moved_on = matches!(timeout(OUTCOME_DEADLINE, decided).await, Ok(Ok(_)));
        let batches = self.batches_since(decided_on).filter(|_| moved_on)?;
        let written = batches
            .first()
            .filter(|batch| batch.term == term && batch.records == encode_records(records));
        Some(written.map_or(WriteOutcome::Discarded, |batch| WriteOutcome::Written(batch.end_offset)))
    }

    /// Confirms with a majority that this node is still the leader (Raft's ReadIndex, without relying on clocks). Waits
    /// until this node has applied everything that was committed before the call. Returns the image's offset.
    ///
    /// # Errors
    /// This node isn't the leader, or no majority answered within two election timeouts.
    pub async fn read_barrier(&self) -> Result<MetadataOffset, ReadError> {
        let read = self.on_raft(|node| async move {
            if *node.stopping.borrow() {
                return Err(ReadError::NotLeader);
            }
            let slack = node.quorum_slack(&node.metrics());
            let deadline = node.link_timeout() + slack;
            let read =
                LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(node.config.election_max + slack);
            match tokio::time::timeout(deadline, node.raft.ensure_linearizable(read)).await {
                Ok(Ok(_)) => Ok(node.applied.images.borrow().offset),
                Ok(Err(RaftError::Fatal(fatal))) => Err(ReadError::Fatal(fatal.to_string())),
                Ok(Err(RaftError::APIError(_))) | Err(_) => Err(ReadError::NotLeader),
            }
        });
        read.await
            .unwrap_or_else(|| Err(ReadError::Fatal("raft's runtime is gone".to_owned())))
    }

    /// Handles a request of another member. It is the receiving side of [`RaftTransport::call`].
    pub async fn handle(&self, request: Bytes) -> Bytes {
        self.on_raft(|node| node.handle(request)).await.unwrap_or_default()
    }

    /// Checks whether the leader is alive, after its connections were closed. If its port refuses connections, another
    /// leader is elected at once. An unnecessary call is safe, because at worst it starts an election.
    pub async fn suspect_leader(&self) {
        let _ = self.on_raft(|node| async move { node.suspect_leader().await }).await;
    }

    /// Makes a node a voter within `deadline`. Only the leader can do that. The node must be reachable, and first
    /// catches up as a learner. `address` is required for a node that isn't a learner yet. After a failure the voters
    /// are unchanged.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn add_voter(
        &self,
        node_id: BrokerId,
        directory_id: DirectoryId,
        address: Option<VoterAddress>,
        deadline: Duration,
    ) -> Result<(), MembershipError> {
        let added = self.on_raft(|node| async move { node.add_voter(node_id, directory_id, address, deadline).await });
        added
            .await
            .unwrap_or_else(|| Err(MembershipError::Rejected("raft's runtime is gone".to_owned())))
    }

    /// Removes a member from the quorum, unless no reachable majority would remain. Only the leader can do that. A
    /// leader that removes itself steps down afterwards.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn remove_voter(&self, node_id: BrokerId, directory_id: DirectoryId) -> Result<(), MembershipError> {
        let removed = self.on_raft(|node| async move { node.remove(node_id, directory_id).await });
        removed
            .await
            .unwrap_or_else(|| Err(MembershipError::Rejected("raft's runtime is gone".to_owned())))
    }

    /// The reason why this node isn't yet part of a quorum with a leader. `None` once it is.
    #[must_use]
    pub fn waiting_for(&self) -> Option<String> {
        self.inner.node.waiting.borrow().clone()
    }

    /// Transfers leadership to the voter with the longest log, before this node stops. Does nothing on a follower.
    pub async fn resign(&self) {
        let _ = self.on_raft(|node| async move { node.resign().await }).await;
    }

    /// Leaves the leadership to the voter on node `successor`, or to another one. Returns false if this node leads on.
    pub async fn hand_over(&self, successor: BrokerId) -> bool {
        let ended = self.on_raft(|node| async move { node.hand_over(successor).await });
        ended.await.unwrap_or(false)
    }

    /// The remaining time during which no other controller can become active. It is zero if this node isn't the active
    /// controller, or if no majority answered it recently.
    #[must_use]
    pub fn undisputed_for(&self) -> Duration {
        self.inner.node.undisputed_for()
    }

    /// How long the current or a recent write of the metadata log has taken, with its syncs.
    #[must_use]
    pub fn write_time(&self) -> Duration {
        self.inner.node.log.times().write_time()
    }

    /// The committed index according to the leader. This node may not have all entries up to it yet.
    #[must_use]
    pub fn committed_elsewhere(&self) -> u64 {
        self.inner.node.committed_elsewhere.load(Ordering::Relaxed)
    }

    /// The status of the metadata quorum, as known by this node.
    #[must_use]
    pub fn status(&self) -> QuorumStatus {
        self.inner.node.status()
    }

    /// Time since the last Raft message from a node, under any of its directory ids. `None` if there was none since
    /// this process started.
    #[must_use]
    pub fn last_contact(&self, node_id: BrokerId) -> Option<Duration> {
        let status = self.status();
        let members = status.voters.into_iter().chain(status.learners);
        members
            .filter(|member| member.node_id == node_id)
            .filter_map(|member| member.last_contact)
            .min()
    }

    /// The cluster id. `None` until this node has joined or created a cluster.
    #[must_use]
    pub fn cluster_id(&self) -> watch::Receiver<Option<ClusterId>> {
        self.inner.node.wire.identity.watch_cluster_id()
    }

    /// This node's id.
    #[must_use]
    pub fn node_id(&self) -> BrokerId {
        self.inner.node.node_id()
    }

    /// The name of the listener that this node uses to connect to other controllers.
    pub(crate) fn listener_name(&self) -> &str {
        &self.inner.node.config.listener_name
    }

    pub(crate) fn restore_source(&self) -> Option<&dyn crate::RestoreSource> {
        self.inner.node.config.restore_source.as_deref()
    }

    /// Whether the quorum's first records come from a restore point.
    pub(crate) fn is_founded_for_restore(&self) -> bool {
        super::members::founding::is_restored(self.inner.node.wire.identity.recoveries())
    }

    /// The id of this node's metadata log directory.
    #[must_use]
    pub fn directory_id(&self) -> DirectoryId {
        self.inner.node.wire.identity.directory_id
    }

    /// Raft's runtime. The service that receives Raft requests runs there, so a busy broker can't delay it.
    #[must_use]
    pub fn runtime(&self) -> Handle {
        self.inner.handle.clone()
    }

    /// Waits for an error that the quorum can't recover from: a failed sync, damage or a panic. The process must exit
    /// then (RAFT-1).
    pub async fn fatal(&self) -> FatalError {
        let mut fatal = self.inner.node.fatal.subscribe();
        match fatal.wait_for(Option::is_some).await.map(|fatal| fatal.clone()) {
            Ok(Some(error)) => error,
            _ => std::future::pending().await,
        }
    }

    /// Stops cleanly. Syncs the log after Raft has stopped, and stores the applied image for the next start.
    pub async fn shutdown(&self) {
        let _ = self.on_raft(|node| async move { node.stop(true).await }).await;
    }

    /// Stops like a killed process, without a final sync. Only tests use it.
    pub async fn kill(&self) {
        let _ = self.on_raft(|node| async move { node.stop(false).await }).await;
    }

    /// Runs `work` on Raft's runtime. `None` if the runtime has stopped or `work` panicked.
    async fn on_raft<F>(&self, work: impl FnOnce(Arc<Node>) -> F) -> Option<F::Output>
    where
        F: Future<Output: Send + 'static> + Send + 'static,
    {
        self.inner.handle.spawn(work(Arc::clone(&self.inner.node))).await.ok()
    }
}

/// Checks that the records can be applied. A committed entry that can't be applied would stop every node that replays
/// it.
fn try_on_image(node: &Node, decided_on: MetadataOffset, records: &[MetadataRecord]) -> Result<(), WriteError> {
    let applied = Arc::clone(&node.applied.images.borrow());
    if applied.offset != decided_on {
        return Err(WriteError::Refused {
            decided_on,
            actual: applied.offset,
        });
    }
    let mut image = (*applied.image).clone();
    records
        .iter()
        .try_for_each(|record| image.replay(record))
        .map_err(|error| WriteError::Invalid(error.to_string()))
}

async fn propose(node: &Node, term: u64, proposal: Proposal) -> Result<MetadataOffset, WriteError> {
    let mut leadership = node.leadership.subscribe();
    let leads = |leadership: &Leadership| leadership.active && leadership.term == term;
    if *node.stopping.borrow() || !leads(&leadership.borrow_and_update()) {
        return Err(WriteError::NotLeader);
    }
    let decided_on = proposal.decided_on;
    let (responder, response) = ProgressResponder::complete_only();
    if let Err(fatal) = node.raft.write(proposal).responder(responder).with_leader(term).await {
        if *node.stopping.borrow() {
            return Err(WriteError::NotLeader);
        }
        return Err(WriteError::Fatal(fatal.to_string()));
    }
    let response = tokio::select! {
        biased;
        response = response => response,
        // Stop waiting when leadership is lost. Without a majority, openraft would never complete the write.
        _ = leadership.wait_for(|leadership| !leads(leadership)) => return Err(WriteError::Unknown),
    };
    match response {
        // openraft stopped because the node is shutting down, so this isn't a fatal error.
        Ok(Err(_)) | Err(_) if *node.stopping.borrow() => Err(WriteError::Unknown),
        Ok(Ok(response)) => match response.data {
            Outcome::Applied(offset) => Ok(offset),
            Outcome::Refused(actual) => Err(WriteError::Refused { decided_on, actual }),
        },
        Ok(Err(ClientWriteError::ForwardToLeader(_))) => Err(WriteError::NotLeader),
        Ok(Err(_)) => Err(WriteError::Unknown),
        Err(_) => Err(WriteError::Fatal("raft core is gone".to_owned())),
    }
}
