use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use metadata::levels::Level;
use metadata::{PartitionRegistration, proto};
use partition::{Acks, FollowRequest};
use records::{Batch, BatchBuilder, NewRecord};
use rpc::proto::Ack;
use storage::testing::{MemoryFileSystem, Operation};
use storage::{CompactionConfig, LogConfig, read_text};
use tokio::time::{advance, sleep};
use types::{BrokerEpoch, BrokerId, FollowId, LeaderEpoch, PartitionEpoch, PartitionIndex, TimestampMs};

use super::*;
use crate::BlockingPool;
use crate::partition::push_stream::NoStream;
use crate::partition::{AckQueue, FollowReply, FollowTurn, PushStream};
use crate::testing::LoneReplicas;

const SECOND: Duration = Duration::from_secs(1);
const CHECKPOINT: &str = "/one/log-start-offset-checkpoint";

/// A broker that leads a partition with one record.
async fn leader() -> (MemoryFileSystem, LoneReplicas, Arc<Partition>) {
    let disk = MemoryFileSystem::new();
    let lone = LoneReplicas::on_disk(&["a"], &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    append(&partition);
    (disk, lone, partition)
}

/// Appends a record that is ten seconds old.
fn append(partition: &Arc<Partition>) {
    let written = TimestampMs(partition.shared.clock.now().0 - 10_000);
    let batch = BatchBuilder::new().with(NewRecord::new(written, "k", "v"));
    let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
    partition.append(batch, Acks::All, None).unwrap();
}

fn configure(partition: &Partition, change: impl FnOnce(&mut LogConfig)) {
    let mut settings = (*partition.settings()).clone();
    change(Arc::make_mut(&mut settings.log));
    partition.apply_settings(settings);
}

/// Lets time pass while a controller answers the heartbeats.
async fn with_controller(lone: &LoneReplicas, seconds: u32) {
    for _ in 0..seconds {
        sleep(SECOND).await;
        lone.shared.confirmation.confirm(Instant::now());
    }
}

fn log_start(partition: &Partition) -> i64 {
    partition.status().log_start_offset.0
}

/// Runs the broker's own tasks over several retention checks without a controller. Then the broker learns of a newer
/// setting. Returns whether the log kept its size.
async fn keeps_records_without_controller(old: fn(&mut LogConfig)) -> bool {
    let (_disk, lone, partition) = leader().await;
    configure(&partition, |log| log.segment_bytes = 1);
    (0..5).for_each(|_| append(&partition));
    with_controller(&lone, 1).await;
    let (new, size) = ((*partition.settings().log).clone(), partition.status().size_bytes);
    configure(&partition, old);
    sleep(SECOND * 1_000).await;
    configure(&partition, |log| *log = new);
    with_controller(&lone, 400).await;
    let kept = partition.status().size_bytes == size;
    configure(&partition, old);
    with_controller(&lone, 400).await;
    assert!(partition.status().size_bytes < size, "a confirmed setting applies");
    kept
}

/// What `retention.ms=1000` resolves to.
fn short_retention(log: &mut LogConfig) {
    (log.retention_ms, log.retention_grace_ms) = (Some(1_000), None);
}

#[tokio::test(start_paused = true)]
async fn the_default_retention_keeps_a_new_record_with_an_old_timestamp() {
    let lone = LoneReplicas::on_disk(
        &["a"],
        &["/one"],
        Arc::new(MemoryFileSystem::new()),
        BlockingPool::Inline,
    )
    .await;
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    let batch = BatchBuilder::new().with(NewRecord::new(TimestampMs(1), "k", "v"));
    let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
    partition.append(batch, Acks::All, None).unwrap();
    with_controller(&lone, 400).await;
    assert_eq!(log_start(&partition), 0);
    configure(&partition, short_retention);
    with_controller(&lone, 400).await;
    assert_eq!(log_start(&partition), 1);
}

const OLD_SETTINGS: [fn(&mut LogConfig); 3] = [
    short_retention,
    |log| log.retention_bytes = Some(1),
    |log| {
        log.compaction = Some(CompactionConfig {
            min_dirty_millionths: 0,
            min_lag_ms: 0,
            max_lag_ms: i64::MAX,
            delete_retention_ms: 0,
            roll_bytes: None,
        });
    },
];

#[tokio::test(start_paused = true)]
async fn an_isolated_broker_applies_no_old_setting() {
    for (at, old) in OLD_SETTINGS.into_iter().enumerate() {
        assert!(keeps_records_without_controller(old).await, "setting {at}");
        bugs::plant(Some(bugs::Bug::RetentionOnStaleMetadata));
        assert!(!keeps_records_without_controller(old).await, "setting {at}");
        bugs::plant(None);
    }
}

/// A clock that is a year ahead of the agreed time.
#[derive(Debug)]
struct Disputed;

impl types::Clock for Disputed {
    fn now(&self) -> TimestampMs {
        self.time().now
    }

    fn time(&self) -> types::WallTime {
        types::WallTime {
            now: WRITTEN.plus_ms(365 * 86_400_000),
            agreed: WRITTEN,
        }
    }
}

const WRITTEN: TimestampMs = TimestampMs(1_700_000_000_000);

#[tokio::test(start_paused = true)]
async fn while_the_time_is_in_doubt_only_limits_without_an_age_apply() {
    for (setting, min_lag_ms, deletes) in [(0, 0, false), (1, 0, true), (2, 0, true), (2, 1_000, false)] {
        let (image, disk) = (crate::testing::image(&["a"]), Arc::new(MemoryFileSystem::new()));
        let lone = LoneReplicas::with_clock(image, &["/one"], disk, BlockingPool::Inline, Arc::new(Disputed)).await;
        let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        configure(&partition, OLD_SETTINGS[setting]);
        configure(&partition, |log| {
            log.segment_bytes = 1;
            log.compaction
                .iter_mut()
                .for_each(|rules| rules.min_lag_ms = min_lag_ms);
        });
        for _ in 0..5 {
            let batch = BatchBuilder::new()
                .with(NewRecord::new(WRITTEN, "k", "v"))
                .finish()
                .unwrap();
            partition
                .append(Batch::parse(&batch).unwrap(), Acks::All, None)
                .unwrap();
        }
        let size = partition.status().size_bytes;
        with_controller(&lone, 400).await;
        assert_eq!(partition.status().size_bytes < size, deletes, "setting {setting}");
    }
}

#[tokio::test(start_paused = true)]
async fn retention_ignores_what_happened_after_the_confirmed_moment() {
    let limits: [fn(&mut LogConfig); 2] = [short_retention, |log| log.retention_bytes = Some(0)];
    for limit in limits {
        let (_disk, lone, partition) = leader().await;
        configure(&partition, |log| log.segment_bytes = 1);
        configure(&partition, limit);
        partition.note_retention_point();
        lone.shared.confirmation.confirm(Instant::now());
        append(&partition);
        append(&partition);
        partition.apply_retention().unwrap();
        assert_eq!(log_start(&partition), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_pause_only_a_full_disk_gets_what_was_due_before() {
    let (_disk, lone, partition) = leader().await;
    configure(&partition, short_retention);
    partition.note_retention_point();
    lone.shared.confirmation.confirm(Instant::now());
    advance(SECOND * 4).await;
    partition.apply_retention().unwrap();
    assert_eq!(log_start(&partition), 0);
    partition.health().note_full();
    let _ = lone.replicas.make_room(0);
    assert_eq!(log_start(&partition), 1);
}

/// Before an unclean election, the follower has deleted other records at the offsets that the leader has now.
#[tokio::test(start_paused = true)]
async fn an_empty_follower_at_the_leaders_log_end_copies_the_log_before_it_joins_the_isr() {
    let (_disk, _lone, partition) = leader().await;
    let leader_epoch = LeaderEpoch(7);
    partition.apply_registration(&PartitionRegistration {
        leader: Some(BrokerId(1)),
        leader_epoch,
        partition_epoch: PartitionEpoch(7),
        ..PartitionRegistration::new([1, 2, 3].map(BrokerId).into(), [1, 3].map(BrokerId).into())
    });
    let follow = |replica, offset| {
        let request = FollowRequest {
            replica: BrokerId(replica),
            broker_epoch: BrokerEpoch(2),
            follow_id: FollowId(1),
            leader_epoch,
            offset,
            acknowledgeable_end: offset,
            last_epoch: LeaderEpoch::NONE,
            doubtful_from: None,
        };
        partition.on_follow(&request, (offset, Offset::ZERO), Arc::new(NoStream), true)
    };
    assert!(matches!(follow(2, Offset(1)), FollowReply::Restart(restart) if restart.log_start_offset == 0));
    assert!(matches!(follow(2, Offset(0)), FollowReply::Appends { .. }));
    // A member of the ISR has deleted the same records, and its log end must not go back.
    assert!(matches!(follow(3, Offset(1)), FollowReply::Appends { .. }));
}

/// Makes broker 1 the leader of three replicas, with these members.
fn lead_three(partition: &Partition, isr: &[i32]) {
    let isr = isr.iter().copied().map(BrokerId).collect();
    partition.apply_registration(&PartitionRegistration {
        leader: Some(BrokerId(1)),
        leader_epoch: LeaderEpoch(7),
        partition_epoch: PartitionEpoch(7),
        ..PartitionRegistration::new([1, 2, 3].map(BrokerId).into(), isr)
    });
}

/// Broker 2 follows with the leader's one record, which it hasn't deleted.
fn follow_without_deletion(partition: &Partition) -> Arc<dyn PushStream> {
    let request = FollowRequest {
        replica: BrokerId(2),
        broker_epoch: BrokerEpoch(2),
        follow_id: FollowId(1),
        leader_epoch: LeaderEpoch(7),
        offset: Offset(1),
        acknowledgeable_end: Offset(1),
        last_epoch: LeaderEpoch(0),
        doubtful_from: None,
    };
    let stream: Arc<dyn PushStream> = Arc::new(NoStream);
    let reply = partition.on_follow(&request, (Offset::ZERO, Offset::ZERO), Arc::clone(&stream), true);
    assert!(matches!(reply, FollowReply::Appends { .. }), "{reply:?}");
    stream
}

fn acknowledge(partition: &Partition, stream: &dyn PushStream, log_start_offset: i64) {
    let ack = Ack {
        follow_id: 1,
        end: 1,
        log_end: 1,
        log_start_offset,
    };
    partition.on_ack(stream, &ack);
}

#[tokio::test(start_paused = true)]
async fn a_follower_joins_the_isr_only_with_the_leaders_log_start() {
    let (_disk, _lone, partition) = leader().await;
    lead_three(&partition, &[1]);
    partition.delete_records(Offset(1)).unwrap();
    let stream = follow_without_deletion(&partition);
    partition.tick();
    acknowledge(&partition, &*stream, 0);
    assert!(!partition.counts(BrokerId(2)));
    acknowledge(&partition, &*stream, 1);
    assert!(partition.counts(BrokerId(2)));
}

#[tokio::test(start_paused = true)]
async fn a_log_start_is_listed_once_the_isr_has_it_and_then_needs_no_metadata() {
    let (_disk, lone, partition) = leader().await;
    let level = proto::ClusterLevel {
        level: Level::ELECTIONS.0,
    };
    let offset = lone.shared.image.load().offset();
    lone.publisher.publish(offset, &[level.into()]).await.unwrap();
    lead_three(&partition, &[1, 2]);
    let stream = follow_without_deletion(&partition);
    partition.delete_records(Offset(1)).unwrap();
    assert!(
        partition
            .await_shared(Offset(1), Instant::now() + SECOND)
            .await
            .is_err()
    );
    assert_eq!(partition.unshared_start().map(|it| it.log_start_offset), Some(1));
    let listing = partition.await_shared(Offset(1), Instant::now() + SECOND);
    let (listed, ()) = tokio::join!(listing, async { acknowledge(&partition, &*stream, 1) });
    listed.unwrap();
    partition.on_unfollow(&*stream, FollowId(1));
    assert_eq!(partition.unshared_start(), None);
}

#[tokio::test(start_paused = true)]
async fn a_follower_acknowledges_a_log_start_once_it_is_checkpointed() {
    let (_disk, lone, partition) = leader().await;
    let image = lone.shared.image.load();
    let leader_epoch = LeaderEpoch(7);
    partition.apply_registration(&PartitionRegistration {
        leader: Some(BrokerId(2)),
        leader_epoch,
        partition_epoch: PartitionEpoch(7),
        ..(**image.partition(partition.id()).unwrap()).clone()
    });
    let acks = Arc::new(AckQueue::default());
    let turn = FollowTurn {
        partition: Arc::clone(&partition),
        leader_epoch,
        number: 1,
    };
    partition.begin_turn(&turn);
    assert!(partition.begin_follow(&turn, FollowId(10), &acks).is_some());
    configure(&partition, short_retention);
    partition.note_retention_point();
    lone.shared.confirmation.confirm(Instant::now());
    partition.apply_retention().unwrap();
    assert_eq!(log_start(&partition), 1);
    assert_eq!(partition.current_ack(FollowId(10)).unwrap().log_start, Offset(0));
    acks.drain();
    sleep(Duration::from_millis(1)).await;
    assert_eq!(acks.drain().into_iter().collect::<Vec<_>>(), [FollowId(10)]);
    assert_eq!(partition.current_ack(FollowId(10)).unwrap().log_start, Offset(1));
}

#[tokio::test(start_paused = true)]
async fn delete_records_is_answered_when_it_survives_a_power_cut() {
    let (disk, _lone, partition) = leader().await;
    let before = partition.delete_records(Offset(1)).unwrap();
    let answer = partition.deleted_everywhere(before, Instant::now() + SECOND).await;
    assert_eq!(answer.unwrap(), Offset(1));
    let disk = disk.copy();
    disk.power_cut(1);
    assert_eq!(
        read_text(&disk, Path::new(CHECKPOINT)).unwrap().unwrap(),
        "0\n1\na 0 1\n"
    );
}

#[tokio::test(start_paused = true)]
async fn delete_records_does_not_succeed_without_its_checkpoint() {
    let (disk, _lone, partition) = leader().await;
    disk.fail(Operation::Write, CHECKPOINT, ErrorKind::StorageFull);
    let before = partition.delete_records(Offset(1)).unwrap();
    let answer = partition.deleted_everywhere(before, Instant::now() + SECOND).await;
    assert!(matches!(answer, Err(DeleteRecordsError::Pending(_))), "{answer:?}");
}

#[tokio::test]
async fn delete_records_stops_waiting_when_the_partition_is_retired_or_fails() {
    let ends: [fn(&Partition); 2] = [Partition::retire, Partition::give_up];
    for end in ends {
        let (_disk, _lone, partition) = leader().await;
        let never = Instant::now() + Duration::from_secs(u64::from(u32::MAX));
        let waits = partition.deleted_everywhere(Offset(1), never);
        let (told, ()) = tokio::join!(waits, async { end(&partition) });
        assert!(matches!(told, Err(DeleteRecordsError::NotLeader)), "{told:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_deletion_is_finished_in_the_background() {
    let (_disk, lone, partition) = leader().await;
    configure(&partition, |log| log.segment_bytes = 1);
    (0..300).for_each(|_| append(&partition));
    partition.delete_records(Offset(300)).unwrap();
    assert_eq!(log_start(&partition), 300);
    assert!(!partition.segment_ends().is_empty());
    with_controller(&lone, 6).await;
    assert!(partition.segment_ends().is_empty());
}
