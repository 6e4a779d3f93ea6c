//! Flushes raise the recovery point, except after a failed sync or a truncation.

use std::io::ErrorKind;
use std::path::Path;

use types::{LeaderEpoch, Offset};

use super::fixture::{DIRECTORY, NOW, batch, clean, fill, open, small_segments, unclean};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{FileSystem, Log, LogConfig, LogError};

#[test]
fn a_failed_sync_is_never_retried() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    fill(&mut log, 3, 1);
    let (first, second) = (log.flush_task().unwrap(), log.flush_task().unwrap());
    disk.fail(Operation::SyncData, ".log", ErrorKind::Other);
    assert!(matches!(first.run(), Err(LogError::Storage { .. })));
    disk.heal();
    assert!(matches!(second.run(), Err(LogError::Poisoned { .. })));
    assert!(matches!(
        log.append(&[batch(9, 1, 1, 1, 0)], NOW),
        Err(LogError::Poisoned { .. })
    ));
    assert_eq!(log.recovery_point(), Offset(0));
}

#[test]
fn a_flush_raises_the_recovery_point_to_the_log_end_at_its_start() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    fill(&mut log, 20, 1);
    let task = log.flush_task().unwrap();
    fill(&mut log, 1, 1);
    let flushed = task.run().unwrap();
    log.on_flushed(flushed);
    assert_eq!((log.recovery_point(), log.log_end_offset()), (Offset(60), Offset(63)));
    log.flush_now().unwrap();
    assert_eq!(log.recovery_point(), Offset(63));
    assert!(log.flush_task().is_none());
}

/// With `flush.messages=1`, a flush is nearly always running. Without snapshots, the startup after a kill would replay
/// the whole active segment.
#[test]
fn a_producer_snapshot_that_becomes_due_during_a_flush_is_written_by_the_next_flush() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    fill(&mut log, 1, 1);
    let task = log.flush_task().unwrap();
    log.append(&[batch(3, 1, 17, 1 << 20, 30)], NOW).unwrap();
    log.on_flushed(task.run().unwrap());
    log.flush_now().unwrap();
    let snapshot = Path::new(DIRECTORY).join("00000000000000000020.snapshot");
    assert!(disk.exists(&snapshot).unwrap());
}

#[test]
fn a_flush_from_before_a_truncation_does_nothing() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    fill(&mut log, 20, 1);
    let task = log.flush_task().unwrap();
    let outcome = log.writer().truncate_to(Offset(30), NOW).unwrap();
    assert!(!outcome.recovery_point_lowered);
    fill(&mut log, 20, 2);
    let flushed = task.run().unwrap();
    log.on_flushed(flushed);
    assert_eq!(log.recovery_point(), Offset(0));
}

/// FLUSH-4: after the deletion of a topic, a new topic of the same name may own the directory.
#[test]
fn a_flush_writes_nothing_after_the_directory_was_given_up() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    fill(&mut log, 4, 1);
    let planned = log.flush_task().unwrap();
    log.end_flushes().run();
    let before = disk.calls_made();
    let _ = planned.run().unwrap();
    assert_eq!(disk.calls_made(), before, "the flush has changed the disk");
}

/// Whether a clean shutdown syncs the directory of a log that got this `change` since the previous one.
fn close_syncs_after(change: impl FnOnce(&mut Log)) -> bool {
    let (disk, config) = (MemoryFileSystem::new(), LogConfig::default());
    let mut log = open(&disk, &config, unclean(Offset(0)));
    fill(&mut log, 1, 1);
    fill(&mut log, 1, 5);
    log.close_clean().unwrap();
    let mut log = open(&disk, &config, clean());
    change(&mut log);
    log.flush_now().unwrap();
    disk.fail(Operation::SyncDir, DIRECTORY, ErrorKind::Other);
    log.close_clean().is_err()
}

#[test]
fn a_clean_shutdown_syncs_only_a_log_that_has_changed() {
    assert!(!close_syncs_after(|_| {}));
    assert!(!close_syncs_after(
        |log| log.assign_epoch_start(LeaderEpoch(6), Offset(6))
    ));
    assert!(close_syncs_after(|log| drop(fill(log, 1, 5))));
    assert!(close_syncs_after(|log| log.check_recovered_epoch(LeaderEpoch(2))));
    assert!(close_syncs_after(|log| {
        let _ = log.writer().truncate_to(Offset(3), NOW).unwrap();
        fill(log, 1, 5);
    }));
}

#[test]
fn a_flush_after_a_restart_writes_the_epochs_only_if_the_file_lacks_one() {
    for (before_kill, after_kill) in [(1, 1), (1, 2), (2, 2)] {
        let (disk, config) = (MemoryFileSystem::new(), LogConfig::default());
        let mut log = open(&disk, &config, unclean(Offset(0)));
        fill(&mut log, 1, 1);
        log.flush_now().unwrap();
        fill(&mut log, 1, before_kill);
        disk.kill();
        let mut log = open(&disk, &config, unclean(log.recovery_point()));
        fill(&mut log, 1, after_kill);
        disk.fail(Operation::Write, "leader-epoch", ErrorKind::Other);
        assert_eq!(log.flush_now().is_ok(), after_kill == 1);
    }
}

#[test]
fn a_frequent_flush_leaves_the_indexes_to_a_thorough_one() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    let mut has_checksums_after = |plan: fn(&Log) -> Option<crate::FlushTask>| {
        log.append(&[batch(log.log_end_offset().0, 1, 1, 3 << 20, 0)], NOW)
            .unwrap();
        let flushed = plan(&log).unwrap().run().unwrap();
        log.on_flushed(flushed);
        assert_eq!(log.durable_end(), log.log_end_offset());
        let path = Path::new(DIRECTORY).join(crate::file_names::ACTIVE_CHECKSUMS);
        disk.open(&path, crate::OpenMode::READ_WRITE).is_ok()
    };
    assert!(!has_checksums_after(Log::frequent_flush_task));
    assert!(has_checksums_after(Log::flush_task));
}
