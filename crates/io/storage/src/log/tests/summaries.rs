//! A log that starts from its summary behaves like the log that it was (SUMMARY-1 to SUMMARY-3).

use std::path::Path;
use std::sync::Arc;

use records::{BatchBuilder, NewRecord};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::fixture::{DIRECTORY, NOW, fill, open, read_all, small_segments, topic_id, unclean};
use super::journal::name;
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, Log, LogDirectory, LogSummary, OpenInput, OpenMode, read_file};

fn after_kill(end: Offset) -> OpenInput {
    OpenInput {
        kept_writes: true,
        high_watermark: end,
        ..unclean(Offset::ZERO)
    }
}

fn idle_log(disk: &MemoryFileSystem, batches: usize) -> Log {
    let mut log = open(disk, &small_segments(), unclean(Offset::ZERO));
    fill(&mut log, batches / 2, 1);
    if batches > 0 {
        let numbered = BatchBuilder::new()
            .base_offset(log.log_end_offset())
            .leader_epoch(LeaderEpoch(2))
            .producer(ProducerId(7), ProducerEpoch(0), 0)
            .with(NewRecord::new(TimestampMs(5), "k", "v"));
        log.append(&[numbered.finish().unwrap()], NOW).unwrap();
    }
    fill(&mut log, batches / 2, 2);
    log.flush_now().unwrap();
    log.on_high_watermark(log.log_end_offset());
    log
}

fn summary_of(log: &Log) -> Option<LogSummary> {
    log.summary_task(1)?.run()
}

fn start(disk: &MemoryFileSystem, summary: &LogSummary, input: OpenInput) -> Option<Log> {
    assert_eq!(summary.topic_id_if_current(disk, Path::new(DIRECTORY))?, topic_id());
    let mut log = Log::from_summary(Arc::new(disk.clone()), Path::new(DIRECTORY), summary, input, None).unwrap()?;
    log.set_config(small_segments());
    Some(log)
}

fn files(disk: &MemoryFileSystem) -> Vec<(String, Option<Vec<u8>>)> {
    let names = disk.read_dir(Path::new(DIRECTORY)).unwrap().into_iter();
    Vec::from_iter(names.map(|name| (name.clone(), read_file(disk, &Path::new(DIRECTORY).join(name)).unwrap())))
}

#[test]
fn a_start_reads_no_file_and_later_writes_the_same_files_as_the_old_process() {
    for batches in 0..40 {
        let (kept, killed) = (MemoryFileSystem::new(), MemoryFileSystem::new());
        let (mut old, summary) = (idle_log(&kept, batches), summary_of(&idle_log(&killed, batches)));
        killed.kill();
        let read = killed.bytes_read();
        let mut new = start(&killed, &summary.unwrap(), after_kill(old.log_end_offset())).unwrap();
        assert_eq!(killed.bytes_read(), read);
        assert!(new.summary_task(0).is_none());
        assert_eq!((new.epochs(), new.size_bytes()), (old.epochs(), old.size_bytes()));
        assert_eq!(read_all(&new, Offset::ZERO, 300), read_all(&old, Offset::ZERO, 300));
        for log in [&mut old, &mut new] {
            fill(log, 15, 3);
            log.close_clean().unwrap();
        }
        assert_eq!(files(&killed), files(&kept), "{batches} batches");
    }
}

#[test]
fn no_summary_outlasts_a_change_of_its_log() {
    let changes: [fn(&mut Log, &MemoryFileSystem); 6] = [
        |log, _| drop(fill(log, 1, 2)),
        |log, _| log.writer().roll(NOW).unwrap(),
        |log, _| {
            let offset = log.log_end_offset().plus(-3);
            let _ = log.writer().truncate_to(offset, NOW).unwrap();
            fill(log, 1, 3);
        },
        |log, _| drop(log.writer().advance_log_start(Offset(40), NOW).unwrap()),
        |log, disk| disk.remove_file(&log.files.path(Offset::ZERO, "log")).unwrap(),
        |log, disk| {
            let first = disk.open(&log.files.path(Offset::ZERO, "log"), OpenMode::READ_WRITE);
            first.unwrap().write_all_at(b"x", 70).unwrap();
        },
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let disk = MemoryFileSystem::new();
        let mut log = idle_log(&disk, 20);
        let (summary, end) = (summary_of(&log).unwrap(), log.log_end_offset());
        change(&mut log, &disk);
        assert!(start(&disk, &summary, after_kill(end)).is_none(), "change {number}");
    }
}

#[test]
fn a_log_that_has_lost_a_file_or_bytes_while_it_was_open_gets_no_summary() {
    for (name, is_removed) in [
        ("00000000000000000000.log", true),
        ("00000000000000000000.log", false),
        ("partition.metadata", true),
    ] {
        let (disk, path) = (MemoryFileSystem::new(), Path::new(DIRECTORY).join(name));
        let log = idle_log(&disk, 4);
        disk.open(&path, OpenMode::READ_WRITE).unwrap().set_len(5).unwrap();
        if is_removed {
            disk.remove_file(&path).unwrap();
        }
        assert!(summary_of(&log).is_none(), "{name}");
    }
}

#[test]
fn the_scrub_repairs_a_topic_id_that_a_summary_hides() {
    let (disk, directory) = (MemoryFileSystem::new(), Path::new(DIRECTORY));
    let mut log = idle_log(&disk, 4);
    let file = disk.open(&directory.join("partition.metadata"), OpenMode::READ_WRITE);
    file.unwrap().write_all_at(b"B", 25).unwrap();
    log.writer().restore_topic_id().unwrap();
    assert_eq!(crate::log::read_topic_id(&disk, directory).unwrap(), Some(topic_id()));
}

#[test]
fn unsynced_or_unreplicated_records_and_a_power_cut_need_a_real_start() {
    let disk = MemoryFileSystem::new();
    let mut log = idle_log(&disk, 4);
    let (summary, end) = (summary_of(&log).unwrap(), log.log_end_offset());
    let after_power_cut = OpenInput {
        kept_writes: false,
        ..after_kill(end)
    };
    assert!(start(&disk, &summary, after_power_cut).is_none());
    assert!(start(&disk, &summary, after_kill(end.plus(-1))).is_none());
    fill(&mut log, 1, 2);
    log.on_high_watermark(log.log_end_offset());
    assert!(summary_of(&log).is_none());
}

#[test]
fn a_damaged_file_gives_only_the_summaries_before_the_damage() {
    let disk = MemoryFileSystem::new();
    let summary = summary_of(&idle_log(&disk, 4)).unwrap();
    let directory = LogDirectory::open(Arc::new(disk.clone()), Path::new("/data")).unwrap();
    assert!(directory.add_summaries(&[0, 1].map(|index| (name(index), summary.clone()))));
    assert_eq!(directory.summaries().entries, Some(2));
    let file = disk
        .open(Path::new("/data/klamm.summaries"), OpenMode::READ_WRITE)
        .unwrap();
    file.write_all_at(b"x", file.len().unwrap() - 1).unwrap();
    let found = directory.summaries();
    assert!(found.entries.is_none() && found.get("topic-1").is_none());
    assert!(
        directory
            .summarised_partition("topic-0", found.get("topic-0").unwrap())
            .is_some()
    );
}
