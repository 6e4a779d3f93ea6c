//! The broker's state that all partitions and APIs share: identity, metadata image, queues, limits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use arc_swap::ArcSwap;
use config::{MemoryShare, ServerConfig};
use metadata::MetadataImage;
use storage::{DeletionTask, SharedPieces, TailBudget};
use tokio::sync::{Notify, mpsc, watch};
use types::{BrokerEpoch, BrokerId, Clock, TopicIdPartition};

use crate::client_memory::ClientMemory;
use crate::clock::SteadyClock;
use crate::findings::Findings;
use crate::healing::DamageReports;
use crate::memory::MemoryBudgets;
use crate::metadata::event_reports::EventReports;
use crate::metadata::{MetadataConfirmation, Peers, SessionLease, Witnesses};
use crate::metrics::ReplicaMetrics;
use crate::partition::{Activity, REACTOR_WRITES};
use crate::prompt_uploads::PromptUploads;
use crate::refused_topics::RefusedTopics;
use crate::repair_turns::RepairTurns;
use crate::replication::{FollowerSigns, UnsharedStarts};
use crate::sync_queue::SyncQueue;
use crate::write_gate::WriteGate;
use crate::write_slots::WriteSlots;

/// Capacity of the queue of partitions with an ISR change to send to the controller. If it overflows, the ISR reporter
/// scans all partitions instead.
const PROPOSALS_DEPTH: usize = 16_384;
/// Capacity of the queue of file deletions that wait for `file.delete.delay.ms`.
const DELETIONS_DEPTH: usize = 16_384;

/// Shared by all partitions of a broker.
#[derive(Debug)]
pub struct BrokerShared {
    /// This broker's id.
    pub local: BrokerId,
    /// This broker's epoch, or [`BrokerEpoch::NONE`] before registration.
    pub broker_epoch: AtomicI64,
    /// The shares of the memory limit.
    pub budgets: MemoryBudgets,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// A clock without jumps, for lags and windows. Its times are never stored or compared with those of `clock`.
    pub steady: Arc<dyn Clock>,
    /// The newest cluster metadata that this broker has applied.
    pub image: ArcSwap<MetadataImage>,
    /// Changes when a user may have been disconnected. Idle connections wait for this, and not for each new image.
    pub disconnections: watch::Sender<()>,
    /// Whether the metadata shows any replica in a full log directory. If none is, leaders skip the check that removes
    /// such replicas from the ISR (ISR-5).
    pub any_full: AtomicBool,
    /// Reachability of the other brokers, as seen from here.
    pub peers: Peers,
    /// The followers that have sent a message lately.
    pub(crate) follower_signs: FollowerSigns,
    /// `replica.lag.time.max.ms`.
    pub lag_time_max_ms: i64,
    /// The current `producer.id.expiration.ms`.
    pub(crate) producer_id_expiration_ms: AtomicI64,
    /// `klamm.bucket.copy`: the bucket gets the records of all topics.
    pub copies: bool,
    /// The partitions that compaction has rewritten, or waits for.
    pub prompt_uploads: PromptUploads,
    /// Whether leaders send consumers to followers (`replica.selector.class`).
    pub(crate) rack_aware_reads: bool,
    /// Whether an elected replica has ever waited for the bucket. Until then, no task searches all replicas for one.
    pub any_recovery: AtomicBool,
    /// Partitions whose ISR proposal waits to be sent.
    pub proposals: mpsc::Sender<TopicIdPartition>,
    /// Set when an ISR proposal didn't fit into `proposals`. The ISR reporter then scans all partitions.
    pub proposals_overflowed: AtomicBool,
    /// For [`crate::report_log_starts`].
    pub(crate) unshared_starts: UnsharedStarts,
    /// One for each entry of `log.dirs`.
    pub(crate) directories: Vec<DirectoryQueues>,
    /// Files to delete after `file.delete.delay.ms`.
    pub deletions: mpsc::Sender<DeletionTask>,
    /// Notified when a data directory is full. Queued files are then deleted without waiting for
    /// `file.delete.delay.ms`.
    pub hurry: Notify,
    /// The time until which this broker can be sure that it isn't fenced, and so still leads its partitions.
    pub lease: SessionLease,
    /// What other brokers know of this one, for the time after its lease.
    pub witnesses: Witnesses,
    /// The latest moment at which this broker's metadata was current.
    pub confirmation: MetadataConfirmation,
    /// Budget for the recently appended batches that all logs keep in memory.
    pub tails: TailBudget,
    /// The checked pieces of all logs that further consumers are about to read.
    pub pieces: SharedPieces,
    /// Limits how many async runtime threads block on the disk (WRITER-3).
    pub(crate) write_slots: WriteSlots,
    /// Limits the warning about too many open files or too little memory.
    limit_warning: logging::Reminder<LIMIT_WARNING_SECONDS>,
    /// The replicas' metrics.
    pub metrics: Arc<ReplicaMetrics>,
    /// The problems that this broker has found in its logs.
    pub findings: Findings,
    /// The internal topics that this broker has failed to create.
    pub(crate) refused_topics: RefusedTopics,
    /// The replicas with suspect, damaged or missing logs.
    pub(crate) damage: DamageReports,
    /// The events that the controller doesn't have yet.
    pub(crate) events: EventReports,
    /// Limits the warnings about stuck followers while there are many.
    pub(crate) stuck_followers: logging::Reminder,
    /// The busy replicas and the outdated checkpoints.
    pub(crate) activity: Activity,
}

/// What the replicas of one data directory wait for.
#[derive(Debug)]
pub(crate) struct DirectoryQueues {
    /// The appends that wait for the disk.
    pub(crate) gate: WriteGate,
    /// The logs that wait for a commit or a sync.
    pub(crate) syncs: SyncQueue,
    /// The repairs that wait for the disk time that clients leave.
    pub(crate) repairs: Arc<RepairTurns>,
    /// Notified when a log start offset or a promise to sync has to be checkpointed at once.
    pub(crate) checkpoint_due: Notify,
}

/// The receivers of the queues in [`BrokerShared`], for the background tasks.
#[derive(Debug)]
pub struct Queues {
    /// For [`crate::report_isr_changes`].
    pub proposals: mpsc::Receiver<TopicIdPartition>,
    /// For [`crate::ReplicaManager::start_tasks`].
    pub disk: DiskQueues,
}

/// The receiver of the queued file deletions.
#[derive(Debug)]
pub struct DiskQueues {
    pub(crate) deletions: mpsc::Receiver<DeletionTask>,
}

/// Minimum time between two warnings about too many open files or too little memory. Without it, every failed append
/// and flush would log a warning.
const LIMIT_WARNING_SECONDS: u64 = 10;

impl BrokerShared {
    /// Makes `image` the current one, and returns the previous one.
    pub fn swap_image(&self, image: &Arc<MetadataImage>) -> Arc<MetadataImage> {
        let older = self.image.swap(Arc::clone(image));
        if image.may_have_disconnected_since(&older) {
            self.disconnections.send_replace(());
        }
        older
    }

    /// Creates the state of a broker that hasn't registered yet, and the receivers of its queues.
    #[must_use]
    pub fn new(config: &ServerConfig, clock: Arc<dyn Clock>) -> (Arc<Self>, Queues) {
        let (proposals, proposals_rx) = mpsc::channel(PROPOSALS_DEPTH);
        let (deletions, deletions_rx) = mpsc::channel(DELETIONS_DEPTH);
        let directories = config.log_dirs.iter().map(|_| DirectoryQueues {
            gate: WriteGate::default(),
            syncs: SyncQueue::default(),
            repairs: Arc::default(),
            checkpoint_due: Notify::new(),
        });
        let shared = Arc::new(Self {
            local: config.node_id,
            broker_epoch: AtomicI64::new(BrokerEpoch::NONE.0),
            budgets: MemoryBudgets::new(config.memory),
            steady: Arc::new(SteadyClock::starting_at(clock.now())),
            clock,
            image: ArcSwap::from_pointee(MetadataImage::new()),
            disconnections: watch::Sender::new(()),
            peers: Peers::default(),
            follower_signs: FollowerSigns::default(),
            lag_time_max_ms: i64::try_from(config.replication.replica_lag_time_max.as_millis()).unwrap_or(i64::MAX),
            producer_id_expiration_ms: AtomicI64::new(i64::MAX),
            copies: config.bucket.as_ref().is_some_and(|bucket| bucket.copy),
            prompt_uploads: PromptUploads::default(),
            rack_aware_reads: config.replication.rack_aware_reads,
            any_recovery: AtomicBool::new(false),
            proposals,
            proposals_overflowed: AtomicBool::new(false),
            unshared_starts: UnsharedStarts::default(),
            directories: directories.collect(),
            deletions,
            hurry: Notify::new(),
            lease: SessionLease::default(),
            witnesses: Witnesses::default(),
            confirmation: MetadataConfirmation::default(),
            tails: TailBudget::default(),
            pieces: SharedPieces::default(),
            write_slots: WriteSlots::new(*REACTOR_WRITES),
            limit_warning: logging::Reminder::default(),
            any_full: AtomicBool::new(false),
            metrics: Arc::default(),
            findings: Findings::default(),
            refused_topics: RefusedTopics::default(),
            stuck_followers: logging::Reminder::default(),
            activity: Activity::new(config.log_dirs.len()),
            damage: DamageReports::default(),
            events: EventReports::default(),
        });
        shared.budgets.limit.make_room_for(config);
        let (tails, client_memory) = (shared.tails.clone(), Arc::clone(shared.client_memory()));
        let pieces = shared.pieces.clone();
        shared.budgets.limit.follow(move |shares| {
            pieces.resize(shares.bytes_for(MemoryShare::SharedPieces));
            tails.resize(shares.bytes_for(MemoryShare::Tails));
            client_memory.set_node_limit(shares.limit_bytes());
        });
        shared.resize_gates();
        let queues = Queues {
            proposals: proposals_rx,
            disk: DiskQueues {
                deletions: deletions_rx,
            },
        };
        (shared, queues)
    }

    /// Divides the bytes that may be unwritten now among the log directories.
    pub(crate) fn resize_gates(&self) {
        let bytes = self.budgets.limit.unsynced_bytes();
        self.metrics.unwritten_limit_bytes.set(bytes.cast_signed());
        for directory in &self.directories {
            directory.gate.resize(bytes / self.directories.len() as u64);
        }
    }

    /// The memory for the state of clients.
    #[must_use]
    pub fn client_memory(&self) -> &Arc<ClientMemory> {
        &self.metrics.client_memory
    }

    /// Warns that the process has run out of file descriptors or memory. Clients only get a retriable error, so this
    /// warning is the only place that shows the cause.
    pub(crate) fn warn_of_limit(&self, error: &dyn std::error::Error) {
        if self.limit_warning.is_due() {
            tracing::warn!(
                %error,
                effect = "the broker rejects produced records",
                hint = "check ulimit -n",
                "the broker is out of file descriptors or memory"
            );
        }
    }

    /// The unacknowledged bytes of a new replication stream, on either side. At least two messages keep the link busy.
    pub(crate) fn replication_window(&self) -> usize {
        let followers = self.image.load().brokers().count().saturating_sub(1).max(1);
        (self.budgets.limit.bytes_for(MemoryShare::Replication) / followers).clamp(2 << 20, 8 << 20)
    }

    /// Queues files for deletion. If the queue is full, the files stay until the broker's next startup deletes them.
    pub(crate) fn delete_later(&self, deletion: Option<DeletionTask>) {
        if let Some(deletion) = deletion {
            let _ = self.deletions.try_send(deletion);
        }
    }

    /// Requests a checkpoint of the log start offsets and the promises to sync in a data directory.
    pub(crate) fn checkpoint_soon(&self, directory: usize) {
        self.directories[directory].checkpoint_due.notify_one();
    }

    /// This broker's epoch.
    #[must_use]
    pub fn broker_epoch(&self) -> BrokerEpoch {
        BrokerEpoch(self.broker_epoch.load(Ordering::Acquire))
    }

    /// The broker epoch of `broker`, or `None` if that broker isn't eligible for the partition's ISR.
    #[must_use]
    pub fn eligible(&self, partition: TopicIdPartition, broker: BrokerId) -> Option<BrokerEpoch> {
        self.image.load().eligible_for_isr(partition, broker)
    }

    /// Whether the controller has marked this follower as unreachable, and not this broker. A marked leader must keep
    /// its successors in the ISR, because they may be unable to return.
    pub(crate) fn is_marked_instead(&self, follower: BrokerId) -> bool {
        let image = self.image.load();
        image.is_reachable(self.local) && image.broker(follower).is_some_and(|it| it.unreachable)
    }

    /// Whether another broker may have acknowledged records of a partition that this one takes itself to lead.
    #[must_use]
    pub fn may_have_successor(&self, id: TopicIdPartition) -> bool {
        self.lease.is_over()
            && self
                .image
                .load()
                .partition(id)
                .is_some_and(|it| it.replicas.len() > 1 && self.witnesses.leave_doubt(&it.isr))
    }
}
