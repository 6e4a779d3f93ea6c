//! Tests whether a startup treats its log directories as clean, after different kinds of shutdown (UNCLEAN-1) and after
//! interrupted moves between directories (MOVE-3).

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use records::{BatchBuilder, NewRecord};
use storage::testing::{MemoryFileSystem, Operation};
use storage::{Checkpoint, CheckpointEntry, FileSystem, Log, LogConfig, OpenMode, RealFileSystem};
use types::{
    BootId, BrokerEpoch, BrokerId, Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition, TopicName,
    TopicPartition, Uuid,
};

use crate::logs::{FoundLogs, LogManager, RecoveryThreads};

/// Starts and stops a broker on the directory. The broker registers if `registered` is set, and shuts down cleanly if
/// `ends_well` is true. Returns whether the startup found the directory unclean.
fn life(folder: &tempfile::TempDir, boot: &str, registered: Option<i64>, ends_well: bool) -> bool {
    let file_system: Arc<dyn FileSystem> = Arc::new(RealFileSystem);
    let path = folder.path().join("data");
    let mut ids = 0;
    let mut new_id = || {
        ids += 1;
        Uuid::from_bytes([ids; 16])
    };
    let logs = LogManager::open(&file_system, &[path], None, BrokerId(1), &mut new_id).unwrap();
    let boot = BootId(boot.to_owned());
    let found = logs.load(&boot, TimestampMs(1), RecoveryThreads::Caller).unwrap();
    let epoch = registered.map_or(BrokerEpoch::NONE, BrokerEpoch);
    if registered.is_some() {
        logs.write_incarnation(&boot, epoch).unwrap();
    }
    if ends_well {
        logs.write_clean_shutdown(0, epoch).unwrap();
    }
    found.unclean
}

#[test]
fn a_kill_is_clean_and_another_boot_is_not_unless_the_stop_was() {
    let folder = tempfile::tempdir().unwrap();
    assert!(life(&folder, "a", Some(1), false), "blank");
    assert!(!life(&folder, "a", Some(2), false), "killed");
    assert!(life(&folder, "b", Some(3), true), "the power failed");
    assert!(
        !life(&folder, "c", Some(4), false),
        "stopped in good order, then another boot"
    );
}

#[test]
fn a_life_that_was_never_registered_makes_nothing_clean() {
    let folder = tempfile::tempdir().unwrap();
    assert!(life(&folder, "a", None, true), "blank");
    assert!(
        life(&folder, "a", Some(1), false),
        "still blank, though stopped in good order"
    );
    assert!(life(&folder, "b", None, true), "the power failed");
    assert!(
        life(&folder, "b", Some(2), false),
        "still unclean, because no broker has registered since"
    );
}

/// Starts a broker on two directories. Returns the log manager and the logs that it has found.
fn two_directories(disk: &MemoryFileSystem) -> (LogManager, FoundLogs) {
    let file_system: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let paths = [PathBuf::from("/one"), PathBuf::from("/two")];
    let mut ids = 0;
    let mut new_id = || {
        ids += 1;
        Uuid::from_bytes([ids; 16])
    };
    let logs = LogManager::open(&file_system, &paths, None, BrokerId(1), &mut new_id).unwrap();
    let found = load(&logs, RecoveryThreads::Caller);
    (logs, found)
}

#[test]
fn a_file_belongs_to_the_innermost_directory_around_it() {
    let disk: Arc<dyn FileSystem> = Arc::new(MemoryFileSystem::new());
    let paths = ["/data", "/data/more", "/data2"].map(PathBuf::from);
    let logs = LogManager::open(&disk, &paths, None, BrokerId(1), &mut || Uuid::from_u128(1)).unwrap();
    let files = ["/data/t-0", "/data/more/t-0/0.log", "/data2/t-0", "/elsewhere"];
    let directories = files.map(|file| logs.directory_of(Path::new(file)));
    assert_eq!(directories, [Some(0), Some(1), Some(2), None]);
}

/// A copy of a directory in use lacks the records written after the copy. But it has the original's incarnation file,
/// so its boot id still matches.
#[test]
fn a_copy_of_a_directory_in_use_is_unclean_in_the_same_boot() {
    let boot = BootId("boot".to_owned());
    let in_use = || {
        let disk = MemoryFileSystem::new();
        let (logs, _) = two_directories(&disk);
        logs.write_incarnation(&boot, BrokerEpoch(1)).unwrap();
        (disk, logs)
    };
    let (disk, logs) = in_use();
    assert!(two_directories(&disk.copy()).1.unclean);
    drop(logs);
    disk.kill();
    assert!(!two_directories(&disk).1.unclean, "the original");

    let (disk, logs) = in_use();
    for at in 0..2 {
        logs.write_clean_shutdown(at, BrokerEpoch(1)).unwrap();
    }
    assert!(!two_directories(&disk.copy()).1.unclean, "it moved to another disk");

    let (disk, _logs) = in_use();
    let copy = disk.copy();
    for directory in ["/one", "/two"] {
        let mark = PathBuf::from(directory).join("klamm.incarnation");
        let earlier = "version=0\nboot.id=boot\nbroker.epoch=1\n";
        storage::write_file_atomically(&copy, &mark, earlier.as_bytes()).unwrap();
    }
    assert!(two_directories(&copy).1.unclean, "an earlier release names no mount");
}

fn load(logs: &LogManager, threads: RecoveryThreads) -> FoundLogs {
    logs.load(&BootId("boot".to_owned()), TimestampMs(1), threads).unwrap()
}

fn append(log: &mut Log, value: &'static str) {
    let mut batch = BatchBuilder::new().base_offset(log.log_end_offset());
    batch.append(NewRecord::new(TimestampMs(1), Bytes::new(), Bytes::from(value)));
    log.append(&[batch.finish().unwrap()], TimestampMs(1)).unwrap();
}

#[test]
fn directories_are_recovered_side_by_side_each_with_its_threads() {
    let disk = MemoryFileSystem::new();
    let (logs, _) = two_directories(&disk);
    let (name, id) = partition();
    for at in 0..2 {
        for number in 0..3 {
            let partition = PartitionIndex(number + 3 * i32::try_from(at).unwrap());
            let (name, id) = (
                TopicPartition {
                    partition,
                    ..name.clone()
                },
                TopicIdPartition { partition, ..id },
            );
            let mut log = logs
                .create(at, &name, id, LogConfig::default(), TimestampMs(1))
                .unwrap();
            append(&mut log, "value");
        }
    }
    disk.stall(".log");
    std::thread::scope(|scope| {
        let loading = scope.spawn(|| load(&logs, RecoveryThreads::PerDirectory(2)));
        let patience = Instant::now() + Duration::from_secs(20);
        while disk.stalled_calls() < 4 && Instant::now() < patience {
            std::thread::yield_now();
        }
        let at_a_time = disk.stalled_calls();
        disk.resume();
        assert_eq!(loading.join().unwrap().logs.len(), 6);
        assert_eq!(at_a_time, 4);
    });
}

/// After a failed sync, the page cache holds records that aren't on disk. Later syncs don't write these records.
#[test]
fn a_directory_in_which_a_sync_failed_is_unclean_in_the_same_boot_and_what_is_kept_of_it_reaches_the_disk() {
    let disk = MemoryFileSystem::new();
    let (logs, _) = two_directories(&disk);
    let (boot, epoch) = (BootId("boot".to_owned()), BrokerEpoch(1));
    logs.write_incarnation(&boot, epoch).unwrap();
    let (name, id) = partition();
    let config = LogConfig {
        segment_bytes: 200,
        ..LogConfig::default()
    };
    let mut log = logs.create(0, &name, id, config, TimestampMs(1)).unwrap();
    append(&mut log, "synced");
    log.flush_now().unwrap();
    for _ in 0..5 {
        append(&mut log, "in memory only");
    }
    disk.fail(Operation::SyncData, "t-0", io::ErrorKind::Other);
    assert!(log.flush_now().is_err());
    assert!(logs.health(0).is_offline() && !logs.health(1).is_offline());
    drop((log, logs));
    disk.kill();

    let (logs, mut found) = two_directories(&disk);
    assert!(found.unclean, "it has lost something, as far as anybody knows");
    let log = &mut found.logs.get_mut(&id).unwrap().log;
    let end = log.log_end_offset();
    assert_eq!(end.0, 6);
    log.flush_now().unwrap();
    drop((logs, found));
    disk.power_cut(1);

    let (_, found) = two_directories(&disk);
    assert_eq!(found.logs[&id].log.log_end_offset(), end);
}

/// The disk is reset and mounted again without a reboot. Writes that weren't in the file system's journal are lost.
#[test]
fn a_directory_that_failed_and_is_mounted_anew_in_the_same_boot_is_unclean() {
    for seed in 0..16 {
        let disk = MemoryFileSystem::new();
        let (logs, _) = two_directories(&disk);
        logs.write_incarnation(&BootId("boot".to_owned()), BrokerEpoch(1))
            .unwrap();
        disk.fail(Operation::SyncData, "/one/", io::ErrorKind::Other);
        assert!(logs.write_checkpoint(0, Checkpoint::HighWatermark, &[]).is_err());
        assert!(!logs.has_wrong_mark());
        drop(logs);
        disk.power_cut(seed);
        assert!(two_directories(&disk).1.unclean, "seed {seed}");
    }
}

/// A network volume drops out and returns, while the machine keeps running.
#[test]
fn a_volume_that_is_mounted_again_is_unclean_and_gets_the_records_of_its_journal() {
    for seed in 0..16 {
        let disk = MemoryFileSystem::new();
        let (logs, _) = two_directories(&disk);
        logs.write_incarnation(&BootId("boot".to_owned()), BrokerEpoch(1))
            .unwrap();
        logs.enable_journals();
        let (name, id) = partition();
        let mut log = logs.create(0, &name, id, LogConfig::default(), TimestampMs(1)).unwrap();
        append(&mut log, "acknowledged");
        logs.journal(0).unwrap().commit([&**log.log_tail()].into_iter());
        assert_eq!(log.durable_end(), Offset(1));
        drop((log, logs));
        disk.power_cut(seed);
        let (_, found) = two_directories(&disk);
        assert!(found.unclean, "seed {seed}");
        let end = found.logs.get(&id).map(|found| found.log.log_end_offset());
        assert_eq!(end, Some(Offset(1)), "seed {seed}");
    }
}

fn partition() -> (TopicPartition, TopicIdPartition) {
    let partition = PartitionIndex(0);
    let topic = TopicName::new("t");
    let topic_id = TopicId(Uuid::from_u128(9));
    (
        TopicPartition { topic, partition },
        TopicIdPartition { topic_id, partition },
    )
}

/// A disk after a clean shutdown. `/one` holds a log of five batches, with one record each.
fn stopped_cleanly(high_watermark: Offset) -> MemoryFileSystem {
    let disk = MemoryFileSystem::new();
    let (logs, _) = two_directories(&disk);
    let (boot, epoch) = (BootId("boot".to_owned()), BrokerEpoch(1));
    logs.write_incarnation(&boot, epoch).unwrap();
    let (name, id) = partition();
    let mut log = logs.create(0, &name, id, LogConfig::default(), TimestampMs(1)).unwrap();
    for _ in 0..5 {
        append(&mut log, "value");
    }
    let end = log.close_clean().unwrap();
    for (checkpoint, offset) in [
        (Checkpoint::RecoveryPoint, end),
        (Checkpoint::HighWatermark, high_watermark),
    ] {
        let partition = name.clone();
        logs.write_checkpoint(0, checkpoint, &[CheckpointEntry { partition, offset }])
            .unwrap();
    }
    for at in 0..2 {
        logs.write_clean_shutdown(at, epoch).unwrap();
    }
    drop((log, logs));
    disk.kill();
    disk
}

/// Shortens the segment of [`stopped_cleanly`] to four batches and `torn_bytes` of the fifth.
fn lose_last_batch(disk: &MemoryFileSystem, torn_bytes: u64) {
    let path = Path::new("/one/t-0/00000000000000000000.log");
    let file = disk.open(path, OpenMode::READ_WRITE).unwrap();
    file.set_len(file.len().unwrap() / 5 * 4 + torn_bytes).unwrap();
}

/// Checks that every start is unclean until the broker has registered.
fn assert_unclean_until_registered(disk: &MemoryFileSystem) {
    assert!(two_directories(disk).1.unclean, "the first start");
    disk.kill();
    let (logs, found) = two_directories(disk);
    assert!(found.unclean, "the first start has replaced the checkpoint");
    logs.write_incarnation(&BootId("boot".to_owned()), BrokerEpoch(2))
        .unwrap();
    // A registered broker rewrites its checkpoints before it creates a missing log.
    logs.write_checkpoint(0, Checkpoint::HighWatermark, &[]).unwrap();
    drop((logs, found));
    disk.kill();
    assert!(!two_directories(disk).1.unclean, "after the registration");
}

#[test]
fn an_intact_log_is_clean_after_a_clean_shutdown() {
    let (_, found) = two_directories(&stopped_cleanly(Offset(3)));
    assert!(!found.unclean && found.unclean_partitions.is_empty());
}

/// The leader may have acknowledged the records above a follower's high watermark (UNCLEAN-2).
#[test]
fn a_log_that_lost_records_above_its_high_watermark_is_unclean_after_a_clean_shutdown() {
    for torn_bytes in [0, 30] {
        let disk = stopped_cleanly(Offset(4));
        lose_last_batch(&disk, torn_bytes);
        assert_unclean_until_registered(&disk);
    }
}

#[test]
fn a_log_that_ends_below_its_high_watermark_makes_only_its_partition_unclean() {
    let disk = stopped_cleanly(Offset(5));
    lose_last_batch(&disk, 0);
    let (_, found) = two_directories(&disk);
    assert!(!found.unclean);
    assert_eq!(found.unclean_partitions, [partition().1]);
}

#[test]
fn a_deleted_partition_directory_is_unclean_after_a_clean_shutdown() {
    let disk = stopped_cleanly(Offset(5));
    disk.remove_dir_all(Path::new("/one/t-0")).unwrap();
    assert_unclean_until_registered(&disk);
}

/// Deleting a damaged partition's directory is a common repair, and the broker is often killed first (UNCLEAN-3).
#[test]
fn a_deleted_partition_directory_is_unclean_after_a_kill() {
    let disk = stopped_cleanly(Offset(5));
    drop(two_directories(&disk));
    disk.kill();
    disk.remove_dir_all(Path::new("/one/t-0")).unwrap();
    assert_unclean_until_registered(&disk);
}

#[test]
fn an_emptied_partition_directory_is_unclean_after_a_kill() {
    let disk = stopped_cleanly(Offset(5));
    drop(two_directories(&disk));
    disk.kill();
    let directory = Path::new("/one/t-0");
    for name in disk.read_dir(directory).unwrap() {
        disk.remove_file(&directory.join(name)).unwrap();
    }
    assert_unclean_until_registered(&disk);
}

/// When a removed replica's directory is renamed, a long topic name is truncated in the new directory name.
#[test]
fn a_kill_after_the_removal_of_a_replica_with_a_long_name_is_clean() {
    let disk = stopped_cleanly(Offset(5));
    let (logs, _) = two_directories(&disk);
    let (mut name, id) = partition();
    name.topic = TopicName::new(&"t".repeat(249));
    drop(logs.create(1, &name, id, LogConfig::default(), TimestampMs(1)).unwrap());
    let entry = CheckpointEntry {
        partition: name.clone(),
        offset: Offset(5),
    };
    logs.write_checkpoint(1, Checkpoint::HighWatermark, &[entry]).unwrap();
    let _not_run = logs.retire(1, &[(name, id.topic_id)]).unwrap();
    drop(logs);
    disk.kill();
    assert!(!two_directories(&disk).1.unclean);
}

/// The checkpoints still list a removed replica until they are rewritten. The broker rewrites them before it deletes
/// the replica's files.
#[test]
fn a_kill_after_the_removal_of_a_replica_is_clean() {
    let disk = stopped_cleanly(Offset(5));
    let (logs, _) = two_directories(&disk);
    let (name, id) = partition();
    let mut retired = logs.retire(0, &[(name, id.topic_id)]).unwrap();
    let _not_run = retired.pop().unwrap().unwrap().unwrap();
    drop(logs);
    disk.kill();
    let (logs, found) = two_directories(&disk);
    assert!(!found.unclean, "the directory is renamed");
    logs.write_checkpoint(0, Checkpoint::HighWatermark, &[]).unwrap();
    for leftover in logs.take_leftovers(0) {
        leftover.run().unwrap();
    }
    drop((logs, found));
    disk.kill();
    assert!(!two_directories(&disk).1.unclean, "the directory is deleted");
}

/// Moves the log from `/one` to `/two`, then appends a record there. `None` if the disk fails.
fn move_over(logs: &LogManager, log: &mut Log, name: &TopicPartition, id: TopicIdPartition) -> Option<()> {
    let (file_system, path) = logs.future(1, name, id.topic_id).ok()?;
    let mut copy = log.writer().begin_copy(Arc::clone(&file_system), path).ok()?;
    log.writer().write_derived().ok()?;
    copy.finish(&log.content()).ok()?;
    copy.leave().ok()?;
    let place = logs.adopt(1, copy.directory(), name, id.topic_id).ok()?;
    logs.sync_names(1).ok()?;
    log.continue_in(file_system, place);
    let mut batch = BatchBuilder::new().base_offset(log.log_end_offset());
    batch.append(NewRecord::new(TimestampMs(1), Bytes::new(), Bytes::from("after")));
    log.append(&[batch.finish().unwrap()], TimestampMs(1)).ok()?;
    for retired in logs.retire(0, &[(name.clone(), id.topic_id)]).ok()? {
        retired.ok()??.run().ok()?;
    }
    Some(())
}

#[test]
fn wherever_a_move_is_cut_off_one_log_is_found_with_everything_that_it_held() {
    let mut calls = 0;
    let mut places = BTreeMap::new();
    loop {
        calls += 1;
        let disk = MemoryFileSystem::new();
        let (logs, _) = two_directories(&disk);
        let (name, id) = partition();
        let config = LogConfig {
            segment_bytes: 200,
            ..LogConfig::default()
        };
        let mut log = logs.create(0, &name, id, config, TimestampMs(1)).unwrap();
        for _ in 0..5 {
            append(&mut log, "before");
        }
        log.flush_now().unwrap();
        disk.stop_after(calls);
        let done = move_over(&logs, &mut log, &name, id).is_some();
        let end = log.log_end_offset();
        drop((log, logs));
        if calls % 2 == 0 {
            disk.kill();
        } else {
            disk.power_cut(calls);
        }
        // A record that was appended after the move survives a kill, but not a power cut.
        let kept = if calls % 2 == 0 { end.0 } else { 5 };
        // If the new directory can't be read, the old log must not be served in its place.
        disk.fail(Operation::ReadDir, "/two", io::ErrorKind::Other);
        let (logs, found) = two_directories(&disk);
        assert!(logs.any_offline());
        if let Some(found) = found.logs.get(&id) {
            assert!(found.directory == 0 && end.0 == 5, "after {calls} calls");
        }
        drop((logs, found));
        disk.heal();

        let (logs, found) = two_directories(&disk);
        assert_eq!(found.logs.len(), 1, "after {calls} calls");
        let found = &found.logs[&id];
        assert!(found.log.log_end_offset().0 >= kept, "after {calls} calls");
        *places.entry(found.directory).or_insert(0) += 1;
        for at in 0..2 {
            for leftover in logs.take_leftovers(at) {
                leftover.run().unwrap();
            }
            let left = disk.read_dir(logs.path(at)).unwrap();
            let here: Vec<_> = left.iter().filter(|entry| entry.starts_with("t-0")).collect();
            assert_eq!(
                here.len(),
                usize::from(at == found.directory),
                "after {calls} calls: {left:?}"
            );
        }
        if done {
            break;
        }
    }
    assert!(places[&0] > 3 && places[&1] > 3, "{places:?}");
}

#[test]
fn of_two_logs_of_one_partition_the_farther_one_is_served_and_the_other_one_is_set_aside() {
    for farther in [0, 1] {
        let disk = MemoryFileSystem::new();
        let (logs, _) = two_directories(&disk);
        let (name, id) = partition();
        for (at, records) in [(farther, 5), (1 - farther, 2)] {
            let mut log = logs
                .create(at, &name, id, LogConfig::default(), TimestampMs(1))
                .unwrap();
            for _ in 0..records {
                append(&mut log, "value");
            }
        }
        drop(logs);
        disk.kill();
        let (logs, found) = two_directories(&disk);
        let served = &found.logs[&id];
        assert_eq!((served.directory, served.log.log_end_offset().0), (farther, 5));
        assert!(logs.set_aside_logs()[0].1.path.starts_with(logs.path(1 - farther)));
        assert_eq!(logs.empty_directories(), [logs.path(1 - farther).display().to_string()]);
    }
}
