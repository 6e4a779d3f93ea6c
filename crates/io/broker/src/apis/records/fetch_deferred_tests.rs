//! Responses whose records are read while they are sent.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use replicas::{BlockingPool, Partition};
use storage::testing::{CachedReads, MemoryFileSystem};
use storage::{FileSystem, OpenMode};
use tokio::time::timeout;
use types::TransactionVersion::V1;
use types::{ErrorCode, PartitionIndex, ProducerIdAndEpoch, TimestampMs, TransactionMarker};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::fetch_response::PartitionData;
use wire::messages::{FetchRequest, TopicName};

use crate::apis::dispatch;
use crate::apis::exchange::text;
use crate::apis::fixture::LoneBroker;
use crate::network::{Unwritten, write, write_with_deferred};

const TOPICS: [&str; 3] = ["a", "b", "c"];
const VALUE: u8 = 0x55;

fn partition(lone: &LoneBroker, topic: &str) -> Arc<Partition> {
    let replicas = &lone.context().replicas;
    replicas.partition_by_name(topic, PartitionIndex(0)).unwrap()
}

fn batch(builder: BatchBuilder) -> Batch {
    let record = NewRecord::new(TimestampMs(5), "k", vec![VALUE; 50_000]);
    Batch::parse(&builder.with(record).finish().unwrap()).unwrap()
}

/// A broker whose topics `a` and `c` have 80 batches in their files. `b` has one.
async fn filled() -> (LoneBroker, MemoryFileSystem) {
    let disk = MemoryFileSystem::new();
    (filled_with(&disk, BlockingPool::Inline).await, disk)
}

async fn filled_with(disk: &MemoryFileSystem, pool: BlockingPool) -> LoneBroker {
    let lone = LoneBroker::on_disk(&TOPICS, &["/data"], Arc::new(disk.clone()), pool).await;
    for (topic, count) in TOPICS.into_iter().zip([80, 1, 80]) {
        for _ in 0..count {
            let _appended = (partition(&lone, topic).append(batch(BatchBuilder::new()), Acks::All, None)).unwrap();
        }
    }
    lone
}

fn fetch(offsets: [i64; 3]) -> FetchRequest {
    let topics = TOPICS.into_iter().zip(offsets).map(|(name, offset)| {
        let partition = FetchPartition::default()
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1 << 20);
        FetchTopic::default()
            .with_topic(TopicName(text(name)))
            .with_partitions(vec![partition])
    });
    FetchRequest::default()
        .with_max_bytes(50 << 20)
        .with_session_epoch(-1)
        .with_topics(topics.collect())
}

async fn answers(lone: &LoneBroker, version: i16, request: &FetchRequest) -> Vec<PartitionData> {
    let topics = lone.ask(version, request).await.responses;
    topics.into_iter().flat_map(|topic| topic.partitions).collect()
}

/// Checks the batches of an answer, and returns the offset after them.
fn next_offset(answer: &PartitionData, mut offset: i64) -> i64 {
    for batch in records::batches(answer.records.as_ref().unwrap_or(&Bytes::new()), records::Tail::Whole) {
        let batch = batch.unwrap();
        batch.check_crc().unwrap();
        assert_eq!(batch.header.base_offset.0, offset);
        offset = batch.header.next_offset().0;
    }
    offset
}

#[tokio::test]
async fn a_response_mixes_deferred_and_ready_records_and_holds_one_piece() {
    for version in [4, 12] {
        let (lone, _) = filled().await;
        let first = answers(&lone, version, &fetch([0; 3])).await;
        let mut offsets = [0, 1, 2].map(|at| next_offset(&first[at], 0));
        offsets[1] = 0;
        let second = answers(&lone, version, &fetch(offsets)).await;
        let counts = [0, 1, 2].map(|at| next_offset(&second[at], offsets[at]) - offsets[at]);
        assert!(counts[0] >= 15 && counts[1] == 1 && counts[2] >= 15, "{counts:?}");
        let room = lone.client.response_room.lock().take().unwrap();
        assert!(room.bytes() < (1 << 20) + 60_000, "{}", room.bytes());
    }
}

#[tokio::test]
async fn the_rest_of_a_deferred_read_doesnt_cost_the_next_partition_its_turn() {
    let (lone, _) = filled().await;
    let first = answers(&lone, 12, &fetch([0, 1, 0])).await;
    let offsets = [next_offset(&first[0], 0), 1, next_offset(&first[2], 0)];
    let mut request = fetch(offsets).with_max_bytes(1_000_000);
    request.topics[0].partitions[0].partition_max_bytes = 1_000_000;
    let second = answers(&lone, 12, &request).await;
    assert!((1..19).contains(&(next_offset(&second[0], offsets[0]) - offsets[0])));
    assert_eq!(next_offset(&second[2], offsets[2]), offsets[2]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_disk_doesnt_count_as_a_stalled_client() {
    let (disk, gate) = (MemoryFileSystem::new(), tokio::sync::watch::Sender::new(true));
    let lone = filled_with(&disk, BlockingPool::Gated(gate.subscribe())).await;
    let from = next_offset(&answers(&lone, 12, &fetch([0, 1, 80])).await[0], 0);
    let handled = dispatch(lone.context(), lone.incoming(12, &fetch([from, 1, 80]))).await;
    let (frame, deferred) = (
        handled.unwrap().unwrap(),
        std::mem::take(&mut *lone.client.deferred.lock()),
    );
    assert_eq!(deferred.len(), 1);
    disk.set_cached_reads(CachedReads::Nothing);
    gate.send_replace(false);

    let (pool, room) = (
        &lone.context().shared.budgets.responses,
        lone.client.response_room.lock().take(),
    );
    let (mut sent, hour) = (Vec::new(), Duration::from_secs(3600));
    let mut writing = std::pin::pin!(write(&mut sent, frame, deferred, room, pool, hour, || true));
    assert!(timeout(Duration::from_secs(10), &mut writing).await.is_err());
    gate.send_replace(true);
    writing.await.unwrap();
}

#[tokio::test]
async fn damage_during_a_response_ends_it_and_the_retry_gets_the_error() {
    let (lone, disk) = filled().await;
    let from = next_offset(&answers(&lone, 12, &fetch([0, 1, 80])).await[0], 0);
    let handled = dispatch(lone.context(), lone.incoming(12, &fetch([from, 1, 80]))).await;
    let deferred = std::mem::take(&mut *lone.client.deferred.lock());
    let path = Path::new("/data/a-0/00000000000000000000.log");
    let position = 32 * batch(BatchBuilder::new()).bytes.len() as u64 + 1_000;
    let file = disk.open(path, OpenMode::READ_WRITE).unwrap();
    file.write_all_at(b"damaged", position).unwrap();

    let mut sent = Vec::new();
    let written = write_with_deferred(&mut sent, handled.unwrap().unwrap(), deferred, |_| {}, || {}).await;
    assert!(matches!(written, Err(Unwritten::Unreadable(_))), "{written:?}");
    assert!(sent.len() > 250_000 && !sent.windows(7).any(|bytes| bytes == b"damaged"));
    assert_eq!(
        next_offset(&answers(&lone, 12, &fetch([from, 1, 80])).await[0], from),
        32
    );
    let refused = answers(&lone, 12, &fetch([32, 1, 80])).await.remove(0);
    assert_ne!(refused.error_code, ErrorCode::None.code());
    assert_eq!(next_offset(&refused, 32), 32);
}

#[tokio::test]
async fn a_deferred_response_lists_its_aborted_transactions_and_ends_before_an_open_one() {
    let (lone, _) = filled().await;
    let (partition, mut end) = (partition(&lone, "b"), 1);
    for id in 0..9 {
        let producer = ProducerIdAndEpoch::new(id, 0);
        for sequence in 0..10 {
            let guard = partition.begin_verification(producer, sequence, V1).unwrap();
            let builder = BatchBuilder::new().producer(producer.id, producer.epoch, sequence);
            let batch = batch(builder.transactional(true));
            let _appended = partition.append_in_transaction(batch, Acks::All, None, guard).unwrap();
        }
        let abort = TransactionMarker {
            producer,
            committed: false,
            coordinator_epoch: 0,
            version: V1,
            attempt: None,
        };
        if id != 5 {
            let _appended = partition.append_marker(&abort, None).unwrap();
        }
        end += if id < 5 { 11 } else { 0 };
    }
    let (mut from, mut deferred) = (0, 0);
    while from < end {
        let request = fetch([80, from, 80]).with_isolation_level(1);
        let _unsent = dispatch(lone.context(), lone.incoming(12, &request)).await;
        let was_deferred = !std::mem::take(&mut *lone.client.deferred.lock()).is_empty();
        let answer = answers(&lone, 12, &request).await.remove(1);
        let next = next_offset(&answer, from);
        let aborted = answer.aborted_transactions.unwrap();
        for offset in from.max(1)..next {
            assert!(aborted.iter().any(|it| it.producer_id.0 == (offset - 1) / 11));
        }
        (from, deferred) = (next, deferred + usize::from(was_deferred));
    }
    assert_eq!(from, end);
    assert!(deferred > 0);
}
