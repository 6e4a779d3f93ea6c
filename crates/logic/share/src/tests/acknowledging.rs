//! What acknowledgements, locks and sessions do to records.

use std::time::Duration;

use types::{Offset, TimestampMs};

use super::queue::{Queue, RULES};
use crate::AckType::{Accept, Gap, Reject, Release, Renew};
use crate::{AckBatch, AckRefusal, RecordState, ShareRules, Totals, check_batches};

#[test]
fn malformed_batches_are_refused() {
    let batch = |first, last, types| AckBatch {
        first: Offset(first),
        last: Offset(last),
        types,
    };
    for (batches, refusal) in [
        (vec![batch(5, 4, &[1][..])], AckRefusal::OutOfOrder),
        (vec![batch(i64::MIN, i64::MAX, &[1])], AckRefusal::OutOfOrder),
        (vec![batch(0, 4, &[1]), batch(4, 5, &[1])], AckRefusal::OutOfOrder),
        (vec![batch(0, 0, &[])], AckRefusal::WrongNumberOfTypes),
        (vec![batch(0, i64::MAX, &[1, 1])], AckRefusal::WrongNumberOfTypes),
        (vec![batch(0, 1, &[1, 5])], AckRefusal::InvalidType(5)),
        (vec![batch(0, 1, &[4])], AckRefusal::InvalidType(4)),
    ] {
        assert_eq!(check_batches(&batches, false), Err(refusal));
    }
    assert_eq!(check_batches(&[batch(0, 1, &[4]), batch(2, 3, &[0, 3])], true), Ok(()));
}

#[test]
fn each_offset_may_have_its_own_type() {
    let mut queue = Queue::new(RULES, 1, 6);
    queue.poll("a", 6);
    let types = [Accept, Gap, Release, Release, Reject, Renew].map(|kind| kind as i8);
    queue.try_ack("a", 0..6, &types).unwrap();
    queue.write();
    let ranges = queue.share.describe(queue.now).ranges;
    let states: Vec<_> = ranges.iter().map(|range| (range.first.0, range.state)).collect();
    use RecordState::{Acquired, Archived, Available};
    assert_eq!(states, [(2, Available), (4, Archived), (5, Acquired)]);
    let totals = Totals {
        acquired: 6,
        accepted: 1,
        released: 2,
        rejected: 1,
        renewed: 1,
        ..Totals::default()
    };
    assert_eq!(queue.share.take_totals(), totals);
}

#[test]
fn acknowledgements_are_all_refused_if_one_is() {
    let mut queue = Queue::new(RULES, 3, 10);
    assert_eq!(queue.try_ack("a", 0..1, &[1]), Err(AckRefusal::NotHeld(Offset(0))));
    queue.poll("a", 10);
    queue.poll("b", 10);
    let before = queue.share.clone();
    assert_eq!(queue.try_ack("a", 5..15, &[1]), Err(AckRefusal::NotHeld(Offset(10))));
    assert_eq!(
        queue.try_ack("b", 15..21, &[1]),
        Err(AckRefusal::BeyondWindow(Offset(20)))
    );
    assert_eq!(queue.share, before);
}

#[test]
fn offsets_below_the_start_offset_are_ignored() {
    let mut queue = Queue::new(RULES, 1, 10);
    queue.poll("a", 10);
    queue.ack("a", 0..5, Accept);
    assert_eq!(queue.try_ack("b", 0..5, &[Release as i8]), Ok(None));
    queue.ack("a", 0..10, Accept);
    assert_eq!(queue.start(), 10);
}

#[test]
fn a_lock_that_runs_out_fences_its_member() {
    let mut queue = Queue::new(RULES, 1, 10);
    queue.poll("a", 10);
    assert_eq!(queue.share.next_due(), Some(TimestampMs(30_000)));
    queue.pass(29_999);
    assert_eq!(queue.share.acquired_records(), 10);
    queue.pass(1);
    queue.write();
    assert_eq!(queue.poll("b", 10), [(0..10, 2)]);
    assert_eq!(queue.try_ack("a", 0..10, &[1]), Err(AckRefusal::NotHeld(Offset(0))));
}

#[test]
fn a_renewal_starts_the_full_lock_anew_without_a_write() {
    let mut queue = Queue::new(RULES, 1, 10);
    queue.poll("a", 10);
    queue.pass(20_000);
    assert_eq!(queue.try_ack("a", 0..4, &[Renew as i8]), Ok(None));
    assert!(!queue.share.wants_write());
    queue.pass(10_000);
    let held = &queue.share.describe(queue.now).ranges[0];
    assert_eq!((held.last, held.member.as_deref()), (Offset(3), Some("a")));
    assert_eq!(held.time_left, Some(Duration::from_secs(20)));
    queue.share.set_rules(ShareRules {
        may_renew: false,
        ..RULES
    });
    assert_eq!(
        queue.try_ack("a", 0..4, &[Renew as i8]),
        Err(AckRefusal::RenewalDisabled)
    );
}

/// KAFKA-19972.
#[test]
fn a_member_that_crashes_on_a_record_gets_it_only_up_to_the_limit() {
    let mut queue = Queue::new(RULES, 1, 1);
    for delivery in 1..=5 {
        assert_eq!(queue.poll("a", 10), [(0..1, delivery)]);
        queue.share.on_session_end("a", queue.now);
        queue.write();
        queue.reload();
    }
    assert_eq!(queue.poll("a", 10), []);
    assert_eq!(queue.stored_start, Offset(1));
}

#[test]
fn a_returned_record_waits_longer_each_time_up_to_the_cap() {
    let rules = ShareRules {
        retry_delay_ms: 1_000,
        retry_delay_max_ms: 2_500,
        ..RULES
    };
    let mut queue = Queue::new(rules, 1, 1);
    for (delivery, delay) in [(1, 1_000), (2, 2_000), (3, 2_500)] {
        assert_eq!(queue.poll("a", 1), [(0..1, delivery)]);
        queue.ack("a", 0..1, Release);
        assert!(!queue.share.is_at_rest());
        queue.pass(delay - 1);
        assert_eq!(queue.poll("a", 1), []);
        queue.pass(1);
    }
}

#[test]
fn a_limit_that_is_not_set_drops_no_record_and_a_failing_one_is_slowed_and_reported() {
    let rules = ShareRules {
        is_limit_set: false,
        ..RULES
    };
    let mut queue = Queue::new(rules, 1, 1);
    for delivery in 1..=40 {
        assert_eq!(queue.poll("a", 500), [(0..1, delivery)]);
        queue.ack("a", 0..1, Release);
        let wait_ms = i64::from(delivery - 4).clamp(0, 30) * 1_000;
        assert_eq!(queue.share.blocked_records(), i64::from(wait_ms > 0));
        assert_eq!(
            queue.share.next_due(),
            (wait_ms > 0).then(|| queue.now.plus_ms(wait_ms))
        );
        queue.now = queue.now.plus_ms(wait_ms);
        queue.share.on_tick(queue.now);
    }
    queue.share.set_rules(ShareRules {
        has_dead_letters: true,
        ..rules
    });
    assert_eq!(queue.poll("a", 500), [(0..1, 41)]);
    queue.ack("a", 0..1, Release);
    assert_eq!(
        (queue.share.take_dead_letters().len(), queue.share.blocked_records()),
        (1, 0)
    );
}
