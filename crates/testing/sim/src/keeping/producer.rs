//! An idempotent or transactional (KIP-890) producer that writes to any partition. It addresses topics by id, so it
//! never confuses a topic with a later one of the same name.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rand::RngExt;
use rand::seq::IndexedRandom;
use records::{BatchBuilder, Compression};
use types::{ErrorCode, Offset, ProducerIdAndEpoch, TopicIdPartition};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{EndTxnRequest, InitProducerIdRequest, ProduceRequest, TransactionalId};

use super::ledger::{Sent, SharedLedger, Stage};
use crate::clients::{COMMIT_MS, Clients};
use crate::fabric::NodeId;
use crate::transactions::{Router, Target};

const ANSWER: Duration = Duration::from_millis(COMMIT_MS.unsigned_abs() as u64 + 500);
const PRODUCE_VERSION: i16 = 13;
const INIT_VERSION: i16 = 4;
const END_VERSION: i16 = 5;
/// `transaction.timeout.ms`.
const TIMEOUT_MS: i32 = 5_000;
/// The number of keys that are written often. All other keys are written rarely, so their old records must stay.
const HOT_KEYS: u32 = 6;
const KEYS: u32 = 60;

/// A record's key, and whether the record has a value. A record without one is a tombstone.
pub(super) type Change = (u32, bool);

#[derive(Debug)]
pub(super) struct Producer {
    pub(super) router: Router,
    pub(super) ledger: SharedLedger,
    transactional_id: Option<&'static str>,
    pub(super) identity: ProducerIdAndEpoch,
    sequences: BTreeMap<TopicIdPartition, i32>,
    /// The leaders are cached until a request fails, so deposed leaders get requests, too.
    leaders: BTreeMap<TopicIdPartition, NodeId>,
    transaction: Option<usize>,
    acks: i16,
}

impl Producer {
    pub(super) fn new(
        clients: Clients,
        ledger: SharedLedger,
        seed: u64,
        transactional_id: Option<&'static str>,
    ) -> Self {
        Self {
            router: Router::new(clients, seed),
            ledger,
            transactional_id,
            identity: ProducerIdAndEpoch::NONE,
            sequences: BTreeMap::new(),
            leaders: BTreeMap::new(),
            transaction: None,
            acks: -1,
        }
    }

    /// Writes random records to random partitions until the clients stop.
    pub(super) async fn run(mut self) {
        while !self.router.client.clients.stopping() {
            if self.router.client.clients.is_quiet() {
                self.router.client.rest(50..100).await;
                continue;
            }
            let mut is_written = true;
            for _ in 0..self.router.client.dice.random_range(1..4) {
                is_written = is_written && self.send_any().await;
                self.router.client.rest(1..120).await;
            }
            if self.transaction.is_some() {
                let commit = is_written && self.router.client.dice.random_bool(0.6);
                self.end(commit).await;
            }
        }
    }

    pub(super) fn any_partition(&mut self) -> Option<TopicIdPartition> {
        let partitions = self.ledger.lock().partitions();
        partitions.choose(&mut self.router.client.dice).copied()
    }

    async fn send_any(&mut self) -> bool {
        let Some(id) = self.any_partition() else { return false };
        let dice = &mut self.router.client.dice;
        let changes: Vec<Change> = (0..dice.random_range(1..6))
            .map(|_| {
                let keys = if dice.random_bool(0.5) { HOT_KEYS } else { KEYS };
                (dice.random_range(0..keys), dice.random_bool(0.8))
            })
            .collect();
        self.send(id, &changes).await
    }

    /// Sends one batch until it is acknowledged. Returns false if the topic is gone or was undeleted, or the
    /// transaction has failed. A transactional producer begins a transaction if it has none.
    pub(super) async fn send(&mut self, id: TopicIdPartition, changes: &[Change]) -> bool {
        while self.identity == ProducerIdAndEpoch::NONE {
            self.init().await;
        }
        let (first, batch) = self.build(id, changes);
        while self.ledger.lock().exists(id) {
            match self.produce(id, batch.clone()).await {
                Some((ErrorCode::None, base)) => {
                    let offsets = (first..first + changes.len()).zip((base.0..).map(Offset));
                    self.ledger.lock().acknowledged.extend(offsets);
                    return true;
                }
                Some((
                    ErrorCode::InvalidProducerEpoch
                    | ErrorCode::ProducerFenced
                    | ErrorCode::InvalidTxnState
                    | ErrorCode::TransactionAbortable
                    | ErrorCode::UnknownProducerId
                    | ErrorCode::OutOfOrderSequenceNumber,
                    _,
                )) if self.transaction.is_some() => return false,
                // An undeleted log still has the sequences that this producer used under the old id.
                Some((ErrorCode::UnknownProducerId | ErrorCode::OutOfOrderSequenceNumber, _))
                    if self.ledger.lock().undo.is_successor(id.topic_id) =>
                {
                    self.sequences.clear();
                    self.identity = ProducerIdAndEpoch::NONE;
                    return false;
                }
                Some((code, _)) if !is_retriable(code) => self.router.odd(format!("Produce to {id} got {code}")),
                Some((code, _)) => self.ledger.lock().last_refusal = Some((id, code)),
                None => {}
            }
            self.router.client.rest(20..150).await;
        }
        false
    }

    /// Sends one batch once with `acks=1`, which a leader accepts even alone. It may be lost until a consumer has read it.
    pub(super) async fn send_to_leader(mut self, id: TopicIdPartition, changes: &[Change]) {
        while self.identity == ProducerIdAndEpoch::NONE {
            self.init().await;
        }
        self.acks = 1;
        let (_, batch) = self.build(id, changes);
        self.produce(id, batch).await;
    }

    /// Builds a batch, and enters its records in the ledger. Returns the number of the first one.
    pub(super) fn build(&mut self, id: TopicIdPartition, changes: &[Change]) -> (usize, Option<Bytes>) {
        let mut ledger = self.ledger.lock();
        if self.transactional_id.is_some() && self.transaction.is_none() {
            self.transaction = Some(ledger.transactions.len());
            ledger.transactions.push(Stage::Uncommitted);
        }
        let (first, client) = (ledger.sent.len(), &mut self.router.client);
        let sequence = self.sequences.entry(id).or_default();
        let compression = if client.dice.random_ratio(1, 8) {
            Compression::Snappy
        } else {
            Compression::None
        };
        let mut batch = BatchBuilder::new()
            .producer(self.identity.id, self.identity.epoch, *sequence)
            .transactional(self.transaction.is_some())
            .compression(compression);
        for (key, has_value) in changes {
            batch.append(ledger.enter(Sent {
                partition: id,
                key: key.to_string().into(),
                value: has_value.then(|| vec![b'v'; client.dice.random_range(1..80)].into()),
                timestamp: client.clients.network.now(),
                transaction: self.transaction,
                offset: None,
            }));
            *sequence += 1;
        }
        (first, batch.finish().ok())
    }

    /// Sends one request to the partition's leader. Returns the response's error code and base offset.
    pub(super) async fn produce(&mut self, id: TopicIdPartition, batch: Option<Bytes>) -> Option<(ErrorCode, Offset)> {
        let node = self.leaders.remove(&id).or_else(|| self.ledger.lock().leader(id))?;
        let partition = PartitionProduceData::default()
            .with_index(id.partition.0)
            .with_records(batch);
        let topic = TopicProduceData::default()
            .with_topic_id(id.topic_id.0)
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_transactional_id(self.name())
            .with_acks(self.acks)
            .with_timeout_ms(COMMIT_MS)
            .with_topic_data(vec![topic]);
        let response = self.router.client.call(node, PRODUCE_VERSION, &request, ANSWER).await;
        let response = response.ok()?;
        let answer = response.responses.first()?.partition_responses.first()?;
        if answer.error_code == 0 {
            self.leaders.insert(id, node);
        }
        Some((ErrorCode::from_code(answer.error_code), Offset(answer.base_offset)))
    }

    /// Commits or aborts the transaction. After a failure, the next batch begins with a new epoch.
    pub(super) async fn end(&mut self, commit: bool) {
        let (Some(name), Some(transaction)) = (self.transactional_id, self.transaction.take()) else {
            return;
        };
        if commit {
            self.ledger.lock().transactions[transaction] = Stage::Committing;
        }
        let request = EndTxnRequest::default()
            .with_transactional_id(TransactionalId(name.into()))
            .with_producer_id(self.identity.id.0.into())
            .with_producer_epoch(self.identity.epoch.0)
            .with_committed(commit);
        let target = Target::Coordinator(name);
        let asked = self.router.ask(target, END_VERSION, &request, |it| Some(it.error_code));
        let response = asked.await;
        self.sequences.clear();
        self.identity = ProducerIdAndEpoch::NONE;
        if let Ok(response) = response {
            self.identity = ProducerIdAndEpoch::new(response.producer_id.0, response.producer_epoch);
            if commit {
                self.ledger.lock().transactions[transaction] = Stage::Committed;
            }
        }
    }

    async fn init(&mut self) {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(self.name())
            .with_transaction_timeout_ms(TIMEOUT_MS);
        let response = if let Some(name) = self.transactional_id {
            let target = Target::Coordinator(name);
            let asked = self
                .router
                .ask(target, INIT_VERSION, &request, |it| Some(it.error_code));
            asked.await.ok()
        } else {
            let node = self.router.client.any_broker();
            self.router.client.call(node, INIT_VERSION, &request, ANSWER).await.ok()
        };
        match response.filter(|response| response.error_code == 0) {
            Some(response) => self.identity = ProducerIdAndEpoch::new(response.producer_id.0, response.producer_epoch),
            None => self.router.client.back_off().await,
        }
    }

    fn name(&self) -> Option<TransactionalId> {
        self.transactional_id.map(|name| TransactionalId(name.into()))
    }
}

/// Whether a valid batch may get this error.
fn is_retriable(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::RequestTimedOut
            | ErrorCode::KafkaStorageError
            | ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::ConcurrentTransactions
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
    )
}
