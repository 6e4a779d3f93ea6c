//! ISR changes by leaders, and their effects on ELR and configuration.

use types::ErrorCode;

use super::cluster::{Cluster, code};
use crate::proto::control_request::Request;
use crate::proto::{self, AlterPartitionItem, ConfigResourceType};

#[test]
fn an_isr_change_needs_the_current_epochs() {
    let mut cluster = Cluster::with_brokers(3, 1);
    let id = cluster.topic("t", &[1, 2, 3]);
    let stale = cluster.proposal(id, &[1, 3]);
    let result = cluster.propose(id, &[1, 2]);
    assert_eq!(
        (result.error_code, result.partition_epoch, result.isr),
        (0, 1, vec![1, 2])
    );
    let result = cluster.alter(id, stale);
    assert_eq!(code(result.error_code), ErrorCode::InvalidUpdateVersion);
    assert_eq!((result.leader, result.partition_epoch, result.isr), (1, 1, vec![1, 2]));

    let with = |change: fn(&mut AlterPartitionItem)| {
        let mut item = cluster.proposal(id, &[1, 2, 3]);
        change(&mut item);
        item
    };
    let newer = with(|item| item.partition_epoch += 1);
    let newer_leader = with(|item| item.leader_epoch += 1);
    let older_leader = with(|item| item.leader_epoch -= 1);
    let twice = with(|item| item.new_isr[2].broker_id = 2);
    let stranger = with(|item| item.new_isr[2].broker_id = 9);
    let without_leader = with(|item| item.new_isr.retain(|member| member.broker_id != 1));
    let recovering = with(|item| item.recovering = true);
    let unknown = with(|item| {
        item.partition = Some(proto::PartitionId {
            index: 7,
            ..item.partition.clone().unwrap()
        })
    });
    for (item, expected) in [
        (newer, ErrorCode::NotController),
        (newer_leader, ErrorCode::NotController),
        (older_leader, ErrorCode::FencedLeaderEpoch),
        (twice, ErrorCode::InvalidRequest),
        (stranger, ErrorCode::InvalidRequest),
        (without_leader, ErrorCode::InvalidRequest),
        (recovering, ErrorCode::InvalidRequest),
        (unknown, ErrorCode::UnknownTopicOrPartition),
        (AlterPartitionItem::default(), ErrorCode::UnknownTopicId),
    ] {
        assert_eq!(code(cluster.alter(id, item).error_code), expected);
    }
}

#[test]
fn fenced_stopping_and_restarted_replicas_arent_eligible() {
    let mut cluster = Cluster::with_brokers(4, 1);
    let id = cluster.topic("t", &[1, 2, 3, 4]);
    cluster.propose(id, &[1]);
    let before_restart = cluster.proposal(id, &[1, 4]);
    cluster.fence(2);
    cluster.shut_down(3);
    cluster.start(4, false);
    assert_eq!(
        code(cluster.alter(id, before_restart).error_code),
        ErrorCode::IneligibleReplica
    );
    for isr in [[1, 2], [1, 3]] {
        assert_eq!(code(cluster.propose(id, &isr).error_code), ErrorCode::IneligibleReplica);
    }
    assert_eq!(cluster.propose(id, &[1, 4]).error_code, 0);
}

/// A regression test for a bug that `crates/testing/model` found. A delayed copy of a refused AlterPartition added a
/// replica to the ISR, although the leader had already committed records without that replica.
#[test]
fn a_copy_of_a_refused_proposal_is_not_accepted_when_its_member_has_become_eligible() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    cluster.propose(id, &[1]);
    let late = cluster.proposal(id, &[1, 2]);
    cluster.fence(2);
    let refused = cluster.alter(id, late.clone());
    assert_eq!(code(refused.error_code), ErrorCode::IneligibleReplica);
    assert_eq!(
        (refused.isr, refused.partition_epoch),
        (vec![1], late.partition_epoch + 1)
    );
    assert!(cluster.unfence(2));
    assert_eq!(
        code(cluster.alter(id, late).error_code),
        ErrorCode::InvalidUpdateVersion
    );
    assert_eq!(cluster.propose(id, &[1, 2]).error_code, 0);
}

#[test]
fn only_the_registered_incarnation_of_the_leader_proposes() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    let item = cluster.proposal(id, &[1, 2]);
    let send = |broker_id: i32, broker_epoch: i64| {
        Request::AlterPartition(proto::AlterPartitionRequest {
            broker_id,
            broker_epoch,
            partitions: vec![item.clone()],
        })
    };
    let stale = send(1, cluster.epoch(1) - 1);
    assert_eq!(code(cluster.request(stale).error_code), ErrorCode::StaleBrokerEpoch);
    let follower = send(2, cluster.epoch(2));
    let answer = cluster.request(follower);
    let Some(proto::control_response::Response::AlterPartition(answer)) = answer.response else {
        panic!()
    };
    assert_eq!(code(answer.partitions[0].error_code), ErrorCode::InvalidRequest);
}

#[test]
fn a_replica_that_leaves_an_isr_below_min_isr_stays_eligible_until_the_isr_has_grown() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    cluster.propose(id, &[1, 2]);
    assert_eq!(cluster.state(id), (1, vec![1, 2], vec![], vec![]));
    cluster.propose(id, &[1]);
    assert_eq!(cluster.state(id), (1, vec![1], vec![2], vec![]));
    cluster.propose(id, &[1, 3]);
    assert_eq!(cluster.state(id), (1, vec![1, 3], vec![], vec![]));
}

#[test]
fn a_lower_min_isr_clears_the_elr_before_it_applies() {
    let mut cluster = Cluster::with_brokers(2, 2);
    let own = cluster.topic("own", &[1, 2]);
    let inherits = cluster.topic("inherits", &[1, 2]);
    cluster.propose(own, &[1]);
    cluster.propose(inherits, &[1]);
    let key = "min.insync.replicas";
    assert_eq!(
        cluster.set_config(ConfigResourceType::Topic, "own", key, Some("1")),
        ErrorCode::None
    );
    assert_eq!(cluster.state(own).2, Vec::<i32>::new());
    assert_eq!(cluster.state(inherits).2, vec![2]);
    assert_eq!(
        cluster.set_config(ConfigResourceType::Broker, "", key, Some("1")),
        ErrorCode::None
    );
    assert_eq!(cluster.state(inherits).2, Vec::<i32>::new());
    let last = cluster.records.len() - 1;
    assert!(matches!(
        cluster.records[last].record,
        Some(proto::metadata_record::Record::Config(_))
    ));
}
