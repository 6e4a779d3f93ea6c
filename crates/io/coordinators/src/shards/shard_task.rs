//! The task that owns one shard, a coordinator's state for one partition of its topic. The task waits for one event at
//! a time, such as a request or a timer, and handles it without awaiting anything.
//!
//! `CoordinatorRuntime` starts the task when this broker becomes the partition's leader. The task ends when the broker
//! loses the leadership, or when the task's handle is dropped.

#[path = "shard_task_deletions.rs"]
mod deleted_topics;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{CoordinatorRecord, CoordinatorResponse, CoordinatorShard, ReplyToken, ShardEffects, Wait};
use records::{Batch, BatchBuilder, NO_SEQUENCE, NewRecord};
use replicas::ClientMemory;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerId};

use super::coordinator_kind::{CoordinatorKind, Response};
use super::held_replies::HeldReplies;
use super::image_view::{ImageSource, ImageView};
use super::listed_replies::counted;
use super::load_round::LoadRound;
use super::loader::{LoadError, load, replay};
use super::shard_budget::ShardBudget;
use super::shard_clock::ShardClock;
use super::shard_gate::ShardGate;
use super::shard_handle::{Operation, Phase, ShardHandle, ShardState, Write};
use super::shard_log::{InTransaction, ShardLog};
use super::shard_metrics::ShardMetrics;

/// Capacity of a shard's request queue. If it is full, a request waits for room, up to the commit timeout.
const QUEUED_OPERATIONS: usize = 1_024;
/// Maximum requests that a shard handles before it reads the high watermark again.
const OPERATIONS_PER_STEP: usize = 64;
/// Maximum tombstones in one batch. A tombstone is about 100 bytes, so the batch stays far below any size limit.
const TOMBSTONES_PER_BATCH: usize = 4_000;
/// Maximum copies for an undo in one batch. With the default limit for metadata, these stay below 1 MB.
const COPIES_PER_BATCH: usize = 200;
/// Requests wait for a load until it has taken this long (CO-4). After COORDINATOR_LOAD_IN_PROGRESS, librdkafka pauses
/// for up to 0.5 s, and Sarama drops a commit without an error. No client's default timeout is as short as this.
const SHORT_LOAD: Duration = Duration::from_secs(3);
/// Pause before the shard retries loading, after its log couldn't be read.
const RELOAD_PAUSE: Duration = Duration::from_secs(1);
/// A shard that can't be loaded logs this at most once in this time.
const RELOAD_LOG_SECONDS: u64 = 60;

/// The task that loads one coordinator partition (shard) and then handles its requests.
#[derive(Debug)]
pub(super) struct ShardTask<Kind: CoordinatorKind> {
    kind: Arc<Kind>,
    partition: PartitionIndex,
    leader_epoch: LeaderEpoch,
    log: Arc<dyn ShardLog>,
    images: Arc<dyn ImageSource>,
    image: ImageView,
    clock: ShardClock,
    operations: mpsc::Receiver<Operation<Kind>>,
    state: Arc<ShardState<Kind>>,
    shard: Kind::Shard,
    /// The response channels of the requests that aren't answered yet.
    waiting: HashMap<ReplyToken, oneshot::Sender<Response<Kind>>>,
    next_token: u64,
    held: HeldReplies<Response<Kind>>,
    high_watermark: Offset,
    /// When to retry removing the records about deleted topics, if the log refused the last attempt.
    removal_at: Option<Instant>,
    postponed: Vec<deleted_topics::Postponed<Kind>>,
    metrics: ShardMetrics,
    /// Load totals for one log line, shared with the shards that started loading at the same time. Dropped when this
    /// shard is loaded.
    round: Option<Arc<LoadRound>>,
    gate: ShardGate,
    budget: ShardBudget,
}

impl<Kind: CoordinatorKind> ShardTask<Kind> {
    /// Creates the task that runs a partition's shard for one leader epoch, and the task's handle.
    pub(super) fn new(
        kind: Arc<Kind>,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        log: Arc<dyn ShardLog>,
        images: Arc<dyn ImageSource>,
        clock: ShardClock,
        memory: Arc<ClientMemory>,
    ) -> (Self, ShardHandle<Kind>) {
        let (operations, queued) = mpsc::channel(QUEUED_OPERATIONS);
        let state = Arc::new(ShardState::default());
        let task = Self {
            partition,
            leader_epoch,
            log,
            images,
            image: kind.first_view(),
            clock,
            operations: queued,
            state: Arc::clone(&state),
            shard: kind.new_shard(leader_epoch),
            waiting: HashMap::new(),
            next_token: 0,
            held: HeldReplies::default(),
            high_watermark: Offset(-1),
            removal_at: None,
            postponed: Vec::new(),
            metrics: ShardMetrics::new(kind.metrics()),
            round: None,
            gate: ShardGate::default(),
            budget: ShardBudget::new(memory, Kind::STATE),
            kind,
        };
        (task, ShardHandle { operations, state })
    }

    /// Adds this shard to `round`, a set of shards that load together and share one summary log line.
    pub(super) fn in_round(mut self, round: Arc<LoadRound>) -> Self {
        self.round = Some(round);
        self
    }

    /// Makes the shard handle events only while `gate` is open.
    pub(super) fn behind(mut self, gate: ShardGate) -> Self {
        self.gate = gate;
        self
    }

    /// Loads the shard, then serves requests until this broker stops leading the partition.
    pub(super) async fn run(mut self) {
        if self.load().await {
            self.state.set(Phase::Active);
            while self.step().await {}
        }
        self.unload();
    }

    /// Loads the shard, and retries while its log is unreadable. Returns false if the leadership ends first.
    async fn load(&mut self) -> bool {
        let began = Instant::now();
        let failures = logging::Reminder::<RELOAD_LOG_SECONDS>::default();
        loop {
            let loading = load::<Kind>(self.partition, &*self.log, &mut self.shard);
            match refuse_during(loading, &mut self.operations, began + SHORT_LOAD).await {
                Ok(records) => {
                    let _pass = self.gate.pass().await;
                    self.on_loaded(records, began.elapsed());
                    return true;
                }
                Err(LoadError::LeadershipOver) => return false,
                Err(error @ LoadError::Damaged { .. }) => {
                    if failures.is_due() {
                        let (topic, partition) = (Kind::TOPIC, self.partition.0);
                        tracing::error!(topic, partition, %error, "loading the coordinator failed, retrying");
                    }
                    self.shard = self.kind.new_shard(self.leader_epoch);
                    refuse_during(sleep(RELOAD_PAUSE), &mut self.operations, began).await;
                }
            }
        }
    }

    fn on_loaded(&mut self, records: u64, took: Duration) {
        self.shard.set_wall_shift(self.clock.shift());
        self.update_image();
        let effects = self
            .shard
            .on_load_finished(self.clock.now(), Kind::cluster(&self.image));
        self.execute(effects);
        let missing = self.shard.missing_topics(Kind::cluster(&self.image));
        self.state.deleted_topics.lock().extend(missing);
        self.remove_deleted_topics();
        self.budget.estimate(&self.shard);
        self.metrics.on_loaded(records, took);
        let entries = self.shard.entry_count();
        self.metrics.set_entries(entries);
        if let Some(round) = self.round.take() {
            round.on_loaded(records, entries);
        }
        let (partition, took_ms) = (self.partition.0, took.as_millis());
        tracing::debug!(
            topic = Kind::TOPIC,
            partition,
            records,
            entries,
            took_ms,
            "coordinator shard loaded"
        );
    }

    /// Waits for one event and handles it. Returns false if the task must stop, for example because this broker lost
    /// the leadership.
    async fn step(&mut self) -> bool {
        let pass = self.gate.pass().await;
        self.log.arm();
        let Some(offsets) = self.log.offsets() else {
            return false;
        };
        self.on_high_watermark(offsets.high_watermark);
        drop(pass);
        let timer = self.shard.next_deadline().map(|at| self.clock.instant(at));
        let wake_at = [
            timer,
            self.held.next_deadline(),
            self.removal_at,
            self.budget.due_at,
            self.clock.recheck_at(),
        ]
        .into_iter()
        .flatten()
        .min();
        let log = Arc::clone(&self.log);
        let state = Arc::clone(&self.state);
        let mut has_deleted_topics = false;
        let operation = loop {
            tokio::select! {
                () = log.woken() => {}
                () = state.wake.notified() => has_deleted_topics = true,
                () = sleep_until(wake_at.unwrap_or_else(Instant::now)), if wake_at.is_some() => {}
                operation = self.operations.recv() => {
                    let Some(operation) = operation else { return false };
                    if !Kind::is_scrape(&operation.request) {
                        break Some(operation);
                    }
                    // A metrics scrape changes nothing, so the loop just waits for the next event. Starting a new
                    // step would take the partition's lock, and a scrape must never wait for that lock (SCRAPE-1).
                    self.decide(operation);
                    continue;
                }
            }
            break None;
        };
        let _pass = self.gate.pass().await;
        self.shard.set_wall_shift(self.clock.shift());
        if has_deleted_topics {
            self.remove_deleted_topics();
        }
        if let Some(operation) = operation {
            self.decide(operation);
            for _ in 1..OPERATIONS_PER_STEP {
                let Ok(operation) = self.operations.try_recv() else {
                    break;
                };
                self.decide(operation);
            }
        }
        self.on_time();
        self.metrics.set_entries(self.shard.entry_count());
        true
    }

    fn decide(&mut self, operation: Operation<Kind>) {
        if operation.response.is_closed() {
            // Skips the request, because the client has disconnected or given up while it was queued.
            return;
        }
        let token = ReplyToken(self.next_token);
        self.next_token += 1;
        if !Kind::is_scrape(&operation.request) {
            self.catch_up();
            if let Err(refusal) = self.budget.admit(&self.shard, &operation.request) {
                let _ = operation.response.send(refusal);
                return;
            }
            self.budget.on_change();
        }
        self.waiting.insert(token, operation.response);
        let cluster = Kind::cluster(&self.image);
        let effects = self.shard.decide(self.clock.now(), token, operation.request, cluster);
        self.execute_as(operation.write, effects);
    }

    fn on_time(&mut self) {
        if self.removal_at.is_some_and(|at| at <= Instant::now()) {
            self.remove_deleted_topics();
        }
        let now = self.clock.now();
        if self.shard.next_deadline().is_some_and(|at| at <= now) {
            self.catch_up();
            self.budget.on_change();
            let effects = self.shard.tick(now, Kind::cluster(&self.image));
            self.execute(effects);
        }
        let now = Instant::now();
        if self.budget.due_at.is_some_and(|at| at <= now) {
            self.budget.estimate(&self.shard);
        }
        while let Some(late) = self.held.take_expired(now) {
            self.send(late.token, late.response.with_error(ErrorCode::CoordinatorNotAvailable));
        }
    }

    fn on_high_watermark(&mut self, high_watermark: Offset) {
        if high_watermark <= self.high_watermark {
            return;
        }
        self.high_watermark = high_watermark;
        while let Some(reply) = self.held.take_committed(high_watermark) {
            self.send(reply.token, reply.response);
        }
        let effects = self.shard.on_committed(self.clock.now(), high_watermark);
        self.execute(effects);
        self.kind.on_committed(self.partition, &mut self.shard);
    }

    fn execute(&mut self, effects: ShardEffects<Kind::Shard>) {
        self.execute_as(Write::Records, effects);
    }

    /// Carries out the `effects` that the shard returned: appends the records, replays them into the shard, and
    /// replies.
    fn execute_as(&mut self, write: Write, mut effects: ShardEffects<Kind::Shard>) {
        let appended = match write {
            Write::Listing(room) => {
                let replies = std::mem::take(&mut effects.replies).into_iter();
                effects.replies = replies.map(|reply| counted::<Kind>(reply, &room)).collect();
                self.append(&effects.records, None)
            }
            Write::Records => self.append(&effects.records, None),
            Write::RecordsIn(transaction) => self.append(&effects.records, Some(transaction)),
            Write::Marker(marker) => self
                .log
                .append_marker(&marker)
                .map(|at| self.on_marker(marker.producer.id, marker.committed, at)),
            Write::LostMarker { open, committed } => self
                .log
                .append_lost_marker(&open, committed)
                .map(|at| self.on_marker(open.producer_id, committed, at)),
        };
        let effects = match appended {
            Ok(()) => effects,
            Err(error) => {
                let cluster = Kind::cluster(&self.image);
                self.shard.on_append_failed(self.clock.now(), effects, error, cluster)
            }
        };
        let needs = self.shard.last_offset().map_or(Offset::ZERO, Offset::next);
        for reply in effects.replies {
            match reply.wait {
                Wait::Committed if needs > self.high_watermark => {
                    let deadline = Instant::now() + self.kind.commit_timeout();
                    self.held.hold(needs, deadline, reply);
                }
                Wait::Committed | Wait::Now => self.send(reply.token, reply.response),
            }
        }
    }

    fn on_marker(&mut self, producer: ProducerId, committed: bool, offset: Offset) {
        self.shard.replay_marker(producer, committed, offset);
        self.resume_removals();
    }

    /// Appends the records as one batch and replays them. Only a list of tombstones may be split into several batches.
    /// Copies for an undo go ahead in their own.
    fn append(&mut self, records: &[CoordinatorRecord], transaction: Option<InTransaction>) -> Result<(), ErrorCode> {
        let producer_id = transaction.map(|transaction| transaction.producer.id);
        let copies = records.iter().take_while(|record| Kind::Shard::is_copy(record));
        let (copies, records) = records.split_at(copies.count());
        let all_tombstones = records.iter().all(|record| record.value.is_none());
        let per_batch = if all_tombstones {
            TOMBSTONES_PER_BATCH
        } else {
            records.len().max(1)
        };
        for records in copies.chunks(COPIES_PER_BATCH).chain(records.chunks(per_batch)) {
            let batch = self.batch_of(records, transaction).map_err(|error| {
                let partition = self.partition.0;
                tracing::error!(topic = Kind::TOPIC, partition, %error,
                    "building a batch of coordinator records failed");
                ErrorCode::UnknownServerError
            })?;
            let mut offset = self.log.append(&batch, transaction)?;
            for record in records {
                let (key, value) = (Some(&record.key[..]), record.value.as_deref());
                replay::<Kind>(self.partition, &mut self.shard, producer_id, key, value, offset);
                offset = offset.next();
            }
        }
        Ok(())
    }

    fn batch_of(
        &self,
        records: &[CoordinatorRecord],
        transaction: Option<InTransaction>,
    ) -> Result<Batch, records::BatchError> {
        let timestamp = self.clock.stored();
        let mut builder = BatchBuilder::new();
        if let Some(InTransaction { producer, .. }) = transaction {
            builder = builder
                .producer(producer.id, producer.epoch, NO_SEQUENCE)
                .transactional(true);
        }
        for record in records {
            let (key, value) = (Some(record.key.clone()), record.value.clone());
            builder.append(NewRecord {
                timestamp,
                key,
                value,
                headers: Vec::new(),
            });
        }
        Batch::parse(&builder.finish()?)
    }

    fn send(&mut self, token: ReplyToken, response: Response<Kind>) {
        if let Some(waiting) = self.waiting.remove(&token) {
            // Sending fails only if the client no longer waits for the response, so the error is ignored.
            let _ = waiting.send(response);
        }
    }

    /// Answers all pending requests, because this broker no longer leads the partition (CO-3).
    fn unload(&mut self) {
        self.state.set(Phase::Over);
        self.operations.close();
        for reply in self.shard.on_unload() {
            self.send(reply.token, reply.response);
        }
        for reply in self.held.take_all() {
            self.send(reply.token, reply.response.with_error(ErrorCode::NotCoordinator));
        }
        tracing::info!(
            topic = Kind::TOPIC,
            partition = self.partition.0,
            "unloaded the coordinator's state"
        );
    }
}

/// Waits for `work`. From the time `from` on, it drops all queued operations, which refuses them.
async fn refuse_during<T, Kind: CoordinatorKind>(
    work: impl Future<Output = T>,
    operations: &mut mpsc::Receiver<Operation<Kind>>,
    from: Instant,
) -> T {
    let refuse = async {
        sleep_until(from).await;
        while operations.recv().await.is_some() {}
        std::future::pending::<T>().await
    };
    tokio::select! {
        biased;
        output = work => output,
        never = refuse => never,
    }
}
