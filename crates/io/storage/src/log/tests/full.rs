//! A full disk: refused appends change nothing, and the log goes on when there is room again.

use std::io::ErrorKind;

use bytes::Bytes;
use types::{LeaderEpoch, Offset};

use super::fixture::{NOW, batch, clean, fill, open, read_all, small_segments, try_open, unclean};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{Log, LogError};

/// Disk capacities to test, rising from the size of an empty log.
fn capacities() -> impl Iterator<Item = u64> {
    (200..4000).step_by(37)
}

/// Appends until there is no room. Returns the appended batches.
fn fill_up(log: &mut Log) -> Vec<Bytes> {
    let mut taken = Vec::new();
    loop {
        let base = log.log_end_offset().0;
        let bytes = batch(base, 1, 3, 20, base * 10);
        match log.append(std::slice::from_ref(&bytes), NOW) {
            Ok(_) => taken.push(bytes),
            Err(error) => {
                assert!(error.is_passing() && !error.is_storage_fault(), "{error}");
                assert!(!log.is_poisoned());
                assert_eq!(log.log_end_offset().0, base);
                return taken;
            }
        }
    }
}

fn full_log(capacity: u64) -> Option<(MemoryFileSystem, Log, Vec<Bytes>)> {
    let disk = MemoryFileSystem::new();
    disk.set_capacity(Some(capacity));
    let mut log = try_open(&disk, &small_segments(), unclean(Offset(0))).ok()?;
    let taken = fill_up(&mut log);
    Some((disk, log, taken))
}

#[test]
fn a_refused_append_changes_nothing_and_a_later_one_succeeds() {
    for (disk, mut log, mut taken) in capacities().filter_map(full_log) {
        assert_eq!(read_all(&log, Offset(0), 5000), taken);
        disk.set_capacity(None);
        taken.extend(fill(&mut log, 20, 1));
        assert_eq!(read_all(&log, Offset(0), 5000), taken);
        log.flush_now().unwrap();
        assert_eq!(log.recovery_point(), log.log_end_offset());
        drop(log);
        disk.kill();
        let log = open(&disk, &small_segments(), unclean(Offset(0)));
        assert_eq!(read_all(&log, Offset(0), 5000), taken);
    }
}

#[test]
fn appends_are_refused_while_the_process_has_too_many_open_files() {
    for file in [".log", ".index", ".timeindex", ".snapshot"] {
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
        let mut taken = fill(&mut log, 3, 1);
        // `ErrorKind` has no variant for too many open files, so `OutOfMemory` stands in for any resource limit of the
        // process.
        disk.fail(Operation::Open, file, ErrorKind::OutOfMemory);
        taken.extend(fill_up(&mut log));
        disk.heal();
        taken.extend(fill(&mut log, 20, 1));
        assert_eq!(read_all(&log, Offset(0), 5000), taken);
        drop(log);
        disk.kill();
        let log = open(&disk, &small_segments(), unclean(Offset(0)));
        assert_eq!(read_all(&log, Offset(0), 5000), taken);
    }
}

/// A segment's index file is created only when the index has many entries, or when the segment is closed. So this small
/// log has no index file yet.
#[test]
fn a_log_without_an_index_file_opens_where_no_file_can_be_made() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    let taken = fill(&mut log, 3, 1);
    drop(log);
    disk.kill();
    disk.fail(Operation::Write, "index", ErrorKind::StorageFull);
    let log = open(&disk, &small_segments(), unclean(Offset(0)));
    assert_eq!(read_all(&log, Offset(0), 5000), taken);
}

#[test]
fn a_log_opens_on_a_full_disk_after_a_kill() {
    for (disk, log, taken) in capacities().filter_map(full_log) {
        drop(log);
        disk.kill();
        let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
        assert_eq!(read_all(&log, Offset(0), 5000), taken);
        // Opening the log has freed some space by removing the producer snapshots above the recovery point. So make the
        // disk full again.
        disk.set_capacity(Some(disk.size_bytes()));
        assert_eq!(fill_up(&mut log), Vec::<Bytes>::new(), "it is still full");
    }
}

#[test]
fn a_log_that_was_full_and_closed_cleanly_opens_whole() {
    for (disk, mut log, taken) in capacities().filter_map(full_log) {
        let refused = log.close_clean().is_err_and(|error| error.is_full());
        disk.set_capacity(None);
        assert!(refused || log.recovery_point() == log.log_end_offset());
        log.close_clean().unwrap();
        drop(log);
        disk.kill();
        let log = open(&disk, &small_segments(), clean());
        assert_eq!(read_all(&log, Offset(0), 5000), taken);
    }
}

#[test]
fn a_power_cut_of_a_full_disk_keeps_what_was_synced() {
    for (at, (disk, mut log, taken)) in capacities().filter_map(full_log).enumerate() {
        let synced = log.flush_now().is_ok();
        let recovery_point = log.recovery_point();
        drop(log);
        disk.power_cut(at as u64);
        let log = open(&disk, &small_segments(), unclean(recovery_point));
        let read = read_all(&log, Offset(0), 5000);
        assert!(taken.starts_with(&read));
        assert!(!synced || read == taken);
    }
}

#[test]
fn a_follower_truncates_on_a_full_disk() {
    for (disk, mut log, taken) in capacities().filter_map(full_log) {
        let kept = taken.len() / 2;
        let cut = Offset(i64::try_from(kept).unwrap() * 3);
        let outcome = log.writer().truncate_to(cut, NOW);
        // Without room to create `truncation.pending`, the truncation fails and changes nothing.
        let Ok(outcome) = outcome else { continue };
        assert_eq!(outcome.log_end_offset, cut);
        if let Some(deletion) = outcome.deletion {
            deletion.run().unwrap();
        }
        disk.set_capacity(None);
        let mut expected = taken[..kept].to_vec();
        expected.extend(fill(&mut log, 5, 2));
        assert_eq!(read_all(&log, Offset(0), 5000), expected);
        log.flush_now().unwrap();
        drop(log);
        disk.kill();
        let log = open(&disk, &small_segments(), unclean(Offset(0)));
        assert_eq!(read_all(&log, Offset(0), 5000), expected);
        assert_eq!(log.latest_epoch(), Some(LeaderEpoch(2)));
    }
}

#[test]
fn lack_of_room_in_a_sync_is_a_fault() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    fill(&mut log, 2, 1);
    disk.fail(Operation::SyncData, ".log", ErrorKind::Other);
    assert!(log.flush_now().unwrap_err().is_storage_fault());
    disk.heal();
    assert!(
        matches!(log.flush_now(), Err(LogError::Poisoned { .. })),
        "never retried"
    );
}
