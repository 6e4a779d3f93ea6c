//! Writes, failed writes, reloads and dead letters.

use types::{Offset, TimestampMs};

use super::queue::{Queue, RULES};
use crate::AckType::{Accept, Gap, Reject, Release};
use crate::{
    DeadLetter, DeadLetterCause, RecordState, SharePartition, ShareRules, StateBatch, StoredState, WriteProgress,
};

const WITH_LETTERS: ShareRules = ShareRules {
    has_dead_letters: true,
    delivery_limit: 2,
    ..RULES
};

#[test]
fn changes_during_a_write_are_merged_into_the_next() {
    let mut queue = Queue::new(RULES, 1, 10);
    queue.poll("a", 10);
    assert_eq!(queue.try_ack("a", 0..2, &[1]), Ok(Some(WriteProgress::Next)));
    assert_eq!(queue.share.begin_write().unwrap().batches, []);
    assert_eq!(queue.try_ack("a", 0..2, &[1]), Ok(Some(WriteProgress::InFlight)));
    for offset in [2, 5, 6] {
        assert_eq!(
            queue.try_ack("a", offset..offset + 1, &[1]),
            Ok(Some(WriteProgress::Next))
        );
    }
    assert_eq!(queue.share.begin_write(), None);
    queue.share.on_write_committed();
    let merged = StoredState {
        start_offset: Offset(3),
        delivery_complete_count: 2,
        batches: vec![StateBatch {
            first: Offset(5),
            last: Offset(6),
            state: RecordState::Acknowledged,
            delivery_count: 1,
            retry_at: None,
        }],
    };
    assert_eq!(queue.share.begin_write(), Some(merged));
}

/// KAFKA-18494, KAFKA-19632 and KAFKA-19954.
#[test]
fn holes_come_once_each_after_a_reload() {
    let mut queue = Queue::new(RULES, 1, 10);
    queue.poll("a", 10);
    queue.ack("a", 4..7, Accept);
    queue.reload();
    assert!(queue.try_ack("a", 0..1, &[Accept as i8]).is_err());
    for offsets in [0..2, 2..4, 7..9, 9..10] {
        assert_eq!(queue.poll_exactly("b", 2), [(offsets.clone(), 1)]);
        queue.ack("b", offsets, Accept);
    }
    assert_eq!((queue.poll("b", 10), queue.stored_start), (vec![], Offset(10)));
}

/// KAFKA-19476.
#[test]
fn a_record_ends_at_its_limit_although_writes_fail() {
    let mut queue = Queue::new(RULES, 1, 1);
    for delivery in 1..=5 {
        assert_eq!(queue.poll("a", 1), [(0..1, delivery)]);
        queue.try_ack("a", 0..1, &[Release as i8]).unwrap();
        assert!(queue.share.begin_write().is_some());
        queue.pass(RULES.lock_ms);
        queue.share.on_write_failed();
        assert_eq!(queue.poll("a", 1), []);
        queue.write();
    }
    assert_eq!(queue.stored_start, Offset(1));
}

#[test]
fn a_failed_write_is_repeated_whole_so_that_its_late_copy_changes_nothing() {
    let mut queue = Queue::new(RULES, 1, 10);
    queue.poll("a", 10);
    queue.try_ack("a", 0..4, &[1, 2, 1, 2]).unwrap();
    let late = queue.share.begin_write().unwrap();
    queue.share.on_write_failed();
    queue.write();
    assert_eq!(queue.poll("b", 10), [(1..2, 2), (3..4, 2)]);
    queue.ack("b", 1..2, Accept);
    queue.ack("b", 3..4, Release);
    queue.store(&late);
    queue.reload();
    assert_eq!(queue.poll("c", 10), [(3..4, 3), (4..10, 1)]);
}

#[test]
fn the_start_offset_waits_for_the_dead_letter_also_after_a_reload() {
    let mut queue = Queue::new(WITH_LETTERS, 1, 3);
    queue.poll("a", 3);
    queue
        .try_ack("a", 0..3, &[Reject as i8, Gap as i8, Accept as i8])
        .unwrap();
    assert_eq!(queue.share.take_dead_letters(), []);
    queue.write();
    let letter = DeadLetter {
        offsets: Offset(0)..Offset(1),
        delivery_count: 1,
        cause: DeadLetterCause::Rejected,
    };
    for _ in 0..2 {
        queue.reload();
        assert_eq!(queue.share.take_dead_letters(), std::slice::from_ref(&letter));
        assert_eq!(queue.share.take_dead_letters(), []);
        queue.share.on_log_start(Offset(3));
        assert_eq!((queue.poll("a", 3), queue.start()), (vec![], 0));
    }
    queue.share.on_dead_letters_committed(&letter.offsets);
    queue.write();
    assert_eq!(queue.stored_start, Offset(3));
    assert!(queue.share.is_at_rest());
}

#[test]
fn a_record_at_its_limit_becomes_a_dead_letter() {
    let mut queue = Queue::new(WITH_LETTERS, 1, 1);
    for _ in 0..2 {
        queue.poll("a", 1);
        queue.pass(RULES.lock_ms);
        queue.write();
    }
    let letters = queue.share.take_dead_letters();
    let causes: Vec<_> = letters.iter().map(|one| (one.cause, one.delivery_count)).collect();
    assert_eq!(causes, [(DeadLetterCause::DeliveryLimit, 2)]);
    let totals = queue.share.take_totals();
    assert_eq!((totals.expired, totals.over_limit), (2, 1));
}

#[test]
fn a_new_leader_continues_a_retry_delay_and_never_exceeds_it() {
    let rules = ShareRules {
        retry_delay_ms: 40_000,
        ..RULES
    };
    let mut queue = Queue::new(rules, 1, 1);
    queue.poll("a", 1);
    queue.try_ack("a", 0..1, &[Release as i8]).unwrap();
    let stored = queue.share.begin_write().unwrap().batches[0];
    let due_after_load = |batch, now| {
        let mut share = SharePartition::load(Offset::ZERO, &[batch], rules);
        share.resume_delays(TimestampMs(now));
        share.next_due().map(|due| due.0)
    };
    assert_eq!(due_after_load(stored, 30_000), Some(40_000));
    assert_eq!(due_after_load(stored, 40_000), None);
    assert_eq!(
        due_after_load(stored, -500_000),
        Some(-460_000),
        "the earlier leader's clock was ahead"
    );
    let without_end = StateBatch {
        retry_at: None,
        ..stored
    };
    assert_eq!(due_after_load(without_end, 30_000), Some(70_000));
}
