//! `Partition`, one replica on this broker, and the state behind its lock.
//!
//! PART-1: the state under the lock belongs to one role, leader or follower. A role change answers every waiting
//! request and stops the replication sessions of the old role.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use logging::Reminder;
use metadata::Mirroring;
use parking_lot::Mutex;
use partition::producer_state::ProducerEntry;
use partition::{
    EpochLookup, FollowerState, IsrProposal, LeaderEffects, LeaderState, OffsetWaiters, Redirects, SyncPromise,
    TransactionGuards,
};
use storage::{CleaningBacklog, DirectoryHealth, Log};
use tokio::sync::Notify;
use tokio::time::Instant;
use types::{BrokerId, EpochEnd, LeaderEpoch, Offset, PartitionEpoch, TimestampMs, TopicIdPartition, TopicName};

use super::ack_queue::AckQueue;
use super::activity::LogOffsets;
use super::deletion::RetentionPoints;
use super::gauges::{ReplicaGauges, SharedGauges, StateGuard};
use super::leader_side::FollowSlot;
use super::partition_settings::PartitionSettings;
use super::producer_memory::ProducerMemory;
use super::progress::FollowProgress;
use super::stall::StallMark;
use super::tiered::TierState;
use super::truncation::Lowerings;
use super::wakes::{Waiter, Wakes};
use crate::broker_shared::BrokerShared;
use crate::metrics::{ReplicaMetrics, TopicTraffic};

/// The replica's current role.
#[derive(Debug)]
pub(super) enum Role {
    Leader(Box<LeaderState>),
    Follower(FollowerState),
}

impl Role {
    pub(super) fn leader_epoch(&self) -> LeaderEpoch {
        match self {
            Self::Leader(leader) => leader.leader_epoch(),
            Self::Follower(follower) => follower.leader_epoch,
        }
    }
}

/// A replica's log and its data directory.
#[derive(Debug)]
pub struct ReplicaDisk {
    /// The open log.
    pub log: Box<Log>,
    /// Index of the data directory in `log.dirs`.
    pub directory: usize,
    /// Whether the data directory is healthy, full or offline.
    pub health: Arc<DirectoryHealth>,
}

/// Whether replication to a replica is throttled on the leader, on the follower, or on both (KIP-73).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Throttled {
    pub(crate) by_leader: bool,
    pub(crate) by_follower: bool,
}

/// One replica, shared as an `Arc`.
pub struct Partition {
    pub(super) id: TopicIdPartition,
    pub(super) topic: TopicName,
    pub(super) shared: Arc<BrokerShared>,
    /// Index of the data directory. It changes when the log moves to another directory (KIP-113).
    pub(super) directory: AtomicUsize,
    pub(super) health: ArcSwap<DirectoryHealth>,
    /// A copy of the settings in `state`, readable without the lock.
    pub(super) settings: ArcSwap<PartitionSettings>,
    /// Held while the log's files are changed. It must be locked before `state` (WRITER-1).
    pub(super) writer: Mutex<()>,
    /// The number of threads that have waited long for `writer` (WRITER-4).
    pub(super) long_waits: AtomicUsize,
    /// Set when the replica is dropped after a disk failure. Threads then stop waiting for `writer` (WRITER-2).
    pub(super) given_up: AtomicBool,
    /// Set when a file or the directory of the log turns out to be deleted.
    pub(super) lacks_files: AtomicBool,
    /// Set when the replica is removed. Its directory is then renamed, and the old paths may belong to a new topic.
    pub(super) removed: AtomicBool,
    /// See [`Partition::is_behind`].
    pub(super) behind: AtomicBool,
    /// The number of the newest command to replicate this partition (`FollowTurn`). Older commands are refused
    /// (REPL-4).
    pub(super) turn: AtomicU64,
    /// The log can't be compacted, so the cleaner skips it.
    pub(super) uncleanable: AtomicBool,
    /// The result of the cleaner's last check.
    pub(super) cleaning_backlog: Mutex<CleaningBacklog>,
    /// Whether the followers are gone (STALL-1).
    pub(super) stall: StallMark,
    /// The last compaction pass failed for lack of disk space.
    pub(super) cleaning_wants_room: AtomicBool,
    /// Notified on the leader when a follower's log start offset, the confirmed round or the set of replicas changes.
    pub(super) log_starts: Notify,
    /// Limits the warnings about replication that fails again and again.
    pub(crate) failures: Reminder,
    /// Held during a compaction pass or a repair, because both write new segments under the same names.
    pub(crate) rewriting: tokio::sync::Mutex<()>,
    traffic: Arc<TopicTraffic>,
    pub(super) gauges: SharedGauges,
    state: Mutex<State>,
}

#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct State {
    pub(super) role: Role,
    pub(super) log: Box<Log>,
    /// Health of the log's directory.
    pub(super) health: Arc<DirectoryHealth>,
    pub(super) settings: Arc<PartitionSettings>,
    /// The partition epoch of the last partition metadata that this replica has applied.
    pub(super) partition_epoch: PartitionEpoch,
    /// When it did so.
    pub(super) registered_at: Instant,
    pub(super) waiters: OffsetWaiters<Waiter>,
    pub(super) readers: Vec<super::watch::Registration>,
    /// On the leader: consumers that were redirected to a follower (KIP-392).
    pub(super) redirects: Redirects,
    /// On the leader: transactions whose first batch waits for the transaction coordinator's verification (KIP-890).
    pub(super) guards: TransactionGuards,
    pub(super) producer_memory: ProducerMemory,
    pub(super) slots: Vec<FollowSlot>,
    /// The newest round of the read barrier (BARRIER-1).
    pub(super) round: u64,
    /// On a follower: acknowledgements that wait to be sent.
    pub(super) acks: Option<Arc<AckQueue>>,
    /// The ISR change that this leader has proposed, until the controller commits or refuses it.
    pub(super) proposal: Option<IsrProposal>,
    /// When a produced batch was last refused with a retriable error. For 5 s after that, a gap in a producer's
    /// sequence numbers also gets a retriable error (ADM-5).
    pub(super) refused_at: Option<TimestampMs>,
    /// The log end offset at the previous call of `release_old`, which runs after each periodic sync.
    pub(super) end_at_round: Offset,
    /// Whether the periodic tasks visit this replica (IDLE-1).
    pub(super) is_busy: bool,
    /// The offsets for the checkpoints, as of the last change (IDLE-2).
    pub(super) offsets: LogOffsets,
    /// Whether only synced records may be acknowledged. It follows the settings whenever the lock is released.
    pub(super) promise: SyncPromise,
    pub(super) retention: RetentionPoints,
    /// The log start offset in the checkpoint file.
    pub(super) checkpointed_log_start: Offset,
    pub(super) lowerings: Lowerings,
    /// Whether the log is truncated in memory, but not yet on the disk. `offsets` stays as it was until then.
    pub(super) is_truncating: bool,
    /// On a follower: whether replication advances.
    pub(super) progress: FollowProgress,
    /// On a follower: whether a task is setting records aside that the leader lacks (KEPT-1).
    pub(super) is_keeping: bool,
    /// The leader epoch of the latest unclean election that this process has seen.
    pub(super) unclean_epoch: LeaderEpoch,
    /// Since this leader epoch, this process has always seen the replica in the ISR or ELR, and no unclean election.
    pub(super) complete_since: Option<LeaderEpoch>,
    /// Whether a mirror writes to the partition in the current leader epoch.
    pub(super) mirroring: Mirroring,
    /// The first leader epoch after an undelete or a rescue, or 0.
    pub(super) undelete_epoch: LeaderEpoch,
    /// The leader epoch in which this leader has cut its mirrored log. It leads again only in a later one (HW-2).
    pub(super) resigned_in: Option<LeaderEpoch>,
    /// What the bucket has of the partition.
    pub(super) tier: TierState,
    /// Whether the replica is out of service and serves no more requests. It is set when the topic is deleted, the
    /// replica is reassigned, its disk fails, or the broker stops.
    pub(super) retired: bool,
}

impl fmt::Debug for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Partition")
            .field("id", &self.id)
            .field("topic", &self.topic)
            .finish_non_exhaustive()
    }
}

/// The log's leader epochs, in the form that `logic/partition` reads.
pub(super) struct LogEpochs<'a>(pub(super) &'a Log);

impl EpochLookup for LogEpochs<'_> {
    fn log_start_offset(&self) -> Offset {
        self.0.log_start_offset()
    }
    fn log_end_offset(&self) -> Offset {
        self.0.log_end_offset()
    }
    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        self.0.end_offset_for_epoch(epoch)
    }
    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.0.latest_epoch()
    }
}

/// A replica's offsets and role at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionStatus {
    /// Whether this replica is the leader.
    pub is_leader: bool,
    /// The current leader epoch, whether this broker or another one is the leader.
    pub leader_epoch: LeaderEpoch,
    /// The first offset of the local log. The bucket may have earlier records.
    pub log_start_offset: Offset,
    /// Offset after the last committed record, as far as this replica knows.
    pub high_watermark: Offset,
    /// Offset of the next record.
    pub log_end_offset: Offset,
    /// Bytes on disk.
    pub size_bytes: u64,
}

impl Partition {
    /// Creates a replica. It neither leads nor follows until its partition's metadata is applied.
    #[must_use]
    pub fn new(
        id: TopicIdPartition,
        topic: TopicName,
        shared: Arc<BrokerShared>,
        disk: ReplicaDisk,
        settings: Arc<PartitionSettings>,
        high_watermark: Offset,
    ) -> Arc<Self> {
        let ReplicaDisk {
            mut log,
            directory,
            health,
        } = disk;
        log.share_tail_budget(&shared.tails);
        // A producer whose id is already allocated may have written to this log before the restart. It may also have
        // written to a deleted topic of the same name. Its producer state may be missing here, so its first batch
        // needn't start at sequence 0.
        log.may_have_forgotten_producers_below(shared.image.load().next_producer_id());
        let high_watermark = high_watermark.max(log.log_start_offset()).min(log.log_end_offset());
        let state = State {
            role: Role::Follower(FollowerState::new(LeaderEpoch::NONE, None, high_watermark)),
            retention: RetentionPoints::default(),
            checkpointed_log_start: log.log_start_offset(),
            lowerings: Lowerings::default(),
            is_truncating: false,
            progress: FollowProgress::default(),
            is_keeping: false,
            unclean_epoch: LeaderEpoch::NONE,
            complete_since: None,
            mirroring: Mirroring::Never,
            undelete_epoch: LeaderEpoch(0),
            resigned_in: None,
            tier: TierState::default(),
            end_at_round: log.log_end_offset(),
            is_busy: false,
            offsets: LogOffsets::of(&log, high_watermark, SyncPromise::default()),
            promise: SyncPromise::default(),
            producer_memory: ProducerMemory::of(&log, shared.client_memory()),
            log,
            health: Arc::clone(&health),
            settings: Arc::clone(&settings),
            partition_epoch: PartitionEpoch(-1),
            registered_at: Instant::now(),
            waiters: OffsetWaiters::default(),
            readers: Vec::new(),
            redirects: Redirects::default(),
            guards: TransactionGuards::default(),
            slots: Vec::new(),
            round: 0,
            acks: None,
            proposal: None,
            refused_at: None,
            retired: false,
        };
        Arc::new(Self {
            id,
            topic,
            traffic: shared.metrics.topics.get_or_create(id.topic_id),
            shared,
            directory: AtomicUsize::new(directory),
            health: ArcSwap::new(health),
            settings: ArcSwap::new(settings),
            writer: Mutex::new(()),
            long_waits: AtomicUsize::new(0),
            given_up: AtomicBool::new(false),
            lacks_files: AtomicBool::new(false),
            behind: AtomicBool::new(false),
            turn: AtomicU64::new(0),
            uncleanable: AtomicBool::new(false),
            cleaning_backlog: Mutex::default(),
            stall: StallMark::default(),
            cleaning_wants_room: AtomicBool::new(false),
            log_starts: Notify::new(),
            removed: AtomicBool::new(false),
            rewriting: tokio::sync::Mutex::default(),
            failures: Reminder::default(),
            gauges: SharedGauges::of(&state),
            state: Mutex::new(state),
        })
    }

    /// Topic id and partition index.
    #[must_use]
    pub fn id(&self) -> TopicIdPartition {
        self.id
    }

    /// The topic's name.
    #[must_use]
    pub fn topic(&self) -> &TopicName {
        &self.topic
    }

    /// The replicas' metrics.
    pub(crate) fn metrics(&self) -> Arc<ReplicaMetrics> {
        Arc::clone(&self.shared.metrics)
    }

    /// The broker's memory for decompression.
    pub fn decoders(&self) -> &records::Decoders {
        &self.shared.budgets.decoders
    }

    /// Takes the partition's lock. Any thread may, because no holder waits for a disk (WRITER-1).
    pub(super) fn lock(&self) -> StateGuard<'_> {
        StateGuard::new(self.state.lock(), self)
    }

    /// Offsets and role.
    #[must_use]
    pub fn status(&self) -> PartitionStatus {
        let state = self.lock();
        PartitionStatus {
            is_leader: matches!(state.role, Role::Leader(_)),
            leader_epoch: state.role.leader_epoch(),
            log_start_offset: state.log.log_start_offset(),
            high_watermark: state.high_watermark(),
            log_end_offset: state.log.log_end_offset(),
            size_bytes: state.log.size_bytes(),
        }
    }

    /// The replica's offsets and role for metrics. They are read without the partition's lock, so that a scrape
    /// delays no request.
    pub fn gauges(&self) -> ReplicaGauges {
        self.gauges.load()
    }

    /// The traffic metrics of this partition's topic.
    pub fn traffic(&self) -> &Arc<TopicTraffic> {
        &self.traffic
    }

    /// The epoch of the last record ([`LeaderEpoch::NONE`] in an empty log) and the log end offset.
    #[must_use]
    pub fn log_end(&self) -> (LeaderEpoch, Offset) {
        end_of(&self.lock().log)
    }

    /// On the leader: proposes to remove lagging replicas from the ISR and to add eligible ones.
    pub fn tick(&self) {
        let now = self.shared.steady.now();
        let wakes = {
            let mut state = self.lock();
            let Role::Leader(leader) = &mut state.role else { return };
            let effects = leader.on_tick(&|id| self.shared.eligible(self.id, id), now);
            state.settle(effects)
        };
        self.log_starts.notify_waiters();
        self.run(wakes);
        self.leave_full_behind();
    }

    /// The ISR change that this leader has proposed, if the controller hasn't committed or refused it yet.
    #[must_use]
    pub fn pending_proposal(&self) -> Option<IsrProposal> {
        let state = self.lock();
        if state.retired { None } else { state.proposal.clone() }
    }

    /// Drops the ISR proposal made at `partition_epoch`, because the controller refused it. The next metadata update
    /// determines the ISR. Until then, the high watermark still waits for the proposed members (ISR-1).
    pub fn on_proposal_refused(&self, partition_epoch: PartitionEpoch) {
        let mut state = self.lock();
        let refused = |proposal: &IsrProposal| proposal.partition_epoch == partition_epoch;
        if state.proposal.as_ref().is_some_and(refused) {
            state.proposal = None;
        }
    }

    /// Wakes the waiting requests and replication streams. Call it after releasing the partition's lock.
    pub(super) fn run(&self, wakes: Wakes) {
        if wakes.run() && self.shared.proposals.try_send(self.id).is_err() {
            self.shared.proposals_overflowed.store(true, Ordering::Release);
            // The task that sends ISR proposals may have emptied the queue before the flag was set. A second try wakes
            // that task, so that it sees `proposals_overflowed`.
            let _ = self.shared.proposals.try_send(self.id);
        }
    }

    /// The topic's settings.
    #[must_use]
    pub fn settings(&self) -> Arc<PartitionSettings> {
        self.settings.load_full()
    }

    /// Whether the topic's throttles apply to replication from broker `leader` to broker `replica`.
    pub(crate) fn throttled(&self, leader: BrokerId, replica: BrokerId) -> Throttled {
        let settings = self.settings.load();
        let index = self.id.partition;
        Throttled {
            by_leader: settings.leader_throttled_replicas.contains(index, leader),
            by_follower: settings.follower_throttled_replicas.contains(index, replica),
        }
    }

    /// On a follower: whether the log end offset was below the leader's high watermark after the leader's last message.
    /// If so, no produce request waits for this replica, and its replication may be throttled.
    pub(crate) fn is_behind(&self) -> bool {
        self.behind.load(Ordering::Acquire)
    }

    pub(crate) fn set_behind(&self, behind: bool) {
        self.behind.store(behind, Ordering::Release);
    }

    /// The producers in the log's producer state.
    #[must_use]
    pub fn producers(&self) -> Vec<ProducerEntry> {
        self.lock().log.producers().entries().cloned().collect()
    }

    /// Index of the data directory that holds the log.
    #[must_use]
    pub fn directory(&self) -> usize {
        self.directory.load(Ordering::Acquire)
    }

    /// Health of the log's directory.
    #[must_use]
    pub fn health(&self) -> Arc<DirectoryHealth> {
        self.health.load_full()
    }

    /// Whether the replica was removed. Work on its files must end.
    pub(crate) fn is_removed(&self) -> bool {
        self.removed.load(Ordering::Acquire)
    }

    /// The name for log lines, such as `orders-3`.
    pub(crate) fn name(&self) -> String {
        format!("{}-{}", self.topic, self.id.partition)
    }
}

impl State {
    pub(super) fn high_watermark(&self) -> Offset {
        match &self.role {
            Role::Leader(leader) => leader.high_watermark(),
            Role::Follower(follower) => follower.high_watermark,
        }
    }

    /// Applies the leader's `effects`, and returns the requests and streams to wake. A higher high watermark also wakes
    /// the followers' streams.
    pub(super) fn settle(&mut self, effects: LeaderEffects) -> Wakes {
        let mut wakes = Wakes::default();
        if let Some(high_watermark) = effects.high_watermark {
            self.log.on_high_watermark(high_watermark);
            wakes.released = self.waiters.take_reached(high_watermark);
            wakes.readers = std::mem::take(&mut self.readers);
            wakes.marks = self.followers();
        }
        if let Some(proposal) = effects.isr_proposal {
            self.proposal = Some(proposal);
            wakes.proposal = true;
        }
        wakes
    }
}

fn end_of(log: &Log) -> (LeaderEpoch, Offset) {
    (log.latest_epoch().unwrap_or(LeaderEpoch::NONE), log.log_end_offset())
}
