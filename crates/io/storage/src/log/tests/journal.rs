//! Single cases of logs with a journal. `journal_model` tries random orders of events.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use partition::erasure::{ErasedKeys, Eraser};
use records::Decoders;
use types::{LogPosition, Offset, PartitionIndex, TopicIdPartition, TopicName, TopicPartition};

use super::cleaning_fixture;
use super::fixture::{NOW, batch, read_all, topic_id, unclean};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{FileSystem, Journal, Log, LogConfig, LogDirectory, LogError, OpenInput, OpenMode, with_file_budget};

/// One process on a disk.
pub(super) struct Process {
    pub(super) directory: LogDirectory,
    pub(super) journal: Arc<Journal>,
}

pub(super) fn id(index: usize) -> TopicIdPartition {
    let (topic_id, partition) = (topic_id(), PartitionIndex(index as i32));
    TopicIdPartition { topic_id, partition }
}

pub(super) fn name(index: usize) -> TopicPartition {
    let (topic, partition) = (TopicName::new("topic"), id(index).partition);
    TopicPartition { topic, partition }
}

impl Process {
    /// Starts as a broker does after a power cut. At most `open_files` logs keep their file open.
    pub(super) fn start(disk: &MemoryFileSystem, open_files: usize) -> Option<Self> {
        let files = with_file_budget(Arc::new(disk.clone()), open_files);
        let directory = LogDirectory::open(files, Path::new("/data")).ok()?;
        let journal = directory.open_journal(disk.calls_made()).ok()?;
        for (id, name) in journal.new_logs() {
            Log::recreate(disk, &directory.partition_path(&name), id.topic_id).ok()?;
        }
        journal.enable();
        Some(Self { directory, journal })
    }

    pub(super) fn open(&self, index: usize, input: OpenInput) -> Result<Log, LogError> {
        let (files, path) = (
            self.directory.shared_file_system(),
            self.directory.partition_path(&name(index)),
        );
        let config = LogConfig {
            segment_bytes: 6_000,
            index_interval_bytes: 200,
            tail_cache_bytes: 0,
            flush_messages: Some(1),
            ..LogConfig::default()
        };
        let link = self.journal.link(id(index), name(index).topic);
        Log::open_with(files, &path, topic_id(), config, input, Some(link))
    }

    pub(super) fn commit<'a>(&self, logs: impl IntoIterator<Item = &'a Log>) {
        self.journal.commit(logs.into_iter().map(|log| &**log.log_tail()));
    }

    fn logs(&self, count: usize) -> Vec<Log> {
        Vec::from_iter((0..count).map(|index| self.open(index, unclean(Offset::ZERO)).unwrap()))
    }
}

/// Appends in two steps, as a broker does.
pub(super) fn append(log: &mut Log, batch: &bytes::Bytes) -> Result<(), LogError> {
    log.append(std::slice::from_ref(batch), NOW)
}

fn append_one(log: &mut Log) {
    append(log, &batch(log.log_end_offset().0, 1, 1, 20, 0)).unwrap();
}

fn started(count: usize, open_files: usize) -> (MemoryFileSystem, Process, Vec<Log>) {
    let disk = MemoryFileSystem::new();
    let process = Process::start(&disk, open_files).unwrap();
    let logs = process.logs(count);
    (disk, process, logs)
}

fn journal_files(disk: &MemoryFileSystem) -> Vec<String> {
    let mut names = disk.read_dir(Path::new("/data")).unwrap();
    names.retain(|name| name.starts_with("klamm.journal"));
    names
}

fn write(disk: &MemoryFileSystem, path: &str, bytes: &[u8], position: u64) {
    let file = disk.open(Path::new(path), OpenMode::READ_WRITE).unwrap();
    file.write_all_at(bytes, position).unwrap();
    file.sync_data().unwrap();
}

#[test]
fn one_sync_makes_many_new_logs_durable_although_few_may_keep_a_file_open() {
    let (disk, process, mut logs) = started(50, 5);
    append_one(&mut logs[0]);
    process.commit(&logs);
    disk.take_device_writes();
    logs.iter_mut().for_each(append_one);
    process.commit(&logs);
    assert_eq!(disk.take_device_writes().len(), 1);
    assert!(logs.iter().all(|log| log.durable_end() == log.log_end_offset()));
    disk.power_cut(1);
    for (old, new) in logs.iter().zip(Process::start(&disk, 5).unwrap().logs(50)) {
        assert_eq!(read_all(&new, Offset::ZERO, 500).len() as i64, old.log_end_offset().0);
    }
}

#[test]
fn replayed_records_count_as_appended_at_the_start() {
    let (disk, process, mut logs) = started(1, 5);
    disk.set_clock(NOW);
    append_one(&mut logs[0]);
    process.commit(&logs);
    disk.power_cut(1);
    let input = OpenInput {
        now: NOW.plus_ms(60_000),
        ..unclean(Offset::ZERO)
    };
    let log = Process::start(&disk, 5).unwrap().open(0, input).unwrap();
    assert_eq!(log.log_end_offset(), Offset(1));
    assert_eq!(log.last_append_at(Offset::ZERO), NOW.plus_ms(60_000));
}

#[test]
fn a_write_back_that_failed_while_the_file_was_closed_takes_the_directory_offline() {
    let (disk, process, mut logs) = started(1, 0);
    append_one(&mut logs[0]);
    process.commit(&logs);
    write(&disk, "/data/topic-0/00000000000000000000.log", &[0; 20], 65);
    assert!(logs[0].flush_now().unwrap_err().is_storage_fault() && process.directory.health().is_offline());
    disk.kill();
    let logs = Process::start(&disk, 0).unwrap().logs(1);
    assert_eq!(read_all(&logs[0], Offset::ZERO, 500), [batch(0, 1, 1, 20, 0)]);
}

#[test]
fn a_failed_commit_is_not_retried_but_a_full_disk_only_causes_a_bypass() {
    for (operation, kind) in [
        (Operation::SyncData, ErrorKind::Other),
        (Operation::Write, ErrorKind::StorageFull),
    ] {
        let (disk, process, mut logs) = started(1, 1);
        append_one(&mut logs[0]);
        disk.fail(operation, "klamm.journal.0", kind);
        process.commit(&logs);
        disk.heal();
        process.commit(&logs);
        assert_eq!(logs[0].durable_end(), Offset::ZERO);
        assert_eq!(logs[0].flush_now().is_ok(), kind == ErrorKind::StorageFull);
    }
}

#[test]
fn an_abandoned_batch_does_not_return_in_place_of_the_next() {
    for seed in 0..20 {
        let (disk, process, mut logs) = started(1, 1);
        let abandoned = logs[0]
            .writer()
            .begin_append(&[batch(0, 1, 1, 30, 0)], NOW)
            .unwrap()
            .unwrap();
        abandoned.write().unwrap();
        logs[0].writer().abandon_append(abandoned).unwrap();
        append_one(&mut logs[0]);
        process.commit(&logs);
        if logs[0].log_tail().is_bypassing() {
            logs[0].flush_now().unwrap();
        }
        disk.power_cut(seed);
        let logs = Process::start(&disk, 1).unwrap().logs(1);
        assert_eq!(read_all(&logs[0], Offset::ZERO, 500), [batch(0, 1, 1, 20, 0)]);
    }
}

#[test]
fn a_damaged_group_is_kept_and_its_successors_never_continue_the_log() {
    let (disk, process, mut logs) = started(1, 1);
    for _ in 0..3 {
        append_one(&mut logs[0]);
        process.commit(&logs);
    }
    disk.power_cut(1);
    write(&disk, "/data/klamm.journal.0", b"x", 4096 + 100);
    disk.remove_dir_all(Path::new("/data/topic-0")).ok();
    let process = Process::start(&disk, 1).unwrap();
    let mut logs = process.logs(1);
    assert_eq!(logs[0].log_end_offset(), Offset(1));
    append_one(&mut logs[0]);
    logs[0].flush_now().unwrap();
    disk.power_cut(2);
    let process = Process::start(&disk, 1).unwrap();
    assert_eq!(process.logs(1)[0].log_end_offset(), Offset(2));
    process.journal.close().unwrap();
    assert_eq!(journal_files(&disk), ["klamm.journal.0.damaged"]);
}

#[test]
fn a_log_without_room_for_its_replay_keeps_its_entries() {
    let (disk, process, mut logs) = started(1, 1);
    append_one(&mut logs[0]);
    process.commit(&logs);
    disk.power_cut(1);
    disk.remove_dir_all(Path::new("/data/topic-0")).ok();
    let process = Process::start(&disk, 1).unwrap();
    disk.fail(Operation::Write, ".log", ErrorKind::StorageFull);
    assert!(process.open(0, unclean(Offset::ZERO)).unwrap_err().is_full());
    assert_eq!(process.journal.begin_round(), [id(0)].into());
    process.journal.free().unwrap();
    disk.heal();
    assert_eq!(process.logs(1)[0].log_end_offset(), Offset(1));
}

#[test]
fn a_journal_that_is_not_enabled_writes_no_file() {
    let (disk, process, mut logs) = started(1, 1);
    process.journal.close().unwrap();
    append_one(&mut logs[0]);
    process.commit(&logs);
    let _ = logs[0].writer().truncate_to(Offset::ZERO, NOW).unwrap();
    assert!(process.journal.begin_round().is_empty());
    process.journal.free().unwrap();
    assert_eq!(journal_files(&disk), [""; 0]);
}

#[test]
fn an_erasure_and_a_clean_shutdown_leave_no_records_in_the_journal() {
    let (disk, process, mut logs) = started(2, 2);
    assert_eq!(journal_files(&disk), [""; 0]);
    logs.iter_mut().for_each(append_one);
    process.commit(&logs);
    process.journal.release(&[(id(1), &name(1))]).unwrap();
    process.journal.erase();
    assert_eq!(process.journal.begin_round(), [id(0)].into());
    logs[0].flush_now().unwrap();
    process.journal.free().unwrap();
    assert_eq!(journal_files(&disk), ["klamm.journal"]);
    append_one(&mut logs[0]);
    process.commit(&logs[..1]);
    logs[0].close_clean().unwrap();
    process.journal.close().unwrap();
    assert_eq!(journal_files(&disk), [""; 0]);
}

#[test]
fn a_log_that_has_lost_synced_records_takes_the_journals_or_they_are_kept() {
    for (journaled_from, end, files) in [(0, 3, &[][..]), (1, 0, &["klamm.journal.0.damaged"])] {
        let (disk, process, mut logs) = started(1, 1);
        for offset in 0..3 {
            append_one(&mut logs[0]);
            if offset >= journaled_from {
                process.commit(&logs);
            }
            if offset == 0 {
                logs[0].flush_now().unwrap();
            }
        }
        disk.power_cut(1);
        let segment = disk.open(
            Path::new("/data/topic-0/00000000000000000000.log"),
            OpenMode::READ_WRITE,
        );
        segment.unwrap().set_len(0).unwrap();
        let process = Process::start(&disk, 1).unwrap();
        let mut log = process.open(0, unclean(Offset(1))).unwrap();
        assert_eq!(log.log_end_offset(), Offset(end));
        log.close_clean().unwrap();
        process.journal.close().unwrap();
        assert_eq!(journal_files(&disk), files);
    }
}

#[derive(Debug)]
struct AllKeys;

impl ErasedKeys for AllKeys {
    fn covers(&self, _: &[u8], _: LogPosition, _: bool) -> bool {
        true
    }
}

#[test]
fn a_log_that_gets_an_erased_record_back_from_the_journal_is_searched_again() {
    for has_lost_segments in [false, true] {
        let (disk, process, mut logs) = started(1, 1);
        cleaning_fixture::append(&mut logs[0], 1, &[(1, Some(1))]).unwrap();
        process.commit(&logs);
        let eraser = Eraser {
            keys: Arc::new(AllKeys),
            id: 1,
            end: LogPosition::MAX,
            decoders: Decoders::UNLIMITED,
        };
        logs[0].erase_unshared(&eraser, Offset::ZERO, u64::MAX, NOW).unwrap();
        disk.power_cut(1);
        for base_offset in [0, 1].into_iter().filter(|_| has_lost_segments) {
            let path = format!("/data/topic-0/{base_offset:020}.log");
            disk.remove_file(Path::new(&path)).unwrap();
        }
        let log = Process::start(&disk, 1).unwrap().open(0, unclean(Offset(1))).unwrap();
        let records = cleaning_fixture::count(&read_all(&log, Offset::ZERO, 500));
        assert_eq!(records == 1, has_lost_segments);
        assert_eq!(log.applied_erasure().is_none(), has_lost_segments);
    }
}
