//! What others find in a log whenever its writer has released the lock (UNLOCK-1), and how much a truncation reads.

use bytes::Bytes;
use records::{BatchBuilder, NewRecord};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::cleaning_fixture::{append, config, input};
use super::fixture::{NOW, fill, open, read_all, small_segments, unclean};
use crate::testing::MemoryFileSystem;
use crate::{CleaningStep, Log, LogConfig, LogLock, LogWriter};

/// A lock that calls `look` before and after each piece of work on the disk.
struct Watched<'a> {
    log: &'a mut Log,
    look: &'a mut dyn FnMut(&mut Log),
    confirms: bool,
}

impl LogLock for Watched<'_> {
    fn log(&self) -> &Log {
        self.log
    }

    fn log_mut(&mut self) -> &mut Log {
        self.log
    }

    fn run_unlocked(&mut self, work: &mut dyn FnMut()) {
        (self.look)(self.log);
        work();
        (self.look)(self.log);
    }

    fn confirm_truncation(&mut self, _: Offset) -> bool {
        self.confirms
    }
}

/// What a reader can find out. It also closes the idle files, so that each read opens them by name.
fn view(log: &mut Log) -> impl PartialEq + std::fmt::Debug + use<> {
    log.release_idle();
    let producers: Vec<_> = log.producers().entries().cloned().collect();
    let batches = read_all(log, log.log_start_offset(), 5000);
    (log.log_end_offset(), batches, log.epochs().to_vec(), producers)
}

/// 30 batches of one producer in several segments and three leader epochs.
fn filled(disk: &MemoryFileSystem) -> Log {
    let mut log = open(disk, &small_segments(), unclean(Offset(0)));
    for at in 0..30 {
        let batch = BatchBuilder::new()
            .base_offset(Offset(at.into()))
            .leader_epoch(LeaderEpoch(at / 10))
            .producer(ProducerId(7), ProducerEpoch(0), at)
            .with(NewRecord::new(NOW, "k", vec![0; 60]));
        log.append(&[batch.finish().unwrap()], NOW).unwrap();
    }
    log.flush_now().unwrap();
    log
}

type Change = fn(&mut LogWriter<'_>);

const TRUNCATIONS: [Change; 3] = [
    |log| drop(log.truncate_to(Offset(29), NOW).unwrap()),
    |log| drop(log.truncate_to(Offset(12), NOW).unwrap()),
    |log| drop(log.truncate_fully_and_start_at(Offset(50), NOW).unwrap()),
];

#[test]
fn readers_find_the_old_log_and_then_the_new_one() {
    let others: [Change; 2] = [
        |log| log.roll(NOW).unwrap(),
        |log| {
            log.hide_below(Offset(20));
            drop(log.delete_below_start(NOW).unwrap());
        },
    ];
    for change in TRUNCATIONS.into_iter().chain(others) {
        let log = &mut filled(&MemoryFileSystem::new());
        let (before, mut seen) = (view(log), Vec::new());
        let look = &mut |log: &mut Log| seen.push(view(log));
        change(&mut LogWriter::new(&mut Watched {
            log,
            look,
            confirms: true,
        }));
        assert!(!seen.is_empty());
        let after = view(log);
        for found in seen.into_iter().skip_while(|found| *found == before) {
            assert_eq!(found, after);
        }
    }
}

#[test]
fn a_truncation_that_is_not_confirmed_leaves_the_log_whole() {
    for truncate in TRUNCATIONS {
        let disk = MemoryFileSystem::new();
        let log = &mut filled(&disk);
        let before = view(log);
        let look = &mut |log: &mut Log| assert_eq!(view(log), before);
        truncate(&mut LogWriter::new(&mut Watched {
            log,
            look,
            confirms: false,
        }));
        assert_eq!(view(log), before);
        disk.power_cut(1);
        let reopened = open(&disk, &small_segments(), unclean(Offset(30)));
        let last_batch = |log: &Log| log.producers().entry(ProducerId(7)).unwrap().last_batch().copied();
        assert_eq!(last_batch(&reopened), last_batch(log));
        assert_eq!(reopened.log_end_offset(), Offset(30));
    }
}

#[test]
fn a_truncation_that_is_not_confirmed_leaves_a_snapshot_and_ends_planned_flushes() {
    let disk = MemoryFileSystem::new();
    let log = &mut filled(&disk);
    log.on_high_watermark(Offset(30));
    log.writer().roll(NOW).unwrap();
    let version = log.durability.truncations();
    let lock = &mut Watched {
        log,
        look: &mut |_| {},
        confirms: false,
    };
    drop(LogWriter::new(lock).truncate_to(Offset(12), NOW).unwrap());
    assert_ne!(log.durability.truncations(), version);
    log.hide_below(Offset(30));
    drop(log.writer().delete_below_start(NOW).unwrap());
    disk.kill();
    let reopened = open(&disk, &small_segments(), unclean(Offset(30)));
    assert!(reopened.producers().entry(ProducerId(7)).is_some());
}

#[test]
fn an_abandoned_append_after_a_large_gap_leaves_room_for_earlier_offsets() {
    let log = &mut filled(&MemoryFileSystem::new());
    let batch_at = |offset| {
        let batch = BatchBuilder::new()
            .base_offset(Offset(offset))
            .leader_epoch(LeaderEpoch(2));
        [batch.with(NewRecord::new(NOW, "k", "v")).finish().unwrap()]
    };
    let pending = log.writer().begin_append(&batch_at(1 << 40), NOW).unwrap().unwrap();
    log.writer().abandon_append(pending).unwrap();
    log.append(&batch_at(30), NOW).unwrap();
    log.release_idle();
    assert_eq!(log.segments().last().unwrap().base_offset, Offset(30));
    assert_eq!(read_all(log, Offset(30), 5000), batch_at(30));
}

#[test]
fn a_swap_of_segments_hides_no_record_and_shows_no_damage() {
    let log = &mut open(&MemoryFileSystem::new(), &config(), unclean(Offset(0)));
    let written: Vec<Bytes> = (0..60)
        .map(|at| append(log, 1, &[(at % 45, Some(at))]).unwrap())
        .collect();
    log.flush_now().unwrap();
    log.set_config(LogConfig {
        segment_bytes: 3000,
        ..config()
    });
    let mut cleaning = log.plan_cleaning(input(log)).unwrap();
    let mut looks = 0;
    let look = &mut |log: &mut Log| {
        looks += 1;
        let found = read_all(log, Offset(0), 300);
        assert!(written[15..].iter().all(|batch| found.contains(batch)));
        let mut check = log.check_segment(Offset(0)).unwrap();
        check.step(u64::MAX).unwrap();
        log.on_checked(check);
        assert_eq!(log.damage().count(), 0);
    };
    loop {
        match cleaning.step(u64::MAX).unwrap() {
            CleaningStep::More(_) => {}
            CleaningStep::Group(group) => {
                let lock = &mut Watched {
                    log,
                    look,
                    confirms: true,
                };
                assert!(LogWriter::new(lock).install_cleaned(&group).unwrap().0);
            }
            CleaningStep::Done(_) | CleaningStep::Overtaken => break,
        }
    }
    assert!(looks > 0);
}

#[test]
fn a_truncation_of_one_batch_reads_only_the_end_of_its_segment() {
    for is_closed in [false, true] {
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
        let mut batches = fill(&mut log, 20_000, 1);
        log.on_high_watermark(Offset(60_000));
        log.writer().write_producer_snapshot().unwrap();
        batches.extend(fill(&mut log, 2, 1));
        if is_closed {
            log.writer().roll(NOW).unwrap();
        }
        let before = disk.bytes_read();
        let outcome = log.writer().truncate_to(Offset(60_003), NOW).unwrap();
        let read = disk.bytes_read() - before;
        assert!(read < log.size_bytes() / 50, "{read} of {} bytes", log.size_bytes());
        assert_eq!(outcome.log_end_offset, Offset(60_003));
        assert_eq!(read_all(&log, Offset(0), 1 << 20), batches[..20_001]);
    }
}
