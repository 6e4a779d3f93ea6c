//! What a fetch brings, and when it stops waiting.

use std::pin::pin;
use std::time::Duration;

use metadata::levels::Level;
use metadata::proto::{ClientQuota, ClusterLevel, QuotaEntityPart};
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use share::AckType::{Accept, Release, Renew};
use tokio::time::{Instant, sleep};
use types::TransactionVersion::V1;
use types::{ErrorCode, Offset, ProducerIdAndEpoch, TimestampMs, TransactionMarker};

use super::queue::{LOCK, Queue, VERSION, WAIT, acquired, assert_waits, at_once, key, named};

#[tokio::test(start_paused = true)]
async fn version_1_takes_whole_batches_and_the_record_limit_shares_one() {
    let queue = Queue::new().await;
    for _ in 0..3 {
        queue.produce(4).await;
    }
    let whole = queue.lone.ask(1, &queue.member("a").request(2)).await;
    assert_eq!(acquired(&whole), [(0, 3, 1)]);
    assert_eq!(whole.acquisition_lock_timeout_ms, 30_000);
    assert_eq!(queue.member("b").fetch(3).await, [(4, 6, 1)]);
    assert_eq!(queue.member("c").fetch(3).await, [(7, 9, 1)]);
}

#[tokio::test(start_paused = true)]
async fn new_records_go_to_the_waiting_members_in_turn() {
    let queue = Queue::new().await;
    let (mut a, mut b, mut c) = (queue.member("a"), queue.member("b"), queue.member("c"));
    assert_eq!(a.fetch(1).await, []);
    let mut waiting = [Box::pin(a.fetch(1)), Box::pin(b.fetch(1)), Box::pin(c.fetch(1))];
    for fetch in &mut waiting {
        assert_waits(fetch).await;
    }
    let [first, second, third] = waiting;
    queue.produce(2).await;
    // The first member is woken, and leaves before it has taken its turn.
    assert_waits(std::future::pending::<()>()).await;
    drop(first);
    assert_eq!(at_once(second).await, [(0, 0, 1)]);
    assert_eq!(at_once(third).await, [(1, 1, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_fetch_at_a_full_window_is_woken_by_a_release_and_by_an_accept() {
    let queue = Queue::new().await;
    queue.set("share.partition.max.record.locks", "100").await;
    queue.produce(101).await;
    let (mut a, mut b) = (queue.member("a"), queue.member("b"));
    assert_eq!(a.fetch(500).await, [(0, 99, 1)]);
    for (kind, offset, expected) in [(Release, 50, (50, 50, 2)), (Accept, 0, (100, 100, 1))] {
        let mut waiting = pin!(b.fetch(500));
        assert_waits(&mut waiting).await;
        a.must(kind, offset, offset).await;
        assert_eq!(at_once(waiting).await, [expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_record_comes_again_when_its_renewed_lock_and_its_retry_delay_are_over() {
    let queue = Queue::new().await;
    queue.set("klamm.share.retry.delay.ms", "7000").await;
    queue.produce(1).await;
    let (mut a, mut b) = (queue.member("a"), queue.member("b"));
    assert_eq!(a.fetch(1).await, [(0, 0, 1)]);
    sleep(LOCK / 2).await;
    a.must(Renew, 0, 0).await;
    let renewed = Instant::now();
    let request = b.request(1).with_max_wait_ms(100_000);
    assert_eq!(acquired(&queue.lone.ask(VERSION, &request).await), [(0, 0, 2)]);
    assert_eq!(renewed.elapsed().as_secs(), LOCK.as_secs() + 7);
    assert_eq!(a.acknowledge(0, 0, Accept).await, ErrorCode::InvalidRecordState);
}

#[tokio::test(start_paused = true)]
async fn a_minimum_size_is_awaited_without_locking_records() {
    let queue = Queue::new().await;
    queue.produce(2).await;
    let (request, began) = (queue.member("a").request(9).with_min_bytes(10_000), Instant::now());
    let mut waiting = pin!(queue.lone.ask(VERSION, &request));
    assert_waits(&mut waiting).await;
    assert_eq!(at_once(queue.member("b").fetch(1)).await, [(0, 0, 1)]);
    assert_eq!(acquired(&waiting.await), [(1, 1, 1)]);
    assert_eq!(began.elapsed().as_secs(), WAIT.as_secs());
}

#[tokio::test(start_paused = true)]
async fn read_committed_waits_for_the_marker_and_skips_aborted_records() {
    let queue = Queue::new().await;
    queue.set("share.isolation.level", "read_committed").await;
    let (replica, producer) = (queue.replica(), ProducerIdAndEpoch::new(7, 0));
    let mut member = queue.member("a");
    for (sequence, committed, expected) in [(0, false, (1, 2, 1)), (1, true, (3, 5, 1))] {
        let guard = replica.begin_verification(producer, sequence, V1).unwrap();
        let builder = BatchBuilder::new()
            .producer(producer.id, producer.epoch, sequence)
            .transactional(true)
            .with(NewRecord::new(TimestampMs(5), "k", "v"));
        let batch = Batch::parse(&builder.finish().unwrap()).unwrap();
        let _appended = replica.append_in_transaction(batch, Acks::All, None, guard).unwrap();
        queue.produce(1).await;
        let mut waiting = pin!(member.fetch(9));
        assert_waits(&mut waiting).await;
        let marker = TransactionMarker {
            producer,
            committed,
            coordinator_epoch: 0,
            version: V1,
            attempt: None,
        };
        let _appended = replica.append_marker(&marker, None).unwrap();
        assert_eq!(at_once(waiting).await, [expected]);
    }
    member.must(Accept, 1, 5).await;
    assert_eq!(queue.stored_start().await, 6);
}

#[tokio::test(start_paused = true)]
async fn deleted_records_do_not_stop_the_start_offset() {
    let queue = Queue::new().await;
    queue.produce(70).await;
    let (mut a, mut b) = (queue.member("a"), queue.member("b"));
    queue.replica().delete_records(Offset(40)).unwrap();
    assert_eq!(a.fetch(21).await, [(40, 60, 1)]);
    a.must(Release, 40, 44).await;
    queue.replica().delete_records(Offset(50)).unwrap();
    assert_eq!(b.fetch(1).await, [(61, 61, 1)]);
    a.must(Accept, 45, 60).await;
    assert_eq!(queue.stored_start().await, 61);
}

#[tokio::test(start_paused = true)]
async fn a_client_over_its_quota_is_throttled_before_it_acquires() {
    let queue = Queue::new().await;
    let every_user = QuotaEntityPart {
        kind: "user".to_owned(),
        name: None,
    };
    let quota = ClientQuota {
        entity: vec![every_user],
        key: "consumer_byte_rate".to_owned(),
        value: Some(1.0),
    };
    queue.lone.replay(quota.into()).await;
    queue.produce(50).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(1).await, [(0, 0, 1)]);
    assert_eq!(queue.lone.client.muted(), None);
    let request = member.request(1).with_topics(vec![named(0, Some((0, 0)))]);
    let throttled = queue.lone.ask(VERSION, &request).await;
    assert_eq!(acquired(&throttled), []);
    assert!(throttled.throttle_time_ms > 0 && queue.lone.client.muted().is_some());
    let counts = queue.lone.context().share_partitions.counts();
    assert_eq!((counts.records.acquired, counts.records.accepted), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_waiting_fetch_learns_the_new_leader_at_once() {
    let queue = Queue::new().await;
    let request = queue.member("a").request(1);
    let mut waiting = pin!(queue.lone.ask(VERSION, &request));
    assert_waits(&mut waiting).await;
    queue.move_leader(2).await;
    let response = at_once(waiting).await;
    let (partition, leader) = (&response.responses[0].partitions[0], &response.node_endpoints[0]);
    assert_eq!(partition.error_code, ErrorCode::NotLeaderOrFollower.code());
    assert_eq!((partition.current_leader.leader_id, leader.port), (2, 9094));
}

#[tokio::test(start_paused = true)]
async fn a_share_partition_without_fetches_is_unloaded_and_keeps_its_counts() {
    let queue = Queue::new().await;
    queue.produce(1).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(1).await, [(0, 0, 1)]);
    sleep(Duration::from_secs(100)).await;
    let counts = queue.lone.context().share_partitions.counts();
    assert_eq!((counts.partitions, counts.records.expired), (0, 1));
    assert_eq!(member.acknowledge(0, 0, Accept).await, ErrorCode::InvalidRecordState);
    assert_eq!(member.fetch(1).await, [(0, 0, 2)]);
}

#[tokio::test(start_paused = true)]
async fn a_retry_delay_outlasts_the_leader_and_ends_for_good() {
    let queue = Queue::new().await;
    queue.set("klamm.share.retry.delay.ms", "200000").await;
    queue.produce(1).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(1).await, [(0, 0, 1)]);
    member.must(Release, 0, 0).await;
    queue.interrupt_leadership().await;
    assert_eq!(queue.member("b").fetch(1).await, []);
    sleep(Duration::from_secs(600)).await;
    assert_eq!(at_once(queue.member("c").fetch(1)).await, [(0, 0, 2)]);
}

#[tokio::test(start_paused = true)]
async fn a_retry_delay_ends_at_its_stored_time() {
    let queue = Queue::new().await;
    let level = Level::RETRY_TIMES.0;
    queue.lone.replay(ClusterLevel { level }.into()).await;
    queue.set("klamm.share.retry.delay.ms", "86400000").await;
    queue.produce(2).await;
    let (mut member, context) = (queue.member("a"), queue.lone.context());
    assert_eq!(member.fetch(2).await, [(0, 1, 1)]);
    let released = context.shared.clock.now();
    member.must(Release, 0, 0).await;
    let epoch = context.share_state.summary(&key()).await.unwrap().unwrap().leader_epoch;
    let mut state = context.share_state.read(&key(), epoch).await.unwrap().unwrap();
    assert!(
        state.batches[0].retry_at >= Some(released.plus_ms(86_400_000)),
        "{state:?}"
    );

    // The second record was released a day earlier.
    state.batches[0].first_offset = Offset(1);
    state.batches[0].last_offset = Offset(1);
    state.batches[0].retry_at = Some(released.plus_ms(-60_000));
    context.share_state.write(&key(), state).await.unwrap();
    queue.interrupt_leadership().await;
    assert_eq!(at_once(queue.member("b").fetch(2)).await, [(1, 1, 2)]);
}

#[tokio::test(start_paused = true)]
async fn only_a_fetch_that_finds_records_waits_for_memory() {
    for queue in [Queue::new().await, Queue::ordered().await] {
        let all = crate::apis::fixture::exhaust(&queue.lone.context().shared.budgets.responses);
        let (mut member, began) = (queue.member("a"), Instant::now());
        assert_eq!(member.fetch(1).await, []);
        assert!(began.elapsed() < 2 * WAIT);
        queue.produce(1).await;
        let mut waiting = pin!(member.fetch(1));
        assert_waits(&mut waiting).await;
        drop(all);
        assert_eq!(at_once(waiting).await, [(0, 0, 1)]);
    }
}
