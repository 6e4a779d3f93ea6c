//! Producers on a broker whose memory is short.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use metadata::levels::Level;
use metadata::proto;
use partition::{Acks, FollowerState};
use records::{Batch, BatchBuilder, NewRecord};
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs};

use super::Partition;
use super::partition::Role;
use super::producer_memory::PRODUCER_BYTES;
use crate::client_memory::Pressure;
use crate::testing::LoneReplicas;
use crate::{KafkaError, StateKind};

const WAITS: Result<i64, ErrorCode> = Err(ErrorCode::NotEnoughReplicas);

const BEFORE_RETRIES: Level = Level(Level::RETRIES.0 - 1);

/// A broker with room for 200 new producers, and a headroom of 20.
async fn small_broker(level: Level) -> (LoneReplicas, [Arc<Partition>; 2]) {
    let lone = LoneReplicas::with_topics(&["a", "b"]).await;
    let (offset, level) = (
        lone.shared.image.load().offset(),
        proto::ClusterLevel { level: level.0 },
    );
    lone.publisher.publish(offset, &[level.into()]).await.unwrap();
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

/// Appends the first batches of these producers as a follower does, as if they had been written `age_ms` ago.
fn replicate(partition: &Partition, producers: std::ops::Range<i64>, age_ms: i64) {
    let follower = Role::Follower(FollowerState::new(LeaderEpoch::NONE, None, Offset::ZERO));
    let leader = std::mem::replace(&mut partition.lock().role, follower);
    for producer in producers {
        let mut state = partition.lock();
        partition.make_room_for_producers(&mut state);
        let mut bytes = batch(producer, 0).into_mut();
        records::stamp(&mut bytes, state.log.log_end_offset(), leader.leader_epoch()).unwrap();
        let then = partition.shared.clock.now().plus_ms(-age_ms);
        partition
            .write_batches(&[bytes.freeze()], then, state, |_| true)
            .unwrap();
    }
    partition.lock().role = leader;
}

#[tokio::test(start_paused = true)]
async fn idle_producers_make_room_and_their_retries_are_recognised_until_they_expire() {
    let (lone, [partition, _]) = small_broker(Level::RETRIES).await;
    tokio::time::advance(Duration::from_secs(5)).await;
    replicate(&partition, 0..150, 3_600_000);
    replicate(&partition, 150..200, 0);
    partition.store_idle_producers(Pressure::HalfFull);
    assert_eq!(partition.producers().len(), 50, "active producers stay");
    assert_eq!(send(&partition, 200, 0), Ok(200));
    assert_eq!(send(&partition, 7, 0), Ok(7), "a retry");
    assert_eq!(send(&partition, 8, 1), Ok(201));
    assert_eq!(send(&partition, 9, 2), Err(ErrorCode::OutOfOrderSequenceNumber));

    lone.shared.producer_id_expiration_ms.store(60_000, Relaxed);
    assert_eq!(send(&partition, 10, 0), Ok(202), "an expired producer");
    partition.merge_stored_producers();
    assert!(!partition.lock().log.has_stored_producers());
}

#[tokio::test]
async fn an_overfull_follower_stores_young_states_and_as_leader_recognises_each_retry() {
    let (_lone, [partition, _]) = small_broker(Level::RETRIES).await;
    replicate(&partition, 0..1_000, 0);
    assert!(partition.producers().len() <= 240);
    for producer in 0..1_000 {
        assert_eq!(send(&partition, producer, 0), Ok(producer));
        assert!(partition.producers().len() <= 240);
    }
}

#[tokio::test(start_paused = true)]
async fn below_the_level_new_producers_wait_until_others_expire() {
    let (lone, [flooded, other]) = small_broker(BEFORE_RETRIES).await;
    // Right after an election, no producer may return (ADM-4).
    tokio::time::advance(Duration::from_secs(5)).await;
    replicate(&flooded, 0..200, 3_600_000);
    flooded.store_idle_producers(Pressure::Full);
    assert!(!flooded.lock().log.has_stored_producers());
    assert_eq!(send(&flooded, 200, 0), WAITS);
    assert_eq!(send(&flooded, 0, 0), Ok(0), "a retry");
    assert_eq!(send(&flooded, 0, 1), Ok(200));
    assert_eq!(send(&other, 200, 0), Ok(0));

    flooded.expire_producers(60_000);
    assert_eq!(send(&flooded, 200, 0), Ok(201));
    assert_eq!(send(&flooded, 1, 1), Ok(202), "an expired producer returns");
    assert_eq!(lone.shared.client_memory().refusals(StateKind::Producers), 1);
}

#[tokio::test]
async fn below_the_level_an_overfull_follower_sheds_states_and_as_leader_appends_no_retry_twice() {
    let (lone, [partition, _]) = small_broker(BEFORE_RETRIES).await;
    replicate(&partition, 0..1_000, 3_600_000);
    assert!((200..240).contains(&partition.producers().len()));
    lone.shared.client_memory().set_node_limit(u64::MAX);
    assert_eq!(send(&partition, 0, 0), WAITS);
    assert_eq!(send(&partition, 999, 1), Ok(1_000));
    partition.expire_producers(60_000);
    assert_eq!(send(&partition, 0, 0), Ok(1_001));
}
