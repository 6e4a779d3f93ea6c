//! Tests of brokers with an unreachable inter-broker address. Such brokers act as followers, and only lead partitions
//! that no other replica can lead (META-10).

use types::ErrorCode;

use super::cluster::Cluster;
use crate::proto::CreateTopicItem;

#[test]
fn new_partitions_are_led_by_reachable_brokers() {
    let mut cluster = Cluster::with_brokers(3, 1);
    cluster.start_unreachable(4);
    let item = CreateTopicItem {
        name: "placed".to_owned(),
        partitions: 40,
        replication_factor: 2,
        ..Default::default()
    };
    assert_eq!(cluster.create(item).error_code, 0);
    let placed = cluster.image.topic("placed").unwrap();
    let leaders: Vec<_> = placed
        .partitions()
        .filter_map(|(_, partition)| partition.leader)
        .collect();
    assert_eq!(leaders.len(), 40);
    assert!(leaders.iter().all(|leader| leader.0 != 4), "{leaders:?}");
    let follows = placed
        .partitions()
        .any(|(_, partition)| partition.isr.iter().any(|id| id.0 == 4));
    assert!(follows, "it may follow");
    let assigned = cluster.topic("assigned", &[4, 1]);
    assert_eq!(cluster.state(assigned), (1, vec![4, 1], vec![], vec![]));
}

#[test]
fn an_unreachable_replica_is_not_elected_until_it_is_reachable() {
    let mut cluster = Cluster::with_brokers(3, 1);
    let id = cluster.topic("t", &[2, 1, 3]);
    cluster.fence(2);
    cluster.start_unreachable(2);
    cluster.propose(id, &[1, 2, 3]);
    assert_eq!(cluster.rebalance(), 0);
    assert_eq!(cluster.elect("t", false), ErrorCode::PreferredLeaderNotAvailable);
    cluster.fence(1);
    assert_eq!(cluster.state(id).0, 3);
    cluster.reach(2, false);
    assert_eq!(cluster.rebalance(), 1);
    assert_eq!(cluster.state(id).0, 2);
}

#[test]
fn an_unreachable_broker_leads_until_another_replica_can() {
    let mut cluster = Cluster::with_brokers(2, 2);
    let id = cluster.topic("t", &[1, 2]);
    cluster.fence(2);
    cluster.start_unreachable(2);
    cluster.propose(id, &[1, 2]);
    cluster.fence(1);
    assert_eq!(cluster.state(id), (2, vec![2], vec![1], vec![]));
    // The unreachable leader's ISR can't grow, because followers can't connect to it. So an eligible replica takes over
    // the leadership when its broker returns.
    cluster.start(1, false);
    assert_eq!(cluster.state(id), (1, vec![1], vec![2], vec![]));
}

#[test]
fn if_all_brokers_are_unreachable_they_lead_as_usual() {
    let mut cluster = Cluster::new(1);
    cluster.start_unreachable(1);
    let alone = cluster.topic("alone", &[1]);
    assert_eq!(cluster.state(alone).0, 1);
    cluster.start_unreachable(2);
    let id = cluster.topic("t", &[2, 1]);
    assert_eq!(cluster.state(id).0, 2);
    let stops = cluster.shut_down(2);
    assert!(stops.ready_to_stop && stops.remaining_leaderships == 0, "{stops:?}");
    assert_eq!(cluster.state(id).0, 1);
}

#[test]
fn a_stopping_leader_stays_leader_if_its_successor_is_unreachable() {
    let mut cluster = Cluster::with_brokers(1, 1);
    cluster.start_unreachable(2);
    let id = cluster.topic("t", &[1, 2]);
    let stops = cluster.shut_down(1);
    assert!(stops.ready_to_stop, "{stops:?}");
    assert_eq!(cluster.state(id).0, 1);
    cluster.fence(1);
    assert_eq!(cluster.state(id).0, 2);
}

#[test]
fn a_marked_broker_hands_over_what_it_can_and_a_new_incarnation_starts_without_the_mark() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    let alone = cluster.topic("alone", &[1]);
    cluster.reach(1, true);
    assert_eq!(cluster.state(id), (2, vec![1, 2], vec![], vec![]));
    assert_eq!(cluster.state(alone).0, 1);
    cluster.start_unreachable(2);
    assert!(!cluster.image.is_reachable(types::BrokerId(2)));
    cluster.start(2, false);
    assert!(cluster.image.is_reachable(types::BrokerId(2)));
}
