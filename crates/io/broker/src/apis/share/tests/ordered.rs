//! What the fetches of an ordered queue bring, and how long they wait.

use std::pin::pin;
use std::time::Duration;

use coordinator::share_state::StateBatch;
use metadata::proto::ConfigResourceType::Topic;
use partition::Acks;
use records::{Batch, BatchBuilder, Compression, NewRecord, Record, RecordHeader, Tail};
use share::AckType::{Accept, Reject, Release};
use tokio::time::{Instant, sleep};
use types::TransactionVersion::V1;
use types::{ErrorCode, Offset, ProducerIdAndEpoch, TimestampMs, TransactionMarker};

use super::queue::{LOCK, Queue, TOPIC, VERSION, WAIT, acquired, assert_waits, at_once, key, keyed};

fn records_in(bytes: &bytes::Bytes) -> Vec<Record> {
    let batches = records::batches(bytes, Tail::Whole).map(Result::unwrap);
    let checked = batches.inspect(|batch| batch.check_crc().unwrap());
    checked
        .flat_map(|batch| batch.records().unwrap())
        .map(Result::unwrap)
        .collect()
}

fn append_unreadable(queue: &Queue) {
    // The batch claims gzip. Its CRC is right, so only the unpacking fails.
    let mut bytes = keyed("b").finish().unwrap().to_vec();
    bytes[22] |= 1;
    let crc = types::crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    let _appended = queue
        .replica()
        .append(Batch::parse(&bytes.into()).unwrap(), Acks::All, None)
        .unwrap();
}

/// ORD-4.
#[tokio::test(start_paused = true)]
async fn a_response_has_exactly_the_heads_as_the_log_has_them() {
    let queue = Queue::ordered().await;
    for (compression, keys) in [
        (Compression::Zstd, "aab"),
        (Compression::None, "b--a"),
        (Compression::Lz4, "ac"),
    ] {
        let mut builder = BatchBuilder::new().compression(compression);
        for (at, key) in (0..).zip(keys.bytes()) {
            builder.append(NewRecord {
                timestamp: TimestampMs(9_000 - at * 1_000),
                key: (key != b'-').then(|| vec![key].into()),
                value: (at != 2).then(|| at.to_string().into()),
                headers: vec![RecordHeader {
                    key: keys.into(),
                    value: None,
                }],
            });
        }
        queue.append(builder).await;
    }
    let log = records_in(&queue.replica().read_committed(Offset::ZERO, 1 << 20).unwrap().0);
    let mut member = queue.member("a");
    for heads in [&[0_usize, 2, 4, 5, 8][..], &[1, 3], &[6], &[7]] {
        let response = queue.lone.ask(VERSION, &member.request(99)).await;
        let sent = records_in(response.responses[0].partitions[0].records.as_ref().unwrap());
        assert_eq!(sent, Vec::from_iter(heads.iter().map(|at| log[*at].clone())));
        for (first, last, _) in acquired(&response) {
            member.must(Accept, first, last).await;
        }
    }
    assert_eq!(queue.stored_start().await, 9);
}

#[tokio::test(start_paused = true)]
async fn both_maximums_are_strict_and_a_minimum_size_counts_as_one_byte() {
    let queue = Queue::ordered().await;
    queue.append(keyed("abcde")).await;
    let mut member = queue.member("a");
    for (request, expected) in [
        (member.request(2).with_share_acquire_mode(0), (0, 1, 1)),
        (member.request(9).with_max_bytes(1), (2, 2, 1)),
        (member.request(9).with_min_bytes(10_000), (3, 4, 1)),
    ] {
        assert_eq!(acquired(&at_once(queue.lone.ask(VERSION, &request)).await), [expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_key_goes_on_when_the_end_of_its_head_is_stored() {
    let queue = Queue::ordered().await;
    queue.append(keyed("aa")).await;
    let (mut a, mut b) = (queue.member("a"), queue.member("b"));
    assert_eq!(a.fetch(9).await, [(0, 0, 1)]);
    queue.hold_writes(true).await;
    let (mut accept, mut fetch) = (pin!(a.acknowledge(0, 0, Accept)), pin!(b.fetch(9)));
    assert_waits(&mut accept).await;
    assert_waits(&mut fetch).await;
    queue.hold_writes(false).await;
    assert_eq!(at_once(fetch).await, [(1, 1, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_member_with_its_share_waits_briefly_and_passes_its_turn() {
    let queue = Queue::ordered().await;
    queue.append(keyed("a")).await;
    let (mut a, mut b) = (queue.member("a"), queue.member("b"));
    assert_eq!(a.fetch(9).await, [(0, 0, 1)]);
    sleep(2 * WAIT).await;
    let (began, mut first, mut second) = (Instant::now(), pin!(a.fetch(9)), pin!(b.fetch(9)));
    assert_waits(&mut first).await;
    assert_waits(&mut second).await;
    queue.append(keyed("b")).await;
    assert_waits(&mut first).await;
    assert_eq!(at_once(second).await, [(1, 1, 1)]);
    assert_eq!(first.await, []);
    assert_eq!(began.elapsed().as_secs(), WAIT.as_secs() / 2);
}

#[tokio::test(start_paused = true)]
async fn markers_and_aborted_records_are_never_sent_and_hold_no_key() {
    let queue = Queue::ordered().await;
    queue.set("share.isolation.level", "read_committed").await;
    let (replica, producer) = (queue.replica(), ProducerIdAndEpoch::new(7, 0));
    for (sequence, committed) in [(0, false), (1, true)] {
        let guard = replica.begin_verification(producer, sequence, V1).unwrap();
        let builder = keyed("a").producer(producer.id, producer.epoch, sequence);
        let batch = Batch::parse(&builder.transactional(true).finish().unwrap()).unwrap();
        let _appended = replica.append_in_transaction(batch, Acks::All, None, guard).unwrap();
        let marker = TransactionMarker {
            producer,
            committed,
            coordinator_epoch: 0,
            version: V1,
            attempt: None,
        };
        let _appended = replica.append_marker(&marker, None).unwrap();
    }
    let mut member = queue.member("a");
    assert_eq!(member.fetch(9).await, [(2, 2, 1)]);
    member.must(Accept, 2, 2).await;
    assert_eq!(queue.stored_start().await, 4);
}

#[tokio::test(start_paused = true)]
async fn a_key_waits_for_a_dead_letter_topic_that_is_missing() {
    let queue = Queue::ordered().await;
    queue.set("errors.deadletterqueue.topic.name", "dlq.misspelt").await;
    queue.append(keyed("aa")).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(9).await, [(0, 0, 1)]);
    member.must(Reject, 0, 0).await;
    assert_eq!(member.fetch(9).await, []);
    queue.enable_letters().await;
    assert_eq!(member.fetch(9).await, [(1, 1, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_head_lets_its_key_go_on() {
    let queue = Queue::ordered().await;
    queue.append(keyed("aaa")).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(9).await, [(0, 0, 1)]);
    member.must(Release, 0, 0).await;
    queue.replica().delete_records(Offset(2)).unwrap();
    assert_eq!(member.fetch(9).await, [(2, 2, 1)]);
}

#[tokio::test(start_paused = true)]
async fn nothing_after_an_unreadable_record_is_delivered() {
    let queue = Queue::ordered().await;
    queue.append(keyed("a")).await;
    append_unreadable(&queue);
    queue.append(keyed("c")).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(9).await, [(0, 0, 1)]);
    let response = queue.lone.ask(VERSION, &member.request(9)).await;
    assert_eq!(
        response.responses[0].partitions[0].error_code,
        ErrorCode::KafkaStorageError.code()
    );
    queue.replica().delete_records(Offset(2)).unwrap();
    assert_eq!(member.fetch(9).await, [(2, 2, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_full_window_stops_the_reading() {
    let queue = Queue::ordered().await;
    queue.set("share.partition.max.record.locks", "100").await;
    queue.append(keyed(&"a".repeat(100))).await;
    append_unreadable(&queue);
    assert_eq!(queue.member("a").fetch(9).await, [(0, 0, 1)]);
    assert_eq!(queue.member("b").fetch(9).await, []);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_needs_no_finished_record() {
    let queue = Queue::ordered().await;
    queue.set("klamm.share.order.handover.ms", "0").await;
    queue.append(keyed("a")).await;
    append_unreadable(&queue);
    queue.append(keyed("ac")).await;
    assert_eq!(queue.member("a").fetch(9).await, [(0, 0, 1)]);
    let states = &queue.lone.context().share_state;
    let mut state = states.summary(&key()).await.unwrap().unwrap();
    state.batches.push(StateBatch {
        first_offset: Offset(1),
        last_offset: Offset(1),
        delivery_state: 4,
        delivery_count: 1,
        retry_at: None,
    });
    states.write(&key(), state).await.unwrap();
    queue.interrupt_leadership().await;
    assert_eq!(at_once(queue.member("b").fetch(9)).await, [(0, 0, 1), (3, 3, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_compacted_head_lets_its_key_go_on() {
    let queue = Queue::ordered().await;
    queue.set("klamm.share.retry.delay.ms", "1").await;
    for (key, value) in [("cleanup.policy", "compact"), ("segment.bytes", "1048576")] {
        queue.configure(Topic, TOPIC, key, value).await;
    }
    // The third record starts a new segment.
    for _ in 0..3 {
        let large = NewRecord::new(TimestampMs(5), "a", vec![7; 400_000]);
        queue.append(BatchBuilder::new().with(large)).await;
    }
    let mut member = queue.member("a");
    assert_eq!(member.fetch(9).await, [(0, 0, 1)]);
    member.must(Release, 0, 0).await;
    // Meanwhile the cleaner runs, and the cache is emptied. The retry delay keeps the share-partition loaded.
    queue
        .lone
        .context()
        .shared
        .confirmation
        .confirm(Instant::now() + 4 * LOCK);
    sleep(4 * LOCK).await;
    let log = queue.replica().read_committed(Offset::ZERO, 1 << 20).unwrap().0;
    assert_eq!(records_in(&log)[0].offset, Offset(1));
    assert_eq!(at_once(member.fetch(9)).await, [(1, 1, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_key_whose_records_exceed_the_cache_stops_no_other_and_is_read_again() {
    let queue = Queue::ordered().await;
    for _ in 0..20 {
        let large = NewRecord::new(TimestampMs(5), "a", vec![7; 1_000_000]);
        queue.append(BatchBuilder::new().with(large)).await;
    }
    queue.append(keyed("b")).await;
    let (mut a, mut b) = (queue.member("a"), queue.member("b"));
    assert_eq!(a.fetch(1).await, [(0, 0, 1)]);
    assert_eq!(b.fetch(1).await, [(20, 20, 1)]);
    for offset in 1..20 {
        a.must(Accept, offset - 1, offset - 1).await;
        assert_eq!(a.fetch(1).await, [(offset, offset, 1)]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_broken_connection_keeps_its_keys_for_the_handover_time() {
    let queue = Queue::ordered().await;
    queue.set("klamm.share.order.handover.ms", "5000").await;
    queue.append(keyed("aa")).await;
    assert_eq!(queue.member("a").fetch(9).await, [(0, 0, 1)]);
    queue.lone.context().share_partitions.on_connection_end(0);
    let began = Instant::now();
    assert_eq!(queue.member("b").fetch(9).await, [(0, 0, 2)]);
    assert!(began.elapsed() >= Duration::from_secs(5));
}
