//! Tests TRUNC-2 for the truncations that no replication stream runs, and a new role during a truncation.

use std::sync::Arc;
use std::time::Duration;

use metadata::{Mirroring, PartitionRegistration};
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use rpc::proto::FollowTruncate;
use storage::testing::MemoryFileSystem;
use tokio::time::{sleep, timeout};
use types::{BrokerId, FollowId, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex};

use crate::BlockingPool;
use crate::partition::{AppendError, FollowTurn, MirrorCut, Partition};
use crate::testing::LoneReplicas;

const LOCAL: BrokerId = BrokerId(1);
const OTHER: BrokerId = BrokerId(2);

fn append(partition: &Partition) -> Result<(), AppendError> {
    let mut batch = BatchBuilder::new();
    batch.append(NewRecord::new(partition.shared.clock.now(), "k", "v"));
    let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
    partition.append(batch, Acks::Leader, None).map(drop)
}

fn assign(partition: &Arc<Partition>, leader: BrokerId, epoch: i32, mirroring: Mirroring) {
    partition.apply_registration(&PartitionRegistration {
        leader: Some(leader),
        leader_epoch: LeaderEpoch(epoch),
        partition_epoch: PartitionEpoch(epoch),
        mirroring,
        ..(**partition.shared.image.load().partition(partition.id()).unwrap()).clone()
    });
}

/// A leader whose two records are below the checkpointed recovery point.
async fn checkpointed() -> (LoneReplicas, Arc<Partition>) {
    let lone = LoneReplicas::with_topics(&["a"]).await;
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    append(&partition).unwrap();
    append(&partition).unwrap();
    assert_eq!(partition.flush().unwrap(), Offset(2));
    lone.replicas.write_checkpoints(0).unwrap();
    (lone, partition)
}

fn repair(partition: &Arc<Partition>, epoch: i32, log_start: Offset) {
    assign(partition, OTHER, epoch, Mirroring::Never);
    assert!(partition.start_anew_for_repair(LeaderEpoch(epoch), log_start).unwrap());
}

fn appends_only_after_a_checkpoint(lone: &LoneReplicas, partition: &Arc<Partition>) {
    assign(partition, LOCAL, 9, Mirroring::Never);
    assert!(matches!(append(partition), Err(AppendError::AwaitsCheckpoint)));
    lone.replicas.write_checkpoints(0).unwrap();
    append(partition).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_repair_is_checkpointed_before_the_next_append() {
    let (lone, partition) = checkpointed().await;
    repair(&partition, 7, Offset::ZERO);
    appends_only_after_a_checkpoint(&lone, &partition);
}

#[tokio::test(start_paused = true)]
async fn the_cut_of_a_mirror_is_checkpointed_before_the_next_append() {
    let (lone, partition) = checkpointed().await;
    assign(&partition, LOCAL, 7, Mirroring::Mirrored);
    let cut = MirrorCut::Truncate(Offset(1));
    partition.cut_mirrored(LeaderEpoch(7), Offset(2), cut).unwrap();
    appends_only_after_a_checkpoint(&lone, &partition);
}

#[tokio::test(start_paused = true)]
async fn a_checkpoint_that_began_before_the_latest_truncation_does_not_count() {
    let (lone, partition) = checkpointed().await;
    repair(&partition, 7, Offset(1));
    assert_eq!(partition.pending_lowering(1), None);
    let listed = partition.pending_lowering(0).unwrap();
    repair(&partition, 8, Offset::ZERO);
    partition.on_lowering_checkpointed(listed);
    appends_only_after_a_checkpoint(&lone, &partition);
}

#[tokio::test(start_paused = true)]
async fn a_refused_append_brings_about_the_checkpoint() {
    let (_lone, partition) = checkpointed().await;
    repair(&partition, 7, Offset::ZERO);
    assign(&partition, LOCAL, 9, Mirroring::Never);
    let accepted = async {
        while append(&partition).is_err() {
            sleep(Duration::from_millis(1)).await;
        }
    };
    // The time is simulated, and too short for a periodic checkpoint.
    timeout(Duration::from_millis(100), accepted).await.unwrap();
}

/// Elects a follower with two records, while its truncation of the second one waits to open `file`. Returns the log end
/// offset with which it leads, and whether the truncation has succeeded.
async fn elect_during_truncation(file: &str) -> (Offset, bool) {
    let disk = MemoryFileSystem::new();
    let lone = LoneReplicas::on_disk(&["a"], &["/data"], Arc::new(disk.clone()), BlockingPool::Inline).await;
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    (0..2).for_each(|_| append(&partition).unwrap());
    partition.flush().unwrap();
    assign(&partition, OTHER, 7, Mirroring::Never);
    let turn = FollowTurn {
        partition: Arc::clone(&partition),
        leader_epoch: LeaderEpoch(7),
        number: u64::MAX,
    };
    let request = partition.begin_follow(&turn, FollowId(1), &Arc::default()).unwrap();
    let answer = FollowTruncate {
        follow_id: 1,
        epoch: request.last_epoch.0,
        end_offset: 1,
        deleted_below: 2,
        unclean_election: false,
    };
    disk.stall(file);
    let truncation = std::thread::spawn(move || turn.partition.on_truncate(&answer).is_ok());
    while disk.stalled_calls() == 0 && !truncation.is_finished() {
        std::thread::yield_now();
    }
    assign(&partition, LOCAL, 9, Mirroring::Never);
    let (elected, offsets) = (partition.status(), partition.log_offsets());
    disk.resume();
    let has_truncated = truncation.join().unwrap();
    assert_eq!(offsets.recovery_point, Offset(2), "the checkpoints follow the files");
    assert!(elected.is_leader && elected.high_watermark <= elected.log_end_offset);
    assert_eq!(partition.status(), elected);
    assert_eq!(append(&partition).is_err(), has_truncated, "TRUNC-2");
    (elected.log_end_offset, has_truncated)
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_elected_while_a_truncation_is_prepared_keeps_its_log() {
    assert_eq!(elect_during_truncation(".log").await, (Offset(2), false));
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_elected_while_its_files_are_truncated_leads_with_the_new_log() {
    assert_eq!(elect_during_truncation(".txnindex").await, (Offset(1), true));
}

#[tokio::test(start_paused = true)]
#[cfg(debug_assertions)]
#[should_panic = "a call to the disk under a partition's lock"]
async fn a_call_to_the_disk_under_the_lock_is_noticed() {
    let (_lone, partition) = checkpointed().await;
    let _ = partition.lock().log.writer().roll(partition.shared.clock.now());
}
