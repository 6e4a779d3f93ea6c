//! Logs share a budget of open files (FILES-1 to FILES-3).

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use types::Offset;

use super::fixture::{NOW, batch, fill, open, read_all, small_segments, topic_id, unclean};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{Log, LogError, with_file_budget};

fn logs(disk: &MemoryFileSystem, budget: usize, count: usize) -> Vec<Log> {
    crate::create_dir_durably(disk, Path::new("/data")).unwrap();
    let files = with_file_budget(Arc::new(disk.clone()), budget);
    let open = |number| {
        let directory = Path::new("/data").join(format!("topic-{number}"));
        Log::open(
            files.clone(),
            &directory,
            topic_id(),
            small_segments(),
            unclean(Offset(0)),
        )
        .unwrap()
    };
    (0..count).map(open).collect()
}

fn append(log: &mut Log) -> Result<(), LogError> {
    log.append(&[batch(log.log_end_offset().0, 1, 3, 20, 0)], NOW)
}

fn open_files(logs: &[Log]) -> usize {
    let of_log = |log: &Log| {
        let read = log
            .segments()
            .filter(|segment| log.reads.file(segment.base_offset).is_some());
        read.count() + log.segments.unsynced().count() + log.segments.active().opened_file().iter().count()
    };
    logs.iter().map(of_log).sum()
}

#[test]
fn busy_logs_stay_within_the_budget_and_idle_logs_close_their_files() {
    let disk = MemoryFileSystem::new();
    let mut logs = logs(&disk, 3, 10);
    for _ in 0..20 {
        logs.iter_mut().for_each(|log| append(log).unwrap());
        assert_eq!(open_files(&logs), 3);
    }
    for log in &mut logs {
        let _ = log.writer().truncate_to(Offset(57), NOW).unwrap();
        append(log).unwrap();
        assert_eq!(read_all(log, Offset(0), 500).len(), 20);
        log.release_idle();
    }
    assert_eq!(open_files(&logs), 3, "a file with unsynced writes stays open");
    for log in &mut logs {
        log.flush_now().unwrap();
        log.release_idle();
    }
    assert_eq!(open_files(&logs), 0);

    let before = disk.calls_made();
    append(&mut logs[9]).unwrap();
    assert_eq!(
        disk.calls_made(),
        before + 1,
        "a log with a place in the budget doesn't sync"
    );
    disk.power_cut(1);
    for log in self::logs(&disk, 3, 9) {
        assert_eq!(read_all(&log, Offset(0), 500).len(), 20);
    }
}

#[test]
fn a_failed_sync_before_a_close_is_not_forgotten() {
    let disk = MemoryFileSystem::new();
    let mut log = logs(&disk, 0, 1).remove(0);
    disk.fail(Operation::SyncData, ".log", ErrorKind::Other);
    assert!(append(&mut log).unwrap_err().is_storage_fault());
    disk.heal();
    assert!(log.flush_now().is_err());
}

#[test]
fn a_truncation_without_descriptors_is_refused_and_can_be_repeated() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    fill(&mut log, 20, 1);
    disk.fail(Operation::Open, "", ErrorKind::OutOfMemory);
    assert!(
        log.writer()
            .truncate_fully_and_start_at(Offset(99), NOW)
            .unwrap_err()
            .is_passing()
    );
    disk.heal();
    assert_eq!(
        log.writer()
            .truncate_fully_and_start_at(Offset(99), NOW)
            .unwrap()
            .log_end_offset,
        Offset(99)
    );
}
