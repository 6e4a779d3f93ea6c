//! One true history, and its falsifications.

use super::RestoreEvent::{Acked, Committed, Committing, InSync, OffsetsCommitted, Restored, Sent, Stalled, Wiped};
use super::*;
use crate::Property::{self, Ack1, Ack2, Ack3, Ack4, Grp1, Grp2, Live1, Txn1, Txn2, Vis2};

/// The logs of partitions 0, 1 and 2. Record `10 * p + n` was written at offset `n` of partition `p`.
type Logs<'a> = [&'a [u64]; 3];
/// The offset of the members' group in partition 0, and that of the transactions' group in partition 1.
type Offsets = [i64; 2];

const AT_POINT: Logs<'_> = [&[0, 1], &[10], &[20]];
const AT_KILL: Logs<'_> = [&[0, 1, 2, 3, 4, 5], &[10, 14], &[20, 24]];

fn add(ledger: &mut RestoreLedger, ms: i64, events: impl IntoIterator<Item = RestoreEvent>) {
    for event in events {
        let stored = serde_json::to_string(&RestoreEntry { ms, event }).unwrap();
        ledger.record(&serde_json::from_str(&stored).unwrap());
    }
}

fn sent(serial: u64, transaction: Option<u64>) -> RestoreEvent {
    Sent {
        serial,
        producer: 0,
        partition: (serial / 10) as u32,
        transaction,
    }
}

fn written(serials: [u64; 2], transaction: Option<u64>) -> Vec<RestoreEvent> {
    serials
        .map(|serial| [sent(serial, transaction), Acked(serial, serial as i64 % 10)])
        .concat()
}

/// The point is at time 100. Transaction 2 is aborted, 4 is open, and records 4 and 5 have no answer.
fn wiped() -> RestoreLedger {
    let mut ledger = RestoreLedger::default();
    add(&mut ledger, 99, written([0, 1], None));
    add(&mut ledger, 99, [OffsetsCommitted(0, [(0, 2)].into())]);
    add(&mut ledger, 99, written([10, 20], Some(1)));
    add(&mut ledger, 99, [Committing(1, 1, [(1, 1)].into()), Committed(1)]);
    add(&mut ledger, 99, written([12, 22], Some(2)));
    add(&mut ledger, 99, written([14, 24], Some(3)));
    add(&mut ledger, 100, [Committing(3, 1, [(1, 5)].into()), Committed(3)]);
    add(&mut ledger, 100, written([2, 3], None));
    add(
        &mut ledger,
        100,
        [OffsetsCommitted(0, [(0, 4)].into()), sent(4, None), sent(5, None)],
    );
    add(&mut ledger, 100, written([16, 26], Some(4)));
    add(
        &mut ledger,
        140,
        [Wiped {
            killed_ms: 130,
            point_ms: 100,
        }],
    );
    add(&mut ledger, 190, [InSync]);
    ledger
}

fn restored(logs: Logs<'_>, [member, writer]: Offsets, change: impl FnOnce(&mut RestoredLog)) -> RestoreEvent {
    let mut logs = logs.map(|log| Vec::from_iter(log.iter().map(|serial| (*serial as i64 % 10, Some(*serial)))));
    change(&mut logs[0]);
    let group = |partition, offset| GroupOffsets::from_iter((offset >= 0).then_some((partition, offset)));
    Restored {
        logs: logs.into(),
        groups: vec![group(0, member), group(1, writer)],
    }
}

fn broken(events: impl IntoIterator<Item = RestoreEvent>) -> Vec<Property> {
    let mut ledger = wiped();
    add(&mut ledger, 200, events);
    Property::ALL
        .into_iter()
        .filter(|property| ledger.violations().count(*property) > 0)
        .collect()
}

fn broken_by(logs: Logs<'_>, offsets: Offsets) -> Vec<Property> {
    broken([restored(logs, offsets, |_| ())])
}

#[test]
fn a_restore_may_lose_only_what_came_after_its_point() {
    assert_eq!(broken_by(AT_POINT, [2, 1]), []);
    assert_eq!(broken_by(AT_KILL, [4, 5]), []);
    assert_eq!(broken_by([&[1], &[10], &[20]], [2, 1]), [Ack1]);
    assert_eq!(broken_by([&[0], &[10], &[20]], [2, 1]), [Ack1, Grp2]);
    assert_eq!(broken_by([&[0, 1, 3], &[10], &[20]], [2, 1]), [Ack1]);
    assert_eq!(broken_by([&[], &[], &[]], [-1, -1]), [Ack1, Grp1, Txn1]);
    assert_eq!(broken([Stalled("no leader".to_owned())]), [Live1]);
}

#[test]
fn the_figures_have_the_age_of_the_point_and_the_loss_after_it() {
    let mut ledger = wiped();
    add(&mut ledger, 200, [restored(AT_POINT, [2, 1], |_| ())]);
    let expected = Restore {
        point_age_ms: 30,
        in_sync_after_ms: 50,
        records: 4,
        transactions: 1,
        lost_after_point: 2,
    };
    assert_eq!(ledger.restores(), [expected]);
}

#[test]
fn repeated_moved_reordered_and_foreign_records_are_found() {
    let with =
        |more: &[(i64, Option<u64>)]| broken([restored([&[0, 1, 2, 3], &[10], &[20]], [2, 1], |log| log.extend(more))]);
    assert_eq!(with(&[(4, Some(3))]), [Ack1]);
    assert_eq!(with(&[(4, Some(5)), (5, Some(4))]), [Ack3]);
    for foreign in [None, Some(99), Some(14)] {
        assert_eq!(with(&[(4, foreign)]), [Ack4]);
    }
    assert_eq!(
        broken([restored([&[0, 1, 2, 3], &[10], &[20]], [2, 1], |log| log[3].0 = 4)]),
        [Ack2]
    );
}

#[test]
fn a_transaction_is_whole_with_its_offsets_or_absent() {
    assert_eq!(broken_by([&[0, 1], &[10], &[20, 24]], [2, 1]), [Txn1]);
    assert_eq!(broken_by([&[0, 1], &[], &[]], [2, -1]), [Txn1]);
    assert_eq!(broken_by(AT_KILL, [2, 1]), [Txn1]);
    assert_eq!(broken_by(AT_POINT, [2, 5]), [Grp2, Txn1]);
    assert_eq!(broken_by([&[0, 1], &[10, 12], &[20, 22]], [2, 1]), [Txn2]);
    assert_eq!(broken_by([&[0, 1], &[10, 16], &[20]], [2, 1]), [Txn2]);
}

#[test]
fn a_surviving_producer_must_not_commit_lost_records() {
    let (asked, content) = (Committing(4, 2, [].into()), restored(AT_POINT, [2, 1], |_| ()));
    assert_eq!(broken([asked.clone(), content.clone()]), []);
    assert_eq!(broken([asked, Committed(4), content]), [Txn1]);
}

#[test]
fn a_group_is_neither_ahead_of_the_records_nor_behind_the_point() {
    assert_eq!(broken_by(AT_POINT, [3, 1]), [Grp2]);
    assert_eq!(broken_by(AT_POINT, [1, 1]), [Grp1]);
    assert_eq!(broken_by(AT_POINT, [-1, 1]), [Grp1]);
}

#[test]
fn a_second_restore_neither_undoes_the_first_nor_brings_back_its_losses() {
    let (early, late) = (restored(AT_POINT, [2, 1], |_| ()), restored(AT_KILL, [4, 5], |_| ()));
    let twice = |first: &RestoreEvent, second: &RestoreEvent| {
        broken([
            first.clone(),
            Wiped {
                killed_ms: 400,
                point_ms: 300,
            },
            second.clone(),
        ])
    };
    assert_eq!(twice(&early, &early), []);
    assert_eq!(twice(&late, &late), []);
    assert_eq!(twice(&late, &early), [Vis2, Grp1, Txn1]);
    assert_eq!(twice(&early, &late), [Ack4, Txn1]);
}
