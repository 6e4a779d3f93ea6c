use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use metadata::PartitionRegistration;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use rpc::proto::follower_to_leader::Message as ToLeader;
use rpc::proto::leader_to_follower::Message as FromLeader;
use rpc::proto::{FollowPartition, FollowTruncate, FollowerToLeader, Lane, LeaderToFollower, Push, PushBatch};
use rpc::{Link, PeerIdentity};
use storage::read_file;
use storage::testing::MemoryFileSystem;
use types::{BrokerId, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex, TimestampMs};

use super::truncations::AT_ONCE;
use super::{Commands, FollowTurn, LaneCommand, LaneTask, Partition, Route};
use crate::testing::{LoneReplicas, NoNetwork};
use crate::{BlockingPool, ReplicaFetchers};

/// More than are truncated at a time.
const TOPICS: [&str; AT_ONCE + 2] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
const EPOCH: LeaderEpoch = LeaderEpoch(7);

type Leader = Link<LeaderToFollower, FollowerToLeader>;

fn replica(lone: &LoneReplicas, topic: &str) -> Arc<Partition> {
    lone.replicas.partition_by_name(topic, PartitionIndex(0)).unwrap()
}

fn assign(lone: &LoneReplicas, partition: &Arc<Partition>, leader: BrokerId, leader_epoch: LeaderEpoch) {
    partition.apply_registration(&PartitionRegistration {
        leader: Some(leader),
        leader_epoch,
        partition_epoch: PartitionEpoch(leader_epoch.0),
        ..(**lone.shared.image.load().partition(partition.id()).unwrap()).clone()
    });
}

/// A lane that follows broker 2 in all topics.
fn lane_of(lone: &LoneReplicas) -> LaneTask {
    let (network, identity) = (Arc::new(NoNetwork::default()), PeerIdentity::new(BrokerId(1), None));
    let fetchers = ReplicaFetchers::new(Arc::clone(&lone.shared), network, identity, String::new());
    fetchers.belong_to(&lone.replicas);
    let mut lane = LaneTask::new(fetchers.fetcher, Route::first(BrokerId(2)), Lane::Tail);
    for topic in TOPICS {
        let partition = replica(lone, topic);
        assign(lone, &partition, BrokerId(2), EPOCH);
        lane.take(LaneCommand::Follow(FollowTurn {
            partition,
            leader_epoch: EPOCH,
            number: u64::MAX,
        }));
    }
    lane
}

async fn requests(leader: &mut Leader) -> Vec<FollowPartition> {
    let mut requests = Vec::new();
    while requests.len() < TOPICS.len() {
        if let Some(ToLeader::Follow(request)) = leader.rx.recv().await.unwrap().message {
            requests.push(request);
        }
    }
    requests
}

async fn tell(leader: &Leader, message: FromLeader) {
    let message = Some(message);
    leader.tx.send(LeaderToFollower { message }).await.unwrap();
}

fn one_batch() -> Bytes {
    let mut builder = BatchBuilder::new();
    builder.append(NewRecord::new(TimestampMs(0), Vec::new(), Vec::new()));
    builder.finish().unwrap()
}

fn one_record(request: &FollowPartition) -> Push {
    let mut batch = one_batch().to_vec();
    records::stamp(&mut batch, Offset::ZERO, EPOCH).unwrap();
    Push {
        follow_id: request.follow_id,
        records: batch.into(),
        ..Push::default()
    }
}

/// Gives each replica a synced and checkpointed record, and then asks to remove it. The files with `hanging` in their path hang.
async fn diverge(lone: &LoneReplicas, leader: &mut Leader, disk: &MemoryFileSystem, hanging: &str) {
    let first = requests(leader).await;
    let pushes = first.iter().map(one_record).collect();
    tell(leader, FromLeader::Pushes(PushBatch { pushes })).await;
    while !matches!(leader.rx.recv().await.unwrap().message, Some(ToLeader::Acks(_))) {}
    for topic in TOPICS {
        assert_eq!(replica(lone, topic).flush().unwrap(), Offset(1));
    }
    lone.replicas.write_checkpoints(0).unwrap();
    disk.stall(hanging);
    for request in &first {
        let answer = FollowTruncate {
            follow_id: request.follow_id,
            epoch: EPOCH.0,
            ..FollowTruncate::default()
        };
        tell(leader, FromLeader::Truncate(answer)).await;
    }
}

/// Runs the lane of a broker with real threads, while `lead` plays its leader.
async fn follow(lead: impl AsyncFnOnce(&LoneReplicas, &mut Leader, &MemoryFileSystem)) {
    let disk = MemoryFileSystem::new();
    let lone = LoneReplicas::on_disk(&TOPICS, &["/one"], Arc::new(disk.clone()), BlockingPool::threads()).await;
    let (mut lane, (link, mut leader)) = (lane_of(&lone), Link::pair());
    let (_sender, mut commands) = Commands::channel();
    tokio::select! {
        _ = lane.serve(link, &mut commands) => panic!("the follower closed the stream"),
        () = lead(&lone, &mut leader, &disk) => {}
    }
}

#[tokio::test]
async fn the_truncations_of_a_stream_wait_for_the_disk_together() {
    follow(async |lone, leader, disk| {
        diverge(lone, leader, disk, ".log").await;
        // A thread counts, because a truncation on the lane's own thread would block this task.
        let held = disk.clone();
        let hanging = thread::spawn(move || {
            let began = Instant::now();
            while held.stalled_calls() < AT_ONCE && began.elapsed() < Duration::from_secs(30) {
                thread::yield_now();
            }
            let hanging = held.stalled_calls();
            held.resume();
            hanging
        });
        let again = requests(leader).await;
        assert_eq!(hanging.join().unwrap(), AT_ONCE);
        assert!(again.iter().all(|request| request.offset == 0));
        let checkpoint = read_file(disk, Path::new("/one/recovery-point-offset-checkpoint"));
        let checkpoint = String::from_utf8(checkpoint.unwrap().unwrap()).unwrap();
        for topic in TOPICS {
            assert!(checkpoint.contains(&format!("{topic} 0 0\n")), "{checkpoint}");
        }
    })
    .await;
}

#[tokio::test]
async fn all_truncations_of_a_round_come_before_its_checkpoint() {
    follow(async |lone, leader, disk| {
        diverge(lone, leader, disk, "offset-checkpoint").await;
        let is_truncated = |topic: &&str| replica(lone, topic).log_end().1 == Offset::ZERO;
        let began = Instant::now();
        while !TOPICS.iter().all(is_truncated) && began.elapsed() < Duration::from_secs(30) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let truncated = TOPICS.into_iter().filter(is_truncated).count();
        disk.resume();
        assert_eq!(truncated, TOPICS.len());
    })
    .await;
}

#[tokio::test]
async fn a_replica_that_becomes_the_leader_appends_only_after_the_checkpoint_of_its_truncation() {
    follow(async |lone, leader, disk| {
        diverge(lone, leader, disk, "/b-0/").await;
        let partition = replica(lone, "a");
        while partition.log_end().1 > Offset::ZERO {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        assign(lone, &partition, BrokerId(1), LeaderEpoch(8));
        let append = || partition.append(Batch::parse(&one_batch()).unwrap(), Acks::Leader, None);
        let is_refused = append().is_err();
        disk.resume();
        assert!(is_refused);
        while !matches!(leader.rx.recv().await.unwrap().message, Some(ToLeader::Follow(_))) {}
        append().unwrap();
    })
    .await;
}
