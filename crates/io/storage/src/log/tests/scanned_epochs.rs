//! Damaged leader epochs past the checkpointed recovery point, at the edges of epochs.

use std::path::Path;

use types::{LeaderEpoch, Offset};

use super::fixture::{DIRECTORY, batch, request, unclean};
use super::journal::{Process, append};
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, Log, OpenInput, OpenMode};

/// The epoch of each batch. A batch has one record.
const EPOCHS: [i32; 7] = [1, 1, 4, 4, 6, 9, 9];

/// Where the second copy of the epochs is.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Copy {
    Journal,
    EpochFile,
}

fn restarted(disk: &MemoryFileSystem, kept_writes: bool) -> Log {
    let input = OpenInput {
        kept_writes,
        ..unclean(Offset::ZERO)
    };
    Process::start(disk, 5).unwrap().open(0, input).unwrap()
}

fn fill(log: &mut Log, epochs: &[i32]) {
    for epoch in epochs {
        append(log, &batch(log.log_end_offset().0, *epoch, 1, 20, 0)).unwrap();
    }
}

fn durable(copy: Copy) -> MemoryFileSystem {
    let disk = MemoryFileSystem::new();
    let process = Process::start(&disk, 5).unwrap();
    let mut log = process.open(0, unclean(Offset::ZERO)).unwrap();
    fill(&mut log, &EPOCHS);
    match copy {
        Copy::Journal => process.commit([&log]),
        Copy::EpochFile => log.flush_now().unwrap(),
    }
    assert_eq!(log.durable_end(), log.log_end_offset());
    disk
}

fn set_epoch(disk: &MemoryFileSystem, index: usize, epoch: i32) {
    let path = Path::new(DIRECTORY).join("00000000000000000000.log");
    let position = index * batch(0, 0, 1, 20, 0).len() + 12;
    let file = disk.open(&path, OpenMode::READ_WRITE).unwrap();
    file.write_all_at(&epoch.to_be_bytes(), position as u64).unwrap();
}

fn epochs(log: &Log) -> Vec<i32> {
    let epoch = |offset| log.epoch_at(Offset(offset)).unwrap().0;
    (0..log.log_end_offset().0).map(epoch).collect()
}

#[test]
fn an_epoch_that_still_ascends_is_compared_with_its_copy() {
    let middle = [
        (1, 2),
        (1, 4),
        (2, 1),
        (2, 3),
        (3, 5),
        (4, 4),
        (4, 7),
        (4, 9),
        (5, 6),
        (0, 0),
    ];
    let cases = [Copy::Journal, Copy::EpochFile].map(|copy| middle.map(|(index, epoch)| (copy, index, epoch)));
    for (copy, index, epoch) in cases.concat().into_iter().chain([(Copy::Journal, 6, 11)]) {
        for kept_writes in [true, false] {
            let disk = durable(copy);
            set_epoch(&disk, index, epoch);
            let (log, case) = (restarted(&disk, kept_writes), format!("{copy:?}, {index}, {epoch}"));
            assert_eq!(epochs(&log), EPOCHS, "{case}");
            assert!(log.has_damage(), "{case}");
            assert!(log.read(request(index as i64, 500)).is_err(), "{case}");
        }
    }
}

#[test]
fn an_epoch_without_a_copy_is_no_damage() {
    for copy in [Copy::Journal, Copy::EpochFile] {
        let disk = durable(copy);
        let mut log = restarted(&disk, true);
        // The file gets an epoch without records, and a follower then gets other epochs at that offset.
        log.assign_epoch_start(LeaderEpoch(12), log.log_end_offset());
        log.flush_now().unwrap();
        log.forget_epochs_without_records();
        fill(&mut log, &[9, 10, 13]);
        drop(log);
        let log = restarted(&disk, true);
        assert_eq!(epochs(&log), [&EPOCHS[..], &[9, 10, 13]].concat(), "{copy:?}");
        assert!(!log.has_damage(), "{copy:?}");
    }
}
