//! Replicas with a damaged or missing log.

use types::TopicIdPartition;

use super::cluster::Cluster;
use crate::proto;
use crate::proto::control_request::Request;

fn report(cluster: &mut Cluster, broker: i32, damaged: &[TopicIdPartition], lost: &[TopicIdPartition]) {
    let request = proto::ReplicasDamagedRequest {
        broker_id: broker,
        broker_epoch: cluster.epoch(broker),
        damaged: damaged.iter().map(|id| (*id).into()).collect(),
        lost: lost.iter().map(|id| (*id).into()).collect(),
    };
    assert_eq!(cluster.request(Request::ReplicasDamaged(request)).error_code, 0);
}

#[test]
fn damaged_replicas_step_back_until_one_is_left_and_none_stays_eligible() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    report(&mut cluster, 1, &[id, id], &[]);
    assert_eq!(cluster.state(id), (2, vec![2, 3], vec![], vec![]));
    report(&mut cluster, 3, &[id], &[]);
    assert_eq!(cluster.state(id), (2, vec![2], vec![], vec![3]));
    let offset = cluster.image.offset();
    for broker in 1..=3 {
        report(&mut cluster, broker, &[id], &[]);
    }
    assert_eq!(cluster.image.offset(), offset, "the last member keeps serving");
}

#[test]
fn a_replica_without_its_log_is_not_elected_although_it_was_the_last_in_sync() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    for broker in [3, 2, 1] {
        cluster.fence(broker);
    }
    assert_eq!(cluster.register(1, false).error_code, 0);
    report(&mut cluster, 1, &[], &[id]);
    cluster.unfence(1);
    cluster.start(3, false);
    assert_eq!(cluster.state(id), (-1, vec![], vec![2], vec![1]));
    cluster.start(2, false);
    assert_eq!(cluster.state(id).0, 2);
}
