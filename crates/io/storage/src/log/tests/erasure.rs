//! ERASED-1 and ERASED-2, and what an erasure leaves as it was.

use std::path::Path;
use std::sync::Arc;

use partition::erasure::{ErasedKeys, Eraser};
use records::{Batch, Decoders};
use types::{LeaderEpoch, LogPosition, Offset};

use super::cleaning_fixture::{append, count};
use super::fixture::{DIRECTORY, NOW, open, read_all, small_segments, unclean};
use super::healing::{flip, heal};
use super::transactions::{consume, mixed, write};
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, Log};

const KEY: u8 = 1;

#[derive(Debug)]
struct OneKey(LogPosition);

impl ErasedKeys for OneKey {
    fn covers(&self, key: &[u8], at: LogPosition, _: bool) -> bool {
        key == [KEY] && at < self.0
    }
}

fn eraser(log: &Log) -> Eraser {
    let end = LogPosition {
        epoch: LeaderEpoch(1),
        offset: log.log_end_offset(),
    };
    Eraser {
        keys: Arc::new(OneKey(end)),
        id: 7,
        end,
        decoders: Decoders::UNLIMITED,
    }
}

fn erase(log: &mut Log, eraser: &Eraser) {
    assert_eq!(log.erase_unshared(eraser, Offset(0), u64::MAX, NOW).unwrap().1, None);
    assert!(log.has_erased(eraser.id, eraser.end));
}

/// 60 batches of two records. The first and the last ten have the key.
fn filled(disk: &MemoryFileSystem) -> Log {
    let mut log = open(disk, &small_segments(), unclean(Offset(0)));
    for at in 0..60 {
        let key = if (10..50).contains(&at) { 2 } else { KEY };
        append(
            &mut log,
            1,
            &[(key, Some(at)), (if at < 59 { 3 } else { KEY }, Some(at))],
        )
        .unwrap();
    }
    log.flush_now().unwrap();
    log
}

fn offsets_of_key(log: &Log) -> Vec<i64> {
    let batches = read_all(log, Offset(0), 500).into_iter();
    let records = batches.flat_map(|bytes| Batch::parse(&bytes).unwrap().records().unwrap().map(Result::unwrap));
    Vec::from_iter(
        records
            .filter(|it| it.key.as_deref() == Some(&[KEY][..]))
            .map(|it| it.offset.0),
    )
}

#[test]
fn only_segments_with_a_match_are_rewritten_and_later_records_stay() {
    let disk = MemoryFileSystem::new();
    let mut log = filled(&disk);
    let eraser = eraser(&log);
    append(&mut log, 1, &[(KEY, Some(0))]).unwrap();
    let middle = log.segments().find(|it| it.base_offset >= Offset(20)).unwrap();
    let path = Path::new(DIRECTORY).join(format!("{:020}.log", middle.base_offset.0));
    let before = disk.file_stat(&path).unwrap();
    erase(&mut log, &eraser);
    let after = disk.file_stat(&path).unwrap();
    assert_eq!((after.version, after.created_ns), (before.version, before.created_ns));
    assert_eq!(offsets_of_key(&log), [120]);
    let left = read_all(&log, Offset(0), 500);
    assert_eq!((left.len(), count(&left)), (61, 121 - 21));
    assert_eq!(log.removal_horizon(), Offset::ZERO);

    drop(log);
    let log = open(&disk, &small_segments(), unclean(Offset(0)));
    assert!(log.has_erased(eraser.id, eraser.end) && !log.needs_healing());
    assert_eq!(read_all(&log, Offset(0), 500), left);
}

#[test]
fn a_power_cut_never_leaves_the_mark_beside_a_record() {
    for seed in 0..30 {
        let disk = MemoryFileSystem::new();
        let mut log = filled(&disk);
        let (eraser, recovery_point) = (eraser(&log), log.recovery_point());
        let mut next = Some(Offset(0));
        for _ in 0..seed {
            next = next.and_then(|from| log.erase_unshared(&eraser, from, 1, NOW).unwrap().1);
        }
        drop(log);
        disk.power_cut(seed);
        let mut log = open(&disk, &small_segments(), unclean(recovery_point));
        assert_eq!(log.has_erased(eraser.id, eraser.end), next.is_none(), "seed {seed}");
        if next.is_some() {
            erase(&mut log, &eraser);
        }
        assert_eq!(offsets_of_key(&log), [0_i64; 0], "seed {seed}");
        assert_eq!(count(&read_all(&log, Offset(0), 500)), 120 - 21, "seed {seed}");
    }
}

#[test]
fn a_copy_of_an_old_batch_ends_the_mark_and_a_new_batch_does_not() {
    let (disk, whole) = (MemoryFileSystem::new(), filled(&MemoryFileSystem::new()));
    let (eraser, batches) = (eraser(&whole), read_all(&whole, Offset(0), 500));
    let mut follower = open(&disk, &small_segments(), unclean(Offset(0)));
    follower.append(&batches[..55], NOW).unwrap();
    erase(&mut follower, &eraser);
    follower.append(&batches[55..56], NOW).unwrap();
    follower.flush_now().unwrap();
    drop(follower);

    let mut follower = open(&disk, &small_segments(), unclean(Offset(0)));
    assert_eq!(follower.applied_erasure(), None);
    erase(&mut follower, &eraser);
    // The next leader has a shorter log, so its record takes an offset that the request has seen.
    append(&mut follower, 2, &[(KEY, Some(0))]).unwrap();
    assert!(follower.has_erased(eraser.id, eraser.end));
    erase(&mut follower, &Eraser { id: 8, ..eraser });
    assert_eq!(offsets_of_key(&follower), [112]);
}

#[test]
fn a_repair_from_a_replica_that_has_not_erased_ends_the_mark_and_the_search() {
    for is_finished in [true, false] {
        let (disk, other) = (MemoryFileSystem::new(), filled(&MemoryFileSystem::new()));
        let (mut log, eraser) = (filled(&disk), eraser(&other));
        let (_, next) = log
            .erase_unshared(&eraser, Offset(0), if is_finished { u64::MAX } else { 1 }, NOW)
            .unwrap();
        assert_eq!(next.is_none(), is_finished);
        log.flush_now().unwrap();
        log.release_idle();
        flip(&disk, &log, 1, (62, 0));
        heal(&mut log, Some(&other));
        assert_eq!(offsets_of_key(&log).first(), Some(&2));
        assert_eq!(log.next_search(&eraser).unwrap().segment(), Offset(0));

        drop(log);
        disk.power_cut(0);
        let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
        assert_eq!(log.applied_erasure(), None);
        erase(&mut log, &eraser);
        assert_eq!(offsets_of_key(&log), [0_i64; 0]);
        assert_eq!(count(&read_all(&log, Offset(0), 500)), 120 - 21);
    }
}

#[test]
fn transactions_keep_their_outcomes() {
    for seed in 0..5 {
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
        write(&mut log, &mixed(seed, 80));
        log.flush_now().unwrap();
        let state = |log: &Log| {
            let end = log.log_end_offset();
            (log.last_stable_offset(end), log.aborted_transactions(Offset(0), end))
        };
        let (before, mut expected, eraser) = (state(&log), consume(&log, Offset(0)), eraser(&log));
        assert!(!offsets_of_key(&log).is_empty());
        expected.retain(|(key, _)| *key != KEY);
        erase(&mut log, &eraser);
        for recovery_point in [log.recovery_point(), Offset(0), Offset(0)] {
            assert_eq!((state(&log), &consume(&log, Offset(0))), (before.clone(), &expected));
            assert!(offsets_of_key(&log).is_empty());
            drop(log);
            log = open(&disk, &small_segments(), unclean(recovery_point));
        }
    }
}
