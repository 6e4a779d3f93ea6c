//! The state of a transaction shard (the transactional ids of one partition of `__transaction_state`), and how the
//! shard handles a request.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use types::{ErrorCode, LeaderEpoch, Offset, ProducerId, ProducerIdAndEpoch, TimestampMs, TransactionVersion};

use super::operations::Decision;
use super::record::{decode_key, record};
use super::{
    ProducerOperation, ProducerRequest, TransactionMetadata, TransactionRequest, TransactionResponse, TransactionState,
};
use crate::effects::append_error_for_clients;
use crate::{
    CoordinatorRecord, CoordinatorShard, Effects, Growth, RecordError, Reply, ReplyToken, ShardEffects, ShardMemory,
    WallShift, refused_replies,
};

/// The longest time that a request waits for markers to be written (TXCO-4). It is far below clients' request timeout.
const WAIT_MS: i64 = 2_000;
/// The maximum number of waiting requests per transactional id. A producer causes at most one waiting request per
/// broker.
const WAITING_MAX: usize = 1_024;
/// How long the transaction coordinator's timers pause after an append to its log has failed.
const APPEND_RETRY_MS: i64 = 50;
/// About the memory of a transactional id without its text, and of each partition in its transaction.
const ID_BYTES: usize = 512;
const PARTITION_BYTES: usize = 128;

/// The settings of a transaction shard.
#[derive(Debug, Clone, Copy)]
pub struct TransactionConfig {
    /// `transactional.id.expiration.ms`.
    pub id_expiration_ms: i64,
}

/// The cluster's metadata, as far as a transaction shard needs it.
pub trait TransactionCluster {
    /// The level of the feature `transaction.version`.
    fn transaction_version(&self) -> u16;

    /// The producer ids below this one belong to the cluster from which this one was restored (TXCO-6).
    fn first_producer_id(&self) -> ProducerId {
        ProducerId(0)
    }
}

/// The transactional ids of one partition of `__transaction_state`.
#[derive(Debug, Clone)]
pub struct TransactionShard {
    pub(super) config: TransactionConfig,
    pub(super) wall: WallShift,
    pub(super) coordinator_epoch: LeaderEpoch,
    pub(super) entries: BTreeMap<Arc<str>, Entry>,
    pub(super) timers: BTreeSet<(TimestampMs, Arc<str>)>,
    /// The transactional ids whose markers aren't sent yet, by the offset of their PrepareCommit or PrepareAbort.
    pub(super) unsent: BTreeMap<Offset, Arc<str>>,
    pub(super) high_watermark: Offset,
    /// See [`TransactionCluster::first_producer_id`].
    pub(super) first_producer_id: ProducerId,
    last_offset: Option<Offset>,
    paused_until: TimestampMs,
}

/// The state that the shard keeps in memory for one transactional id.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    /// The value of the last record, without the partitions whose marker is already written.
    pub(super) metadata: TransactionMetadata,
    pub(super) offset: Offset,
    /// The producer's id and epoch before and after the last epoch bump, to recognise a retry of InitProducerId. As in
    /// Kafka, this is kept in memory only.
    pub(super) last_raise: Option<(ProducerIdAndEpoch, ProducerIdAndEpoch)>,
    pub(super) waiting: VecDeque<Waiting>,
    pub(super) due: Option<TimestampMs>,
    /// When the open transaction began, by the time of the timers. No jump of the wall clock changes it.
    pub(super) began: TimestampMs,
    /// The oldest connection on which an EndTxn may end the open transaction (`late_end`).
    pub(super) oldest_end: Option<u64>,
}

impl Entry {
    /// Whether an operation must wait until the markers are written and earlier requests are decided (TXCO-4).
    fn delays(&self, operation: &ProducerOperation) -> bool {
        match operation {
            // A verification never waits. After waiting it would be checked against the next transaction, and could
            // admit a late batch of the previous transaction.
            ProducerOperation::Verify(_) => false,
            // As in Kafka, transaction version 1 refuses a fenced producer at once, in every state.
            ProducerOperation::End(end)
                if end.version == TransactionVersion::V1 && self.metadata.check_owner(end.producer).is_err() =>
            {
                false
            }
            _ => self.metadata.state.is_prepared() || !self.waiting.is_empty(),
        }
    }
}

/// A queued request. It waits until the markers are written and the earlier requests for its transactional id are
/// decided.
#[derive(Debug, Clone)]
pub(super) struct Waiting {
    pub(super) token: ReplyToken,
    pub(super) until: TimestampMs,
    request: ProducerRequest,
}

/// The context of one call to the shard: the time, the level of `transaction.version`, and the effects so far.
pub(super) struct Step {
    pub(super) now: TimestampMs,
    /// The time for records.
    stored: TimestampMs,
    pub(super) effects: ShardEffects<TransactionShard>,
    feature_level: u16,
}

impl Step {
    fn new(now: TimestampMs, wall: WallShift, cluster: &dyn TransactionCluster) -> Self {
        Self {
            now,
            stored: wall.stored(now),
            effects: Effects::default(),
            feature_level: cluster.transaction_version(),
        }
    }

    /// The transaction version for aborts that the coordinator starts itself, for example after a timeout.
    pub(super) fn version(&self) -> TransactionVersion {
        TransactionVersion::v2_if(self.feature_level >= 2)
    }

    /// Writes a dummy record that must be committed before the response is sent. A coordinator that has been replaced
    /// can't commit the record, and so can't respond. The record is a tombstone for the empty transactional id, which
    /// never exists.
    fn confirm_leadership(&mut self) {
        self.effects.records.push(record("", None));
    }

    pub(super) fn write(&mut self, id: &str, mut metadata: TransactionMetadata) {
        metadata.updated = self.stored;
        self.effects
            .records
            .push(record(id, Some(metadata.encode(self.feature_level))));
    }
}

impl TransactionShard {
    /// An empty shard. `coordinator_epoch` is the leader epoch of its partition.
    #[must_use]
    pub fn new(config: TransactionConfig, coordinator_epoch: LeaderEpoch) -> Self {
        Self {
            config,
            wall: WallShift::default(),
            coordinator_epoch,
            entries: BTreeMap::new(),
            timers: BTreeSet::new(),
            unsent: BTreeMap::new(),
            high_watermark: Offset::ZERO,
            first_producer_id: ProducerId(0),
            last_offset: None,
            paused_until: TimestampMs(0),
        }
    }

    /// Executes a producer's request, or queues it while the producer's previous transaction is still ending (TXCO-4).
    /// The request gets CONCURRENT_TRANSACTIONS if the queue is full, or after `WAIT_MS` in the queue.
    fn admit(&mut self, token: ReplyToken, request: ProducerRequest, step: &mut Step) {
        let id = Arc::clone(&request.transactional_id);
        let waiting = Waiting {
            token,
            until: step.now.plus_ms(WAIT_MS),
            request,
        };
        let is_busy = |entry: &&mut Entry| entry.delays(&waiting.request.operation);
        match self.entries.get_mut(&id).filter(is_busy) {
            Some(entry) if entry.waiting.len() < WAITING_MAX => entry.waiting.push_back(waiting),
            Some(_) => step
                .effects
                .reply(token, TransactionResponse::Refused(ErrorCode::ConcurrentTransactions)),
            None => self.execute(waiting, step),
        }
        self.schedule(&id);
    }

    pub(super) fn execute(&mut self, waiting: Waiting, step: &mut Step) {
        let Waiting { token, request, .. } = &waiting;
        let (id, sender) = (&request.transactional_id, request.operation.sender());
        let mut entry = self.entries.get_mut(id);
        if entry
            .as_mut()
            .is_some_and(|entry| entry.is_late_end(&request.operation))
        {
            return step.effects.reply(*token, TransactionResponse::Reconnect);
        }
        let decided = match entry.as_deref() {
            Some(entry) if entry.metadata.producer.id < self.first_producer_id => {
                decide_restored(request, entry, step.stored)
            }
            entry => decide(request, entry, step.stored),
        };
        match decided.unwrap_or_else(|error| Decision::Respond(TransactionResponse::Refused(error))) {
            Decision::Respond(response) => {
                if request.confirm_leadership {
                    step.confirm_leadership();
                }
                step.effects.reply_committed(*token, response);
            }
            Decision::Write(next) => {
                let producer = next.next_producer();
                if let Some(entry) = entry {
                    entry.last_raise = sender
                        .filter(|sender| *sender != producer)
                        .map(|sender| (sender, producer));
                }
                step.write(id, next);
                step.effects
                    .reply_committed(*token, TransactionResponse::Done(producer));
            }
            Decision::AbortFirst => {
                let Some(entry) = entry else { return };
                let fenced = entry.metadata.fenced(step.version());
                entry.last_raise = sender.map(|sender| (sender, fenced.producer));
                step.write(id, fenced);
                entry.waiting.push_front(waiting);
            }
        }
    }
}

/// Treats a transactional id from before the restore as removed. Its open transaction still needs markers (TXCO-6).
fn decide_restored(request: &ProducerRequest, entry: &Entry, now: TimestampMs) -> Result<Decision, ErrorCode> {
    match (&request.operation, entry.metadata.state) {
        (ProducerOperation::Init(_), TransactionState::Ongoing) => Ok(Decision::AbortFirst),
        _ => decide(request, None, now),
    }
}

fn decide(request: &ProducerRequest, entry: Option<&Entry>, now: TimestampMs) -> Result<Decision, ErrorCode> {
    let present = entry
        .map(|entry| &entry.metadata)
        .ok_or(ErrorCode::InvalidProducerIdMapping);
    match &request.operation {
        ProducerOperation::Init(init) => init.decide(entry, request.unused_producer_id),
        ProducerOperation::Add(add) => add.add(present?, now),
        ProducerOperation::Verify(add) => add.verify(present?),
        ProducerOperation::End(end) => end.decide(present?, request.unused_producer_id, now),
    }
}

impl CoordinatorShard for TransactionShard {
    type Request = TransactionRequest;
    type Response = TransactionResponse;
    type Undo = ();
    type Cluster = dyn TransactionCluster;
    /// The shard ignores deleted topics, because the sender of the markers handles them (TXCO-7).
    type Topic = ();

    fn replay(&mut self, key: &[u8], value: Option<&[u8]>, offset: Offset) -> Result<(), RecordError> {
        self.last_offset = Some(offset);
        let Some(id) = decode_key(key)? else { return Ok(()) };
        let metadata = value.map(TransactionMetadata::decode).transpose()?;
        let (mut began, mut oldest_end) = (None, None);
        let (id, last_raise, waiting) = match self.entries.remove_entry(id) {
            Some((id, before)) => {
                self.unsent.remove(&before.offset);
                began = (before.metadata.state == TransactionState::Ongoing).then_some(before.began);
                oldest_end = before.oldest_end;
                if let Some(due) = before.due {
                    self.timers.remove(&(due, Arc::clone(&id)));
                }
                (id, before.last_raise, before.waiting)
            }
            None => (id.into(), None, VecDeque::new()),
        };
        let Some(metadata) = metadata else { return Ok(()) };
        if metadata.state.is_prepared() {
            self.unsent.insert(offset, Arc::clone(&id));
        }
        self.entries.insert(
            Arc::clone(&id),
            Entry {
                began: began.unwrap_or(metadata.started.plus_ms(-self.wall.stored_ms)),
                metadata,
                offset,
                last_raise,
                oldest_end,
                waiting,
                due: None,
            },
        );
        self.schedule(&id);
        Ok(())
    }

    fn set_wall_shift(&mut self, wall: WallShift) {
        if std::mem::replace(&mut self.wall, wall).agreed_ms != wall.agreed_ms {
            for id in self.entries.keys().cloned().collect::<Vec<_>>() {
                self.schedule(&id);
            }
        }
    }

    fn on_load_finished(&mut self, now: TimestampMs, cluster: &Self::Cluster) -> ShardEffects<Self> {
        self.first_producer_id = cluster.first_producer_id();
        if bugs::is_planted(bugs::Bug::PrepareNotResumed) {
            self.unsent.clear();
        }
        let mut corrected = Vec::new();
        for (id, entry) in &mut self.entries {
            // A start in the future comes from a clock that was ahead, and must not delay the transaction timeout.
            entry.metadata.started = entry.metadata.started.min(self.wall.stored(now));
            if entry.metadata.state == TransactionState::Ongoing {
                entry.began = entry.metadata.started.plus_ms(-self.wall.agreed_ms).min(now);
                corrected.push(Arc::clone(id));
            }
        }
        let entries = self.entries.iter();
        let restored = entries.filter(|(_, entry)| entry.metadata.producer.id < self.first_producer_id);
        corrected.extend(restored.map(|(id, _)| Arc::clone(id)));
        for id in &corrected {
            self.schedule(id);
        }
        Effects::default()
    }

    fn decide(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: TransactionRequest,
        cluster: &Self::Cluster,
    ) -> ShardEffects<Self> {
        let mut step = Step::new(now, self.wall, cluster);
        match request {
            TransactionRequest::Producer(request) => self.admit(token, request, &mut step),
            TransactionRequest::MarkerWritten(job, partition) => {
                self.on_marker_written(&job, &partition);
                step.effects
                    .reply(token, TransactionResponse::Done(job.marker.producer));
            }
            TransactionRequest::FindResult(open) => {
                step.confirm_leadership();
                step.effects.reply_committed(token, self.find_result(&open));
            }
            TransactionRequest::Describe(id) => step.effects.reply_committed(token, self.describe(&id)),
            TransactionRequest::List(filters) => step.effects.reply_committed(token, self.list(&filters, step.stored)),
        }
        step.effects
    }

    fn tick(&mut self, now: TimestampMs, cluster: &Self::Cluster) -> ShardEffects<Self> {
        let mut step = Step::new(now, self.wall, cluster);
        self.run_timers(&mut step);
        step.effects
    }

    fn next_deadline(&self) -> Option<TimestampMs> {
        self.timers.first().map(|(at, _)| self.paused_until.max(*at))
    }

    fn last_offset(&self) -> Option<Offset> {
        self.last_offset
    }

    fn on_committed(&mut self, _: TimestampMs, high_watermark: Offset) -> ShardEffects<Self> {
        self.high_watermark = high_watermark;
        Effects::default()
    }

    fn on_append_failed(
        &mut self,
        now: TimestampMs,
        failed: ShardEffects<Self>,
        error: ErrorCode,
        _: &Self::Cluster,
    ) -> ShardEffects<Self> {
        self.paused_until = now.plus_ms(APPEND_RETRY_MS);
        Effects {
            replies: refused_replies(failed.replies, append_error_for_clients(error)),
            ..Effects::default()
        }
    }

    fn missing_topics(&self, _: &Self::Cluster) -> Vec<()> {
        Vec::new()
    }

    fn on_topics_deleted(&self, _: &[()]) -> Vec<CoordinatorRecord> {
        Vec::new()
    }

    fn on_unload(&mut self) -> Vec<Reply<TransactionResponse>> {
        let mut effects = ShardEffects::<Self>::default();
        for waiting in self.entries.values_mut().flat_map(|entry| entry.waiting.drain(..)) {
            effects.reply(waiting.token, TransactionResponse::Refused(ErrorCode::NotCoordinator));
        }
        effects.replies
    }

    fn memory(&self) -> ShardMemory {
        let all = self.entries.iter();
        let bytes = all.map(|(id, entry)| ID_BYTES + id.len() + entry.metadata.partitions.len() * PARTITION_BYTES);
        ShardMemory {
            entries: bytes.sum(),
            members: 0,
        }
    }

    fn growth(&self, request: &TransactionRequest) -> Option<Growth<TransactionResponse>> {
        let TransactionRequest::Producer(request) = request else {
            return None;
        };
        let id = &request.transactional_id;
        let is_new = matches!(request.operation, ProducerOperation::Init(_)) && !self.entries.contains_key(id);
        is_new.then(|| Growth {
            memory: ShardMemory {
                entries: ID_BYTES + id.len(),
                members: 0,
            },
            is_known: false,
            refusal: TransactionResponse::Refused(ErrorCode::CoordinatorLoadInProgress),
        })
    }

    fn entry_count(&self) -> usize {
        self.entries.len()
    }
}
