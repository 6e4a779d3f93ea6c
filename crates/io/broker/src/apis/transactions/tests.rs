//! Transactions on one broker, which is their coordinator and leads partition 0 of the topic `a`.

use std::sync::Arc;
use std::time::Duration;

use coordinator::transaction::{EndTransaction, InitProducerId, ProducerOperation};
use coordinators::TransactionCalls;
use metadata::levels::Level;
use metadata::proto::{self, ClusterLevel, MetadataRecord, PartitionChange};
use metadata::record::uuid_bytes;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use replicas::{Partition, TRANSACTIONS_TOPIC};
use rpc::proto::transaction_call::Call;
use rpc::proto::{EnlistPartitions, NamedPartition, TransactionCall, WriteMarker};
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::time::timeout;
use types::TransactionVersion::{V1, V2};
use types::{
    ErrorCode, Offset, PartitionIndex, ProducerIdAndEpoch, TimestampMs, TopicName, TopicPartition, TransactionMarker,
};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{
    self, DescribeTransactionsRequest, FetchRequest, ListTransactionsRequest, ProduceRequest, TransactionalId,
};

use crate::BlockingPool;
use crate::apis::fixture::{LoneBroker, topic_id_of};

const ID: &str = "id";
const PRODUCER: ProducerIdAndEpoch = ProducerIdAndEpoch::new(7, 0);
/// A timeout in virtual time, which advances only when all tasks are idle.
const IDLE: Duration = Duration::from_secs(10);

struct Fixture {
    lone: LoneBroker,
    calls: Arc<TransactionCalls>,
    partition: Arc<Partition>,
    pool_gate: watch::Sender<bool>,
    _directory: TempDir,
}

fn name(index: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new("a"),
        partition: PartitionIndex(index),
    }
}

fn batch(producer: ProducerIdAndEpoch) -> Batch {
    let builder = BatchBuilder::new()
        .producer(producer.id, producer.epoch, 0)
        .transactional(true)
        .with(NewRecord::new(TimestampMs(5), "k", "v"));
    Batch::parse(&builder.finish().unwrap()).unwrap()
}

impl Fixture {
    /// Creates a broker whose coordinator has assigned [`PRODUCER`] to the transactional id [`ID`].
    async fn new() -> Self {
        let (directory, (pool_gate, gate)) = (TempDir::new().unwrap(), watch::channel(true));
        let paths = [directory.path().to_str().unwrap()];
        let lone = LoneBroker::on_disk(
            &["a"],
            &paths,
            Arc::new(storage::RealFileSystem),
            BlockingPool::Gated(gate),
        )
        .await;
        let this = Self {
            calls: Arc::clone(&lone.context().transaction_calls),
            partition: lone
                .context()
                .replicas
                .partition_by_name("a", PartitionIndex(0))
                .unwrap(),
            lone,
            pool_gate,
            _directory: directory,
        };
        let topic_id = uuid_bytes(topic_id_of(TRANSACTIONS_TOPIC).0);
        let level = ClusterLevel { level: Level::OLDEST.0 };
        let topic = proto::Topic {
            topic_id: topic_id.clone(),
            name: TRANSACTIONS_TOPIC.to_owned(),
        };
        let shard = proto::Partition {
            topic_id,
            replicas: vec![1],
            isr: vec![1],
            leader: 1,
            ..Default::default()
        };
        this.publish(&[level.into(), topic.into(), shard.into()]).await;
        let init = InitProducerId {
            timeout_ms: 900_000,
            expected: None,
        };
        while let Err(error) = this.decide(ProducerOperation::Init(init)).await {
            assert_eq!(error, ErrorCode::CoordinatorLoadInProgress);
            tokio::task::yield_now().await;
        }
        this
    }

    async fn publish(&self, records: &[MetadataRecord]) {
        let publisher = &self.lone.context().publisher;
        publisher.publish(publisher.applied(), records).await.unwrap();
    }

    async fn decide(&self, operation: ProducerOperation) -> Result<(), ErrorCode> {
        self.calls
            .coordinator
            .decide(ID, operation, Some(PRODUCER.id))
            .await
            .map(drop)
    }

    /// Adds `partitions` to a transaction, and then commits or aborts it.
    async fn end(&self, partitions: Vec<TopicPartition>, commit: bool) {
        self.calls.enlist(ID, PRODUCER, V2, partitions).await.unwrap();
        let end = EndTransaction {
            next_connection: 0,
            connection: None,
            producer: PRODUCER,
            commit,
            version: V2,
        };
        self.decide(ProducerOperation::End(end)).await.unwrap();
    }

    /// Sends `copies` copies of the producer's first batch in one Produce request with a timeout of 0.
    async fn produce(&self, version: i16, producer: ProducerIdAndEpoch, copies: usize) -> Vec<ErrorCode> {
        let data = PartitionProduceData::default().with_records(Some(batch(producer).bytes));
        let topic = TopicProduceData::default()
            .with_name(messages::TopicName("a".into()))
            .with_partition_data(vec![data; copies]);
        let request = ProduceRequest::default()
            .with_transactional_id(Some(TransactionalId(ID.into())))
            .with_acks(1)
            .with_topic_data(vec![topic]);
        let response = self.lone.ask(version, &request).await;
        let results = response.responses[0].partition_responses.iter();
        results.map(|result| ErrorCode::from_code(result.error_code)).collect()
    }

    async fn elect(&self, is_unclean: bool) {
        let change = PartitionChange {
            topic_id: uuid_bytes(topic_id_of("a").0),
            leader: Some(1),
            leader_epoch: 1,
            partition_epoch: 1,
            recovering: Some(is_unclean),
            ..Default::default()
        };
        self.publish(&[change.into()]).await;
    }

    /// Fetches with `read_committed`, and waits up to [`IDLE`] for stable records. Returns the last stable offset and
    /// the number of aborted transactions.
    async fn read_committed(&self) -> (i64, usize) {
        let topic = FetchTopic::default()
            .with_topic(messages::TopicName("a".into()))
            .with_partitions(vec![FetchPartition::default().with_partition_max_bytes(1000)]);
        let request = FetchRequest::default()
            .with_isolation_level(1)
            .with_min_bytes(1)
            .with_max_wait_ms(IDLE.as_millis().try_into().unwrap())
            .with_topics(vec![topic]);
        let answer = &self.lone.ask(11, &request).await.responses[0].partitions[0];
        (
            answer.last_stable_offset,
            answer.aborted_transactions.iter().flatten().count(),
        )
    }
}

#[tokio::test(start_paused = true)]
async fn batches_and_markers_need_a_producer_id_also_without_verification() {
    let broker = Fixture::new().await;
    let unverified = proto::Config {
        resource_type: proto::ConfigResourceType::Broker.into(),
        resource_name: String::new(),
        key: "transaction.partition.verification.enable".to_owned(),
        value: Some("false".to_owned()),
    };
    broker.publish(&[unverified.into()]).await;
    let (producer, refusal) = (ProducerIdAndEpoch::new(-1, 0), ErrorCode::InvalidProducerIdMapping);
    assert_eq!(broker.produce(11, producer, 1).await, [refusal]);
    let marker = TransactionMarker {
        producer,
        committed: false,
        coordinator_epoch: 0,
        version: V1,
        attempt: None,
    };
    assert_eq!(broker.calls.write_marker(&name(0), marker).await, Err(refusal));
    assert_eq!(broker.produce(11, PRODUCER, 1).await, [ErrorCode::None]);
    assert_eq!(broker.partition.log_end().1, Offset(1));
}

#[tokio::test(start_paused = true)]
async fn a_produce_timeout_of_zero_still_waits_for_the_coordinator() {
    let broker = Fixture::new().await;
    // Partition 2 has no leader, so its marker can't be written. The coordinator waits for that marker before it
    // answers the request of the producer's next transaction.
    broker.end(vec![name(2)], true).await;
    let next = ProducerIdAndEpoch::new(PRODUCER.id.0, 1);
    assert_eq!(broker.produce(12, next, 1).await, [ErrorCode::ConcurrentTransactions]);
}

#[tokio::test(start_paused = true)]
async fn calls_about_another_topic_of_the_same_name_are_refused() {
    let broker = Fixture::new().await;
    let ask = async |call| {
        let call = TransactionCall {
            producer_id: PRODUCER.id.0,
            second_protocol: true,
            call: Some(call),
            ..Default::default()
        };
        broker.calls.answer(call).await.err()
    };
    let ours = NamedPartition {
        topic: "a".to_owned(),
        index: 0,
        topic_id: uuid_bytes(topic_id_of("a").0),
    };
    let namesake = NamedPartition {
        topic_id: uuid_bytes(topic_id_of("b").0),
        ..ours.clone()
    };
    let refusals = [ErrorCode::CoordinatorNotAvailable, ErrorCode::UnknownTopicOrPartition];
    for (partition, expected) in [(namesake, refusals.map(Some)), (ours, [None, None])] {
        let enlist = Call::Enlist(EnlistPartitions {
            transactional_id: ID.to_owned(),
            partitions: vec![partition.clone()],
        });
        let write = Call::WriteMarker(WriteMarker {
            partition: Some(partition),
            ..Default::default()
        });
        assert_eq!([ask(enlist).await, ask(write).await], expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeated_partition_gets_each_result_and_a_repeated_id_is_described_once() {
    let broker = Fixture::new().await;
    assert_eq!(
        broker.produce(11, PRODUCER, 3).await,
        [ErrorCode::TransactionAbortable; 3]
    );
    assert_eq!(broker.produce(12, PRODUCER, 3).await, [ErrorCode::None; 3]);
    assert_eq!(broker.partition.log_end().1, Offset(1));
    let ids = [ID, "other", ID].map(|id| TransactionalId(id.into()));
    let request = DescribeTransactionsRequest::default().with_transactional_ids(ids.into());
    let described = broker.lone.ask(0, &request).await.transaction_states;
    assert_eq!(described.len(), 2);
    assert_eq!(described[0].topics[0].partitions, [0]);
}

#[tokio::test(start_paused = true)]
async fn a_pattern_is_limited_and_compiled_in_the_pool() {
    let broker = Fixture::new().await;
    let list = async |length: usize| {
        let pattern = format!("{:x<length$}", "i.|");
        let request = ListTransactionsRequest::default().with_transactional_id_pattern(Some(pattern.into()));
        let response = broker.lone.ask(2, &request).await;
        (
            ErrorCode::from_code(response.error_code),
            response.transaction_states.len(),
        )
    };
    assert_eq!(list(1_024).await, (ErrorCode::None, 1));
    assert_eq!(list(1_025).await, (ErrorCode::InvalidRegularExpression, 0));
    broker.pool_gate.send_replace(false);
    timeout(IDLE, list(4)).await.unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn an_unclean_leader_replaces_a_lost_marker() {
    let unknown = ProducerIdAndEpoch::new(8, 0);
    for (producer, commit, aborted) in [(PRODUCER, true, 0), (PRODUCER, false, 1), (unknown, true, 1)] {
        let broker = Fixture::new().await;
        let guard = broker.partition.begin_verification(producer, 0, V2).unwrap();
        broker
            .partition
            .append_in_transaction(batch(producer), Acks::All, None, guard)
            .unwrap();
        // End the transaction without adding this partition, so that its log gets no marker.
        broker.end(Vec::new(), commit).await;
        assert_eq!(broker.read_committed().await, (0, 0));
        broker.elect(true).await;
        assert_eq!(broker.read_committed().await, (2, aborted));
    }
}

#[tokio::test(start_paused = true)]
async fn an_unclean_leader_leaves_a_transaction_open_that_is_ongoing_or_has_no_coordinator() {
    for shard_leader in [1, 2] {
        let broker = Fixture::new().await;
        assert_eq!(broker.produce(12, PRODUCER, 1).await, [ErrorCode::None]);
        // Broker 2 is unreachable, so the transaction has no coordinator if `shard_leader` is 2.
        let replicas = Some(proto::BrokerIds {
            ids: vec![shard_leader],
        });
        let change = PartitionChange {
            topic_id: uuid_bytes(topic_id_of(TRANSACTIONS_TOPIC).0),
            isr: replicas.clone(),
            replicas,
            leader: Some(shard_leader),
            leader_epoch: 1,
            partition_epoch: 1,
            ..Default::default()
        };
        broker.publish(&[change.into()]).await;
        broker.elect(true).await;
        assert_eq!(broker.read_committed().await, (0, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_cleanly_elected_leader_replaces_a_marker_that_an_earlier_leader_has_lost() {
    for (commit, aborted) in [(true, 0), (false, 1)] {
        let broker = Fixture::new().await;
        let guard = broker.partition.begin_verification(PRODUCER, 0, V2).unwrap();
        broker
            .partition
            .append_in_transaction(batch(PRODUCER), Acks::All, None, guard)
            .unwrap();
        broker.end(Vec::new(), commit).await;
        broker.elect(false).await;
        assert_eq!(broker.read_committed().await, (2, aborted));
    }
}

#[tokio::test(start_paused = true)]
async fn an_inherited_transaction_is_checked_ever_more_rarely_until_it_commits() {
    let broker = Fixture::new().await;
    assert_eq!(broker.produce(12, PRODUCER, 1).await, [ErrorCode::None]);
    let replicas = &broker.lone.context().replicas;
    let shard = replicas
        .partition_by_name(TRANSACTIONS_TOPIC, PartitionIndex(0))
        .unwrap();
    // Each check writes one record.
    let checks_within = async |seconds| {
        let before = shard.status().log_end_offset.0;
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        shard.status().log_end_offset.0 - before
    };
    broker.elect(false).await;
    assert_eq!(checks_within(4).await, 0);
    assert_eq!(checks_within(40).await, 3);
    broker.end(vec![name(0)], true).await;
    assert_eq!(broker.read_committed().await, (2, 0));
    tokio::time::sleep(IDLE).await;
    assert_eq!(checks_within(100).await, 0);
}
