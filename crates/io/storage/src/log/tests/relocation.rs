//! A log is copied while it is in use, and continues in the copy.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use types::Offset;

use super::fixture::{DIRECTORY, NOW, clean, fill, open, read_all, small_segments, topic_id, unclean};
use crate::log::relocation::LogCopy;
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, Log, OpenInput};

const COPY: &str = "/other/topic-0.future";
const PLACE: &str = "/other/topic-0";

fn begin(disk: &MemoryFileSystem, log: &mut Log) -> LogCopy {
    crate::create_dir_durably(disk, Path::new("/other")).unwrap();
    log.writer()
        .begin_copy(Arc::new(disk.clone()), PathBuf::from(COPY))
        .unwrap()
}

fn finish(disk: &MemoryFileSystem, log: &mut Log, mut copy: LogCopy) {
    log.writer().write_derived().unwrap();
    copy.finish(&log.content()).unwrap();
    disk.rename(Path::new(COPY), Path::new(PLACE)).unwrap();
    disk.sync_dir(Path::new("/other")).unwrap();
    log.continue_in(Arc::new(disk.clone()), PathBuf::from(PLACE));
    disk.remove_dir_all(Path::new(DIRECTORY)).unwrap();
}

fn reopened(disk: &MemoryFileSystem, input: OpenInput) -> Log {
    let path = Path::new(PLACE);
    Log::open(Arc::new(disk.clone()), path, topic_id(), small_segments(), input).unwrap()
}

#[test]
fn appends_during_the_copy_are_copied_and_later_ones_go_to_the_copy() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), clean());
    let mut all = fill(&mut log, 20, 1);
    let mut copy = begin(&disk, &mut log);
    let mut rounds = 0;
    loop {
        let (_, left) = copy.copy(&log.content(), 700).unwrap();
        if left == 0 {
            break;
        }
        rounds += 1;
        if rounds < 10 {
            all.extend(fill(&mut log, 2, 1));
        }
    }
    all.extend(fill(&mut log, 1, 2));
    let producers = log.producers().entries().count();
    finish(&disk, &mut log, copy);
    assert_eq!(log.recovery_point(), log.log_end_offset());
    assert_eq!(read_all(&log, Offset(0), 400), all);
    all.extend(fill(&mut log, 15, 2));
    assert_eq!(read_all(&log, Offset(0), 400), all);
    assert_eq!(log.producers().entries().count(), producers);

    let (epochs, end) = (log.epochs().to_vec(), log.log_end_offset());
    drop(log);
    let log = reopened(&disk, unclean(Offset(0)));
    assert_eq!(log.log_end_offset(), end);
    assert_eq!(log.epochs(), epochs);
    assert_eq!(read_all(&log, Offset(0), 4000), all);
}

#[test]
fn a_power_cut_after_the_move_loses_no_moved_batch() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), clean());
    // Neither these batches nor the newest epoch are synced.
    let mut all = fill(&mut log, 9, 1);
    all.extend(fill(&mut log, 3, 7));
    let copy = begin(&disk, &mut log);
    finish(&disk, &mut log, copy);
    let (epochs, end) = (log.epochs().to_vec(), log.log_end_offset());
    fill(&mut log, 3, 7);
    disk.power_cut(5);
    let log = reopened(&disk, unclean(end));
    assert!(log.log_end_offset() >= end);
    assert_eq!(log.epochs(), epochs);
    assert_eq!(read_all(&log, Offset(0), 4000)[..all.len()], all);
}

#[test]
fn an_abandoned_copy_leaves_no_file() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), clean());
    let all = fill(&mut log, 20, 1);
    let mut copy = begin(&disk, &mut log);
    let (copied, left) = copy.copy(&log.content(), 900).unwrap();
    assert!(copied <= 900 && left > 0);
    assert_eq!(copy.copied_bytes(), copied);
    assert!(copy.copied_up_to(&log.content()).unwrap() < log.log_end_offset());
    copy.abandon().unwrap();
    assert!(!disk.exists(Path::new(COPY)).unwrap());
    assert_eq!(read_all(&log, Offset(0), 4000), all);
}

#[derive(Debug, Clone)]
enum Meanwhile {
    Append(usize),
    Truncate(u8),
    Retain(u8),
    Copy(u64),
    Flush,
}

fn meanwhile() -> impl Strategy<Value = Meanwhile> {
    prop_oneof![
        4 => (1..8_usize).prop_map(Meanwhile::Append),
        1 => any::<u8>().prop_map(Meanwhile::Truncate),
        2 => any::<u8>().prop_map(Meanwhile::Retain),
        5 => (1..3_000_u64).prop_map(Meanwhile::Copy),
        1 => Just(Meanwhile::Flush),
    ]
}

proptest! {
    #[test]
    fn the_copy_equals_the_log_after_any_changes(steps in prop::collection::vec(meanwhile(), 1..40)) {
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &small_segments(), clean());
        fill(&mut log, 10, 1);
        let mut copy = begin(&disk, &mut log);
        let mut epoch = 1;
        for step in steps {
            let (start, end) = (log.log_start_offset().0, log.log_end_offset().0);
            let at = |part: u8| Offset(start + (end - start) * i64::from(part) / 255);
            match step {
                Meanwhile::Append(count) => drop(fill(&mut log, count, epoch)),
                Meanwhile::Truncate(part) => {
                    let outcome = log.writer().truncate_to(at(part), NOW).unwrap();
                    if let Some(deletion) = outcome.deletion {
                        deletion.run().unwrap();
                    }
                    epoch += 1;
                }
                Meanwhile::Retain(part) => {
                    let retired = log.writer().advance_log_start(at(part), NOW).unwrap();
                    if let Some(deletion) = retired.deletion {
                        deletion.run().unwrap();
                    }
                }
                Meanwhile::Copy(bytes) => _ = copy.copy(&log.content(), bytes).unwrap(),
                Meanwhile::Flush => log.flush_now().unwrap(),
            }
        }
        let before: Vec<Bytes> = read_all(&log, log.log_start_offset(), 4000);
        let (start, end) = (log.log_start_offset(), log.log_end_offset());
        finish(&disk, &mut log, copy);
        prop_assert_eq!(&read_all(&log, start, 4000), &before);
        drop(log);
        let input = OpenInput { log_start_offset: start, ..unclean(Offset(0)) };
        let log = reopened(&disk, input);
        prop_assert_eq!((log.log_start_offset(), log.log_end_offset()), (start, end));
        prop_assert_eq!(read_all(&log, start, 4000), before);
    }
}
