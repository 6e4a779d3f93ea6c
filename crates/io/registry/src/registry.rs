//! A broker's part in the registry, and the start and end of its shard.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use auditing::Collector;
use config::{MemoryShare, ServerConfig};
use coordinators::{GroupCoordinator, LeaderCalls};
use http_server::HttpMemory;
use logging::RepeatedWarnings;
use metadata::schemas::has_registry;
use metadata::{ImageDelta, MetadataImage};
use parking_lot::Mutex;
use replicas::{ControllerClient, ImageListener, ReplicaManager};
use rpc::proto::SchemaCall;
use tokio::sync::Semaphore;
use types::ErrorCode;

use crate::cache::Cache;
use crate::ids::keep_storing;
use crate::shard::Shard;
use crate::topic::partition_id;

/// The threads that parse and compare schemas (SCH-4). With two, one slow schema stops no other request.
const THREADS: usize = 2;

/// A broker's part in the schema registry.
#[derive(Debug)]
pub struct Registry {
    pub(crate) config: Arc<ServerConfig>,
    pub(crate) replicas: Arc<ReplicaManager>,
    pub(crate) controllers: Arc<ControllerClient>,
    pub(crate) groups: Arc<GroupCoordinator>,
    pub(crate) audit: Arc<Collector>,
    pub(crate) calls: LeaderCalls<SchemaCall>,
    pub(crate) cache: Mutex<Cache>,
    pub(crate) threads: Arc<Semaphore>,
    pub(crate) warnings: RepeatedWarnings,
    pub(crate) requests: AtomicU64,
    pub(crate) failed_requests: AtomicU64,
    memory: Mutex<HttpMemory>,
    shard: Mutex<Option<Arc<Shard>>>,
}

/// The registry's figures on one broker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RegistryCounts {
    /// The HTTP requests.
    pub requests: u64,
    /// Those with a status of 500 or above.
    pub failed_requests: u64,
    /// The subjects, or 0 unless this broker has the state.
    pub subjects: usize,
    /// The schemas, or 0 unless this broker has the state.
    pub schemas: usize,
}

impl Registry {
    /// Starts nothing.
    #[must_use]
    pub fn new(
        config: &Arc<ServerConfig>,
        replicas: &Arc<ReplicaManager>,
        controllers: &Arc<ControllerClient>,
        groups: &Arc<GroupCoordinator>,
        calls: LeaderCalls<SchemaCall>,
        audit: &Arc<Collector>,
    ) -> Arc<Self> {
        let node = Arc::clone(config);
        Arc::new(Self {
            memory: Mutex::new(HttpMemory::of_node(move || node.memory.bytes_for(MemoryShare::Http))),
            config: Arc::clone(config),
            replicas: Arc::clone(replicas),
            controllers: Arc::clone(controllers),
            groups: Arc::clone(groups),
            audit: Arc::clone(audit),
            calls,
            cache: Mutex::default(),
            threads: Arc::new(Semaphore::new(THREADS)),
            warnings: RepeatedWarnings::default(),
            requests: AtomicU64::new(0),
            failed_requests: AtomicU64::new(0),
            shard: Mutex::default(),
        })
    }

    /// The figures for metrics.
    #[must_use]
    pub fn counts(&self) -> RegistryCounts {
        let latest = self.shard.lock().as_ref().map(|shard| shard.latest());
        RegistryCounts {
            requests: self.requests.load(Ordering::Relaxed),
            failed_requests: self.failed_requests.load(Ordering::Relaxed),
            subjects: latest.as_ref().map_or(0, |it| it.state.subject_count()),
            schemas: latest.as_ref().map_or(0, |it| it.state.schema_count()),
        }
    }

    /// From now on, the registry's work comes out of the memory that the node's other HTTP ports use.
    pub fn share_memory(&self, memory: HttpMemory) {
        *self.memory.lock() = memory;
    }

    pub(crate) fn memory(&self) -> HttpMemory {
        self.memory.lock().clone()
    }

    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        self.replicas.shared().image.load_full()
    }

    /// The shard of the current leader epoch. The first call in an epoch starts it.
    pub(crate) fn shard(&self) -> Result<Arc<Shard>, ErrorCode> {
        let id = partition_id(&self.image()).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let partition = self.replicas.partition(id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let status = partition.status();
        if !status.is_leader {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let reads = self.replicas.reads_of(partition.directory());
        let mut shard = self.shard.lock();
        shard.take_if(|it| !it.runs_on(&partition) || it.epoch < status.leader_epoch);
        Ok(Arc::clone(shard.get_or_insert_with(|| {
            let shard = Shard::start(id, partition, &status, reads.clone());
            let (shared, controllers) = (Arc::clone(self.replicas.shared()), Arc::clone(&self.controllers));
            tokio::spawn(keep_storing(Arc::downgrade(&shard), shared, controllers));
            shard
        })))
    }
}

impl ImageListener for Registry {
    fn on_image(&self, image: &Arc<MetadataImage>, _delta: &ImageDelta) {
        let is_over = |shard: &mut Arc<Shard>| image.partition(shard.id).is_none_or(|it| it.leader_epoch > shard.epoch);
        self.shard.lock().take_if(is_over);
        // The highest id must reach the metadata even if no client asks.
        if has_registry(image) {
            let _ = self.shard();
        }
        self.calls.on_image();
    }
}
