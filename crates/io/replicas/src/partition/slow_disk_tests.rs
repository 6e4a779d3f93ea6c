//! A read from a hanging disk delays only its own request. Writes to the same partition are acknowledged meanwhile, and no thread
//! of the async runtime is blocked.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{FileSystem, Log, LogConfig, OpenInput, OpenMode};
use tokio::time::{sleep, timeout};
use types::{LeaderEpoch, Offset, PartitionIndex, TimestampMs};

use super::partition::Partition;
use super::{ListOffsetsTarget, ReadRequest};
use crate::BlockingPool;
use crate::testing::{LoneReplicas, topic_id_of};

/// Ends a test that hangs.
const PATIENCE: Duration = Duration::from_secs(60);
const BATCHES: i64 = 20;
const DIRECTORY: &str = "/data/a-0";
/// The path prefix that matches all segment and index files of the partition.
const SEGMENTS: &str = "/data/a-0/0000";

fn batch(offset: i64) -> Batch {
    let record = NewRecord::new(TimestampMs(1000 + offset), "k", vec![0; 300]);
    let builder = BatchBuilder::new()
        .base_offset(Offset(offset))
        .leader_epoch(LeaderEpoch(0));
    Batch::parse(&builder.with(record).finish().unwrap()).unwrap()
}

/// Returns a disk with a cleanly closed log of three batches per segment. Reads must first open the segment files.
fn stored() -> MemoryFileSystem {
    let disk = MemoryFileSystem::new();
    disk.set_clock(TimestampMs(2000));
    storage::create_dir_durably(&disk, Path::new("/data")).unwrap();
    let config = LogConfig {
        segment_bytes: 1200,
        index_interval_bytes: 300,
        ..LogConfig::default()
    };
    let input = OpenInput {
        recovery_point: Offset(0),
        clean_shutdown: false,
        distrusts_cache: false,
        kept_writes: false,
        log_start_offset: Offset(0),
        high_watermark: Offset::ZERO,
        now: TimestampMs(2000),
    };
    let files = Arc::new(disk.clone());
    let mut log = Log::open(files, Path::new(DIRECTORY), topic_id_of("a"), config, input).unwrap();
    for offset in 0..BATCHES {
        log.append(&[batch(offset).bytes], TimestampMs(2000)).unwrap();
    }
    log.close_clean().unwrap();
    let checkpoint = disk.open(Path::new("/data/recovery-point-offset-checkpoint"), OpenMode::CREATE);
    let text = format!("0\n1\na 0 {BATCHES}\n");
    checkpoint.unwrap().write_all_at(text.as_bytes(), 0).unwrap();
    disk
}

type Reader = fn(Arc<Partition>, BlockingPool) -> BoxFuture<'static, ()>;

fn look_up(partition: Arc<Partition>, pool: BlockingPool, target: ListOffsetsTarget) -> BoxFuture<'static, ()> {
    async move {
        let found = partition
            .list_offset(target, partition::IsolationLevel::ReadUncommitted, None, &pool)
            .await
            .unwrap();
        assert!(found.is_some());
    }
    .boxed()
}

const READERS: [(&str, Reader); 4] = [
    ("a look-up by time", |partition, pool| {
        look_up(partition, pool, ListOffsetsTarget::At(TimestampMs(1005)))
    }),
    ("a look-up of the largest timestamp", |partition, pool| {
        look_up(partition, pool, ListOffsetsTarget::MaxTimestamp)
    }),
    ("a fetch", |partition, pool| {
        async move {
            let request = ReadRequest {
                isolation: partition::IsolationLevel::ReadUncommitted,
                from: Offset(4),
                max_bytes: 1,
                min_one: true,
                leader_epoch: None,
                last_fetched_epoch: None,
                from_follower: false,
            };
            let read = partition.read(&request, &pool).await.unwrap();
            assert_eq!(read.records.len(), 1);
        }
        .boxed()
    }),
    ("a group that loads", |partition, pool| {
        async move {
            let read = pool.run(move || partition.read_committed(Offset(0), 1)).await;
            assert_eq!(read.unwrap().unwrap().1, Offset(1));
        }
        .boxed()
    }),
];

/// Appends a batch with acks=all. This replica is the only one in the ISR.
async fn append(partition: &Arc<Partition>) {
    let partition = Arc::clone(partition);
    let appended = tokio::task::spawn_blocking(move || partition.append(batch(0), Acks::All, None).unwrap());
    appended.await.unwrap().committed().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_disk_that_does_not_answer_keeps_only_its_readers_waiting() {
    for (name, read) in READERS {
        let disk = stored();
        let pool = BlockingPool::threads();
        let lone = LoneReplicas::on_disk(&["a"], &["/data"], Arc::new(disk.clone()), pool.clone()).await;
        let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        append(&partition).await;

        disk.stall(SEGMENTS);
        let reader = tokio::spawn(read(Arc::clone(&partition), pool));
        let others = async {
            while disk.stalled_calls() == 0 {
                sleep(Duration::from_millis(1)).await;
            }
            append(&partition).await;
            // Another task can still run, so the read doesn't block the runtime's only thread.
            tokio::spawn(async {}).await.unwrap();
        };
        let went_on = timeout(PATIENCE, others).await;
        let still_waits = disk.stalled_calls() > 0;
        disk.resume();
        assert!(went_on.is_ok(), "{name} keeps others waiting");
        assert!(still_waits, "{name} asked no disk");
        reader.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_read_from_the_disk_gives_way_to_a_prefetch_and_not_for_long() {
    let lone = LoneReplicas::on_disk(&["a"], &["/data"], Arc::new(stored()), BlockingPool::Inline).await;
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    let read = async |offset| {
        let request = ReadRequest {
            isolation: partition::IsolationLevel::ReadUncommitted,
            from: Offset(offset),
            max_bytes: 1,
            min_one: true,
            leader_epoch: None,
            last_fetched_epoch: None,
            from_follower: false,
        };
        let read = partition.read(&request, &BlockingPool::Inline).await;
        read.unwrap().records.len()
    };

    let running = partition.gate().prefetches.begin();
    let mut cold = Box::pin(read(4));
    assert_eq!(cold.as_mut().now_or_never(), None);
    drop(running);
    assert_eq!(cold.now_or_never(), Some(1));

    let _endless = partition.gate().prefetches.begin();
    partition.append(batch(0), Acks::Leader, None).unwrap();
    assert_eq!(read(BATCHES).now_or_never(), Some(1), "new records need no disk");
    let mut cold = Box::pin(read(10));
    assert_eq!(cold.as_mut().now_or_never(), None);
    assert_eq!(timeout(PATIENCE, cold).await, Ok(1));
}

/// The first write after startup opens its segment file by path. So the partition's directory must not be renamed until
/// that write ends. Otherwise the path could lead to a file of a new topic with the same name.
#[tokio::test]
async fn a_directory_is_not_given_up_while_a_write_has_yet_to_open_its_file() {
    let disk = stored();
    let lone = LoneReplicas::on_disk(&["a"], &["/data"], Arc::new(disk.clone()), BlockingPool::Inline).await;
    let replicas = &lone.replicas;
    let partition = replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    disk.stall(SEGMENTS);
    let (writes, ends) = (Arc::clone(&partition), Arc::clone(&partition));
    let writer = std::thread::spawn(move || writes.append(batch(0), Acks::Leader, None).is_ok());
    while disk.stalled_calls() == 0 {
        std::thread::yield_now();
    }
    partition.retire();
    let (ended, has_ended) = std::sync::mpsc::channel();
    let ending = std::thread::spawn(move || {
        ends.end_flushes();
        ended.send(()).unwrap();
    });
    // `end_flushes` must wait for the write. If it didn't, it would return within microseconds.
    let ended_early = has_ended.recv_timeout(Duration::from_millis(100)).is_ok();
    disk.resume();
    ending.join().unwrap();
    assert!(!writer.join().unwrap(), "the replica is retired");
    assert!(!ended_early);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_runs_although_the_one_that_woke_it_hangs_in_a_write() {
    let disk = stored();
    let lone = LoneReplicas::on_disk(&["a"], &["/data"], Arc::new(disk.clone()), BlockingPool::threads()).await;
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    disk.stall(SEGMENTS);
    let (ran, has_run) = std::sync::mpsc::channel();
    let writer = tokio::spawn(async move {
        // Otherwise the write would wake the periodic tasks, and one of them would take the slot.
        partition.lock().is_busy = true;
        tokio::spawn(async move { ran.send(()) });
        partition.append(batch(0), Acks::Leader, None).map(drop)
    });
    let went_on = has_run.recv_timeout(PATIENCE);
    disk.resume();
    writer.await.unwrap().unwrap();
    assert_eq!(went_on, Ok(()), "WRITER-5");
}
