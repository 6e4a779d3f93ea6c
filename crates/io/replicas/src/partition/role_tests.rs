//! The metrics count an ISR change once, when the controller has committed the leader's proposal.

use std::sync::Arc;
use std::time::Duration;

use metadata::PartitionRegistration;
use partition::{FollowRequest, LeaderEffects, LeaderState};
use storage::testing::MemoryFileSystem;
use tokio::time::sleep;
use types::{BrokerEpoch, BrokerId, FollowId, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex};

use super::partition::{LogEpochs, Partition, Role};
use crate::BlockingPool;
use crate::testing::LoneReplicas;

const LEADER_EPOCH: LeaderEpoch = LeaderEpoch(7);
/// Long enough for the ISR reporter to send a proposal again.
const RESENT: Duration = Duration::from_secs(5);

/// Creates a broker that can't reach a controller, and a partition that it leads with `isr` in partition epoch 1.
async fn leader_with(isr: &[i32]) -> (LoneReplicas, Arc<Partition>) {
    let disk = Arc::new(MemoryFileSystem::new());
    let lone = LoneReplicas::on_disk(&["a"], &["/data"], disk, BlockingPool::Inline).await;
    let replicas = &lone.replicas;
    let partition = replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    commit(&partition, 1, isr);
    (lone, partition)
}

fn commit(partition: &Partition, partition_epoch: i32, isr: &[i32]) {
    let isr = isr.iter().copied().map(BrokerId).collect();
    partition.apply_registration(&PartitionRegistration {
        leader: Some(BrokerId(1)),
        leader_epoch: LEADER_EPOCH,
        partition_epoch: PartitionEpoch(partition_epoch),
        ..PartitionRegistration::new(vec![BrokerId(1), BrokerId(2)], isr)
    });
}

fn propose(partition: &Partition, event: impl FnOnce(&mut LeaderState, &LogEpochs<'_>) -> LeaderEffects) {
    let wakes = {
        let mut state = partition.lock();
        let state = &mut *state;
        let Role::Leader(leader) = &mut state.role else {
            panic!("the replica isn't the leader");
        };
        let effects = event(leader, &LogEpochs(&state.log));
        assert!(effects.isr_proposal.is_some());
        state.settle(effects)
    };
    partition.run(wakes);
}

fn propose_shrink(partition: &Partition) {
    let late = partition
        .shared
        .steady
        .now()
        .plus_ms(2 * partition.shared.lag_time_max_ms);
    propose(partition, |leader, _| leader.on_tick(&|_| None, late));
}

fn propose_expansion(partition: &Partition) {
    let request = FollowRequest {
        replica: BrokerId(2),
        broker_epoch: BrokerEpoch(2),
        follow_id: FollowId(1),
        leader_epoch: LEADER_EPOCH,
        offset: Offset(0),
        acknowledgeable_end: Offset(0),
        last_epoch: LeaderEpoch::NONE,
        doubtful_from: None,
    };
    let now = partition.shared.steady.now();
    propose(partition, |leader, log| {
        let answered = leader.on_follow(&request, log, &|_| Some(BrokerEpoch(2)), now);
        answered.unwrap().1
    });
}

fn shrinks_and_expansions(partition: &Partition) -> (u64, u64) {
    let metrics = &partition.shared.metrics;
    (metrics.isr_shrinks.get(), metrics.isr_expands.get())
}

#[tokio::test(start_paused = true)]
async fn an_isr_change_counts_once_when_it_is_committed() {
    let (_lone, partition) = leader_with(&[1, 2]).await;
    propose_shrink(&partition);
    sleep(RESENT).await;
    assert_eq!(shrinks_and_expansions(&partition), (0, 0));
    commit(&partition, 2, &[1]);
    assert_eq!(shrinks_and_expansions(&partition), (1, 0));

    propose_expansion(&partition);
    sleep(RESENT).await;
    // The controller refuses a second copy of the proposal, because it has accepted the first one.
    partition.on_proposal_refused(PartitionEpoch(2));
    commit(&partition, 3, &[1, 2]);
    assert_eq!(shrinks_and_expansions(&partition), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn only_accepted_proposals_count_as_isr_changes() {
    let (_lone, partition) = leader_with(&[1, 2]).await;
    // The controller fences broker 2.
    commit(&partition, 2, &[1]);
    propose_expansion(&partition);
    sleep(RESENT).await;
    // A refusal raises the partition epoch, and keeps the ISR (ISR-4).
    commit(&partition, 3, &[1]);
    assert_eq!(shrinks_and_expansions(&partition), (0, 0));
}
