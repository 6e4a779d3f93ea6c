//! Tests of the writer on a single broker. The group `g` reads the topic `jobs`, and its letters go to `dlq.jobs`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use coordinator::share_state::SharePartitionKey;
use coordinators::LeaderCalls;
use metadata::proto::{self, ConfigResourceType, MetadataRecord};
use partition::{Acks, IsolationLevel};
use records::{Batch, BatchBuilder, Compression, NewRecord, Record, RecordHeader, Tail, batches};
use replicas::testing::{LoneReplicas, NoNetwork, lone_config, topic_id_of};
use replicas::{BlockingPool, ControllerClient, LogReader, Partition, ReadRequest};
use rpc::{Network, PeerIdentity};
use tempfile::TempDir;
use tokio::time::timeout;
use types::{Offset, PartitionIndex, TimestampMs};
use wire::dead_letter as header;

use super::{DeadLetterCause, DeadLetters, DeadRecords, LetterMetrics};

const SOURCE: &str = "jobs";
const LETTERS: &str = "dlq.jobs";
const TOPIC_NAME: &str = "errors.deadletterqueue.topic.name";
const COPY: &str = "errors.deadletterqueue.copy.record.enable";
const ACCEPTS: &str = "errors.deadletterqueue.group.enable";

struct Queue {
    lone: LoneReplicas,
    writer: DeadLetters,
    metrics: LetterMetrics,
    _directory: TempDir,
}

impl Queue {
    async fn new() -> Self {
        let directory = TempDir::new().unwrap();
        let paths = [directory.path().to_str().unwrap()];
        let disk = Arc::new(storage::RealFileSystem);
        let lone = LoneReplicas::on_disk(&[SOURCE, LETTERS], &paths, disk, BlockingPool::Inline).await;
        let network: Arc<dyn Network> = Arc::new(NoNetwork::default());
        let identity = PeerIdentity::new(lone.shared.local, None);
        let calls = LeaderCalls::new(&lone.shared, &network, &identity, "PLAINTEXT");
        let controllers = ControllerClient::new(network, identity, Arc::clone(&lone.shared), Vec::new(), String::new());
        let metrics = LetterMetrics::default();
        let writer = DeadLetters::new(
            &Arc::new(lone_config(&paths)),
            &lone.replicas,
            &LogReader::new(&lone.replicas),
            &Arc::new(controllers),
            &Arc::new(calls),
            &metrics,
        );
        let queue = Self {
            lone,
            writer,
            metrics,
            _directory: directory,
        };
        queue.set_group(TOPIC_NAME, LETTERS).await;
        queue.set_topic(ACCEPTS, "true").await;
        queue
    }

    async fn publish(&self, record: MetadataRecord) {
        let publisher = &self.lone.publisher;
        publisher.publish(publisher.applied(), &[record]).await.unwrap();
    }

    async fn set(&self, kind: ConfigResourceType, name: &str, key: &str, value: &str) {
        let config = proto::Config {
            resource_type: kind.into(),
            resource_name: name.to_owned(),
            key: key.to_owned(),
            value: Some(value.to_owned()),
        };
        self.publish(config.into()).await;
    }

    async fn set_group(&self, key: &str, value: &str) {
        self.set(ConfigResourceType::Group, "g", key, value).await;
    }

    async fn set_topic(&self, key: &str, value: &str) {
        self.set(ConfigResourceType::Topic, LETTERS, key, value).await;
    }

    fn partition(&self, topic: &str) -> Arc<Partition> {
        let replicas = &self.lone.replicas;
        replicas.partition_by_name(topic, PartitionIndex(0)).unwrap()
    }

    /// Appends one compressed batch with a record for each value. Each has the key `k` and the header `trace=1`.
    async fn produce(&self, values: impl IntoIterator<Item = impl Into<Bytes>>) {
        let mut builder = BatchBuilder::new().compression(Compression::Zstd);
        for value in values {
            let mut record = NewRecord::new(TimestampMs(1), "k", value);
            record.headers = [("trace", "1"), (header::GROUP, "earlier")]
                .map(|(key, value)| RecordHeader {
                    key: key.into(),
                    value: Some(value.into()),
                })
                .to_vec();
            builder.append(record);
        }
        let batch = Batch::parse(&builder.finish().unwrap()).unwrap();
        let appended = self.partition(SOURCE).append(batch, Acks::All, None).unwrap();
        appended.committed().await.unwrap();
    }

    async fn reject(&self, first: i64, last: i64) {
        let partition = types::TopicIdPartition {
            topic_id: topic_id_of(SOURCE),
            partition: PartitionIndex(0),
        };
        let dead = DeadRecords {
            key: SharePartitionKey::new("g", partition),
            first_offset: Offset(first),
            last_offset: Offset(last),
            delivery_count: 2,
            cause: DeadLetterCause::Rejected,
        };
        self.writer.write(dead).await;
    }

    async fn letters(&self) -> Vec<Record> {
        let request = ReadRequest {
            from: Offset::ZERO,
            max_bytes: 16 << 20,
            min_one: true,
            leader_epoch: None,
            last_fetched_epoch: None,
            from_follower: false,
            isolation: IsolationLevel::ReadUncommitted,
        };
        let partition = self.partition(LETTERS);
        let reads = self.lone.replicas.reads_of(partition.directory());
        let read = partition.read(&request, reads).await.unwrap();
        let found = read
            .records
            .iter()
            .flat_map(|slice| batches(slice, Tail::MayBeTruncated));
        let records = found.flat_map(|batch| batch.unwrap().records().unwrap());
        records.map(Result::unwrap).collect()
    }
}

fn headers(letter: &Record) -> Vec<String> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let line = |own: RecordHeader| format!("{}={}", text(&own.key), text(&own.value.unwrap()));
    letter.headers.iter().map(line).collect()
}

fn has(letter: &Record, key: &str, value: &str) -> bool {
    headers(letter).contains(&format!("{key}={value}"))
}

#[tokio::test(start_paused = true)]
async fn a_letter_has_kafkas_headers_then_the_records_own_and_a_copy_on_request() {
    let queue = Queue::new().await;
    queue.produce(["a", "b", "c"]).await;
    queue.reject(1, 1).await;
    queue.set_group(COPY, "true").await;
    queue.reject(2, 2).await;

    let letters = queue.letters().await;
    let expected = [
        "__dlq.errors.topic=jobs",
        "__dlq.errors.partition=0",
        "__dlq.errors.offset=1",
        "__dlq.errors.group=g",
        "__dlq.errors.delivery.count=2",
        "__dlq.errors.message=Offset rejected by client.",
        "__dlq.errors.record=1/2",
        "trace=1",
    ];
    assert_eq!(headers(&letters[0]), expected);
    let copies = Vec::from_iter(letters.into_iter().map(|letter| (letter.key, letter.value)));
    assert_eq!(copies, [(None, None), (Some("k".into()), Some("c".into()))]);
}

#[tokio::test(start_paused = true)]
async fn a_range_is_split_into_batches_that_the_topic_accepts() {
    let queue = Queue::new().await;
    queue.set_group(COPY, "true").await;
    queue.set_topic("max.message.bytes", "2000").await;
    for first in [0, 50] {
        queue.produce((first..first + 50).map(|value| value.to_string())).await;
    }
    queue.reject(10, 89).await;

    let values = Vec::from_iter(queue.letters().await.into_iter().map(|letter| letter.value.unwrap()));
    assert_eq!(values, Vec::from_iter((10..90).map(|value| value.to_string())));
    assert_eq!(queue.metrics.letters_written.get(), 80);
}

#[tokio::test(start_paused = true)]
async fn a_record_that_is_deleted_or_too_large_gets_a_letter_that_says_so() {
    let queue = Queue::new().await;
    queue.set_group(COPY, "true").await;
    queue.set_topic("max.message.bytes", "2000").await;
    let noise = std::iter::successors(Some(1_u32), |state| Some(state.wrapping_mul(1_664_525) ^ 12_345));
    let noise = Vec::from_iter(noise.take(5_000).map(|state| state.to_be_bytes()[0]));
    queue.produce([b"deleted".to_vec(), vec![0; 5_000], noise]).await;
    queue.partition(SOURCE).delete_records(Offset(1)).unwrap();
    queue.reject(0, 2).await;

    let [deleted, compressed, large] = &queue.letters().await[..] else {
        panic!("each record has one letter");
    };
    assert!(has(deleted, header::OMITTED, "not in the log"));
    assert_eq!(compressed.value, Some(vec![0; 5_000].into()));
    assert!(has(large, header::OMITTED, "too large") && has(large, "trace", "1") && large.value.is_none());
    assert_eq!(queue.metrics.letters_incomplete.get(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_letter_waits_until_its_topic_can_keep_it() {
    let queue = Queue::new().await;
    queue.set_topic("cleanup.policy", "compact").await;
    queue.produce(["a"]).await;
    let mut writing = Box::pin(queue.reject(0, 0));
    assert!(timeout(Duration::from_secs(30), &mut writing).await.is_err());
    assert_eq!(queue.metrics.letters_waiting.get(), 1);

    queue.set_topic("cleanup.policy", "delete").await;
    writing.await;
    assert_eq!(queue.letters().await.len(), 1);
    assert_eq!(queue.metrics.letters_waiting.get(), 0);
}

#[tokio::test(start_paused = true)]
async fn letters_wait_for_a_topic_that_is_missing_or_forbids_them() {
    let queue = Queue::new().await;
    queue.produce(["a", "b"]).await;
    queue.set_topic(ACCEPTS, "false").await;
    queue.set(ConfigResourceType::Topic, SOURCE, ACCEPTS, "true").await;
    let mut writing = Box::pin(queue.reject(0, 1));
    for name in ["dlq.missing", SOURCE, LETTERS] {
        queue.set_group(TOPIC_NAME, name).await;
        assert!(timeout(Duration::from_secs(30), &mut writing).await.is_err(), "{name}");
    }
    queue.set_topic(ACCEPTS, "true").await;
    writing.await;
    assert_eq!(
        (queue.letters().await.len(), queue.metrics.letters_dropped.get()),
        (2, 0)
    );
}
