//! A slow or stalled disk delays its own work, and nothing else.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use metadata::ImageDelta;
use metadata::proto::FindingKind;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{FileSystem, STALLED_AFTER};
use tokio::sync::watch;
use tokio::time::{advance, sleep, timeout};
use types::{Offset, PartitionIndex, TimestampMs};

use crate::BlockingPool;
use crate::testing::{LoneReplicas, image};

const SECOND: Duration = Duration::from_secs(1);

struct Broker {
    lone: LoneReplicas,
    disk: MemoryFileSystem,
    disk_answers: watch::Sender<bool>,
}

impl Broker {
    async fn start() -> Self {
        let (disk, disk_answers) = (MemoryFileSystem::new(), watch::Sender::new(true));
        let pool = BlockingPool::Gated(disk_answers.subscribe());
        let lone = LoneReplicas::on_disk(&["a"], &["/data"], Arc::new(disk.clone()), pool).await;
        Self {
            lone,
            disk,
            disk_answers,
        }
    }

    async fn apply(&self, topics: &[&str]) {
        let newer = Arc::new(image(topics));
        let delta = ImageDelta::between(&self.lone.shared.image.swap(Arc::clone(&newer)), &newer);
        let applied = timeout(2 * STALLED_AFTER, self.lone.replicas.apply(&newer, &delta));
        applied.await.expect("the metadata waits for the disk");
    }

    fn log_end(&self, topic: &str) -> Option<Offset> {
        let partition = self.lone.replicas.partition_by_name(topic, PartitionIndex(0)).ok()?;
        Some(partition.status().log_end_offset)
    }
}

#[tokio::test(start_paused = true)]
async fn a_stalled_directory_is_reported_and_returns_by_itself() {
    let Broker { lone, .. } = &Broker::start().await;
    let health = lone.replicas.logs().health(0);
    let is_reported = || !lone.replicas.full_to_report().0.is_empty();
    let call = health.begin();
    sleep(STALLED_AFTER - SECOND).await;
    assert!(!is_reported());
    sleep(2 * SECOND).await;
    assert!(is_reported() && lone.replicas.logs().check_usable().is_ok());
    assert_eq!(lone.shared.findings.count(FindingKind::ResourceScarce), 1);
    drop(call);
    sleep(4 * SECOND).await;
    assert!(!is_reported());
    assert_eq!(lone.shared.findings.count(FindingKind::ResourceScarce), 0);
}

#[tokio::test(start_paused = true)]
async fn queued_reads_make_a_disk_scarce_only_if_a_client_waits_for_one() {
    let disk = Arc::new(MemoryFileSystem::new());
    let lone = LoneReplicas::on_disk(&["a"], &["/data"], disk, BlockingPool::threads()).await;
    // The read lasts until its sender is dropped.
    let slow_read = |pool: &BlockingPool| {
        let (end, ended) = std::sync::mpsc::channel::<()>();
        assert!(pool.run(move || ended.recv()).now_or_never().is_none());
        end
    };
    // A paused clock doesn't advance by itself while a thread is blocked.
    let findings_soon = async || {
        for _ in 0..80 {
            advance(SECOND / 16).await;
        }
        lone.shared.findings.all()
    };
    let _of_the_backup = [(); 2].map(|()| slow_read(lone.replicas.reads_of(0)));
    // The clock runs ahead of the threads, so a checkpoint may count as a slow write.
    let found = findings_soon().await;
    assert!(!found.iter().any(|it| it.reason.starts_with("readers")), "{found:?}");
    let _of_a_consumer = slow_read(lone.replicas.client_reads_of(0));
    let found = findings_soon().await;
    assert!(found.iter().any(|it| it.kind() == FindingKind::ResourceScarce));
}

#[tokio::test(start_paused = true)]
async fn neither_a_slow_disk_nor_a_paused_process_is_a_stall() {
    let Broker { lone, .. } = &Broker::start().await;
    let health = lone.replicas.logs().health(0);
    let _call = health.begin();
    for _ in 0..5 {
        sleep(STALLED_AFTER / 2).await;
        advance(STALLED_AFTER).await;
        sleep(SECOND).await;
        assert!(!health.is_stalled());
        health.backlog().on_step(1);
    }
}

#[tokio::test(start_paused = true)]
async fn metadata_is_applied_during_a_stall_and_the_logs_follow_afterwards() {
    let broker = Broker::start().await;
    let replicas = &broker.lone.replicas;
    let batch = BatchBuilder::new().with(NewRecord::new(TimestampMs(1), "k", "v"));
    let old = replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    old.append(Batch::parse(&batch.finish().unwrap()).unwrap(), Acks::Leader, None)
        .unwrap();
    let call = replicas.logs().health(0).begin();
    broker.disk_answers.send_replace(false);
    for topics in [&["a", "b", "c"][..], &["b"], &["a", "b"]] {
        broker.apply(topics).await;
    }
    assert_eq!([broker.log_end("a"), broker.log_end("b")], [None; 2]);
    drop(call);
    broker.disk_answers.send_replace(true);
    sleep(3 * SECOND).await;
    assert_eq!([broker.log_end("a"), broker.log_end("b")], [Some(Offset::ZERO); 2]);
    assert!(!broker.disk.exists(Path::new("/data/c-0")).unwrap());
    assert!(replicas.full_to_report().0.is_empty() && replicas.offline_to_report().is_empty());
    assert!(replicas.caught_up().await.contains(&old.id()));
}

#[tokio::test(start_paused = true)]
async fn a_stalled_removal_holds_up_only_its_own_names_and_keeps_their_checkpoints() {
    let disk = MemoryFileSystem::new();
    let lone = LoneReplicas::on_disk(&["a"], &["/one", "/two"], Arc::new(disk.clone()), BlockingPool::Inline).await;
    let broker = Broker {
        lone,
        disk,
        disk_answers: watch::Sender::new(true),
    };
    let replicas = &broker.lone.replicas;
    let old = replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    let (stalled, health) = (old.directory(), old.health());
    let stall = (health.begin(), replicas.directories[stalled].worker.lock().await);
    broker.apply(&[]).await;
    broker.apply(&["a", "b"]).await;
    assert_eq!([broker.log_end("a"), broker.log_end("b")], [None, Some(Offset::ZERO)]);
    assert!(replicas.is_overdue(old.id()));
    replicas.write_checkpoints(stalled).unwrap();
    let checkpoint = health.path().join("recovery-point-offset-checkpoint");
    let listed = storage::read_text(&broker.disk, &checkpoint).unwrap().unwrap();
    assert!(listed.contains("a 0 0"), "{listed}");
    drop(stall);
    assert!(replicas.caught_up().await.contains(&old.id()));
    assert_eq!(broker.log_end("a"), Some(Offset::ZERO));
}

#[tokio::test(start_paused = true)]
async fn a_replica_of_a_deleted_topic_is_retired_during_a_stall() {
    let broker = Broker::start().await;
    let replicas = &broker.lone.replicas;
    let partition = replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    let call = replicas.logs().health(0).begin();
    broker.disk_answers.send_replace(false);
    sleep(STALLED_AFTER + SECOND).await;
    broker.apply(&[]).await;
    assert!(partition.is_removed());
    drop(call);
    broker.disk_answers.send_replace(true);
    sleep(3 * SECOND).await;
    assert!(partition.is_removed() && !broker.disk.exists(Path::new("/data/a-0")).unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_stop_at_the_beginning_of_a_stall_ends() {
    let broker = Broker::start().await;
    let replicas = &broker.lone.replicas;
    let _call = replicas.logs().health(0).begin();
    broker.disk_answers.send_replace(false);
    let closed = timeout(2 * STALLED_AFTER, replicas.close(crate::RecoveryThreads::Caller));
    closed.await.expect("the stop waits for the disk");
}
