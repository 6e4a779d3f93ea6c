//! Tests which logs are deleted, which are set aside, and how the broker reports them.

use std::path::Path;
use std::time::Duration;

use metadata::{ImageDelta, proto};
use records::{BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{FileSystem, LogConfig, OpenMode};
use tokio::task::yield_now;
use tokio::time::timeout;
use types::{BrokerId, Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition, TopicName, Uuid};

use super::*;
use crate::BlockingPool;
use crate::logs::LogManager;
use crate::testing::{LoneReplicas, image, topic_id_of};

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
    let replica = lone.replicas.partition(first_of(topic_id_of("a"))).unwrap();
    assert!(lone.replicas.set_replica_aside(&replica, "why").await);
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

#[tokio::test]
async fn a_set_aside_log_expires_only_by_the_retention_of_its_own_topic() {
    const WEEK_MS: i64 = 7 * 86_400_000;
    for (owner, after_ms, is_kept) in [
        ("a", WEEK_MS / 2, true),
        ("a", 2 * WEEK_MS, false),
        ("x", 2 * WEEK_MS, true),
    ] {
        let disk = with_log(topic_id_of(owner));
        let lone = start(&["a"], &disk).await;
        if owner == "a" {
            let replica = lone.replicas.partition(first_of(topic_id_of("a"))).unwrap();
            assert!(lone.replicas.set_replica_aside(&replica, "why").await);
        }
        let (at, log) = lone.replicas.logs().set_aside_logs().remove(0);
        let segment = disk.open(&log.path.join("00000000000000000000.log"), OpenMode::READ_WRITE);
        segment.unwrap().set_changed(TimestampMs(1)).unwrap();
        let now = TimestampMs(after_ms);
        lone.shared.confirmation.confirm(tokio::time::Instant::now());
        lone.replicas.discard_expired_logs(at, now, &mut [].into()).await;
        assert_eq!(sizes_aside(&lone).len(), usize::from(is_kept), "{owner} {after_ms}");
    }
}

fn sizes_aside(lone: &LoneReplicas) -> Vec<u64> {
    let logs = lone.replicas.logs().set_aside_logs();
    logs.iter().map(|(_, log)| log.size_bytes).collect()
}

fn assert_record_is_aside(lone: &LoneReplicas) {
    assert!(
        matches!(sizes_aside(lone)[..], [bytes] if bytes > 0),
        "{:?}",
        sizes_aside(lone)
    );
    assert_eq!(lone.shared.findings.count(FindingKind::LogSetAside), 1);
}

#[tokio::test]
async fn a_log_that_the_metadata_does_not_know_is_set_aside() {
    assert_record_is_aside(&start(&[], &with_log(topic_id_of("a"))).await);
}

#[tokio::test]
async fn the_planted_bug_deletes_that_log() {
    bugs::plant(Some(bugs::Bug::DeleteUnknownLogs));
    let disk = with_log(topic_id_of("a"));
    let lone = start(&[], &disk).await;
    bugs::plant(None);
    assert!(sizes_aside(&lone).is_empty() && !disk.exists(Path::new("/one/a-0")).unwrap());
}

#[tokio::test]
async fn a_log_with_a_flipped_bit_in_its_topic_id_is_set_aside() {
    let flipped = TopicId(Uuid::from_u128(topic_id_of("a").0.as_u128() ^ 1));
    let lone = start(&["a"], &with_log(flipped)).await;
    assert_record_is_aside(&lone);
    assert_eq!(log_end(&lone), Offset::ZERO);
}

#[tokio::test]
async fn a_log_without_a_topic_id_is_set_aside() {
    let disk = with_log(topic_id_of("x"));
    disk.remove_file(Path::new("/one/a-0/partition.metadata")).unwrap();
    let lone = start(&["a"], &disk).await;
    assert_record_is_aside(&lone);
    assert_eq!(log_end(&lone), Offset::ZERO, "the log may belong to an earlier topic");
}

#[tokio::test]
async fn a_future_copy_without_its_original_is_set_aside() {
    let disk = with_log(topic_id_of("a"));
    let future = format!("/one/a-0.{}-future", Uuid::nil().as_simple());
    disk.rename(Path::new("/one/a-0"), Path::new(&future)).unwrap();
    assert_record_is_aside(&start(&["a"], &disk).await);
}

#[tokio::test]
async fn a_topic_that_is_missing_in_a_snapshot_is_set_aside() {
    let lone = start(&["a"], &with_log(topic_id_of("a"))).await;
    let delta = ImageDelta::between(&image(&["a"]), &image(&[]));
    lone.replicas.apply(&Arc::new(image(&[])), &delta).await;
    // The empty log tells a rescue that the topic had two partitions.
    assert!(
        matches!(sizes_aside(&lone)[..], [bytes, 0] if bytes > 0),
        "{:?}",
        sizes_aside(&lone)
    );
    assert_eq!(lone.shared.findings.count(FindingKind::LogSetAside), 2);
}

#[tokio::test]
async fn a_deleted_topic_leaves_no_finding_and_goes_after_the_configured_delay() {
    let disk = with_log(topic_id_of("a"));
    let mut image = image(&["a"]);
    let topic_id = metadata::record::uuid_bytes(topic_id_of("a").0);
    let delay = proto::Config {
        resource_type: proto::ConfigResourceType::Broker.into(),
        key: "log.segment.delete.delay.ms".to_owned(),
        value: Some("0".to_owned()),
        ..proto::Config::default()
    };
    let level = proto::ClusterLevel { level: 3 };
    let records = [level.into(), delay.into(), proto::RemoveTopic { topic_id }.into()];
    image.replay_all(&records).unwrap();
    let lone = LoneReplicas::with_image(image, &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
    let names = || disk.read_dir(Path::new("/one")).unwrap();
    let deleted = async {
        while names().iter().any(|name| name.starts_with("a-0")) {
            yield_now().await;
        }
    };
    timeout(Duration::from_secs(30), deleted).await.unwrap();
    assert_eq!(lone.shared.findings.all(), []);
}

/// Recovery removes the segments after a gap, unless they are below the recovery point.
#[tokio::test]
async fn a_claimed_log_with_a_gap_becomes_the_replica_after_a_restart() {
    let disk = with_log(topic_id_of("x"));
    let stray = format!("/one/a-0.{}-stray", Uuid::nil().as_simple());
    let after_gap = Path::new("/one/a-0/00000000000000000010.log");
    drop(disk.open(after_gap, OpenMode::CREATE).unwrap());
    disk.rename(Path::new("/one/a-0"), Path::new(&stray)).unwrap();
    let (lone, paths) = (start(&[], &disk).await, [stray]);
    let summaries = lone.replicas.inspect_set_aside(&paths, &[]).await.unwrap();
    assert_eq!(summaries[0].log_end_offset, 10);
    lone.replicas.claim_set_aside(&paths, topic_id_of("a")).await.unwrap();

    let mut disk = disk.copy();
    for _ in 0..2 {
        let lone = start(&["a"], &disk).await;
        assert_eq!((log_end(&lone), sizes_aside(&lone)), (Offset(10), Vec::new()));
        disk = disk.copy();
    }
}

#[tokio::test]
async fn only_a_log_that_is_set_aside_can_be_discarded() {
    let disk = with_log(topic_id_of("x"));
    let lone = start(&["a"], &disk).await;
    assert!(lone.replicas.discard_set_aside(&["/one/a-0".to_owned()]).await.is_err());
    let path = lone.shared.findings.all().remove(0).path;
    lone.replicas
        .discard_set_aside(std::slice::from_ref(&path))
        .await
        .unwrap();
    assert!(!disk.exists(Path::new(&path)).unwrap() && disk.exists(Path::new("/one/a-0")).unwrap());
    assert_eq!(lone.shared.findings.all(), []);
}
