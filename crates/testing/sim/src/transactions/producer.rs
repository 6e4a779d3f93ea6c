//! One instance of a transactional producer. It uses either the original transaction protocol (KIP-98) or version 2
//! (KIP-890).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use records::{BatchBuilder, NewRecord};
use types::TransactionVersion::{V1, V2};
use types::{ErrorCode, Offset, ProducerIdAndEpoch, TransactionVersion};
use wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use wire::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, GroupId, InitProducerIdRequest, ProduceRequest,
    TopicName, TransactionalId, TxnOffsetCommitRequest,
};
use wire::protocol::StrBytes;

use super::ledger::{Number, Place, Stage, Transaction, Written};
use super::router::{Router, Target};
use crate::clients::{COMMIT_MS, GROUP};

/// `transaction.timeout.ms`.
pub(super) const TIMEOUT_MS: u16 = 600;
const INIT_VERSION: i16 = 4;
const ADD_VERSION: i16 = 3;
/// The API versions for the KIP-98 protocol and for the KIP-890 protocol.
const PRODUCE_VERSIONS: [i16; 2] = [9, 12];
const OFFSETS_VERSIONS: [i16; 2] = [3, 5];
const END_VERSIONS: [i16; 2] = [3, 5];
/// The number of consecutive transactions that write the same record keys. With so few transactions per key, the last
/// record of many keys is an aborted one.
const SHARING_KEYS: usize = 6;

#[derive(Debug)]
pub(super) struct Producer {
    pub(super) router: Router,
    id: &'static str,
    version: TransactionVersion,
    identity: ProducerIdAndEpoch,
    sequences: BTreeMap<Place, i32>,
    transaction: Number,
    added: BTreeSet<Place>,
}

impl Producer {
    /// Creates a producer instance that uses KIP-98 or KIP-890, chosen at random.
    pub(super) fn new(mut router: Router, id: &'static str) -> Self {
        Self {
            version: TransactionVersion::v2_if(router.one_in(2)),
            router,
            id,
            identity: ProducerIdAndEpoch::NONE,
            sequences: BTreeMap::new(),
            transaction: 0,
            added: BTreeSet::new(),
        }
    }

    /// Creates the next producer instance with the same transactional id.
    pub(super) fn successor(&mut self) -> Self {
        Self::new(self.router.another(), self.id)
    }

    /// Calls InitProducerId if the instance has no epoch yet.
    pub(super) async fn prepare(&mut self) -> Result<(), ErrorCode> {
        if self.identity == ProducerIdAndEpoch::NONE {
            self.init().await?;
        }
        Ok(())
    }

    /// Aborts the current transaction after an error.
    pub(super) async fn recover(&mut self) -> Result<(), ErrorCode> {
        match self.version {
            V1 => self.init().await,
            V2 => self.end(false).await,
        }
    }

    async fn init(&mut self) -> Result<(), ErrorCode> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(self.name()))
            .with_transaction_timeout_ms(TIMEOUT_MS.into())
            .with_producer_id(self.identity.id.0.into())
            .with_producer_epoch(self.identity.epoch.0);
        let target = Target::Coordinator(self.id);
        let response = self
            .router
            .ask(target, INIT_VERSION, &request, |response| Some(response.error_code))
            .await?;
        self.continue_as(response.producer_id.0, response.producer_epoch);
        let mut ledger = self.router.ledger();
        let newest = ledger.newest.entry(self.id).or_insert_with(|| {
            self.router.client.clients.history.identified(self.identity.id.0);
            self.identity
        });
        *newest = self.identity.max(*newest);
        Ok(())
    }

    pub(super) fn begin(&mut self, copies: Option<Range<Offset>>) {
        self.added.clear();
        let transactions = &mut self.router.ledger().transactions;
        self.transaction = transactions.len();
        let transaction = Transaction {
            id: self.id,
            producer: self.identity,
            version: self.version,
            stage: Stage::Uncommitted,
            copies,
        };
        tracing::debug!(number = self.transaction, ?transaction, "beginning");
        transactions.push(transaction);
    }

    /// Sends a batch with `count` records.
    pub(super) async fn send(&mut self, place: Place, count: usize) -> Result<(), ErrorCode> {
        if self.version == V1 && self.added.insert(place) {
            self.add_partition(place).await?;
        }
        let transaction = self.transaction;
        let keys = (transaction / SHARING_KEYS..).take(count);
        let sequence = self.sequences.entry(place).or_default();
        let mut batch = BatchBuilder::new()
            .producer(self.identity.id, self.identity.epoch, *sequence)
            .transactional(true);
        let now = self.router.client.clients.network.now();
        for key in keys.clone() {
            batch.append(NewRecord::new(now, key.to_string(), transaction.to_string()));
            *sequence += 1;
        }
        let partition = PartitionProduceData::default()
            .with_index(place.index())
            .with_records(batch.finish().ok());
        let topic = TopicProduceData::default()
            .with_name(TopicName(place.topic().into()))
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_transactional_id(Some(self.name()))
            .with_acks(-1)
            .with_timeout_ms(COMMIT_MS)
            .with_topic_data(vec![topic]);
        let version = self.pick(PRODUCE_VERSIONS);
        let sent = self.router.ask(Target::Leader(place), version, &request, |response| {
            Some(response.responses.first()?.partition_responses.first()?.error_code)
        });
        let base = sent.await?.responses[0].partition_responses[0].base_offset;
        for (offset, key) in (base..).zip(keys) {
            let earlier = self
                .router
                .ledger()
                .written
                .insert((place, Offset(offset)), Written { transaction, key });
            if let Some(earlier) = earlier {
                self.router.odd(format!(
                    "{offset} of {place:?} was acknowledged to {transaction} and to {earlier:?}"
                ));
            }
        }
        Ok(())
    }

    async fn add_partition(&mut self, place: Place) -> Result<(), ErrorCode> {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(TopicName(place.topic().into()))
            .with_partitions(vec![place.index()]);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.name())
            .with_v3_and_below_producer_id(self.identity.id.0.into())
            .with_v3_and_below_producer_epoch(self.identity.epoch.0)
            .with_v3_and_below_topics(vec![topic]);
        let sent = self
            .router
            .ask(Target::Coordinator(self.id), ADD_VERSION, &request, |response| {
                let topic = response.results_by_topic_v3_and_below.first()?;
                Some(topic.results_by_partition.first()?.partition_error_code)
            });
        sent.await.map(drop)
    }

    /// Adds the consumed input offset to the transaction, like `sendOffsetsToTransaction`.
    pub(super) async fn send_offset(&mut self, offset: Offset) -> Result<(), ErrorCode> {
        if self.version == V1 {
            let request = AddOffsetsToTxnRequest::default()
                .with_transactional_id(self.name())
                .with_producer_id(self.identity.id.0.into())
                .with_producer_epoch(self.identity.epoch.0)
                .with_group_id(GroupId(GROUP.into()));
            let target = Target::Coordinator(self.id);
            self.router
                .ask(target, ADD_VERSION, &request, |response| Some(response.error_code))
                .await?;
        }
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(Place::Input.index())
            .with_committed_offset(offset.0)
            .with_committed_metadata(Some(StrBytes::from_string(self.transaction.to_string())));
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(TopicName(Place::Input.topic().into()))
            .with_partitions(vec![partition]);
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(self.name())
            .with_producer_id(self.identity.id.0.into())
            .with_producer_epoch(self.identity.epoch.0)
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(vec![topic]);
        let version = self.pick(OFFSETS_VERSIONS);
        let sent = self.router.ask(Target::Group, version, &request, |response| {
            Some(response.topics.first()?.partitions.first()?.error_code)
        });
        sent.await.map(drop)
    }

    pub(super) async fn end(&mut self, commit: bool) -> Result<(), ErrorCode> {
        if commit {
            self.router.ledger().on_commit_sent(self.transaction);
        }
        let request = EndTxnRequest::default()
            .with_transactional_id(self.name())
            .with_producer_id(self.identity.id.0.into())
            .with_producer_epoch(self.identity.epoch.0)
            .with_committed(commit);
        let (target, version) = (Target::Coordinator(self.id), self.pick(END_VERSIONS));
        let response = self
            .router
            .ask(target, version, &request, |response| Some(response.error_code))
            .await;
        let response = response.inspect_err(|code| {
            // EndTxn may fail here only with PRODUCER_FENCED, because applications can't handle its other errors
            // (KAFKA-20785).
            if *code != ErrorCode::ProducerFenced {
                self.router
                    .odd(format!("EndTxn v{version} was answered with {code}: {request:?}"));
            }
        })?;
        if commit {
            self.router.ledger().on_commit_confirmed(self.transaction);
        }
        if self.version == V2 {
            self.continue_as(response.producer_id.0, response.producer_epoch);
        }
        Ok(())
    }

    fn continue_as(&mut self, id: i64, epoch: i16) {
        self.identity = ProducerIdAndEpoch::new(id, epoch);
        self.sequences.clear();
    }

    fn name(&self) -> TransactionalId {
        TransactionalId(self.id.into())
    }

    fn pick(&self, versions: [i16; 2]) -> i16 {
        versions[usize::from(self.version == V2)]
    }
}
