//! Produce requests whose checks leave the async worker.

use std::sync::Arc;

use bytes::Bytes;
use futures::poll;
use records::{BatchBuilder, Compression, NewRecord};
use replicas::BlockingPool;
use tempfile::TempDir;
use types::{ErrorCode, TimestampMs};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{ProduceRequest, ProduceResponse, TopicName};

use crate::apis::fixture::{LoneBroker, answer};

async fn broker(directory: &TempDir) -> LoneBroker {
    let (path, disk) = (directory.path().to_str().unwrap(), Arc::new(storage::RealFileSystem));
    LoneBroker::on_disk(&["a"], &[path], disk, BlockingPool::threads()).await
}

/// A batch of `count` records with this many zeros each.
fn zeros(count: usize, value_bytes: usize) -> Bytes {
    let record = NewRecord::new(TimestampMs(5), "k", vec![0; value_bytes]);
    let builder = (0..count).fold(BatchBuilder::new(), |builder, _| builder.with(record.clone()));
    builder.compression(Compression::Zstd).finish().unwrap()
}

/// A request with all batches for the same partition.
fn produce(batches: &[&Bytes]) -> ProduceRequest {
    let parts = batches
        .iter()
        .map(|batch| PartitionProduceData::default().with_records(Some((*batch).clone())));
    let topic = TopicProduceData::default()
        .with_name(TopicName("a".into()))
        .with_partition_data(parts.collect());
    ProduceRequest::default().with_acks(1).with_topic_data(vec![topic])
}

fn offsets(response: &ProduceResponse) -> Vec<i64> {
    let parts = response.responses[0].partition_responses.iter();
    parts.map(|part| part.base_offset).collect()
}

#[tokio::test]
async fn a_long_check_holds_back_its_connection_and_no_other() {
    let directory = TempDir::new().unwrap();
    let mut lone = broker(&directory).await;
    let (short, medium, long) = (zeros(1, 10), zeros(2, 1 << 20), zeros(3, 6 << 20));
    let heavy = Arc::clone(&lone.context().apis.check_threads.heavy);
    let busy = heavy
        .try_acquire_many(u32::try_from(heavy.available_permits()).unwrap())
        .unwrap();
    let first_client = Arc::clone(&lone.client);
    let mut waiting = lone.send(9, &produce(&[&short, &long, &short]));
    assert!(poll!(&mut waiting).is_pending());
    assert!(first_client.pending_append.try_lock().is_err(), "CONN-7");

    lone.through("PLAINTEXT");
    assert!(poll!(lone.send(9, &produce(&[&short]))).is_ready());
    assert_eq!(offsets(&lone.ask(9, &produce(&[&medium, &short])).await), [2, 4]);
    assert!(poll!(&mut waiting).is_pending());

    drop(busy);
    assert_eq!(offsets(&answer::<ProduceRequest>(9, waiting.await)), [0, 5, 8]);
    assert!(first_client.pending_append.try_lock().is_ok());
}

#[tokio::test]
async fn a_refused_batch_leaves_the_others_of_its_request_alone() {
    let directory = TempDir::new().unwrap();
    let lone = broker(&directory).await;
    let good = zeros(2, 1 << 20);
    let mut miscounted = good.to_vec();
    // LastOffsetDelta and the count say 3 records. Stamping renews the CRC.
    (miscounted[26], miscounted[60]) = (2, 3);
    records::stamp_max_timestamp(&mut miscounted, TimestampMs(5)).unwrap();
    let response = lone.ask(9, &produce(&[&good, &miscounted.into(), &good])).await;
    assert_eq!(offsets(&response), [0, -1, 2]);
    let refused = &response.responses[0].partition_responses[1];
    assert_eq!(refused.error_code, ErrorCode::InvalidRecord.code());
    assert_eq!((refused.log_start_offset, refused.record_errors.len()), (0, 0));
}
