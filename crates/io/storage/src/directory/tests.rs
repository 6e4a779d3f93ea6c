//! Tests of a log directory.

use std::path::Path;
use std::sync::Arc;

use types::{
    BootId, BrokerEpoch, BrokerId, ClusterId, DirectoryId, Offset, PartitionIndex, TopicId, TopicName, TopicPartition,
    Uuid,
};

use crate::testing::MemoryFileSystem;
use crate::{
    Checkpoint, CheckpointEntry, DirectoryError, FileSystem, Incarnation, Log, LogConfig, LogDirectory, MetaProperties,
    OpenInput, RealFileSystem, read_text,
};

fn partition(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(topic),
        partition: PartitionIndex(partition),
    }
}

fn open(disk: &MemoryFileSystem) -> LogDirectory {
    LogDirectory::open(Arc::new(disk.clone()), Path::new("/var/klamm")).unwrap()
}

#[test]
fn a_directory_has_one_owner() {
    let disk = MemoryFileSystem::new();
    let first = open(&disk);
    let second = LogDirectory::open(Arc::new(disk.clone()), Path::new("/var/klamm"));
    assert!(matches!(second, Err(DirectoryError::Locked { .. })));
    drop(first);
    let held = open(&disk);
    disk.kill();
    open(&disk);
    drop(held);

    let root = tempfile::tempdir().unwrap();
    let real = LogDirectory::open(Arc::new(RealFileSystem), root.path()).unwrap();
    let again = LogDirectory::open(Arc::new(RealFileSystem), root.path());
    assert!(matches!(again, Err(DirectoryError::Locked { .. })));
    drop(real);
    LogDirectory::open(Arc::new(RealFileSystem), root.path()).unwrap();
}

#[test]
fn the_files_of_a_directory_survive_a_power_cut() {
    for seed in 0..16 {
        let disk = MemoryFileSystem::new();
        let directory = open(&disk);
        let identity = MetaProperties {
            cluster_id: Some(ClusterId("abc".to_owned())),
            node_id: Some(BrokerId(3)),
            directory_id: Some(DirectoryId(Uuid::from_u128(9))),
        };
        let incarnation = Incarnation {
            boot_id: BootId("boot-1".to_owned()),
            broker_epoch: BrokerEpoch(12),
        };
        let entries = vec![
            CheckpointEntry {
                partition: partition("a", 0),
                offset: Offset(7),
            },
            CheckpointEntry {
                partition: partition("b.c", 11),
                offset: Offset(0),
            },
        ];
        directory.write_meta_properties(&identity).unwrap();
        directory.write_incarnation(&incarnation).unwrap();
        directory.write_checkpoint(Checkpoint::RecoveryPoint, &entries).unwrap();
        directory.write_clean_shutdown(BrokerEpoch(12)).unwrap();
        let text = read_text(&disk, Path::new("/var/klamm/recovery-point-offset-checkpoint")).unwrap();
        assert_eq!(text.as_deref(), Some("0\n2\na 0 7\nb.c 11 0\n"));
        disk.power_cut(seed);

        let directory = open(&disk);
        assert_eq!(directory.meta_properties().unwrap(), Some(identity));
        assert_eq!(directory.read_incarnation().unwrap(), Some(incarnation));
        assert_eq!(directory.read_checkpoint(Checkpoint::RecoveryPoint).unwrap(), entries);
        assert_eq!(directory.read_checkpoint(Checkpoint::HighWatermark).unwrap(), []);
        assert_eq!(directory.clean_shutdown().unwrap(), Some(BrokerEpoch(12)));
        directory.remove_clean_shutdown().unwrap();
        disk.power_cut(seed);
        assert_eq!(open(&disk).clean_shutdown().unwrap(), None);
    }
}

#[test]
fn a_copied_incarnation_is_recognised() {
    let root = tempfile::tempdir().unwrap();
    let [original, copy] = ["original", "copy"].map(|name| root.path().join(name));
    let open = |path: &Path| LogDirectory::open(Arc::new(RealFileSystem), path).unwrap();
    let (directory, copied) = (open(&original), open(&copy));
    let incarnation = Incarnation {
        boot_id: BootId("boot".to_owned()),
        broker_epoch: BrokerEpoch(1),
    };
    for _ in 0..2 {
        directory.write_incarnation(&incarnation).unwrap();
        assert!(!directory.is_copy().unwrap());
    }
    let [from, to] = [original, copy].map(|directory| directory.join("klamm.incarnation"));
    let created = |path: &Path| RealFileSystem.file_stat(path).unwrap().created_ns;
    loop {
        std::fs::copy(&from, &to).unwrap();
        // The test needs a copy with a different creation time. If both files were created in the same tick of the
        // system clock, copy the file again.
        if created(&from).is_none() || created(&from) != created(&to) {
            break;
        }
        std::fs::remove_file(&to).unwrap();
    }
    assert_eq!(copied.read_incarnation().unwrap(), Some(incarnation));
    assert_eq!(copied.is_copy().unwrap(), created(&to).is_some());
}

#[test]
fn a_volume_snapshot_is_a_copy_until_the_broker_has_registered_on_it() {
    let open = |disk: &MemoryFileSystem| LogDirectory::open(Arc::new(disk.clone()), Path::new("/data")).unwrap();
    let incarnation = Incarnation {
        boot_id: BootId("boot".to_owned()),
        broker_epoch: BrokerEpoch(1),
    };
    let original = MemoryFileSystem::new();
    open(&original).write_incarnation(&incarnation).unwrap();
    let snapshot = open(&original.snapshot());
    original.power_cut(1);
    assert!(!open(&original).is_copy().unwrap());
    assert!(snapshot.is_copy().unwrap());
    snapshot.write_incarnation(&incarnation).unwrap();
    assert!(!snapshot.is_copy().unwrap());
}

#[test]
fn retired_partitions_are_removed_later() {
    let disk = MemoryFileSystem::new();
    let directory = open(&disk);
    let topic_id = TopicId(Uuid::from_u128(5));
    let input = OpenInput {
        recovery_point: Offset(0),
        clean_shutdown: false,
        distrusts_cache: false,
        kept_writes: false,
        log_start_offset: Offset(0),
        high_watermark: Offset::ZERO,
        now: types::TimestampMs(0),
    };
    for partition in [partition("orders", 0), partition("orders", 1)] {
        let path = directory.partition_path(&partition);
        Log::open(
            directory.shared_file_system(),
            &path,
            topic_id,
            LogConfig::default(),
            input,
        )
        .unwrap();
    }
    disk.create_dir_all(Path::new("/var/klamm/lost+found")).unwrap();
    let found: Vec<_> = directory
        .partitions()
        .unwrap()
        .into_iter()
        .map(|found| (found.partition, found.topic_id))
        .collect();
    assert_eq!(
        found,
        [
            (partition("orders", 0), Some(topic_id)),
            (partition("orders", 1), Some(topic_id))
        ]
    );

    let unique = Uuid::from_u128(77);
    let mut removals = directory
        .retire_partitions(&[(&partition("gone", 0), unique), (&partition("orders", 0), unique)])
        .unwrap();
    assert_eq!(directory.partitions().unwrap().len(), 1);
    assert!(matches!(removals.as_slice(), [Ok(None), Ok(Some(_))]));
    assert_eq!(directory.leftovers().unwrap().len(), 1);
    // The replica is created and deleted a second time, while the directory of its first deletion still awaits removal.
    let path = directory.partition_path(&partition("orders", 0));
    disk.create_dir_all(&path).unwrap();
    removals.extend(
        directory
            .retire_partitions(&[(&partition("orders", 0), unique)])
            .unwrap(),
    );
    assert_eq!(directory.leftovers().unwrap().len(), 2);
    removals
        .into_iter()
        .filter_map(Result::unwrap)
        .for_each(|removal| removal.run().unwrap());
    assert_eq!(directory.leftovers().unwrap().len(), 0);
}
