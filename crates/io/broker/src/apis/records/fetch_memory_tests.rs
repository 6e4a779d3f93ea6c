//! Fetches while the memory for responses is short.

use std::sync::Arc;
use std::time::Duration;

use futures::poll;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use replicas::{BlockingPool, MemoryPool};
use storage::testing::MemoryFileSystem;
use tokio::time::{Instant, timeout};
use types::PartitionIndex;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::{FetchRequest, TopicName};

use crate::apis::Handled;
use crate::apis::exchange::text;
use crate::apis::fixture::{LoneBroker, answer, exhaust};

const TOPICS: [&str; 3] = ["a", "b", "c"];

/// A broker with 8 MiB for responses. Only the batches of topic `a` may be in memory.
async fn filled(batches: usize, bytes: usize) -> (LoneBroker, Arc<MemoryPool>) {
    let mut environment = LoneBroker::environment(&["/data"], Arc::new(MemoryFileSystem::new()), BlockingPool::Inline);
    Arc::get_mut(&mut environment.config).unwrap().memory.configured_bytes = Some(64 << 20);
    let lone = LoneBroker::in_environment(&TOPICS, environment).await;
    let broker = lone.context();
    for topic in TOPICS {
        let partition = broker.replicas.partition_by_name(topic, PartitionIndex(0)).unwrap();
        for _ in 0..batches {
            let mut batch = BatchBuilder::new();
            batch.append(NewRecord::new(broker.shared.clock.now(), "k", vec![0_u8; bytes]));
            partition
                .append(Batch::parse(&batch.finish().unwrap()).unwrap(), Acks::All, None)
                .unwrap();
        }
        if topic != "a" {
            partition.release_old();
            partition.release_old();
        }
    }
    let pool = Arc::clone(&broker.shared.budgets.responses);
    (lone, pool)
}

fn fetch(min_bytes: i32) -> FetchRequest {
    let topics = TOPICS.map(|name| {
        let partition = FetchPartition::default().with_partition_max_bytes(1 << 20);
        FetchTopic::default()
            .with_topic(TopicName(text(name)))
            .with_partitions(vec![partition])
    });
    FetchRequest::default()
        .with_max_wait_ms(500)
        .with_min_bytes(min_bytes)
        .with_max_bytes(50 << 20)
        .with_topics(topics.into())
}

/// The number of batches of each topic.
fn batches(handled: Handled) -> Vec<usize> {
    let count = |bytes: &bytes::Bytes| records::batches(bytes, records::Tail::Whole).count();
    let topics = answer::<FetchRequest>(4, handled).responses;
    topics
        .iter()
        .map(|topic| count(topic.partitions[0].records.as_ref().unwrap()))
        .collect()
}

#[tokio::test(start_paused = true)]
async fn without_memory_the_partitions_take_turns_and_none_waits_for_min_bytes() {
    let (lone, pool) = filled(5, 10_000).await;
    let (all, began) = (exhaust(&pool), Instant::now());
    for expected in [[3, 0, 0], [0, 3, 0], [0, 0, 3], [3, 0, 0]] {
        assert_eq!(batches(lone.send(4, &fetch(100_000)).await), expected);
    }
    drop(all);
    assert_eq!(batches(lone.send(4, &fetch(100_000)).await), [5, 5, 5]);
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn unread_responses_stay_within_the_pool_and_leave_room_for_more() {
    let (lone, pool) = filled(40, 20_000).await;
    let mut unread = Vec::new();
    for _ in 0..80 {
        let count: usize = batches(lone.send(4, &fetch(1)).await).iter().sum();
        let room = lone.client.response_room.lock().take().unwrap();
        assert!((1..=room.bytes() / 20_000).contains(&count));
        unread.push(room);
    }
    assert_eq!(pool.used_bytes(), unread.iter().map(|room| room.bytes()).sum::<usize>());
    assert!((4 << 20..7 << 20).contains(&pool.used_bytes()));
    drop(unread);
    assert_eq!(pool.used_bytes(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_large_first_batch_waits_for_its_memory() {
    let (lone, pool) = filled(1, 900_000).await;
    let all = exhaust(&pool);
    assert_eq!(batches(lone.send(4, &fetch(1)).await), [0, 0, 0]);
    let mut waiting = lone.send(4, &fetch(1));
    assert!(timeout(Duration::from_secs(5), &mut waiting).await.is_err());
    drop(all);
    assert_eq!(batches(waiting.await), [1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn batches_that_exceed_the_pool_are_served_one_at_a_time() {
    let (lone, _) = filled(1, 9 << 20).await;
    assert_eq!(batches(lone.send(4, &fetch(1)).await), [1, 0, 0]);
    let unread = lone.client.response_room.lock().take();
    let mut waiting = lone.send(4, &fetch(1));
    assert!(timeout(Duration::from_secs(5), &mut waiting).await.is_err());
    drop(unread);
    assert_eq!(batches(waiting.await), [0, 1, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_fetch_that_waits_for_min_bytes_holds_no_memory() {
    let (lone, pool) = filled(1, 100_000).await;
    let mut waiting = lone.send(4, &fetch(500_000));
    assert!(poll!(&mut waiting).is_pending());
    assert_eq!(pool.used_bytes(), 0);
    assert_eq!(batches(waiting.await), [1, 1, 1]);
}
