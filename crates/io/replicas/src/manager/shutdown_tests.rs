use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use metadata::MetadataImage;
use records::{BatchBuilder, NewRecord};
use storage::testing::{MemoryFileSystem, Operation};
use storage::{FileSystem, Log, LogConfig, OpenInput};
use tokio::time::timeout;
use types::{BootId, BrokerEpoch, BrokerId, LeaderEpoch, Offset, TimestampMs, Uuid};

use super::*;
use crate::testing::{LoneReplicas, image, topic_id_of};
use crate::{BlockingPool, LogManager};

const NOW: TimestampMs = TimestampMs(1);

fn boot() -> BootId {
    BootId("boot".to_owned())
}

fn open(disk: &MemoryFileSystem) -> LogManager {
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    LogManager::open(&files, &["/one".into()], None, BrokerId(1), &mut || Uuid::from_u128(77)).unwrap()
}

/// The disk of a killed broker. Of its log's four records, the last three are unsynced and have a new leader epoch.
fn killed() -> MemoryFileSystem {
    let disk = MemoryFileSystem::new();
    open(&disk).write_incarnation(&boot(), BrokerEpoch(1)).unwrap();
    let (files, path) = (Arc::new(disk.clone()), Path::new("/one/a-0"));
    let mut log = Log::open(
        files,
        path,
        topic_id_of("a"),
        LogConfig::default(),
        OpenInput::default(),
    )
    .unwrap();
    for epoch in [0, 1, 1, 1] {
        let batch = BatchBuilder::new()
            .base_offset(log.log_end_offset())
            .leader_epoch(LeaderEpoch(epoch))
            .with(NewRecord::new(NOW, "key", "value"));
        log.append(&[batch.finish().unwrap()], NOW).unwrap();
        if epoch == 0 {
            log.flush_now().unwrap();
        }
    }
    drop(log);
    disk.kill();
    disk
}

async fn registered(disk: &MemoryFileSystem, image: MetadataImage) -> LoneReplicas {
    let lone = LoneReplicas::with_image(image, &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
    lone.replicas.logs().write_incarnation(&boot(), BrokerEpoch(1)).unwrap();
    lone
}

fn end_after_restart(disk: &MemoryFileSystem) -> Option<Offset> {
    disk.kill();
    let found = open(disk).load(&boot(), NOW, RecoveryThreads::Caller).unwrap();
    found.logs.values().map(|found| found.log.log_end_offset()).max()
}

#[tokio::test(start_paused = true)]
async fn a_stop_before_the_metadata_keeps_the_recovered_records() {
    let disk = killed();
    let lone = registered(&disk, MetadataImage::default()).await;
    lone.replicas.close(RecoveryThreads::Caller).await;
    assert_eq!(end_after_restart(&disk), Some(Offset(4)));
}

#[tokio::test(start_paused = true)]
async fn a_stop_keeps_the_records_of_a_log_that_had_no_room_to_open() {
    let disk = killed();
    disk.fail(Operation::Open, "/one/a-0/0000", ErrorKind::StorageFull);
    let lone = registered(&disk, image(&["a"])).await;
    disk.heal();
    lone.replicas.close(RecoveryThreads::Caller).await;
    assert_eq!(end_after_restart(&disk), Some(Offset(4)));
}

#[tokio::test(start_paused = true)]
async fn a_stop_keeps_the_records_of_a_log_that_could_not_be_set_aside() {
    let disk = killed();
    let lone = registered(&disk, MetadataImage::default()).await;
    disk.fail(Operation::Rename, "/one", ErrorKind::StorageFull);
    assert!(!lone.replicas.set_all_aside().await);
    disk.heal();
    lone.replicas.close(RecoveryThreads::Caller).await;
    assert_eq!(end_after_restart(&disk), Some(Offset(4)));
}

#[tokio::test(start_paused = true)]
async fn no_replica_is_created_beside_the_marker() {
    let disk = MemoryFileSystem::new();
    let lone = registered(&disk, image(&["a"])).await;
    lone.replicas.close(RecoveryThreads::Caller).await;
    let late = lone.publisher.publish_snapshot(image(&["a", "b"]));
    let _ = timeout(Duration::from_secs(1), late).await;
    assert!(disk.exists(Path::new("/one/.kafka_cleanshutdown")).unwrap());
    assert!(!disk.exists(Path::new("/one/b-0")).unwrap());
}
