//! When the next leader of an ordered queue pauses. This broker plays each leader in turn.

use std::pin::pin;

use coordinator::share_state::{StateMarks, Tenures};
use share::AckType::{Accept, Renew};
use tokio::time::{Instant, sleep};
use types::{ErrorCode, Offset};

use super::queue::{GROUP, LOCK, Member, Queue, TOPIC, VERSION, WAIT, acquired, assert_waits, at_once, key, keyed};

const FULL: u64 = LOCK.as_secs();

/// A member that holds the first of three records with one key.
async fn holder(queue: &Queue) -> Member<'_> {
    queue.append(keyed("aaa")).await;
    let mut member = queue.member("holder");
    assert_eq!(member.fetch(9).await, [(0, 0, 1)]);
    member
}

/// The next offset that a member gets, and the whole seconds until then.
async fn next_delivery(queue: &Queue) -> (i64, u64) {
    let (request, began) = (
        queue.member("next").request(9).with_max_wait_ms(100_000),
        Instant::now(),
    );
    (
        acquired(&queue.lone.ask(VERSION, &request).await)[0].0,
        began.elapsed().as_secs(),
    )
}

/// The leader forgets who holds which record, as if it were killed.
fn forget(queue: &Queue) {
    queue
        .lone
        .context()
        .share_partitions
        .unload(GROUP, key().partition, None);
}

async fn tenures(queue: &Queue) -> Tenures {
    let stored = queue.lone.context().share_state.summary(&key()).await;
    stored.unwrap().unwrap().marks.tenures
}

async fn is_told_of_the_move(queue: &Queue, member: &mut Member<'_>) -> bool {
    let response = queue.lone.ask(VERSION, &member.request(9)).await;
    let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.error_code == ErrorCode::NotLeaderOrFollower.code())
}

#[tokio::test(start_paused = true)]
async fn a_deposed_leader_takes_the_last_acknowledgements_and_the_next_goes_on() {
    let queue = Queue::ordered().await;
    let (mut holder, mut idle) = (holder(&queue).await, queue.member("idle"));
    queue.move_leader(2).await;
    assert!(!is_told_of_the_move(&queue, &mut idle).await);
    sleep(WAIT).await;
    assert!(is_told_of_the_move(&queue, &mut idle).await);
    assert!(!is_told_of_the_move(&queue, &mut holder).await);
    assert_eq!(holder.acknowledge(0, 0, Renew).await, ErrorCode::NotLeaderOrFollower);
    assert_eq!(tenures(&queue).await.closed, 0);
    holder.must(Accept, 0, 0).await;
    assert!(is_told_of_the_move(&queue, &mut holder).await);
    queue.move_leader(1).await;
    assert_eq!(next_delivery(&queue).await, (1, 0));

    // The proof doesn't cover that delivery.
    forget(&queue);
    queue.interrupt_leadership().await;
    assert_eq!(next_delivery(&queue).await, (1, FULL));
}

#[tokio::test(start_paused = true)]
async fn without_a_proof_only_new_keys_flow_and_a_leader_that_still_pauses_proves_nothing() {
    let queue = Queue::ordered().await;
    holder(&queue).await;
    forget(&queue);
    queue.interrupt_leadership().await;
    queue.append(keyed("ab")).await;
    let mut member = queue.member("b");
    assert_eq!(at_once(member.fetch(9)).await, [(4, 4, 1)]);
    member.must(Accept, 4, 4).await;
    queue.move_leader(2).await;
    sleep(WAIT).await;
    queue.move_leader(1).await;
    assert_eq!(next_delivery(&queue).await, (0, FULL));
}

#[tokio::test(start_paused = true)]
async fn the_key_of_a_deleted_record_waits_for_its_lock() {
    let queue = Queue::ordered().await;
    holder(&queue).await;
    forget(&queue);
    queue.interrupt_leadership().await;
    queue.append(keyed("a")).await;
    queue.replica().delete_records(Offset(3)).unwrap();
    assert_eq!(next_delivery(&queue).await, (3, FULL));
}

#[tokio::test(start_paused = true)]
async fn the_pause_lasts_for_the_longest_lock_that_may_still_run() {
    let queue = Queue::ordered().await;
    let mut holder = holder(&queue).await;
    queue.set("share.record.lock.duration.ms", "60000").await;
    holder.must(Renew, 0, 0).await;
    queue.set("share.record.lock.duration.ms", "15000").await;
    // This tenure ends during its pause.
    forget(&queue);
    assert_eq!(queue.member("early").fetch(9).await, []);
    for (offset, pause) in [(0, 60), (1, 15)] {
        forget(&queue);
        assert_eq!(next_delivery(&queue).await, (offset, pause));
        let mut next = queue.member("next");
        next.epoch = 1;
        next.must(Accept, offset, offset).await;
        assert_eq!(next.fetch(9).await, [(offset + 1, offset + 1, 1)]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_late_proof_ends_the_pause() {
    let queue = Queue::ordered().await;
    holder(&queue).await;
    let first = tenures(&queue).await.opened;
    forget(&queue);
    let mut next = pin!(next_delivery(&queue));
    assert_waits(&mut next).await;
    queue.lone.context().share_state.close(&key(), first).await.unwrap();
    assert_eq!(next.await, (0, 1));
}

#[tokio::test(start_paused = true)]
async fn a_new_epoch_of_the_same_leader_pauses_nothing_and_hides_no_held_record() {
    let queue = Queue::ordered().await;
    let mut holder = holder(&queue).await;
    queue.move_leader(1).await;
    queue.append(keyed("b")).await;
    holder.must(Accept, 0, 0).await;
    assert_eq!(at_once(holder.fetch(9)).await, [(1, 1, 1), (3, 3, 1)]);
    forget(&queue);
    assert_eq!(next_delivery(&queue).await, (1, FULL));
}

#[tokio::test(start_paused = true)]
async fn a_reset_pauses_only_if_a_record_was_held() {
    let queue = Queue::ordered().await;
    holder(&queue).await.must(Accept, 0, 0).await;
    for (state_epoch, pause) in [(2, 0), (3, FULL)] {
        let state = &queue.lone.context().share_state;
        state
            .reset(&key(), state_epoch, Offset::ZERO, StateMarks::default())
            .await
            .unwrap();
        forget(&queue);
        assert_eq!(next_delivery(&queue).await, (0, pause));
    }
}

#[tokio::test(start_paused = true)]
async fn turning_the_order_on_pauses_also_after_an_earlier_proof() {
    let queue = Queue::ordered().await;
    queue.append(keyed("aaa")).await;
    let mut member = queue.member("a");
    for offset in [0, 1] {
        queue.set("klamm.share.order", "none").await;
        assert_eq!(at_once(member.fetch(9)).await, [(offset, 2, 1)]);
        queue.set("klamm.share.order", "key").await;
        assert_eq!(next_delivery(&queue).await, (offset, FULL));
        let mut next = queue.member("next");
        next.epoch = 1;
        next.must(Accept, offset, offset).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_stops_delivers_nothing_and_waits_briefly_for_its_members() {
    let queue = Queue::ordered().await;
    let (mut holder, partitions) = (holder(&queue).await, &queue.lone.context().share_partitions);
    let began = Instant::now();
    partitions.drain().await;
    assert_eq!(
        (began.elapsed().as_secs(), tenures(&queue).await.closed),
        (FULL / 10, 0)
    );

    let mut drain = pin!(partitions.drain());
    assert_waits(&mut drain).await;
    holder.must(Accept, 0, 0).await;
    at_once(drain).await;
    assert_eq!(holder.fetch(9).await, []);
    let Tenures { opened, closed, .. } = tenures(&queue).await;
    assert_eq!((opened, closed), (1, 1));
    queue.move_leader(2).await;
    assert!(is_told_of_the_move(&queue, &mut holder).await);
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_nobody_confirms_delivers_nothing_and_renews_no_lock() {
    let queue = Queue::new().await;
    let level = metadata::proto::ClusterLevel { level: 6 };
    queue.lone.replay(level.into()).await;
    queue.produce(2).await;
    let (mut holder, mut other) = (queue.member("holder"), queue.member("other"));
    assert_eq!(holder.fetch(1).await, [(0, 0, 1)]);
    // The follower is silent, so it may be leading by now.
    queue.change(TOPIC, None, vec![1, 2]).await;
    assert_eq!(other.fetch(1).await, []);
    assert_eq!(holder.acknowledge(0, 0, Renew).await, ErrorCode::NotLeaderOrFollower);
    queue.change(TOPIC, None, vec![1]).await;
    assert_eq!(other.fetch(1).await, [(1, 1, 1)]);
    holder.must(Renew, 0, 0).await;
}
