use metadata::PartitionRegistration;
use partition::{Acks, FollowRequest};
use records::{Batch, BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use types::{BrokerEpoch, FollowId, LeaderEpoch, PartitionEpoch, PartitionIndex, TimestampMs};

use super::super::follower_stream::FollowerStream;
use super::*;
use crate::partition::{FollowReply, Partition};
use crate::testing::{LoneReplicas, NoNetwork, lone_config};
use crate::{AppendError, BlockingPool};

const FOLLOWER: BrokerId = BrokerId(2);
const LONG: Duration = Duration::from_secs(3);

/// A leader without a lease, whose follower hasn't acknowledged its record. No port accepts connections.
async fn stalled() -> (LoneReplicas, Arc<Partition>) {
    let disk = Arc::new(MemoryFileSystem::new());
    let lone = LoneReplicas::on_disk(&["a"], &["/data"], disk, BlockingPool::Inline).await;
    let network = Arc::new(NoNetwork::default());
    tokio::spawn(
        StallWatch::new(
            Arc::clone(&lone.replicas),
            network,
            Delays::default(),
            &lone_config(&["/data"]),
        )
        .run(),
    );
    lone.shared.lease.renew(Instant::now());
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    elect(&partition, 7);
    partition.append(batch(), Acks::All, None).unwrap();
    (lone, partition)
}

fn elect(partition: &Partition, epoch: i32) {
    partition.apply_registration(&PartitionRegistration {
        leader: Some(BrokerId(1)),
        leader_epoch: LeaderEpoch(epoch),
        partition_epoch: PartitionEpoch(epoch),
        ..PartitionRegistration::new(vec![BrokerId(1), FOLLOWER], vec![BrokerId(1), FOLLOWER])
    });
}

fn batch() -> Batch {
    let builder = BatchBuilder::new().with(NewRecord::new(TimestampMs(1), "k", "v"));
    Batch::parse(&builder.finish().unwrap()).unwrap()
}

async fn keep_sending(lone: &LoneReplicas, time: Duration) {
    let (sign, until) = (lone.shared.follower_signs.of(FOLLOWER), Instant::now() + time);
    while Instant::now() < until {
        sign.on_message();
        sleep(Duration::from_millis(400)).await;
    }
}

fn first_request() -> FollowRequest {
    FollowRequest {
        replica: FOLLOWER,
        broker_epoch: BrokerEpoch(2),
        follow_id: FollowId(1),
        leader_epoch: LeaderEpoch(7),
        offset: Offset::ZERO,
        acknowledgeable_end: Offset::ZERO,
        last_epoch: LeaderEpoch::NONE,
        doubtful_from: None,
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_follower_is_reachable_while_it_sends_anything() {
    let (lone, partition) = stalled().await;
    let reply = partition.on_follow(
        &first_request(),
        (Offset::ZERO, Offset::ZERO),
        Arc::new(FollowerStream::default()),
        true,
    );
    assert!(matches!(reply, FollowReply::Appends { .. }));
    keep_sending(&lone, LONG).await;
    assert!(!partition.is_stranded());
    sleep(LONG).await;
    assert!(partition.is_stranded());
    keep_sending(&lone, LONG).await;
    assert!(!partition.is_stranded());
}

#[tokio::test(start_paused = true)]
async fn a_follower_joins_no_isr_while_it_keeps_the_producers_of_another_partition_waiting() {
    let disk = Arc::new(MemoryFileSystem::new());
    let lone = LoneReplicas::on_disk(&["a", "b"], &["/data"], disk, BlockingPool::Inline).await;
    let (network, config) = (Arc::new(NoNetwork::default()), lone_config(&["/data"]));
    tokio::spawn(StallWatch::new(Arc::clone(&lone.replicas), network, Delays::default(), &config).run());
    let [waiting, joined] = ["a", "b"].map(|topic| lone.replicas.partition_by_name(topic, PartitionIndex(0)).unwrap());
    let lead_alone = |partition: &Partition| {
        partition.apply_registration(&PartitionRegistration {
            leader_epoch: LeaderEpoch(8),
            partition_epoch: PartitionEpoch(8),
            ..PartitionRegistration::new(vec![BrokerId(1), FOLLOWER], vec![BrokerId(1)])
        });
    };
    elect(&waiting, 7);
    lead_alone(&joined);
    for partition in [&waiting, &joined] {
        partition.append(batch(), Acks::Leader, None).unwrap();
    }
    let stream = Arc::new(FollowerStream::default());
    let request = FollowRequest {
        leader_epoch: LeaderEpoch(8),
        ..first_request()
    };
    joined.on_follow(&request, (Offset::ZERO, Offset::ZERO), Arc::clone(&stream) as _, true);
    keep_sending(&lone, LONG).await;
    let ack = rpc::proto::Ack {
        follow_id: 1,
        end: 1,
        log_end: 1,
        log_start_offset: 0,
    };
    joined.on_ack(&*stream, &ack);
    keep_sending(&lone, LONG).await;
    assert!(!joined.counts(FOLLOWER));
    lead_alone(&waiting);
    keep_sending(&lone, LONG).await;
    assert!(joined.counts(FOLLOWER));
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_has_left_strands_the_leader_until_its_next_election() {
    let (lone, partition) = stalled().await;
    keep_sending(&lone, LONG).await;
    assert!(partition.is_stranded());
    elect(&partition, 8);
    assert!(!partition.is_stranded());
    keep_sending(&lone, LONG / 3).await;
    assert!(!partition.is_stranded());
}

#[tokio::test(start_paused = true)]
async fn a_refusal_keeps_later_batches_from_overtaking_and_spares_coordinators() {
    let (_lone, partition) = stalled().await;
    sleep(LONG).await;
    assert!(!partition.has_refused());
    let refused = partition.append(batch(), Acks::All, None);
    assert!(matches!(refused, Err(AppendError::NotLeader)));
    assert!(partition.has_refused(), "the window of ADM-4 begins");
    partition.append(batch(), Acks::All, Some(LeaderEpoch(7))).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_regains_its_lease_judges_its_followers_anew() {
    let (lone, _partition) = stalled().await;
    let network = Arc::new(NoNetwork::default());
    let mut watch = StallWatch::new(
        Arc::clone(&lone.replicas),
        network,
        Delays::default(),
        &lone_config(&["/data"]),
    );
    watch.try_ports(Awaited::from([(FOLLOWER, Instant::now())])).await;
    assert!(watch.unreachable.contains_key(&FOLLOWER));
    lone.shared.lease.renew(Instant::now() + LONG);
    watch.note_signs();
    assert!(watch.unreachable.is_empty());
}
