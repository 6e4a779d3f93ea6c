//! Tests of UNDO-1 to UNDO-3 on one broker's disk.

use std::path::Path;

use metadata::proto::{self, KeptLog, KeptLogState, KeptTopic, MetadataRecord};
use metadata::record::uuid_bytes;
use records::{BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{Checkpoint, CheckpointEntry, FileSystem, LogConfig, OpenMode};
use types::{
    BrokerId, Offset, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicIdPartition, TopicName, Uuid,
};

use super::*;
use crate::BlockingPool;
use crate::logs::LogManager;
use crate::manager::removal::name_of;
use crate::testing::{LoneReplicas, image, topic_id_of};

struct Broker {
    disk: MemoryFileSystem,
    lone: LoneReplicas,
}

fn first_of(topic: &str) -> TopicIdPartition {
    TopicIdPartition {
        topic_id: topic_id_of(topic),
        partition: PartitionIndex(0),
    }
}

/// The deletion of topic `a`, whose successor gets the id of `s`.
fn entry() -> KeptTopic {
    KeptTopic {
        topic_id: uuid_bytes(topic_id_of("a").0),
        successor_id: uuid_bytes(topic_id_of("s").0),
        partitions: vec![proto::Partition {
            replicas: vec![1],
            ..Default::default()
        }],
        ..KeptTopic::default()
    }
}

fn forgetting(is_purge: bool) -> MetadataRecord {
    proto::ForgetTopic {
        topic_id: entry().topic_id,
        is_purge,
    }
    .into()
}

/// Creates the name `a` with the id of `topic`.
fn creation(topic: &str) -> [MetadataRecord; 2] {
    let (topic_id, name) = (uuid_bytes(topic_id_of(topic).0), "a".to_owned());
    let partition = proto::Partition {
        topic_id: topic_id.clone(),
        replicas: vec![1],
        leader: -1,
        ..Default::default()
    };
    [proto::Topic { topic_id, name }.into(), partition.into()]
}

impl Broker {
    /// Serves `a-0` with the unsynced offsets 1 and 2. Offset 0 is erased, and a transaction is open from offset 2.
    async fn serving() -> Self {
        let (disk, now) = (MemoryFileSystem::new(), TimestampMs(i64::MAX / 2));
        let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let logs = LogManager::open(&files, &["/one".into()], None, BrokerId(1), &mut || Uuid::from_u128(1)).unwrap();
        let partition = name_of(first_of("a"), TopicName::new("a"));
        let mut log = logs
            .create(0, &partition, first_of("a"), LogConfig::default(), now)
            .unwrap();
        let open = BatchBuilder::new()
            .producer(ProducerId(7), ProducerEpoch(0), 0)
            .transactional(true);
        for (offset, batch) in (0..).zip([BatchBuilder::new(), BatchBuilder::new(), open]) {
            let batch = batch
                .base_offset(Offset(offset))
                .with(NewRecord::new(now, "k", vec![1_u8; 9_000]));
            log.append(&[batch.finish().unwrap()], now).unwrap();
        }
        let start = [CheckpointEntry {
            partition,
            offset: Offset(1),
        }];
        logs.write_checkpoint(0, Checkpoint::LogStartOffset, &start).unwrap();
        drop((log, logs));
        Self::start(disk, image(&["a"])).await
    }

    async fn keeping() -> Self {
        let broker = Self::serving().await;
        broker.apply(&[entry().into()]).await;
        broker
    }

    async fn start(disk: MemoryFileSystem, image: MetadataImage) -> Self {
        let lone = LoneReplicas::with_image(image, &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
        Self { disk, lone }
    }

    /// A process on a copy of the disk, which was down during the `missed` records.
    async fn restart(&self, missed: &[MetadataRecord]) -> Self {
        let (disk, mut image) = (self.disk.copy(), (*self.lone.shared.image.load_full()).clone());
        image.replay_all(missed).unwrap();
        Self::start(disk, image).await
    }

    async fn apply(&self, records: &[MetadataRecord]) {
        let publisher = &self.lone.publisher;
        publisher.publish(publisher.applied(), records).await.unwrap();
    }

    /// The numbers of set-aside directories and of findings after a round.
    async fn tend(&self) -> (usize, usize) {
        self.lone.replicas.tend_kept_logs(Instant::now()).await;
        let names = self.disk.read_dir(Path::new("/one")).unwrap();
        (
            names.iter().filter(|name| name.starts_with("a-0.")).count(),
            self.lone.shared.findings.all().len(),
        )
    }

    async fn inspect(&self) -> KeptLog {
        self.lone.replicas.inspect_kept(&entry(), &[]).await.unwrap().remove(0)
    }

    async fn claim(&self) -> bool {
        self.lone.replicas.claim_kept(&entry(), &[0]).await.is_ok()
    }

    fn offsets(&self, topic: &str) -> (i64, i64) {
        let status = self.lone.replicas.partition(first_of(topic)).unwrap().status();
        (status.log_start_offset.0, status.log_end_offset.0)
    }

    fn empty_file(&self, name: &str) {
        let path = self.lone.replicas.kept_logs()[0].1.path.join(name);
        self.disk.open(&path, OpenMode::READ_WRITE).unwrap().set_len(0).unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn changes_of_metadata_visit_a_kept_log_only_after_it_is_claimed() {
    let broker = Broker::keeping().await;
    let visited = || broker.lone.replicas.logs.unsettled_that(|_, _| true).len();
    assert_eq!(visited(), 0);
    assert!(broker.claim().await);
    assert_eq!(visited(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_kept_log_raises_no_alert_outlasts_a_restart_and_goes_at_its_deadline() {
    let broker = Broker::keeping().await;
    broker.apply(&creation("n")).await;
    assert_eq!((broker.offsets("n"), broker.tend().await), ((0, 0), (1, 0)));
    let broker = broker.restart(&[]).await;
    assert_eq!(
        (broker.tend().await, broker.lone.shared.metrics.set_aside_logs.get()),
        ((1, 0), 0)
    );
    assert_eq!(broker.inspect().await.open_transactions[0].first_offset, 2);
    broker.apply(&[forgetting(false)]).await;
    assert_eq!(broker.tend().await, (0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_power_cut_is_noticed_before_the_sync_and_harmless_after_it() {
    for is_synced in [false, true] {
        let mut whole = 0;
        for seed in 0..20 {
            let broker = Broker::keeping().await;
            if is_synced && seed < 10 {
                broker.tend().await;
            } else if is_synced {
                broker.inspect().await;
            }
            broker.disk.power_cut(seed);
            let log = broker.restart(&[]).await.inspect().await;
            if log.state() == KeptLogState::Whole {
                assert_eq!((log.log_start_offset, log.log_end_offset), (1, 3), "seed {seed}");
                whole += 1;
            }
        }
        assert_eq!(whole == 20, is_synced);
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_without_its_note_or_its_tail_says_so_and_still_goes_at_its_deadline() {
    for (file, state) in [
        ("klamm.stray", KeptLogState::NoNote),
        ("00000000000000000000.log", KeptLogState::Shortened),
    ] {
        let broker = Broker::keeping().await;
        broker.empty_file(file);
        let broker = broker.restart(&[]).await;
        assert_eq!((broker.tend().await, broker.inspect().await.state()), ((1, 0), state));
        assert_eq!(broker.restart(&[forgetting(false)]).await.tend().await, (0, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_shortened_log_gets_its_lower_recovery_point_checkpointed_when_it_returns() {
    let broker = Broker::serving().await;
    let partition = broker.lone.replicas.partition(first_of("a")).unwrap();
    assert_eq!(partition.flush().unwrap(), Offset(3));
    broker.apply(&[entry().into()]).await;
    broker.empty_file("00000000000000000000.log");
    let broker = broker.restart(&[]).await;
    assert!(broker.claim().await);
    broker.apply(&creation("s")).await;
    // The time is simulated, and too short for a periodic checkpoint.
    tokio::time::sleep(std::time::Duration::from_millis(1)).await;
    let checkpoint = storage::read_file(&broker.disk, Path::new("/one/recovery-point-offset-checkpoint"));
    let checkpoint = String::from_utf8(checkpoint.unwrap().unwrap()).unwrap();
    assert_eq!(checkpoint.lines().last(), Some("a 0 1"));
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_was_away_keeps_its_log_at_its_start() {
    let broker = Broker::serving().await;
    for (unclean_brokers, state) in [(vec![2], KeptLogState::Whole), (vec![1], KeptLogState::EndUnknown)] {
        let missed = [KeptTopic {
            unclean_brokers,
            ..entry()
        }
        .into()];
        assert_eq!(broker.restart(&missed).await.inspect().await.state(), state);
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_can_be_repeated_after_a_kill_at_each_step() {
    let first = Broker::keeping().await;
    for calls in 0.. {
        let killed = first.restart(&[]).await;
        killed.disk.stop_after(calls);
        let is_done = killed.claim().await;
        killed.disk.kill();
        let broker = killed.restart(&[]).await;
        assert_eq!(broker.inspect().await.state(), KeptLogState::Whole);
        assert!(broker.claim().await);
        broker.apply(&creation("s")).await;
        assert_eq!((broker.offsets("s"), broker.tend().await), ((1, 3), (0, 0)));
        if is_done {
            break;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_purge_discards_a_claimed_log() {
    for (is_purge, left) in [(false, (1, 1)), (true, (0, 0))] {
        let broker = Broker::keeping().await;
        assert!(broker.claim().await);
        broker.disk.set_capacity(Some(broker.disk.size_bytes() + 1_000));
        assert_eq!(broker.tend().await, (1, 1));
        broker.apply(&[forgetting(is_purge)]).await;
        assert_eq!(broker.tend().await, left);
    }
}

#[tokio::test(start_paused = true)]
async fn the_deadline_spares_a_log_that_is_set_aside_for_another_reason() {
    let earlier = Broker::serving().await;
    let replica = earlier.lone.replicas.partition(first_of("a")).unwrap();
    assert!(earlier.lone.replicas.set_replica_aside(&replica, "why").await);
    earlier.apply(&[entry().into()]).await;
    let left_out = Broker::keeping().await;
    left_out
        .apply(&[KeptTopic {
            is_undeleted: true,
            ..entry()
        }
        .into()])
        .await;
    for broker in [earlier, left_out] {
        broker.tend().await;
        assert_eq!(broker.restart(&[forgetting(false)]).await.tend().await, (1, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_deletion_frees_a_full_disk_and_says_so_beforehand() {
    let (broker, ids) = (Broker::serving().await, [topic_id_of("a")]);
    assert!(broker.lone.replicas.without_room_to_keep(&ids).await.is_empty());
    broker.disk.set_capacity(Some(broker.disk.size_bytes()));
    assert_eq!(broker.lone.replicas.without_room_to_keep(&ids).await[&ids[0]], [0, 2]);
    broker.apply(&[entry().into()]).await;
    assert_eq!((broker.tend().await, broker.claim().await), ((0, 0), false));
}

#[tokio::test(start_paused = true)]
async fn the_resting_task_notices_a_deadline_and_a_disk_that_fills() {
    for is_full in [false, true] {
        let broker = Broker::keeping().await;
        tokio::time::sleep(5 * ROUND).await;
        assert!(broker.lone.replicas.kept_logs()[0].1.note.kept.unwrap().is_synced);
        if is_full {
            broker.disk.set_capacity(Some(broker.disk.size_bytes() + 9_000));
        } else {
            broker.apply(&[forgetting(false)]).await;
        }
        tokio::time::sleep(2 * ROUND).await;
        assert_eq!(broker.lone.replicas.kept_logs(), []);
    }
}

#[tokio::test(start_paused = true)]
async fn scarce_inodes_or_blocks_cost_the_topic_with_the_shortest_life() {
    use metadata::balance::{Disk, Volume};
    use storage::FileRoom;

    let broker = Broker::keeping().await;
    let (mut image, mut logs) = (MetadataImage::new(), Vec::new());
    for (name, created, deleted_ms) in [("a", 0, 9_000), ("b", 9_000, 9_500)] {
        let (id, (at, mut log)) = (topic_id_of(name), broker.lone.replicas.kept_logs().remove(0));
        image
            .replay(
                &KeptTopic {
                    topic_id: uuid_bytes(id.0),
                    deleted_ms,
                    ..entry()
                }
                .into(),
            )
            .unwrap();
        (log.note.topic_id, log.created, log.inodes) = (Some(id), Some(TimestampMs(created)), 8);
        log.size_bytes = 0;
        logs.push((at, log));
    }
    for (free_blocks, free_inodes, expected) in [(900, 900, None), (900, 100, Some("b")), (100, 900, Some("b"))] {
        let room = crate::manager::kept_room::Room {
            volume: Volume {
                directories: vec![0],
                disk: Disk {
                    total: 1_000 << 12,
                    free: free_blocks << 12,
                },
            },
            files: FileRoom {
                block_bytes: 1 << 12,
                inodes: 1_000,
                free_inodes,
            },
        };
        assert!(
            room.lacking_for(&room.topics(&image, &logs))
                .into_iter()
                .eq(expected.map(topic_id_of))
        );
    }
}
