//! The configuration of a quorum member.
//!
//! The timeouts can be long (heartbeat 250 ms, election after 1.5 to 2 s), because they only have to detect hosts that
//! stop answering. A leader whose port refuses connections is replaced at once (see `election`).

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rpc::Delays;
use tokio::sync::watch;
use types::{BrokerId, ClusterId};

use crate::RestoreSource;

/// The address of a controller.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct VoterAddress {
    /// The controller's `node.id`. `None` for an entry of `controller.quorum.bootstrap.servers`, which has no node id.
    pub node_id: Option<BrokerId>,
    /// Host name or IP address. It is resolved for each connection.
    pub host: String,
    /// Port of the controller listener.
    pub port: u16,
}

impl std::fmt::Display for VoterAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.node_id {
            Some(node) => write!(f, "{node}@{}:{}", self.host, self.port),
            None => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// One of a member's controller listeners.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberListener {
    /// The listener's name, in upper case.
    pub name: String,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
}

/// The thread that writes and syncs the metadata log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogIo {
    /// A dedicated thread. Requests that arrive during a sync are written and synced together (group commit).
    Thread,
    /// The calling task writes the log itself. The simulator uses this, because its disk never blocks.
    Inline,
}

/// The runtime of Raft's tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RaftThreads {
    /// A separate runtime with its own thread, so that a busy broker can't delay heartbeats and cause an election. Long
    /// or blocking work runs on other threads.
    Own,
    /// The caller's runtime, on which [`MetadataQuorum::start`](super::MetadataQuorum::start) runs. The simulator and
    /// tests use it.
    Current,
}

/// The settings of a quorum member.
#[derive(Debug, Clone)]
pub struct QuorumConfig {
    /// This node's `node.id`.
    pub node_id: BrokerId,
    /// Host name under which other nodes reach this node's first controller listener.
    pub host: String,
    /// Port of this node's first controller listener.
    pub port: u16,
    /// All controller listeners of this node. Empty if it has only one.
    pub listeners: Vec<MemberListener>,
    /// The listener that this node uses to connect to other controllers. It is the first of
    /// `controller.listener.names`.
    pub listener_name: String,
    /// The metadata log directory. It is created if it doesn't exist.
    pub directory: PathBuf,
    /// The configured cluster id. A new cluster gets this id, and the node refuses any other cluster.
    pub cluster_id: Option<ClusterId>,
    /// The cluster that the node's log directories belong to. If it is set, the node neither joins another cluster nor
    /// creates a new one.
    pub registered_in: Option<ClusterId>,
    /// Set if the node's mark file shows that it has been in a cluster. The node then takes no part in creating a
    /// cluster, and gives this reason. It still joins an existing one.
    pub mark_refusal: Option<String>,
    /// The cluster id that `kafka-storage.sh format` wrote into the node's directories, if no broker has used them yet.
    /// A node with an empty metadata log creates the cluster with this id, and never joins a cluster with another id.
    pub formatted_for: Option<ClusterId>,
    /// `controller.quorum.voters`, or `controller.quorum.bootstrap.servers` (without node ids). May include this node.
    pub voters: Vec<VoterAddress>,
    /// Whether the node asks to become a voter of an existing cluster. If false, it stays a learner (an observer).
    pub wants_vote: bool,
    /// `controller.quorum.auto.join.enable`: whether a new controller asks to become a voter by itself.
    pub auto_join: bool,
    /// `klamm.accept.metadata.loss`: whether a copied directory takes part without waiting for all other voters.
    pub accepts_loss: bool,
    /// The points of the node's bucket. The node asks for them before it creates a cluster.
    pub restore_source: Option<Arc<dyn RestoreSource>>,
    /// Interval between the leader's heartbeats.
    pub heartbeat: Duration,
    /// The timeout of a call that waits for no disk. openraft knows it as its shortest election timeout.
    pub election_min: Duration,
    /// The leader's lease: for this long after a heartbeat, a follower refuses to vote for another node. All voters must
    /// agree on it, so no key changes it. openraft knows it as its longest election timeout.
    pub election_max: Duration,
    /// `controller.quorum.fetch.timeout.ms`.
    pub fetch_timeout: Duration,
    /// `controller.quorum.election.timeout.ms`.
    pub election_timeout: Duration,
    /// `controller.quorum.election.backoff.max.ms`.
    pub election_backoff_max: Duration,
    /// How busy this node and the other members are.
    pub delays: Delays,
    /// A snapshot is taken after this many new log entries.
    pub snapshot_entries: u64,
    /// A snapshot is taken after this many bytes of new log entries.
    pub snapshot_bytes: u64,
    /// Timeout for one follower to receive and install a snapshot.
    pub install_snapshot_timeout: Duration,
    /// Size at which a log segment is closed.
    pub segment_bytes: u64,
    /// Maximum size of the records of one [`write`](super::MetadataQuorum::write).
    pub max_entry_bytes: usize,
    /// Bytes of memory for caching the newest log entries. The cache of applied batches has a budget of the same size.
    pub recent_bytes: usize,
    /// The thread that syncs the log.
    pub log_io: LogIo,
    /// The time of one sync with [`LogIo::Inline`], for tests of slow disks in virtual time.
    pub sync_time: Option<watch::Receiver<Duration>>,
    /// The runtime of Raft's tasks.
    pub threads: RaftThreads,
    /// The directory of the sled database that caches the metadata image across restarts. sled always uses the real
    /// file system, never a simulated disk. `None` disables the cache.
    pub image_cache: Option<PathBuf>,
    /// Seed for generated ids. `None` uses the operating system's randomness. The simulator must change the seed after
    /// wiping a disk, or the new disk would get the old directory id.
    pub seed: Option<u64>,
}

impl QuorumConfig {
    /// The production defaults for this node.
    #[must_use]
    pub fn new(node_id: BrokerId, host: impl Into<String>, port: u16, directory: impl Into<PathBuf>) -> Self {
        let directory = directory.into();
        Self {
            node_id,
            host: host.into(),
            port,
            listeners: Vec::new(),
            listener_name: String::new(),
            image_cache: Some(directory.join("image-cache")),
            directory,
            cluster_id: None,
            registered_in: None,
            mark_refusal: None,
            formatted_for: None,
            voters: Vec::new(),
            wants_vote: true,
            auto_join: true,
            accepts_loss: false,
            restore_source: None,
            heartbeat: Duration::from_millis(250),
            election_min: Duration::from_millis(500),
            election_max: Duration::from_millis(1000),
            fetch_timeout: Duration::from_millis(2000),
            election_timeout: Duration::from_millis(1000),
            election_backoff_max: Duration::from_millis(1000),
            delays: Delays::default(),
            snapshot_entries: 10_000,
            snapshot_bytes: 64 << 20,
            install_snapshot_timeout: Duration::from_secs(300),
            segment_bytes: 16 << 20,
            max_entry_bytes: metadata::record::MAX_ENTRY_BYTES,
            recent_bytes: 16 << 20,
            log_io: LogIo::Thread,
            sync_time: None,
            threads: RaftThreads::Own,
            seed: None,
        }
    }

    /// How long this node waits for a message from the leader before it probes the leader's port.
    pub(super) fn patience(&self) -> Duration {
        self.heartbeat * 3 / 2
    }
}
