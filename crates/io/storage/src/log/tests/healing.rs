//! Damaged and missing segments: no read returns or skips a damaged batch, and a repair restores the log (promise HEAL).

use std::path::{Path, PathBuf};

use bytes::Bytes;
use records::{Batch, BatchBuilder, EndTransactionMarker, NewRecord, Tail, batches};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::fixture::{DIRECTORY, NOW, batch, fill, open, read_all, request, small_segments, unclean};
use super::transactions::{Entry, consume, write};
use crate::testing::MemoryFileSystem;
use crate::{Damage, FileSystem, Log, LogError, OpenInput, OpenMode, RepairStep, read_file};

/// When the damage happens.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum While {
    Running,
    Stopped,
    Killed,
}

pub(super) const TIMES: [While; 3] = [While::Running, While::Stopped, While::Killed];

/// Writes a log, and lets `harm` damage its disk.
pub(super) fn harmed(
    write: impl Fn(&mut Log),
    time: While,
    harm: impl FnOnce(&MemoryFileSystem),
) -> (MemoryFileSystem, Log) {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    write(&mut log);
    let end = log.log_end_offset();
    let mut input = OpenInput {
        kept_writes: true,
        high_watermark: end,
        ..unclean(Offset(0))
    };
    match time {
        While::Running => log.flush_now().unwrap(),
        While::Stopped => (input.clean_shutdown, input.recovery_point) = (true, log.close_clean().unwrap()),
        While::Killed => {}
    }
    log.release_idle();
    harm(&disk);
    if time != While::Running {
        log = open(&disk, &small_segments(), input);
    }
    (disk, log)
}

pub(super) fn whole(write: impl Fn(&mut Log)) -> Log {
    harmed(write, While::Running, |_| {}).1
}

/// Three segments of six batches, in three leader epochs.
pub(super) fn plain(log: &mut Log) {
    for (count, epoch) in [(4, 0), (9, 1), (5, 4)] {
        fill(log, count, epoch);
    }
}

fn segment_path(base_offset: Offset) -> PathBuf {
    Path::new(DIRECTORY).join(format!("{:020}.log", base_offset.0))
}

/// Flips a bit of the batch with this index.
pub(super) fn flip(disk: &MemoryFileSystem, good: &Log, index: usize, (byte, bit): (u64, u8)) {
    let all = read_all(good, Offset(0), 5000);
    let mut position = all[..index].iter().map(|batch| batch.len() as u64).sum::<u64>() + byte;
    for segment in good.segments() {
        if position < segment.size_bytes {
            let file = disk
                .open(&segment_path(segment.base_offset), OpenMode::READ_WRITE)
                .unwrap();
            let mut byte = [0];
            file.read_at(&mut byte, position).unwrap();
            return file.write_all_at(&[byte[0] ^ (1 << bit)], position).unwrap();
        }
        position -= segment.size_bytes;
    }
}

/// Checks all segments, as the scrub does.
pub(super) fn scrub(log: &mut Log) -> Vec<Damage> {
    log.suspects();
    for segment in log.segments().collect::<Vec<_>>() {
        let mut check = log.check_segment(segment.base_offset).unwrap();
        while !check.step(300).unwrap().1 {}
        if log.on_checked(check)
            && let Ok(Some(mut rebuilt)) = log.index_check(segment.base_offset).unwrap().run()
        {
            log.writer().install_indexes(&mut rebuilt).unwrap();
        }
    }
    log.writer().note_damage(NOW).unwrap();
    log.damage().cloned().collect()
}

/// Repairs all damage from `good`, or skips it.
pub(super) fn heal(log: &mut Log, good: Option<&Log>) {
    while let Some(damage) = scrub(log).first() {
        log.writer().prepare_repair(damage, NOW).unwrap();
        log.flush_now().unwrap();
        let mut repair = log.begin_repair(damage.segment).unwrap();
        'segment: loop {
            let damage = match repair.step(300).unwrap() {
                RepairStep::More => continue,
                RepairStep::Done => break,
                RepairStep::Damage(damage) => damage,
            };
            while repair.reached() < damage.offsets.end {
                match good {
                    _ if repair.is_full(&damage) => break 'segment,
                    None => repair.skip(&damage, NOW).unwrap(),
                    Some(good) => {
                        let read = good.read(request(repair.reached().0, 1)).unwrap();
                        let end = read.next_offset.min(damage.offsets.end);
                        let mut copies = vec![Batch::parse(&read.into_bytes()).unwrap()];
                        copies.retain(|copy| copy.header.base_offset < end);
                        repair.fill(&copies, end).unwrap();
                    }
                }
            }
        }
        assert!(log.writer().install_repaired(&repair.finish().unwrap(), NOW).unwrap());
        log.flush_now().unwrap();
    }
    assert!(!log.needs_healing());
}

/// Reads from every offset. Each read fails, or returns what the undamaged log does. Returns the failed offsets.
pub(super) fn failing_offsets(log: &Log, good: &Log, case: &str) -> Vec<i64> {
    let fails = |from: &i64| {
        let expected = good.read(request(*from, 5000)).unwrap().into_bytes();
        match log.read(request(*from, 5000)) {
            Ok(read) => {
                let read = read.into_bytes();
                assert!(!read.is_empty() && expected.starts_with(&read), "{case}: from {from}");
                false
            }
            Err(LogError::Corrupt { .. }) => true,
            Err(error) => panic!("{case}: {error}"),
        }
    };
    (0..good.log_end_offset().0).filter(fails).collect()
}

pub(super) fn assert_equal(log: &Log, good: &Log, case: &str) {
    assert_eq!(
        read_all(log, Offset(0), 5000),
        read_all(good, Offset(0), 5000),
        "{case}"
    );
    let epochs = |log: &Log| {
        (0..log.log_end_offset().0)
            .map(|at| log.epoch_at(Offset(at)))
            .collect::<Vec<_>>()
    };
    assert_eq!(epochs(log), epochs(good), "{case}");
}

#[test]
fn a_new_leader_notices_an_epoch_above_its_own_in_the_last_batch() {
    for epochs in [&[2][..], &[1, 2], &[2, 2]] {
        let write = |log: &mut Log| {
            for epoch in epochs {
                fill(log, 1, *epoch);
            }
        };
        let (good, last) = (whole(write), epochs.len() - 1);
        for bit in [(12, 6), (13, 2), (15, 3)] {
            let case = format!("{epochs:?}, {bit:?}");
            let (_, mut log) = harmed(write, While::Killed, |disk| flip(disk, &good, last, bit));
            log.check_recovered_epoch(LeaderEpoch(5));
            assert_eq!(log.epochs(), good.epochs(), "{case}");
            assert_eq!(failing_offsets(&log, &good, &case).len(), 3, "{case}");
            let damage = scrub(&mut log).remove(0);
            let remains = log.check_segment(damage.segment).unwrap().remains(&damage).unwrap();
            let other = BatchBuilder::new().with(NewRecord::new(NOW, "other", "record"));
            let copies = [read_all(&good, Offset(0), 5000).remove(last), other.finish().unwrap()];
            let refused = copies.map(|copy| remains.contradict(&Batch::parse(&copy).unwrap()));
            assert_eq!(refused, [false, true], "{case}");
            heal(&mut log, Some(&good));
            assert_equal(&log, &good, &case);
        }
    }
}

#[test]
fn several_batches_with_an_epoch_above_the_leaders_are_not_damaged() {
    let (_, mut log) = harmed(plain, While::Killed, |_| {});
    log.check_recovered_epoch(LeaderEpoch(3));
    assert_equal(&log, &whole(plain), "outdated metadata");
}

#[test]
fn no_producer_snapshot_brings_back_a_skipped_batch_that_was_not_committed() {
    let write = |log: &mut Log| write(log, &[Entry::Put(7, 1)]);
    let good = whole(write);
    let batches = |log: &Log| log.producers().entries().flat_map(|entry| entry.batches()).count();
    // The first replica skips the batch, and the second copies from the first.
    let mut other = None;
    for replica in 1..=2 {
        let (disk, mut log) = harmed(write, While::Running, |disk| flip(disk, &good, 0, (65, 0)));
        log.on_high_watermark(Offset::ZERO);
        assert_eq!(batches(&log), 1);
        heal(&mut log, other.as_ref());
        let reopened = open(&disk, &small_segments(), unclean(log.log_end_offset()));
        assert_eq!([&log, &reopened].map(batches), [0, 0], "replica {replica}");
        other = Some(reopened);
    }
}

#[test]
fn a_flipped_bit_is_never_read_and_is_repaired() {
    let good = whole(plain);
    // Bits of the base offset, length, leader epoch, magic byte, CRC, attributes, last offset delta, count and a record.
    let low_bits = [7, 11, 15]
        .into_iter()
        .flat_map(|byte| [0, 1, 2, 7].map(|bit| (byte, bit)));
    let others = [0, 3, 8, 10, 12, 16, 17, 22, 24, 26, 42, 60, 100].map(|byte| (byte, 0));
    let bits: Vec<(u64, u8)> = low_bits.chain(others).chain([(0, 7), (12, 7), (26, 1)]).collect();
    for time in TIMES {
        for index in [0, 2, 4, 5, 6, 12, 13, 16, 17] {
            for bit in &bits {
                let case = format!("{time:?}, batch {index}, {bit:?}");
                let (_, mut log) = harmed(plain, time, |disk| flip(disk, &good, index, *bit));
                let first = 3 * index as i64;
                if log.log_end_offset() < good.log_end_offset() {
                    // Nothing tells where the last batch ends if its offset delta or its count is damaged.
                    assert!(
                        index == 17 && [24, 26, 60].contains(&bit.0) && log.was_incomplete(),
                        "{case}"
                    );
                    continue;
                }
                if time == While::Killed && (12..16).contains(&bit.0) {
                    // No epoch is recorded yet. A wrong one that still ascends looks like a new leadership.
                    if scrub(&mut log).is_empty() {
                        assert!([0, 4, 12, 13, 17].contains(&index), "{case}");
                    } else {
                        heal(&mut log, Some(&good));
                        assert_equal(&log, &good, &case);
                    }
                    continue;
                }
                let failing = failing_offsets(&log, &good, &case);
                assert!(
                    failing.starts_with(&[first, first + 1, first + 2]) && failing.len() <= 6,
                    "{case}: {failing:?}"
                );
                assert!(time != While::Killed || log.was_incomplete(), "{case}");
                heal(&mut log, Some(&good));
                assert_equal(&log, &good, &case);
            }
        }
    }
}

#[test]
fn only_the_fields_outside_the_crc_are_restored_without_a_copy() {
    let good = whole(plain);
    for (byte, is_restored) in [
        (3, true),
        (7, true),
        (11, true),
        (15, true),
        (16, true),
        (17, false),
        (100, false),
    ] {
        let (_, mut log) = harmed(plain, While::Running, |disk| flip(disk, &good, 2, (byte, 3)));
        let damage = scrub(&mut log).remove(0);
        let remains = log.check_segment(damage.segment).unwrap().remains(&damage).unwrap();
        let original = Batch::parse(&good.read(request(6, 1)).unwrap().into_bytes()).unwrap();
        assert!(remains.is_original(&original), "{byte}");
        assert!(
            !remains.is_original(&Batch::parse(&batch(7, 0, 3, 20, 60)).unwrap()),
            "{byte}"
        );
        let salvaged = remains.salvaged.map(|batches| batches[0].bytes.clone());
        assert_eq!(salvaged, is_restored.then_some(original.bytes), "{byte}");
    }
}

#[test]
fn the_last_batch_of_a_shortened_segment_does_not_stand_for_the_lost_ones() {
    let good = whole(plain);
    let original = Batch::parse(&good.read(request(6, 1)).unwrap().into_bytes()).unwrap();
    for time in TIMES {
        let (_, mut log) = harmed(plain, time, |disk| {
            flip(disk, &good, 2, (100, 3));
            let file = disk.open(&segment_path(Offset(0)), OpenMode::READ_WRITE).unwrap();
            file.set_len(3 * original.bytes.len() as u64).unwrap();
        });
        let damage = scrub(&mut log).remove(0);
        let remains = log.check_segment(damage.segment).unwrap().remains(&damage).unwrap();
        assert!(!remains.is_original(&original), "{time:?}");
    }
}

#[test]
fn a_search_by_time_returns_no_damaged_offset() {
    let good = whole(plain);
    let last_of_segment = Batch::parse(&good.read(request(15, 1)).unwrap().into_bytes()).unwrap();
    let (_, log) = harmed(plain, While::Running, |disk| flip(disk, &good, 5, (4, 2)));
    let found = log.time_lookup().find(last_of_segment.header.largest_timestamp());
    assert!(found.as_ref().is_err_and(LogError::is_damage), "{found:?}");
}

/// Producer 1 aborts, and producer 2 commits. Each transaction spans several segments.
fn transactions(log: &mut Log) {
    for at in 0..60 {
        let (producer, committed) = (ProducerId(1 + at % 2), at % 2 == 1);
        let builder = if at % 20 >= 18 {
            let marker = EndTransactionMarker {
                committed,
                coordinator_epoch: 0,
            };
            BatchBuilder::end_transaction(producer, ProducerEpoch(0), marker, NOW)
        } else {
            let builder = BatchBuilder::new().producer(producer, ProducerEpoch(0), 0);
            builder
                .transactional(true)
                .with(NewRecord::new(NOW, Bytes::new(), vec![0; 40]))
        };
        let batch = builder
            .base_offset(Offset(at))
            .leader_epoch(LeaderEpoch(at as i32 / 25));
        log.append(&[batch.finish().unwrap()], NOW).unwrap();
        log.on_high_watermark(log.log_end_offset());
    }
}

/// Asserts that each readable record of producer 1 below the last stable offset counts as aborted.
fn assert_no_aborted_record_is_stable(log: &Log, case: &str) {
    for offset in (0..log.last_stable_offset(log.log_end_offset()).0).step_by(2) {
        let Ok(read) = log.read(request(offset, 1)) else {
            continue;
        };
        let aborted = log.aborted_transactions(Offset(offset), read.next_offset);
        let batch = Batch::parse(&read.into_bytes()).unwrap().header;
        let is_aborted = aborted.iter().any(|entry| entry.first_offset.0 <= offset);
        assert!(
            is_aborted || batch.record_count == 0 || batch.is_control(),
            "{case}: offset {offset}"
        );
    }
}

#[test]
fn missing_and_short_segments_are_noticed_and_repaired_with_their_transactions() {
    let good = whole(transactions);
    let bases: Vec<Offset> = good.segments().map(|segment| segment.base_offset).collect();
    for time in TIMES {
        for (lost, kept_bytes) in [
            (0..1, None),
            (2..3, None),
            (1..5, None),
            (2..3, Some(110)),
            (4..5, Some(50)),
        ] {
            let case = format!("{time:?}, segments {lost:?}, {kept_bytes:?}");
            let (disk, mut log) = harmed(transactions, time, |disk| {
                for base in &bases[lost.clone()] {
                    let path = segment_path(*base);
                    match kept_bytes {
                        Some(bytes) => disk.open(&path, OpenMode::READ_WRITE).unwrap().set_len(bytes).unwrap(),
                        None => disk.remove_file(&path).unwrap(),
                    }
                }
            });
            assert_eq!(log.was_incomplete(), time != While::Running, "{case}");
            assert_eq!(
                failing_offsets(&log, &good, &case).last(),
                Some(&(bases[lost.end].0 - 1)),
                "{case}"
            );
            assert_no_aborted_record_is_stable(&log, &case);
            heal(&mut log, Some(&good));
            for _ in 0..2 {
                assert_equal(&log, &good, &case);
                let end = good.log_end_offset();
                assert_eq!(log.last_stable_offset(end), end, "{case}");
                assert_eq!(
                    log.aborted_transactions(Offset(0), end),
                    good.aborted_transactions(Offset(0), end),
                    "{case}"
                );
                let input = OpenInput {
                    high_watermark: end,
                    ..unclean(log.recovery_point())
                };
                log = open(&disk, &small_segments(), input);
                assert!(!log.was_incomplete(), "{case}");
            }
        }
    }
}

#[test]
fn a_missing_last_segment_makes_the_log_incomplete_until_the_broker_has_registered() {
    let last = whole(plain).segments().last().unwrap().base_offset;
    let (disk, log) = harmed(plain, While::Killed, |disk| {
        disk.remove_file(&segment_path(last)).unwrap()
    });
    assert!(log.was_incomplete());
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    assert!(log.was_incomplete());
    log.writer().note_damage(NOW).unwrap();
    assert!(!open(&disk, &small_segments(), unclean(Offset(0))).was_incomplete());
}

#[test]
fn a_skip_keeps_the_damaged_bytes_and_the_outcome_of_transactions() {
    let good = whole(transactions);
    for time in TIMES {
        for index in [17, 18, 19] {
            let case = format!("{time:?}, batch {index}");
            let (disk, mut log) = harmed(transactions, time, |disk| flip(disk, &good, index, (70, 0)));
            assert_no_aborted_record_is_stable(&log, &case);
            heal(&mut log, None);
            let kept = read_file(&disk, &Path::new(DIRECTORY).join(format!("{index:020}.damaged"))).unwrap();
            assert_eq!(
                kept.map(|kept| kept.len()),
                Some(read_all(&good, Offset(0), 5000)[index].len())
            );
            // A new replica derives the transactions from the batches alone.
            let all = read_all(&log, Offset(0), 5000);
            assert_eq!(batches(&Bytes::from(all.concat()), Tail::Whole).count(), 60, "{case}");
            for log in [whole(|copy| copy.append(&all, NOW).unwrap()), log].iter_mut() {
                log.on_high_watermark(Offset(60));
                assert_eq!(log.last_stable_offset(Offset(60)), Offset(60), "{case}");
                assert_no_aborted_record_is_stable(log, &case);
            }
        }
    }
}

#[test]
fn a_repair_restores_a_directory_that_was_removed_under_the_running_log() {
    let good = whole(plain);
    let (disk, mut log) = harmed(plain, While::Running, |disk| {
        disk.remove_dir_all(Path::new(DIRECTORY)).unwrap()
    });
    heal(&mut log, Some(&good));
    log.flush_now().unwrap();
    assert_equal(&open(&disk, &small_segments(), unclean(Offset(0))), &good, "reopened");
}

#[test]
fn a_batch_in_the_value_of_a_torn_batch_is_not_taken_for_a_record() {
    let write = |log: &mut Log| {
        fill(log, 2, 0);
        let value = [&batch(7, 0, 1, 5, 0)[..], &[0; 100]].concat();
        let outer = BatchBuilder::new().base_offset(Offset(6)).leader_epoch(LeaderEpoch(0));
        let outer = outer.with(NewRecord::new(NOW, Bytes::new(), value)).finish().unwrap();
        log.append(&[outer], NOW).unwrap();
    };
    let (_, log) = harmed(write, While::Killed, |disk| {
        let file = disk.open(&segment_path(Offset(0)), OpenMode::READ_WRITE).unwrap();
        file.set_len(file.len().unwrap() - 50).unwrap();
    });
    assert_eq!(log.log_end_offset(), Offset(6));
}

#[test]
fn a_log_that_starts_anew_lower_is_not_taken_for_incomplete() {
    let write = |log: &mut Log| {
        plain(log);
        drop(log.writer().truncate_fully_and_start_at(Offset(0), NOW).unwrap());
        fill(log, 1, 5);
    };
    assert!(!harmed(write, While::Killed, |_| {}).1.was_incomplete());
}

#[test]
fn an_abort_that_arrives_while_its_only_batch_is_damaged_is_known_after_the_repair() {
    let begin = |log: &mut Log| {
        write(log, &[Entry::Put(1, 1), Entry::Put(2, 2), Entry::Commit(2)]);
        log.flush_now().unwrap();
        log.writer().write_active_checksums().unwrap();
    };
    let (good, disk) = (whole(begin), harmed(begin, While::Running, |_| {}).0);
    flip(&disk, &good, 0, (64, 0));
    let mut log = open(&disk, &small_segments(), unclean(Offset(3)));
    write(&mut log, &[Entry::Abort(1)]);
    heal(&mut log, Some(&good));
    log.on_high_watermark(Offset(4));
    assert_eq!(consume(&log, Offset(0)), [(2, Offset(1))]);
}

#[test]
fn deleted_segments_are_not_missing_when_a_kill_precedes_the_checkpoint() {
    let deletions: [fn(&mut Log); 2] = [
        |log| {
            let second = log.segments().nth(1).unwrap().base_offset;
            let deletion = log.writer().advance_log_start(second, NOW).unwrap().deletion;
            deletion.unwrap().run().unwrap();
        },
        |log| drop(log.writer().truncate_fully_and_start_at(Offset(100), NOW).unwrap()),
    ];
    for delete in deletions {
        let write = |log: &mut Log| {
            plain(log);
            delete(log);
            fill(log, 1, 4);
        };
        let (_, mut log) = harmed(write, While::Killed, |_| {});
        assert!(log.log_start_offset() > Offset(0) && !log.was_incomplete());
        assert_eq!(scrub(&mut log), []);
    }
}

#[test]
fn a_segment_that_is_missing_behind_deleted_ones_is_noticed() {
    let bases: Vec<_> = whole(plain).segments().map(|segment| segment.base_offset).collect();
    let write = |log: &mut Log| {
        plain(log);
        drop(log.writer().advance_log_start(bases[1], NOW).unwrap());
    };
    let remove = |disk: &MemoryFileSystem| disk.remove_file(&segment_path(bases[1])).unwrap();
    let (_, mut log) = harmed(write, While::Killed, remove);
    assert_eq!(scrub(&mut log)[0].offsets, bases[1]..bases[2]);
}

#[test]
fn missing_records_at_a_log_start_inside_a_batch_begin_with_that_batch() {
    let good = whole(plain);
    let (disk, _) = harmed(plain, While::Running, |disk| {
        disk.remove_file(&segment_path(Offset(0))).unwrap()
    });
    let input = OpenInput {
        log_start_offset: Offset(4),
        high_watermark: good.log_end_offset(),
        ..unclean(good.log_end_offset())
    };
    let mut log = open(&disk, &small_segments(), input);
    log.writer().extend_lost_start(Offset(3), NOW).unwrap();
    heal(&mut log, Some(&good));
    assert_eq!(log.log_start_offset(), Offset(4));
    assert_eq!(read_all(&log, Offset(4), 5000), read_all(&good, Offset(4), 5000));
}

#[test]
fn a_repair_leaves_the_cleaner_checkpoint_at_the_removal_horizon() {
    let good = whole(plain);
    let (_, mut log) = harmed(plain, While::Running, |disk| flip(disk, &good, 1, (65, 0)));
    log.set_first_dirty_offset(Offset(12));
    log.writer().set_removal_horizon(Offset(9)).unwrap();
    heal(&mut log, Some(&good));
    assert_eq!(log.cleaned_up_to(), Some(Offset(9)));
}
