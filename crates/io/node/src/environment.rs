//! The network, disk, clock and randomness that are passed to a node. This crate never gets the time, random numbers or
//! the host name directly from the operating system.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use broker::{BlockingPool, Dialer};
use bucket::Bucket;
use controller::raft::{LogIo, QuorumConfig, RaftThreads};
use login::NodeSecurity;
use metadata::levels::Release;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use rpc::Network;
use storage::FileSystem;
use tokio::sync::watch;
use types::{BootId, Clock, NewUuid, Uuid, random_uuid};

/// The network, disk, clock and other resources of a node. They are real in the server, and simulated in tests.
#[derive(Debug)]
pub struct NodeEnvironment {
    /// The connections to other nodes.
    pub network: Arc<dyn Network>,
    /// The connections on which the node is a Kafka client: those of mirrors.
    pub dialer: Arc<dyn Dialer>,
    /// The object store that `klamm.bucket.url` names.
    pub bucket: Option<Arc<dyn Bucket>>,
    /// The keystores, truststores and logins that were loaded from the configuration.
    pub security: Arc<NodeSecurity>,
    /// The file system that holds the node's logs and metadata.
    pub file_system: Arc<dyn FileSystem>,
    /// The machine's wall clock. [`crate::Node::start`] replaces it by a clock that the other nodes correct.
    pub clock: Arc<dyn Clock>,
    /// Where ids and random choices come from.
    pub entropy: Entropy,
    /// The id of the operating system's current boot. It shows whether the machine has rebooted, which matters because
    /// unsynced writes survive a killed process, but not a reboot.
    pub boot_id: BootId,
    /// The mount point of a volume that should hold the metadata log, and that isn't mounted.
    pub missing_mount: Option<PathBuf>,
    /// The machine's name. Listeners without a host are advertised under it, as in Kafka.
    pub host_name: String,
    /// The threads on which the node's work runs.
    pub threads: NodeThreads,
    /// The release that the node reports to other nodes.
    pub release: Release,
}

/// Where ids and random choices come from.
#[derive(Debug, Clone, Copy)]
pub enum Entropy {
    /// The operating system's random number generator.
    System,
    /// A seeded generator. The same seed gives the same ids. A node that has lost its disk needs a new seed, or its new
    /// directory would get the old directory's id.
    Seed(u64),
}

/// The threads on which the node's work runs.
#[derive(Debug, Clone)]
pub enum NodeThreads {
    /// Dedicated threads run Raft, the metadata log's writer, and blocking disk work such as fsyncs.
    Own,
    /// All work runs on the runtime that starts the node. This is for a simulated disk.
    Simulated {
        /// Whether the simulated disk responds. While this is false, disk work waits, as on a stalled disk.
        disk_answers: watch::Receiver<bool>,
        /// The time that a sync of the metadata log takes. With `None` it takes none.
        sync_time: Option<watch::Receiver<Duration>>,
        /// Number of log entries after which the quorum takes a snapshot.
        snapshot_entries: u64,
    },
}

impl Entropy {
    /// The seed from which the controller draws topic ids and replica placements.
    pub(crate) fn controller_seed(self) -> u64 {
        self.quorum_seed().unwrap_or_else(rand::random)
    }

    /// The seed from which the metadata quorum draws its ids. With `None`, it uses the operating system's randomness.
    pub(crate) fn quorum_seed(self) -> Option<u64> {
        match self {
            Self::System => None,
            Self::Seed(seed) => Some(seed),
        }
    }

    pub(crate) fn ids(self) -> Arc<dyn NewUuid> {
        match self {
            Self::System => Arc::new(SystemIds),
            Self::Seed(seed) => Arc::new(SeededIds(Mutex::new(StdRng::seed_from_u64(seed)))),
        }
    }
}

#[derive(Debug)]
struct SystemIds;

impl NewUuid for SystemIds {
    fn new_uuid(&self) -> Uuid {
        random_uuid(rand::random)
    }
}

#[derive(Debug)]
struct SeededIds(Mutex<StdRng>);

impl NewUuid for SeededIds {
    fn new_uuid(&self) -> Uuid {
        let mut random = self.0.lock();
        random_uuid(|| random.next_u64())
    }
}

impl NodeThreads {
    pub(crate) fn pool(&self) -> BlockingPool {
        match self {
            Self::Own => BlockingPool::threads(),
            Self::Simulated { disk_answers, .. } => BlockingPool::Gated(disk_answers.clone()),
        }
    }

    pub(crate) fn set_up(&self, quorum: &mut QuorumConfig) {
        match self {
            Self::Own => {
                quorum.log_io = LogIo::Thread;
                quorum.threads = RaftThreads::Own;
            }
            Self::Simulated {
                snapshot_entries,
                sync_time,
                ..
            } => {
                quorum.sync_time.clone_from(sync_time);
                quorum.log_io = LogIo::Inline;
                quorum.threads = RaftThreads::Current;
                quorum.snapshot_entries = *snapshot_entries;
                // A simulated node doesn't cache its metadata image on disk, because that cache would use the real
                // disk.
                quorum.image_cache = None;
            }
        }
    }
}
