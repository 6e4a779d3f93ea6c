use std::io::ErrorKind;
use std::path::Path;

use super::*;
use crate::file_system::{FileSystem, OpenMode};
use crate::guarded_file_system::GuardedFileSystem;
use crate::testing::{MemoryFileSystem, Operation};

const MIB: u64 = 1 << 20;

struct Directory {
    disk: MemoryFileSystem,
    health: Arc<DirectoryHealth>,
}

impl Directory {
    fn new() -> Self {
        let disk = MemoryFileSystem::new();
        disk.create_dir_all(Path::new("/data")).unwrap();
        disk.take_device_writes();
        let health = DirectoryHealth::new(Arc::new(disk.clone()), Path::new("/data"));
        Self { disk, health }
    }

    fn write(&self, name: &str, bytes: u64) -> Arc<dyn File> {
        let files = GuardedFileSystem::new(Arc::new(self.disk.clone()), Arc::clone(&self.health));
        let file = files.open(&Path::new("/data").join(name), OpenMode::CREATE).unwrap();
        file.write_all_at(&vec![7; bytes as usize], 0).unwrap();
        file
    }

    fn device_writes(&self) -> Vec<u64> {
        Vec::from_iter(self.disk.take_device_writes().iter().map(|write| write.bytes))
    }
}

#[test]
fn a_large_sync_runs_in_steps_and_a_small_one_is_a_single_call() {
    let directory = Directory::new();
    for (bytes, writes) in [(3 * MIB + 5, &[MIB, MIB, MIB, 5][..]), (MIB, &[MIB])] {
        let file = directory.write(&format!("{bytes}.log"), bytes);
        assert_eq!(directory.health.backlog().bytes(), bytes);
        file.sync_data().unwrap();
        assert_eq!(directory.device_writes(), writes);
        assert_eq!(directory.health.backlog().bytes(), 0);
    }
}

#[test]
fn bytes_that_the_writer_sends_leave_the_backlog_when_it_has_waited_for_them() {
    let directory = Directory::new();
    let (file, backlog) = (directory.write("0.log.cleaned", MIB), directory.health.backlog());
    file.write_out(0..MIB / 4, false).unwrap();
    assert_eq!(backlog.bytes(), MIB);
    file.write_out(0..MIB / 4, true).unwrap();
    assert_eq!((backlog.bytes(), backlog.stepped_bytes()), (3 * MIB / 4, MIB / 4));
    file.sync_data().unwrap();
    assert_eq!(directory.device_writes(), [MIB / 4, 3 * MIB / 4]);
}

#[test]
fn a_step_takes_the_largest_files_first_and_closed_files_leave_the_backlog() {
    let directory = Directory::new();
    let files = [10, MIB / 2, 3 * MIB / 4].map(|bytes| directory.write(&format!("{bytes}.log"), bytes));
    let backlog = directory.health.backlog();
    assert_eq!(backlog.write_step().unwrap(), MIB);
    assert_eq!(directory.device_writes(), [3 * MIB / 4, MIB / 4]);
    assert_eq!(backlog.bytes(), MIB / 4 + 10);
    drop(files);
    assert_eq!((backlog.bytes(), backlog.files.lock().len()), (0, 0));
}

#[test]
fn no_sync_succeeds_after_a_failed_step() {
    for kind in [ErrorKind::Other, ErrorKind::StorageFull, ErrorKind::OutOfMemory] {
        let directory = Directory::new();
        let file = directory.write("1.log", 100);
        directory.disk.fail(Operation::SyncData, "1.log", kind);
        assert!(directory.health.backlog().write_step().is_err());
        directory.disk.heal();
        assert!(directory.health.is_offline() && file.sync_data().is_err(), "{kind}");
    }
}

#[test]
fn steps_work_on_the_real_disk() {
    let (root, disk) = (tempfile::tempdir().unwrap(), Arc::new(crate::RealFileSystem));
    let health = DirectoryHealth::new(disk.clone(), root.path());
    let files = GuardedFileSystem::new(disk, Arc::clone(&health));
    let file = files.open(&root.path().join("1.log"), OpenMode::CREATE).unwrap();
    file.write_all_at(&vec![7; 3 << 20], 0).unwrap();
    health.backlog().write_step().unwrap();
    // The next step lies beyond the file's end.
    file.set_len(10).unwrap();
    file.sync_data().unwrap();
    assert_eq!(
        (health.backlog().bytes(), health.backlog().stepped_bytes()),
        (0, 2 * MIB)
    );
}
