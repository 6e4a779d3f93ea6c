//! Requests to a partition whose leader or ISR has just changed.

use std::sync::Arc;
use std::time::Duration;

use metadata::PartitionRegistration;
use records::{BatchBuilder, NewRecord};
use replicas::{BlockingPool, Partition};
use storage::testing::MemoryFileSystem;
use tokio::time::{Instant, sleep};
use types::{BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex, TimestampMs};
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{ListOffsetsRequest, ProduceRequest, TopicName};

use crate::apis::exchange::text;
use crate::apis::fixture::LoneBroker;

/// Only broker 2 is registered.
const RUNNING: i32 = 2;
const GONE: i32 = 3;
const SECOND: Duration = Duration::from_secs(1);

struct Leader {
    lone: LoneBroker,
    partition: Arc<Partition>,
}

impl Leader {
    async fn new() -> Self {
        let disk = Arc::new(MemoryFileSystem::new());
        let lone = LoneBroker::on_disk(&["a"], &["/data"], disk, BlockingPool::Inline).await;
        let context = lone.context();
        context.shared.lease.renew(Instant::now() + 100 * SECOND);
        let partition = context.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        let mut settings = (*partition.settings()).clone();
        settings.min_insync_replicas = config::MinIsr::Set(2);
        partition.apply_settings(settings);
        Self { lone, partition }
    }

    /// Elects this broker as the only member of the ISR.
    fn elect(&self, epoch: i32, replicas: &[i32]) {
        self.partition.apply_registration(&PartitionRegistration {
            leader: Some(BrokerId(1)),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(epoch),
            ..PartitionRegistration::new(replicas.iter().copied().map(BrokerId).collect(), vec![BrokerId(1)])
        });
    }

    /// Ends the lack of replicas after a second.
    async fn recover(&self) {
        sleep(SECOND).await;
        self.elect(99, &[1]);
    }

    /// The error, and the seconds until the response.
    async fn produce(&self, acks: i16, timeout_ms: i32) -> (ErrorCode, u64) {
        let batch = BatchBuilder::new().with(NewRecord::new(TimestampMs(1), "k", "v"));
        let data = PartitionProduceData::default().with_records(Some(batch.finish().unwrap()));
        let topic = TopicProduceData::default()
            .with_name(TopicName(text("a")))
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_acks(acks)
            .with_timeout_ms(timeout_ms)
            .with_topic_data(vec![topic]);
        let began = Instant::now();
        let code = self.lone.ask(12, &request).await.responses[0].partition_responses[0].error_code;
        (ErrorCode::from_code(code), began.elapsed().as_secs())
    }

    /// The same for the latest offset.
    async fn list(&self, version: i16) -> (ErrorCode, u64) {
        let topic = ListOffsetsTopic::default()
            .with_name(TopicName(text("a")))
            .with_partitions(vec![ListOffsetsPartition::default().with_timestamp(-1)]);
        let (request, began) = (ListOffsetsRequest::default().with_topics(vec![topic]), Instant::now());
        let code = self.lone.ask(version, &request).await.topics[0].partitions[0].error_code;
        (ErrorCode::from_code(code), began.elapsed().as_secs())
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_waits_for_the_min_isr_before_it_is_appended() {
    let leader = Leader::new().await;
    leader.elect(7, &[1, RUNNING]);
    let recover = async {
        sleep(SECOND / 2).await;
        assert_eq!(leader.partition.status().log_end_offset, Offset::ZERO);
        leader.recover().await;
    };
    assert_eq!(
        tokio::join!(leader.produce(-1, 10_000), recover).0,
        (ErrorCode::None, 1)
    );
}

#[tokio::test(start_paused = true)]
async fn a_lasting_lack_of_replicas_delays_only_the_first_batches() {
    let (leader, refused) = (Leader::new().await, ErrorCode::NotEnoughReplicas);
    leader.elect(7, &[1, RUNNING]);
    assert_eq!(leader.produce(1, 10_000).await, (ErrorCode::None, 0));
    assert_eq!(leader.produce(-1, 10_000).await, (refused, 2));
    assert_eq!(leader.produce(-1, 10_000).await, (refused, 0));
    leader.elect(8, &[1, RUNNING]);
    assert_eq!(leader.produce(-1, 2_000).await, (refused, 1), "half of its timeout");
    leader.elect(9, &[1, GONE]);
    assert_eq!(leader.produce(-1, 10_000).await, (refused, 0));
}

#[tokio::test(start_paused = true)]
async fn the_latest_offset_waits_for_a_new_leader_but_not_for_an_old_one() {
    let leader = Leader::new().await;
    leader.elect(7, &[1, RUNNING]);
    leader.produce(1, 0).await;
    leader.elect(8, &[1, RUNNING]);
    assert_eq!(leader.list(3).await, (ErrorCode::LeaderNotAvailable, 0), "a scrape");
    let began = Instant::now();
    for _ in 0..8 {
        assert_eq!(leader.list(6).await, (ErrorCode::OffsetNotAvailable, 0));
    }
    assert_eq!(began.elapsed().as_secs(), 2, "only the first requests wait");
    leader.elect(9, &[1, RUNNING]);
    let list = async {
        sleep(SECOND / 2).await;
        leader.list(6).await
    };
    assert_eq!(tokio::join!(list, leader.recover()).0, (ErrorCode::None, 0));
}
