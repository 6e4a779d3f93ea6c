//! Appends: which batches the log accepts, how it writes them, and when a segment rolls.

use std::collections::BTreeSet;
use std::io::ErrorKind;

use bytes::Bytes;
use types::Offset;

use super::fixture::{NOW, batch, fill, open, read_all, request, small_segments, unclean};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{LogConfig, LogError};

#[test]
fn one_call_is_one_write_unless_it_spans_segments() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    let batches: Vec<Bytes> = (0..5).map(|at| batch(at * 3, 1, 3, 20, 0)).collect();
    let before = disk.calls_made();
    log.append(&batches, NOW).unwrap();
    assert_eq!(disk.calls_made() - before, 1);
    assert_eq!(log.log_end_offset(), Offset(15));

    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    let batches: Vec<Bytes> = (0..20).map(|at| batch(at * 3, 1, 3, 20, 0)).collect();
    log.append(&batches, NOW).unwrap();
    assert!(log.segments().count() > 1);
    assert!(log.segments().all(|segment| segment.size_bytes <= 1000));
    assert_eq!(read_all(&log, Offset(0), 1 << 20), batches);
}

#[test]
fn an_invalid_batch_is_refused_before_anything_is_written() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    fill(&mut log, 2, 1);
    let good = batch(6, 1, 3, 20, 0);
    let low = batch(5, 1, 3, 20, 0);
    assert!(matches!(
        log.append(&[good.clone(), low], NOW),
        Err(LogError::OutOfOrder { .. })
    ));
    assert!(matches!(
        log.append(&[good.slice(..good.len() - 1)], NOW),
        Err(LogError::BatchSize { .. })
    ));
    assert!(matches!(
        log.append(&[good.slice(..10)], NOW),
        Err(LogError::InvalidBatch(_))
    ));
    assert_eq!(log.log_end_offset(), Offset(6));
    log.append(&[good], NOW).unwrap();
}

#[test]
fn a_gap_between_batches_is_kept() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    for base in (0..300).step_by(10) {
        log.append(&[batch(base, 1, 3, 20, 0)], NOW).unwrap();
    }
    let outcome = log.read(request(5, 1)).unwrap();
    assert_eq!((outcome.base_offset, outcome.next_offset), (Offset(10), Offset(13)));
    let before = read_all(&log, Offset(0), 500);
    drop(log);
    disk.kill();
    assert_eq!(
        read_all(&open(&disk, &small_segments(), unclean(Offset(0))), Offset(0), 500),
        before
    );
}

#[test]
fn offsets_too_far_apart_for_one_segment_roll() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    log.append(&[batch(1 << 33, 1, 1, 20, 0)], NOW).unwrap();
    log.append(&[batch((1 << 33) + 5, 1, 1, 20, 0), batch(1 << 35, 1, 1, 20, 0)], NOW)
        .unwrap();
    assert_eq!(
        log.segments().map(|segment| segment.base_offset.0).collect::<Vec<_>>(),
        [1 << 33, 1 << 35]
    );
    assert_eq!(read_all(&log, Offset(0), 1).len(), 3);
}

#[test]
fn segments_roll_by_age() {
    let disk = MemoryFileSystem::new();
    let mut log = open(
        &disk,
        &LogConfig {
            segment_ms: 100,
            ..LogConfig::default()
        },
        unclean(Offset(0)),
    );
    log.append(&[batch(0, 1, 1, 20, 1000)], NOW).unwrap();
    log.append(&[batch(1, 1, 1, 20, 1100)], NOW).unwrap();
    log.append(&[batch(2, 1, 1, 20, 1101)], NOW).unwrap();
    assert_eq!(log.segments().count(), 2);
}

#[test]
fn segments_roll_by_age_after_the_clock_was_set_back() {
    // The clock was ahead since before the segment's creation, or only at its first append.
    for times in [[0, -900, -899], [900, 101, 102]] {
        let disk = MemoryFileSystem::new();
        let config = LogConfig {
            segment_ms: 100,
            ..LogConfig::default()
        };
        let mut log = open(&disk, &config, unclean(Offset(0)));
        for (offset, now) in (0..).zip(times.map(|ms| NOW.plus_ms(ms))) {
            log.append(&[batch(offset, 1, 1, 20, now.0)], now).unwrap();
        }
        assert_eq!(log.segments().count(), 2);
    }
}

#[test]
fn jitter_makes_segments_roll_at_different_ages() {
    let disk = MemoryFileSystem::new();
    let config = LogConfig {
        segment_ms: 100,
        segment_jitter_ms: 1000,
        ..LogConfig::default()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    for offset in 0..400 {
        log.append(&[batch(offset, 1, 1, 20, offset)], NOW).unwrap();
    }
    let starts: Vec<i64> = log.segments().map(|segment| segment.base_offset.0).collect();
    let ages: BTreeSet<i64> = starts.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(ages.len() > 2 && ages.iter().all(|age| *age <= 101), "{ages:?}");
}

#[test]
fn a_failed_write_poisons_the_log_but_reads_go_on() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    let batches = fill(&mut log, 3, 1);
    disk.fail(Operation::Write, ".log", ErrorKind::Other);
    let next = batch(9, 1, 3, 20, 0);
    assert!(matches!(
        log.append(std::slice::from_ref(&next), NOW),
        Err(LogError::Storage { .. })
    ));
    disk.heal();
    let again = log.append(&[next], NOW);
    assert!(matches!(&again, Err(LogError::Poisoned { .. })) && again.unwrap_err().is_storage_fault());
    assert!(log.flush_task().is_none());
    assert_eq!(read_all(&log, Offset(0), 1 << 20), batches);
}
