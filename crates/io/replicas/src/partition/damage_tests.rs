use std::path::Path;
use std::sync::Arc;

use futures::FutureExt;
use metadata::PartitionRegistration;
use metadata::proto::{BrokerIds, PartitionChange, SkipDamageRequest, SkipDamageResponse};
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{FileSystem, OpenMode};
use types::{BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex, ProducerEpoch, ProducerId};

use crate::testing::LoneReplicas;
use crate::{Appended, BlockingPool, OFFSETS_TOPIC, Partition, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};

/// A leader whose log is the only copy.
struct LastCopy {
    disk: MemoryFileSystem,
    lone: LoneReplicas,
    partition: Arc<Partition>,
}

impl LastCopy {
    /// The log starts with one committed batch.
    async fn of(topic: &str) -> Self {
        let disk = MemoryFileSystem::new();
        let lone = LoneReplicas::on_disk(&[topic], &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
        let partition = lone.replicas.partition_by_name(topic, PartitionIndex(0)).unwrap();
        let copy = Self { disk, lone, partition };
        copy.send(0).committed().await.unwrap();
        copy
    }

    fn send(&self, sequence: i32) -> Appended {
        let batch = BatchBuilder::new()
            .producer(ProducerId(7), ProducerEpoch(0), sequence)
            .with(NewRecord::new(self.lone.shared.clock.now(), "k", "v"));
        let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
        self.partition.append(batch, Acks::All, None).unwrap()
    }

    fn lead_a_silent_follower(&self, epoch: i32) {
        self.partition.apply_registration(&PartitionRegistration {
            leader: Some(BrokerId(1)),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(epoch),
            ..PartitionRegistration::new([1, 2].map(BrokerId).into(), [1, 2].map(BrokerId).into())
        });
    }

    fn lose_all_batches(&self) {
        let path = format!("/one/{}-0/00000000000000000000.log", self.partition.topic());
        let segment = self.disk.open(Path::new(&path), OpenMode::CREATE);
        segment.unwrap().set_len(10).unwrap();
        self.partition.suspect(&[Offset::ZERO].into());
    }

    async fn skip(&self) -> SkipDamageResponse {
        let request = SkipDamageRequest {
            topic: self.partition.topic().to_string(),
            partition: 0,
            force: true,
            restore_wait_ms: None,
        };
        self.lone.replicas.skip_damage(&request).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_skipped_batch_that_was_not_committed_is_written_again_instead_of_acknowledged() {
    let copy = LastCopy::of("a").await;
    copy.lead_a_silent_follower(7);
    let waiting = copy.send(1);
    copy.lose_all_batches();
    assert_eq!(copy.skip().await.skipped.len(), 1);

    assert_eq!(
        waiting.committed().now_or_never(),
        Some(Err(ErrorCode::NotLeaderOrFollower))
    );
    assert_eq!([0, 1].map(|sequence| copy.send(sequence).base_offset.0), [0, 2]);
}

#[tokio::test(start_paused = true)]
async fn records_that_a_coordinator_waits_for_are_skipped_only_under_its_successor() {
    for topic in [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC] {
        let copy = LastCopy::of(topic).await;
        copy.lead_a_silent_follower(7);
        drop(copy.send(1));
        copy.lose_all_batches();
        let refused = copy.skip().await;
        assert!(refused.error_message.contains("restart this broker"), "{refused:?}");
        assert!(refused.skipped.is_empty() && copy.partition.needs_healing());

        copy.lead_a_silent_follower(8);
        assert_eq!(copy.skip().await.skipped.len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_deleted_directory_fails_the_disk_only_if_it_had_the_last_in_sync_replica() {
    for has_peer in [true, false] {
        let LastCopy { disk, lone, partition } = LastCopy::of("a").await;
        let (replicas, id) = (&lone.replicas, partition.id());
        let set_isr = async |isr: &[i32], epoch: i32| {
            let change = PartitionChange {
                topic_id: metadata::record::uuid_bytes(id.topic_id.0),
                replicas: Some(BrokerIds { ids: vec![1, 2] }),
                isr: Some(BrokerIds { ids: isr.to_vec() }),
                leader: Some(isr[0]),
                leader_epoch: epoch,
                partition_epoch: epoch,
                ..Default::default()
            };
            let offset = lone.shared.image.load().offset();
            lone.publisher.publish(offset, &[change.into()]).await.unwrap();
        };
        set_isr(if has_peer { &[1, 2] } else { &[1] }, 1).await;
        disk.remove_dir_all(Path::new("/one/a-0")).unwrap();
        // The first sync of a log writes its leader epochs.
        assert!(partition.flush_with(storage::Log::flush_task).is_err());
        tokio::time::sleep(std::time::Duration::from_secs(10)).await;
        assert_eq!(partition.health().is_offline(), !has_peer);
        if has_peer {
            // The new leader doesn't answer, and may be adding this replica to the ISR.
            set_isr(&[2], 2).await;
            tokio::time::sleep(std::time::Duration::from_secs(10)).await;
            assert!(replicas.hosts(&partition) && lone.shared.damage.steps_back(id));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn committed_records_of_a_running_coordinator_can_be_skipped() {
    let copy = LastCopy::of(OFFSETS_TOPIC).await;
    copy.lose_all_batches();
    assert_eq!(copy.skip().await.skipped.len(), 1);
}
