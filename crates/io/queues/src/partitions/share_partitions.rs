//! All share-partitions and share sessions of a broker.
//!
//! A share-partition is loaded by its first fetch, or for dead letters that wait. It is unloaded when the leadership
//! moves, when its stored state is altered or deleted, and when no member uses it and all is stored.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use config::ServerConfig;
use coordinator::share_state::SharePartitionKey;
use logging::RepeatedWarnings;
use metadata::{ImageDelta, MetadataImage};
use parking_lot::{Mutex, RwLock};
use partition::ReadRole;
use replicas::{ImageListener, LogReader, Partition, ReplicaManager, StateKind};
use share::{AckBatch, SharePartition, Totals, WindowDescription};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use types::{EpochEnd, ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

use super::led_partition::{AckFailure, LedPartition, PendingAck, TakeBack, nothing_held};
use super::read_ahead::BrokerBytes;
use super::services::Services;
use super::sessions::{Session, SessionRequest, SessionTurn, Sessions};
use super::task;
use crate::dead_letters::{DeadLetters, LetterMetrics};
use crate::share_state::ShareStateClient;

/// Each thread that unpacks may need zstd's largest window and a batch's records, 128 MiB each.
const UNPACKERS: usize = 4;
/// The memory that a loaded share-partition counts as: its task, and a usual number of ranges in flight.
const SHARE_PARTITION_BYTES: usize = 12 << 10;
/// A stop waits at most this long for acknowledgements. Service managers kill a process after 30 s or more.
const DRAIN_MAX: Duration = Duration::from_secs(10);

/// The state of one loaded share-partition, for metrics.
#[derive(Debug, Clone)]
pub struct ShareGauges {
    /// The group's id.
    pub group: Arc<str>,
    /// The partition.
    pub partition: TopicIdPartition,
    /// The number of records that members hold.
    pub acquired: i64,
    /// See [`SharePartition::blocked_records`].
    pub blocked: i64,
}

/// A broker's numbers about queues, for metrics. All but the first two count from the broker's start.
#[derive(Debug, Clone, Copy, Default)]
pub struct ShareCounts {
    /// Open share sessions.
    pub sessions: u64,
    /// Loaded share-partitions.
    pub partitions: u64,
    /// What has happened to records.
    pub records: Totals,
    /// Writes of a share-partition's state that have failed.
    pub failed_writes: u64,
}

/// The share-partitions of one group.
type OfGroup = BTreeMap<TopicIdPartition, Arc<LedPartition>>;

/// The share-partitions by group. Each task removes its own.
#[derive(Debug, Default)]
struct Loaded {
    by_group: RwLock<BTreeMap<Arc<str>, OfGroup>>,
    /// What was taken from the share-partitions so far.
    totals: Mutex<Totals>,
}

/// The queues that this broker serves.
#[derive(Debug)]
pub struct SharePartitions {
    pub(super) services: Arc<Services>,
    loaded: Arc<Loaded>,
    sessions: Mutex<Sessions>,
}

impl SharePartitions {
    /// Creates the state of a broker that serves no queue yet.
    pub fn new(
        config: &Arc<ServerConfig>,
        replicas: &Arc<ReplicaManager>,
        reader: &Arc<LogReader>,
        state: &Arc<ShareStateClient>,
        metrics: &LetterMetrics,
    ) -> Arc<Self> {
        let (limit, read_ahead_bytes) = (&replicas.shared().budgets.limit, Arc::<BrokerBytes>::default());
        let followed = Arc::clone(&read_ahead_bytes);
        limit.follow(move |shares| {
            let bytes = shares.bytes_for(config::MemoryShare::Queues);
            followed.max.store(bytes, Ordering::Relaxed);
        });
        let services = Services {
            replicas: Arc::clone(replicas),
            reader: Arc::clone(reader),
            config: Arc::clone(config),
            state: Arc::clone(state),
            dead_letters: DeadLetters::new(config, replicas, reader, &state.controllers, &state.calls, metrics),
            began: Instant::now(),
            read_ahead_bytes,
            failed_writes: 0.into(),
            unpackers: limit.permits(|shares| UNPACKERS.min(shares.decoders())),
            last_served: Mutex::default(),
            stopping: watch::Sender::new(false),
            warnings: RepeatedWarnings::default(),
        };
        Arc::new(Self {
            services: Arc::new(services),
            loaded: Arc::default(),
            sessions: Mutex::new(Sessions::new(
                replicas.shared().client_memory().count(StateKind::Queues, 0),
            )),
        })
    }

    /// Opens, continues or closes a request's session. After the acknowledgements of a closing request, the caller must
    /// call [`Self::end_session`].
    pub fn begin(&self, request: &SessionRequest<'_>) -> Result<SessionTurn, ErrorCode> {
        let most = self.services.config.share.max_sessions as usize;
        let (memory, mut sessions) = (self.services.replicas.shared().client_memory(), self.sessions.lock());
        // A new group would load its own share-partitions. The groups that this broker serves go on.
        if request.epoch == super::sessions::OPENING_EPOCH
            && !sessions.has_group(request.group)
            && !memory.has_room(StateKind::Queues, false)
        {
            memory.count_refusal(StateKind::Queues);
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        sessions.begin(request, most)
    }

    /// Releases all that the member of a closed session still holds on this broker.
    pub fn end_session(&self, turn: &SessionTurn) {
        self.release(&turn.session, SharePartition::on_session_end);
    }

    /// Ends the sessions that a connection has opened.
    pub fn on_connection_end(&self, connection: u64) {
        let ended = self.sessions.lock().on_connection_end(connection);
        ended
            .iter()
            .for_each(|session| self.release(session, SharePartition::on_connection_lost));
    }

    /// Applies a member's acknowledgements for one partition. [`share::check_batches`] must have passed them.
    pub fn acknowledge(
        &self,
        turn: &SessionTurn,
        id: TopicIdPartition,
        batches: &[AckBatch<'_>],
    ) -> Result<PendingAck, AckFailure> {
        let Session { group, member, .. } = &*turn.session;
        let led = self.loaded.get(group, id);
        if let Some(applied) = led.and_then(|led| led.acknowledge(member, batches)) {
            return applied.map_err(AckFailure::Refused);
        }
        self.log_end(group, id).map_err(AckFailure::Code)?;
        Err(AckFailure::Refused(nothing_held(batches)))
    }

    /// Ends the deliveries of ordered queues for good, before a controlled shutdown. Waits until the members have answered
    /// and that is stored, but at most a tenth of the pause that it saves the next leaders.
    pub async fn drain(&self) {
        self.services.stopping.send_replace(true);
        let ordered = self.loaded.all().into_iter().filter(|led| led.is_ordered);
        let pause_ms = ordered.map(|led| led.lock().settings.rules.pause_ms(0)).max();
        let wait = Duration::from_millis(pause_ms.unwrap_or(0).unsigned_abs() / 10).min(DRAIN_MAX);
        if !wait.is_zero() && timeout(wait, self.services.stopping.closed()).await.is_err() {
            tracing::info!(
                share_partitions = self.services.stopping.receiver_count(),
                "stopping before ordered queues have drained, so their next leaders may pause"
            );
        }
    }

    /// How long the group's members hold a record, in milliseconds.
    pub fn lock_timeout_ms(&self, group: &str) -> i32 {
        i32::try_from(self.services.settings(group).rules.lock_ms).unwrap_or(i32::MAX)
    }

    /// The records in flight. `None` if the share-partition isn't loaded on this broker.
    pub(crate) fn describe(&self, group: &str, id: TopicIdPartition) -> Option<WindowDescription> {
        let now = self.services.now();
        self.loaded.get(group, id)?.inspect(|share| share.describe(now))
    }

    /// The offset up to which the group may read. Fails if this broker doesn't lead the partition.
    pub(crate) fn log_end(&self, group: &str, id: TopicIdPartition) -> Result<Offset, ErrorCode> {
        let view = self.services.replica(id)?.read_view();
        if view.role == ReadRole::Follower {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok(view.visible_end(self.services.settings(group).isolation))
    }

    /// The log's last epoch up to `epoch`, with its end. Fails if this broker doesn't lead the partition.
    pub(crate) fn end_of_epoch(&self, id: TopicIdPartition, epoch: LeaderEpoch) -> Result<EpochEnd, ErrorCode> {
        self.services.end_of_epoch(id, epoch)
    }

    /// The earliest offset of a partition that this broker leads.
    pub(crate) async fn log_start(&self, id: TopicIdPartition) -> Result<Offset, ErrorCode> {
        self.services.log_start(id).await
    }

    /// Starts loading a share-partition without a fetch, if this broker leads the partition.
    pub(crate) fn load(&self, group: &Arc<str>, id: TopicIdPartition) {
        if let Ok(replica) = self.services.replica(id) {
            let _ = self.get_or_load(group, &replica);
        }
    }

    /// Forgets a share-partition whose stored state was altered or deleted, also if it is being loaded. It stays if it was
    /// loaded from a state with `current_epoch` or a higher one.
    pub fn unload(&self, group: &str, id: TopicIdPartition, current_epoch: Option<i32>) {
        if let Some(led) = self.loaded.get(group, id)
            && current_epoch.is_none_or(|current| led.lock().state_epoch < Some(current))
        {
            led.unload();
        }
    }

    /// The state of each loaded share-partition, by group and partition.
    pub fn gauges(&self) -> Vec<ShareGauges> {
        let gauges = |led: Arc<LedPartition>| {
            Some(ShareGauges {
                group: Arc::clone(&led.key.group_id),
                partition: led.key.partition,
                acquired: led.inspect(SharePartition::acquired_records)?,
                blocked: led.inspect(SharePartition::blocked_records)?,
            })
        };
        self.loaded.all().into_iter().filter_map(gauges).collect()
    }

    /// The broker's numbers about queues.
    pub fn counts(&self) -> ShareCounts {
        let all = self.loaded.all();
        all.iter().for_each(|led| self.loaded.collect_totals(led));
        let records = *self.loaded.totals.lock();
        ShareCounts {
            sessions: self.sessions.lock().count() as u64,
            partitions: all.len() as u64,
            records,
            failed_writes: self.services.failed_writes.load(Ordering::Relaxed),
        }
    }

    /// The group's share-partition of a replica. Starts loading it if there is none.
    pub(super) fn get_or_load(&self, group: &Arc<str>, replica: &Partition) -> Result<Arc<LedPartition>, ErrorCode> {
        let (id, is_alive) = (replica.id(), |led: &Arc<LedPartition>| led.ending().is_none());
        if let Some(led) = self.loaded.get(group, id).filter(is_alive) {
            return Ok(led);
        }
        // The role and the settings are read under this lock, so that `on_image` sees all that has older ones.
        let mut by_group = self.loaded.by_group.write();
        let leader_epoch = replica.leader_epoch().ok_or(ErrorCode::NotLeaderOrFollower)?;
        let of_group = by_group.entry(Arc::clone(group)).or_default();
        if let Some(led) = of_group.get(&id).cloned().filter(is_alive) {
            return Ok(led);
        }
        let key = SharePartitionKey::new(Arc::clone(group), id);
        let led = Arc::new(LedPartition::new(key, leader_epoch, Arc::clone(&self.services)));
        of_group.insert(id, Arc::clone(&led));
        let (loaded, served) = (Arc::clone(&self.loaded), Arc::clone(&led));
        let memory = self.services.replicas.shared().client_memory();
        let counted = memory.count(StateKind::Queues, SHARE_PARTITION_BYTES);
        tokio::spawn(async move {
            task::run(&served).await;
            loaded.remove(&served);
            drop(counted);
        });
        Ok(led)
    }

    /// Whether the member shouldn't learn of any new leader yet, because a share-partition of its group drains.
    pub(super) fn keeps_quiet_to(&self, session: &Session) -> bool {
        let by_group = self.loaded.by_group.read();
        let mut of_group = by_group.get(&session.group).into_iter().flat_map(BTreeMap::values);
        of_group.any(|led| led.is_ordered && led.keeps_quiet_to(&session.member))
    }

    fn release(&self, session: &Session, take_back: TakeBack) {
        let was_last = !self.sessions.lock().has_group(&session.group);
        let by_group = self.loaded.by_group.read();
        for led in by_group.get(&session.group).into_iter().flat_map(BTreeMap::values) {
            led.on_session_end(&session.member, take_back, was_last);
        }
    }
}

impl ImageListener for SharePartitions {
    fn on_image(&self, _: &Arc<MetadataImage>, delta: &ImageDelta) {
        for (group, of_group) in self.loaded.by_group.read().iter() {
            let settings = self.services.settings(group);
            for (id, led) in of_group {
                if delta.topics_deleted.contains_key(&id.topic_id) {
                    led.unload();
                }
                led.on_image(settings, delta.partitions_changed.contains(id));
            }
        }
        if !delta.topics_deleted.is_empty() {
            let mut last_served = self.services.last_served.lock();
            last_served.retain(|id, _| !delta.topics_deleted.contains_key(&id.topic_id));
        }
    }
}

impl Drop for SharePartitions {
    fn drop(&mut self) {
        self.loaded.all().iter().for_each(|led| led.unload());
    }
}

impl Loaded {
    fn get(&self, group: &str, id: TopicIdPartition) -> Option<Arc<LedPartition>> {
        self.by_group.read().get(group)?.get(&id).cloned()
    }

    fn all(&self) -> Vec<Arc<LedPartition>> {
        let by_group = self.by_group.read();
        by_group.values().flat_map(BTreeMap::values).cloned().collect()
    }

    fn collect_totals(&self, led: &LedPartition) {
        let taken = led.take_totals();
        *self.totals.lock() += taken;
    }

    /// Removes a share-partition that has ended, unless a newer one has taken its place.
    fn remove(&self, led: &Arc<LedPartition>) {
        self.collect_totals(led);
        let SharePartitionKey { group_id, partition } = &led.key;
        let mut by_group = self.by_group.write();
        let Some(of_group) = by_group.get_mut(group_id) else {
            return;
        };
        if of_group.get(partition).is_some_and(|known| Arc::ptr_eq(known, led)) {
            of_group.remove(partition);
        }
        if of_group.is_empty() {
            by_group.remove(group_id);
        }
    }
}
