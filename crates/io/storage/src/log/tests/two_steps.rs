//! Tests of appends in two steps, `begin_append` and `finish_append`. Between the steps, the bytes are written outside
//! the log's lock.

use std::sync::mpsc;
use std::time::Duration;

use bytes::Bytes;
use types::{Offset, TimestampMs};

use super::fixture::{NOW, batch, clean, fill, open, read_all, request, small_segments, unclean};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{CachedRead, Log, LogConfig, PendingAppend, PreparedRead};

fn begin(log: &mut Log, epoch: i32) -> (Bytes, PendingAppend) {
    let base = log.log_end_offset().0;
    let bytes = batch(base, epoch, 3, 20, base * 10);
    let pending = log.writer().begin_append(std::slice::from_ref(&bytes), NOW).unwrap();
    (bytes, pending.unwrap())
}

#[test]
fn an_append_is_invisible_until_it_is_finished() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    let mut batches = fill(&mut log, 2, 1);
    let (bytes, pending) = begin(&mut log, 1);
    pending.write().unwrap();
    assert_eq!(read_all(&log, Offset(0), 5000), batches);
    log.flush_now().unwrap();
    assert_eq!(log.recovery_point(), Offset(6), "a sync covers finished appends only");
    log.writer().finish_append(pending, Ok(())).unwrap();
    assert_eq!(log.log_end_offset(), Offset(9));
    batches.push(bytes);
    assert_eq!(read_all(&log, Offset(0), 5000), batches);
}

#[test]
fn an_abandoned_append_changes_nothing() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    let mut batches = fill(&mut log, 2, 1);
    let (_, pending) = begin(&mut log, 1);
    pending.write().unwrap();
    log.writer().abandon_append(pending).unwrap();
    batches.extend(fill(&mut log, 1, 2));
    assert_eq!(read_all(&log, Offset(0), 5000), batches);
    drop(log);
    disk.kill();
    let log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    assert_eq!(read_all(&log, Offset(0), 5000), batches);
}

#[test]
fn a_killed_process_leaves_an_unfinished_append_to_recovery() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    let mut batches = fill(&mut log, 2, 1);
    let (bytes, pending) = begin(&mut log, 1);
    pending.write().unwrap();
    drop((log, pending));
    disk.kill();
    let log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    batches.push(bytes);
    assert_eq!(
        read_all(&log, Offset(0), 5000),
        batches,
        "the batch is whole, and its producer has got no error"
    );
}

#[test]
fn a_failed_write_poisons_and_lack_of_room_does_not() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    let mut batches = fill(&mut log, 2, 1);
    disk.set_capacity(Some(disk.size_bytes() + 10));
    let (_, pending) = begin(&mut log, 1);
    let written = pending.write();
    assert!(log.writer().finish_append(pending, written).unwrap_err().is_full());
    disk.set_capacity(None);
    batches.extend(fill(&mut log, 1, 1));
    let (_, pending) = begin(&mut log, 1);
    disk.fail(Operation::Write, ".log", std::io::ErrorKind::Other);
    let written = pending.write();
    assert!(
        log.writer()
            .finish_append(pending, written)
            .unwrap_err()
            .is_storage_fault()
    );
    disk.heal();
    assert!(log.is_poisoned());
    assert_eq!(read_all(&log, Offset(0), 5000), batches);
}

#[test]
fn an_index_that_cannot_be_opened_refuses_no_batch() {
    let disk = MemoryFileSystem::new();
    let config = LogConfig {
        index_interval_bytes: 1,
        ..LogConfig::default()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    // Simulate a process with too many open files.
    disk.fail(Operation::Open, "index", std::io::ErrorKind::OutOfMemory);
    let mut batches = fill(&mut log, 200, 1);
    for _ in 0..200 {
        let (bytes, pending) = begin(&mut log, 1);
        let written = pending.write();
        log.writer().finish_append(pending, written).unwrap();
        batches.push(bytes);
    }
    disk.heal();
    batches.extend(fill(&mut log, 1, 1));
    assert_eq!(read_all(&log, Offset(0), 5000), batches);
}

#[test]
fn calls_under_the_owners_lock_do_not_wait_for_the_disk() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    fill(&mut log, 40, 1);
    log.close_clean().unwrap();
    drop(log);
    disk.kill();
    let mut log = open(&disk, &small_segments(), clean());
    // Only the age of an unproven segment has to be read.
    log.segments.set_checksums(Offset(0), None);
    disk.stall("topic-0/0000");
    let (done, is_done) = mpsc::channel();
    let work = std::thread::spawn(move || {
        for offset in [0, 60, 117] {
            assert!(matches!(log.read_cached(request(offset, 1)), Ok(CachedRead::Cold(_))));
            assert!(matches!(
                log.prepare_read(request(offset, 1)),
                Ok(PreparedRead::File(_))
            ));
        }
        let late = TimestampMs(i64::MAX / 2);
        assert!(log.ages_for_retention(late).is_some());
        assert_eq!(log.delete_retired_segments(late, Offset(120)).unwrap().segments, 0);
        drop(log.time_lookup());
        drop(begin(&mut log, 1));
        done.send(()).unwrap();
    });
    let ended = is_done.recv_timeout(Duration::from_secs(60));
    disk.resume();
    work.join().unwrap();
    ended.expect("a call waited for the disk");
}
