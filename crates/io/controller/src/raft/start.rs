//! Starts and stops a quorum member.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use metadata::MetadataImage;
use openraft::{Config, Raft, SnapshotPolicy};
use storage::FileSystem;
use tokio::sync::watch;

use super::files::identity::Identity;
use super::files::image_cache::ImageCache;
use super::files::origin::Origin;
use super::files::snapshots::Snapshots;
use super::log_store::LogStore;
use super::members::learner_terms::{LearnerTerms, pass_learner_terms};
use super::members::{bootstrap, copied, recover};
use super::network::{Network, Votes, Wire};
use super::node::Node;
use super::peers::Peers;
use super::state_machine::{Applied, StateMachine};
use super::type_config::{Member, SnapshotMeta, has_voter};
use super::{Leadership, LogIo, QuorumConfig, QuorumError, RaftTransport, election, election_timer, leadership};

/// Maximum number of entries in a request. `MAX_READ_BYTES` of the log store limits their size.
const MAX_PAYLOAD_ENTRIES: u64 = 300;

/// Opens the metadata log directory, and starts Raft and this member's background tasks.
pub(super) async fn start(
    config: QuorumConfig,
    file_system: Arc<dyn FileSystem>,
    transport: Arc<dyn RaftTransport>,
) -> Result<Arc<Node>, QuorumError> {
    // An error on the metadata log ends the process, and a lack of descriptors must not.
    let file_system = storage::waiting_for_descriptors(file_system);
    let identity = Identity::open(&config, &file_system)?;
    let mut node = open(&config, &file_system, &transport, identity).await?;
    let origin = Origin::of(&file_system, &config.directory);
    // A blank copy can't ask the voters. Its directory id may have become a voter's since the copy was made.
    let is_blank_copy = node.is_blank() && origin.is_copy()?;
    if is_blank_copy || node.is_to_join_anew().await {
        // Raft must stop before the metadata log directory is emptied.
        let _ = node.raft.shutdown().await;
        let identity = node.wire.identity.begin_anew(file_system.as_ref())?;
        let reason = if is_blank_copy {
            "the directory is a copy from before this node joined the quorum"
        } else {
            "the disk has lost this node's vote, or records that it acknowledged"
        };
        tracing::warn!(old_identity = %node.wire.member, new_directory_id = %identity.directory_id, reason,
            "deleted the metadata log, rejoining the metadata quorum");
        node = open(&config, &file_system, &transport, identity).await?;
    }
    // The only voter of a quorum has nobody to ask, and elects itself at once.
    let is_alone = node.is_only_voter() && node.listed_others().next().is_none();
    let is_copy = origin.is_copy()?;
    if is_copy {
        origin.mark_clone()?;
    }
    node.may_be_clone
        .store(is_copy || origin.has_clone_mark()?, Ordering::Release);
    if is_copy && !config.accepts_loss && !is_alone {
        node.is_unconfirmed_copy.store(true, Ordering::Release);
    } else {
        origin.claim()?;
    }
    companion(&node, copied::run(Arc::clone(&node), origin));
    companion(&node, leadership::follow_metrics(Arc::clone(&node)));
    companion(&node, election::watch_leader(Arc::clone(&node)));
    companion(&node, election_timer::run(Arc::clone(&node)));
    companion(&node, bootstrap::run(Arc::clone(&node)));
    companion(&node, pass_learner_terms(Arc::clone(&node)));
    if node.is_only_voter() && node.may_stand() {
        // This node is the only voter, so it starts the election without waiting for a timeout.
        let _ = node.raft.trigger().elect(false).await;
    }
    Ok(node)
}

/// Opens the stored state and starts Raft. It starts no election by itself.
async fn open(
    config: &QuorumConfig,
    file_system: &Arc<dyn FileSystem>,
    transport: &Arc<dyn RaftTransport>,
    identity: Identity,
) -> Result<Arc<Node>, QuorumError> {
    let raft_config = raft_config(config)?;
    let identity = Arc::new(identity);
    let fatal = watch::Sender::new(None);
    let log = LogStore::open(config, Arc::clone(file_system), fatal.clone())?;
    let snapshots = Arc::new(Snapshots::open(Arc::clone(file_system), &config.directory)?);
    check_history(&log, &snapshots)?;
    check_admissible(config, &identity, &log, &snapshots)?;
    let applied = Arc::new(Applied::new(config.recent_bytes));
    let cached = config
        .image_cache
        .clone()
        .and_then(|path| usable(ImageCache(path).take(), &log, &snapshots));
    let inline = config.log_io == LogIo::Inline;
    let machine = StateMachine::new(Arc::clone(&applied), Arc::clone(&snapshots), cached, inline);
    let member = Member {
        node_id: config.node_id,
        directory_id: identity.directory_id,
        host: config.host.clone(),
        port: config.port,
        listeners: config.listeners.clone(),
    };
    let raft_id = member.raft_id();
    let wire = Arc::new(Wire {
        member,
        raft_id,
        listener_name: config.listener_name.clone(),
        identity,
        transport: Arc::clone(transport),
        peers: Peers::default(),
        moved: super::members::moved::MovedVoters::default(),
        delays: config.delays.clone(),
        append_deadline: config.election_max,
        install_deadline: config.install_snapshot_timeout,
        fatal: fatal.clone(),
        votes: Votes::default(),
        matched: super::answers::Matched::default(),
        learner_terms: LearnerTerms::default(),
        log: log.clone(),
    });
    let raft = Raft::new(
        raft_id,
        Arc::new(raft_config),
        Network(Arc::clone(&wire)),
        log.clone(),
        machine,
    )
    .await
    .map_err(|error| QuorumError::Raft(error.to_string()))?;
    let _ = wire.votes.0.set(raft.metrics());
    Ok(Arc::new(Node {
        config: config.clone(),
        wire,
        raft,
        log,
        snapshots,
        applied,
        leadership: watch::Sender::new(Leadership::default()),
        fatal,
        stopping: watch::Sender::new(false),
        waiting: watch::Sender::new(None),
        receiving: tokio::sync::Mutex::new(None),
        admissions: tokio::sync::Mutex::new(()),
        joins: tokio::sync::Semaphore::new(crate::raft::members::membership::JOINS_MAX),
        operator: tokio::sync::Mutex::new(()),
        heard_of_recovery: AtomicBool::new(false),
        is_unconfirmed_copy: AtomicBool::new(false),
        may_be_clone: AtomicBool::new(false),
        is_handing_over: AtomicBool::new(false),
        committed_elsewhere: AtomicU64::new(0),
    }))
}

/// Spawns a background task of this member. A panic in the task is fatal for the process, like one in Raft itself.
fn companion(node: &Arc<Node>, task: impl Future<Output = ()> + Send + 'static) {
    let node = Arc::clone(node);
    let running = tokio::spawn(task);
    tokio::spawn(async move {
        if let Err(error) = running.await
            && error.is_panic()
        {
            node.report_fatal(format!("a task of the metadata quorum panicked: {error}"));
        }
    });
}

fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn raft_config(config: &QuorumConfig) -> Result<Config, QuorumError> {
    let raft = Config {
        cluster_name: "metadata".to_owned(),
        // `election::watch_leader` sends the heartbeats. For openraft this is the deadline of one, and so the longest
        // round trip that works. It must be below the election timeout.
        heartbeat_interval: milliseconds(config.election_min).saturating_sub(1),
        election_timeout_min: milliseconds(config.election_min),
        election_timeout_max: milliseconds(config.election_max),
        install_snapshot_timeout: milliseconds(config.install_snapshot_timeout),
        max_payload_entries: MAX_PAYLOAD_ENTRIES,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(config.snapshot_entries),
        // Keep openraft from purging the log. `leadership::follow_metrics` purges it instead, up to the older of the
        // two stored snapshots.
        max_in_snapshot_log_to_keep: u64::MAX,
        replication_lag_threshold: config.snapshot_entries.saturating_mul(2),
        enable_tick: false,
        // `election_timer` starts the elections.
        enable_elect: false,
        // The leader resends lost entries to a member whose disk was restored from an older copy (RAFT-8). The module
        // `answers` limits how often that happens.
        allow_log_reversion: Some(true),
        // A restarted leader must win a new election, because it has lost the in-memory state of its old term.
        enable_leader_restore: Some(false),
        backoff: Some("50ms 100ms 200ms ...500ms".to_owned()),
        ..Config::default()
    };
    raft.validate().map_err(|error| QuorumError::Config(error.to_string()))
}

/// Fails if this node has written the log as the only voter, under another directory id. Nobody could admit the new id.
fn check_admissible(
    config: &QuorumConfig,
    identity: &Identity,
    log: &LogStore,
    snapshots: &Snapshots,
) -> Result<(), QuorumError> {
    if identity.has_voted() {
        return Ok(());
    }
    let Some(membership) = recover::stored_membership(log, snapshots)? else {
        return Ok(());
    };
    let is_lost_self =
        |member: &Member| member.node_id == config.node_id && member.directory_id != identity.directory_id;
    if membership.nodes().next().is_some() && membership.nodes().all(|(_, member)| is_lost_self(member)) {
        return Err(QuorumError::Raft(format!(
            "{} and its copy are lost, and this node is the only voter: put the file back from a backup, or see \
             docs/guide/lost-metadata.md",
            config.directory.join("identity").display()
        )));
    }
    Ok(())
}

/// Fails if the log's purged entries aren't all contained in a snapshot.
pub(super) fn check_history(log: &LogStore, snapshots: &Snapshots) -> Result<(), QuorumError> {
    let Some(purged) = log.purged() else { return Ok(()) };
    let newest = snapshots
        .newest()
        .map_or(0, |snapshot| crate::raft::files::snapshots::last_index(&snapshot.meta));
    if newest < purged.index {
        return Err(QuorumError::Raft(format!(
            "the log begins after index {}, but no intact snapshot reaches that index (the newest ends at {newest}): \
             empty the metadata log directory `__cluster_metadata-0`, so that the node joins as a new voter and \
             copies the metadata",
            purged.index
        )));
    }
    Ok(())
}

/// Keeps the cached image only if it matches this node's log or newest snapshot, and isn't older than that snapshot
/// (RAFT-5).
fn usable(
    cached: Option<(SnapshotMeta, MetadataImage)>,
    log: &LogStore,
    snapshots: &Snapshots,
) -> Option<(SnapshotMeta, MetadataImage)> {
    cached.filter(|(meta, _)| {
        let snapshot = snapshots.newest().and_then(|snapshot| snapshot.meta.last_log_id);
        let snapshot = snapshot.map(super::codec::log_id_from);
        let held = meta
            .last_log_id
            .is_some_and(|id| log.log_id_at(id.index) == Some(id) || snapshot == Some(id));
        held && meta.last_log_id >= snapshot
    })
}

impl Node {
    fn is_only_voter(&self) -> bool {
        self.metrics().membership_config.voter_ids().eq([self.raft_id()])
    }

    /// Transfers leadership to the voter with the longest log.
    pub(super) async fn resign(&self) {
        let metrics = self.metrics();
        if !metrics.state.is_leader() {
            return;
        }
        let matched = metrics.replication.unwrap_or_default();
        let target = metrics
            .membership_config
            .voter_ids()
            .filter(|voter| *voter != self.raft_id() && self.has_live_link(*voter))
            .max_by_key(|voter| (matched.get(voter).copied().flatten(), std::cmp::Reverse(*voter)));
        let Some(target) = target else { return };
        let _ = self.raft.trigger().transfer_leader(target).await;
        let mut leadership = self.leadership.subscribe();
        let own = self.node_id();
        let moved =
            leadership.wait_for(|leadership| leadership.leader.as_ref().is_some_and(|(leader, _)| *leader != own));
        let _ = tokio::time::timeout(self.config.election_max, moved).await;
    }

    /// Stops Raft and this member's background tasks. A clean stop also syncs the log and caches the image.
    pub(super) async fn stop(&self, clean: bool) {
        if self.stopping.send_replace(true) {
            return;
        }
        // Mark this node as inactive first, so that new requests are refused before they reach the stopped openraft
        // core.
        self.leadership
            .send_if_modified(|leadership| std::mem::replace(&mut leadership.active, false));
        let _ = self.raft.shutdown().await;
        if !clean || self.fatal.borrow().is_some() {
            return;
        }
        if let Err(error) = self.log.flush().await {
            self.report_fatal(format!("metadata log: {error}"));
            return;
        }
        let Some(path) = self.config.image_cache.clone() else {
            return;
        };
        let meta = self.applied.position.lock().clone();
        let image = Arc::clone(&self.applied.images.borrow().image);
        if meta.last_log_id.is_some() {
            let store = move || {
                ImageCache(path).store(&meta, &image);
                Ok(())
            };
            let _ = super::state_machine::blocking(self.config.log_io == LogIo::Inline, store).await;
        }
    }

    pub(super) fn status(&self) -> super::QuorumStatus {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        let last_index = metrics.last_log_index.unwrap_or(0);
        let replica = |id: u64, member: &Member| {
            let own = id == self.raft_id();
            let matched_index = match &metrics.replication {
                Some(_) if own => Some(last_index),
                Some(all) => all.get(&id).copied().flatten().map(|matched| matched.index),
                None => None,
            };
            super::ReplicaStatus {
                address: self.wire.address_of(member),
                listeners: member.listeners.clone(),
                node_id: member.node_id,
                directory_id: member.directory_id,
                matched_index,
                lag: metrics
                    .replication
                    .is_some()
                    .then(|| last_index.saturating_sub(matched_index.unwrap_or(0))),
                last_caught_up: match &metrics.replication {
                    Some(_) if own => Some(Duration::ZERO),
                    Some(_) => self.wire.peers.since_caught_up(id),
                    None => None,
                },
                last_contact: if own {
                    Some(Duration::ZERO)
                } else {
                    self.wire.peers.silence(id)
                },
            }
        };
        let (voting, following): (Vec<_>, Vec<_>) = membership.nodes().partition(|(id, _)| has_voter(membership, **id));
        let leader = metrics.current_leader.and_then(|leader| membership.get_node(&leader));
        super::QuorumStatus {
            cluster_id: self.wire.identity.cluster_id(),
            directory_id: self.wire.identity.directory_id,
            term: metrics.current_term,
            leader: leader.map(|member| member.node_id),
            commit_index: metrics.local_committed.map_or(0, |id| id.index),
            applied_index: metrics.last_applied.map_or(0, |id| id.index),
            last_index,
            snapshot_index: metrics.snapshot.map_or(0, |id| id.index),
            purged_index: metrics.purged.map_or(0, |id| id.index),
            voters: voting.into_iter().map(|(id, member)| replica(*id, member)).collect(),
            learners: following.into_iter().map(|(id, member)| replica(*id, member)).collect(),
        }
    }
}
