//! Tests which logs are deleted, which are set aside, and how the broker reports them.

use std::path::Path;

use records::{BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{FileSystem, LogConfig};
use types::{BrokerId, Offset, PartitionIndex, TimestampMs, TopicId, TopicName, Uuid};

use super::*;
use crate::BlockingPool;
use crate::logs::LogManager;
use crate::testing::{LoneReplicas, topic_id_of};

fn first_of(topic_id: TopicId) -> TopicIdPartition {
    let partition = PartitionIndex(0);
    TopicIdPartition { topic_id, partition }
}

/// A disk with one record in the log of `a-0`.
fn with_log(topic_id: TopicId) -> MemoryFileSystem {
    let (disk, id, now) = (MemoryFileSystem::new(), first_of(topic_id), TimestampMs(1));
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let logs = LogManager::open(&files, &["/one".into()], None, BrokerId(1), &mut || Uuid::from_u128(1)).unwrap();
    let name = name_of(id, TopicName::new("a"));
    let mut log = logs.create(0, &name, id, LogConfig::default(), now).unwrap();
    let batch = BatchBuilder::new().with(NewRecord::new(now, bytes::Bytes::new(), "value"));
    log.append(&[batch.finish().unwrap()], now).unwrap();
    disk
}

async fn start(topics: &[&str], disk: &MemoryFileSystem) -> LoneReplicas {
    LoneReplicas::on_disk(topics, &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await
}

fn log_end(lone: &LoneReplicas) -> Offset {
    let partition = lone.replicas.partition(first_of(topic_id_of("a"))).unwrap();
    partition.status().log_end_offset
}

#[tokio::test]
async fn a_log_that_is_set_aside_is_reported_until_its_directory_is_gone() {
    let disk = with_log(topic_id_of("a"));
    let lone = start(&["a"], &disk).await;
    assert!(lone.replicas.set_replica_aside(first_of(topic_id_of("a")), "why").await);
    assert_eq!(log_end(&lone), Offset::ZERO);
    let findings = lone.shared.findings.all();
    assert!(findings[0].path.ends_with("-stray") && findings[0].reason == "why");

    let disk = disk.copy();
    let lone = start(&["a"], &disk).await;
    assert_eq!(lone.shared.findings.all(), findings);
    assert_eq!(lone.shared.metrics.set_aside_logs.get(), 1);
    assert!(lone.replicas.logs().set_aside_logs()[0].1.size_bytes > 0);

    disk.remove_dir_all(Path::new(&findings[0].path)).unwrap();
    lone.replicas.logs().forget_vanished(0);
    lone.replicas.report_set_aside();
    assert_eq!(lone.shared.findings.all(), []);
    assert_eq!(lone.shared.metrics.set_aside_logs.get(), 0);
}
