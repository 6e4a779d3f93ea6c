//! Reads, compaction, retention and truncation overlap on the same segments.

use std::path::Path;

use types::Offset;

use super::cleaning_fixture::{append, compact, config, filled, input};
use super::fixture::{DIRECTORY, NOW, open, read_all, request, unclean};
use crate::log::CleaningStep;
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, LogError};

#[test]
fn reads_that_began_before_compaction_return_the_old_batches() {
    let disk = MemoryFileSystem::new();
    let (mut log, all) = filled(&disk);
    let first = all[0].clone();
    let wanted = request(0, first.len());
    assert_eq!(log.read(wanted).unwrap().into_bytes(), first);
    let has_its_file = log.prepare_read(wanted).unwrap();
    log.release_idle();
    let has_none_yet = log.prepare_read(wanted).unwrap();
    compact(&mut log);
    assert_eq!(has_its_file.run().unwrap().into_bytes(), first);
    assert_eq!(has_none_yet.run().unwrap(), log.read(wanted).unwrap());
}

/// Two consumers read different segments: the log remembers both positions, but has only one of the files open.
#[test]
fn a_read_that_opens_its_file_after_compaction_skips_nothing() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &config(), unclean(Offset(0)));
    let mut replaced = 0;
    for key in [1, 1, 1, 1, 11, 12, 13, 14] {
        let batch = append(&mut log, 1, &[(key, Some(key))]).unwrap();
        replaced += if key == 1 { batch.len() } else { 0 };
    }
    for _ in 0..2 {
        log.writer().roll(NOW).unwrap();
        append(&mut log, 1, &[(1, Some(2))]).unwrap();
    }
    log.flush_now().unwrap();
    assert_eq!(log.read(request(0, replaced)).unwrap().next_offset, Offset(4));
    assert_eq!(log.read(request(8, 1)).unwrap().next_offset, Offset(9));
    let wanted = request(4, 1);
    let waits_for_the_disk = log.prepare_read(wanted).unwrap();
    compact(&mut log);
    assert_eq!(waits_for_the_disk.run().unwrap().base_offset, Offset(4));
    assert_eq!(log.read(wanted).unwrap().base_offset, Offset(4));
}

#[test]
fn a_read_after_retention_finds_the_old_file_or_fails() {
    let disk = MemoryFileSystem::new();
    let (mut log, all) = filled(&disk);
    let wanted = request(0, all[0].len());
    log.release_idle();
    let (sooner, later) = (log.prepare_read(wanted).unwrap(), log.prepare_read(wanted).unwrap());
    let end = log.log_end_offset();
    let retired = log.writer().advance_log_start(end, NOW).unwrap();
    assert_eq!(sooner.run().unwrap().into_bytes(), all[0]);
    retired.deletion.unwrap().run().unwrap();
    assert!(
        matches!(later.run(), Err(LogError::Corrupt { .. })),
        "no fault of the disk"
    );
}

#[test]
fn a_group_whose_segments_have_changed_is_not_installed() {
    let disk = MemoryFileSystem::new();
    // Retention deletes one of the segments that compaction has just rewritten, before the result is installed.
    let (mut log, _) = filled(&disk);
    let mut cleaning = log.plan_cleaning(input(&log)).unwrap();
    let group = loop {
        match cleaning.step(u64::MAX).unwrap() {
            CleaningStep::Group(group) => break group,
            CleaningStep::More(_) => {}
            other => panic!("{other:?}"),
        }
    };
    let next = log.segments().nth(1).unwrap().base_offset;
    let retired = log.writer().advance_log_start(next, NOW).unwrap();
    let (installed, _) = log.writer().install_cleaned(&group).unwrap();
    assert!(!installed);
    group.abandon();
    drop(retired);
    // Retention removes the segments that the pass has yet to read.
    let end = log.log_end_offset();
    let retired = log.writer().advance_log_start(end, NOW).unwrap();
    retired.deletion.unwrap().run().unwrap();
    let mut steps = 0;
    while !matches!(cleaning.step(u64::MAX).unwrap(), CleaningStep::Overtaken) {
        steps += 1;
        assert!(steps < 100);
    }
    cleaning.abandon();
    let left = disk.read_dir(Path::new(DIRECTORY)).unwrap();
    assert!(!left.iter().any(|name| name.contains("cleaned")), "{left:?}");

    // A truncation invalidates the compacted segment, because later appends could create other segments with the same
    // offsets.
    let disk = MemoryFileSystem::new();
    let (mut log, all) = filled(&disk);
    let mut cleaning = log.plan_cleaning(input(&log)).unwrap();
    let group = loop {
        if let CleaningStep::Group(group) = cleaning.step(u64::MAX).unwrap() {
            break group;
        }
    };
    let _ = log.writer().truncate_to(Offset(150), NOW).unwrap();
    assert!(!log.writer().install_cleaned(&group).unwrap().0);
    log.on_cleaned(&cleaning, Offset(180));
    assert_eq!(log.first_dirty_offset(), Offset(0));
    assert_eq!(read_all(&log, Offset(0), 500), all[..75]);
}
