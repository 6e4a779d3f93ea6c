//! What survives a change of the leader, and what waits for the stored state.

use std::pin::pin;

use coordinator::share_state::StateMarks;
use share::AckType::{Accept, Reject, Release};
use tokio::time::sleep;
use types::{ErrorCode, Offset, PartitionIndex};

use super::queue::{GROUP, LETTERS, LOCK, Queue, VERSION, acquired, assert_waits, at_once, key};
use crate::apis::exchange::text;

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_is_answered_and_a_record_comes_again_only_after_the_write() {
    let queue = Queue::new().await;
    queue.produce(1).await;
    let (mut a, mut b) = (queue.member("a"), queue.member("b"));
    assert_eq!(a.fetch(1).await, [(0, 0, 1)]);
    queue.hold_writes(true).await;
    let (mut release, mut fetch) = (pin!(a.acknowledge(0, 0, Release)), pin!(b.fetch(1)));
    assert_waits(&mut release).await;
    assert_waits(&mut fetch).await;
    queue.hold_writes(false).await;
    assert_eq!(at_once(release).await, ErrorCode::None);
    assert_eq!(at_once(fetch).await, [(0, 0, 2)]);
}

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_that_is_not_stored_fails_and_so_does_its_repetition() {
    let queue = Queue::new().await;
    queue.produce(1).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(1).await, [(0, 0, 1)]);
    queue.hold_writes(true).await;
    for _ in 0..2 {
        let outcome = member.acknowledge(0, 0, Accept).await;
        assert_eq!(outcome, ErrorCode::CoordinatorNotAvailable);
    }
    let mut waiting = pin!(member.acknowledge(0, 0, Accept));
    assert_waits(&mut waiting).await;
    queue.move_leader(2).await;
    assert_eq!(at_once(waiting).await, ErrorCode::NotLeaderOrFollower);
}

#[tokio::test(start_paused = true)]
async fn a_record_ends_at_its_limit_although_writes_fail_as_its_lock_ends() {
    let queue = Queue::new().await;
    queue.set("share.delivery.count.limit", "2").await;
    queue.produce(1).await;
    let mut member = queue.member("a");
    for count in 1..=2 {
        assert_eq!(member.fetch(1).await, [(0, 0, count)]);
        queue.hold_writes(true).await;
        sleep(2 * LOCK).await;
        queue.hold_writes(false).await;
    }
    assert_eq!(member.fetch(1).await, []);
    assert_eq!(queue.stored_start().await, 1);
    assert!(queue.lone.context().share_partitions.counts().failed_writes > 0);
}

#[tokio::test(start_paused = true)]
async fn holes_come_once_each_after_a_change_of_the_leader() {
    let queue = Queue::new().await;
    queue.produce(10).await;
    let (mut a, mut b) = (queue.member("a"), queue.member("b"));
    assert_eq!(a.fetch(10).await, [(0, 9, 1)]);
    a.must(Accept, 4, 6).await;
    queue.interrupt_leadership().await;
    for (first, last) in [(0, 1), (2, 3), (7, 8), (9, 9)] {
        assert_eq!(b.fetch(2).await, [(first, last, 1)]);
    }
    assert_eq!(b.fetch(2).await, []);
    assert_eq!(a.acknowledge(0, 0, Accept).await, ErrorCode::InvalidRecordState);
}

#[tokio::test(start_paused = true)]
async fn the_next_leader_writes_a_waiting_dead_letter_although_no_member_fetches() {
    let queue = Queue::new().await;
    queue.enable_letters().await;
    queue.produce(1).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(1).await, [(0, 0, 1)]);
    queue.change(LETTERS, Some(2), vec![2]).await;
    member.must(Reject, 0, 0).await;
    queue.interrupt_leadership().await;
    assert_eq!(queue.stored_start().await, 0);

    queue.change(LETTERS, Some(1), vec![1]).await;
    sleep(3 * LOCK).await;
    let broker = queue.lone.context();
    let letters = broker.replicas.partition_by_name(LETTERS, PartitionIndex(0)).unwrap();
    assert_eq!(letters.read_view().high_watermark, Offset(1));
    assert_eq!(queue.stored_start().await, 1);
    assert_eq!(broker.share_partitions.counts().partitions, 0);
}

#[tokio::test(start_paused = true)]
async fn only_an_election_that_loses_records_takes_the_group_back() {
    let queue = Queue::new().await;
    queue.produce(2).await;
    let (mut member, broker) = (queue.member("a"), queue.lone.context());
    assert_eq!(member.fetch(9).await, [(0, 1, 1)]);
    member.must(Accept, 0, 1).await;
    // The leader has also finished five records that its successor lacks.
    let mut state = broker.share_state.summary(&key()).await.unwrap().unwrap();
    state.start_offset = Offset(7);
    broker.share_state.write(&key(), state).await.unwrap();
    queue.interrupt_leadership().await;
    queue.produce(6).await;
    assert_eq!(broker.share_leaders.progress(&key()).await.unwrap().lag, 6);
    assert_eq!(member.fetch(9).await, [(2, 7, 1)]);
    member.must(Accept, 2, 3).await;
    queue.interrupt_leadership().await;
    assert_eq!(member.fetch(9).await, [(4, 7, 1)]);
}

#[tokio::test(start_paused = true)]
async fn latest_is_not_resolved_again_by_the_next_leader() {
    let queue = Queue::at_latest().await;
    queue.produce(2).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(9).await, []);
    queue.produce(5).await;
    assert_eq!(member.fetch(9).await, [(2, 6, 1)]);
    queue.interrupt_leadership().await;
    assert_eq!(member.fetch(9).await, [(2, 6, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_was_not_told_of_a_reset_is_fenced_by_its_write_or_finds_out() {
    let queue = Queue::new().await;
    queue.produce(3).await;
    let (mut member, state) = (queue.member("a"), &queue.lone.context().share_state);
    assert_eq!(member.fetch(9).await, [(0, 2, 1)]);
    state.reset(&key(), 2, Offset(1), StateMarks::default()).await.unwrap();
    assert_eq!(member.acknowledge(0, 2, Accept).await, ErrorCode::NotLeaderOrFollower);
    assert_eq!(member.fetch(9).await, [(1, 2, 1)]);
    member.must(Accept, 1, 2).await;

    state.reset(&key(), 3, Offset(0), StateMarks::default()).await.unwrap();
    let request = member.request(9).with_max_wait_ms(100_000);
    let response = queue.lone.ask(VERSION, &request).await;
    assert_eq!(acquired(&response), [(0, 2, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_waiting_fetch_follows_a_reset_at_once_and_a_late_notice_of_it_changes_nothing() {
    let queue = Queue::at_latest().await;
    queue.produce(3).await;
    let (mut member, broker) = (queue.member("a"), queue.lone.context());
    let mut waiting = pin!(member.fetch(9));
    assert_waits(&mut waiting).await;
    broker
        .share_state
        .reset(&key(), 2, Offset(1), StateMarks::default())
        .await
        .unwrap();
    broker.share_partitions.unload(GROUP, key().partition, Some(2));
    assert_eq!(at_once(waiting).await, [(1, 2, 1)]);

    for (late_epoch, other) in [(1, "b"), (2, "c")] {
        broker.share_partitions.unload(GROUP, key().partition, Some(late_epoch));
        let request = queue.member(other).request(9);
        assert_eq!(acquired(&queue.lone.ask(VERSION, &request).await), []);
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_without_a_state_gets_no_record_and_leaves_nothing_behind() {
    let queue = Queue::new().await;
    queue.produce(1).await;
    let other = wire::messages::GroupId(text("other"));
    let request = queue.member("a").request(1).with_group_id(Some(other));
    let response = queue.lone.ask(VERSION, &request).await;
    let error = response.responses[0].partitions[0].error_code;
    assert_eq!(error, ErrorCode::UnknownTopicOrPartition.code());
    assert_eq!(queue.lone.context().share_partitions.counts().partitions, 0);
}
