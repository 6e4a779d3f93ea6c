//! ListOffsets and Fetch with `read_committed` on a leader.

use std::time::Duration;

use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use types::TransactionVersion::V1;
use types::{Offset, PartitionIndex, ProducerIdAndEpoch, TimestampMs, TransactionMarker};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::{FetchRequest, ListOffsetsRequest, TopicName};

use crate::apis::fixture::LoneBroker;

#[tokio::test]
async fn an_open_transaction_holds_back_only_read_committed_until_its_marker() {
    let lone = LoneBroker::with_topics(&["a"]).await;
    let partition = lone
        .context()
        .replicas
        .partition_by_name("a", PartitionIndex(0))
        .unwrap();
    let producer = ProducerIdAndEpoch::new(7, 0);
    let guard = partition.begin_verification(producer, 0, V1).unwrap();
    let builder = BatchBuilder::new()
        .producer(producer.id, producer.epoch, 0)
        .transactional(true)
        .with(NewRecord::new(TimestampMs(5), "k", "v"));
    let batch = Batch::parse(&builder.finish().unwrap()).unwrap();
    let _appended = partition.append_in_transaction(batch, Acks::All, None, guard).unwrap();
    partition.expire_producers(0);
    for (isolation, timestamp, offset) in [(0, -1, 1), (1, -1, 0), (0, 5, 0), (1, 5, -1)] {
        let topic = ListOffsetsTopic::default()
            .with_name(TopicName("a".into()))
            .with_partitions(vec![ListOffsetsPartition::default().with_timestamp(timestamp)]);
        let request = ListOffsetsRequest::default()
            .with_isolation_level(isolation)
            .with_topics(vec![topic]);
        assert_eq!(lone.ask(2, &request).await.topics[0].partitions[0].offset, offset);
    }
    let gauges = partition.gauges();
    let (_, written) = gauges.oldest_transaction.unwrap();
    let late = |ms| gauges.late_transaction(written.plus_ms(ms), Duration::from_secs(60));
    assert_eq!(
        (gauges.last_stable_offset_lag, late(360_000), late(360_001)),
        (1, None, Some(Offset(0)))
    );

    let fetch = async |isolation| {
        let topic = FetchTopic::default()
            .with_topic(TopicName("a".into()))
            .with_partitions(vec![FetchPartition::default().with_partition_max_bytes(1000)]);
        let request = FetchRequest::default()
            .with_isolation_level(isolation)
            .with_min_bytes(1)
            .with_max_wait_ms(60_000)
            .with_topics(vec![topic]);
        let answer = lone.ask(11, &request).await.responses.remove(0).partitions.remove(0);
        let aborted = answer
            .aborted_transactions
            .map(|all| all.iter().map(|one| (one.producer_id.0, one.first_offset)).collect());
        (answer.last_stable_offset, aborted)
    };
    assert_eq!(fetch(0).await, (0, None));
    let mut parked = std::pin::pin!(fetch(1));
    assert!(futures::poll!(&mut parked).is_pending());
    let abort = TransactionMarker {
        producer,
        committed: false,
        coordinator_epoch: 0,
        version: V1,
        attempt: None,
    };
    let _appended = partition.append_marker(&abort, None).unwrap();
    assert_eq!(parked.await, (2, Some(vec![(7, 0)])));
    assert_eq!(fetch(0).await, (2, None));
}
