//! Retries that later batches have overtaken at a change of leaders (PID-8).

use super::*;

/// Batches of one record, whose sequences equal their offsets. Each leader epoch has twenty.
fn under_leaders(count: i32) -> Vec<BatchHeader> {
    let header = |at| BatchHeader {
        leader_epoch: LeaderEpoch(at / 20),
        ..batch(PID, 0, at, 1, at.into())
    };
    (0..20 * count).map(header).collect()
}

/// The offsets with which the retries of these batches are answered.
fn recognised(states: &ProducerStates, log: &[BatchHeader]) -> Vec<i64> {
    let offset = |header| match states.check(header) {
        Ok(Admission::Duplicate { base_offset, .. }) => Some(base_offset.0),
        Ok(Admission::Append) => panic!("a retry would be appended"),
        Err(_) => None,
    };
    log.iter().filter_map(offset).collect()
}

#[test]
fn the_last_five_batches_of_three_earlier_leaders_are_recognised_after_any_number_of_later_ones() {
    let log = under_leaders(5);
    let expected: Vec<i64> = (20..100).filter(|offset| offset % 20 >= 15).collect();
    assert_eq!(recognised(&with(&log), &log), expected);
}

#[test]
fn a_leader_that_starts_from_a_snapshot_keeps_the_batches_that_it_pushes_out() {
    let (log, mut states) = (under_leaders(2), ProducerStates::new());
    states.load(decode_snapshot(&encode_snapshot(&with(&log[..20]))).unwrap(), NOW);
    log[20..].iter().for_each(|header| states.on_append(header, NOW));
    assert_eq!(recognised(&states, &log[..20]), [15, 16, 17, 18, 19]);
}

#[test]
fn overtaken_batches_are_forgotten_after_ten_minutes_or_when_the_log_loses_records() {
    let log = under_leaders(2);
    let (mut later, mut damaged) = (with(&log[..39]), with(&log));
    later.on_append(&log[39], TimestampMs(NOW.0 + 600_000));
    assert_eq!(recognised(&later, &log[..20]), []);
    damaged.forget_batches(&(Offset(0)..Offset(20)));
    assert_eq!(recognised(&damaged, &log[..20]), []);
}

#[test]
fn the_retry_of_an_overtaken_batch_does_not_wait_for_the_shed_producers_around_its_id() {
    let mut states = with(&[batch(PID - 1, 0, 0, 1, 0), batch(PID + 1, 0, 0, 1, 0)]);
    states.shed(0);
    under_leaders(2).iter().for_each(|header| states.on_append(header, NOW));
    let is_admitted = |sequence| {
        let producer = types::ProducerIdAndEpoch {
            id: ProducerId(PID),
            epoch: ProducerEpoch(0),
        };
        let retry = Arrival {
            producer,
            sequence,
            at: NOW,
        };
        Newcomers::default().admit(&states, retry, || true).is_ok()
    };
    assert!(is_admitted(17) && !is_admitted(14));
}

#[test]
fn a_new_batch_with_the_sequences_of_an_overtaken_one_is_no_duplicate() {
    // The sequences have begun again, or have wrapped.
    for offset in [40, (1 << 31) + 16] {
        let mut states = with(&under_leaders(2));
        states.on_append(&batch(PID, 0, 16, 1, offset), NOW);
        assert_eq!(states.check(&batch(PID, 0, 17, 1, 0)), Ok(Admission::Append));
        assert_eq!(states.check(&batch(PID, 0, 18, 1, 0)), out_of_order(18, 16));
    }
}
