//! Tests that a metrics scrape returns current values (GAUGE-1) while another thread holds the lock of every partition
//! (SCRAPE-1).

use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;
use metadata::proto::{self, MetadataRecord};
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use replicas::OFFSETS_TOPIC;
use replicas::testing::hold_locks;
use storage::testing::MemoryFileSystem;
use tokio::time::{sleep, timeout};
use types::{Offset, PartitionIndex, TimestampMs};
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::{GroupId, ListOffsetsRequest, OffsetCommitRequest, TopicName};

use crate::apis::fixture::{LoneBroker, topic_id_of};
use crate::{BlockingPool, BrokerScraper};

/// The timeout after which a hanging test fails.
const PATIENCE: Duration = Duration::from_secs(60);
const PARTITIONS: i32 = 10_000;

async fn create(lone: &LoneBroker, name: &str, partitions: i32) {
    let topic_id = Bytes::copy_from_slice(topic_id_of(name).0.as_bytes());
    let topic = proto::Topic {
        name: name.to_owned(),
        topic_id: topic_id.clone(),
    };
    let mut records: Vec<MetadataRecord> = vec![topic.into()];
    for index in 0..partitions {
        let partition = proto::Partition {
            topic_id: topic_id.clone(),
            index,
            replicas: vec![1],
            isr: vec![1],
            leader: 1,
            ..proto::Partition::default()
        };
        records.push(partition.into());
    }
    let publisher = &lone.context().publisher;
    publisher.publish(publisher.applied(), &records).await.unwrap();
}

/// Commits an offset for partition `a-0`. Retries until the group coordinator has loaded.
async fn commit(lone: &LoneBroker, offset: i64) {
    let topic = OffsetCommitRequestTopic::default()
        .with_name(TopicName("a".into()))
        .with_partitions(vec![
            OffsetCommitRequestPartition::default().with_committed_offset(offset),
        ]);
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId("g".into()))
        .with_topics(vec![topic]);
    loop {
        let response = lone.ask(8, &request).await;
        // The clock is paused, so this sleep returns as soon as all other tasks are idle.
        sleep(Duration::from_millis(1)).await;
        if response.topics[0].partitions[0].error_code == 0 {
            return;
        }
    }
}

/// The broker's periodic tasks take the partitions' locks. The clock is paused so that these tasks don't run.
#[tokio::test(start_paused = true)]
async fn a_scrape_takes_no_partitions_lock() {
    let lone = LoneBroker::on_disk(&[], &["/data"], Arc::new(MemoryFileSystem::new()), BlockingPool::Inline).await;
    let broker = lone.context();
    create(&lone, "a", PARTITIONS).await;
    create(&lone, OFFSETS_TOPIC, 1).await;
    let record = NewRecord::new(TimestampMs(1000), "k", vec![0; 300]);
    let batch = Batch::parse(&BatchBuilder::new().with(record).finish().unwrap()).unwrap();
    let written = broker.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    for _ in 0..5 {
        let _appended = written.append(batch.clone(), Acks::All, None).unwrap();
    }
    timeout(PATIENCE, commit(&lone, 2)).await.unwrap();

    let partitions = broker.replicas.partitions();
    let ((locked, is_locked), (done, is_done)) = (mpsc::channel(), mpsc::channel());
    let holder = std::thread::spawn(move || {
        let _locks: Vec<_> = partitions.iter().map(|partition| hold_locks(partition)).collect();
        locked.send(()).unwrap();
        is_done.recv_timeout(PATIENCE)
    });
    is_locked.recv().unwrap();
    let snapshot = BrokerScraper::default().snapshot(broker, true).await;
    // Sends the ListOffsets request that another broker uses to compute consumer lag.
    let latest = ListOffsetsTopic::default()
        .with_name(TopicName("a".into()))
        .with_partitions(vec![ListOffsetsPartition::default().with_timestamp(-1)]);
    let listed = lone
        .ask(3, &ListOffsetsRequest::default().with_topics(vec![latest]))
        .await;
    let _ = done.send(());
    assert_eq!(holder.join().unwrap(), Ok(()), "the scrape waited for a lock");

    assert_eq!(listed.topics[0].partitions[0].offset, 5);
    assert_eq!(snapshot.metrics.replicas.leader_count.get(), i64::from(PARTITIONS) + 1);
    let first = snapshot
        .replicas
        .iter()
        .find(|replica| replica.topic.as_str() == "a")
        .unwrap();
    assert_eq!(first.gauges.log_end_offset, Offset(5));
    assert_eq!(first.gauges.size_bytes, 5 * batch.bytes.len() as u64);
    assert_eq!(snapshot.groups[0].topics[0].1[0].lag, Some(3));
}
