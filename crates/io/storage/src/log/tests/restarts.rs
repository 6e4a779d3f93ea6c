//! A log that opens again checks its files, and restores its epochs, indexes and producers.

use std::path::Path;

use bytes::Bytes;
use proptest::prelude::*;
use records::{BatchBuilder, NewRecord};
use types::{EpochEnd, LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs, TopicId, Uuid};

use super::fixture::{DIRECTORY, NOW, clean, fill, open, read_all, request, small_segments, try_open, unclean};
use crate::testing::MemoryFileSystem;
use crate::{AbortedTransaction, FileSystem, LogConfig, LogError};

#[test]
fn epochs_come_from_batches_and_survive_a_restart() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    for epoch in [1, 2, 2, 5] {
        fill(&mut log, 5, epoch);
    }
    log.assign_epoch_start(LeaderEpoch(8), Offset(60));
    let end = |epoch, end_offset| {
        Some(EpochEnd {
            epoch: LeaderEpoch(epoch),
            end_offset: Offset(end_offset),
        })
    };
    assert_eq!(log.end_offset_for_epoch(LeaderEpoch(2)), end(2, 45));
    assert_eq!(log.end_offset_for_epoch(LeaderEpoch(4)), end(2, 45));
    assert_eq!(log.end_offset_for_epoch(LeaderEpoch(8)), end(8, 60));
    assert_eq!(log.epochs().last().unwrap().start_offset, Offset(60));
    fill(&mut log, 1, 8);
    let epochs = log.epochs().to_vec();
    log.close_clean().unwrap();
    assert_eq!(open(&disk, &small_segments(), clean()).epochs(), epochs);
    let checkpoint = Path::new(DIRECTORY).join("leader-epoch-checkpoint");
    assert_eq!(
        crate::read_text(&disk, &checkpoint).unwrap().as_deref(),
        Some("0\n4\n1 0\n2 15\n5 45\n8 60\n")
    );
    // Without the file, the epochs are derived from the batches.
    disk.remove_file(&checkpoint).unwrap();
    assert_eq!(open(&disk, &small_segments(), clean()).epochs(), epochs);
    disk.remove_file(&checkpoint).ok();
    assert_eq!(open(&disk, &small_segments(), unclean(Offset(30))).epochs(), epochs);
}

#[test]
fn missing_or_damaged_indexes_are_rebuilt() {
    for damage in 0..4 {
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
        let batches = fill(&mut log, 40, 1);
        log.close_clean().unwrap();
        for name in disk.read_dir(Path::new(DIRECTORY)).unwrap() {
            let path = Path::new(DIRECTORY).join(&name);
            if !name.ends_with("index") {
                continue;
            }
            let file = disk.open(&path, crate::OpenMode::READ_WRITE).unwrap();
            let length = file.len().unwrap();
            match damage {
                0 => disk.remove_file(&path).unwrap(),
                1 => file.write_all_at(&vec![0; length as usize], 0).unwrap(),
                2 => file.write_all_at(&vec![0x7f; length as usize], 0).unwrap(),
                _ => file.set_len(length / 2 + 3).unwrap(),
            }
        }
        for input in [clean(), unclean(Offset(100))] {
            let log = open(&disk, &small_segments(), input);
            assert_eq!(read_all(&log, Offset(0), 300), batches, "damage {damage}");
            for offset in 0..log.log_end_offset().0 {
                assert_eq!(
                    log.read(request(offset, 1)).unwrap().base_offset,
                    Offset(offset / 3 * 3)
                );
            }
        }
    }
}

#[test]
fn a_directory_of_another_topic_is_refused() {
    let disk = MemoryFileSystem::new();
    drop(open(&disk, &LogConfig::default(), unclean(Offset(0))));
    let other = crate::Log::open(
        std::sync::Arc::new(disk.clone()),
        Path::new(DIRECTORY),
        TopicId(Uuid::from_u128(43)),
        LogConfig::default(),
        unclean(Offset(0)),
    );
    assert!(matches!(other, Err(LogError::InconsistentTopicId { .. })));
}

fn produced(base: i64, sequence: i32, transactional: bool) -> Bytes {
    BatchBuilder::new()
        .base_offset(Offset(base))
        .leader_epoch(LeaderEpoch(1))
        .producer(ProducerId(9), ProducerEpoch(0), sequence)
        .transactional(transactional)
        .with(NewRecord::new(TimestampMs(5), Bytes::new(), Bytes::from_static(b"v")))
        .finish()
        .unwrap()
}

fn marker(base: i64, committed: bool) -> Bytes {
    let marker = records::EndTransactionMarker {
        committed,
        coordinator_epoch: 0,
    };
    BatchBuilder::end_transaction(ProducerId(9), ProducerEpoch(0), marker, TimestampMs(6))
        .base_offset(Offset(base))
        .leader_epoch(LeaderEpoch(1))
        .finish()
        .unwrap()
}

#[test]
fn producers_and_aborted_transactions_survive_restarts() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    let mut at = 0;
    for round in 0..12 {
        log.append(
            &[produced(at, round * 2, true), produced(at + 1, round * 2 + 1, true)],
            NOW,
        )
        .unwrap();
        assert_eq!(log.producers().first_undecided_offset(), Some(Offset(at)));
        log.append(&[marker(at + 2, round % 2 == 0)], NOW).unwrap();
        assert_eq!(log.producers().first_undecided_offset(), None);
        at += 3;
        if round == 6 {
            log.flush_now().unwrap();
        }
    }
    log.append(&[produced(at, 24, true)], NOW).unwrap();
    let aborted = log.aborted_transactions(Offset(0), Offset(100));
    assert_eq!(aborted.len(), 6);
    let second = AbortedTransaction {
        producer_id: ProducerId(9),
        first_offset: Offset(3),
        last_offset: Offset(5),
        last_stable_offset: Offset(6),
    };
    assert_eq!(aborted[0], second);
    assert_eq!(log.aborted_transactions(Offset(6), Offset(9)), []);
    assert_eq!(log.aborted_transactions(Offset(4), Offset(9)), [second]);
    let recovery_point = log.recovery_point();
    let sequence = log.producers().entry(ProducerId(9)).unwrap().last_sequence();
    drop(log);
    for recovery_point in [recovery_point, Offset(0)] {
        disk.kill();
        let log = open(&disk, &small_segments(), unclean(recovery_point));
        assert_eq!(log.aborted_transactions(Offset(0), Offset(100)), aborted);
        assert_eq!(log.producers().entry(ProducerId(9)).unwrap().last_sequence(), sequence);
        assert_eq!(log.producers().first_undecided_offset(), Some(Offset(36)));
    }
    let mut log = open(&disk, &small_segments(), unclean(recovery_point));
    let _ = log.writer().truncate_to(Offset(20), NOW).unwrap();
    assert_eq!(log.producers().first_undecided_offset(), Some(Offset(18)));
    assert_eq!(log.aborted_transactions(Offset(0), Offset(100)), aborted[..3]);
    log.close_clean().unwrap();
    let log = open(&disk, &small_segments(), clean());
    assert_eq!(log.producers().first_undecided_offset(), Some(Offset(18)));
    assert_eq!(log.aborted_transactions(Offset(0), Offset(100)), aborted[..3]);
}

#[test]
fn a_restart_after_a_kill_reads_only_bytes_past_the_recovery_point() {
    let disk = MemoryFileSystem::new();
    let config = LogConfig {
        index_interval_bytes: 200,
        ..LogConfig::default()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    fill(&mut log, 400, 1);
    log.flush_now().unwrap();
    let (recovery_point, synced_bytes) = (log.recovery_point(), log.size_bytes());
    drop(log);
    disk.kill();
    // Damage a batch below the recovery point. If recovery read that part of the log, it would truncate the log at this
    // batch.
    let path = Path::new(DIRECTORY).join("00000000000000000000.log");
    let file = disk.open(&path, crate::OpenMode::READ_WRITE).unwrap();
    file.write_all_at(b"x", synced_bytes / 2 + 70).unwrap();
    let log = open(&disk, &config, unclean(recovery_point));
    assert_eq!(log.log_end_offset(), Offset(1200));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn bytes_that_are_no_log_open_as_an_empty_one(bytes in prop::collection::vec(any::<u8>(), 0..400), index: Vec<u8>) {
        let disk = MemoryFileSystem::new();
        drop(open(&disk, &LogConfig::default(), unclean(Offset(0))));
        for (name, content) in [("log", &bytes), ("index", &index), ("timeindex", &index), ("txnindex", &index)] {
            let path = Path::new(DIRECTORY).join(format!("{:020}.{name}", 0));
            disk.open(&path, crate::OpenMode::CREATE).unwrap().write_all_at(content, 0).unwrap();
        }
        for name in ["leader-epoch-checkpoint", "00000000000000000000.snapshot"] {
            let path = Path::new(DIRECTORY).join(name);
            disk.open(&path, crate::OpenMode::CREATE).unwrap().write_all_at(&index, 0).unwrap();
        }
        for input in [clean(), unclean(Offset(0)), unclean(Offset(77))] {
            let log = try_open(&disk, &LogConfig::default(), input).unwrap();
            prop_assert_eq!(log.log_end_offset(), Offset(0));
        }
    }
}

#[test]
fn a_start_after_a_kill_creates_no_file_for_a_log_without_index_entries() {
    for is_synced in [false, true] {
        let (disk, config) = (MemoryFileSystem::new(), LogConfig::default());
        let mut log = open(&disk, &config, unclean(Offset(0)));
        let batches = fill(&mut log, 2, 1);
        if is_synced {
            log.flush_now().unwrap();
        }
        disk.kill();
        let names = disk.read_dir(Path::new(DIRECTORY)).unwrap();
        let log = open(&disk, &config, unclean(log.recovery_point()));
        assert_eq!(read_all(&log, Offset(0), 1_000), batches);
        assert_eq!(disk.read_dir(Path::new(DIRECTORY)).unwrap(), names);
    }
}
