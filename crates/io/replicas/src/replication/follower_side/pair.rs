//! For tests: two brokers with a replica of one partition each, and a replication stream between them.

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;
use metadata::PartitionRegistration;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord, Tail, batches};
use rpc::proto::ReplicationHello;
use rpc::proto::leader_to_follower::Message as FromLeader;
use rpc::{PeerIdentity, ReplicationService};
use storage::testing::MemoryFileSystem;
use storage::{CleaningStep, CompactionConfig};
use tokio::time::sleep;
use types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex};

use super::*;
use crate::testing::{LoneReplicas, NoNetwork};
use crate::{BlockingPool, ReplicaFetchers, ReplicationServer};

/// A broker. It knows itself as broker 1, and the other one as broker 2.
pub(super) struct Side {
    pub(super) disk: MemoryFileSystem,
    pub(super) lone: LoneReplicas,
    pub(super) partition: Arc<Partition>,
    /// The acknowledgements that it has sent as a follower.
    pub(super) acks: RefCell<Vec<Ack>>,
}

impl Side {
    pub(super) async fn new() -> Self {
        Self::on(MemoryFileSystem::new()).await
    }

    /// Starts a broker that has a segment for each batch, and no retention.
    pub(super) async fn on(disk: MemoryFileSystem) -> Self {
        let lone = LoneReplicas::on_disk(&["a"], &["/one", "/two"], Arc::new(disk.clone()), BlockingPool::Inline).await;
        let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        let mut settings = (*partition.settings()).clone();
        Arc::make_mut(&mut settings.log).segment_bytes = 1;
        Arc::make_mut(&mut settings.log).retention_ms = None;
        partition.apply_settings(settings);
        Self {
            disk,
            lone,
            partition,
            acks: RefCell::default(),
        }
    }

    /// Starts another broker on a copy of the disk, as after a kill. It leads in epoch 0, and so forgets later epochs.
    pub(super) async fn restarted(&self) -> Self {
        let disk = self.disk.copy();
        disk.kill();
        Self::on(disk).await
    }

    fn assign(&self, leader: i32, epoch: i32) {
        self.assign_with_isr(leader, epoch, vec![BrokerId(leader)]);
    }

    pub(super) fn assign_with_isr(&self, leader: i32, epoch: i32, isr: Vec<BrokerId>) {
        let image = self.lone.shared.image.load();
        self.partition.apply_registration(&PartitionRegistration {
            replicas: vec![BrokerId(1), BrokerId(2)],
            isr,
            leader: Some(BrokerId(leader)),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(2 * epoch + leader),
            ..(**image.partition(self.partition.id()).unwrap()).clone()
        });
    }

    /// Makes this replica the leader, and the only member of the ISR.
    pub(super) fn lead(&self, epoch: i32) {
        self.assign(1, epoch);
    }

    /// Appends one batch. A record without a value is a tombstone.
    pub(super) fn append(&self, records: &[(&'static str, Option<&'static str>)]) {
        let mut batch = BatchBuilder::new();
        for (key, value) in records {
            batch.append(NewRecord {
                timestamp: self.lone.shared.clock.now(),
                key: Some(Bytes::from(*key)),
                value: value.map(Bytes::from),
                headers: Vec::new(),
            });
        }
        let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
        self.partition.append(batch, Acks::Leader, None).unwrap();
    }

    /// Appends two records, and runs a compaction pass. The second pass over a tombstone removes it.
    pub(super) fn compact(&self) {
        let partition = &self.partition;
        let mut settings = (*partition.settings()).clone();
        Arc::make_mut(&mut settings.log).compaction = Some(CompactionConfig {
            min_dirty_millionths: 0,
            min_lag_ms: 0,
            max_lag_ms: i64::MAX,
            delete_retention_ms: -60_000,
            roll_bytes: None,
        });
        partition.apply_settings(settings);
        (0..2).for_each(|_| self.append(&[("other", Some("v"))]));
        let synced = partition.flush().unwrap();
        let mut cleaning = partition.plan_cleaning(synced, 1 << 20).unwrap().unwrap();
        loop {
            match cleaning.step(1 << 20).unwrap() {
                CleaningStep::More(_) => {}
                CleaningStep::Group(group) => assert!(partition.install_cleaned(&group).unwrap()),
                CleaningStep::Done(end) => return partition.on_cleaned(&cleaning, end).unwrap(),
                CleaningStep::Overtaken => panic!("overtaken"),
            }
        }
    }

    /// Compacts all closed segments into one, so that no empty batches mark their ends.
    pub(super) fn compact_into_one_segment(&self) {
        let mut settings = (*self.partition.settings()).clone();
        Arc::make_mut(&mut settings.log).segment_bytes = 1 << 20;
        self.partition.apply_settings(settings);
        self.compact();
    }

    /// The log start offset and the log end offset.
    pub(super) fn offsets(&self) -> (i64, i64) {
        let status = self.partition.status();
        (status.log_start_offset.0, status.log_end_offset.0)
    }

    /// The last value of each key, as a consumer finds it.
    pub(super) fn table(&self) -> BTreeMap<Bytes, Bytes> {
        let (mut table, mut from) = (BTreeMap::new(), Offset::ZERO);
        loop {
            let (bytes, next, _) = self.partition.read_committed(from, 1 << 20).unwrap();
            if bytes.is_empty() {
                return table;
            }
            for batch in batches(&bytes, Tail::Whole).map(Result::unwrap) {
                for record in batch.records().unwrap().map(Result::unwrap) {
                    match record.value {
                        Some(value) => table.insert(record.key.unwrap(), value),
                        None => table.remove(&record.key.unwrap()),
                    };
                }
            }
            from = next;
        }
    }

    /// Follows `leader` for a virtual minute. Returns the number of requests to replicate that this took.
    pub(super) async fn follow(&self, leader: &Self) -> u64 {
        self.follow_until(leader, || false).await
    }

    /// As [`Self::follow`], but closes the stream as soon as `stop` returns true after a message of the leader.
    pub(super) async fn follow_until(&self, leader: &Self, stop: impl Fn() -> bool) -> u64 {
        let leader_epoch = leader.partition.status().leader_epoch;
        self.assign(2, leader_epoch.0);
        let identity = PeerIdentity::new(BrokerId(2), None);
        let network = Arc::new(NoNetwork::default());
        let fetchers = ReplicaFetchers::new(Arc::clone(&self.lone.shared), network, identity.clone(), String::new());
        fetchers.belong_to(&self.lone.replicas);
        let first = fetchers.fetcher.next_follow_id();
        let mut lane = LaneTask::new(Arc::clone(&fetchers.fetcher), Route::first(BrokerId(2)), Lane::Tail);
        lane.take(LaneCommand::Follow(FollowTurn {
            partition: Arc::clone(&self.partition),
            leader_epoch,
            number: u64::MAX,
        }));
        let ((near, mut to_follower), (mut to_leader, far)) = (Link::pair(), Link::pair());
        // Each stream has a higher broker epoch, so that the leader takes its requests for newer ones.
        let broker_epoch = BrokerEpoch(
            leader
                .lone
                .shared
                .broker_epoch
                .fetch_add(1, std::sync::atomic::Ordering::AcqRel)
                + 9,
        );
        let hello = ReplicationHello {
            header: Some(identity.header(broker_epoch)),
            ..ReplicationHello::default()
        };
        assert!(send(&near.tx, ToLeader::Hello(hello)).await.is_ok());
        let relay = async {
            while !stop() {
                tokio::select! {
                    Some(message) = to_follower.rx.recv() => {
                        if let Some(ToLeader::Acks(batch)) = &message.message {
                            self.acks.borrow_mut().extend(&batch.acks);
                        }
                        to_leader.tx.send(message).await.unwrap();
                    }
                    Some(message) = to_leader.rx.recv() => {
                        for message in one_by_one(message) {
                            to_follower.tx.send(message).await.unwrap();
                            sleep(Duration::from_millis(1)).await;
                            if stop() {
                                return;
                            }
                        }
                    }
                }
            }
        };
        let server = ReplicationServer::new(Arc::clone(&leader.lone.replicas), PeerIdentity::new(BrokerId(1), None));
        let (_sender, mut commands) = Commands::channel();
        tokio::select! {
            () = server.stream(far) => panic!("the leader closed the stream"),
            _ = lane.serve(near, &mut commands) => panic!("the follower closed the stream"),
            () = relay => {}
            () = sleep(Duration::from_secs(60)) => {}
        }
        fetchers.fetcher.next_follow_id().0 - first.0 - 1
    }
}

/// Splits a message into one for each push.
fn one_by_one(message: LeaderToFollower) -> Vec<LeaderToFollower> {
    let Some(FromLeader::Pushes(batch)) = message.message else {
        return vec![message];
    };
    let alone = |push| LeaderToFollower {
        message: Some(FromLeader::Pushes(rpc::proto::PushBatch { pushes: vec![push] })),
    };
    batch.pushes.into_iter().map(alone).collect()
}
