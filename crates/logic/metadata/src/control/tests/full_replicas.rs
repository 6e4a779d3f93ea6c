//! Replicas in full log directories.

use types::{BrokerId, ErrorCode};

use super::cluster::{Cluster, code};
use crate::proto;
use crate::proto::control_request::Request;

#[test]
fn a_full_replica_loses_its_leaderships_and_leaves_the_isr_once_it_lacks_a_record() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let led = cluster.topic("led", &[1, 2, 3]);
    let followed = cluster.topic("followed", &[2, 1, 3]);
    let elsewhere = cluster.topic("elsewhere", &[1, 2, 3]);
    assert_eq!(cluster.report_room(1, &[led, followed], true), ErrorCode::None);
    assert_eq!(cluster.state(led), (2, vec![1, 2, 3], vec![], vec![]));
    assert_eq!(cluster.state(followed), (2, vec![2, 1, 3], vec![], vec![]));
    assert_eq!(cluster.state(elsewhere).0, 1, "its other directories have room");
    let offset = cluster.image.offset();
    cluster.report_room(1, &[led, followed], true);
    assert_eq!(cluster.image.offset(), offset, "the same report changes nothing");
    cluster.rebalance();
    assert_eq!(cluster.state(led).0, 2, "the preferred leader takes no records");
    assert_eq!(cluster.propose(led, &[2, 3]).error_code, 0);
    let refused = cluster.propose(led, &[2, 3, 1]);
    assert_eq!(code(refused.error_code), ErrorCode::IneligibleReplica);

    cluster.report_room(1, &[led, followed], false);
    assert_eq!(
        cluster.state(led),
        (2, vec![2, 3], vec![], vec![]),
        "it has to catch up first"
    );
    assert_eq!(cluster.propose(led, &[2, 3, 1]).error_code, 0);
    cluster.rebalance();
    assert_eq!(cluster.state(led).0, 1, "the preferred leader is back");
    assert!(cluster.image.broker(BrokerId(1)).unwrap().full_replicas.is_empty());
}

#[test]
fn below_min_isr_a_full_replica_stays_eligible_and_leads_when_no_other_is_left() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    for (broker, isr) in [(1, [2, 3].as_slice()), (2, &[3])] {
        cluster.report_room(broker, &[id], true);
        assert_eq!(cluster.propose(id, isr).error_code, 0);
    }
    assert_eq!(
        cluster.state(id),
        (3, vec![3], vec![2], vec![]),
        "produce is refused, nothing waits"
    );
    cluster.fence(3);
    assert_eq!(cluster.state(id).0, 2, "it can be read");
}

#[test]
fn if_all_replicas_are_full_the_leader_stays_and_the_first_with_room_takes_over() {
    let mut cluster = Cluster::with_brokers(3, 1);
    let idle = cluster.topic("idle", &[1, 2, 3]);
    let id = cluster.topic("t", &[1, 2, 3]);
    let single = cluster.topic("single", &[1]);
    assert_eq!(cluster.propose(id, &[1]).error_code, 0);
    for broker in [2, 3, 1] {
        cluster.report_room(broker, &[idle, id, single], true);
    }
    assert_eq!(cluster.state(id), (1, vec![1], vec![], vec![]));
    assert_eq!(cluster.state(single), (1, vec![1], vec![], vec![]));
    assert_eq!(
        cluster.state(idle),
        (1, vec![1, 2, 3], vec![], vec![]),
        "each replica has every record"
    );
    cluster.report_room(3, &[idle, id], false);
    assert_eq!(cluster.state(idle), (3, vec![1, 2, 3], vec![], vec![]));
    assert_eq!(cluster.state(id).0, 1, "3 lacks records");
    // The leader, whose log directory is full, adds broker 3 to the ISR once it has caught up. Broker 3 then becomes
    // the leader.
    let answer = cluster.propose(id, &[1, 3]);
    assert_eq!(code(answer.error_code), ErrorCode::NewLeaderElected);
    assert_eq!(cluster.state(id), (3, vec![1, 3], vec![], vec![]));
}

#[test]
fn a_full_replica_can_rejoin_if_no_member_has_room() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    assert_eq!(cluster.propose(id, &[1]).error_code, 0);
    cluster.report_room(2, &[id], true);
    let refused = cluster.propose(id, &[1, 2]);
    assert_eq!(code(refused.error_code), ErrorCode::IneligibleReplica);
    cluster.report_room(1, &[id], true);
    assert_eq!(cluster.propose(id, &[1, 2]).error_code, 0);
}

#[test]
fn a_stopping_leader_does_not_wait_for_a_full_replica() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    assert_eq!(cluster.propose(id, &[1]).error_code, 0);
    assert!(!cluster.shut_down(1).ready_to_stop, "2 may catch up");
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    assert_eq!(cluster.propose(id, &[1]).error_code, 0);
    cluster.report_room(2, &[id], true);
    assert!(cluster.shut_down(1).ready_to_stop);
}

#[test]
fn a_new_incarnation_reports_its_full_replicas_again() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    cluster.report_room(1, &[id], true);
    let epoch = cluster.epoch(1);
    cluster.start(1, false);
    assert!(!cluster.image.is_replica_full(id, BrokerId(1)));
    let stale = proto::ReplicasFullRequest {
        broker_id: 1,
        broker_epoch: epoch,
        full: vec![id.into()],
        not_full: Vec::new(),
    };
    let answer = cluster.request(Request::ReplicasFull(stale));
    assert_eq!(code(answer.error_code), ErrorCode::StaleBrokerEpoch);
}

#[test]
fn full_replicas_of_a_deleted_topic_can_be_removed_from_the_registration() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    cluster.report_room(1, &[id], true);
    let topics = vec![proto::DeleteTopicItem {
        name: "t".to_owned(),
        ..Default::default()
    }];
    let _ = cluster.request(Request::DeleteTopics(proto::DeleteTopicsRequest { topics }));
    cluster.report_room(1, &[id], false);
    assert!(cluster.image.broker(BrokerId(1)).unwrap().full_replicas.is_empty());
}

#[test]
fn new_partitions_go_to_brokers_with_room_if_there_are_enough() {
    let mut cluster = Cluster::with_brokers(3, 1);
    let id = cluster.topic("t", &[1, 2, 3]);
    cluster.report_room(1, &[id], true);
    let create = |cluster: &mut Cluster, name: &str, factor| {
        let created = cluster.create(proto::CreateTopicItem {
            name: name.to_owned(),
            partitions: 6,
            replication_factor: factor,
            ..Default::default()
        });
        assert_eq!(created.error_code, 0, "{}", created.error_message);
        let topic = cluster.image.topic(name).unwrap();
        let holds: Vec<bool> = topic
            .partitions()
            .map(|(_, partition)| partition.replicas.contains(&BrokerId(1)))
            .collect();
        let leads = topic
            .partitions()
            .any(|(_, partition)| partition.leader == Some(BrokerId(1)));
        (holds.iter().any(|holds| *holds), leads)
    };
    assert_eq!(create(&mut cluster, "two", 2), (false, false));
    assert_eq!(create(&mut cluster, "three", 3), (true, false));
}

#[test]
fn a_full_leader_stays_if_only_an_unreachable_broker_has_room() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    cluster.fence(2);
    let refuses = proto::BrokerReachabilityRequest {
        broker_id: 2,
        broker_epoch: cluster.epoch(2),
        unreachable: true,
    };
    let _ = cluster.request(Request::BrokerReachability(refuses));
    assert!(cluster.unfence(2));
    assert_eq!(cluster.propose(id, &[1, 2]).error_code, 0);
    cluster.report_room(1, &[id], true);
    assert_eq!(cluster.state(id), (1, vec![1, 2], vec![], vec![]), "it can be read");
    let answers = proto::BrokerReachabilityRequest {
        broker_id: 2,
        broker_epoch: cluster.epoch(2),
        unreachable: false,
    };
    let _ = cluster.request(Request::BrokerReachability(answers));
    assert_eq!(cluster.state(id).0, 2, "it takes records");
}
