//! Flushes raise the recovery point, except after a failed sync or a truncation.

use std::io::ErrorKind;
use std::path::Path;

use types::Offset;

use super::fixture::{DIRECTORY, NOW, batch, fill, open, small_segments, unclean};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{FileSystem, LogConfig, LogError};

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
    let outcome = log.truncate_to(Offset(30), NOW).unwrap();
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
