use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use metadata::PartitionRegistration;
use partition::{Acks, AdmissionRefusal, FollowRequest};
use records::{Batch, BatchBuilder, NewRecord};
use storage::testing::{MemoryFileSystem, Operation};
use storage::{FileSystem, read_text};
use tokio::time::sleep;
use types::{
    BrokerEpoch, BrokerId, FollowId, LeaderEpoch, PartitionEpoch, PartitionIndex, ProducerEpoch, ProducerId,
    TimestampMs,
};

use super::*;
use crate::partition::partition::LogEpochs;
use crate::testing::LoneReplicas;
use crate::{AppendError, BlockingPool};

/// Every frequent task runs at least twice in this time.
const ROUNDS: Duration = Duration::from_secs(122);

/// A broker that leads one idle partition.
async fn idle_leader() -> (MemoryFileSystem, LoneReplicas, Arc<Partition>) {
    let disk = MemoryFileSystem::new();
    let lone = LoneReplicas::on_disk(&["a"], &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    sleep(ROUNDS).await;
    assert!(!is_busy(&partition));
    (disk, lone, partition)
}

fn is_busy(partition: &Partition) -> bool {
    partition.shared.activity.busy().contains(&partition.id())
}

fn append(partition: &Arc<Partition>) {
    let batch = BatchBuilder::new().with(NewRecord::new(partition.shared.clock.now(), "k", "v"));
    let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
    partition.append(batch, Acks::Leader, None).unwrap();
}

/// The leader's offset in a checkpoint file.
fn stored(disk: &MemoryFileSystem, checkpoint: Checkpoint) -> Option<i64> {
    let text = read_text(disk, &Path::new("/one").join(checkpoint.file_name())).unwrap()?;
    text.lines().find_map(|line| line.strip_prefix("a 0 ")?.parse().ok())
}

#[tokio::test(start_paused = true)]
async fn an_append_to_an_idle_replica_is_synced_and_checkpointed() {
    let (disk, _lone, partition) = idle_leader().await;
    for end in 1..3 {
        append(&partition);
        assert!(is_busy(&partition));
        sleep(ROUNDS).await;
        for checkpoint in [Checkpoint::RecoveryPoint, Checkpoint::HighWatermark] {
            assert_eq!(stored(&disk, checkpoint), Some(end));
        }
        assert!(!is_busy(&partition));
    }
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_checkpoint_is_written_once_an_hour() {
    let (disk, _lone, _partition) = idle_leader().await;
    disk.remove_file(Path::new("/one/replication-offset-checkpoint"))
        .unwrap();
    sleep(ROUNDS).await;
    assert_eq!(stored(&disk, Checkpoint::HighWatermark), None);
    sleep(Duration::from_secs(3_600)).await;
    assert_eq!(stored(&disk, Checkpoint::HighWatermark), Some(0));
}

#[tokio::test(start_paused = true)]
async fn a_checkpoint_stays_outdated_until_it_is_written() {
    let (disk, _lone, partition) = idle_leader().await;
    disk.fail(Operation::Write, "replication-offset", ErrorKind::OutOfMemory);
    append(&partition);
    sleep(ROUNDS).await;
    assert_eq!(stored(&disk, Checkpoint::HighWatermark), Some(0));
    disk.heal();
    sleep(ROUNDS).await;
    assert_eq!(stored(&disk, Checkpoint::HighWatermark), Some(1));
}

#[tokio::test(start_paused = true)]
async fn an_idle_broker_notices_a_failed_disk() {
    let (disk, _lone, partition) = idle_leader().await;
    disk.fail(Operation::Write, "/one", ErrorKind::Other);
    sleep(Duration::from_secs(6)).await;
    assert!(partition.health().is_offline());
}

#[tokio::test(start_paused = true)]
async fn the_file_that_a_read_has_opened_is_closed_again() {
    let (_disk, _lone, partition) = idle_leader().await;
    append(&partition);
    sleep(ROUNDS).await;
    partition.read_committed(Offset::ZERO, 100).unwrap();
    assert!(partition.lock().log.has_upkeep());
    sleep(Duration::from_secs(6)).await;
    assert!(!partition.lock().log.has_upkeep());
}

#[tokio::test(start_paused = true)]
async fn a_leader_watches_a_follower_while_it_lacks_records() {
    let (_disk, _lone, partition) = idle_leader().await;
    let both = vec![BrokerId(1), BrokerId(2)];
    partition.apply_registration(&PartitionRegistration {
        leader: Some(BrokerId(1)),
        leader_epoch: LeaderEpoch(7),
        partition_epoch: PartitionEpoch(7),
        ..PartitionRegistration::new(both.clone(), both)
    });
    assert!(is_busy(&partition));
    let request = FollowRequest {
        replica: BrokerId(2),
        broker_epoch: BrokerEpoch(2),
        follow_id: FollowId(1),
        leader_epoch: LeaderEpoch(7),
        offset: Offset(0),
        acknowledgeable_end: Offset(0),
        last_epoch: LeaderEpoch::NONE,
        doubtful_from: None,
    };
    if let State {
        role: Role::Leader(leader),
        log,
        ..
    } = &mut *partition.lock()
    {
        let long_ago = TimestampMs(0);
        assert!(leader.on_follow(&request, &LogEpochs(log), &|_| None, long_ago).is_ok());
    }
    partition.release_old();
    assert!(!is_busy(&partition));

    append(&partition);
    partition.tick();
    assert_eq!(partition.pending_proposal(), None, "the idle time is no lag");
    sleep(ROUNDS).await;
    assert!(is_busy(&partition) && !partition.has_unsynced());
    partition.retire();
    assert!(!is_busy(&partition));
}

#[derive(Debug)]
struct Settable(parking_lot::Mutex<TimestampMs>);

impl types::Clock for Settable {
    fn now(&self) -> TimestampMs {
        *self.0.lock()
    }
}

#[tokio::test(start_paused = true)]
async fn a_leaders_windows_ignore_jumps_of_the_wall_clock() {
    for days in [-8, 8] {
        let began = TimestampMs(1_700_000_000_000);
        let clock = Arc::new(Settable(began.into()));
        let (image, disk) = (crate::testing::image(&["a"]), Arc::new(MemoryFileSystem::new()));
        let lone =
            LoneReplicas::with_clock(image, &["/one"], disk, BlockingPool::Inline, Arc::clone(&clock) as _).await;
        let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        let both = vec![BrokerId(1), BrokerId(2)];
        partition.apply_registration(&PartitionRegistration {
            leader: Some(BrokerId(1)),
            leader_epoch: LeaderEpoch(7),
            partition_epoch: PartitionEpoch(7),
            ..PartitionRegistration::new(both.clone(), both)
        });
        *clock.0.lock() = began.plus_ms(days * 86_400_000);
        for is_recent in [true, false] {
            let batch = BatchBuilder::new().producer(ProducerId(7), ProducerEpoch(0), 3);
            let batch = batch.with(NewRecord::new(began, "k", "v")).finish().unwrap();
            let appended = partition.append(Batch::parse(&batch).unwrap(), Acks::Leader, None);
            let must_retry = matches!(appended, Err(AppendError::Refused(AdmissionRefusal::MayOvertake(_))));
            partition.tick();
            assert_eq!(
                (must_retry, partition.pending_proposal().is_none()),
                (is_recent, is_recent)
            );
            sleep(ROUNDS).await;
        }
    }
}
