//! Scripts for groups that keep the order of each key.

use types::{Offset, TimestampMs};

use super::keyed_queue::{KeyedQueue, ORDERED};
use super::queue::{Queue, RULES, request};
use crate::AckType::{Accept, Gap, Reject, Release, Renew};
use crate::{AckRefusal, AcquireMode, RecordState, SharePartition, ShareRules, WriteProgress};

const NOTHING: [i64; 0] = [];

#[test]
fn only_heads_and_records_without_a_key_are_delivered() {
    let mut keyed = KeyedQueue::new(ORDERED, "aab.--b");
    assert_eq!(keyed.poll("x", 3), [0, 2, 4]);
    assert_eq!(keyed.poll("y", 9), [5]);
    keyed.ack("x", 2, Accept);
    keyed.ack("x", 0, Reject);
    assert_eq!(keyed.poll("y", 9), [1, 6]);
}

#[test]
fn a_key_goes_on_only_when_the_end_of_its_head_is_stored() {
    let mut keyed = KeyedQueue::new(ORDERED, "abab");
    assert_eq!(keyed.poll("x", 9), [0, 1]);
    keyed.queue.try_ack("x", 1..2, &[Accept as i8]).unwrap();
    keyed.queue.share.begin_write().unwrap();
    keyed.queue.try_ack("x", 0..1, &[Accept as i8]).unwrap();
    assert_eq!((keyed.queue.start(), keyed.poll("x", 9)), (2, vec![]));
    keyed.queue.share.on_write_committed();
    assert_eq!(keyed.poll("x", 9), [3]);
    keyed.queue.share.begin_write().unwrap();
    keyed.queue.share.on_write_failed();
    assert_eq!(keyed.poll("x", 9), NOTHING);
    keyed.queue.write();
    assert_eq!(keyed.poll("x", 9), [2]);
}

#[test]
fn a_zombies_acknowledgement_is_refused_also_below_the_start_offset() {
    let mut keyed = KeyedQueue::new(ORDERED, "aa");
    assert_eq!(keyed.poll("zombie", 9), [0]);
    keyed.queue.pass(ORDERED.lock_ms);
    keyed.queue.write();
    assert_eq!(keyed.poll("y", 9), [0]);
    keyed.ack("y", 0, Accept);
    assert_eq!(
        keyed.queue.try_ack("zombie", 0..1, &[Accept as i8]),
        Err(AckRefusal::NotHeld(Offset(0)))
    );
}

#[test]
fn neither_a_gap_nor_the_delivery_limit_skips_a_record() {
    let mut keyed = KeyedQueue::new(ORDERED, "aa");
    for delivery in 1..20 {
        assert_eq!(keyed.poll("x", 9), [0]);
        keyed.ack("x", 0, Gap);
        if delivery >= ORDERED.delivery_limit {
            keyed.queue.pass(999);
            assert_eq!(keyed.poll("x", 9), NOTHING);
            keyed.queue.pass(1);
        }
    }
}

#[test]
fn a_waiting_dead_letter_holds_its_key_also_at_the_next_leader() {
    for is_read_first in [true, false] {
        let mut keyed = KeyedQueue::new(
            ShareRules {
                has_dead_letters: true,
                ..ORDERED
            },
            "aa",
        );
        for _ in 0..ORDERED.delivery_limit {
            assert_eq!(keyed.poll("x", 9), [0]);
            keyed.ack("x", 0, Release);
        }
        keyed.queue.reload();
        if is_read_first {
            assert_eq!(keyed.poll("x", 9), NOTHING);
        }
        let letter = keyed.queue.share.take_dead_letters().remove(0);
        assert_eq!(letter.delivery_count, ORDERED.delivery_limit);
        keyed.queue.share.on_dead_letters_committed(&letter.offsets);
        assert_eq!(keyed.poll("x", 9), NOTHING);
        keyed.queue.write();
        assert_eq!(keyed.poll("x", 9), [1]);
    }
}

#[test]
fn suspects_come_alone_and_take_turns_with_each_other_and_the_rest() {
    let mut keyed = KeyedQueue::new(ORDERED, "abcdcd");
    for _ in 0..3 {
        assert_eq!(keyed.poll("x", 2), [0, 1]);
        keyed.queue.ack("x", 0..2, Release);
    }
    for (offsets, kind) in [
        (0..1, Release),
        (2..4, Accept),
        (1..2, Release),
        (4..6, Accept),
        (0..1, Accept),
    ] {
        assert_eq!(keyed.poll("x", 9), Vec::from_iter(offsets.clone()));
        keyed.queue.ack("x", offsets, kind);
    }
    let (share, member) = (&mut keyed.queue.share, "x".into());
    let mut beside_others = request(&member, AcquireMode::RecordLimit, 9);
    beside_others.is_first = false;
    assert!(share.heads(&beside_others, 1).is_empty());
    let acquired = share.acquire_heads(&member, &[Offset(1)], TimestampMs(0));
    assert!(share.is_last_delivery(&acquired[0]));
}

#[test]
fn a_record_that_crashes_its_worker_stops_other_keys_for_one_lock_only() {
    let mut keyed = KeyedQueue::new(ORDERED, "abcbc");
    assert_eq!(keyed.poll("crashes", 9), [0, 1, 2]);
    keyed.queue.pass(ORDERED.lock_ms);
    keyed.queue.write();
    assert_eq!(keyed.poll("crashes again", 9), [0]);
    assert_eq!(keyed.poll("x", 9), [1]);
    let Queue { share, now, .. } = &mut keyed.queue;
    let acquired = share.acquire_heads(&"x".into(), &[Offset(2)], *now);
    assert!(share.is_last_delivery(&acquired[0]));
    keyed.queue.ack("x", 1..3, Accept);
    assert_eq!(keyed.poll("x", 9), [3, 4]);
}

#[test]
fn a_member_holds_at_most_its_share() {
    let mut keyed = KeyedQueue::new(ORDERED, "abc--aaaa");
    keyed.sessions = 3;
    assert_eq!(keyed.poll("x", 9), [0, 1]);
    assert_eq!(keyed.poll("x", 9), NOTHING);
    assert_eq!(keyed.poll("y", 9), [2, 3]);
    keyed.ack("x", 0, Accept);
    assert_eq!(keyed.poll("x", 9), [4]);
}

#[test]
fn a_hot_key_fills_the_window_and_stops_the_reading() {
    let mut keyed = KeyedQueue::new(ShareRules { window: 3, ..ORDERED }, "a..aab");
    assert_eq!(keyed.poll("x", 9), [0]);
    assert_eq!(
        (keyed.queue.share.unread(), keyed.queue.share.has_heads()),
        (None, false)
    );
    keyed.ack("x", 0, Accept);
    assert!(!keyed.queue.share.needs(&(Offset(0)..Offset(3))));
    assert_eq!(keyed.poll("x", 9), [3, 5]);
}

#[test]
fn a_key_goes_on_when_compaction_or_retention_removes_its_head() {
    let mut keyed = KeyedQueue::new(ORDERED, "abcabc");
    assert_eq!(keyed.poll("x", 1), [0]);
    assert_eq!(keyed.queue.share.on_log_start(Offset(2)), 1);
    keyed.keys.remove(&Offset(2));
    assert_eq!(keyed.poll("y", 9), NOTHING);
    keyed.queue.write();
    assert_eq!(
        keyed.poll("y", 9),
        [4, 5],
        "a deleted record that is held keeps its key"
    );
}

#[test]
fn nothing_is_taken_after_a_record_that_was_not_read() {
    let mut share = SharePartition::load(Offset::ZERO, &[], ORDERED);
    share.on_read(&(Offset(1)..Offset(2)), [(Offset(1), None)], TimestampMs(0));
    assert_eq!((share.unread(), share.has_heads()), (Some(Offset::ZERO), false));
}

#[test]
fn a_new_leader_delays_only_the_keys_with_older_records() {
    let ends: [fn(&mut Queue); 2] = [|queue| queue.pass(1), |queue| queue.share.end_handover()];
    for end in ends {
        let mut keyed = KeyedQueue::new(ORDERED, "aab");
        keyed.fail_over(Offset(1));
        assert!(!keyed.queue.share.is_at_rest());
        keyed.queue.pass(ORDERED.lock_ms - 1);
        assert_eq!(keyed.poll("y", 9), [2]);
        assert_eq!(keyed.queue.share.next_due(), Some(TimestampMs(ORDERED.lock_ms)));
        end(&mut keyed.queue);
        assert_eq!(keyed.poll("y", 9), [0]);
    }
}

#[test]
fn a_held_record_that_leaves_the_log_keeps_its_key_through_further_leaders() {
    for (is_compacted, is_read_first) in [(true, false), (false, false), (false, true)] {
        let mut keyed = KeyedQueue::new(ORDERED, "aa");
        assert_eq!(keyed.poll("x", 9), [0]);
        for _ in 0..2 {
            keyed.fail_over(Offset(1));
            if is_read_first && keyed.keys.contains_key(&Offset(0)) {
                assert_eq!(keyed.poll("y", 9), NOTHING);
            }
            keyed.keys.remove(&Offset(0));
            keyed.queue.share.on_log_start(Offset((!is_compacted).into()));
            assert_eq!(keyed.poll("y", 9), NOTHING);
            keyed.queue.write();
            assert_eq!((keyed.poll("y", 9), keyed.queue.start()), (vec![], 0));
        }
        assert_eq!(keyed.queue.share.unread(), None);
        keyed.queue.pass(ORDERED.lock_ms);
        keyed.queue.share.on_log_start(Offset((!is_compacted).into()));
        let before_write = keyed.poll("y", 9);
        keyed.queue.write();
        assert_eq!([before_write, keyed.poll("y", 9)].concat(), [1]);
    }
}

#[test]
fn a_shorter_lock_shortens_no_running_one() {
    let events: [fn(&mut KeyedQueue); 3] = [
        |keyed| keyed.queue.share.on_connection_lost("x", TimestampMs(0)),
        |keyed| keyed.ack("x", 0, Renew),
        |keyed| keyed.fail_over(Offset(1)),
    ];
    for event in events {
        let mut keyed = KeyedQueue::new(ORDERED, "a");
        assert_eq!(keyed.poll("x", 9), [0]);
        keyed.queue.share.set_rules(ShareRules { lock_ms: 1, ..ORDERED });
        event(&mut keyed);
        assert_eq!(keyed.queue.share.next_due(), Some(TimestampMs(ORDERED.lock_ms)));
    }
}

#[test]
fn a_longer_lock_is_stored_before_it_is_granted() {
    let (mut keyed, lock_ms) = (KeyedQueue::new(ORDERED, "ab"), 2 * ORDERED.lock_ms);
    assert_eq!(keyed.poll("x", 1), [0]);
    keyed.queue.share.set_rules(ShareRules { lock_ms, ..ORDERED });
    keyed.queue.share.begin_write().unwrap();
    keyed.queue.share.on_write_failed();
    assert_eq!(keyed.poll("y", 9), NOTHING);
    let renewed = keyed.queue.try_ack("x", 0..1, &[Renew as i8]);
    assert_eq!(renewed, Ok(Some(WriteProgress::Next)));
    keyed.queue.write();
    assert_eq!(
        (keyed.poll("y", 9), keyed.queue.share.longest_lock_ms()),
        (vec![1], lock_ms)
    );
}

#[test]
fn a_broken_connection_keeps_its_locks_for_at_most_a_handover() {
    for (handover_ms, due) in [(0, None), (500, Some(500)), (90_000, Some(ORDERED.lock_ms))] {
        let handover_ms = Some(handover_ms);
        let mut keyed = KeyedQueue::new(ShareRules { handover_ms, ..ORDERED }, "a");
        assert_eq!(keyed.poll("x", 9), [0]);
        keyed.queue.share.on_connection_lost("x", TimestampMs(0));
        assert_eq!(keyed.queue.share.next_due(), due.map(TimestampMs));
    }
}

#[test]
fn the_stored_state_serves_with_and_without_the_order() {
    let mut keyed = KeyedQueue::new(ORDERED, "aaabb");
    keyed.queue = Queue::new(RULES, 1, 5);
    assert_eq!(keyed.queue.poll("x", 9), [(0..5, 1)]);
    keyed.ack("x", 1, Accept);
    keyed.queue.share.set_rules(ORDERED);
    assert!(!keyed.queue.share.is_ordered());
    keyed.queue.share.rules = ORDERED;
    keyed.queue.reload();
    assert_eq!(keyed.poll("x", 9), [0, 3]);
    keyed.ack("x", 3, Accept);
    keyed.queue.share.rules = RULES;
    keyed.queue.reload();
    assert_eq!(keyed.queue.poll("x", 9), [(0..1, 1), (2..3, 1), (4..5, 1)]);
}

#[test]
fn records_pass_a_stuck_one_and_leave_one_range_that_is_not_read_again() {
    let rules = ShareRules { window: 10, ..ORDERED };
    let mut keyed = KeyedQueue::new(rules, &format!("z{}", "ab.c-".repeat(100)));
    assert_eq!(keyed.poll("stuck", 1), [0]);
    for kind in [Release, Accept, Reject].repeat(200) {
        let offset = keyed.poll("x", 1)[0];
        keyed.ack("x", offset, kind);
        assert!(keyed.queue.share.window.ranges().len() <= 20 && keyed.queue.share.order.records.len() <= 10);
    }
    keyed.queue.reload();
    let share = &mut keyed.queue.share;
    share.on_read(&(Offset(0)..Offset(1)), [(Offset(0), Some(0))], TimestampMs(0));
    assert_eq!((share.window.ranges().len(), share.unread()), (2, Some(keyed.end)));
}

#[test]
fn the_description_names_the_records_for_which_others_wait() {
    let mut keyed = KeyedQueue::new(ORDERED, "ab-caac");
    assert_eq!(keyed.poll("x", 2), [0, 1]);
    let window = keyed.queue.share.describe(TimestampMs(700));
    let order = window.order.unwrap();
    let blockers = order
        .blockers
        .iter()
        .map(|it| (it.record.last.0, it.record.state, it.waiting, it.waited_ms));
    assert_eq!(
        Vec::from_iter(blockers),
        [(0, RecordState::Acquired, 2, 700), (3, RecordState::Available, 1, 700)]
    );
    assert_eq!((order.unfinished, window.ranges[1].last), (7, Offset(6)));
}

#[test]
fn a_partition_is_blocked_only_if_failing_keys_take_half_of_a_full_window() {
    for (log, blocked) in [("ababab", 6), ("a-accc", 3), ("abcccc", 0), ("ababa", 0)] {
        let mut keyed = KeyedQueue::new(ShareRules { window: 6, ..ORDERED }, log);
        for _ in 0..3 {
            assert_eq!(keyed.queue.share.blocked_records(), 0, "{log}");
            assert_eq!(keyed.poll("x", 2), [0, 1]);
            keyed.queue.ack("x", 0..2, Release);
        }
        assert_eq!(keyed.queue.share.blocked_records(), blocked, "{log}");
    }
}
