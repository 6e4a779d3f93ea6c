//! Produce requests on a slow disk.

use std::path::PathBuf;

use records::{BatchBuilder, NewRecord};
use replicas::BlockingPool;
use storage::testing::MemoryFileSystem;
use types::TimestampMs;
use wire::messages::produce_request::PartitionProduceData;
use wire::messages::{ProduceRequest, TopicName};

use super::*;
use crate::apis::fixture::LoneBroker;

/// Writes a record to each of the topics, and returns the offsets.
async fn produce(lone: &LoneBroker, topics: &[&'static str]) -> Vec<i64> {
    let batch = BatchBuilder::new().with(NewRecord::new(TimestampMs(5), "k", "v"));
    let part = PartitionProduceData::default().with_records(Some(batch.finish().unwrap()));
    let topics = topics.iter().map(|name| {
        TopicProduceData::default()
            .with_name(TopicName((*name).into()))
            .with_partition_data(vec![part.clone()])
    });
    let request = ProduceRequest::default().with_acks(1).with_topic_data(topics.collect());
    let answers = lone.ask(9, &request).await.responses;
    Vec::from_iter(answers.iter().map(|it| it.partition_responses[0].base_offset))
}

#[tokio::test]
async fn a_slow_disk_reads_the_last_pages_of_a_request_at_once() {
    let disk = MemoryFileSystem::new();
    let topics = ["a", "b", "empty", "other"];
    let lone = LoneBroker::on_disk(&topics, &["/data"], Arc::new(disk.clone()), BlockingPool::Inline).await;
    produce(&lone, &["a", "b", "other"]).await;
    let health = lone.context().replicas.logs().health(0);
    disk.take_prefetches();

    health.note_slow(true);
    assert_eq!(produce(&lone, &["a"]).await, [1]);
    assert_eq!(disk.take_prefetches(), [] as [PathBuf; 0], "one log gains nothing");

    health.note_slow(true);
    let offsets = produce(&lone, &["b", "unknown", "empty", "a", "b"]).await;
    assert_eq!(offsets, [1, -1, 0, 2, 2]);
    let mut prefetched = disk.take_prefetches();
    prefetched.sort();
    let segment = |topic| PathBuf::from(format!("/data/{topic}-0/{:020}.log", 0));
    assert_eq!(prefetched, ["a", "b"].map(segment));

    health.note_slow(true);
    health.note_full();
    assert_eq!(produce(&lone, &["a", "b"]).await, [-1, -1]);
    assert_eq!(disk.take_prefetches(), [] as [PathBuf; 0], "a refusal needs no disk");
}
