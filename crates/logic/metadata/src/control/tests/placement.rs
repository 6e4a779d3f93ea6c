//! Tests of the brokers that new partitions get, and of the limit of replicas.

use std::collections::BTreeSet;

use types::{BrokerId, ErrorCode};

use super::cluster::{Cluster, code};
use super::topics::item;
use crate::balance::Disk;
use crate::balance::settings::REPLICAS_MAX;
use crate::image::numbers;
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{self, ConfigResourceType};

/// Creates a topic, and returns the replicas of its partitions.
pub(super) fn placed(
    cluster: &mut Cluster,
    name: &str,
    partitions: i32,
    factor: i32,
) -> Result<Vec<Vec<i32>>, ErrorCode> {
    let created = cluster.create(item(name, partitions, factor));
    let topic = cluster.image.topic(name).ok_or(code(created.error_code))?;
    Ok(topic
        .partitions()
        .map(|(_, partition)| numbers(&partition.replicas))
        .collect())
}

pub(super) fn grow(cluster: &mut Cluster, name: &str, count: i32, assignments: &[&[i32]]) -> ErrorCode {
    let topics = vec![proto::CreatePartitionsItem {
        name: name.to_owned(),
        count,
        assignments: assignments
            .iter()
            .map(|ids| proto::BrokerIds { ids: ids.to_vec() })
            .collect(),
        is_assigned: !assignments.is_empty(),
    }];
    let request = proto::CreatePartitionsRequest {
        topics,
        validate_only: false,
    };
    match cluster.request(Request::CreatePartitions(request)).response {
        Some(Response::CreatePartitions(answer)) => code(answer.topics[0].error_code),
        other => panic!("{other:?}"),
    }
}

/// The replicas and the preferred leaders of each broker.
pub(super) fn counts(cluster: &Cluster) -> Vec<(usize, usize)> {
    let each = cluster.image.brokers().map(|broker| cluster.image.count_on(broker.id));
    each.map(|count| (count.replicas, count.leaders)).collect()
}

#[test]
fn placement_is_even_and_uses_every_rack() {
    let mut cluster = Cluster::new(1);
    for id in 1..=6 {
        let request = proto::RegisterBrokerRequest {
            rack: Some((id % 3).to_string()),
            ..cluster.registration(id)
        };
        let _ = cluster.request(Request::RegisterBroker(request));
        cluster.unfence(id);
    }
    for replicas in placed(&mut cluster, "t", 12, 3).unwrap() {
        let racks: BTreeSet<_> = replicas.iter().map(|id| id % 3).collect();
        assert_eq!(racks.len(), 3, "{replicas:?}");
    }
    assert_eq!(counts(&cluster), [(6, 2); 6]);
    cluster.fence(4);
    assert_eq!(placed(&mut cluster, "six", 1, 6).unwrap()[0][5], 4);
    assert_eq!(
        placed(&mut cluster, "seven", 1, 7),
        Err(ErrorCode::InvalidReplicationFactor)
    );
}

#[test]
fn three_hundred_small_topics_on_thirty_brokers_come_out_even() {
    let mut cluster = Cluster::with_brokers(30, 1);
    let mut items = (0..300).map(|number| item(&format!("t{number}"), 1, 3));
    let request = proto::CreateTopicsRequest {
        topics: items.by_ref().take(200).collect(),
        validate_only: false,
    };
    let _ = cluster.request(Request::CreateTopics(request));
    for item in items {
        assert_eq!(cluster.create(item).error_code, 0);
    }
    let counts = counts(&cluster);
    assert!(counts.iter().all(|count| matches!(count, (29..=31, 10))), "{counts:?}");
}

#[test]
fn a_topic_is_spread_even_if_a_broker_has_more_of_others() {
    let mut cluster = Cluster::with_brokers(1, 1);
    placed(&mut cluster, "old", 5, 1).unwrap();
    cluster.start(2, false);
    assert_eq!(placed(&mut cluster, "t", 1, 1).unwrap(), [[2]]);
    assert_eq!(grow(&mut cluster, "t", 2, &[]), ErrorCode::None);
    assert_eq!(counts(&cluster), [(6, 6), (1, 1)]);
}

#[test]
fn a_nearly_full_disk_is_avoided_unless_all_are_alike() {
    let with_free = |free: [u64; 3], factor: i32| {
        let mut cluster = Cluster::with_brokers(3, 1);
        cluster.disks = (1..)
            .map(BrokerId)
            .zip(free.map(|free| Disk { total: 100, free }))
            .collect();
        placed(&mut cluster, "t", 6, factor).unwrap();
        counts(&cluster)
    };
    assert_eq!(with_free([15, 50, 90], 2), [(0, 0), (6, 3), (6, 3)]);
    assert_eq!(with_free([15, 50, 90], 3), [(6, 2); 3]);
    assert_eq!(with_free([19, 20, 21], 1), [(2, 2); 3]);
}

#[test]
fn a_broker_gets_no_more_replicas_than_its_memory_holds() {
    let mut cluster = Cluster::with_brokers(2, 1);
    cluster.replica_limits = [(BrokerId(1), 1), (BrokerId(2), 5)].into();
    placed(&mut cluster, "t", 6, 1).unwrap();
    assert_eq!(counts(&cluster), [(1, 1), (5, 5)]);
    let refused = cluster.create(item("u", 1, 2)).error_message;
    assert!(refused.contains("raise the broker's memory limit"), "{refused}");
}

#[test]
fn each_broker_has_its_own_limit_of_replicas() {
    let mut cluster = Cluster::with_brokers(3, 1);
    for (broker, limit) in [("", "4"), ("1", "1")] {
        let set = cluster.set_config(ConfigResourceType::Broker, broker, REPLICAS_MAX, Some(limit));
        assert_eq!(set, ErrorCode::None);
    }
    cluster.topic("one", &[2]);
    cluster.fence(3);
    let refused = ErrorCode::PolicyViolation;
    assert_eq!(
        placed(&mut cluster, "t", 5, 1),
        Err(refused),
        "a dead broker adds no room"
    );
    placed(&mut cluster, "t", 4, 1).unwrap();
    assert_eq!(counts(&cluster), [(1, 1), (4, 4), (0, 0)]);
    assert_eq!(grow(&mut cluster, "t", 5, &[&[1]]), refused);
    assert_eq!(cluster.reassign("one", Some(&[1])), refused);
    assert_eq!(cluster.reassign("one", Some(&[2, 3])), ErrorCode::None);
}
