//! Tests when the journal's files are checkpointed, reused and removed.

use types::{PartitionIndex, TopicId, Uuid};

use super::*;

const FILE_BYTES: u64 = 2;

fn ledger() -> Ledger {
    let limits = Limits {
        file_bytes: FILE_BYTES,
        files: 4,
        bypass_bytes: 1,
    };
    Ledger::new(limits, Head::default(), FileNumber(0))
}

fn log(index: i32) -> TopicIdPartition {
    TopicIdPartition {
        topic_id: TopicId(Uuid::from_u128(1)),
        partition: PartitionIndex(index),
    }
}

/// Writes a group with one record of a log.
fn write(ledger: &mut Ledger, index: i32, offset: i64, bytes: u64) -> Option<Place> {
    let place = ledger.place(bytes)?;
    let held = Held {
        offsets: Offset(offset)..Offset(offset + 1),
        is_promised: true,
    };
    ledger.hold(log(index), held);
    Some(place)
}

fn free(ledger: &mut Ledger) -> Vec<(FileNumber, Fate)> {
    let count = ledger.unneeded();
    let first = ledger.head_without(count).first;
    ledger.free(count, first)
}

#[test]
fn a_full_journal_takes_groups_again_when_its_oldest_file_is_checkpointed() {
    let mut ledger = ledger();
    let places = [0, 1, 2, 3].map(|index| write(&mut ledger, index, 0, FILE_BYTES).unwrap());
    assert_eq!(ledger.place(1), None);
    assert_eq!(ledger.begin_round(), [0, 1, 2].map(log).into());
    ledger.on_synced(log(1), Offset(1));
    ledger.on_synced(log(0), Offset(0));
    assert_eq!(ledger.unneeded(), 0);
    ledger.on_synced(log(0), Offset(1));
    assert_eq!(ledger.head_without(ledger.unneeded()).first, places[2].sequence);
    assert_eq!(free(&mut ledger), []);
    assert_eq!(write(&mut ledger, 0, 1, 1).unwrap().file, places[1].file);
}

#[test]
fn a_checkpointed_entry_needs_a_fence_until_its_file_is_free() {
    let mut ledger = ledger();
    let old = write(&mut ledger, 0, 0, 1).unwrap();
    ledger.on_synced(log(0), Offset(1));
    assert!(ledger.held(log(0)).is_none() && ledger.fence(log(0)));
    assert!(!ledger.fence(log(0)) && !ledger.fence(log(1)));
    let new = write(&mut ledger, 0, 0, 1).unwrap();
    let head = ledger.head_without(0);
    assert!(head.is_fenced(log(0), old.sequence) && !head.is_fenced(log(0), new.sequence));
    let mut restarted = Ledger::new(ledger.limits, head.clone(), FileNumber(1));
    assert!(!head.is_fenced(log(0), restarted.place(1).unwrap().sequence));
}

#[test]
fn an_idle_journal_and_an_erased_one_lose_all_their_files() {
    for (is_erased, rounds) in [(false, ROUNDS_MAX + 1), (true, 1)] {
        let (mut ledger, mut removed) = (ledger(), Vec::new());
        write(&mut ledger, 0, 0, FILE_BYTES).unwrap();
        write(&mut ledger, 1, 0, 1).unwrap();
        let erasure = is_erased.then(|| ledger.erase());
        assert!(erasure.is_none_or(|it| !ledger.has_erased(it)));
        for _ in 0..rounds {
            for log in ledger.begin_round().into_iter().chain([log(0)]) {
                ledger.on_synced(log, Offset(1));
            }
            removed.extend(free(&mut ledger));
        }
        assert!(ledger.is_empty() && ledger.free.is_empty() && removed.len() == 2);
        assert!(erasure.is_none_or(|it| ledger.has_erased(it)));
    }
}

#[test]
fn a_busy_journal_does_not_reuse_a_file_for_ever() {
    let (mut ledger, mut removed) = (ledger(), Vec::new());
    for _ in 0..2 * ROUNDS_MAX {
        write(&mut ledger, 0, 0, FILE_BYTES).unwrap();
        ledger.begin_round();
        ledger.on_synced(log(0), Offset(1));
        removed.extend(free(&mut ledger));
    }
    assert!(removed.contains(&(FileNumber(0), Fate::Removed)));
    assert!(removed.len() <= 4, "most groups go to a reused file");
}

#[test]
fn a_group_that_had_no_space_leaves_no_hole_and_looks_like_no_damage() {
    let mut ledger = ledger();
    let failed = write(&mut ledger, 0, 0, 1).unwrap();
    ledger.on_unwritten(failed);
    let next = write(&mut ledger, 1, 0, 1).unwrap();
    assert_eq!((next.position, next.sequence.predecessor()), (failed.position, None));
    assert!(next.sequence > failed.sequence && ledger.fence(log(0)));
}
