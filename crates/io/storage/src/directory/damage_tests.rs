//! Damage to a log directory's own files.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use types::{BootId, BrokerEpoch, BrokerId, Offset, PartitionIndex, TopicName, TopicPartition};

use crate::testing::{MemoryFileSystem, Operation};
use crate::{
    Checkpoint, CheckpointEntry, DirectoryError, FileSystem, Incarnation, LogDirectory, MetaProperties, read_file,
    write_file_atomically,
};

fn path(name: &str) -> PathBuf {
    Path::new("/data").join(name)
}

fn entries(offset: i64) -> Vec<CheckpointEntry> {
    let partition = TopicPartition {
        topic: TopicName::new("orders"),
        partition: PartitionIndex(2),
    };
    let offset = Offset(offset);
    vec![CheckpointEntry { partition, offset }]
}

/// A directory after a clean shutdown, with the offset 25 in each checkpoint.
fn stopped() -> (MemoryFileSystem, LogDirectory) {
    let disk = MemoryFileSystem::new();
    let directory = LogDirectory::open(Arc::new(disk.clone()), Path::new("/data")).unwrap();
    let incarnation = Incarnation {
        boot_id: BootId("boot".to_owned()),
        broker_epoch: BrokerEpoch(4),
    };
    directory.write_incarnation(&incarnation).unwrap();
    for checkpoint in Checkpoint::ALL {
        directory.write_checkpoint(checkpoint, &entries(25)).unwrap();
    }
    directory.write_clean_shutdown(BrokerEpoch(4)).unwrap();
    (disk, directory)
}

/// Calls `check` once for each bit of a file, while that bit is flipped.
fn with_each_bit_flipped(disk: &MemoryFileSystem, name: &str, check: impl Fn()) {
    let right = read_file(disk, &path(name)).unwrap().unwrap();
    for bit in 0..right.len() * 8 {
        let mut bytes = right.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        write_file_atomically(disk, &path(name), &bytes).unwrap();
        check();
    }
    write_file_atomically(disk, &path(name), &right).unwrap();
}

#[test]
fn no_flipped_bit_changes_a_checkpoint() {
    let (disk, directory) = stopped();
    for checkpoint in Checkpoint::ALL {
        for name in [checkpoint.file_name(), &format!("{}.copy", checkpoint.file_name())] {
            with_each_bit_flipped(&disk, name, || {
                assert_eq!(directory.read_checkpoint(checkpoint).unwrap(), entries(25));
            });
        }
    }
}

#[test]
fn a_missing_or_unreadable_checkpoint_leaves_the_directory_online() {
    let (disk, directory) = stopped();
    disk.remove_file(&path(Checkpoint::HighWatermark.file_name())).unwrap();
    assert_eq!(
        directory.read_checkpoint(Checkpoint::HighWatermark).unwrap(),
        entries(25)
    );
    disk.fail(Operation::Read, "offset-checkpoint", ErrorKind::Other);
    assert_eq!(directory.read_checkpoint(Checkpoint::LogStartOffset).unwrap(), []);
    assert!(!directory.health().is_offline());
}

#[test]
fn without_the_incarnation_the_lower_offset_wins() {
    let (disk, directory) = stopped();
    directory.remove_incarnation().unwrap();
    for (found, expected) in [(35, 25), (15, 15)] {
        let text = format!("0\n1\norders 2 {found}\n");
        write_file_atomically(&disk, &path(Checkpoint::RecoveryPoint.file_name()), text.as_bytes()).unwrap();
        assert_eq!(
            directory.read_checkpoint(Checkpoint::RecoveryPoint).unwrap(),
            entries(expected)
        );
    }
}

#[test]
fn the_checkpoints_of_an_earlier_release_win_over_outdated_copies_if_they_are_plausible() {
    for (start, expected) in [(30, entries(30)), (70, Vec::new())] {
        let (disk, directory) = stopped();
        let write = |name, text: &str| write_file_atomically(&disk, &path(name), text.as_bytes()).unwrap();
        write("klamm.incarnation", "version=0\nboot.id=boot\nbroker.epoch=5\n");
        write(Checkpoint::HighWatermark.file_name(), "0\n1\norders 2 40\n");
        write(
            Checkpoint::LogStartOffset.file_name(),
            &format!("0\n1\norders 2 {start}\n"),
        );
        for _ in 0..2 {
            assert_eq!(
                directory.read_checkpoint(Checkpoint::HighWatermark).unwrap(),
                entries(40)
            );
            assert_eq!(directory.read_checkpoint(Checkpoint::LogStartOffset).unwrap(), expected);
            let incarnation = directory.read_incarnation().unwrap().unwrap();
            directory.write_incarnation(&incarnation).unwrap();
        }
    }
}

#[test]
fn a_damaged_incarnation_or_marker_counts_as_missing() {
    let (disk, directory) = stopped();
    with_each_bit_flipped(&disk, "klamm.incarnation", || {
        assert_eq!(directory.read_incarnation().unwrap(), None);
    });
    write_file_atomically(&disk, &path(".kafka_cleanshutdown"), b"{\"version\":0,\"broker").unwrap();
    assert_eq!(directory.clean_shutdown().unwrap(), None);
}

#[test]
fn damaged_meta_properties_are_refused_and_can_be_restored_from_the_copy() {
    let (disk, directory) = stopped();
    let properties = MetaProperties {
        node_id: Some(BrokerId(1)),
        ..MetaProperties::default()
    };
    directory.write_meta_properties(&properties).unwrap();
    with_each_bit_flipped(&disk, "meta.properties", || {
        let error = directory.meta_properties().unwrap_err();
        assert!(matches!(error, DirectoryError::Invalid { .. }));
        assert!(error.to_string().contains("Restore it from /data/meta.properties.copy"));
    });
    let copy = read_file(&disk, &path("meta.properties.copy")).unwrap().unwrap();
    write_file_atomically(&disk, &path("meta.properties"), &copy).unwrap();
    assert_eq!(directory.meta_properties().unwrap(), Some(properties));
    assert!(!MetaProperties::is_foreign(&disk, Path::new("/data")));
}
