//! Batches with an unset MaxTimestamp, as earlier releases have stored them.

use std::path::Path;

use bytes::Bytes;
use records::Batch;
use types::{Offset, TimestampMs};

use super::fixture::{DIRECTORY, batch, clean, open, small_segments, unclean};
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, Log, LogConfig, OpenInput, OpenMode};

const HOUR: i64 = 3_600_000;

/// Unsets a batch's MaxTimestamp. Sarama has sent such batches for years.
fn unset(bytes: &Bytes) -> Bytes {
    let batch = Batch::parse(bytes).unwrap();
    batch.with_max_timestamp(TimestampMs(-1)).unwrap().bytes
}

fn without_timestamps(base_offset: i64) -> Bytes {
    unset(&batch(base_offset, 1, 1, 300, -1))
}

fn append(log: &mut Log, disk: &MemoryFileSystem, bytes: Bytes, now: i64) {
    disk.set_clock(TimestampMs(now));
    log.append(&[bytes], TimestampMs(now)).unwrap();
}

fn retire(log: &mut Log, now: i64) -> usize {
    if let Some(ages) = log.ages_for_retention(TimestampMs(now)) {
        ages.run().unwrap();
    }
    let retired = log.delete_retired_segments(TimestampMs(now), log.log_end_offset());
    retired.unwrap().segments
}

fn reopened(log: Log, disk: &MemoryFileSystem, config: &LogConfig, now: i64) -> Log {
    drop(log);
    disk.kill();
    let input = OpenInput {
        now: TimestampMs(now),
        ..unclean(Offset(0))
    };
    let mut log = open(disk, config, input);
    log.close_clean().unwrap();
    drop(log);
    disk.kill();
    open(
        disk,
        config,
        OpenInput {
            now: TimestampMs(now),
            ..clean()
        },
    )
}

#[test]
fn retention_counts_from_the_last_append_where_headers_have_no_timestamp() {
    const APART: i64 = HOUR / 6;
    for (mixed, restarted) in [(false, false), (false, true), (true, false), (true, true)] {
        let disk = MemoryFileSystem::new();
        let config = LogConfig {
            segment_ms: i64::MAX,
            retention_ms: Some(HOUR),
            ..small_segments()
        };
        let mut log = open(&disk, &config, unclean(Offset(0)));
        for at in 0..12 {
            // With `mixed`, each segment also has a record with an old timestamp, beside the record that has no
            // timestamp.
            let old = mixed && at % 2 == 0;
            let bytes = if old {
                batch(at, 1, 1, 300, 5)
            } else {
                without_timestamps(at)
            };
            append(&mut log, &disk, bytes, 10 * HOUR + at * APART);
        }
        let second = log.segments().nth(1).unwrap().base_offset;
        assert_eq!(second, Offset(2), "two batches a segment");
        let last = 10 * HOUR + APART;
        if restarted {
            log = reopened(log, &disk, &config, last + HOUR / 2);
        }
        assert_eq!(retire(&mut log, last + HOUR), 0, "mixed {mixed}, restarted {restarted}");
        assert_eq!(
            retire(&mut log, last + HOUR + 1),
            1,
            "mixed {mixed}, restarted {restarted}"
        );
        assert_eq!(log.log_start_offset(), second);
    }
}

#[test]
fn an_active_segment_is_as_old_as_its_last_append() {
    let disk = MemoryFileSystem::new();
    let config = LogConfig {
        retention_ms: Some(HOUR),
        ..LogConfig::default()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    append(&mut log, &disk, without_timestamps(0), HOUR);
    append(&mut log, &disk, without_timestamps(1), 3 * HOUR);
    assert_eq!(retire(&mut log, 3 * HOUR + 1), 0);
    let mut log = reopened(log, &disk, &config, 3 * HOUR + 1);
    assert_eq!(retire(&mut log, 4 * HOUR), 0);
    assert_eq!(retire(&mut log, 4 * HOUR + 1), 1);
}

#[test]
fn a_machines_clock_that_is_behind_does_not_age_records_without_timestamps() {
    let disk = MemoryFileSystem::new();
    let config = LogConfig {
        retention_ms: Some(HOUR),
        ..LogConfig::default()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    disk.set_clock(TimestampMs(HOUR));
    log.append(&[without_timestamps(0)], TimestampMs(9 * HOUR)).unwrap();
    let mut log = reopened(log, &disk, &config, 9 * HOUR);
    assert_eq!(retire(&mut log, 10 * HOUR), 0);
    assert_eq!(retire(&mut log, 10 * HOUR + 1), 1);
}

/// Retention may delete segments while a look-up runs.
#[test]
fn a_look_up_finds_nothing_in_a_deleted_active_segment() {
    let disk = MemoryFileSystem::new();
    let config = LogConfig {
        retention_ms: Some(HOUR),
        ..LogConfig::default()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    append(&mut log, &disk, batch(0, 1, 1, 300, HOUR), HOUR);
    let lookup = log.time_lookup();
    assert_eq!(retire(&mut log, 3 * HOUR), 1);
    assert_eq!(lookup.find(TimestampMs(HOUR)).unwrap(), None);
    assert_eq!(lookup.find_largest().unwrap(), None);
    log.check_lookup(&lookup).unwrap();
}

#[test]
fn old_records_that_were_appended_late_expire_by_their_timestamps() {
    let disk = MemoryFileSystem::new();
    let config = LogConfig {
        retention_ms: Some(HOUR),
        ..small_segments()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    for at in 0..12 {
        append(&mut log, &disk, batch(at, 1, 1, 300, at), 10 * HOUR);
    }
    let mut log = reopened(log, &disk, &config, 10 * HOUR);
    assert!(retire(&mut log, 10 * HOUR + 1) > 3);
}

fn with_grace(config: LogConfig) -> LogConfig {
    LogConfig {
        retention_ms: Some(HOUR),
        retention_grace_ms: Some(HOUR),
        ..config
    }
}

#[test]
fn old_records_stay_for_the_grace_period_whatever_the_machines_clock() {
    for config in [LogConfig::default(), small_segments()].map(with_grace) {
        for (machine, restarted) in [(10, false), (10, true), (1, true), (99, true)] {
            let disk = MemoryFileSystem::new();
            let mut log = open(&disk, &config, unclean(Offset(0)));
            disk.set_clock(TimestampMs(machine * HOUR));
            for at in 0..12 {
                log.append(&[batch(at, 1, 1, 300, at)], TimestampMs(10 * HOUR)).unwrap();
            }
            if restarted {
                log = reopened(log, &disk, &config, 10 * HOUR);
            }
            assert_eq!(retire(&mut log, 11 * HOUR), 0, "{machine} {restarted}");
            retire(&mut log, 11 * HOUR + 1);
            assert_eq!(log.log_start_offset(), Offset(12), "{machine} {restarted}");
        }
    }
}

#[test]
fn a_copied_segment_keeps_the_time_of_the_original_append() {
    let (disk, config) = (MemoryFileSystem::new(), with_grace(small_segments()));
    let mut log = open(&disk, &config, unclean(Offset(0)));
    // Each segment has two batches, and the later time of the two counts.
    for (at, appended) in (0..).zip([5, 6, 8, 7, 9]) {
        let earlier = log.last_append_at(Offset(at));
        append(&mut log, &disk, batch(at, 1, 1, 300, at), 10 * HOUR);
        log.backdate_append(Offset(at), earlier, TimestampMs(appended * HOUR));
    }
    let mut log = reopened(log, &disk, &config, 10 * HOUR);
    let times = [7 * HOUR, 7 * HOUR + 1, 9 * HOUR, 9 * HOUR + 1];
    assert_eq!(times.map(|now| retire(&mut log, now)), [0, 1, 0, 1]);
}

#[test]
fn records_behind_unset_headers_are_found_by_time() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    for at in 0..40 {
        append(&mut log, &disk, unset(&batch(at * 3, 1, 3, 20, at * 30)), 2 * HOUR);
    }
    for restarted in [false, true] {
        if restarted {
            log = reopened(log, &disk, &small_segments(), 3 * HOUR);
        }
        for at in 0..40 {
            let found = |wanted| log.time_lookup().find(TimestampMs(wanted)).unwrap();
            for record in 0..3 {
                let (timestamp, offset) = (at * 30 + record, at * 3 + record);
                assert_eq!(
                    found(timestamp),
                    Some((TimestampMs(timestamp), Offset(offset))),
                    "{restarted}"
                );
            }
            assert_eq!(found(at * 30 - 5), Some((TimestampMs(at * 30), Offset(at * 3))));
        }
        assert_eq!(log.time_lookup().find(TimestampMs(1173)).unwrap(), None);
        assert_eq!(
            log.time_lookup().find_largest().unwrap(),
            Some((TimestampMs(1172), Offset(119)))
        );
    }
}

/// Earlier releases wrote an empty time index for a segment whose batches have no MaxTimestamp.
#[test]
fn an_empty_time_index_hides_no_record() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    for at in 0..40 {
        append(&mut log, &disk, unset(&batch(at * 3, 1, 3, 20, at * 30)), 2 * HOUR);
    }
    log.close_clean().unwrap();
    drop(log);
    disk.kill();
    let indexes = disk.read_dir(Path::new(DIRECTORY)).unwrap();
    for name in indexes.iter().filter(|name| name.ends_with(".timeindex")) {
        let path = Path::new(DIRECTORY).join(name);
        disk.open(&path, OpenMode::READ_WRITE).unwrap().set_len(0).unwrap();
    }
    let log = open(&disk, &small_segments(), clean());
    for at in 0..40 {
        let found = log.time_lookup().find(TimestampMs(at * 30 + 1)).unwrap();
        assert_eq!(found, Some((TimestampMs(at * 30 + 1), Offset(at * 3 + 1))));
    }
    assert_eq!(
        log.time_lookup().find_largest().unwrap(),
        Some((TimestampMs(1172), Offset(119)))
    );
    assert_eq!(log.time_lookup().find(TimestampMs(1173)).unwrap(), None);
}
