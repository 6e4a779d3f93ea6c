//! Compaction: when a pass is due, where it ends, and which values, epochs and sequences it keeps.

use std::path::Path;

use bytes::Bytes;
use records::{BatchBuilder, NewRecord};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::cleaning_fixture::{append, compact, config, count, filled, input, rules, run, table};
use super::fixture::{DIRECTORY, NOW, clean, open, read_all, unclean};
use crate::log::{CleaningInput, CleaningStep};
use crate::testing::MemoryFileSystem;
use crate::{CompactionConfig, FileSystem, Log, LogConfig};

#[test]
fn segments_shrink_into_one_and_the_log_reads_as_before() {
    let disk = MemoryFileSystem::new();
    let (mut log, all) = filled(&disk);
    let (before, segments) = (log.size_bytes(), log.segments().count());
    assert!(segments > 5, "{segments}");
    let end = log.log_end_offset();
    assert!(compact(&mut log) > 5);
    // The next compaction merges the small segments that the first compaction left.
    append(&mut log, 1, &[(9, Some(1))]).unwrap();
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    compact(&mut log);
    assert!(log.segments().count() <= 3, "{:?}", log.segments().collect::<Vec<_>>());
    let found = read_all(&log, Offset(0), 500);
    let mut expected = table(&all, end);
    expected.insert(9, 1);
    assert_eq!(table(&found, Offset(i64::MAX)), expected);
    assert!(count(&found) <= 10, "{}", count(&found));
    assert!(log.size_bytes() < before / 5, "{} of {before}", log.size_bytes());
    assert!(log.plan_cleaning(input(&log)).is_none());

    let (end, epochs) = (log.log_end_offset(), log.epochs().to_vec());
    for reopen in [clean(), unclean(log.recovery_point())] {
        drop(log);
        log = open(&disk, &config(), reopen);
        assert_eq!((log.log_end_offset(), log.epochs()), (end, epochs.as_slice()));
        assert_eq!(read_all(&log, Offset(0), 500), found);
        assert!(log.time_lookup().find(TimestampMs(1)).unwrap().is_some());
    }
}

#[test]
fn an_epoch_starts_with_the_gap_before_it() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &config(), unclean(Offset(0)));
    for epoch in 1..4 {
        for at in 0..20 {
            append(&mut log, epoch, &[(1, Some(at))]).unwrap();
        }
    }
    log.flush_now().unwrap();
    let epochs = log.epochs().to_vec();
    assert_eq!(epochs[1].start_offset, Offset(20));
    compact(&mut log);
    assert_eq!(log.epochs(), epochs);
    let left = read_all(&log, Offset(0), 500);
    let end = log.log_end_offset();
    drop(log);

    // Check EPOCH-2 for a follower that replicates the compacted log, and for a log that is opened without
    // `leader-epoch-checkpoint`. Both derive their epochs from batches with offset gaps. Their epoch end offsets may be
    // too low, which truncates more than necessary, but must never be too high.
    let copy = MemoryFileSystem::new();
    let mut follower = open(&copy, &config(), unclean(Offset(0)));
    follower.append(&left, NOW).unwrap();
    let derived = open(&disk, &config(), unclean(Offset(0)));
    for log in [follower, derived] {
        assert_eq!(log.log_end_offset(), end);
        for epoch in 0..3 {
            let (whole, rest) = (
                LeaderEpoch(epoch),
                log.end_offset_for_epoch(LeaderEpoch(epoch)).unwrap(),
            );
            let start = epochs.iter().find(|entry| entry.epoch > whole).unwrap().start_offset;
            assert!(rest.end_offset <= start, "{rest:?}, was {start}");
        }
    }
}

#[test]
fn the_largest_timestamp_is_that_of_an_existing_record() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &config(), unclean(Offset(0)));
    let at = |log: &Log, timestamp: i64, key: u8| {
        let record = NewRecord::new(TimestampMs(timestamp), Bytes::from(vec![key]), Bytes::from_static(b"v"));
        BatchBuilder::new()
            .base_offset(log.log_end_offset())
            .with(record)
            .finish()
            .unwrap()
    };
    // The record with the largest timestamp is the last one in its segment. Compaction removes it, because a later
    // record has the same key. That later record has a smaller timestamp.
    for (timestamp, key) in [(500, 1), (700, 2), (9_000, 3)] {
        let batch = at(&log, timestamp, key);
        log.append(&[batch], NOW).unwrap();
    }
    log.writer().roll(NOW).unwrap();
    let batch = at(&log, 600, 3);
    log.append(&[batch], NOW).unwrap();
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    assert_eq!(
        log.time_lookup().find_largest().unwrap(),
        Some((TimestampMs(9_000), Offset(2)))
    );
    compact(&mut log);
    for _ in 0..2 {
        assert_eq!(
            log.time_lookup().find_largest().unwrap(),
            Some((TimestampMs(700), Offset(1)))
        );
        let recovery_point = log.recovery_point();
        drop(log);
        log = open(&disk, &config(), unclean(recovery_point));
    }
}

#[test]
fn a_pass_needs_committed_synced_old_and_dirty_segments() {
    let disk = MemoryFileSystem::new();
    let (mut log, _) = filled(&disk);
    let with = |log: &mut Log, change: &dyn Fn(&mut CompactionConfig)| {
        let mut rules = rules();
        change(&mut rules);
        log.set_config(LogConfig {
            compaction: Some(rules),
            ..config()
        });
        log.plan_cleaning(input(log)).is_some()
    };
    assert!(with(&mut log, &|_| {}));
    assert!(!with(&mut log, &|rules| rules.min_lag_ms = 501));
    assert!(with(&mut log, &|rules| rules.min_lag_ms = 500));
    assert!(!with(&mut log, &|rules| rules.min_dirty_millionths = 1_000_000));
    assert!(with(&mut log, &|rules| {
        rules.min_dirty_millionths = 1_000_000;
        rules.max_lag_ms = 400;
    }));
    let uncommitted = CleaningInput {
        high_watermark: Offset(1),
        ..input(&log)
    };
    assert!(log.plan_cleaning(uncommitted).is_none());
    log.set_config(LogConfig {
        compaction: None,
        ..config()
    });
    assert!(log.plan_cleaning(input(&log)).is_none());

    // Reopen the log with recovery point 0. No segment is then known to be synced, so none may be compacted.
    drop(log);
    let log = open(&disk, &config(), unclean(Offset(0)));
    assert!(log.plan_cleaning(input(&log)).is_none());
}

#[test]
fn a_large_active_segment_is_rolled_first() {
    let disk = MemoryFileSystem::new();
    let mut rules = rules();
    rules.roll_bytes = Some(500);
    let config = LogConfig {
        compaction: Some(rules),
        segment_bytes: 1 << 20,
        ..config()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    while !log.wants_roll_for_cleaning(log.log_end_offset()) {
        append(&mut log, 1, &[(1, Some(1))]).unwrap();
    }
    assert!(log.size_bytes() >= 500 && log.size_bytes() < 700);
    assert!(!log.wants_roll_for_cleaning(Offset(0)));
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    compact(&mut log);
    assert!(log.size_bytes() < 250, "{}", log.size_bytes());
}

/// Runs the passes that are due at `now`, as a broker does. Returns their number.
fn tend(log: &mut Log, now: TimestampMs) -> usize {
    if log.is_active_overdue(log.log_end_offset(), now) {
        log.writer().roll(now).unwrap();
    }
    log.flush_now().unwrap();
    if log.lacks_tombstone_expiry() {
        log.writer().load_tombstone_expiry(now).unwrap();
    }
    let mut passes = 0;
    while let Some(mut cleaning) = log.plan_cleaning(CleaningInput { now, ..input(log) }) {
        let end = loop {
            match cleaning.step(u64::MAX).unwrap() {
                CleaningStep::Group(group) => assert!(log.writer().install_cleaned(&group).unwrap().0),
                CleaningStep::Done(end) => break end,
                CleaningStep::More(_) | CleaningStep::Overtaken => {}
            }
        };
        log.writer().store_tombstone_expiry(&cleaning).unwrap();
        log.on_cleaned(&cleaning, end);
        passes += 1;
        assert!(passes < 3, "the passes don't end");
    }
    passes
}

#[test]
fn a_quiet_log_loses_old_values_and_then_tombstones_by_their_deadlines_and_then_rests() {
    let (disk, mut config) = (MemoryFileSystem::new(), config());
    config.compaction.as_mut().unwrap().max_lag_ms = 5_000;
    let mut log = open(&disk, &config, unclean(Offset(0)));
    append(&mut log, 1, &[(1, Some(1)), (2, Some(2)), (1, None)]).unwrap();
    let records = |log: &Log| {
        let read = log.read(crate::ReadRequest::at_least_one(Offset(0)..Offset(3), 1 << 20));
        count(&[read.unwrap().into_bytes()])
    };
    // The records' timestamps are older than their write.
    for (after_ms, passes, left) in [(5_000, 0, 3), (5_001, 1, 2), (11_001, 0, 2)] {
        assert_eq!((tend(&mut log, NOW.plus_ms(after_ms)), records(&log)), (passes, left));
    }
    for (after_ms, passes, left) in [(11_001, 0, 2), (11_002, 1, 1), (9_000_000, 0, 1)] {
        drop(log);
        log = open(&disk, &config, unclean(Offset(3)));
        log.set_first_dirty_offset(Offset(3));
        assert_eq!((tend(&mut log, NOW.plus_ms(after_ms)), records(&log)), (passes, left));
    }
    assert_eq!(log.segments().count(), 2, "an empty segment isn't rolled");
}

#[test]
fn a_tombstone_that_the_last_release_has_compacted_gets_its_deadline_too() {
    let (disk, mut config) = (MemoryFileSystem::new(), config());
    config.compaction.as_mut().unwrap().max_lag_ms = 5_000;
    let reopen = |log: Log| {
        let end = log.log_end_offset();
        drop(log);
        let mut log = open(&disk, &config, unclean(end));
        log.set_first_dirty_offset(end);
        log
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    for after_ms in [10_000, 20_000] {
        append(&mut log, 1, &[(1, Some(1))]).unwrap();
        assert_eq!(tend(&mut log, NOW.plus_ms(after_ms)), 1);
    }
    let mut log = reopen(log);
    assert_eq!(tend(&mut log, NOW.plus_ms(30_000)), 0);

    // This pass doesn't store the expiry.
    append(&mut log, 1, &[(1, None)]).unwrap();
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    compact(&mut log);
    let mut log = reopen(log);
    assert_eq!(count(&read_all(&log, Offset(0), 500)), 1);
    let passes = [40_000, 40_001].map(|after_ms| tend(&mut log, NOW.plus_ms(after_ms)));
    assert_eq!((passes, count(&read_all(&log, Offset(0), 500))), ([0, 1], 0));
}

#[test]
fn a_pass_ends_where_its_memory_has_no_room_for_more_keys() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &config(), unclean(Offset(0)));
    let mut all = Vec::new();
    for at in 0..200_u8 {
        all.push(append(&mut log, 1, &[(at % 40, Some(at))]).unwrap());
    }
    log.flush_now().unwrap();
    let end = log.log_end_offset();
    let mut passes = 0;
    loop {
        // Limit the memory for keys to about a dozen keys.
        let few = CleaningInput {
            key_bytes_max: 640,
            ..input(&log)
        };
        let Some(cleaning) = log.plan_cleaning(few) else {
            break;
        };
        let before = log.first_dirty_offset();
        run(&mut log, cleaning, 300).unwrap();
        assert!(log.first_dirty_offset() > before);
        passes += 1;
        assert_eq!(table(&read_all(&log, Offset(0), 500), end), table(&all, end));
    }
    assert!(passes > 3, "{passes}");
}

#[test]
fn the_last_sequence_of_a_producer_survives_compaction() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &config(), unclean(Offset(0)));
    let base = log.log_end_offset();
    let idempotent = BatchBuilder::new()
        .base_offset(base)
        .producer(ProducerId(7), ProducerEpoch(2), 40)
        .with(NewRecord::new(NOW, Bytes::from_static(&[1]), Bytes::from_static(b"v")));
    log.append(&[idempotent.finish().unwrap()], NOW).unwrap();
    for _ in 0..60 {
        append(&mut log, 1, &[(1, Some(1))]).unwrap();
    }
    log.flush_now().unwrap();
    compact(&mut log);
    assert!(read_all(&log, Offset(0), 500).len() < 20);
    for snapshot in disk.read_dir(Path::new(DIRECTORY)).unwrap() {
        if snapshot.ends_with(".snapshot") {
            disk.remove_file(&Path::new(DIRECTORY).join(snapshot)).unwrap();
        }
    }
    drop(log);
    let log = open(&disk, &config(), unclean(Offset(0)));
    let entry = log.producers().entry(ProducerId(7)).unwrap();
    assert_eq!((entry.last_sequence(), entry.producer_epoch), (40, ProducerEpoch(2)));
}

#[test]
fn the_backlog_is_what_the_next_pass_has_to_do() {
    let (mut log, _) = filled(&MemoryFileSystem::new());
    let compaction = Some(CompactionConfig {
        max_lag_ms: 100,
        ..rules()
    });
    log.set_config(LogConfig { compaction, ..config() });
    let backlog = log.cleaning_backlog(input(&log));
    assert!(backlog.is_due && backlog.key_bytes > 0);
    assert_eq!(backlog.deadline, Some(NOW.plus_ms(-400)));
    assert_eq!(backlog.dirty_bytes, log.size_bytes() - log.segments.active().size_bytes);
    compact(&mut log);
    assert_eq!(log.cleaning_backlog(input(&log)), crate::CleaningBacklog::default());
}

#[test]
fn delete_horizons_enlarge_a_segment_only_up_to_the_limit() {
    let mut log = open(&MemoryFileSystem::new(), &config(), unclean(Offset(0)));
    for key in 0..10 {
        append(&mut log, 1, &[(key, None)]).unwrap();
    }
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    let limit = log.size_bytes() + 4;
    let mut cleaning = log.plan_cleaning(input(&log)).unwrap();
    cleaning.output_bytes_max = limit;
    run(&mut log, cleaning, 300).unwrap();
    assert_eq!(log.size_bytes(), limit);
    assert_eq!(count(&read_all(&log, Offset(0), 500)), 10);
}
