//! A log must not keep the large buffer that its batches have arrived in (TAIL-4).

use std::sync::Arc;

use bytes::Bytes;
use metadata::PartitionRegistration;
use metadata::proto::TierMark;
use rpc::proto::Push;
use types::{BrokerId, FollowId, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex, TimestampMs};

use super::{AckQueue, FollowTurn, Partition};
use crate::testing::{LoneReplicas, image, lone_config};
use crate::{BlockingPool, SystemClock};

const EPOCH: LeaderEpoch = LeaderEpoch(7);

/// A buffer of 1 MiB, and the small batch at its start.
fn batch_in_buffer() -> (Bytes, Bytes) {
    let mut builder = records::BatchBuilder::new();
    builder.append(records::NewRecord::new(TimestampMs(0), Vec::new(), Vec::new()));
    let mut bytes = builder.finish().unwrap().to_vec();
    records::stamp(&mut bytes, Offset::ZERO, EPOCH).unwrap();
    let batch_bytes = bytes.len();
    bytes.resize(1 << 20, 0);
    let buffer = Bytes::from(bytes);
    let batch = buffer.slice(..batch_bytes);
    (buffer, batch)
}

fn elect(lone: &LoneReplicas, leader: BrokerId, mark: Option<TierMark>) -> Arc<Partition> {
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    partition.apply_registration(&PartitionRegistration {
        leader: Some(leader),
        leader_epoch: EPOCH,
        partition_epoch: PartitionEpoch(7),
        tier: mark.map(Arc::new),
        ..PartitionRegistration::new(vec![BrokerId(1), BrokerId(2)], vec![leader])
    });
    partition
}

#[tokio::test]
async fn a_restored_log_does_not_keep_the_downloaded_block() {
    let lone = LoneReplicas::with_topics(&["a"]).await;
    let mark = TierMark {
        is_restoring: true,
        ..TierMark::default()
    };
    let partition = elect(&lone, BrokerId(1), Some(mark));
    let (block, batch) = batch_in_buffer();
    partition.append_recovered(EPOCH, &[batch]).unwrap();
    assert_eq!(partition.log_end().1, Offset(1));
    assert!(block.is_unique());
}

#[tokio::test]
async fn a_follower_does_not_keep_the_message_of_a_push() {
    for rack_aware_reads in [false, true] {
        let directory = tempfile::TempDir::new().unwrap();
        let mut config = lone_config(&[directory.path().join("0").to_str().unwrap()]);
        config.replication.rack_aware_reads = rack_aware_reads;
        let (disk, clock) = (Arc::new(storage::RealFileSystem), Arc::new(SystemClock));
        let lone = LoneReplicas::with_config(image(&["a"]), config, disk, BlockingPool::Inline, clock).await;
        let partition = elect(&lone, BrokerId(2), None);
        let turn = FollowTurn {
            partition: Arc::clone(&partition),
            leader_epoch: EPOCH,
            number: 1,
        };
        let acks = Arc::new(AckQueue::default());
        partition.begin_follow(&turn, FollowId(1), &acks).unwrap();
        let (message, records) = batch_in_buffer();
        let push = Push {
            records,
            ..Push::default()
        };
        assert_eq!(partition.on_push(FollowId(1), &push).unwrap().log_end, Offset(1));
        drop(push);
        assert!(message.is_unique(), "rack-aware reads: {rack_aware_reads}");
    }
}
