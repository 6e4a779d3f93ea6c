//! Tests with names that lead to one directory.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use metadata::ImageDelta;
use records::{BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{Checkpoint, CheckpointEntry, File, FileLock, FileStat, FileSystem, LogConfig, OpenMode};
use types::{BrokerId, Offset, PartitionIndex, TimestampMs, TopicIdPartition, TopicName, Uuid};

use super::*;
use crate::BlockingPool;
use crate::testing::{LoneReplicas, image, topic_id_of};

const NOW: TimestampMs = TimestampMs(1);

/// A disk that ignores case, lists names in lower case, and grants every lock.
#[derive(Debug)]
struct Folding(MemoryFileSystem);

fn lower(path: &Path) -> PathBuf {
    path.as_os_str().to_ascii_lowercase().into()
}

impl FileSystem for Folding {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        self.0.open(&lower(path), mode)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(&lower(from), &lower(to))
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.0.create_dir_all(&lower(path))
    }
    fn read_dir(&self, path: &Path) -> io::Result<Vec<String>> {
        self.0.read_dir(&lower(path))
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.0.remove_file(&lower(path))
    }
    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.0.remove_dir_all(&lower(path))
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.0.sync_dir(&lower(path))
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.0.exists(&lower(path))
    }
    fn is_dir(&self, path: &Path) -> io::Result<bool> {
        self.0.is_dir(&lower(path))
    }
    fn file_stat(&self, path: &Path) -> io::Result<FileStat> {
        self.0.file_stat(&lower(path))
    }
    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        self.0.free_bytes(&lower(path))
    }
    fn device(&self, path: &Path) -> io::Result<u64> {
        self.0.device(&lower(path))
    }
    fn mount_id(&self, path: &Path) -> Option<String> {
        self.0.mount_id(path)
    }
    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        self.0.total_bytes(&lower(path))
    }
    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.open(path, OpenMode::CREATE)?;
        MemoryFileSystem::new().lock(Path::new("/any"))
    }
}

fn first_of(topic: &str) -> (TopicPartition, TopicIdPartition) {
    let (topic_id, topic, partition) = (topic_id_of(topic), TopicName::new(topic), PartitionIndex(0));
    (
        TopicPartition { topic, partition },
        TopicIdPartition { topic_id, partition },
    )
}

fn open(disk: &MemoryFileSystem, paths: &[&str]) -> Result<LogManager, LogManagerError> {
    let files: Arc<dyn FileSystem> = Arc::new(Folding(disk.clone()));
    let paths: Vec<PathBuf> = paths.iter().map(PathBuf::from).collect();
    LogManager::open(&files, &paths, None, BrokerId(1), &mut || Uuid::from_u128(1))
}

/// A disk whose log of `topic` starts at offset 1, and ends at 2.
fn with_log(topic: &str) -> MemoryFileSystem {
    let (disk, (partition, id)) = (MemoryFileSystem::new(), first_of(topic));
    let logs = open(&disk, &["/one"]).unwrap();
    let mut log = logs.create(0, &partition, id, LogConfig::default(), NOW).unwrap();
    let record = || NewRecord::new(NOW, bytes::Bytes::new(), "value");
    let batch = BatchBuilder::new().with(record()).with(record());
    log.append(&[batch.finish().unwrap()], NOW).unwrap();
    let start = CheckpointEntry {
        partition,
        offset: Offset(1),
    };
    logs.write_checkpoint(0, Checkpoint::LogStartOffset, &[start]).unwrap();
    disk
}

async fn start(topics: &[&str], disk: &MemoryFileSystem) -> LoneReplicas {
    LoneReplicas::on_disk(topics, &["/one"], Arc::new(Folding(disk.clone())), BlockingPool::Inline).await
}

async fn change(lone: &LoneReplicas, from: &[&str], to: &[&str]) {
    let delta = ImageDelta::between(&image(from), &image(to));
    lone.replicas.apply(&Arc::new(image(to)), &delta).await;
}

fn offsets(lone: &LoneReplicas, topic: &str) -> Option<(i64, i64)> {
    let status = lone.replicas.partition(first_of(topic).1)?.status();
    Some((status.log_start_offset.0, status.log_end_offset.0))
}

#[tokio::test]
async fn a_log_stays_while_the_other_spelling_comes_and_goes() {
    for both @ [first, second] in [["a", "A"], ["A", "a"]] {
        let disk = with_log(first);
        let lone = start(&both, &disk).await;
        assert_eq!(offsets(&lone, second), None);
        let (name, id) = first_of(second);
        let moved = lone.replicas.logs().future(0, &name, id.topic_id);
        assert!(matches!(moved, Err(LogManagerError::SharedName { .. })));
        change(&lone, &both, &[first]).await;
        assert_eq!(offsets(&start(&[first], &disk.copy()).await, first), Some((1, 2)));
    }
}

#[tokio::test]
async fn a_log_that_is_set_aside_frees_its_name_and_is_not_rescued_over_the_next_holder() {
    let disk = with_log("a");
    let lone = start(&["A"], &disk).await;
    assert_eq!(offsets(&lone, "A"), Some((0, 0)));
    let aside = lone.shared.findings.all();
    lone.replicas
        .claim_set_aside(&[aside[0].path.clone()], topic_id_of("a"))
        .await
        .unwrap();
    change(&lone, &["A"], &["A", "a"]).await;
    assert_eq!(offsets(&lone, "a"), None);
    change(&lone, &["A", "a"], &["A"]).await;
    assert_eq!(lone.shared.findings.all(), aside);
    assert!(disk.exists(Path::new("/one/a-0")).unwrap());
}

#[test]
fn a_new_log_replaces_neither_the_metadata_log_nor_a_log_directory_nor_a_bucket() {
    let disk = MemoryFileSystem::new();
    let logs = open(&disk, &["/one", "/one/disk-0"]).unwrap();
    for path in ["/one/__cluster_metadata-0", "/one/bucket-0/generation"] {
        disk.create_dir_all(Path::new(path)).unwrap();
    }
    for (name, id) in ["__CLUSTER_METADATA", "disk", "bucket"].map(first_of) {
        assert!(logs.create(0, &name, id, LogConfig::default(), NOW).is_err(), "{name}");
    }
}

#[tokio::test]
async fn a_directory_with_a_padded_number_is_no_partition() {
    let disk = with_log("a");
    disk.rename(Path::new("/one/a-0"), Path::new("/one/a-00")).unwrap();
    assert_eq!(offsets(&start(&["a"], &disk).await, "a"), Some((0, 0)));
}

#[test]
fn two_entries_of_log_dirs_that_are_one_are_refused_without_the_lock() {
    assert!(open(&MemoryFileSystem::new(), &["/one", "/ONE"]).is_err());
}
