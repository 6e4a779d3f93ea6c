//! The product's transaction coordinator for one partition of `__transaction_state`, with a simulated log and broker.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::transaction::{
    InitProducerId, MarkerJob, ProducerOperation, ProducerRequest, TransactionCluster, TransactionConfig,
    TransactionMetadata, TransactionRequest, TransactionResponse, TransactionShard,
};
use coordinator::{CoordinatorRecord, CoordinatorShard, Reply, ReplyToken, ShardEffects, Wait};
use rand::RngExt;
use types::{ErrorCode, LeaderEpoch, Offset, ProducerId, TimestampMs, TopicPartition};

use super::events::{Caller, Event, Events, SentMarker};
use crate::Violation;

const ID: &str = "id";
/// The coordinator's settings. The transactional id's expiration time is longer than any run.
const CONFIG: TransactionConfig = TransactionConfig {
    id_expiration_ms: 1_000_000,
};
/// The reply token for internal requests whose response is discarded.
const UNANSWERED: ReplyToken = ReplyToken(0);

/// The level of `transaction.version`.
#[derive(Debug)]
struct Level(u16);

impl TransactionCluster for Level {
    fn transaction_version(&self) -> u16 {
        self.0
    }
}

#[derive(Debug)]
pub(super) struct CoordinatorLog {
    pub(super) shard: TransactionShard,
    level: Level,
    epoch: LeaderEpoch,
    records: Vec<CoordinatorRecord>,
    committed: usize,
    requests: u32,
    callers: BTreeMap<ReplyToken, Caller>,
    /// Replies that wait for the coordinator's log, each with the number of records that must be committed first.
    held: Vec<(usize, Reply<TransactionResponse>)>,
}

impl CoordinatorLog {
    /// Creates a coordinator whose log already maps the transactional id to producer id 0 with the epoch
    /// `producer_epoch`.
    pub(super) fn new(level: u16, producer_epoch: i16) -> Result<Self, Violation> {
        let (level, epoch) = (Level(level), LeaderEpoch(0));
        let init = ProducerOperation::Init(InitProducerId {
            timeout_ms: 1,
            expected: None,
        });
        let mut records = load(&[], epoch)?
            .decide(TimestampMs(0), UNANSWERED, request(init, 0), &level)
            .records;
        for value in records.iter_mut().filter_map(|record| record.value.as_mut()) {
            // In the record's value, the epoch comes after the version and the producer id.
            *value = [&value[..10], &producer_epoch.to_be_bytes(), &value[12..]]
                .concat()
                .into();
        }
        Ok(Self {
            shard: load(&records, epoch)?,
            level,
            epoch,
            committed: records.len(),
            records,
            requests: 0,
            callers: BTreeMap::new(),
            held: Vec::new(),
        })
    }

    pub(super) fn on_request(
        &mut self,
        caller: Caller,
        mut operation: ProducerOperation,
        events: &mut Events,
    ) -> Result<(), Violation> {
        if let ProducerOperation::End(end) = &mut operation {
            end.next_connection = (events.now.0.unsigned_abs() + 1) << 32;
        }
        self.requests += 1;
        let token = ReplyToken(self.requests.into());
        self.callers.insert(token, caller);
        let effects = self
            .shard
            .decide(events.now, token, request(operation, self.requests), &self.level);
        self.execute(effects, events)
    }

    pub(super) fn on_marker_written(
        &mut self,
        job: Arc<MarkerJob>,
        partition: TopicPartition,
        events: &mut Events,
    ) -> Result<(), Violation> {
        let request = TransactionRequest::MarkerWritten(job, partition);
        let effects = self.shard.decide(events.now, UNANSWERED, request, &self.level);
        self.execute(effects, events)
    }

    pub(super) fn on_timer(&mut self, events: &mut Events) -> Result<(), Violation> {
        let effects = self.shard.tick(events.now, &self.level);
        self.execute(effects, events)
    }

    pub(super) fn on_replicated(&mut self, events: &mut Events) -> Result<(), Violation> {
        self.committed = self.records.len().min(self.committed + 1);
        let effects = self.shard.on_committed(events.now, Offset(self.committed as i64));
        self.execute(effects, events)
    }

    /// Replaces the coordinator by a new one. Markers that the old coordinator has sent stay in flight.
    pub(super) fn fail_over(&mut self, events: &mut Events) -> Result<(), Violation> {
        self.held.clear();
        for caller in std::mem::take(&mut self.callers).into_values() {
            events.send(answer(caller, TransactionResponse::Refused(ErrorCode::NotCoordinator)));
        }
        self.committed = events.dice.random_range(self.committed..=self.records.len());
        self.records.truncate(self.committed);
        self.epoch.0 += 1;
        self.shard = load(&self.records, self.epoch)?;
        let effects = self.shard.on_load_finished(events.now, &self.level);
        self.execute(effects, events)?;
        self.on_replicated(events)
    }

    /// The state of the transactional id in the running coordinator's memory.
    pub(super) fn live(&mut self) -> Result<TransactionMetadata, Violation> {
        describe(&mut self.shard, &self.level)
    }

    /// The state of the transactional id in a new coordinator that has loaded only the log's last record, as after
    /// compaction.
    pub(super) fn replayed(&self) -> Result<TransactionMetadata, Violation> {
        describe(
            &mut load(&self.records[self.records.len() - 1..], self.epoch)?,
            &self.level,
        )
    }

    fn execute(&mut self, effects: ShardEffects<TransactionShard>, events: &mut Events) -> Result<(), Violation> {
        for record in effects.records {
            replay(&mut self.shard, &record, self.records.len())?;
            self.records.push(record);
            if events.dice.random_ratio(1, 20) {
                // Simulates a coordinator that is cut off from its followers: the record isn't committed, and a
                // failover follows.
                events.within(300, Event::Failover);
            } else {
                events.send(Event::Replicated);
            }
        }
        self.held
            .extend(effects.replies.into_iter().map(|reply| (self.records.len(), reply)));
        for (_, reply) in self
            .held
            .extract_if(.., |(needs, reply)| reply.wait == Wait::Now || *needs <= self.committed)
        {
            if let Some(caller) = self.callers.remove(&reply.token) {
                events.send(answer(caller, reply.response));
            }
        }
        for job in self.shard.take_marker_jobs().into_iter().map(Arc::new) {
            for partition in &job.partitions {
                events.send(Event::Marker(SentMarker {
                    job: Arc::clone(&job),
                    to: partition.clone(),
                    retries: 0,
                    leader_epoch: events.leader_epoch,
                    is_abandoned: false,
                }));
            }
        }
        Ok(())
    }
}

fn request(operation: ProducerOperation, unused_id: u32) -> TransactionRequest {
    TransactionRequest::Producer(ProducerRequest {
        transactional_id: ID.into(),
        operation,
        unused_producer_id: Some(ProducerId(unused_id.into())),
        confirm_leadership: false,
    })
}

fn answer(caller: Caller, response: TransactionResponse) -> Event {
    let result = match (&caller, response) {
        (_, TransactionResponse::Done(producer)) => Ok(producer),
        (Caller::Leader(batch, _), TransactionResponse::Missing(missing)) if missing.is_empty() => Ok(batch.producer),
        (_, TransactionResponse::Refused(error)) => Err(error),
        // Each request of an instance has a new connection.
        (_, TransactionResponse::Reconnect) => Err(ErrorCode::NotCoordinator),
        _ => Err(ErrorCode::TransactionAbortable),
    };
    match caller {
        Caller::Leader(batch, guard) if result.is_ok() => Event::Verified(batch, guard),
        Caller::Leader(batch, _) => Event::Response(batch.call, result),
        Caller::Producer(call) => Event::Response(call, result),
    }
}

fn load(records: &[CoordinatorRecord], epoch: LeaderEpoch) -> Result<TransactionShard, Violation> {
    let mut shard = TransactionShard::new(CONFIG, epoch);
    for (at, record) in records.iter().enumerate() {
        replay(&mut shard, record, at)?;
    }
    Ok(shard)
}

fn replay(shard: &mut TransactionShard, record: &CoordinatorRecord, at: usize) -> Result<(), Violation> {
    let replayed = shard.replay(&record.key, record.value.as_deref(), Offset(at as i64));
    replayed.map_err(|error| Violation::new("TXN-6", format!("record {at} can't be replayed: {error}")))
}

fn describe(shard: &mut TransactionShard, level: &Level) -> Result<TransactionMetadata, Violation> {
    let mut effects = shard.decide(
        TimestampMs(0),
        UNANSWERED,
        TransactionRequest::Describe(ID.to_owned()),
        level,
    );
    match effects.replies.pop().map(|reply| reply.response) {
        Some(TransactionResponse::Described(metadata)) => Ok(*metadata),
        other => Err(Violation::new(
            "TXN-6",
            format!("the transactional id is lost: {other:?}"),
        )),
    }
}
