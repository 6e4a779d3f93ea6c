use std::path::Path;
use std::sync::Arc;

use futures::FutureExt;
use metadata::PartitionRegistration;
use metadata::proto::SkipDamageRequest;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{FileSystem, OpenMode};
use types::{BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex, ProducerEpoch, ProducerId};

use crate::BlockingPool;
use crate::testing::LoneReplicas;

#[tokio::test(start_paused = true)]
async fn a_skipped_batch_that_was_not_committed_is_written_again_instead_of_acknowledged() {
    let disk = MemoryFileSystem::new();
    let lone = LoneReplicas::on_disk(&["a"], &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    let send = |sequence| {
        let batch = BatchBuilder::new()
            .producer(ProducerId(7), ProducerEpoch(0), sequence)
            .with(NewRecord::new(lone.shared.clock.now(), "k", "v"));
        let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
        partition.append(batch, Acks::All, None).unwrap()
    };
    send(0).committed().await.unwrap();
    partition.apply_registration(&PartitionRegistration {
        leader: Some(BrokerId(1)),
        leader_epoch: LeaderEpoch(7),
        partition_epoch: PartitionEpoch(7),
        ..PartitionRegistration::new([1, 2].map(BrokerId).into(), [1, 2].map(BrokerId).into())
    });
    let waiting = send(1);

    let segment = disk.open(Path::new("/one/a-0/00000000000000000000.log"), OpenMode::CREATE);
    segment.unwrap().set_len(10).unwrap();
    partition.suspect(&[Offset::ZERO].into());
    let request = SkipDamageRequest {
        topic: "a".to_owned(),
        partition: 0,
        force: true,
    };
    assert_eq!(lone.replicas.skip_damage(&request).await.skipped.len(), 1);

    assert_eq!(
        waiting.committed().now_or_never(),
        Some(Err(ErrorCode::NotLeaderOrFollower))
    );
    assert_eq!([0, 1].map(|sequence| send(sequence).base_offset.0), [0, 2]);
}
