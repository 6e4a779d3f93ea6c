//! What the clients of a leader see when its follower is unreachable (STALL-1, ISR-6).

use std::sync::Arc;
use std::time::Duration;

use metadata::PartitionRegistration;
use records::{BatchBuilder, NewRecord};
use replicas::{BlockingPool, Partition};
use storage::testing::MemoryFileSystem;
use tokio::time::Instant;
use types::{BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex, TimestampMs};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{MetadataRequest, ProduceRequest, TopicName};

use crate::apis::exchange::{ApiFault, text};
use crate::apis::fixture::LoneBroker;

const TIMEOUT: Duration = Duration::from_secs(10);
const ALL: i16 = -1;

/// A leader with a lease of this length, whose follower never replicates.
pub(super) async fn leader(lease: Duration) -> (LoneBroker, Arc<Partition>) {
    let disk = Arc::new(MemoryFileSystem::new());
    let lone = LoneBroker::on_disk(&["a"], &["/data"], disk, BlockingPool::Inline).await;
    let context = lone.context();
    context.shared.lease.renew(Instant::now() + lease);
    let partition = context.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    let mut settings = (*partition.settings()).clone();
    settings.min_insync_replicas = config::MinIsr::Set(1);
    partition.apply_settings(settings);
    commit_isr(&partition, 1, &[1, 2]);
    (lone, partition)
}

pub(super) fn commit_isr(partition: &Partition, partition_epoch: i32, isr: &[i32]) {
    let isr = isr.iter().copied().map(BrokerId).collect();
    partition.apply_registration(&PartitionRegistration {
        leader: Some(BrokerId(1)),
        leader_epoch: LeaderEpoch(7),
        partition_epoch: PartitionEpoch(partition_epoch),
        ..PartitionRegistration::new(vec![BrokerId(1), BrokerId(2)], isr)
    });
}

async fn produce(lone: &LoneBroker, acks: i16) -> ErrorCode {
    let batch = BatchBuilder::new().with(NewRecord::new(TimestampMs(1), "k", "v"));
    let data = PartitionProduceData::default().with_records(Some(batch.finish().unwrap()));
    let topic = TopicProduceData::default()
        .with_name(TopicName(text("a")))
        .with_partition_data(vec![data]);
    let request = ProduceRequest::default()
        .with_acks(acks)
        .with_timeout_ms(i32::try_from(TIMEOUT.as_millis()).unwrap())
        .with_topic_data(vec![topic]);
    let response = lone.ask(12, &request).await;
    assert!(response.node_endpoints.is_empty(), "the broker names itself as leader");
    ErrorCode::from_code(response.responses[0].partition_responses[0].error_code)
}

#[tokio::test(start_paused = true)]
async fn a_stranded_leader_sends_its_producers_away_until_it_commits_again() {
    let (lone, partition) = leader(Duration::ZERO).await;
    let began = Instant::now();
    assert_eq!(produce(&lone, ALL).await, ErrorCode::RequestTimedOut);
    assert!((1_750..2_200).contains(&began.elapsed().as_millis()));
    assert_eq!(partition.pending_proposal(), None);
    assert!(lone.send(12, &MetadataRequest::default()).await.is_ok());

    assert_eq!(produce(&lone, ALL).await, ErrorCode::NotLeaderOrFollower);
    assert_eq!(partition.status().log_end_offset, Offset(1), "a retry isn't appended");
    let metadata = lone.send(12, &MetadataRequest::default()).await;
    assert!(matches!(metadata, Err(ApiFault::Stranded)));
    assert_eq!(produce(&lone, 1).await, ErrorCode::None);

    // The lease is still over, which alone stops no write.
    commit_isr(&partition, 2, &[1]);
    assert_eq!(produce(&lone, ALL).await, ErrorCode::None);
}

#[tokio::test(start_paused = true)]
async fn a_leader_with_a_lease_keeps_its_producers_and_its_last_follower() {
    let (lone, partition) = leader(2 * TIMEOUT).await;
    let began = Instant::now();
    assert_eq!(produce(&lone, ALL).await, ErrorCode::RequestTimedOut);
    assert!(began.elapsed() >= TIMEOUT);
    assert_eq!(partition.pending_proposal(), None);
    assert_eq!(partition.status().high_watermark, Offset::ZERO);
}
