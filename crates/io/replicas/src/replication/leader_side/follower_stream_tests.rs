use std::collections::BTreeSet;

use metadata::PartitionRegistration;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use rpc::proto::follower_to_leader::Message as FromFollower;
use rpc::proto::{FollowPartition, FollowerToLeader, Lane, LeaderToFollower, ReplicationHello};
use rpc::{Link, PeerIdentity, ReplicationService};
use storage::testing::MemoryFileSystem;
use tokio::time::timeout;
use types::{BrokerEpoch, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex};

use super::super::server::{HELLO_TIMEOUT, Peer, ReplicationServer};
use super::*;
use crate::BlockingPool;
use crate::testing::LoneReplicas;

fn hello() -> FromFollower {
    let identity = PeerIdentity::new(BrokerId(2), None);
    FromFollower::Hello(ReplicationHello {
        header: Some(identity.header(BrokerEpoch(2))),
        lane: Lane::CatchUp.into(),
        ..ReplicationHello::default()
    })
}

/// Appends a record of `bytes` bytes to the topic. Returns a follower's request to replicate the topic from the log
/// start offset.
fn follow(lone: &LoneReplicas, follow_id: u64, topic: &str, bytes: usize) -> FromFollower {
    let replicas = &lone.replicas;
    let partition = replicas.partition_by_name(topic, PartitionIndex(0)).unwrap();
    let image = lone.shared.image.load();
    partition.apply_registration(&PartitionRegistration {
        replicas: vec![BrokerId(1), BrokerId(2)],
        leader_epoch: LeaderEpoch(7),
        partition_epoch: PartitionEpoch(7),
        ..(**image.partition(partition.id()).unwrap()).clone()
    });
    let mut batch = BatchBuilder::new();
    batch.append(NewRecord::new(lone.shared.clock.now(), "k", vec![7; bytes]));
    let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
    partition.append(batch, Acks::Leader, None).unwrap();
    FromFollower::Follow(FollowPartition {
        topic_id: partition.id().topic_id.0.as_bytes().to_vec().into(),
        leader_epoch: 7,
        follow_id,
        last_epoch: -1,
        ..FollowPartition::default()
    })
}

/// Serves a follower that sends `messages`. Calls `then` once the request with follow id 2 has received records, and
/// waits until follow id `last` has received records too. Returns the follow ids that received records.
async fn pushed(lone: &LoneReplicas, messages: Vec<FromFollower>, then: impl FnOnce(), last: u64) -> BTreeSet<u64> {
    let replicas = &lone.replicas;
    let server = ReplicationServer::new(Arc::clone(replicas), PeerIdentity::new(BrokerId(1), None));
    let (Link { tx, mut rx }, far) = Link::<FollowerToLeader, LeaderToFollower>::pair();
    for message in messages {
        tx.send(FollowerToLeader { message: Some(message) }).await.unwrap();
    }
    let mut pushed = BTreeSet::new();
    let mut then = Some(then);
    let reading = async {
        while !pushed.contains(&2) || !pushed.contains(&last) {
            if let Some(ToFollower::Pushes(batch)) = rx.recv().await.unwrap().message {
                let with_records = batch.pushes.into_iter().filter(|push| !push.records.is_empty());
                pushed.extend(with_records.map(|push| push.follow_id));
            }
            if pushed.contains(&2)
                && let Some(then) = then.take()
            {
                then();
            }
        }
    };
    tokio::select! {
        () = server.stream(far) => unreachable!("the stream ended"),
        () = reading => {}
    }
    pushed
}

#[tokio::test]
async fn a_batch_above_the_message_size_is_pushed() {
    let lone = LoneReplicas::with_topics(&["large", "small"]).await;
    let messages = vec![
        hello(),
        follow(&lone, 1, "large", 3 << 19),
        follow(&lone, 2, "small", 10),
    ];
    assert_eq!(pushed(&lone, messages, || {}, 2).await, BTreeSet::from([1, 2]));
}

#[tokio::test]
async fn a_disk_that_hangs_keeps_only_the_partitions_waiting_that_are_read_from_it() {
    let disk = MemoryFileSystem::new();
    let files = Arc::new(disk.clone());
    let lone = LoneReplicas::on_disk(&["cold", "warm"], &["/data"], files, BlockingPool::threads()).await;
    let cold = follow(&lone, 1, "cold", 10);
    let replicas = &lone.replicas;
    for _ in 0..2 {
        // Two calls of `release_old` drop all cached batches, so the leader must read this partition from the disk.
        let partition = replicas.partition_by_name("cold", PartitionIndex(0));
        partition.unwrap().release_old();
    }
    disk.stall("/data/cold-0/0000");
    let messages = vec![hello(), cold, follow(&lone, 2, "warm", 10)];
    let both = pushed(&lone, messages, || disk.resume(), 1);
    let both = timeout(Duration::from_secs(60), both).await;
    // Resume the disk after a timeout too. Otherwise the stalled read would keep a failing test from ending.
    disk.resume();
    assert_eq!(both, Ok(BTreeSet::from([1, 2])));
}

#[tokio::test(start_paused = true)]
async fn a_stream_without_a_first_message_is_closed() {
    let lone = LoneReplicas::with_topics(&[]).await;
    let server = ReplicationServer::new(Arc::clone(&lone.replicas), PeerIdentity::new(BrokerId(1), None));
    let (_silent, far) = Link::<FollowerToLeader, LeaderToFollower>::pair();
    assert_eq!(timeout(HELLO_TIMEOUT * 2, server.stream(far)).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn the_writer_sets_no_timer_after_a_message_without_records() {
    let lone = LoneReplicas::with_topics(&["small"]).await;
    let server = ReplicationServer::new(Arc::clone(&lone.replicas), PeerIdentity::new(BrokerId(1), None));
    let peer = Peer {
        replica: BrokerId(2),
        broker_epoch: BrokerEpoch(2),
        tail_lane: false,
    };
    let stream = Arc::new(FollowerStream::new(peer.replica, 8 << 20));
    let FromFollower::Follow(request) = follow(&lone, 1, "small", 10) else {
        unreachable!()
    };
    server.on_follow(&stream, &peer, &request);
    assert!(!stream.gather(&lone.replicas).pushes[0].records.is_empty());
    assert!(stream.awaits_marks.load(Ordering::Acquire));

    let partition = lone.replicas.partition_by_name("small", PartitionIndex(0)).unwrap();
    partition.delete_records(Offset(1)).unwrap();
    stream.queue_marks();
    assert_eq!(stream.gather(&lone.replicas).pushes[0].log_start_offset, 1);
    assert!(!stream.awaits_marks.load(Ordering::Acquire));
}

/// The topics of the next `count` messages, for a follower that is only in the ISR of the topics in upper case.
async fn senders(topics: &[&'static str], window_bytes: usize, count: usize) -> Vec<&'static str> {
    let lone = LoneReplicas::with_topics(topics).await;
    let server = ReplicationServer::new(Arc::clone(&lone.replicas), PeerIdentity::new(BrokerId(1), None));
    let peer = Peer {
        replica: BrokerId(2),
        broker_epoch: BrokerEpoch(2),
        tail_lane: false,
    };
    let stream = Arc::new(FollowerStream::new(peer.replica, window_bytes));
    for (id, topic) in (0..).zip(topics) {
        if topic.starts_with(char::is_uppercase) {
            let partition = lone.replicas.partition_by_name(topic, PartitionIndex(0)).unwrap();
            partition.apply_registration(&PartitionRegistration {
                replicas: vec![BrokerId(1), BrokerId(2)],
                isr: vec![BrokerId(1), BrokerId(2)],
                leader_epoch: LeaderEpoch(7),
                partition_epoch: PartitionEpoch(7),
                ..(**lone.shared.image.load().partition(partition.id()).unwrap()).clone()
            });
        }
        let FromFollower::Follow(request) = follow(&lone, id, topic, MESSAGE_BYTES) else {
            unreachable!()
        };
        server.on_follow(&stream, &peer, &request);
    }
    let pushes = (0..count).flat_map(|_| stream.gather(&lone.replicas).pushes);
    let with_records = pushes.filter(|push| !push.records.is_empty());
    Vec::from_iter(with_records.map(|push| topics[usize::try_from(push.follow_id).unwrap()]))
}

#[tokio::test(start_paused = true)]
async fn partitions_in_and_outside_the_isr_take_turns() {
    assert_eq!(
        senders(&["a", "b", "c", "X", "Y"], 64 << 20, 5).await,
        ["X", "a", "Y", "b", "c"]
    );
    assert_eq!(senders(&["a", "X", "Y", "Z"], 64 << 20, 4).await, ["X", "a", "Y", "Z"]);
}

#[tokio::test(start_paused = true)]
async fn unacknowledged_old_records_leave_the_window_of_the_isr_free() {
    let topics = ["a", "b", "c", "X", "Y", "Z"];
    assert_eq!(senders(&topics, 2 << 20, 6).await, ["X", "a", "Y", "b"]);
}
