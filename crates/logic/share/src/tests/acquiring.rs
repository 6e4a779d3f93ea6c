//! Which records a member gets.

use types::Offset;

use super::queue::{BATCH_BYTES, Queue, RULES, request};
use crate::AckType::{Accept, Release};
use crate::{AcquireMode, AcquireRequest, ShareRules};

#[test]
fn whole_batches_pass_the_record_limit_and_exact_ones_never_do() {
    let mut queue = Queue::new(RULES, 5, 10);
    assert_eq!(queue.poll("a", 12), [(0..20, 1)]);
    assert_eq!(queue.poll_exactly("b", 12), [(20..32, 1)]);
    assert_eq!(queue.poll("c", 1), [(32..40, 1)]);
    assert_eq!(queue.poll_exactly("d", 500), [(40..50, 1)]);
    assert_eq!(queue.poll("e", 500), []);
}

#[test]
fn ranges_are_cut_between_batches_at_about_the_batch_size() {
    let (mut queue, member) = (Queue::new(RULES, 5, 10), "a".into());
    let request = AcquireRequest {
        batch_size: 15,
        ..request(&member, AcquireMode::BatchOptimized, 500)
    };
    assert_eq!(queue.acquire(&request), [(0..20, 1), (20..40, 1), (40..50, 1)]);
}

#[test]
fn only_the_first_batch_may_exceed_the_byte_limit() {
    let (mut queue, member) = (Queue::new(RULES, 5, 10), "a".into());
    let limited = |max_bytes, is_first| AcquireRequest {
        max_bytes,
        is_first,
        ..request(&member, AcquireMode::BatchOptimized, 500)
    };
    assert_eq!(queue.acquire(&limited(1, false)), []);
    assert_eq!(queue.acquire(&limited(1, true)), [(0..10, 1)]);
    assert_eq!(queue.acquire(&limited(3 * BATCH_BYTES - 1, true)), [(10..30, 1)]);
}

#[test]
fn returned_records_come_before_new_ones() {
    let mut queue = Queue::new(RULES, 3, 10);
    queue.poll("a", 20);
    queue.ack("a", 3..5, Release);
    queue.ack("a", 12..13, Release);
    assert_eq!(queue.poll("b", 500), [(3..5, 2), (12..13, 2), (20..30, 1)]);
}

/// KAFKA-19808 and KAFKA-19227.
#[test]
fn a_full_window_still_delivers_returned_records_and_an_accept_makes_room() {
    let mut queue = Queue::new(RULES, 10, 30);
    assert_eq!(queue.poll("a", 500), [(0..120, 1)]);
    assert_eq!(queue.share.wanted(1), None);
    queue.ack("a", 50..51, Release);
    assert_eq!(queue.poll("b", 500), [(50..51, 2)]);
    queue.ack("a", 0..25, Accept);
    assert_eq!(queue.poll_exactly("b", 500), [(120..125, 1)]);
    assert_eq!(queue.share.wanted(1), None);
}

#[test]
fn members_run_at_most_one_window_ahead_of_the_stored_state() {
    let mut queue = Queue::new(RULES, 5, 100);
    for first in [0, 100] {
        assert_eq!(queue.poll("a", 500), [(first..first + 100, 1)]);
        queue.try_ack("a", first..first + 100, &[Accept as i8]).unwrap();
    }
    assert_eq!(queue.poll("a", 500), []);
    queue.write();
    assert_eq!(queue.poll("a", 500), [(200..300, 1)]);
}

#[test]
fn poison_is_delivered_with_ever_fewer_neighbours_and_at_last_alone() {
    let rules = ShareRules {
        delivery_limit: 7,
        ..RULES
    };
    let mut queue = Queue::new(rules, 2, 64);
    let mut sizes = Vec::new();
    for delivery in 1..=7 {
        let acquired = queue.poll("a", if delivery <= 4 { 64 } else { 500 });
        let [(offsets, count)] = acquired.as_slice() else {
            panic!("{acquired:?}")
        };
        assert_eq!((offsets.start, *count), (0, delivery));
        sizes.push(offsets.end);
        queue.ack("a", offsets.clone(), Release);
    }
    assert_eq!(sizes, [64, 64, 64, 64, 32, 16, 1]);
    assert_eq!(queue.start(), 1);
    assert_eq!(queue.poll("a", 500), [(1..2, 7)]);
}

#[test]
fn a_last_delivery_joins_no_record_of_any_partition_whatever_the_limit() {
    for delivery_limit in [2, 3] {
        let (mut queue, member) = (
            Queue::new(
                ShareRules {
                    delivery_limit,
                    ..RULES
                },
                2,
                10,
            ),
            "a".into(),
        );
        for _ in 1..delivery_limit {
            queue.poll("a", 10);
            queue.ack("a", 0..10, Release);
        }
        let behind_others = AcquireRequest {
            is_first: false,
            ..request(&member, AcquireMode::BatchOptimized, 500)
        };
        assert_eq!(queue.acquire(&behind_others), []);
        assert_eq!(queue.poll("a", 500), [(0..1, delivery_limit)]);
    }
}

#[test]
fn a_suspect_is_not_delivered_behind_other_records() {
    let mut queue = Queue::new(RULES, 2, 10);
    queue.poll("a", 10);
    for _ in 0..3 {
        queue.poll("b", 10);
        queue.ack("b", 10..20, Release);
    }
    queue.ack("a", 0..10, Release);
    assert_eq!(queue.poll("c", 500), [(0..10, 2)]);
    assert_eq!(queue.poll("c", 500), [(10..15, 4)]);
}

#[test]
fn gaps_of_compaction_and_aborted_batches_are_archived() {
    let mut queue = Queue::new(RULES, 6, 10);
    queue.log[4].is_aborted = true;
    queue.log.remove(2);
    queue.log.remove(0);
    assert_eq!(queue.poll("a", 500), [(10..20, 1), (30..40, 1), (50..60, 1)]);
    assert_eq!((queue.start(), queue.share.finished_records()), (10, 20));
    for first in [10, 30, 50] {
        queue.ack("a", first..first + 10, Accept);
    }
    assert_eq!(queue.stored_start, Offset(60));
}

#[test]
fn a_marker_is_delivered_neither_alone_nor_twice() {
    let mut queue = Queue::new(RULES, 4, 1);
    (queue.log[1].is_control, queue.log[3].is_control) = (true, true);
    assert_eq!(queue.poll("a", 3), [(0..3, 1)]);
    assert_eq!(queue.poll("a", 3), []);
    queue.ack("a", 0..3, Release);
    assert_eq!(queue.poll("a", 3), [(0..1, 2), (2..3, 2)]);
    queue.ack("a", 0..1, Accept);
    queue.ack("a", 2..3, Accept);
    assert_eq!(queue.stored_start, Offset(4));
}

#[test]
fn a_gap_that_is_wider_than_the_window_is_passed() {
    let mut queue = Queue::new(RULES, 100, 10);
    queue.log.drain(1..99);
    assert_eq!(queue.poll("a", 500), [(0..10, 1)]);
    queue.ack("a", 0..10, Accept);
    assert_eq!(queue.poll("a", 500), [(990..1_000, 1)]);
}

#[test]
fn returned_records_that_compaction_took_do_not_stop_the_start_offset() {
    let mut queue = Queue::new(RULES, 2, 10);
    queue.poll("a", 10);
    queue.ack("a", 0..10, Release);
    queue.log.remove(0);
    assert_eq!(queue.poll("a", 500), [(10..20, 1)]);
    assert_eq!(queue.start(), 10);
}

/// KAFKA-17351 and KAFKA-19859.
#[test]
fn the_log_start_archives_all_but_acquired_records() {
    let mut queue = Queue::new(RULES, 100, 1);
    queue.share.on_log_start(Offset(40));
    assert_eq!(queue.poll("a", 21), [(40..61, 1)]);
    queue.ack("a", 45..46, Release);
    queue.share.on_log_start(Offset(50));
    assert_eq!(queue.share.wanted(1), Some(Offset(61)..Offset(62)));
    queue.ack("a", 40..45, Accept);
    queue.ack("a", 46..61, Accept);
    assert_eq!(queue.stored_start, Offset(61));
}

#[test]
fn deleted_records_are_counted_once_and_take_no_room_in_the_window() {
    let mut queue = Queue::new(RULES, 100, 100);
    queue.poll("a", 100);
    assert_eq!(queue.share.on_log_start(Offset(9_050)), 8_950);
    for first in [9_050, 9_150, 9_250] {
        assert_eq!(queue.poll_exactly("b", 500), [(first..first + 100, 1)]);
        queue.ack("b", first..first + 100, Accept);
    }
    queue.ack("a", 0..100, Release);
    assert_eq!(queue.share.on_log_start(Offset(9_050)), 100);
    assert_eq!((queue.start(), queue.share.take_totals().deleted), (9_350, 9_050));
}

#[test]
fn single_acknowledgements_behind_a_stuck_record_take_one_range() {
    let mut queue = Queue::new(RULES, 1, 100);
    queue.poll_exactly("stuck", 1);
    for offset in 1..100 {
        assert_eq!(queue.poll_exactly("a", 1), [(offset..offset + 1, 1)]);
        queue.ack("a", offset..offset + 1, Accept);
    }
    assert_eq!(queue.share.window.ranges().len(), 2);
}
