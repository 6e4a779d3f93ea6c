//! Partition reassignments.

use types::{ErrorCode, LeaderEpoch};

use super::cluster::Cluster;
use crate::image::numbers;

#[test]
fn a_reassignment_ends_when_the_new_replicas_are_in_sync() {
    let mut cluster = Cluster::with_brokers(4, 1);
    let id = cluster.topic("t", &[1, 2]);
    assert_eq!(cluster.reassign("t", Some(&[3, 4])), ErrorCode::None);
    let partition = cluster.partition(id);
    assert_eq!(numbers(&partition.replicas), [3, 4, 1, 2]);
    assert_eq!(
        (numbers(&partition.adding), numbers(&partition.removing)),
        (vec![3, 4], vec![1, 2])
    );
    cluster.propose(id, &[1, 2, 3]);
    assert!(cluster.partition(id).is_reassigning());
    let result = cluster.propose(id, &[1, 2, 3, 4]);
    assert_eq!(result.leader, 3);
    assert_eq!(cluster.state(id), (3, vec![3, 4], vec![], vec![]));
    assert_eq!(numbers(&cluster.partition(id).replicas), [3, 4]);
    assert!(!cluster.partition(id).is_reassigning());
}

#[test]
fn a_second_reassignment_keeps_the_in_sync_replicas_of_the_first_until_it_ends() {
    let mut cluster = Cluster::with_brokers(4, 1);
    let id = cluster.topic("t", &[1]);
    assert_eq!(cluster.reassign("t", Some(&[2, 3])), ErrorCode::None);
    cluster.propose(id, &[1, 2]);
    assert_eq!(cluster.reassign("t", Some(&[4])), ErrorCode::None);
    let partition = cluster.partition(id);
    assert_eq!(numbers(&partition.replicas), [4, 2, 1]);
    assert_eq!(
        (numbers(&partition.adding), numbers(&partition.removing)),
        (vec![4], vec![2, 1])
    );
    assert_eq!(cluster.state(id), (1, vec![1, 2], vec![], vec![]));
    cluster.propose(id, &[1, 2, 4]);
    assert_eq!(cluster.state(id), (4, vec![4], vec![], vec![]));
    assert_eq!(numbers(&cluster.partition(id).replicas), [4]);
}

#[test]
fn a_reassignment_waits_for_a_remaining_replica_that_lags() {
    let mut cluster = Cluster::with_brokers(4, 1);
    let id = cluster.topic("t", &[1, 2, 3]);
    cluster.fence(2);
    assert_eq!(cluster.state(id).1, vec![1, 3]);
    // This reassignment only removes replica 3. It can't complete yet, because the target replica 2 isn't in the ISR.
    assert_eq!(cluster.reassign("t", Some(&[1, 2])), ErrorCode::None);
    assert!(cluster.partition(id).is_reassigning());
    assert_eq!(cluster.state(id).1, vec![1, 3]);
    cluster.unfence(2);
    cluster.propose(id, &[1, 3, 2]);
    assert!(!cluster.partition(id).is_reassigning());
    assert_eq!(numbers(&cluster.partition(id).replicas), [1, 2]);
}

#[test]
fn replicas_that_are_being_added_do_not_raise_the_min_isr() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1]);
    assert_eq!(cluster.reassign("t", Some(&[2, 3])), ErrorCode::None);
    cluster.propose(id, &[1, 2]);
    cluster.fence(2);
    // The leader goes on committing alone, so broker 2 must not stay eligible.
    assert_eq!(cluster.state(id), (1, vec![1], vec![], vec![]));
}

#[test]
fn a_second_reassignment_keeps_the_eligible_replicas_of_the_first() {
    let mut cluster = Cluster::with_brokers(5, 2);
    let id = cluster.topic("t", &[1, 5]);
    assert_eq!(cluster.reassign("t", Some(&[2, 3])), ErrorCode::None);
    cluster.propose(id, &[1, 2]);
    cluster.fence(2);
    assert_eq!(cluster.state(id), (1, vec![1], vec![2], vec![]));
    assert_eq!(cluster.reassign("t", Some(&[4])), ErrorCode::None);
    assert_eq!(numbers(&cluster.partition(id).replicas), [4, 2, 1, 5]);
    assert_eq!(cluster.state(id).2, vec![2]);
}

#[test]
fn the_only_in_sync_replica_can_be_reassigned_again() {
    let mut cluster = Cluster::with_brokers(4, 1);
    let id = cluster.topic("t", &[1]);
    assert_eq!(cluster.reassign("t", Some(&[2, 3])), ErrorCode::None);
    cluster.propose(id, &[1, 2]);
    cluster.fence(1);
    assert_eq!(cluster.state(id).1, vec![2]);
    assert_eq!(cluster.reassign("t", Some(&[4])), ErrorCode::None);
    assert_eq!(numbers(&cluster.partition(id).replicas), [4, 2, 1]);
}

#[test]
fn a_reassignment_to_a_dead_broker_can_be_cancelled() {
    let mut cluster = Cluster::with_brokers(3, 1);
    let id = cluster.topic("t", &[1, 2]);
    assert_eq!(cluster.reassign("t", None), ErrorCode::NoReassignmentInProgress);
    assert_eq!(cluster.reassign("t", Some(&[3, 1])), ErrorCode::None);
    cluster.fence(3);
    assert_eq!(cluster.reassign("t", None), ErrorCode::None);
    assert_eq!(numbers(&cluster.partition(id).replicas), [1, 2]);
    assert_eq!(
        cluster.partition(id).leader_epoch,
        LeaderEpoch(1),
        "a removed replica must be fenced off"
    );
}

#[test]
fn a_lower_replication_factor_applies_at_once_and_unknown_brokers_are_refused() {
    let mut cluster = Cluster::with_brokers(3, 1);
    let id = cluster.topic("t", &[1, 2, 3]);
    assert_eq!(cluster.reassign("t", Some(&[9])), ErrorCode::InvalidReplicaAssignment);
    assert_eq!(cluster.reassign("t", Some(&[])), ErrorCode::InvalidReplicaAssignment);
    assert_eq!(
        cluster.reassign("nothing", Some(&[1])),
        ErrorCode::UnknownTopicOrPartition
    );
    // KIP-860: a request can forbid a change of the replication factor.
    assert_eq!(
        cluster.reassign_as("t", Some(&[2]), true),
        ErrorCode::InvalidReplicationFactor
    );
    assert_eq!(cluster.reassign_as("t", Some(&[3, 2, 1]), true), ErrorCode::None);
    assert_eq!(cluster.reassign("t", Some(&[2])), ErrorCode::None);
    assert_eq!(cluster.state(id), (2, vec![2], vec![], vec![]));
}

#[test]
fn a_reassignment_waits_until_all_new_replicas_are_in_sync() {
    let mut cluster = Cluster::with_brokers(4, 2);
    let id = cluster.topic("t", &[1, 2]);
    cluster.reassign("t", Some(&[3, 4]));
    cluster.fence(4);
    cluster.propose(id, &[1, 2, 3]);
    assert!(cluster.partition(id).is_reassigning());
    assert_eq!(cluster.state(id).1, vec![1, 2, 3]);
}

#[test]
fn a_reassignment_does_not_wait_for_a_dead_replica_that_stays() {
    for (target, isr) in [(&[1, 4, 3][..], &[1, 4][..]), (&[1, 2, 3, 4], &[1, 2, 4])] {
        let mut cluster = Cluster::with_brokers(4, 2);
        let id = cluster.topic("t", &[1, 2, 3]);
        cluster.fence(3);
        assert_eq!(cluster.reassign("t", Some(target)), ErrorCode::None);
        assert!(cluster.partition(id).is_reassigning());
        cluster.propose(id, &[1, 2, 4]);
        assert!(!cluster.partition(id).is_reassigning());
        assert_eq!(numbers(&cluster.partition(id).replicas), target);
        assert_eq!(cluster.state(id), (1, isr.to_vec(), vec![], vec![]));
    }
}

#[test]
fn a_lower_replication_factor_does_not_trade_two_in_sync_replicas_for_one() {
    let mut cluster = Cluster::with_brokers(4, 1);
    let id = cluster.topic("t", &[1, 2, 3]);
    cluster.fence(3);
    assert_eq!(cluster.reassign("t", Some(&[4, 3])), ErrorCode::None);
    cluster.propose(id, &[1, 2, 4]);
    assert!(cluster.partition(id).is_reassigning());
}

#[test]
fn an_old_replica_stays_while_the_min_isr_needs_it() {
    let mut cluster = Cluster::with_brokers(4, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    cluster.fence(2);
    cluster.fence(3);
    assert_eq!(cluster.reassign("t", Some(&[4, 2, 3])), ErrorCode::None);
    cluster.propose(id, &[1, 4]);
    assert!(cluster.partition(id).is_reassigning());
    cluster.unfence(2);
    cluster.propose(id, &[1, 4, 2]);
    assert_eq!(numbers(&cluster.partition(id).replicas), [4, 2, 3]);
}
