use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use records::{BatchBuilder, NewRecord};
use storage::testing::{MemoryFileSystem, Operation};
use storage::{FileSystem, KeptNote, Log, LogConfig, OpenMode, SetAsideNote};
use types::{BootId, BrokerEpoch, BrokerId, PartitionIndex, TopicName, Uuid};

use super::*;
use crate::BlockingPool;
use crate::logs::{FoundLogs, RecoveryThreads};
use crate::testing::{LoneReplicas, topic_id_of};

const NOW: TimestampMs = TimestampMs(1);

fn life(disk: &MemoryFileSystem) -> (LogManager, FoundLogs) {
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let mut ids = 0;
    let mut new_id = || {
        ids += 1;
        Uuid::from_bytes([ids; 16])
    };
    let paths = ["/one", "/two"].map(PathBuf::from);
    let logs = LogManager::open(&files, &paths, None, BrokerId(1), &mut new_id).unwrap();
    let boot = BootId("boot".to_owned());
    let found = logs.load(&boot, NOW, RecoveryThreads::Caller).unwrap();
    logs.write_incarnation(&boot, BrokerEpoch(1)).unwrap();
    (logs, found)
}

fn replica() -> (TopicPartition, TopicIdPartition) {
    let partition = PartitionIndex(0);
    let topic = TopicName::new("a");
    let topic_id = topic_id_of("a");
    (
        TopicPartition { topic, partition },
        TopicIdPartition { topic_id, partition },
    )
}

fn append(log: &mut Log, records: i64) {
    for _ in 0..records {
        let record = NewRecord::new(NOW, Bytes::new(), "value");
        let batch = BatchBuilder::new().base_offset(log.log_end_offset()).with(record);
        log.append(&[batch.finish().unwrap()], NOW).unwrap();
    }
}

/// A disk whose broker was killed. The second directory holds a log of five records, of which the first two are
/// deleted.
fn with_a_log() -> MemoryFileSystem {
    let disk = MemoryFileSystem::new();
    let (logs, _) = life(&disk);
    let (name, id) = replica();
    let mut log = logs.create(1, &name, id, LogConfig::default(), NOW).unwrap();
    append(&mut log, 5);
    let _ = log.writer().advance_log_start(Offset(2), NOW).unwrap();
    let entry = |offset| CheckpointEntry {
        partition: name.clone(),
        offset,
    };
    for (checkpoint, offset) in [
        (Checkpoint::RecoveryPoint, Offset(0)),
        (Checkpoint::HighWatermark, Offset(5)),
        (Checkpoint::LogStartOffset, Offset(2)),
    ] {
        logs.write_checkpoint(1, checkpoint, &[entry(offset)]).unwrap();
    }
    drop((log, logs));
    disk.kill();
    disk
}

/// Fills the disk, so that opening a log fails.
fn leave_no_room(disk: &MemoryFileSystem) {
    disk.fail(Operation::Open, "/two/a-0/0000", io::ErrorKind::StorageFull);
}

#[test]
fn a_log_without_room_to_open_it_keeps_its_start_and_its_place() {
    let (name, id) = replica();
    for killed_before_there_is_room in [false, true] {
        let disk = with_a_log();
        leave_no_room(&disk);
        let (logs, found) = life(&disk);
        assert!(found.logs.is_empty() && !found.unclean);
        assert_eq!(logs.directory_of_unopened(id), Some(1));
        assert_eq!(logs.empty_directories(), ["/one"]);
        for checkpoint in [Checkpoint::RecoveryPoint, Checkpoint::LogStartOffset] {
            logs.write_checkpoint(1, checkpoint, &[]).unwrap();
        }
        let log = if killed_before_there_is_room {
            drop(logs);
            disk.kill();
            *life(&disk).1.logs.remove(&id).unwrap().log
        } else {
            disk.heal();
            let log = logs.create(1, &name, id, LogConfig::default(), NOW).unwrap();
            assert_eq!(logs.directory_of_unopened(id), None);
            log
        };
        assert_eq!((log.log_start_offset(), log.log_end_offset()), (Offset(2), Offset(5)));
    }
}

/// After a failed sync, the log's records may exist only in the page cache until opening the log rewrites them. So the
/// incarnation file must not be created before the log is open (UNOPENED-2).
#[test]
fn a_directory_without_a_mark_gets_none_before_its_logs_are_open() {
    let (name, id) = replica();
    for is_deleted in [false, true] {
        let disk = with_a_log();
        disk.remove_file(Path::new("/two/klamm.incarnation")).unwrap();
        leave_no_room(&disk);
        let (logs, found) = life(&disk);
        assert!(found.unclean && found.unclean_partitions.contains(&id));
        let is_marked = || disk.exists(Path::new("/two/klamm.incarnation")).unwrap();
        logs.catch_up(1).unwrap();
        assert!(!is_marked());
        disk.heal();
        if is_deleted {
            drop(logs.retire(1, &[(name.clone(), id.topic_id)]).unwrap());
        } else {
            logs.create(1, &name, id, LogConfig::default(), NOW).unwrap();
        }
        assert!(is_marked());
    }
}

#[tokio::test]
async fn no_empty_log_is_made_for_a_replica_whose_log_had_no_room() {
    let (_, id) = replica();
    let disk = with_a_log();
    leave_no_room(&disk);
    let files = Arc::new(disk.clone());
    let lone = LoneReplicas::on_disk(&["a"], &["/one", "/two"], files, BlockingPool::Inline).await;
    let replicas = &lone.replicas;
    assert!(replicas.partition(id).is_none());
    assert!(!disk.exists(Path::new("/one/a-0")).unwrap());
    disk.heal();
    replicas.make_missing().await;
    let partition = replicas.partition(id).unwrap();
    assert_eq!((partition.directory(), partition.log_end().1), (1, Offset(5)));
    assert_eq!(partition.status().log_start_offset, Offset(2));
}

#[test]
fn a_log_that_opened_late_leaves_the_checkpoints_when_it_is_removed() {
    let (name, id) = replica();
    let disk = with_a_log();
    leave_no_room(&disk);
    let (logs, _) = life(&disk);
    disk.heal();
    drop(logs.create(1, &name, id, LogConfig::default(), NOW).unwrap());
    let _not_run = logs.retire(1, &[(name, id.topic_id)]).unwrap();
    assert!(logs.with_unopened(1, Checkpoint::HighWatermark, &[]).is_empty());
}

/// A disk after a power cut. Only the journal has the five records of the log in the second directory.
fn with_records_in_the_journal() -> MemoryFileSystem {
    let disk = MemoryFileSystem::new();
    let (logs, _) = life(&disk);
    logs.enable_journals();
    let (name, id) = replica();
    let mut log = logs.create(1, &name, id, LogConfig::default(), NOW).unwrap();
    append(&mut log, 5);
    logs.journal(1).unwrap().commit([&**log.log_tail()].into_iter());
    assert_eq!(log.durable_end(), Offset(5));
    drop((log, logs));
    disk.kill();
    let segment = Path::new("/two/a-0/00000000000000000000.log");
    disk.open(segment, OpenMode::READ_WRITE).unwrap().set_len(0).unwrap();
    disk.remove_file(Path::new("/two/klamm.incarnation")).unwrap();
    disk
}

#[test]
fn a_journal_without_its_head_is_noticed_after_a_start_that_ends_before_the_logs_are_open() {
    let disk = with_records_in_the_journal();
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let open = || LogManager::open(&files, &["/two".into()], None, BrokerId(1), &mut || Uuid::from_u128(9)).unwrap();
    disk.remove_file(Path::new("/two/klamm.journal")).unwrap();
    drop(open());
    disk.kill();
    let logs = open();
    assert!(logs.journal(0).unwrap().is_damaged());
    logs.load(&BootId("boot".to_owned()), NOW, RecoveryThreads::Caller)
        .unwrap();
    assert!(disk.exists(Path::new("/two/klamm.journal.0.damaged")).unwrap());
}

#[test]
fn a_log_is_set_aside_only_with_the_records_that_the_journal_has() {
    let (name, id) = replica();
    let namesake = TopicIdPartition {
        topic_id: topic_id_of("b"),
        ..id
    };
    for reason in ["unknown", "a new topic", "a rescue"] {
        let disk = with_records_in_the_journal();
        disk.fail(Operation::Write, "/two/a-0/0000", io::ErrorKind::StorageFull);
        let (logs, _) = life(&disk);
        let note = SetAsideNote::new(name.clone(), Some(id.topic_id), reason);
        let leave = || match reason {
            "a new topic" => logs.create(1, &name, namesake, LogConfig::default(), NOW).map(drop),
            "a rescue" => logs.clear_place(1, &name, None),
            _ => logs.set_aside(1, vec![note.clone()]),
        };
        assert!(leave().is_err_and(|error| error.is_passing()));
        assert_eq!(logs.directory_of_unopened(id), Some(1));
        disk.heal();
        leave().unwrap();
        drop(logs);
        disk.power_cut(1);
        let (logs, _) = life(&disk);
        let [(at, aside)] = logs.set_aside_logs().try_into().unwrap();
        assert_eq!(
            logs.open_set_aside(at, &aside, NOW).unwrap().log_end_offset(),
            Offset(5)
        );
    }
}

/// Its deletion may be the only way to get room.
#[test]
fn the_log_of_a_deleted_topic_needs_no_room_for_the_journals_records() {
    let (name, id) = replica();
    let disk = with_records_in_the_journal();
    disk.fail(Operation::Write, "/two/a-0/0000", io::ErrorKind::StorageFull);
    let (logs, _) = life(&disk);
    let kept = Some(KeptNote::default());
    let note = SetAsideNote::new(name, Some(id.topic_id), "deleted");
    logs.set_aside(1, vec![SetAsideNote { kept, ..note }]).unwrap();
    assert_eq!(logs.directory_of_unopened(id), None);
}
