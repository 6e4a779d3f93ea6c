//! The work of a roll, a flush, a deletion and a start doesn't grow with the log.

use std::hash::RandomState;
use std::io::ErrorKind;

use partition::compaction::{LastOffsets, bytes_for_keys};
use types::Offset;

use super::fixture::{NOW, batch, fill, open, small_segments, unclean};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{Checkpoint, Log, LogConfig, OpenInput};

/// A synced log with one batch of three records in each closed segment.
fn with_segments(disk: &MemoryFileSystem, count: usize) -> Log {
    let mut log = open(disk, &small_segments(), unclean(Offset(0)));
    for _ in 0..count {
        fill(&mut log, 1, 1);
        log.writer().roll(NOW).unwrap();
    }
    log.flush_now().unwrap();
    log
}

#[test]
fn a_flush_visits_only_the_new_segments() {
    let mut log = with_segments(&MemoryFileSystem::new(), 20);
    fill(&mut log, 1, 1);
    log.writer().roll(NOW).unwrap();
    assert_eq!(log.segments.recently_closed().len(), 1);
    let _ = log.writer().advance_log_start(Offset(30), NOW).unwrap();
    assert_eq!(log.segments.recently_closed().len(), 1);
    assert_eq!(log.segments.unsynced().count(), 1);
}

#[test]
fn the_bytes_from_an_offset_follow_rolls_and_deletions() {
    let mut log = with_segments(&MemoryFileSystem::new(), 5);
    let _ = log.writer().advance_log_start(Offset(3), NOW).unwrap();
    fill(&mut log, 1, 1);
    let size = batch(0, 1, 3, 20, 0).len() as u64;
    let found = [0, 3, 8, 15, 17, 18, 99].map(|offset| log.bytes_from(Offset(offset)));
    assert_eq!(found, [5 * size, 5 * size, 3 * size + size / 3, size, size / 3, 0, 0]);
}

#[test]
fn rolls_and_flushes_prune_snapshots_without_listing_the_directory() {
    let disk = MemoryFileSystem::new();
    let mut log = with_segments(&disk, 20);
    disk.fail(Operation::ReadDir, "", ErrorKind::Other);
    fill(&mut log, 100, 1);
    log.flush_now().unwrap();
    disk.heal();
    assert_eq!(
        crate::log::snapshots::snapshot_offsets(&log.files.names().unwrap()).len(),
        4
    );
}

const MIB: u64 = 1 << 20;

fn append_mebibytes(log: &mut Log, count: usize) {
    for _ in 0..count * 16 {
        log.append(&[batch(log.log_end_offset().0, 1, 1, 65_000, 0)], NOW)
            .unwrap();
    }
}

fn bytes_of_start(disk: &MemoryFileSystem, log: &Log, input: OpenInput) -> u64 {
    let before = disk.bytes_read();
    assert_eq!(open(disk, log.config(), input).log_end_offset(), log.log_end_offset());
    disk.bytes_read() - before
}

#[test]
fn a_start_reads_no_old_segment_after_many_rolls_since_the_checkpoint() {
    let config = LogConfig {
        segment_bytes: 1 << 20,
        ..small_segments()
    };
    for power_cut in [None, Some(1), Some(2), Some(3)] {
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &config, unclean(Offset(0)));
        append_mebibytes(&mut log, 16);
        log.flush_now().unwrap();
        let input = OpenInput {
            kept_writes: power_cut.is_none(),
            ..unclean(log.recovery_point())
        };
        log.on_checkpointed(Checkpoint::RecoveryPoint, input.recovery_point);
        for _ in 0..6 {
            append_mebibytes(&mut log, 1);
            log.on_high_watermark(log.log_end_offset());
            log.flush_now().unwrap();
        }
        match power_cut {
            Some(seed) => disk.power_cut(seed),
            None => disk.kill(),
        }
        let read = bytes_of_start(&disk, &log, input);
        // After a power cut, the replay reads the checked batches again.
        assert!(
            read < if input.kept_writes { 9 * MIB } else { 16 * MIB },
            "{read} after {power_cut:?}"
        );
    }
}

#[test]
fn a_start_replays_nothing_of_an_idle_log() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    append_mebibytes(&mut log, 6);
    log.flush_now().unwrap();
    log.on_flushed(log.periodic_flush_task().unwrap().run().unwrap());
    assert!(log.periodic_flush_task().is_none());
    disk.power_cut(1);
    let read = bytes_of_start(&disk, &log, unclean(log.recovery_point()));
    assert!(read < MIB / 2, "{read}");
}

#[test]
fn the_first_step_of_retention_costs_the_same_for_any_number_of_segments() {
    let calls = [150, 600].map(|count| {
        let disk = MemoryFileSystem::new();
        let mut log = with_segments(&disk, count);
        let (before, end) = (disk.calls_made(), log.log_end_offset());
        let point = log.retention_point(NOW.plus_ms(1 << 40), end);
        let _ = log.writer().delete_retired_at(point, NOW).unwrap();
        let calls = disk.calls_made() - before;
        assert_eq!(log.log_start_offset(), end);

        // A kill between two steps leaves a whole log, with or without the checkpoint of its start.
        for log_start_offset in [Offset(0), end] {
            disk.kill();
            log = open(
                &disk,
                &small_segments(),
                OpenInput {
                    kept_writes: true,
                    log_start_offset,
                    ..unclean(end)
                },
            );
            assert!(!log.was_incomplete());
        }
        assert!(log.has_upkeep());
        while log.has_segments_below_start() {
            let _ = log.writer().delete_below_start(NOW).unwrap();
        }
        assert_eq!(log.segments().count(), 1);
        calls
    });
    assert_eq!(calls[0], calls[1]);
}

#[test]
fn the_key_map_needs_25_bytes_for_a_key() {
    assert!(bytes_for_keys(5_020_000) <= 120 << 20);
    let mut last = LastOffsets::new(RandomState::new(), RandomState::new(), 1 << 20);
    let base = Offset(1 << 40);
    let keys = (0..100_000_i64).take_while(|key| last.note(&key.to_le_bytes(), base.plus(*key)));
    assert_eq!(keys.count(), 41_400);
    let key = 7_i64.to_le_bytes();
    assert!(!last.note(&key, base.plus(1 << 31)));
    assert!(last.is_superseded(&key, base.plus(6)) && !last.is_superseded(&key, base.plus(7)));
}

#[test]
fn a_large_batch_is_read_once() {
    let disk = MemoryFileSystem::new();
    let config = LogConfig {
        segment_bytes: 64 << 20,
        ..small_segments()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    for offset in 0..2 {
        log.append(&[batch(offset, 1, 1, 9 << 20, 0)], NOW).unwrap();
    }
    for offset in [0, 1].map(Offset) {
        let before = disk.bytes_read();
        let read = log.file_read(crate::ReadRequest::at_least_one(offset..Offset(2), 1));
        assert_eq!(read.run().unwrap().next_offset, offset.next());
        assert!(disk.bytes_read() - before < 10 * MIB);
    }
}
