//! Producers on a broker whose memory is short.

use std::sync::Arc;
use std::time::Duration;

use partition::{Acks, FollowerState};
use records::{Batch, BatchBuilder, NewRecord};
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs};

use super::Partition;
use super::partition::Role;
use super::producer_memory::PRODUCER_BYTES;
use crate::testing::LoneReplicas;
use crate::{KafkaError, StateKind};

const WAITS: Result<i64, ErrorCode> = Err(ErrorCode::NotEnoughReplicas);

/// A broker with room for 200 new producers, and a headroom of 20.
async fn small_broker() -> (LoneReplicas, [Arc<Partition>; 2]) {
    let lone = LoneReplicas::with_topics(&["a", "b"]).await;
    lone.shared
        .client_memory()
        .set_node_limit(4 * 320 * PRODUCER_BYTES as u64);
    let partitions = ["a", "b"].map(|topic| lone.replicas.partition_by_name(topic, PartitionIndex(0)).unwrap());
    (lone, partitions)
}

fn batch(producer: i64, sequence: i32) -> Batch {
    let builder = BatchBuilder::new()
        .producer(ProducerId(producer), ProducerEpoch(0), sequence)
        .with(NewRecord::new(TimestampMs(5), "k", "v"));
    Batch::parse(&builder.finish().unwrap()).unwrap()
}

fn send(partition: &Partition, producer: i64, sequence: i32) -> Result<i64, ErrorCode> {
    let appended = partition.append(batch(producer, sequence), Acks::All, None);
    appended.map(|it| it.base_offset.0).map_err(|error| error.code())
}

#[tokio::test(start_paused = true)]
async fn new_producers_wait_until_idle_ones_are_removed_and_others_go_on() {
    let (lone, [flooded, other]) = small_broker().await;
    // Right after an election, no producer may return (ADM-4).
    tokio::time::advance(Duration::from_secs(5)).await;
    for producer in 0..200 {
        assert_eq!(send(&flooded, producer, 0), Ok(producer));
    }
    flooded.remove_idle_producers(TimestampMs(5), true);
    assert_eq!(send(&flooded, 200, 0), WAITS);
    assert_eq!(send(&flooded, 0, 0), Ok(0), "a retry");
    assert_eq!(send(&flooded, 0, 1), Ok(200));
    assert_eq!(send(&other, 200, 0), Ok(0));

    let later = lone.shared.clock.now().plus_ms(60_000);
    flooded.remove_idle_producers(later, false);
    assert_eq!(send(&flooded, 200, 0), WAITS);
    flooded.remove_idle_producers(later, true);
    assert_eq!(send(&flooded, 200, 0), Ok(201));
    assert_eq!(send(&flooded, 0, 2), Ok(202), "a removed producer returns");
    assert_eq!(lone.shared.client_memory().refusals(StateKind::Producers), 2);
}

#[tokio::test]
async fn an_overfull_follower_sheds_states_and_as_leader_appends_no_retry_twice() {
    let (lone, [partition, _]) = small_broker().await;
    let follower = Role::Follower(FollowerState::new(LeaderEpoch::NONE, None, Offset::ZERO));
    let leader = std::mem::replace(&mut partition.lock().role, follower);
    for producer in 0..1_000 {
        let header = batch(producer, 0).header;
        partition
            .lock()
            .log
            .producers_mut()
            .on_append(&header, TimestampMs(producer));
    }
    assert!((200..240).contains(&partition.producers().len()));
    partition.lock().role = leader;
    lone.shared.client_memory().set_node_limit(u64::MAX);
    assert_eq!(send(&partition, 0, 0), WAITS);
    assert_eq!(send(&partition, 999, 1), Ok(0));
    partition.remove_idle_producers(TimestampMs(1_000), false);
    assert_eq!(send(&partition, 0, 0), Ok(1));
}
